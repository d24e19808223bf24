//! Records, and the data model.

use serde_json::{Map, Value as Json, json};

use super::parse;
use crate::{Definition, Field, Format, Kind, ModelOptions, Schema, SchemaErrorKind, Value};

fn written(schema: &Json, input: &str) -> String {
    let mut out = Vec::new();
    let result = parse(schema).codec(&[]).unwrap().write_json(input, &mut out);
    result.map_or_else(|error| error.to_string(), |()| String::from_utf8(out).unwrap())
}

#[test]
fn a_record_is_validated_and_keeps_its_digits() {
    let schema = json!({"required": ["a"]});
    let input = "{\"a\": 0.12345678901234567890123,\n \"b c\": \"\\\" \\\\\" }";
    assert_eq!(written(&schema, input), r#"{"a":0.12345678901234567890123,"b c":"\" \\"}"#);
    assert_eq!(written(&schema, "{}"), "\"a\" is a required property");
    assert!(written(&schema, &"[".repeat(1_000)).contains("nested"));
    assert!(parse(&schema).codec(&[]).unwrap().to_json(b"{} x", &mut Vec::new()).is_err());
}

#[test]
fn regular_expressions_do_not_take_exponential_time() {
    let input = format!("\"{}!\"", "a".repeat(100));
    assert!(written(&json!({"pattern": "^(a+)+$"}), &input).contains("does not match"));
    assert_ne!(written(&json!({"pattern": "^(a*)*\\1(?=b)$"}), &input), input);
}

/// `count` definitions apply to each value in a row, and each uses the next one through `combine`.
fn layers(count: usize, combine: impl Fn(Json) -> Json) -> Json {
    let layer =
        |at: usize| (format!("d{at}"), combine(json!({"$ref": format!("#/definitions/d{}", at + 1)})));
    let last = (format!("d{count}"), json!({"type": "array", "items": {"$ref": "#"}}));
    json!({"$ref": "#/definitions/d0", "definitions": (0..count).map(layer).chain([last]).collect::<Map<_, _>>()})
}

#[test]
fn the_deepest_record_of_the_longest_chain_is_validated() {
    let twice = |next: Json| json!({"anyOf": [next, next]});
    for (schema, levels) in [(layers(1, twice), 100), (layers(30, |next| next), 15), (layers(15, twice), 15)]
    {
        let nested = |leaf: &str| format!("{}{leaf}{}", "[".repeat(levels - 1), "]".repeat(levels - 1));
        assert_eq!(written(&schema, &nested("[]")), nested("[]"));
        assert!(written(&schema, &nested("[[]]")).contains("nested"));
        assert_ne!(written(&schema, &nested("1")), nested("1"));
    }
}

fn structure(fields: Vec<(&str, Schema)>) -> Schema {
    Schema::new(Kind::Struct(fields.into_iter().map(|(name, schema)| Field::new(name, schema)).collect()))
}

#[test]
fn a_schema_of_the_data_model_survives_the_round_trip() {
    let state = Schema::optional(Kind::String).with_default("new".into()).with_name(Some("db.Enum".into()));
    let schema = structure(vec![
        (
            "state",
            state
                .with_version(Some(2))
                .with_doc(Some("doc".into()))
                .with_parameters(vec![("k".into(), "v".into())]),
        ),
        ("price", Schema::new(Kind::Decimal { precision: Some(30), scale: 2 })),
        ("days", Schema::new(Kind::Map(Schema::new(Kind::Int8), Schema::optional(Kind::Date)))),
        ("blobs", Schema::new(Kind::Map(Schema::new(Kind::String), Schema::new(Kind::Bytes)))),
        (
            "inner",
            structure(vec![("all", Schema::new(Kind::Array(Schema::new(Kind::Float32))))])
                .with_optional(true),
        ),
    ]);
    let value = Value::Struct(vec![
        Value::Null,
        Value::Decimal(Box::new("-12345678901234567890.30".parse().unwrap())),
        Value::Map(vec![(Value::Int8(1), Value::Date(19_000))]),
        Value::Map(vec![("k".into(), Value::Bytes(vec![0, 255].into()))]),
        Value::Struct(vec![Value::Array(vec![Value::Float32(0.1)])]),
    ]);
    let definition = Definition::from_model(Format::Json, &schema, &ModelOptions::default()).unwrap();
    // The order of the fields does not depend on the order of the properties.
    let codec =
        Definition::parse(Format::Json, &definition.normalized(), Vec::new()).unwrap().codec(&[]).unwrap();
    assert_eq!(codec.schema().unwrap(), schema);
    let mut payload = Vec::new();
    codec.encode(&schema, &value, &mut payload).unwrap();
    assert_eq!(codec.decode(&payload).unwrap(), value);
}

#[test]
fn a_handwritten_schema_has_a_model() {
    let event = |name: &str| json!({"type": "object", "properties": {name: {"type": "integer"}}, "additionalProperties": false});
    let codec = parse(&json!({"allOf": [
        {"type": "object", "properties": {"note": {"type": "string"}, "id": {"type": ["integer", "null"]}}, "required": ["id"]},
        {"properties": {"event": {"oneOf": [event("a"), event("b")]}}},
    ]}))
    .codec(&[])
    .unwrap();
    let input = br#"{"id":null,"event":{"b":1}}"#;
    let (value, mut payload) = (codec.decode(input).unwrap(), Vec::new());
    let event = Value::Struct(vec![Value::Null, Value::Struct(vec![Value::Int64(1)])]);
    assert_eq!(value, Value::Struct(vec![Value::Null, Value::Null, event]));
    codec.encode(&codec.schema().unwrap(), &value, &mut payload).unwrap();
    assert_eq!(payload, input);
    for schema in [json!({"type": "array", "items": {"$ref": "#"}}), json!({"properties": {"a": {}}})] {
        assert_eq!(
            parse(&schema).codec(&[]).unwrap().schema().unwrap_err().kind,
            SchemaErrorKind::Unsupported
        );
    }
}
