//! Every transform with extreme texts, lists and numbers, alone and in a chain of the greatest length.

use klamm_connect_api::{Config, ConfigKey, ConfigType, Data, Field, Kind, Record, Schema, Validator, Value};
use klamm_connect_transforms::{Chain, Plugin, PluginType};
use klamm_memory_cap::capped;
use klamm_service::Rng;

use crate::{NUMBERS, config};

/// Three times what the transforms may add to a record.
const CAP_BYTES: usize = 96 << 20;
/// The longest chain that a worker accepts.
const STEPS_MAX: usize = 100;
const SEEDS: u64 = 8;
/// Valid values of the required keys of all transforms, which name the fields of [`records`].
const BASE: &str = "spec=id:string fields=after headers=h operation=copy field=after header=h value.literal=1 static.field=s \
    static.value=v regex=(.*) replacement=$1 schema.name=x.Envelope target.type=string format=yyyy topic.regex=(.*) \
    topic.replacement=$1 table.expand.json.payload=true";

fn chain(class: &str, keys: &Config, steps: usize) -> Config {
    let aliases: Vec<String> = (0..steps).map(|step| format!("t{step}")).collect();
    let mut chain = Config::from([("transforms".into(), aliases.join(","))]);
    for alias in &aliases {
        chain.insert(format!("transforms.{alias}.type"), class.into());
        chain.extend(keys.iter().map(|(key, value)| (format!("transforms.{alias}.{key}"), value.clone())));
    }
    chain
}

fn structure(fields: Vec<(&str, Data)>) -> Data {
    let field = |(name, data): (&str, Data)| (Field::new(name, data.schema.expect("a schema")), data.value);
    let (fields, values) = fields.into_iter().map(field).unzip();
    Data::new(Schema::optional(Kind::Struct(fields)), Value::Struct(values))
}

/// A change event of an outbox table, and a map without a schema. Both have a large array in the field `after`.
fn records() -> [Record; 2] {
    let text = |text: &str| Data::new(Schema::optional(Kind::String), text.into());
    let numbers = Value::Array(vec![Value::Int64(i64::MIN); 2_000]);
    let objects: Vec<String> = (0..2_000).map(|number| format!("{{\"{number}\":1}}")).collect();
    let row = structure(vec![
        ("id", text("1")),
        ("aggregateid", text("1")),
        ("aggregatetype", text("order")),
        ("payload", text(&format!("{{\"items\":[{}]}}", objects.join(",")))),
        ("after", Data::new(Schema::optional(Kind::Array(Schema::new(Kind::Int64))), numbers.clone())),
    ]);
    let time = Data::new(Schema::new(Kind::Int64), Value::Int64(i64::MAX));
    let source = structure(vec![("table", text("outbox"))]);
    let mut event = structure(vec![
        ("before", row.clone()),
        ("after", row),
        ("source", source),
        ("op", text("c")),
        ("ts_ms", time),
    ]);
    event.schema = event.schema.map(|schema| schema.with_name(Some("x.Envelope".into())));

    let wide =
        Value::Map((0..2_000).map(|number| (number.to_string().as_str().into(), Value::Null)).collect());
    let map = Data::schemaless(Value::Map(vec![("after".into(), numbers), ("wide".into(), wide)]));
    [(event, i64::MAX), (map, 0)].map(|(data, timestamp)| {
        let mut record = Record::new("t".repeat(200).into(), data.clone(), data);
        record.timestamp = Some(timestamp);
        record
    })
}

/// A value of about `bytes` that repeats what some transform expands or copies.
fn extreme(rng: &mut Rng, key: &ConfigKey, bytes: usize) -> String {
    let mut pick = |choices: &[&'static str]| choices[rng.below(choices.len() as u64) as usize];
    let piece = match (key.kind, key.validator) {
        (_, Some(Validator::OneOf(choices))) => return pick(choices).into(),
        (ConfigType::Boolean, _) => return pick(&["true", "false"]).into(),
        (ConfigType::Short | ConfigType::Int | ConfigType::Long, _) => return pick(&NUMBERS).into(),
        (ConfigType::List, _) => {
            pick(&["after,", "after:header,", "after:envelope:a,", "after:b,", "id:int8,"])
        }
        _ => pick(&["$0", "$1", "${topic}", "${timestamp}", "x", "9", "zzzz ", "[", "after."]),
    };
    piece.repeat(bytes / piece.len()).trim_end_matches(',').into()
}

fn failures(case: &str, config: &Config, records: &[Record]) -> Option<Vec<String>> {
    capped(CAP_BYTES, case, || {
        let mut chain = Chain::new(config).ok()?;
        let results = records.iter().map(|record| chain.apply(record.clone(), Some(i64::MAX)).map(drop));
        Some(results.filter_map(Result::err).map(|failure| failure.error.message).collect())
    })
}

#[test]
fn no_transform_panics_or_exceeds_the_cap() {
    let records = records();
    for plugin in Plugin::all().filter(|plugin| plugin.plugin_type() == PluginType::Transformation) {
        let (class, definition) = (plugin.name(), plugin.definition());
        let mut base = config(BASE);
        base.retain(|name, _| definition.keys().iter().any(|key| key.name == *name));
        assert!(
            failures(class, &chain(class, &base, 1), &records).is_some(),
            "{class} needs more keys in BASE"
        );

        for seed in 0..SEEDS {
            // A configuration has at most 512 KiB.
            let (mut rng, steps) = (Rng::new(seed), if seed % 4 == 0 { STEPS_MAX } else { 1 });
            let (mut keys, all) = (base.clone(), definition.keys());
            for _ in 0..all.len().min(2) {
                let key = &all[rng.below(all.len() as u64) as usize];
                keys.insert(key.name.clone(), extreme(&mut rng, key, (64 << 10) / steps));
            }
            failures(&format!("{class}, seed {seed}"), &chain(class, &keys, steps), &records);
        }
    }
}

#[test]
fn each_way_to_multiply_a_record_ends_at_a_limit() {
    let (records, many) = (records(), |item: &str, count| vec![item; count].join(","));
    let (topic, growth) = ("more than 249 bytes", "grow by more than 32 MiB");
    let cases = [
        ("RegexRouter", format!("regex=(.*) replacement={}", "$1".repeat(8)), 40, topic),
        ("TimestampRouter", "topic.format=${topic}${topic}".to_owned(), 40, topic),
        (
            "HeaderFrom$Value",
            format!("operation=copy fields={0} headers={0}", many("after", 20_000)),
            1,
            growth,
        ),
        (
            "HeaderFrom$Value",
            format!("operation=copy fields={0} headers={0}", many("after", 100)),
            100,
            growth,
        ),
        ("Flatten$Value", format!("delimiter={}", "x".repeat(400_000)), 1, growth),
        ("ExtractNewRecordState", format!("add.headers={}", many("after", 5_000)), 1, growth),
        (
            "EventRouter",
            format!("table.fields.additional.placement={}", many("after:header", 20_000)),
            1,
            growth,
        ),
        ("EventRouter", "table.expand.json.payload=true".to_owned(), 1, growth),
    ];
    for (class, keys, steps, limit) in cases {
        let failures =
            failures(class, &chain(class, &config(&keys), steps), &records).expect("a valid chain");
        assert!(failures.iter().any(|message| message.contains(limit)), "{class}: {failures:?}");
    }
}
