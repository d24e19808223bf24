//! Tests of Avro through the public interface.

mod generate;
mod pairs;
mod records;
mod schemas;

use serde_json::{Value as Json, json};

use crate::{Definition, Format, Policy, Reference, SchemaError};

fn try_parse(text: &str) -> Result<Definition, SchemaError> {
    let definition = Definition::parse(Format::Avro, text, Vec::new())?;
    definition.check_new().map(|()| definition)
}

fn parse(json: &Json) -> Definition {
    try_parse(&json.to_string()).unwrap()
}

fn with_reference(json: &Json, name: &str, definition: Definition) -> Definition {
    Definition::parse(Format::Avro, &json.to_string(), vec![Reference { name: name.into(), definition }])
        .unwrap()
}

fn record(name: &str, fields: &[(&str, Json)]) -> Json {
    let fields: Vec<Json> = fields.iter().map(|(name, it)| json!({"name": name, "type": it})).collect();
    json!({"type": "record", "name": name, "fields": fields})
}

/// Each broken rule with its path.
fn broken(reader: &Definition, writer: &Definition) -> Vec<String> {
    let all = reader.incompatibilities(writer, Policy::Strict);
    all.iter().map(|it| format!("{} {}", it.rule, it.path)).collect()
}
