//! The topic keys of schema validation. Apache Kafka has none of them, so a topic describes only those that it sets.

use alloc::string::ToString;

use klamm_common::schema_validation::{STRATEGIES, SchemaRules};

use super::key::{Access, Key};
use super::resolve::Overrides;
use super::value::{Check, Kind};

macro_rules! switch {
    ($name:literal, $($field:ident).+, $doc:literal) => {
        Key {
            name: $name,
            kind: Kind::Boolean,
            check: Check::Any,
            access: Access { get: |c| c.$($field).+.to_string(), set: |c, v| c.$($field).+ = v.boolean() },
            doc: $doc,
        }
    };
}

macro_rules! strategy {
    ($name:literal, $part:ident, $doc:literal) => {
        Key {
            name: $name,
            kind: Kind::String,
            check: Check::OneOf(STRATEGIES),
            access: Access {
                get: |c| STRATEGIES[usize::from(c.$part.strategy)].into(),
                set: |c, v| c.$part.strategy = strategy_position(v.text()),
            },
            doc: $doc,
        }
    };
}

pub(super) static SCHEMA_KEYS: &[Key<SchemaRules>] = &[
    switch!(
        "confluent.key.schema.validation",
        key.is_validated,
        "Whether each key must have a schema id of its subject."
    ),
    strategy!(
        "confluent.key.subject.name.strategy",
        key,
        "How schema validation names the subject of a key."
    ),
    switch!(
        "confluent.value.schema.validation",
        value.is_validated,
        "Whether each value must have a schema id of its subject."
    ),
    strategy!(
        "confluent.value.subject.name.strategy",
        value,
        "How schema validation names the subject of a value."
    ),
    switch!(
        "klamm.schema.validation.payload",
        validates_payload,
        "Whether schema validation also checks the payload against its schema."
    ),
];

pub(super) fn schema_key(name: &str) -> Option<&'static Key<SchemaRules>> {
    SCHEMA_KEYS.iter().find(|key| key.name == name)
}

/// The rules of a topic with these settings of its own.
pub(crate) fn schema_rules(topic: &Overrides) -> SchemaRules {
    let mut rules = SchemaRules::default();
    for (key, text) in SCHEMA_KEYS.iter().filter_map(|key| Some((key, topic.get(key.name)?))) {
        key.set_lenient(&mut rules, text);
    }
    rules
}

fn strategy_position(name: &str) -> u8 {
    (0..)
        .zip(STRATEGIES)
        .find(|(_, known)| known.eq_ignore_ascii_case(name))
        .map_or(0, |(position, _)| position)
}
