//! The keys of Aiven's `AivenKafkaConnectS3SinkConnector`.

use jiff::tz::TimeZone;
use klamm_connect_api::{Access, Config, ConfigError, ConfigKey, ConfigType, Importance, Settings};
use klamm_connect_transforms::PlainJson;
use klamm_service::Backoff;
use klamm_service::config::keys::{bounded, choice, flag, password, text};

use super::store::{self, ACCESS_KEY, S3Extras, SECRET_KEY, StoreKeys};
use super::{
    Common, IDLE, NullValues, Rotation, SinkConfig, avro_options, codec, invalid, positive,
    refuse_unsupported, unused, zone,
};
use crate::format::fields::{Fields, OutputField};
use crate::format::text::{Framing, Syntax};
use crate::format::{Compression, Format, Output};
use crate::naming::{Part, Template};
use crate::store::Encryption;
use crate::time::{Clock, PeriodFormat};

pub(super) const STORE_KEYS: StoreKeys = StoreKeys {
    bucket: "aws.s3.bucket.name",
    region: "aws.s3.region",
    endpoint: "aws.s3.endpoint",
    provider: "aws.credentials.provider",
};

const TYPE: &str = "format.output.type";
const FIELDS: &str = "format.output.fields";
const VALUE_ENCODING: &str = "format.output.fields.value.encoding";
const ENVELOPE: &str = "format.output.envelope";
const TEMPLATE: &str = "file.name.template";
const PREFIX: &str = "file.name.prefix";
const OLD_PREFIX: &str = "aws.s3.prefix";
const TIMEZONE: &str = "file.name.timestamp.timezone";
const TIME_SOURCE: &str = "file.name.timestamp.source";
const COMPRESSION: &str = "file.compression.type";
const MAX_RECORDS: &str = "file.max.records";
const SSE_ALGORITHM: &str = "aws.s3.sse.algorithm";
const BACKOFF: &str = "aws.s3.backoff.delay.ms";
const BACKOFF_MAX: &str = "aws.s3.backoff.max.delay.ms";

const SSE_ALGORITHMS: &[&str] = &["", "AES256", "aws:kms", "aws:kms:dsse"];
/// Deprecated keys, with their current names.
const RENAMED: [(&str, &str); 10] = [
    ("aws_access_key_id", ACCESS_KEY),
    ("aws_secret_access_key", SECRET_KEY),
    ("aws_s3_bucket", STORE_KEYS.bucket),
    ("aws_s3_endpoint", STORE_KEYS.endpoint),
    ("aws_s3_region", STORE_KEYS.region),
    ("aws_s3_prefix", OLD_PREFIX),
    ("output_compression", COMPRESSION),
    ("output_fields", FIELDS),
    ("timestamp.timezone", TIMEZONE),
    ("timestamp.source", TIME_SOURCE),
];
const UNSUPPORTED: &[(&str, &str)] = &[
    ("aws.sts.role.arn", ""),
    ("aws.credential.provider", ""),
    ("parquet.avro.write-old-list-structure", "false"),
];
const HOUR_MS: i64 = 3_600_000;

pub(super) fn keys() -> Vec<ConfigKey> {
    let own = [
        choice(TYPE, &["csv", "json", "jsonl", "avro", "parquet"], "The format of objects."),
        ConfigKey::new(FIELDS, ConfigType::List, "Any of key, value, offset, timestamp and headers.")
            .default("value"),
        choice(VALUE_ENCODING, &["base64", "none"], "The encoding of values in CSV."),
        flag(ENVELOPE, "true", "Whether a single field is wrapped in an object."),
        text(
            TEMPLATE,
            "The key of an object. The default is {{topic}}-{{partition}}-{{start_offset}} and an extension.",
        ),
        text(PREFIX, "Text before each key."),
        text(
            OLD_PREFIX,
            "Without file.name.template: a template for the text before TOPIC-PARTITION-OFFSET.",
        ),
        text(TIMEZONE, "The time zone of {{timestamp}}. The default is UTC."),
        choice(
            TIME_SOURCE,
            &["wallclock", "event"],
            "The time of {{timestamp}}: that of the worker, or of the record.",
        ),
        choice(
            COMPRESSION,
            &["gzip", "none", "snappy", "zstd"],
            "The compression of objects, or of Parquet pages.",
        ),
        bounded(
            MAX_RECORDS,
            "0",
            0,
            i32::MAX.into(),
            "The files of a partition are written when they have this many records. 0 is no limit.",
        ),
        choice(SSE_ALGORITHM, SSE_ALGORITHMS, "The algorithm of server-side encryption."),
        bounded(BACKOFF, "100", 1, 86_400_000, "The wait after a failed request."),
        bounded(BACKOFF_MAX, "20000", 1, 86_400_000, "The longest wait after failed requests."),
    ];
    let renamed = RENAMED.map(|(old, current)| {
        let new: fn(&str, &'static str) -> ConfigKey = if [ACCESS_KEY, SECRET_KEY].contains(&current) {
            password
        } else {
            |name, help| text(name, help)
        };
        new(old, "Deprecated.").importance(Importance::Low)
    });
    let unused =
        ["aws.s3.part.size.bytes", "aws.s3.backoff.max.retries", "kafka.retry.backoff.ms"].map(unused);
    STORE_KEYS.definitions("us-east-1").into_iter().chain(own).chain(renamed).chain(unused).collect()
}

pub(super) fn with_current_keys(config: &Config) -> Config {
    let renamed =
        RENAMED.iter().filter_map(|(old, current)| Some(((*current).to_owned(), config.get(*old)?.clone())));
    renamed.chain(config.clone()).collect()
}

pub(super) fn warnings(config: &Config) -> Vec<ConfigError> {
    let used = RENAMED.iter().filter(|(old, _)| config.contains_key(*old));
    used.map(|(old, current)| ConfigError::new(*old, format!("The key {old} is deprecated. Use {current}")))
        .collect()
}

pub(super) fn parse(
    config: &Config,
    settings: &Settings,
    access: &Access,
) -> Result<SinkConfig, ConfigError> {
    refuse_unsupported(config, UNSUPPORTED)?;
    let algorithm = SSE_ALGORITHMS[1..].iter().find(|algorithm| settings.is(SSE_ALGORITHM, algorithm));
    let encryption =
        algorithm.map(|it| (SSE_ALGORITHM, Encryption::Managed { algorithm: (*it).into(), key_id: None }));
    let store = store::parse(
        config,
        settings,
        access,
        &STORE_KEYS,
        S3Extras { is_path_style: true, encryption, acl: None },
    )?;
    let template = template(settings)?;
    let rotation = Rotation {
        records: positive(settings, MAX_RECORDS).filter(|_| !template.is_by_key()).map(i64::cast_unsigned),
        idle_ms: positive(settings, IDLE),
        at_commits: true,
        ..Rotation::default()
    };
    let [first_ms, max_ms] = [BACKOFF, BACKOFF_MAX].map(|key| settings.integer(key).unwrap_or(1) as u32);
    Ok(SinkConfig {
        store,
        template,
        clock: if settings.is(TIME_SOURCE, "event") { Clock::Record } else { Clock::Wall },
        output: output(config, settings)?,
        rotation,
        null_values: NullValues::Write,
        common: Common::new(settings, Backoff::new(first_ms, max_ms)),
    })
}

fn output(config: &Config, settings: &Settings) -> Result<Output, ConfigError> {
    let (codec, _) = codec(settings, COMPRESSION);
    let json = Syntax::Json(PlainJson::new(false).replaces_null(PlainJson::is_null_replaced(config)));
    let lines = Framing { prefix: "", separator: "\n".into(), suffix: "".into() };
    let format = match settings.text(TYPE).unwrap_or_default().to_ascii_lowercase().as_str() {
        "json" => {
            Format::Text(json, Framing { prefix: "[\n", separator: ",\n".into(), suffix: "\n]".into() })
        }
        "jsonl" => Format::Text(json, lines),
        "avro" => Format::Avro(avro_options(settings)),
        "parquet" => Format::Parquet(codec),
        _ => Format::Text(Syntax::Csv { has_base64_values: settings.is(VALUE_ENCODING, "base64") }, lines),
    };
    let compression = if matches!(format, Format::Parquet(_)) {
        Compression::default()
    } else {
        Compression { codec, gzip_level: None }
    };
    Ok(Output { format, fields: fields(settings)?, compression, compatibility: None })
}

fn fields(settings: &Settings) -> Result<Fields, ConfigError> {
    let expected =
        || invalid(FIELDS, "Expected some of key, value, offset, timestamp and headers, each at most once");
    let mut fields = Vec::new();
    for name in settings.list(FIELDS) {
        fields
            .push(OutputField::from_name(name).filter(|field| !fields.contains(field)).ok_or_else(expected)?);
    }
    match (&fields[..], settings.boolean(ENVELOPE)) {
        ([], _) => Err(expected()),
        (_, true) => Ok(Fields::Envelope(fields)),
        ([only], false) => Ok(Fields::Bare(*only)),
        (_, false) => {
            Err(invalid(ENVELOPE, "Without an envelope, format.output.fields must have exactly one field"))
        }
    }
}

fn template(settings: &Settings) -> Result<Template, ConfigError> {
    let (_, extension) = codec(settings, COMPRESSION);
    let name = "{{topic}}-{{partition}}-{{start_offset";
    let (key, template) = match (settings.given(TEMPLATE), settings.given(OLD_PREFIX)) {
        (Some(template), _) => (TEMPLATE, template.to_owned()),
        (None, Some(prefix)) => (OLD_PREFIX, format!("{prefix}{name}:padding=true}}}}{extension}")),
        (None, None) if settings.is(TYPE, "avro") => (PREFIX, format!("{name}}}}}.avro{extension}")),
        (None, None) => (PREFIX, format!("{name}}}}}{extension}")),
    };
    let prefix = Part::Literal(settings.text(PREFIX).unwrap_or_default().to_owned());
    let parts = parts(&template, &zone(settings, TIMEZONE)?).map_err(|reason| invalid(key, reason))?;
    let has = |test: fn(&Part) -> bool| parts.iter().any(test);
    let is_unique = match (has(|it| matches!(it, Part::Key)), has(|it| matches!(it, Part::Offset(_)))) {
        (false, true) => has(|it| matches!(it, Part::Topic)) && has(|it| matches!(it, Part::Partition(_))),
        (has_key, has_offset) => has_key && !has_offset,
    };
    if !is_unique {
        return Err(invalid(
            key,
            "It needs either {{topic}}, {{partition}} and {{start_offset}}, or {{key}} without {{start_offset}}",
        ));
    }
    Template::new([prefix].into_iter().chain(parts).collect()).map_err(|reason| invalid(key, reason))
}

fn parts(mut template: &str, zone: &TimeZone) -> Result<Vec<Part>, String> {
    let mut parts = Vec::new();
    while let Some((literal, rest)) = template.split_once("{{") {
        let (name, rest) = rest.split_once("}}").ok_or("A variable is not closed with }}")?;
        parts.extend([Part::Literal(literal.into()), variable(name.trim(), zone)?]);
        template = rest;
    }
    parts.push(Part::Literal(template.into()));
    Ok(parts)
}

fn variable(name: &str, zone: &TimeZone) -> Result<Part, String> {
    let date = |zone: &TimeZone| PeriodFormat::new("yyyy-MM-dd", HOUR_MS, zone.clone()).map(Part::WallTime);
    match name.split_once(':').unwrap_or((name, "")) {
        ("topic", "") => Ok(Part::Topic),
        ("key", "") => Ok(Part::Key),
        ("partition", "" | "padding=false") => Ok(Part::Partition(0)),
        ("partition", "padding=true") => Ok(Part::Partition(10)),
        ("start_offset", "" | "padding=false") => Ok(Part::Offset(0)),
        ("start_offset", "padding=true") => Ok(Part::Offset(20)),
        ("timestamp", unit @ ("unit=yyyy" | "unit=YYYY" | "unit=MM" | "unit=dd" | "unit=HH")) => {
            PeriodFormat::new(unit.trim_start_matches("unit="), HOUR_MS, zone.clone()).map(Part::Time)
        }
        ("utc_date", "") => date(&TimeZone::UTC),
        ("local_date", "") => date(zone),
        _ => Err(format!(
            "The variable {name:?} is unknown. Expected topic, key, partition[:padding=true], start_offset[:padding=true], or \
             timestamp:unit= with yyyy, MM, dd or HH"
        )),
    }
}
