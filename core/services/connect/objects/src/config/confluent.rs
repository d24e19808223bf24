//! The keys of Confluent's `S3SinkConnector`.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use klamm_common::config::SecretText;
use klamm_connect_api::{Access, Config, ConfigError, ConfigKey, ConfigType, Settings, Validator};
use klamm_connect_transforms::PlainJson;
use klamm_service::Backoff;
use klamm_service::config::keys::{bounded, choice, flag, password, text};
use klamm_wire::compression::Codec;

use super::store::{self, S3Extras, StoreKeys};
use super::{
    Common, IDLE, INTERVAL_MS_MAX, NullValues, Rotation, SinkConfig, avro_options, codec, invalid, positive,
    refuse_unsupported, unused, zone,
};
use crate::format::fields::{Fields, OutputField};
use crate::format::text::{Framing, Syntax};
use crate::format::{Compression, Format, Output};
use crate::naming::{self, Part, Template};
use crate::projection::Compatibility;
use crate::store::Encryption;
use crate::time::{Clock, PeriodFormat, Schedule};

pub(super) const STORE_KEYS: StoreKeys = StoreKeys {
    bucket: "s3.bucket.name",
    region: "s3.region",
    endpoint: "store.url",
    provider: "s3.credentials.provider.class",
};

const FORMAT: &str = "format.class";
const FLUSH_SIZE: &str = "flush.size";
const ROTATE_INTERVAL: &str = "rotate.interval.ms";
const ROTATE_SCHEDULE: &str = "rotate.schedule.interval.ms";
const ROTATE_ON_CHANGE: &str = "rotate.file.on.partition.change";
const TOPICS_DIR: &str = "topics.dir";
const DIRECTORY_DELIMITER: &str = "directory.delim";
const FILE_DELIMITER: &str = "file.delim";
const PAD_WIDTH: &str = "filename.offset.zero.pad.width";
const PARTITIONER: &str = "partitioner.class";
const PARTITION_FIELDS: &str = "partition.field.name";
const DURATION: &str = "partition.duration.ms";
const PATH_FORMAT: &str = "path.format";
const LOCALE: &str = "locale";
const TIMEZONE: &str = "timezone";
const EXTRACTOR: &str = "timestamp.extractor";
const TIMESTAMP_FIELD: &str = "timestamp.field";
const COMPATIBILITY: &str = "schema.compatibility";
const NULL_VALUES: &str = "behavior.on.null.values";
const COMPRESSION: &str = "s3.compression.type";
const COMPRESSION_LEVEL: &str = "s3.compression.level";
const PARQUET_CODEC: &str = "parquet.codec";
const DECIMAL_FORMAT: &str = "json.decimal.format";
const REPLACE_NULL: &str = "replace.null.with.default";
const BYTES_EXTENSION: &str = "format.bytearray.extension";
const BYTES_SEPARATOR: &str = "format.bytearray.separator";
const BACKOFF: &str = "s3.retry.backoff.ms";
const PATH_STYLE: &str = "s3.path.style.access.enabled";
const SSE_ALGORITHM: &str = "s3.ssea.name";
const SSE_KMS_KEY: &str = "s3.sse.kms.key.id";
const SSE_CUSTOMER_KEY: &str = "s3.sse.customer.key";
const ACL: &str = "s3.acl.canned";

const ACLS: &[&str] = &[
    "",
    "private",
    "public-read",
    "public-read-write",
    "authenticated-read",
    "log-delivery-write",
    "bucket-owner-read",
    "bucket-owner-full-control",
    "aws-exec-read",
];
const UNSUPPORTED: &[(&str, &str)] = &[
    ("store.kafka.keys", "false"),
    ("store.kafka.headers", "false"),
    ("s3.object.tagging", "false"),
    ("s3.object.tagging.key.value.pairs", ""),
    ("s3.schema.partition.affix.type", "NONE"),
    ("s3.credentials.provider.sts.role.arn", ""),
    ("parquet.avro.write-old-list-structure", "false"),
    ("report.null.values.to.dlq", "false"),
];

pub(super) fn keys() -> Vec<ConfigKey> {
    let class = |name, documentation| ConfigKey::new(name, ConfigType::Class, documentation);
    let interval = |name, documentation| bounded(name, "-1", -1, INTERVAL_MS_MAX, documentation);
    let [bucket, others @ ..] = STORE_KEYS.definitions("us-west-2");
    let flush_size = ConfigKey::new(
        FLUSH_SIZE,
        ConfigType::Int,
        "The files of a partition are written when they have this many records.",
    );
    let own = [
        class(FORMAT, "JsonFormat, AvroFormat, ParquetFormat or ByteArrayFormat.").required(),
        flush_size.required().validator(Validator::Range(1, i32::MAX.into())),
        interval(ROTATE_INTERVAL, "The longest time between the first and the last record of a file, by timestamp.extractor."),
        interval(ROTATE_SCHEDULE, "Files are written at this interval, counted from midnight in timezone."),
        flag(ROTATE_ON_CHANGE, "true", "With rotate.interval.ms and a time partitioner: whether a new directory ends the open file."),
        text(TOPICS_DIR, "The directory of all objects.").default("topics"),
        text(DIRECTORY_DELIMITER, "The separator of directories.").default("/"),
        text(FILE_DELIMITER, "The separator of topic, partition and offset in a name.").default("+"),
        bounded(PAD_WIDTH, "10", 0, 100, "The minimum number of digits of the offset in a name."),
        class(PARTITIONER, "DefaultPartitioner, FieldPartitioner, TimeBasedPartitioner, HourlyPartitioner or DailyPartitioner.")
            .default("io.confluent.connect.storage.partitioner.DefaultPartitioner"),
        ConfigKey::new(PARTITION_FIELDS, ConfigType::List, "The fields of FieldPartitioner."),
        interval(DURATION, "The period of a directory of TimeBasedPartitioner."),
        text(PATH_FORMAT, "The directory of TimeBasedPartitioner, such as 'year'=YYYY/'month'=MM/'day'=dd."),
        text(LOCALE, "The language of the names of months and days in path.format. Only English is supported."),
        text(TIMEZONE, "The time zone of time partitioners and of rotate.schedule.interval.ms. The default is UTC."),
        text(EXTRACTOR, "The time of a record: Wallclock, Record or RecordField.").default("Wallclock"),
        text(TIMESTAMP_FIELD, "The field of RecordField.").default("timestamp"),
        choice(COMPATIBILITY, &["NONE", "BACKWARD", "FORWARD", "FULL"], "Which records are converted to the schema of the open files."),
        choice(NULL_VALUES, &["fail", "ignore"], "What becomes of a record without a value."),
        choice(COMPRESSION, &["none", "gzip"], "The compression of JSON and bytes."),
        bounded(COMPRESSION_LEVEL, "-1", -1, 9, "The level of gzip. -1 is its default."),
        choice(PARQUET_CODEC, &["snappy", "none", "uncompressed", "gzip", "zstd"], "The compression of Parquet pages."),
        choice(DECIMAL_FORMAT, &["BASE64", "NUMERIC"], "How decimals are written in JSON."),
        flag(REPLACE_NULL, "true", "Whether JSON has the default value of a field instead of null."),
        text(BYTES_EXTENSION, "The file extension of ByteArrayFormat.").default(".bin"),
        text(BYTES_SEPARATOR, "What follows each record of ByteArrayFormat. The default is a line feed."),
        bounded(BACKOFF, "200", 0, 3_600_000, "The wait after a failed request. It doubles up to 100 times this value."),
        flag(PATH_STYLE, "true", "Whether the bucket is in the path of a URL, instead of its host name."),
        choice(SSE_ALGORITHM, &["", "AES256", "aws:kms"], "The algorithm of server-side encryption."),
        text(SSE_KMS_KEY, "The key for aws:kms."),
        password(SSE_CUSTOMER_KEY, "The customer's key for AES256, in Base64."),
        choice(ACL, ACLS, "The canned ACL of objects."),
    ];
    let unused = ["storage.class", "s3.part.size", "s3.part.retries"].map(unused);
    [bucket.required()]
        .into_iter()
        .chain(others)
        .chain(own)
        .chain(store::proxy_keys())
        .chain(unused)
        .collect()
}

pub(super) fn parse(
    config: &Config,
    settings: &Settings,
    access: &Access,
) -> Result<SinkConfig, ConfigError> {
    refuse_unsupported(config, UNSUPPORTED)?;
    let extras = S3Extras {
        is_path_style: settings.boolean(PATH_STYLE),
        encryption: encryption(settings)?,
        acl: settings.given(ACL).map(|acl| (ACL, acl.to_ascii_lowercase())),
    };
    let store = store::with_proxy(store::parse(config, settings, access, &STORE_KEYS, extras)?, settings)?;
    let (output, extension) = output(config, settings)?;
    let directory = directory(settings)?;
    let is_by_time = directory.iter().any(|part| matches!(part, Part::Time(_)));
    let (span_ms, zone) = (positive(settings, ROTATE_INTERVAL), zone(settings, TIMEZONE)?);
    let rotation = Rotation {
        records: positive(settings, FLUSH_SIZE).map(i64::cast_unsigned),
        span_ms,
        has_one_file: is_by_time && span_ms.is_some() && settings.boolean(ROTATE_ON_CHANGE),
        schedule: positive(settings, ROTATE_SCHEDULE).map(|interval_ms| Schedule { interval_ms, zone }),
        idle_ms: positive(settings, IDLE),
        at_commits: false,
    };
    let backoff_ms = positive(settings, BACKOFF).unwrap_or(1) as u32;
    Ok(SinkConfig {
        store,
        template: template(settings, directory, extension)?,
        clock: if is_by_time || span_ms.is_some() { clock(settings)? } else { Clock::Wall },
        output,
        rotation,
        null_values: if settings.is(NULL_VALUES, "ignore") { NullValues::Ignore } else { NullValues::Fail },
        common: Common::new(settings, Backoff::new(backoff_ms, backoff_ms * 100)),
    })
}

/// The name of one of Confluent's classes without its package. Another class keeps its full name.
fn class<'a>(settings: &'a Settings, key: &str) -> &'a str {
    let name = settings.text(key).unwrap_or_default();
    if name.starts_with("io.confluent.connect.") { name.rsplit('.').next().unwrap_or(name) } else { name }
}

fn encryption(settings: &Settings) -> Result<Option<(&'static str, Encryption)>, ConfigError> {
    let algorithm = ["AES256", "aws:kms"].into_iter().find(|algorithm| settings.is(SSE_ALGORITHM, algorithm));
    let encryption = match (algorithm, settings.given(SSE_KMS_KEY), settings.given(SSE_CUSTOMER_KEY)) {
        (None, None, None) => return Ok(None),
        (None | Some("AES256"), Some(_), _) => {
            return Err(invalid(SSE_KMS_KEY, "It needs s3.ssea.name=aws:kms"));
        }
        (Some("AES256"), _, Some(key)) if STANDARD.decode(key).is_ok_and(|key| key.len() == 32) => {
            Encryption::Customer(SecretText::new(key))
        }
        (Some(algorithm), key_id, None)
            if key_id.is_none_or(|id| id.bytes().all(|byte| byte.is_ascii_graphic())) =>
        {
            Encryption::Managed { algorithm: algorithm.into(), key_id: key_id.map(str::to_owned) }
        }
        (_, _, None) => return Err(invalid(SSE_KMS_KEY, "It must consist of visible ASCII characters")),
        _ => {
            return Err(invalid(
                SSE_CUSTOMER_KEY,
                "It must be 32 bytes in Base64, and needs s3.ssea.name=AES256",
            ));
        }
    };
    Ok(Some((SSE_ALGORITHM, encryption)))
}

/// Also returns the file extension.
fn output(config: &Config, settings: &Settings) -> Result<(Output, String), ConfigError> {
    let (outer, outer_extension) = codec(settings, COMPRESSION);
    let (format, extension) = match class(settings, FORMAT) {
        "JsonFormat" => {
            let writer = PlainJson::new(settings.is(DECIMAL_FORMAT, "NUMERIC"))
                .replaces_null(PlainJson::is_null_replaced(config));
            (
                Format::Text(Syntax::Json(writer), Framing::terminated("\n".into())),
                format!(".json{outer_extension}"),
            )
        }
        "ByteArrayFormat" => {
            // `Settings` would remove the white space.
            let separator = config.get(BYTES_SEPARATOR).map_or(Some("\n".into()), |text| unescape(text));
            let separator =
                separator.ok_or_else(|| invalid(BYTES_SEPARATOR, "It has an unknown escape sequence"))?;
            let format =
                Format::Text(Syntax::Csv { has_base64_values: false }, Framing::terminated(separator.into()));
            (format, format!("{}{outer_extension}", settings.text(BYTES_EXTENSION).unwrap_or_default()))
        }
        "AvroFormat" => (Format::Avro(avro_options(settings)), ".avro".into()),
        "ParquetFormat" => match codec(settings, PARQUET_CODEC) {
            (Codec::Zstd, _) => (Format::Parquet(Codec::Zstd), ".zstd.parquet".into()),
            (codec, extension) => (Format::Parquet(codec), format!("{extension}.parquet")),
        },
        _ => {
            return Err(invalid(
                FORMAT,
                "Expected json.JsonFormat, avro.AvroFormat, parquet.ParquetFormat or bytearray.ByteArrayFormat of the package \
                 io.confluent.connect.s3.format",
            ));
        }
    };
    let compression = Compression {
        codec: if matches!(format, Format::Text(..)) { outer } else { Codec::None },
        gzip_level: settings.integer(COMPRESSION_LEVEL).and_then(|level| level.try_into().ok()),
    };
    let compatibility =
        Some(match settings.text(COMPATIBILITY).unwrap_or_default().to_ascii_uppercase().as_str() {
            "BACKWARD" | "FULL" => Compatibility::Backward,
            "FORWARD" => Compatibility::Forward,
            _ => Compatibility::None,
        });
    Ok((Output { format, fields: Fields::Bare(OutputField::Value), compression, compatibility }, extension))
}

/// Resolves the escape sequences of a Java string.
fn unescape(text: &str) -> Option<String> {
    let (mut out, mut letters) = (String::new(), text.chars());
    while let Some(letter) = letters.next() {
        out.push(match (letter, (letter == '\\').then(|| letters.next())) {
            (_, None) => letter,
            (_, Some(Some('n'))) => '\n',
            (_, Some(Some('r'))) => '\r',
            (_, Some(Some('t'))) => '\t',
            (_, Some(Some(quoted @ ('\\' | '"' | '\'')))) => quoted,
            (_, Some(Some('u'))) => {
                let digits =
                    Some(letters.by_ref().take(4).collect::<String>()).filter(|digits| digits.len() == 4)?;
                char::from_u32(u32::from_str_radix(&digits, 16).ok()?)?
            }
            _ => return None,
        });
    }
    Some(out)
}

/// The directory that the partitioner gives a record.
fn directory(settings: &Settings) -> Result<Vec<Part>, ConfigError> {
    let delimiter = settings.text(DIRECTORY_DELIMITER).unwrap_or_default();
    let daily = format!("'year'=YYYY{delimiter}'month'=MM{delimiter}'day'=dd");
    let required = |key| invalid(key, format!("It is required with {}", class(settings, PARTITIONER)));
    let (pattern, period_ms) = match class(settings, PARTITIONER) {
        "DefaultPartitioner" => return Ok(vec![Part::Literal("partition=".into()), Part::Partition(0)]),
        "FieldPartitioner" => {
            let mut parts = Vec::new();
            for field in settings.list(PARTITION_FIELDS) {
                let mut label = if parts.is_empty() { String::new() } else { delimiter.to_owned() };
                naming::escape(field, &mut label);
                parts.extend([Part::Literal(label + "="), Part::Field(field.into())]);
            }
            return if parts.is_empty() { Err(required(PARTITION_FIELDS)) } else { Ok(parts) };
        }
        "DailyPartitioner" => (daily, 86_400_000),
        "HourlyPartitioner" => (format!("{daily}{delimiter}'hour'=HH"), 3_600_000),
        "TimeBasedPartitioner" => (
            settings.given(PATH_FORMAT).ok_or_else(|| required(PATH_FORMAT))?.trim_matches('/').to_owned(),
            positive(settings, DURATION).ok_or_else(|| required(DURATION))?,
        ),
        _ => {
            return Err(invalid(
                PARTITIONER,
                "Expected DefaultPartitioner, FieldPartitioner, TimeBasedPartitioner, HourlyPartitioner or DailyPartitioner of \
                 the package io.confluent.connect.storage.partitioner",
            ));
        }
    };
    let is_english = |locale: &str| locale.starts_with("en") || locale.eq_ignore_ascii_case("US");
    if PeriodFormat::has_names(&pattern) && !settings.given(LOCALE).is_none_or(is_english) {
        return Err(invalid(LOCALE, "The names of months and days in path.format can only be English"));
    }
    let format = PeriodFormat::new(&pattern, period_ms, zone(settings, TIMEZONE)?);
    let parts = vec![Part::Time(format.map_err(|reason| invalid(PATH_FORMAT, reason))?)];
    Template::new(parts.clone()).map_err(|reason| invalid(PATH_FORMAT, reason))?;
    Ok(parts)
}

/// `topics/TOPIC/DIRECTORY/TOPIC+PARTITION+OFFSET.EXTENSION`
fn template(settings: &Settings, directory: Vec<Part>, extension: String) -> Result<Template, ConfigError> {
    let literal = |key| Part::Literal(settings.text(key).unwrap_or_default().to_owned());
    if settings.given(FILE_DELIMITER).is_none() {
        return Err(invalid(FILE_DELIMITER, "It must not be empty"));
    }
    let top = settings.text(TOPICS_DIR).map(|top| top.trim_matches('/')).filter(|top| !top.is_empty());
    let mut parts: Vec<_> =
        top.into_iter().flat_map(|top| [Part::Literal(top.into()), literal(DIRECTORY_DELIMITER)]).collect();
    parts.extend([Part::Topic, literal(DIRECTORY_DELIMITER)]);
    parts.extend(directory);
    parts.extend([literal(DIRECTORY_DELIMITER), Part::Topic, literal(FILE_DELIMITER), Part::Partition(0)]);
    let width = settings.integer(PAD_WIDTH).unwrap_or_default() as usize;
    parts.extend([literal(FILE_DELIMITER), Part::Offset(width), Part::Literal(extension)]);
    Template::new(parts).map_err(|reason| invalid(TOPICS_DIR, reason))
}

fn clock(settings: &Settings) -> Result<Clock, ConfigError> {
    let name = class(settings, EXTRACTOR).trim_start_matches("TimeBasedPartitioner$");
    match name.trim_end_matches("TimestampExtractor") {
        "Wallclock" => Ok(Clock::Wall),
        "Record" => Ok(Clock::Record),
        "RecordField" => Ok(Clock::Field(settings.text(TIMESTAMP_FIELD).unwrap_or_default().to_owned())),
        _ => Err(invalid(EXTRACTOR, "Expected Wallclock, Record or RecordField")),
    }
}
