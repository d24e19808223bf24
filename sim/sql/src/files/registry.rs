//! Serves the test runner's schemas with their ids, through the part of the registry's API that a running query uses.

use klamm_schema::Definition;
use klamm_schema_client::{SchemaReference, SchemaText};
use klamm_service::http::StatusCode;
use klamm_service::{Collected, Collector, Cx, Halt, Input, Service, Timestamp};
use klamm_sql_formats::MemoryRegistry;
use serde_json::{Value, json};

const BODY_BYTES_MAX: usize = 16 << 20;

#[derive(Clone, Debug)]
pub(super) struct RegistryModel {
    schemas: MemoryRegistry,
    collector: Collector,
}

impl RegistryModel {
    pub(super) fn new(schemas: MemoryRegistry) -> Self {
        Self { schemas, collector: Collector::new(BODY_BYTES_MAX) }
    }

    fn respond(&self, path: &str, body: &[u8]) -> Option<Value> {
        match path.split('/').collect::<Vec<_>>()[1..] {
            ["schemas", "ids", id] | ["subjects", id, "versions", _] => self.schema(id.parse().ok()?),
            ["subjects", subject, "versions"] => {
                let schema = SchemaText::from_json(&serde_json::from_slice(body).ok()?)?;
                let definition = Definition::parse(schema.format, &schema.text, Vec::new()).ok()?;
                Some(json!({"id": self.schemas.register(subject, definition).id}))
            }
            _ => None,
        }
    }

    /// The subject of each reference is its id.
    fn schema(&self, id: i32) -> Option<Value> {
        let definition = self.schemas.by_id(id)?.definition;
        let mut schema = SchemaText::from(&definition);
        for reference in definition.references() {
            let subject =
                self.schemas.register("references", reference.definition.clone()).id.to_string().into();
            schema.references.push(SchemaReference { name: reference.name.clone(), subject, version: 1 });
        }
        Some(schema.to_json())
    }
}

impl Service for RegistryModel {
    type Call = ();
    type Reply = ();

    fn handle(&mut self, cx: &mut Cx<'_, ()>, input: Input<()>) {
        match input {
            Input::Drain | Input::Stop => cx.halt(Halt::Done),
            Input::Http(id, part) => {
                let Some(Collected::Request(head, body)) = self.collector.collect(cx, id, part) else {
                    return;
                };
                let (status, body) = match self.respond(head.uri.path(), &body) {
                    Some(body) => (StatusCode::OK, body),
                    None => {
                        (StatusCode::NOT_FOUND, json!({"error_code": 40403, "message": "Schema not found"}))
                    }
                };
                cx.respond(id, status, "application/json", body.to_string());
            }
            _ => {}
        }
    }

    fn next_deadline(&self) -> Option<Timestamp> {
        None
    }
}
