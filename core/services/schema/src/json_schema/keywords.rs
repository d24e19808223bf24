//! The keywords that constrain a value directly, in one form for all drafts.

use std::collections::{BTreeMap, BTreeSet};

use bigdecimal::BigDecimal;
use jsonschema::Draft;
use serde_json::Value as Json;

use super::graph::{ANYTHING, Id};
use super::types::Types;

#[derive(PartialEq)]
pub(super) struct Keywords<'a> {
    pub(super) types: Types,
    /// `enum` and `const`, by a text that equal values share.
    pub(super) values: Option<BTreeMap<String, &'a Json>>,
    pub(super) minimum: Option<Bound>,
    /// The maximum as a minimum of the negated number.
    pub(super) maximum: Option<Bound>,
    pub(super) multiple_of: Option<BigDecimal>,
    pub(super) length: Counts,
    /// `pattern`, and `format` and the content keywords where they are assertions.
    pub(super) text_rules: BTreeMap<&'static str, &'a str>,
    pub(super) items: Items,
    pub(super) members: Members<'a>,
}

/// A lower bound. A greater one is tighter.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Bound {
    pub(super) value: BigDecimal,
    pub(super) is_exclusive: bool,
}

/// Inclusive limits of a size.
#[derive(Clone, Copy, PartialEq)]
pub(super) struct Counts {
    pub(super) min: u64,
    pub(super) max: u64,
}

#[derive(Default, PartialEq)]
pub(super) struct Items {
    pub(super) prefix: Vec<Id>,
    pub(super) rest: Id,
    pub(super) count: Counts,
    pub(super) are_unique: bool,
    pub(super) contains: Option<(Id, Counts)>,
}

#[derive(Default, PartialEq)]
pub(super) struct Members<'a> {
    pub(super) properties: BTreeMap<&'a str, Id>,
    pub(super) patterns: BTreeMap<&'a str, Id>,
    pub(super) additional: Id,
    pub(super) names: Id,
    pub(super) count: Counts,
    pub(super) required: BTreeSet<&'a str>,
    /// A property, and one that it requires.
    pub(super) dependent_required: BTreeSet<(&'a str, &'a str)>,
    /// By the property and the keyword.
    pub(super) dependent_schemas: BTreeMap<(&'a str, &'static str), Id>,
}

impl Default for Counts {
    fn default() -> Self {
        Self { min: 0, max: u64::MAX }
    }
}

impl Default for Keywords<'_> {
    fn default() -> Self {
        Self { types: Types::ALL, ..Self::nothing() }
    }
}

impl<'a> Keywords<'a> {
    pub(super) fn nothing() -> Self {
        Self {
            types: Types::NONE,
            values: None,
            minimum: None,
            maximum: None,
            multiple_of: None,
            length: Counts::default(),
            text_rules: BTreeMap::new(),
            items: Items::default(),
            members: Members::default(),
        }
    }

    /// `child` gives a subschema its position. `is_alone` means that no other subschema applies to the same value, so that
    /// "unevaluated" is the same as "additional".
    pub(super) fn read(
        json: &'a Json,
        draft: Draft,
        is_alone: bool,
        child: &mut impl FnMut(&'a Json) -> Id,
    ) -> Self {
        let source = Source { json, draft, is_alone };
        let values = source.values();
        let mut types = Types::allowed_by(&json["type"], draft);
        if let Some(values) = &values {
            types = types & values.values().fold(Types::NONE, |all, value| all | Types::of(value));
        }
        Self {
            types,
            values,
            minimum: source.bound("minimum", "exclusiveMinimum", 1),
            maximum: source.bound("maximum", "exclusiveMaximum", -1),
            multiple_of: number(&json["multipleOf"]),
            length: source.counts("minLength", "maxLength"),
            text_rules: source.text_rules(),
            items: source.items(child),
            members: source.members(child),
        }
    }
}

impl Bound {
    /// The bound for a message. `sign` is -1 for a maximum.
    pub(super) fn shown(&self, sign: i32) -> String {
        format!(
            "{}{}",
            &self.value * BigDecimal::from(sign),
            if self.is_exclusive { " (exclusive)" } else { "" }
        )
    }
}

struct Source<'a> {
    json: &'a Json,
    draft: Draft,
    is_alone: bool,
}

impl<'a> Source<'a> {
    /// A keyword that exists since the draft `first`.
    fn since(&self, first: Draft, key: &str) -> Option<&'a Json> {
        self.json.get(key).filter(|_| self.draft >= first)
    }

    fn unevaluated(&self, key: &str) -> Option<&'a Json> {
        self.since(Draft::Draft201909, key).filter(|_| self.is_alone)
    }

    fn values(&self) -> Option<BTreeMap<String, &'a Json>> {
        let listed: Option<BTreeMap<_, _>> =
            self.json["enum"].as_array().map(|list| list.iter().map(|it| (identity(it), it)).collect());
        let Some(value) = self.since(Draft::Draft6, "const") else { return listed };
        let only = Some((identity(value), value));
        Some(
            only.into_iter()
                .filter(|(key, _)| listed.as_ref().is_none_or(|it| it.contains_key(key)))
                .collect(),
        )
    }

    fn bound(&self, inclusive: &str, exclusive: &str, sign: i32) -> Option<Bound> {
        let bound = |key: &str, is_exclusive| {
            number(&self.json[key]).map(|value| Bound { value: value * BigDecimal::from(sign), is_exclusive })
        };
        bound(inclusive, self.json[exclusive] == true).max(bound(exclusive, true))
    }

    fn counts(&self, min: &str, max: &str) -> Counts {
        Counts { min: count(&self.json[min]).unwrap_or(0), max: count(&self.json[max]).unwrap_or(u64::MAX) }
    }

    fn text_rules(&self) -> BTreeMap<&'static str, &'a str> {
        let is_assertion = |key: &str, value: &str| match key {
            "pattern" => true,
            _ if self.draft > Draft::Draft7 => false,
            "format" => jsonschema::options().is_known_format(self.draft, value),
            _ => self.draft > Draft::Draft4,
        };
        let present = ["pattern", "format", "contentEncoding", "contentMediaType"]
            .into_iter()
            .filter_map(|key| Some((key, self.json[key].as_str()?)));
        present.filter(|(key, value)| is_assertion(key, value)).collect()
    }

    fn items(&self, child: &mut impl FnMut(&'a Json) -> Id) -> Items {
        let json = self.json;
        let (prefix, rest) = match json.get("items") {
            Some(Json::Array(prefix)) => (Some(prefix), json.get("additionalItems")),
            rest => (self.since(Draft::Draft202012, "prefixItems").and_then(Json::as_array), rest),
        };
        let contains = self.since(Draft::Draft6, "contains").map(|schema| {
            let limit = |key| self.since(Draft::Draft201909, key).and_then(count);
            (
                child(schema),
                Counts {
                    min: limit("minContains").unwrap_or(1),
                    max: limit("maxContains").unwrap_or(u64::MAX),
                },
            )
        });
        Items {
            prefix: prefix.into_iter().flatten().map(&mut *child).collect(),
            rest: rest.or(self.unevaluated("unevaluatedItems")).map_or(ANYTHING, child),
            count: self.counts("minItems", "maxItems"),
            are_unique: json["uniqueItems"] == true,
            contains,
        }
    }

    fn members(&self, child: &mut impl FnMut(&'a Json) -> Id) -> Members<'a> {
        let json = self.json;
        let additional = json.get("additionalProperties").or(self.unevaluated("unevaluatedProperties"));
        let mut members = Members {
            properties: sorted(json.get("properties")).map(|(name, it)| (name, child(it))).collect(),
            patterns: sorted(json.get("patternProperties")).map(|(name, it)| (name, child(it))).collect(),
            additional: additional.map_or(ANYTHING, &mut *child),
            names: self.since(Draft::Draft6, "propertyNames").map_or(ANYTHING, &mut *child),
            count: self.counts("minProperties", "maxProperties"),
            required: strings(&json["required"]).collect(),
            ..Members::default()
        };
        let modern = Draft::Draft201909;
        for (first, key) in
            [(Draft::Draft4, "dependencies"), (modern, "dependentRequired"), (modern, "dependentSchemas")]
        {
            for (name, dependency) in sorted(self.since(first, key)) {
                if dependency.is_array() {
                    members.dependent_required.extend(strings(dependency).map(|other| (name, other)));
                } else {
                    members.dependent_schemas.insert((name, key), child(dependency));
                }
            }
        }
        members
    }
}

/// The members of an object by name, so that equal schemas have their children in the same order.
fn sorted(json: Option<&Json>) -> impl Iterator<Item = (&str, &Json)> {
    let members = json.and_then(Json::as_object).into_iter().flatten();
    members.map(|(name, value)| (name.as_str(), value)).collect::<BTreeMap<_, _>>().into_iter()
}

fn strings(json: &Json) -> impl Iterator<Item = &str> {
    json.as_array().into_iter().flatten().filter_map(Json::as_str)
}

fn number(json: &Json) -> Option<BigDecimal> {
    json.as_number()?.to_string().parse().ok()
}

fn count(json: &Json) -> Option<u64> {
    json.as_u64().or_else(|| json.as_f64().map(|it| it as u64))
}

/// A text that is the same for equal values, such as `1` and `1.0`.
fn identity(json: &Json) -> String {
    let joined = |parts: Vec<String>| parts.join(",");
    match json {
        Json::Number(it) if it.is_f64() => it.as_f64().map(|it| (it + 0.0).to_string()).unwrap_or_default(),
        Json::Array(items) => format!("[{}]", joined(items.iter().map(identity).collect())),
        Json::Object(_) => {
            format!(
                "{{{}}}",
                joined(sorted(Some(json)).map(|(key, it)| format!("{key:?}:{}", identity(it))).collect())
            )
        }
        other => other.to_string(),
    }
}
