//! Records, and the data model.

use serde_json::{Value as Json, json};

use super::{parse, record};
use crate::{Definition, Field, Format, Kind, ModelOptions, Schema, Value};

/// The JSON encoding of the record that was written as `input`, or the error.
fn rewritten(schema: &Json, input: &str) -> String {
    let codec = parse(schema).codec(&[]).unwrap();
    let (mut payload, mut text) = (Vec::new(), Vec::new());
    match codec.write_json(input, &mut payload).and_then(|()| codec.to_json(&payload, &mut text)) {
        Ok(()) => String::from_utf8(text).unwrap(),
        Err(error) => error.to_string(),
    }
}

#[test]
fn a_union_takes_plain_json_unless_that_is_ambiguous() {
    let point = record("a.Point", &[("x", json!("int"))]);
    let union = json!(["null", "string", "int", "double", point, {"type": "map", "values": "boolean"}]);
    for (input, expected) in [
        (r#""a""#, r#"{"string":"a"}"#),
        ("1.5", r#"{"double":1.5}"#),
        (r#"{"int": 1}"#, r#"{"int":1}"#),
        (r#"{"x": 1}"#, r#"{"a.Point":{"x":1}}"#),
        (r#"{"Point": {"x": 1}}"#, r#"{"a.Point":{"x":1}}"#),
        (r#"{"int": true}"#, r#"{"map":{"int":true}}"#),
        (r#"{"double": "NaN"}"#, r#"{"double":"NaN"}"#),
        ("1", r#"1 fits both int and double; name the branch, as in {"int": ...}"#),
        ("true", "expected one of [null, string, int, double, a.Point, map], found true"),
    ] {
        assert_eq!(rewritten(&union, input), expected);
    }
}

#[test]
fn omitted_fields_take_their_defaults_and_unknown_fields_are_errors() {
    let mut schema =
        record("R", &[("a", json!({"type": "array", "items": "int"})), ("b", json!(["long", "int"]))]);
    schema["fields"][1]["default"] = 7.into();
    assert_eq!(rewritten(&schema, r#"{"a": []}"#), r#"{"a":[],"b":{"long":7}}"#);
    assert_eq!(rewritten(&schema, "{}"), "field a: the field is missing and has no default");
    assert_eq!(rewritten(&schema, r#"{"a": [], "c": 1}"#), "the schema has no field \"c\"");
    assert_eq!(rewritten(&schema, r#"{"a": [1, 3000000000]}"#), "field a.1: expected int, found 3000000000");
}

#[test]
fn ambiguous_recursive_unions_do_not_take_exponential_time() {
    let second = record("B", &[("next", json!(["A", "B"]))]);
    let schema = record("A", &[("next", json!(["A", second]))]);
    let input = format!("{}1{}", "{\"next\":".repeat(45), "}".repeat(45));
    assert!(rewritten(&schema, &input).contains("too many values"));
}

#[test]
fn a_small_record_cannot_declare_much_data() {
    let huge = [0xfe, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0x7f, 0];
    let array = |items: Json| json!({"type": "array", "items": items});
    for schema in [
        json!("string"),
        array(json!("null")),
        array(record("E", &[])),
        json!({"type": "map", "values": "int"}),
    ] {
        let codec = parse(&schema).codec(&[]).unwrap();
        assert!(codec.to_json(&huge, &mut Vec::new()).is_err());
        assert!(codec.decode(&huge).is_err());
    }
    // Each block of 8,191 nulls is below the limit, but their sum is not.
    let blocks = [0xfe, 0x7f].repeat(1_000);
    let error = parse(&array(json!("null"))).codec(&[]).unwrap().decode(&blocks).unwrap_err();
    assert!(error.message.contains("too small"), "{error}");
    let list = parse(&record("L", &[("next", json!(["null", "L"]))])).codec(&[]).unwrap();
    assert!(list.to_json(&[2; 100_000], &mut Vec::new()).unwrap_err().message.contains("nested"));
}

#[test]
fn blocks_with_a_size_and_raw_bytes_are_read() {
    let array = parse(&json!({"type": "array", "items": "int"})).codec(&[]).unwrap();
    assert_eq!(
        array.decode(&[3, 4, 2, 4, 2, 6, 0]).unwrap(),
        Value::Array([1, 2, 3].map(Value::Int32).into())
    );
    let (bytes, mut payload) = (parse(&json!("bytes")).codec(&[]).unwrap(), Vec::new());
    bytes.write_json("\"aÿ\"", &mut payload).unwrap();
    assert_eq!(payload, b"a\xff");
    assert_eq!(bytes.decode(&payload).unwrap(), Value::Bytes(payload.into()));
}

fn structure(fields: Vec<(&str, Schema)>) -> Schema {
    Schema::new(Kind::Struct(fields.into_iter().map(|(name, schema)| Field::new(name, schema)).collect()))
}

#[test]
fn a_schema_of_the_data_model_survives_the_round_trip() {
    let row = structure(vec![("id", Schema::new(Kind::Int16))])
        .with_name(Some("db.Row".into()))
        .with_optional(true);
    let state = Schema::optional(Kind::String).with_default("new".into()).with_name(Some("db.Enum".into()));
    let schema = structure(vec![
        ("before", row.clone()),
        ("after", row),
        (
            "state",
            state
                .with_version(Some(2))
                .with_doc(Some("doc".into()))
                .with_parameters(vec![("k".into(), "v".into())]),
        ),
        ("price", Schema::new(Kind::Decimal { precision: None, scale: 2 })),
        ("at", Schema::new(Kind::Timestamp)),
        ("days", Schema::new(Kind::Map(Schema::new(Kind::Int8), Schema::optional(Kind::Date)))),
        ("inner", structure(vec![("times", Schema::new(Kind::Array(Schema::new(Kind::Time))))])),
    ]);
    let value = Value::Struct(vec![
        Value::Null,
        Value::Struct(vec![Value::Int16(-3)]),
        Value::Null,
        Value::Decimal(Box::new("-12.30".parse().unwrap())),
        Value::Timestamp(1_700_000_000_000),
        Value::Map(vec![(Value::Int8(1), Value::Date(19_000))]),
        Value::Struct(vec![Value::Array(vec![Value::Time(5)])]),
    ]);
    let definition = Definition::from_model(Format::Avro, &schema, &ModelOptions::default()).unwrap();
    definition.check_new().unwrap();
    let text = definition.text();
    assert!(
        text.starts_with(
            r#"{"type":"record","name":"ConnectDefault","namespace":"io.confluent.connect.avro""#
        )
    );
    assert!(text.contains(r#"{"name":"after","type":["null","db.Row"],"default":null}"#), "{text}");
    assert!(text.contains(
        r#""connect.name":"org.apache.kafka.connect.data.Timestamp","logicalType":"timestamp-millis""#
    ));
    let (codec, mut payload) = (definition.codec(&[]).unwrap(), Vec::new());
    assert_eq!(codec.schema().unwrap(), schema);
    codec.encode(&schema, &value, &mut payload).unwrap();
    assert_eq!(codec.decode(&payload).unwrap(), value);
}

#[test]
fn invalid_names_are_scrubbed_only_on_request() {
    let schema = structure(vec![("1st-name", Schema::new(Kind::Int32))]).with_name(Some("my-db.t".into()));
    assert!(Definition::from_model(Format::Avro, &schema, &ModelOptions::default()).is_err());
    let options = ModelOptions { scrub_names: true, ..ModelOptions::default() };
    let codec = Definition::from_model(Format::Avro, &schema, &options).unwrap().codec(&[]).unwrap();
    let (mut payload, mut text) = (Vec::new(), Vec::new());
    codec.encode(&schema, &Value::Struct(vec![Value::Int32(1)]), &mut payload).unwrap();
    codec.to_json(&payload, &mut text).unwrap();
    assert_eq!(text, br#"{"x1st_name":1}"#);
}

#[test]
fn fields_are_matched_by_name_and_decimals_keep_their_digits() {
    let price = json!({"type": "fixed", "name": "P", "size": 3, "logicalType": "decimal", "precision": 6, "scale": 2});
    let target = record("R", &[("note", json!(["null", "string"])), ("price", price), ("n", json!("long"))]);
    let codec = parse(&target).codec(&[]).unwrap();
    let decimal = Schema::new(Kind::Decimal { precision: None, scale: 3 });
    let schema = structure(vec![("n", Schema::new(Kind::Int8)), ("price", decimal)]);
    let encode = |price: &str| {
        let (value, mut out) = (
            Value::Struct(vec![Value::Int8(1), Value::Decimal(Box::new(price.parse().unwrap()))]),
            Vec::new(),
        );
        codec.encode(&schema, &value, &mut out).map(|()| out)
    };
    assert_eq!(encode("-0.010").unwrap(), [0, 0xff, 0xff, 0xff, 2]);
    for price in ["0.001", "100000", "1e999999999"] {
        assert_eq!(encode(price).unwrap_err().path, "price");
    }
}

#[test]
fn a_branch_without_a_namespace_is_not_mistaken_for_one_with_the_same_short_name() {
    let union = json!([record("a.A", &[("x", json!("long"))]), record("A", &[("x", json!("string"))])]);
    let (codec, mut out) = (parse(&union).codec(&[]).unwrap(), Vec::new());
    let payload = [2, 2, b'a'];
    codec.encode(&codec.schema().unwrap(), &codec.decode(&payload).unwrap(), &mut out).unwrap();
    assert_eq!(out, payload);
}
