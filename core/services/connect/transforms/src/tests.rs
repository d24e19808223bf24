//! The public interface, as a worker uses it. `net/interop/transforms` compares the results with those of Apache Kafka.

use std::task::Poll;

use bytes::Bytes;
use klamm_connect_api::{Call, Config, Data, Field, Input, Kind, Record, Schema, Value};
use klamm_service::http::StatusCode;
use klamm_service::{
    Body, Effect, Environment, HttpEffect, HttpInput, Instance, MemoryStore, Now, ResponseHead, Rng,
};
use proptest::prelude::*;
use serde_json::json;

use crate::{Chain, Converters, Encoded, Failure, Plugin, Stage};

const ORDER: &str = r#"{"schema":{"type":"struct","fields":[{"type":"int32","optional":false,"field":"id"},{"type":"bytes","optional":true,"name":"org.apache.kafka.connect.data.Decimal","version":1,"parameters":{"scale":"2"},"field":"price"},{"type":"string","optional":true,"default":"new","field":"state"}],"optional":false,"name":"Order"},"payload":{"id":7,"price":"BNI=","state":"paid"}}"#;

fn config(lines: &str) -> Config {
    lines
        .split(';')
        .filter_map(|line| line.split_once('='))
        .map(|(key, value)| (key.trim().into(), value.into()))
        .collect()
}

/// Converters with a registry that stores every schema that it is sent.
struct Task {
    converters: Converters,
    environment: Environment<Call>,
    schemas: Vec<serde_json::Value>,
    paths: Vec<String>,
    status: StatusCode,
}

impl Task {
    fn new(connector: &str) -> Self {
        let worker = config("key.converter=StringConverter; value.converter=JsonConverter");
        let converters = Converters::new(&worker, &config(connector)).unwrap();
        let environment = Environment::new(Instance::default(), Rng::new(1));
        Self { converters, environment, schemas: Vec::new(), paths: Vec::new(), status: StatusCode::OK }
    }

    fn decode(&mut self, value: impl AsRef<[u8]>) -> Result<Record, Failure> {
        let value = Bytes::copy_from_slice(value.as_ref());
        self.wait(|converters, cx| converters.decode(cx, &"orders".into(), None, Some(&value), &[]))
    }

    fn encode(&mut self, record: &Record) -> Result<Bytes, Failure> {
        self.wait(|converters, cx| converters.encode(cx, record))
            .map(|Encoded { value, .. }| value.unwrap_or_default())
    }

    fn wait<T>(
        &mut self,
        call: impl Fn(&mut Converters, &mut klamm_connect_api::Cx<'_>) -> Result<Poll<T>, Failure>,
    ) -> Result<T, Failure> {
        let mut store = MemoryStore::new();
        for _ in 0..3 {
            if let Poll::Ready(result) =
                call(&mut self.converters, &mut self.environment.cx(Now::default(), &mut store))?
            {
                return Ok(result);
            }
            for effect in self.environment.take_effects() {
                let Effect::Http(id, HttpEffect::Request(head, Body::Full(body))) = effect else {
                    panic!("{effect:?}")
                };
                self.schemas.extend(serde_json::from_slice(&body).ok());
                self.paths.push(head.uri.path().into());
                let response = if body.is_empty() {
                    self.schemas.last().cloned().unwrap()
                } else {
                    json!({"id": self.schemas.len()})
                };
                let head = HttpInput::Response(Box::new(ResponseHead::new(self.status)));
                for part in [head, HttpInput::Data(response.to_string().into()), HttpInput::End] {
                    let mut cx = self.environment.cx(Now::default(), &mut store);
                    assert!(self.converters.handle(&mut cx, &Input::Http(id, part)));
                }
            }
        }
        panic!("the conversion stays pending");
    }
}

fn transformed(transforms: &str, value: &str) -> Result<Option<Bytes>, Failure> {
    let mut task = Task::new("value.converter=JsonConverter; value.converter.schemas.enable=false");
    let record = if value == ORDER { Task::new("").decode(value)? } else { task.decode(value)? };
    Chain::new(&config(transforms))
        .unwrap()
        .apply(record, Some(3))?
        .map(|record| task.encode(&record))
        .transpose()
}

#[test]
fn an_envelope_is_written_as_it_was_read() {
    let mut task = Task::new("");
    for _ in 0..2 {
        let record = task.decode(ORDER).unwrap();
        assert_eq!(task.encode(&record).unwrap(), ORDER);
    }
    assert!(task.decode(ORDER.replace("}}", "},\"more\":1}")).is_err());
}

#[test]
fn a_null_within_a_default_follows_replace_null_with_default() {
    let text = r#"{"schema":{"type":"array","items":{"type":"int8","optional":true,"default":1},"optional":false,"default":[null]},"payload":[]}"#;
    for (replaces, expected) in [(false, text.into()), (true, text.replace("[null]", "[1]"))] {
        let mut task =
            Task::new(&format!("value.converter=Json; value.converter.replace.null.with.default={replaces}"));
        let record = task.decode(text).unwrap();
        assert_eq!(task.encode(&record).unwrap(), expected);
    }
}

#[test]
fn a_failure_names_stage_and_class_but_no_data() {
    let failure = Task::new("").decode(r#"{"card":"secret"}"#).unwrap_err();
    assert_eq!(
        (failure.stage, failure.class),
        (Stage::ValueConverter, "org.apache.kafka.connect.json.JsonConverter")
    );
    assert!(failure.to_string().contains("schemas.enable=false"));
    let cast = "transforms=a; transforms.a.type=Cast$Value; transforms.a.spec=card:int32";
    let failure = transformed(cast, r#"{"card":"secret"}"#).unwrap_err();
    assert_eq!(failure.stage, Stage::Transformation);
    assert_eq!(failure.error.message, "transforms.a: field card: cannot cast this string to int32");
}

#[test]
fn transforms_apply_in_order_with_and_without_a_schema() {
    let chain = "transforms=a,b,c; transforms.a.type=ReplaceField$Value; transforms.a.blacklist=price; \
                 transforms.a.renames=id:key; transforms.b.type=Cast$Value; transforms.b.spec=key:string; \
                 transforms.c.type=InsertField$Value; transforms.c.offset.field=at";
    for value in [ORDER, r#"{"id":1,"price":1.5,"state":"paid","id":7}"#] {
        assert_eq!(transformed(chain, value).unwrap().unwrap(), r#"{"key":"7","state":"paid","at":3}"#);
    }
}

#[test]
fn a_predicate_selects_the_records() {
    let filter = "transforms=f; transforms.f.type=Filter; transforms.f.predicate=p; predicates=p; \
                  predicates.p.type=TopicNameMatches; predicates.p.pattern=ord.*";
    assert_eq!(transformed(filter, "1"), Ok(None));
    assert_eq!(transformed(&format!("{filter}; transforms.f.negate=true"), "1"), Ok(Some("1".into())));
}

#[test]
fn validation_reports_every_key_by_its_full_name() {
    let connector = config(
        "transforms=a,b,c,d; transforms.a.type=com.example.Other; transforms.b.type=RegexRouter; transforms.b.regex=(; \
         transforms.b.replacement=x; transforms.c.type=HeaderFrom$Key; transforms.c.operation=copy; transforms.d.type=Filter; \
         transforms.d.predicate=p; transforms.e.type=Filter; key.converter.schemas.enable=false; value.converter=AvroConverter; \
         value.converter.schema.registry.url=http://127.0.0.1:1; value.converter.generalized.sum.type.support=true",
    );
    let keys = |errors: Vec<klamm_connect_api::ConfigError>| {
        Vec::from_iter(errors.into_iter().map(|error| error.key))
    };
    let invalid = [
        "transforms.a.type",
        "transforms.b.regex",
        "transforms.c.fields",
        "transforms.c.headers",
        "transforms.d.predicate",
    ];
    assert_eq!(
        keys(crate::check(&connector)),
        [&["value.converter.generalized.sum.type.support"][..], &invalid].concat()
    );
    assert_eq!(keys(crate::warnings(&connector)), ["key.converter.schemas.enable", "transforms.e.type"]);
    assert!(crate::definition(&connector).keys().iter().any(|key| key.name == "transforms.b.replacement"));
}

#[test]
fn too_many_transforms_are_rejected_as_a_whole() {
    let aliases: Vec<String> = (0..10_000).map(|at| format!("t{at}")).collect();
    let connector = config(&format!("transforms={}", aliases.join(",")));
    assert_eq!(crate::check(&connector).len(), 1);
    assert!(Chain::new(&connector).unwrap_err().message.contains("more than 200"));
}

#[test]
fn every_default_is_valid() {
    for plugin in Plugin::all() {
        assert_eq!(Plugin::find(plugin.name()).map(|found| found.name()), Some(plugin.name()));
        for key in plugin.definition().keys().iter().filter(|key| key.default.is_some()) {
            assert_eq!(key.check(key.default), Ok(()), "{}", plugin.name());
        }
    }
}

#[test]
fn registry_converters_register_a_schema_once_and_read_their_records() {
    let fields = vec![
        Field::new("id", Schema::new(Kind::Int32)),
        Field::new("state", Schema::optional(Kind::String).with_default("new".into())),
    ];
    let schema = Schema::new(Kind::Struct(fields)).with_name(Some("Order".into()));
    let order = |state| Value::Struct(vec![Value::Int32(7), state]);
    let record = Record::new("orders".into(), Data::default(), Data::new(schema, order(Value::Null)));
    for class in ["AvroConverter", "ProtobufConverter", "JsonSchemaConverter"] {
        let connector =
            format!("value.converter={class}; value.converter.schema.registry.url=http://127.0.0.1:1");
        let mut task = Task::new(&connector);
        let bytes = task.encode(&record).unwrap();
        assert_eq!((&bytes[..5], task.encode(&record)), (&[0, 0, 0, 0, 1][..], Ok(bytes.clone())));
        assert_eq!(task.decode(&bytes).unwrap().value.value, order("new".into()), "{class}");
        assert_eq!(task.paths, ["/subjects/orders-value/versions", "/schemas/ids/1"]);
        assert!(!task.decode("{}").unwrap_err().error.is_retriable);

        let mut task = Task { status: StatusCode::SERVICE_UNAVAILABLE, ..Task::new(&connector) };
        assert!(task.encode(&record).unwrap_err().error.is_retriable);
    }
}

#[test]
fn large_and_deep_documents_end_in_a_result() {
    let mut task = Task::new("value.converter=JsonConverter; value.converter.schemas.enable=false");
    assert!(task.decode("[".repeat(100_000)).is_err());
    let fields: Vec<String> = (0..20_000).map(|at| format!("\"{}\":{at}", at % 10_000)).collect();
    let Value::Map(entries) = task.decode(format!("{{{}}}", fields.join(","))).unwrap().value.value else {
        panic!()
    };
    assert_eq!((entries.len(), &entries[1]), (10_000, &("1".into(), Value::Int64(10_001))));
}

proptest! {
    #![proptest_config(crate::testing::cases(300))]

    #[test]
    fn any_string_survives_the_json_converter(text in "(?s).{0,20}") {
        let mut task = Task::new("");
        let record = Record::new("orders".into(), Data::new(Schema::optional(Kind::String), Value::Null), Data::schemaless(text.as_str().into()));
        let bytes = task.encode(&record).unwrap();
        prop_assert_eq!(task.decode(bytes), Ok(record));
    }

    #[test]
    fn a_damaged_envelope_never_panics(at in 0..ORDER.len(), byte in prop::sample::select(&b"\"\\{}[]:,0-en\xff"[..])) {
        let (mut task, mut damaged) = (Task::new(""), ORDER.as_bytes().to_vec());
        damaged[at] = byte;
        let fresh = Task::new("").decode(&damaged);
        task.decode(ORDER).unwrap();
        prop_assert_eq!(task.decode(&damaged), fresh);
    }
}
