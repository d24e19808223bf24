//! Metadata and rule sets. Clients run the rules; the registry validates, merges and stores them.

use std::collections::{BTreeMap, BTreeSet};

use klamm_schema::json::coerced;
use md5::{Digest, Md5};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Deserializer, Serialize};

use crate::error::{Code, Result};

/// For `deserialize_with`: clients send `null` for what they omit.
pub(crate) fn or_default<'de, D: Deserializer<'de>, T: Default + Deserialize<'de>>(
    deserializer: D,
) -> std::result::Result<T, D::Error> {
    Option::deserialize(deserializer).map(Option::unwrap_or_default)
}

fn coerced_or_default<'de, D: Deserializer<'de>, T: Default + DeserializeOwned>(
    deserializer: D,
) -> std::result::Result<T, D::Error> {
    coerced(deserializer).map(Option::unwrap_or_default)
}

/// The metadata property that holds the number of its version.
pub(crate) const VERSION_PROPERTY: &str = "confluent:version";

/// A value that settings can give defaults and overrides for.
pub(crate) trait Layer: Clone + Default + PartialEq {
    /// Adds `other`, which wins where both have a value.
    fn overlay(&mut self, other: &Self);

    /// All layers, later ones over earlier ones. `None` if the result is empty.
    fn merged(layers: [Option<&Self>; 3]) -> Option<Box<Self>> {
        let mut merged = Self::default();
        layers.into_iter().flatten().for_each(|layer| merged.overlay(layer));
        (merged != Self::default()).then(|| Box::new(merged))
    }
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Metadata {
    #[serde(deserialize_with = "or_default", skip_serializing_if = "BTreeMap::is_empty")]
    tags: BTreeMap<String, BTreeSet<String>>,
    #[serde(deserialize_with = "coerced_or_default", skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) properties: BTreeMap<String, String>,
    #[serde(deserialize_with = "or_default", skip_serializing_if = "BTreeSet::is_empty")]
    sensitive: BTreeSet<String>,
}

impl Metadata {
    pub(crate) fn hash(&self, md5: &mut Md5) {
        for (path, tags) in &self.tags {
            md5.update(path);
            tags.iter().for_each(|tag| md5.update(tag));
        }
        self.properties.iter().flat_map(|(key, value)| [key, value]).for_each(|text| md5.update(text));
        self.sensitive.iter().for_each(|name| md5.update(name));
    }
}

impl Layer for Metadata {
    fn overlay(&mut self, other: &Self) {
        for (path, tags) in &other.tags {
            self.tags.entry(path.clone()).or_default().extend(tags.iter().cloned());
        }
        self.properties.extend(other.properties.clone());
        self.sensitive.extend(other.sensitive.iter().cloned());
    }
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Rule {
    #[serde(deserialize_with = "or_default")]
    name: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    doc: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    kind: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    mode: Option<String>,
    #[serde(rename = "type", skip_serializing_if = "Option::is_none")]
    executor: Option<String>,
    #[serde(deserialize_with = "or_default", skip_serializing_if = "BTreeSet::is_empty")]
    tags: BTreeSet<String>,
    #[serde(deserialize_with = "coerced_or_default", skip_serializing_if = "BTreeMap::is_empty")]
    params: BTreeMap<String, String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    expr: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    on_success: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    on_failure: Option<String>,
    #[serde(deserialize_with = "coerced_or_default")]
    disabled: bool,
}

impl Rule {
    fn hash(&self, md5: &mut Md5) {
        let head = [&self.doc, &self.kind, &self.mode, &self.executor].into_iter().flatten();
        let params = self.params.iter().flat_map(|(key, value)| [key, value]);
        let tail = [&self.expr, &self.on_success, &self.on_failure].into_iter().flatten();
        md5.update(&self.name);
        head.chain(&self.tags).chain(params).chain(tail).for_each(|text| md5.update(text));
        md5.update([u8::from(self.disabled)]);
    }

    fn problem(&self, modes: &[&str]) -> Option<String> {
        if self.name.is_empty() {
            Some("it has no name".to_owned())
        } else if self.executor.as_deref().is_none_or(str::is_empty) {
            Some("it has no type".to_owned())
        } else if self.kind.as_deref().is_some_and(|kind| !["TRANSFORM", "CONDITION"].contains(&kind)) {
            Some("its kind must be TRANSFORM or CONDITION".to_owned())
        } else if self.mode.as_deref().is_some_and(|mode| !modes.contains(&mode)) {
            Some(format!("its mode must be one of {}", modes.join(", ")))
        } else {
            None
        }
    }
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(crate) struct RuleSet {
    #[serde(deserialize_with = "or_default", skip_serializing_if = "Vec::is_empty")]
    migration_rules: Vec<Rule>,
    #[serde(deserialize_with = "or_default", skip_serializing_if = "Vec::is_empty")]
    domain_rules: Vec<Rule>,
    #[serde(deserialize_with = "or_default", skip_serializing_if = "Vec::is_empty")]
    encoding_rules: Vec<Rule>,
    #[serde(skip_serializing_if = "Option::is_none")]
    enable_at: Option<String>,
}

impl RuleSet {
    fn rules(&self) -> impl Iterator<Item = &Rule> {
        self.migration_rules.iter().chain(&self.domain_rules).chain(&self.encoding_rules)
    }

    pub(crate) fn has_type(&self, name: &str) -> bool {
        self.rules().any(|rule| rule.executor.as_deref() == Some(name))
    }

    pub(crate) fn hash(&self, md5: &mut Md5) {
        self.rules().for_each(|rule| rule.hash(md5));
        self.enable_at.iter().for_each(|text| md5.update(text));
    }

    pub(crate) fn check(&self) -> Result<()> {
        let (migration, data) = (["UPGRADE", "DOWNGRADE", "UPDOWN"], ["WRITE", "READ", "WRITEREAD"]);
        let lists =
            [(&self.migration_rules, migration), (&self.domain_rules, data), (&self.encoding_rules, data)];
        for (rules, modes) in lists {
            let mut names = BTreeSet::new();
            for rule in rules {
                let duplicate = (!names.insert(&rule.name)).then(|| "its name is used twice".to_owned());
                if let Some(problem) = rule.problem(&modes).or(duplicate) {
                    return Err(
                        Code::InvalidRuleSet.because(format!("Invalid rule '{}': {problem}.", rule.name))
                    );
                }
            }
        }
        Ok(())
    }
}

impl Layer for RuleSet {
    fn overlay(&mut self, other: &Self) {
        let overlay = |rules: &mut Vec<Rule>, added: &[Rule]| {
            let replaced: BTreeSet<&str> = added.iter().map(|rule| &*rule.name).collect();
            rules.retain(|rule| !replaced.contains(&*rule.name));
            rules.extend_from_slice(added);
        };
        overlay(&mut self.migration_rules, &other.migration_rules);
        overlay(&mut self.domain_rules, &other.domain_rules);
        overlay(&mut self.encoding_rules, &other.encoding_rules);
        self.enable_at = other.enable_at.clone().or(self.enable_at.take());
    }
}
