//! Parsing, printing and compatibility.

use serde_json::{Value as Json, json};

use super::{broken, parse, record, try_parse, with_reference};
use crate::{Definition, Format, SchemaErrorKind};

#[test]
fn a_schema_is_printed_as_java_prints_it() {
    let text = "\u{feff}// An order.\r\n{\"fields\": [{\"x\": 1e7, \"default\": \"2\", \"type\": {\"type\": \"double\"},
        \"name\": \"a\"}, /* é */ {\"name\": \"b\", \"type\": [\"null\", \"n.R\"], \"doc\": \"http://x\"}],
        \"aliases\": [\"n.Z\", \"m.Y\"], \"name\": \"n.R\", \"type\": \"record\"}";
    let definition = try_parse(text).unwrap();
    assert_eq!(
        definition.text(),
        r#"{"type":"record","name":"R","namespace":"n","fields":[{"name":"a","type":"double","default":2.0,"x":1.0E7},{"name":"b","type":["null","R"],"doc":"http://x"}],"aliases":["Z","m.Y"]}"#
    );
    assert!(
        definition.normalized().ends_with(r#"["null","n.R"],"doc":"http://x"}],"aliases":["m.Y","n.Z"]}"#)
    );
    assert_eq!(definition.name().unwrap(), "n.R");
}

#[test]
fn an_error_has_its_line_and_reason() {
    for (field, reason) in [
        (r#"{"name": "b", "type": "strin"}"#, "the type strin is not defined"),
        (r#"{"name": "a", "type": "int"}"#, "has the field a twice"),
        (r#"{"name": "b"}"#, "the field b needs the attribute \"type\""),
        (r#"{"name": "b", "type": ["int", "int"]}"#, "contains int twice"),
        (r#"{"name": "b", "type": {"type": "fixed", "name": "R", "size": 1}}"#, "different definition"),
        (r#"{"name": "b-c", "type": "int"}"#, "not a valid name"),
        (r#"{"name": "b", "type": "string", "default": null}"#, "expected string, found null"),
        (r#"{"name": "b", "type": "R", "default": {"a": 1}}"#, "nested more than"),
        (r#"{"name": "b" "type": "int"}"#, "invalid JSON"),
    ] {
        let text = format!(
            "{{\"type\": \"record\", \"name\": \"R\", \"fields\": [\n{{\"name\": \"a\", \"type\": \"int\"}},\n{field}\n]}}"
        );
        let error = try_parse(&text).unwrap_err();
        assert!(error.line == Some(3) && error.message.contains(reason), "{field}: {error}");
    }
}

#[test]
fn a_stored_schema_may_have_invalid_names_and_defaults() {
    let json = json!({"type": "record", "name": "my-db.R", "fields": [{"name": "a", "type": "int", "default": null}]});
    let definition = Definition::parse(Format::Avro, &json.to_string(), Vec::new()).unwrap();
    assert!(definition.check_new().is_err());
    assert!(definition.codec(&[]).unwrap().decode(&[2]).is_ok());
}

#[test]
fn a_stored_schema_may_refer_to_an_enclosing_record_without_a_namespace() {
    let json = record("Outer", &[("inner", record("a.Inner", &[("outer", json!(["null", "Outer"]))]))]);
    let definition = Definition::parse(Format::Avro, &json.to_string(), Vec::new()).unwrap();
    assert!(definition.check_new().unwrap_err().message.contains("a.Outer is not defined"));
}

#[test]
fn referenced_types_are_printed_by_name_and_compared_by_content() {
    let customer = |zip: &str| {
        let address = parse(&record("a.Address", &[("zip", json!(zip))]));
        with_reference(&record("a.Customer", &[("home", json!(["null", "Address"]))]), "a.Address", address)
    };
    let order = |zip| {
        with_reference(&record("Order", &[("buyer", json!("a.Customer"))]), "a.Customer", customer(zip))
    };
    assert_eq!(order("int").text(), record("Order", &[("buyer", json!("a.Customer"))]).to_string());
    assert_eq!(broken(&order("long"), &order("int")), [""; 0]);
    assert_eq!(broken(&order("int"), &order("long")), ["TYPE_MISMATCH /buyer/home/zip"]);
}

#[test]
fn every_broken_rule_is_reported_with_its_field() {
    let enumeration = |symbols: &[&str]| json!({"type": "enum", "name": "E", "symbols": symbols});
    let fixed = |name: &str, size: u8| json!({"type": "fixed", "name": name, "size": size});
    let writer =
        record("R", &[("e", enumeration(&["A", "B"])), ("f", fixed("F", 1)), ("u", json!(["null", "int"]))]);
    let reader = record(
        "R",
        &[("new", json!("int")), ("e", enumeration(&["A"])), ("f", fixed("G", 2)), ("u", json!(["long"]))],
    );
    let expected = [
        "READER_FIELD_MISSING_DEFAULT_VALUE /new",
        "MISSING_ENUM_SYMBOLS /e",
        "NAME_MISMATCH /f",
        "FIXED_SIZE_MISMATCH /f",
        "MISSING_UNION_BRANCH /u",
    ];
    assert_eq!(broken(&parse(&reader), &parse(&writer)), expected);
}

/// Each record uses the previous one twice, so there are 2^count paths, and the last field starts the longest.
fn chain(count: usize, leaf: &str) -> Vec<Json> {
    let link = |at: usize| {
        let previous = if at == 0 { json!(leaf) } else { json!(format!("R{}", at - 1)) };
        record(&format!("R{at}"), &[("a", previous.clone()), ("b", previous)])
    };
    (0..count).map(link).collect()
}

#[test]
fn a_long_chain_of_types_needs_neither_a_deep_stack_nor_exponential_time() {
    let [int, long] = ["int", "long"].map(|leaf| parse(&chain(1_500, leaf).into()));
    assert_eq!(broken(&long, &int), [""; 0]);
    assert_eq!(broken(&int, &long), ["TYPE_MISMATCH /a", "TYPE_MISMATCH /b"]);
    let last = with_reference(&json!("R1499"), "R1499", int);
    assert_eq!(last.codec(&[]).unwrap().schema().unwrap_err().kind, SchemaErrorKind::Unsupported);
}

#[test]
fn a_record_of_empty_records_cannot_expand_without_limit() {
    let types = parse(&chain(60, "null").into());
    let codec = with_reference(&json!("R59"), "R59", types).codec(&[]).unwrap();
    assert!(codec.to_json(&[], &mut Vec::new()).unwrap_err().message.contains("too many values"));
}

#[test]
fn deep_schemas_are_rejected() {
    let nested = "{\"type\":\"array\",\"items\":".repeat(1_000);
    assert_eq!(try_parse(&nested).unwrap_err().kind, SchemaErrorKind::TooLarge);
    let mut forward = chain(200, "int");
    forward.reverse();
    assert_eq!(try_parse(&Json::from(forward).to_string()).unwrap_err().kind, SchemaErrorKind::TooLarge);
}

#[test]
fn a_generated_schema_keeps_its_text_and_meaning_when_it_is_parsed_again() {
    let schemas = (0..200).flat_map(|seed| super::generate::Generator::new(seed).pair());
    let valid: Vec<_> = schemas.filter_map(|json| try_parse(&json.to_string()).ok()).collect();
    assert!(valid.len() > 200);
    for schema in valid {
        let [printed, normalized] =
            [schema.text(), schema.normalized()].map(|text| try_parse(&text).unwrap());
        assert_eq!((printed.text(), printed.meaning()), (schema.text(), schema.meaning()));
        assert_eq!((normalized.normalized(), normalized.meaning()), (schema.normalized(), schema.meaning()));
    }
}
