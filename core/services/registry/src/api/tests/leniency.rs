//! Schemas and changes that Confluent's registry accepts, and `klamm.registry.strict`.

use super::*;

/// The code of the last registration, by default and in a strict registry.
fn codes(settings: &Value, versions: &[Value]) -> [u64; 2] {
    [false, true].map(|is_strict| {
        let mut it = Fixture::default();
        it.config.is_strict = is_strict;
        it.put("/config", settings.clone());
        let (last, earlier) = versions.split_last().unwrap();
        earlier.iter().for_each(|version| _ = it.registered("s", version));
        let code = code(&it.register("s", last));
        assert!(code != 0 || it.code("GET /schemas/ids/1?format=serialized") == 0, "{last}");
        code
    })
}

#[test]
fn a_usable_schema_is_refused_only_by_a_strict_registry() {
    let draft4 = "http://json-schema.org/draft-04/schema#";
    for (schema, expected) in [
        (
            proto3(
                "import 'validate/validate.proto'; message M { string a = 1 [(validate.rules).string.min_len = 1]; }",
            ),
            [0, 42201],
        ),
        (
            proto3("enum A { UNKNOWN = 0; } enum B { UNKNOWN = 0; } message M { A a = 1; B b = 2; }"),
            [0, 42201],
        ),
        (proto3("message M { string _id = 1; string id = 2; }"), [0, 42201]),
        (proto3("import 'other.proto'; message M { Other a = 1; }"), [42201, 42201]),
        (json_schema(json!({"pattern": r"^[\w-.]+@"})), [0, 42201]),
        (json_schema(json!({"pattern": "(?i)^[a-z]+$"})), [0, 42201]),
        (json_schema(json!({"$schema": draft4, "required": []})), [0, 42201]),
        (json_schema(json!({"required": ["a", "a"]})), [0, 42201]),
        (json_schema(json!({"examples": "a"})), [0, 42201]),
    ] {
        assert_eq!(
            codes(&json!({"compatibility": "NONE"}), std::slice::from_ref(&schema)),
            expected,
            "{schema}"
        );
    }

    let mut it = Fixture::default();
    it.registered("a", &proto3("message M { google.protobuf.Timestamp at = 1; }"));
    it.registered(
        "b",
        &proto3(
            "import 'confluent/meta.proto'; message M { int32 a = 1 [(confluent.field_meta).newer = 1]; }",
        ),
    );
    assert_eq!(code(&it.register("c", &record("a-b:int"))), 42201);
    it.put("/config/c", json!({"validateNewSchemas": false}));
    it.registered("c", &record("a-b:int"));
}

#[test]
fn harmless_changes_of_a_json_schema_are_compatible() {
    let draft = |number| json!({"$schema": format!("http://json-schema.org/draft-0{number}/schema#"), "type": "integer"});
    let combined = json!({
        "$schema": "https://json-schema.org/draft/2020-12/schema",
        "allOf": [{"properties": {"a": {"type": "string"}}}],
        "unevaluatedProperties": false,
    });
    let event =
        |properties| json!({"type": "object", "properties": properties, "additionalProperties": false});
    let [a, b, c, wider] =
        [json!({"a": {}}), json!({"b": {}}), json!({"c": {}}), json!({"a": {}, "b": {}})].map(event);
    let (full, backward) = (json!({"compatibility": "FULL"}), json!({"compatibility": "BACKWARD"}));
    let (lenient, open) = (json!({"compatibilityPolicy": "LENIENT"}), json!({"type": "object"}));
    for (settings, old, new, expected) in [
        (&full, draft(4), draft(7), [0, 40901]),
        (&full, combined.clone(), with(combined, "description", "text"), [0, 0]),
        (&lenient, open.clone(), with(open.clone(), "additionalProperties", false), [0, 0]),
        (
            &lenient,
            open.clone(),
            with(open.clone(), "additionalProperties", json!({"type": "string"})),
            [0, 0],
        ),
        (&backward, open.clone(), with(open, "additionalProperties", false), [40901, 40901]),
        (&backward, json!({"oneOf": [a, b]}), json!({"oneOf": [a, b, c]}), [0, 40901]),
        (&backward, json!({"oneOf": [a, b]}), json!({"oneOf": [wider, b]}), [0, 40901]),
        (&backward, json!({"type": "string"}), json!({"type": "string", "format": "email"}), [0, 40901]),
    ] {
        assert_eq!(codes(settings, &[old, new.clone()].map(json_schema)), expected, "{new}");
    }
}

#[test]
fn an_imported_message_may_move_but_not_change() {
    let mut it = Fixture::default();
    for (package, kind, expected) in [("a", "int32", 0), ("b", "int32", 0), ("c", "string", 40901)] {
        it.registered(package, &proto3(&format!("package {package}; message Money {{ {kind} cents = 1; }}")));
        let order = proto3(&format!("import 'money.proto'; message Order {{ {package}.Money price = 1; }}"));
        let references = json!([{"name": "money.proto", "subject": package, "version": "1"}]);
        assert_eq!(code(&it.register("s", &with(order, "references", references))), expected, "{package}");
    }
    it.registered("s", &proto3("message Order { Money price = 1; } message Money { int32 cents = 1; }"));
}

#[test]
fn a_large_integer_keeps_its_digits() {
    let (mut it, text) = (Fixture::default(), format!(r#"{{"maximum":{}}}"#, "9".repeat(38)));
    assert_eq!(it.register("s", &json!({"schemaType": "JSON", "schema": text}))["schema"], text);
}
