//! The predicates.

use klamm_connect_api::{ConfigDef, ConfigKey, ConfigType, Error, Record, Validator};

use crate::cache::TopicCache;
use crate::java::Regex;
use crate::plugin::{Class, Invalid, PredicateClass};

#[derive(Clone, Debug)]
pub(crate) enum Predicate {
    HasHeaderKey(String),
    RecordIsTombstone,
    TopicNameMatches(Regex, TopicCache<bool>),
}

pub(crate) const CLASSES: &[PredicateClass] = &[
    Class {
        name: "org.apache.kafka.connect.transforms.predicates.HasHeaderKey",
        definition: || one_key("name", "The name of the header."),
        create: |settings, _| Ok(Predicate::HasHeaderKey(settings.text("name").unwrap_or_default().into())),
    },
    Class {
        name: "org.apache.kafka.connect.transforms.predicates.RecordIsTombstone",
        definition: ConfigDef::default,
        create: |_, _| Ok(Predicate::RecordIsTombstone),
    },
    Class {
        name: "org.apache.kafka.connect.transforms.predicates.TopicNameMatches",
        definition: || one_key("pattern", "A Java regular expression that must match the whole topic name."),
        create: |settings, _| {
            let regex = Regex::new(settings.text("pattern").unwrap_or_default());
            Ok(Predicate::TopicNameMatches(
                regex.map_err(|error| Invalid::new("pattern", error))?,
                TopicCache::default(),
            ))
        },
    },
];

impl Predicate {
    pub(crate) fn test(&mut self, record: &Record) -> Result<bool, Error> {
        match self {
            Self::HasHeaderKey(name) => Ok(record.headers.iter().any(|header| *header.name == **name)),
            Self::RecordIsTombstone => Ok(record.value.value.is_null()),
            Self::TopicNameMatches(regex, results) => {
                results.get(&record.topic, || regex.matches(&record.topic).map_err(Error::data))
            }
        }
    }
}

fn one_key(name: &str, documentation: &'static str) -> ConfigDef {
    let key = ConfigKey::new(name, ConfigType::String, documentation);
    ConfigDef::default().key(key.required().validator(Validator::NonEmpty))
}
