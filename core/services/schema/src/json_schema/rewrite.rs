//! Changes to a schema's document that keep its meaning.

use std::collections::BTreeSet;

use klamm_java::regex_to_ecma;
use serde_json::{Map, Value as Json, json};

type Object = Map<String, Json>;

/// Keywords whose value is a schema or a list of schemas.
const WITH_SCHEMAS: &[&str] = &[
    "additionalItems",
    "additionalProperties",
    "allOf",
    "anyOf",
    "contains",
    "else",
    "if",
    "items",
    "not",
    "oneOf",
    "prefixItems",
    "propertyNames",
    "then",
    "unevaluatedItems",
    "unevaluatedProperties",
];
/// Keywords whose value is an object of schemas.
const WITH_NAMED_SCHEMAS: &[&str] =
    &["$defs", "definitions", "dependencies", "dependentSchemas", "patternProperties", "properties"];
const DEFINITIONS: [&str; 2] = ["$defs", "definitions"];
/// The other keywords that decide whether a value is valid.
const ASSERTIONS: &[&str] = &[
    "$anchor",
    "$dynamicAnchor",
    "$dynamicRef",
    "$id",
    "$recursiveAnchor",
    "$recursiveRef",
    "$ref",
    "$schema",
    "const",
    "contentEncoding",
    "contentMediaType",
    "dependentRequired",
    "enum",
    "exclusiveMaximum",
    "exclusiveMinimum",
    "format",
    "id",
    "maxContains",
    "maxItems",
    "maxLength",
    "maxProperties",
    "maximum",
    "minContains",
    "minItems",
    "minLength",
    "minProperties",
    "minimum",
    "multipleOf",
    "pattern",
    "required",
    "type",
    "uniqueItems",
];
/// Parts of a pattern that ECMAScript may accept with another meaning than Java.
const JAVA_ONLY: &[&str] = &["&&", r"\Q", r"\h", r"\A", r"\z", r"\Z", r"\p{Al", r"\p{Lower}", r"\p{Upper}"];
/// The size of all translated patterns of one document.
const TRANSLATED_BYTES: usize = 4 << 20;

/// Whether `definitions` and `$defs` count in a comparison.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Definitions {
    Compared,
    /// The caller follows the references itself.
    Ignored,
}

/// Whether two schemas differ only in annotations.
pub(super) fn have_same_assertions(one: &Json, other: &Json, definitions: Definitions) -> bool {
    let counts = |key: &str| match DEFINITIONS.contains(&key) || key == "$id" {
        true => definitions == Definitions::Compared,
        false => [WITH_SCHEMAS, WITH_NAMED_SCHEMAS, ASSERTIONS].iter().any(|list| list.contains(&key)),
    };
    let stripped = |json: &Json| {
        let mut json = json.clone();
        // A reference can lead into an unknown keyword.
        let may_be_target = |value: &Json| definitions == Definitions::Compared && value.is_object();
        visit(&mut json, &mut |schema| schema.retain(|key, value| counts(key) || may_be_target(value)));
        json
    };
    one == other || stripped(one) == stripped(other)
}

/// Corrects what Java's validators tolerate and the meta-schema does not, and translates patterns in Java's syntax.
pub(super) fn for_validator(root: &mut Json) {
    let (mut budget, mut targets) = (TRANSLATED_BYTES, BTreeSet::new());
    visit(root, &mut |schema| {
        schema.retain(|key, value| tidy(key, value));
        translate_patterns(schema, &mut budget);
        let reference = schema.get("$ref").and_then(Json::as_str).unwrap_or_default();
        targets.extend(reference.split('/').map(str::to_owned));
    });

    // Java's validators load a definition only when a reference leads to it.
    if DEFINITIONS.iter().any(|key| root.get(key).is_some()) && !jsonschema::meta::is_valid(root) {
        let draft = root["$schema"].clone();
        let is_valid = |schema: &Json| jsonschema::meta::is_valid(&json!({"$schema": draft, "not": schema}));
        for key in DEFINITIONS {
            if let Some(Json::Object(definitions)) = root.get_mut(key) {
                definitions.retain(|name, schema| targets.contains(name) || is_valid(schema));
            }
        }
    }
}

/// Removes the duplicates of a list. Returns false for a keyword that is invalid and has no effect.
fn tidy(key: &str, value: &mut Json) -> bool {
    match (key, value) {
        ("required" | "enum" | "type", Json::Array(items)) => {
            let mut seen = BTreeSet::new();
            items.retain(|item| seen.insert(item.to_string()));
            key != "required" || !items.is_empty()
        }
        ("dependencies" | "dependentRequired", Json::Object(lists)) => {
            lists.retain(|_, list| tidy("required", list));
            true
        }
        ("allOf", Json::Array(parts)) => !parts.is_empty(),
        ("examples", value) => value.is_array(),
        ("$comment" | "description" | "title", value) => value.is_string(),
        ("deprecated" | "readOnly" | "writeOnly", value) => value.is_boolean(),
        _ => true,
    }
}

fn translate_patterns(schema: &mut Object, budget: &mut usize) {
    let mut translated = |pattern: String| {
        let is_ecma = !JAVA_ONLY.iter().any(|part| pattern.contains(part))
            && jsonschema::draft7::meta::is_valid(&json!({"pattern": pattern}));
        if is_ecma { pattern } else { regex_to_ecma(&pattern, budget).unwrap_or(pattern) }
    };

    if let Some(Json::String(pattern)) = schema.get_mut("pattern") {
        *pattern = translated(std::mem::take(pattern));
    }
    if let Some(Json::Object(patterns)) = schema.get_mut("patternProperties") {
        *patterns = std::mem::take(patterns)
            .into_iter()
            .map(|(pattern, schema)| (translated(pattern), schema))
            .collect();
    }
}

/// Visits a schema, and then its subschemas.
fn visit(json: &mut Json, visitor: &mut impl FnMut(&mut Object)) {
    let Json::Object(schema) = json else { return };
    visitor(schema);
    for (key, value) in schema {
        match value {
            Json::Object(named) if WITH_NAMED_SCHEMAS.contains(&&**key) => {
                named.values_mut().for_each(|it| visit(it, visitor))
            }
            _ if !WITH_SCHEMAS.contains(&&**key) => {}
            Json::Array(list) => list.iter_mut().for_each(|it| visit(it, visitor)),
            single => visit(single, visitor),
        }
    }
}
