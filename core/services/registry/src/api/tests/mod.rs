//! The API on a state without Kafka: records are encoded, decoded and applied at once.

mod deletion;
mod description;
mod identity;
mod leniency;
mod listing;
mod permissions;
mod registration;
mod settings;
mod topic;

use std::collections::BTreeMap;

use klamm_service::{Caller, RequestHead};
use serde_json::{Value, json};

use super::{Call, Sources, route};
use crate::config::RegistryConfig;
use crate::model::parser::Parser;
use crate::model::record::{Origin, Record};
use crate::model::state::State;

#[derive(Default)]
struct Fixture {
    config: RegistryConfig,
    caller: Caller,
    state: State,
    parser: Parser,
    log: Vec<(Vec<u8>, Option<Vec<u8>>)>,
    /// That of the next record.
    origin: Origin,
    /// How often a handler has yielded the thread.
    yields: usize,
}

impl Fixture {
    fn append(&mut self, key: Vec<u8>, value: Option<Vec<u8>>) {
        if let Some(record) = Record::decode(&key, value.as_deref(), self.origin).unwrap() {
            self.parser.observe(&record);
            self.state.apply(record);
        }
        self.log.push((key, value));
    }

    /// A new instance, after compaction has removed replaced records and tombstones.
    fn restarted(&self) -> Self {
        let last: BTreeMap<_, _> =
            self.log.iter().enumerate().map(|(offset, (key, _))| (key, offset)).collect();
        let mut fixture = Self::default();
        for (offset, (key, value)) in self.log.iter().enumerate() {
            if last[key] == offset && value.is_some() {
                fixture.append(key.clone(), value.clone());
            }
        }
        fixture
    }

    /// The body of the response to a line such as `GET /subjects`. One that is not JSON becomes a string.
    fn send(&mut self, line: &str, body: &Value) -> Value {
        let (method, target) = line.split_once(' ').unwrap();
        let mut head = RequestHead::new(method.parse().unwrap(), target.parse().unwrap());
        head.caller = self.caller.clone();
        let (response, records) = match route(Box::new(head), body.to_string().into()) {
            Ok((endpoint, request)) => {
                let (state, parser, config) = (&self.state, &mut self.parser, &self.config);
                let sources = Sources {
                    acls: None,
                    state,
                    parser,
                    config,
                    cluster_id: "cluster",
                    skips_compatibility: false,
                };
                let outcome = endpoint.execute(Call::new(&request, sources));
                assert!(outcome.1.is_empty() || endpoint.access.is_write());
                outcome
            }
            Err(response) => (response, Vec::new()),
        };
        if response.is_unfinished() {
            self.yields += 1;
            return self.send(line, body);
        }
        records.into_iter().for_each(|record| self.append(record.key(), record.value()));

        let (mut body, mut rest) = (response.body.to_vec(), response.rest.map(|rest| *rest));
        while let Some((chunk, next)) = rest.map(super::Listing::next_chunk) {
            assert!(chunk.len() < 2 << 20);
            body.extend(chunk);
            rest = next;
        }
        serde_json::from_slice(&body).unwrap_or_else(|_| str::from_utf8(&body).unwrap().into())
    }

    fn ask(&mut self, line: &str) -> Value {
        self.send(line, &Value::Null)
    }

    /// The error code of a request without a body; 0 for success.
    fn code(&mut self, line: &str) -> u64 {
        code(&self.ask(line))
    }

    fn register(&mut self, subject: &str, body: &Value) -> Value {
        self.send(&format!("POST /subjects/{subject}/versions"), body)
    }

    /// The id and the version of a registration that succeeds.
    #[track_caller]
    fn registered(&mut self, subject: &str, body: &Value) -> (i64, i64) {
        let response = self.register(subject, body);
        assert_eq!(code(&response), 0, "{response}");
        (response["id"].as_i64().unwrap(), response["version"].as_i64().unwrap())
    }

    #[track_caller]
    fn put(&mut self, path: &str, body: Value) {
        let response = self.send(&format!("PUT {path}"), &body);
        assert_eq!(code(&response), 0, "{response}");
    }
}

fn code(response: &Value) -> u64 {
    response["error_code"].as_u64().unwrap_or(0)
}

/// A request with an Avro record. A field is `name:type`, with `?` behind an `int` that has a default.
fn record(fields: &str) -> Value {
    let field = |text: &str| match text.split_once(':').unwrap() {
        (name, "int?") => json!({"name": name, "type": "int", "default": 0}),
        (name, kind) => json!({"name": name, "type": kind}),
    };
    let fields: Vec<Value> = fields.split_whitespace().map(field).collect();
    json!({"schema": json!({"type": "record", "name": "Order", "fields": fields}).to_string()})
}

fn with(mut body: Value, field: &str, value: impl Into<Value>) -> Value {
    body[field] = value.into();
    body
}

fn proto3(body: &str) -> Value {
    json!({"schemaType": "PROTOBUF", "schema": format!("syntax = \"proto3\";\n{body}")})
}

fn json_schema(schema: Value) -> Value {
    json!({"schemaType": "JSON", "schema": schema.to_string()})
}

fn money() -> Value {
    json!({"schema": r#"{"type":"fixed","name":"Money","size":8}"#})
}

/// A record that refers to [`money`] in a subject.
fn priced(subject: &str, version: i32) -> Value {
    with(
        record("price:Money"),
        "references",
        json!([{"name": "Money", "subject": subject, "version": version}]),
    )
}
