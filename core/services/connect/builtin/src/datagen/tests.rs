use klamm_connect_api::{
    Access, ConnectorClass, Input, Reply, SourceRecord, SourceTask, Task, TaskContext, Value,
};
use klamm_schema::{Definition, Format, ModelOptions};
use serde_json::{Value as Json, json};

use super::{Datagen, QUICKSTARTS};
use crate::calls::{Chunk, FileCall};
use crate::testing::{Bench, config, context};

fn start(bench: &mut Bench, context: TaskContext) -> Box<dyn SourceTask> {
    let Task::Source(task) = Datagen.task(&mut bench.cx(), context).unwrap() else {
        panic!("it is a source")
    };
    task
}

fn poll(bench: &mut Bench, task: &mut Box<dyn SourceTask>) -> Vec<SourceRecord> {
    let mut records = Vec::new();
    task.poll(&mut bench.cx(), &mut records).unwrap();
    records
}

fn with(pairs: &[(&str, &str)]) -> TaskContext {
    context(&[&[("kafka.topic", "t"), ("max.interval", "0"), ("iterations", "20")], pairs].concat())
}

fn generated(context: TaskContext) -> Vec<SourceRecord> {
    let mut bench = Bench::new();
    let mut task = start(&mut bench, context);
    let records = poll(&mut bench, &mut task);
    assert_eq!((poll(&mut bench, &mut task), task.next_deadline()), (Vec::new(), None));
    records
}

fn schema_of(field: Json) -> String {
    json!({"type": "record", "name": "R", "fields": [{"name": "f", "type": field}]}).to_string()
}

fn values_of(field: Json) -> Vec<Value> {
    let records = generated(with(&[("schema.string", &schema_of(field)), ("schema.keyfield", "f")]));
    records.into_iter().map(|it| it.record.key.value).collect()
}

fn assert_matches_its_schema(records: &[SourceRecord]) {
    let schema = records[0].record.value.schema.as_ref().unwrap();
    let codec =
        Definition::from_model(Format::Avro, schema, &ModelOptions::default()).unwrap().codec(&[]).unwrap();
    for SourceRecord { record, .. } in records {
        let mut bytes = Vec::new();
        codec.encode(schema, &record.value.value, &mut bytes).unwrap();
        assert_eq!(codec.decode(&bytes).unwrap(), record.value.value);
    }
}

#[test]
fn every_quickstart_has_a_key_and_matches_its_schema() {
    for name in QUICKSTARTS.keys() {
        let records = generated(with(&[("quickstart", &name.to_uppercase())]));
        assert_eq!(records.len(), 20, "{name}");
        assert!(records.iter().all(|it| !it.record.key.value.is_null()), "{name}");
        assert_matches_its_schema(&records);
    }
}

#[test]
fn every_avro_type_matches_its_schema() {
    let types = json!([
        "boolean", "int", "long", "float", "double", "bytes", "string", ["null", "int"], ["string", "null", "long"],
        {"type": "enum", "name": "other.E", "symbols": ["A", "B"]}, "other.E", {"type": "fixed", "name": "F", "size": 3},
        {"type": "array", "items": "F"}, {"type": "map", "values": "int"}, {"type": "int", "logicalType": "time-millis"},
        {"type": "bytes", "logicalType": "decimal", "precision": 4, "scale": 2}, {"type": "long", "logicalType": "timestamp-millis"},
    ]);
    let fields = types
        .as_array()
        .unwrap()
        .iter()
        .enumerate()
        .map(|(at, it)| json!({"name": format!("f{at}"), "type": it}));
    let schema = json!({"type": "record", "name": "R", "namespace": "n", "fields": fields.collect::<Json>()});
    assert_matches_its_schema(&generated(with(&[("schema.string", &schema.to_string())])));
}

#[test]
fn a_restarted_task_continues_with_the_same_records() {
    let seeded = |seed| with(&[("quickstart", "orders"), ("random.seed", seed)]);
    let values = |records: &[SourceRecord]| Vec::from_iter(records.iter().map(|it| it.record.value.clone()));
    let all = generated(seeded("7"));
    assert_eq!(generated(seeded("7")), all);
    assert_ne!(values(&generated(seeded("8"))), values(&all));

    let mut other_task = seeded("7");
    other_task.id.task = 1;
    assert_ne!(values(&generated(other_task)), values(&all));

    let mut resumed = with(&[("quickstart", "orders")]);
    assert_eq!(Datagen.check_offset(&all[4].partition, Some(&all[4].offset)), Ok(()));
    resumed.offsets.set((*all[4].partition).clone(), Some(all[4].offset.clone()));
    assert_eq!(values(&generated(resumed)), values(&all[5..]));
}

#[test]
fn annotations_restrict_the_values() {
    let annotated = |kind: &str, properties| values_of(json!({"type": kind, "arg.properties": properties}));
    let down = annotated("int", json!({"iteration": {"start": 5, "restart": 0, "step": -2, "initial": 3}}));
    assert_eq!(down[..4], [3, 1, 4, 2].map(Value::Int32));
    assert_eq!(
        annotated("string", json!({"iteration": {"start": 9}, "prefix": "n"}))[..2],
        ["n9".into(), "n10".into()]
    );
    assert_eq!(
        annotated("boolean", json!({"iteration": {"start": false}}))[..2],
        [false, true].map(Value::Boolean)
    );
    assert!(
        annotated("long", json!({"range": {"min": -2, "max": 0}}))
            .iter()
            .all(|it| matches!(it, Value::Int64(-2..0)))
    );
    for value in annotated("string", json!({"regex": r"^(ab|c)\d*$", "length": {"min": 4, "max": 6}})) {
        let text = value.as_str().unwrap();
        let digits = text.strip_prefix("ab").or(text.strip_prefix('c')).unwrap();
        assert!((4..6).contains(&text.len()) && digits.bytes().all(|byte| byte.is_ascii_digit()), "{text}");
    }
}

#[test]
fn an_invalid_or_unsupported_schema_is_rejected() {
    for (kind, properties, reason) in [
        ("int", json!({"regex": "a"}), "field f: the annotation regex is not supported"),
        ("int", json!({"range": {"min": 1, "max": 1}}), "below max"),
        ("int", json!({"range": {"max": 1e10}}), "not a valid max"),
        ("int", json!({"options": ["a"]}), "does not have the type"),
        ("int", json!({"iteration": {"start": 1, "step": 0}}), "step"),
        ("string", json!({"options": {"file": "words.json"}}), "must be an array"),
        ("string", json!({"regex": "(a{2000}){2000}"}), "more than 1000000"),
    ] {
        let schema = schema_of(json!({"type": kind, "arg.properties": properties}));
        let errors =
            Datagen.check(&config(&[("kafka.topic", "t"), ("schema.string", &schema)]), &Access::default());
        assert!(errors[0].message.contains(reason), "{errors:?}");
    }
    let errors = Datagen.definition().check(&config(&[("kafka.topic", "t"), ("quickstart", "user")]));
    assert!(errors[0].message.contains("users, "), "{errors:?}");
}

#[test]
fn records_wait_for_the_file_and_for_their_interval() {
    let mut bench = Bench::new();
    let mut task = start(&mut bench, with(&[("schema.filename", "/data/r.avsc"), ("max.interval", "1000")]));
    assert_eq!(poll(&mut bench, &mut task), []);
    let (call, _) = bench.calls::<FileCall>().remove(0);
    let chunk = Chunk { bytes: format!("\u{feff}{}\r\n", schema_of("int".into())).into(), file_size: 0 };
    task.handle(&mut bench.cx(), Input::Reply(call, Ok(Reply::new(Some(chunk))))).unwrap();
    for _ in 0..3 {
        assert_eq!((poll(&mut bench, &mut task).len(), poll(&mut bench, &mut task).len()), (1, 0));
        bench.pass(1);
        task.handle(&mut bench.cx(), Input::Wake).unwrap();
        assert_eq!(task.next_deadline(), None);
    }
}
