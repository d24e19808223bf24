//! A record that fits a subject's schema, as a start for the produce form.

use regex_lite::Regex;
use serde_json::{Value, json};

use crate::Visit;
use crate::fields::encoded;
use crate::remote::Service;

pub(super) fn of(visit: &Visit<'_>, subject: &str) -> Option<String> {
    let latest = visit
        .remote(Service::Registry)
        .ok()?
        .get(&format!("/subjects/{}/versions/latest", encoded(subject)))
        .ok()?;
    let text = latest["schema"].as_str()?;
    let example = if latest["schemaType"] == "PROTOBUF" {
        of_message(text)
    } else {
        of_schema(&serde_json::from_str(text).ok()?)
    };
    Some(format!("{example:#}"))
}

/// Avro or JSON Schema. A type that is only named stays null.
fn of_schema(schema: &Value) -> Value {
    let given = [&schema["default"], &schema["const"], &schema["enum"][0], &schema["symbols"][0]];
    if let Some(value) = given.into_iter().find(|value| !value.is_null()) {
        return value.clone();
    }
    if let Some(fields) = schema["fields"].as_array() {
        return fields
            .iter()
            .map(|field| (field["name"].as_str().unwrap_or_default(), of_schema(field)))
            .collect();
    }
    if let Some(properties) = schema["properties"].as_object() {
        return properties.iter().map(|(name, property)| (name, of_schema(property))).collect();
    }
    match schema {
        Value::String(name) => scalar(name),
        Value::Array(branches) => {
            branches.iter().map(of_schema).find(|value| !value.is_null()).unwrap_or_default()
        }
        _ => ["type", "oneOf", "anyOf"]
            .iter()
            .find_map(|key| schema.get(key))
            .map(of_schema)
            .unwrap_or_default(),
    }
}

/// The fields of the first message, in the registry's canonical form.
fn of_message(text: &str) -> Value {
    let body =
        text.split_once("\nmessage ").and_then(|(_, rest)| rest.split("\n}").next()).unwrap_or_default();
    let field = Regex::new(r"(?m)^  (?:optional |required )?(repeated|map|[\w.]+).*? (\w+) = \d")
        .expect("the pattern is valid");
    field.captures_iter(body).map(|found| (found[2].to_owned(), scalar(&found[1]))).collect()
}

fn scalar(name: &str) -> Value {
    match name.trim_end_matches(char::is_numeric) {
        "string" | "bytes" => json!(""),
        "bool" | "boolean" => json!(false),
        "int" | "uint" | "sint" | "long" | "integer" | "number" | "float" | "double" => json!(0),
        "array" | "repeated" => json!([]),
        "map" | "object" => json!({}),
        _ => Value::Null,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_type_of_schema_gives_its_fields() {
        let expected = json!({"id": 0, "tags": []});
        assert_eq!(
            of_schema(
                &json!({"fields": [{"name": "id", "type": ["null", "long"]}, {"name": "tags", "type": {"type": "array"}}]})
            ),
            expected
        );
        assert_eq!(
            of_schema(&json!({"properties": {"id": {"type": "integer"}, "tags": {"type": "array"}}})),
            expected
        );
        assert_eq!(
            of_message(
                "syntax = \"proto3\";\n\nmessage A {\n  int64 id = 1;\n  repeated string tags = 2;\n}\n"
            ),
            expected
        );
    }
}
