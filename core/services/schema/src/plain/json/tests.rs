use super::Json;
use crate::{Codec, Field, Kind, Schema, Value};

fn codec() -> Json {
    let int = Schema::new(Kind::Int8);
    Json::new(Schema::new(Kind::Struct(vec![
        Field::new("price", Schema::new(Kind::Decimal { precision: None, scale: 2 })),
        Field::new("data", Schema::optional(Kind::Bytes)),
        Field::new("count", int.clone().with_default(Value::Int8(1))),
        Field::new("days", Schema::optional(Kind::Map(int, Schema::new(Kind::Date)))),
    ])))
}

fn rewritten(input: &str) -> String {
    let mut out = Vec::new();
    codec()
        .write_json(input, &mut out)
        .map_or_else(|error| error.to_string(), |()| String::from_utf8(out).unwrap())
}

#[test]
fn values_are_converted_exactly_and_missing_members_are_filled_in() {
    let full =
        r#"{"price":12345678901234567890123.45,"data":"AP8=","count":-5,"days":[{"key":1,"value":19000}]}"#;
    assert_eq!(rewritten(full), full);
    assert_eq!(
        rewritten(" {\"x\": [], \"price\": 1e1}\r\n"),
        r#"{"price":10.00,"data":null,"count":1,"days":null}"#
    );
    assert_eq!(
        rewritten(r#"{"price": "ew==", "count": 2.0}"#),
        r#"{"price":1.23,"data":null,"count":2,"days":null}"#
    );
}

#[test]
fn errors_name_the_field() {
    assert_eq!(rewritten("{}"), "field price: the field is missing and has no default");
    assert_eq!(rewritten(r#"{"price": 1, "count": 128}"#), "field count: expected int8, found 128");
    assert_eq!(rewritten(r#"{"price": 1e999999999}"#), "field price: expected decimal, found 1e999999999");
    assert_eq!(
        rewritten(r#"{"price": 1, "days": [{"key": "a"}]}"#),
        "field days.0.key: expected int8, found \"a\""
    );
    assert!(rewritten(&"[".repeat(100_000)).starts_with("invalid JSON"));
}

#[test]
fn fields_are_matched_by_name() {
    let source =
        [Field::new("other", Schema::new(Kind::String)), Field::new("price", Schema::new(Kind::Int64))];
    let (value, mut out) = (Value::Struct(vec!["a".into(), Value::Int64(3)]), Vec::new());
    codec().encode(&Schema::new(Kind::Struct(source.into())), &value, &mut out).unwrap();
    assert_eq!(out, br#"{"price":3,"data":null,"count":1,"days":null}"#);
}
