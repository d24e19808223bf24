//! Parsing and compatibility.

use serde_json::{Map, Value as Json, json};

use super::{broken, parse, try_parse};
use crate::{Definition, Format, Policy, Reference};

#[test]
fn the_text_keeps_its_order_and_normalization_sorts_it() {
    let definition =
        try_parse("\u{feff}{\"type\": \"object\",\r\n \"title\": \"T\", \"x\": {\"b\": 1, \"a\": 2}}")
            .unwrap();
    assert_eq!(definition.text(), r#"{"type":"object","title":"T","x":{"b":1,"a":2}}"#);
    assert_eq!(definition.normalized(), r#"{"title":"T","type":"object","x":{"a":2,"b":1}}"#);
    assert_eq!(definition.name().unwrap(), "T");
    assert!(try_parse("true").is_ok() && try_parse("[]").is_err());
    assert!(try_parse(r#"{"$schema": "urn:unknown", "items": [true]}"#).is_ok());
}

#[test]
fn an_error_has_its_line_and_reason() {
    for (property, reason) in [
        (r#"{"type": "text"}"#, "/properties/a/type"),
        (r#"{"minLength": -1}"#, "less than the minimum"),
        (r#"{"pattern": "("}"#, "regex"),
        (r##"{"$ref": "#/definitions/missing"}"##, "names no schema"),
        (r#"{"$ref": "other.json#/a"}"#, "other.json#/a is not among the references"),
        (r#"{"$ref": "http://127.0.0.1:1/s.json"}"#, "not among the references"),
        (r##"{"anyOf": [{"$ref": "#/properties/a"}]}"##, "cycle"),
        ("{,}", "invalid JSON"),
    ] {
        let error =
            try_parse(&format!("{{\"properties\": {{\n\"b\": true,\n\"a\": {property}\n}}}}")).unwrap_err();
        assert!(error.line == Some(3) && error.message.contains(reason), "{property}: {error}");
    }
}

#[test]
fn a_file_is_never_read() {
    let path = std::env::temp_dir().join(format!("klamm-schema-{}.json", std::process::id()));
    std::fs::write(&path, "{}").unwrap();
    let result = try_parse(&json!({"$ref": format!("file://{}", path.display())}).to_string());
    std::fs::remove_file(path).unwrap();
    assert!(result.unwrap_err().message.contains("not among the references"));
}

#[test]
fn references_are_relative_to_the_document_that_has_them() {
    let refer = |json: Json, name: &str, definition| {
        Definition::parse(Format::Json, &json.to_string(), vec![Reference { name: name.into(), definition }])
            .unwrap()
    };
    let order = |zip: &str| {
        let address = parse(&json!({"$defs": {"zip": {"type": zip}}}));
        let customer = refer(
            json!({"properties": {"zip": {"$ref": "address.json#/$defs/zip"}}}),
            "address.json",
            address,
        );
        let root = json!({"$id": "https://example.com/order.json", "properties": {"buyer": {"$ref": "people/customer.json"}}});
        refer(root, "people/customer.json", customer)
    };
    assert_eq!(broken(&order("number"), &order("integer"), Policy::Strict), "");
    assert_eq!(broken(&order("integer"), &order("number"), Policy::Strict), "TYPE_NARROWED /buyer/zip");
    let error = order("integer")
        .codec(&[])
        .unwrap()
        .write_json(r#"{"buyer": {"zip": "a"}}"#, &mut Vec::new())
        .unwrap_err();
    assert_eq!(error.to_string(), r#"field buyer.zip: "a" is not of type "integer""#);
}

#[test]
fn a_wider_schema_reads_a_narrower_one_and_not_the_reverse() {
    let (text, none) = (json!({"type": "string"}), json!({"type": "null"}));
    let closed = |properties: Json| json!({"properties": properties, "additionalProperties": false});
    let tagged =
        |tag: &str| json!({"type": "object", "required": ["t"], "properties": {"t": {"const": tag}}});
    for (wide, narrow, expected) in [
        (json!({"type": "number"}), json!({"type": "integer"}), "TYPE_NARROWED /"),
        (json!({"maximum": 5}), json!({"exclusiveMaximum": 5}), "MAXIMUM_DECREASED /"),
        (json!({"multipleOf": 0.1}), json!({"multipleOf": 0.3}), "MULTIPLE_OF_CHANGED /"),
        (json!({"enum": [1.0, 2]}), json!({"const": 1}), "ENUM_ARRAY_NARROWED /"),
        (json!({}), json!({"pattern": "a"}), "PATTERN_ADDED /"),
        (
            json!({"items": {"maxLength": 2}}),
            json!({"items": {"maxLength": 1}}),
            "MAX_LENGTH_DECREASED /items",
        ),
        (json!({}), json!({"properties": {"a": text}}), "PROPERTY_ADDED_TO_OPEN_CONTENT_MODEL /a"),
        (closed(json!({"a": text})), closed(json!({})), "PROPERTY_REMOVED_FROM_CLOSED_CONTENT_MODEL /a"),
        (json!({}), closed(json!({})), "ADDITIONAL_PROPERTIES_NARROWED /"),
        (json!({}), json!({"required": ["a"]}), "REQUIRED_ATTRIBUTE_ADDED /a"),
        (json!({"oneOf": [none, text]}), text.clone(), "TYPE_CHANGED /"),
        (json!({"type": ["null", "string", "array"]}), json!({"anyOf": [none, text]}), "SUM_TYPE_NARROWED /"),
        (
            json!({"oneOf": [tagged("b"), tagged("a")]}),
            json!({"oneOf": [tagged("a")]}),
            "ENUM_ARRAY_NARROWED /t",
        ),
        (json!({"not": {"type": "integer"}}), json!({"not": {"type": "number"}}), "NOT_TYPE_EXTENDED /"),
    ] {
        let (wide, narrow) = (parse(&wide), parse(&narrow));
        assert_eq!(broken(&wide, &narrow, Policy::Strict), "", "{}", wide.text());
        assert_eq!(broken(&narrow, &wide, Policy::Strict), expected);
        let is_excused = expected.contains("CONTENT_MODEL") || expected.starts_with("ADDITIONAL_PROPERTIES");
        assert_eq!(broken(&narrow, &wide, Policy::Lenient), if is_excused { "" } else { expected });
    }
}

#[test]
fn each_added_property_is_reported() {
    let reader = parse(&json!({"properties": {"a": {"type": "null"}, "b": {"type": "null"}}}));
    let expected = "PROPERTY_ADDED_TO_OPEN_CONTENT_MODEL /a, PROPERTY_ADDED_TO_OPEN_CONTENT_MODEL /b";
    assert_eq!(broken(&reader, &parse(&json!({})), Policy::Strict), expected);
}

#[test]
fn a_property_with_a_default_may_become_required() {
    let writer = json!({"properties": {"a": {"type": "string", "default": ""}}});
    let reader = json!({"properties": writer["properties"], "required": ["a"]});
    assert_eq!(broken(&parse(&reader), &parse(&writer), Policy::Strict), "");
}

#[test]
fn a_new_branch_of_one_of_must_not_overlap_unless_the_policy_is_lenient() {
    let event = |name: &str| json!({"type": "object", "required": [name]});
    let writer = parse(&json!({"oneOf": [event("a"), event("b")]}));
    let reader = parse(&json!({"oneOf": [event("c"), event("b"), event("a")]}));
    assert_eq!(broken(&reader, &writer, Policy::Strict), "ONE_OF_BRANCHES_OVERLAP /");
    assert_eq!(broken(&reader, &writer, Policy::Lenient), "");
}

/// Each definition uses the previous one twice, and the root, so there are 2^count paths.
fn chain(count: usize, leaf: &str) -> Json {
    let link = |at: usize| {
        let previous = json!({"$ref": format!("#/definitions/d{}", at - 1)});
        (
            format!("d{at}"),
            json!({"type": "object", "properties": {"a": previous, "b": previous, "root": {"$ref": "#"}}}),
        )
    };
    let definitions: Map<_, _> =
        (1..=count).map(link).chain([("d0".into(), json!({"type": leaf}))]).collect();
    json!({"$ref": format!("#/definitions/d{count}"), "definitions": definitions})
}

#[test]
fn long_chains_and_wide_combinations_are_compared_within_the_limit() {
    let [integer, number] = ["integer", "number"].map(|leaf| parse(&chain(500, leaf)));
    integer.check_new().unwrap();
    assert_eq!(broken(&number, &integer, Policy::Strict), "");
    assert!(broken(&integer, &number, Policy::Strict).starts_with("TYPE_NARROWED /"));
    let wide = |count: usize| {
        parse(&json!({"oneOf": (0..count).rev().map(|it| json!({"const": it})).collect::<Json>()}))
    };
    assert_eq!(broken(&wide(2_001), &wide(2_000), Policy::Strict), "");
}
