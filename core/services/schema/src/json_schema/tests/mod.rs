//! Tests of JSON Schema through the public interface.

mod generate;
mod pairs;
mod records;
mod schemas;

use serde_json::Value as Json;

use crate::{Definition, Format, Policy, SchemaError};

fn try_parse(text: &str) -> Result<Definition, SchemaError> {
    let definition = Definition::parse(Format::Json, text, Vec::new())?;
    definition.validate(crate::Validation::Strict).map(|()| definition)
}

fn parse(json: &Json) -> Definition {
    Definition::parse(Format::Json, &json.to_string(), Vec::new()).unwrap()
}

/// Each broken rule with its path.
fn broken(reader: &Definition, writer: &Definition, policy: Policy) -> String {
    let all = reader.incompatibilities(writer, policy);
    all.iter().map(|it| format!("{} {}", it.rule, it.path)).collect::<Vec<_>>().join(", ")
}
