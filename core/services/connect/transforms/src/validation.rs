//! Validation of the keys that configure converters, transforms and predicates.

use klamm_connect_api::{Config, ConfigDef, ConfigError, ConfigKey, ConfigType};

use crate::chain::{self, aliases};
use crate::converter::ROLES;
use crate::plugin::Class;
use crate::{predicate, transform};

/// The keys below `transforms.ALIAS.`, `predicates.ALIAS.` and `{key,value,header}.converter.` for the classes that the
/// configuration of a connector or worker names. The five keys that name aliases and converters are not included.
pub fn definition(config: &Config) -> ConfigDef {
    let mut keys = Vec::new();
    for role in &ROLES {
        if let Ok(class) = Class::find(role.classes, config, role.key) {
            keys.extend_from_slice(class.definition_under(&format!("{}.", role.key)).keys());
        }
    }
    for alias in aliases(config, "transforms") {
        let prefix = format!("transforms.{alias}.");
        let documentation = "The alias of the predicate that selects the records to transform.";
        let predicate = ConfigKey::new(format!("{prefix}predicate"), ConfigType::String, documentation);
        let own = class_keys(transform::CLASSES, config, &prefix).into_iter();
        let all = own.chain([predicate, chain::negate_key(&prefix)]);
        keys.extend(all.map(|key| key.group(format!("Transforms: {alias}"))));
    }
    for alias in aliases(config, "predicates") {
        let own = class_keys(predicate::CLASSES, config, &format!("predicates.{alias}."));
        keys.extend(own.into_iter().map(|key| key.group(format!("Predicates: {alias}"))));
    }
    keys.into_iter().fold(ConfigDef::default(), ConfigDef::key)
}

/// All problems of the converters, transforms and predicates that a configuration names, including those that
/// [`definition`] finds. An unsupported class is reported with the supported ones.
pub fn check(config: &Config) -> Vec<ConfigError> {
    let roles = ROLES.iter().filter(|role| config.contains_key(role.key));
    let mut errors = Vec::new();
    for error in roles.filter_map(|role| role.create(config).err()).flatten().chain(chain::check(config)) {
        if !errors.contains(&error) {
            errors.push(error);
        }
    }
    errors
}

/// The keys of a connector that look effective and are not: as in Kafka, the keys of a converter count only if the connector
/// also names its class, and those of a transform only if its alias is listed. Also the keys that Debezium has removed.
pub fn warnings(connector: &Config) -> Vec<ConfigError> {
    let mut warnings = Vec::new();
    for role in ROLES.iter().filter(|role| !connector.contains_key(role.key)) {
        let prefix = format!("{}.", role.key);
        warnings.extend(connector.keys().filter(|key| key.starts_with(&prefix)).map(|key| {
            ConfigError::new(
                key,
                format!("{key} has no effect, because the connector does not set {}", role.key),
            )
        }));
    }
    for list in ["transforms", "predicates"] {
        let listed = aliases(connector, list);
        for key in connector.keys() {
            let alias = key.strip_prefix(list).and_then(|rest| rest.strip_prefix('.')?.strip_suffix(".type"));
            let is_below = |alias: &str, known: &str| {
                alias.strip_prefix(known).is_some_and(|rest| rest.is_empty() || rest.starts_with('.'))
            };
            if alias.is_some_and(|alias| !listed.iter().any(|known| is_below(alias, known))) {
                warnings.push(ConfigError::new(
                    key,
                    format!("{key} has no effect, because {list} does not list its alias"),
                ));
            }
        }
    }
    warnings.extend(aliases(connector, "transforms").into_iter().flat_map(|alias| removed(connector, alias)));
    warnings
}

/// Warnings about a transform's class and keys, if Debezium has removed them.
fn removed(connector: &Config, alias: &str) -> Vec<ConfigError> {
    let prefix = format!("transforms.{alias}.");
    let class_key = format!("{prefix}type");
    let Ok(class) = Class::find(transform::CLASSES, connector, &class_key) else { return Vec::new() };
    let definition = (class.definition)();
    let mut warnings = Vec::new();
    if class.name.ends_with(".UnwrapFromEnvelope") {
        let message =
            format!("{class_key}: Debezium has renamed UnwrapFromEnvelope to ExtractNewRecordState");
        warnings.push(ConfigError::new(class_key, message));
    }
    for (old, new) in transform::debezium::REMOVED_KEYS {
        let key = format!("{prefix}{old}");
        if connector.contains_key(&key) && definition.keys().iter().any(|known| known.name == old) {
            let message = format!("{key} is deprecated, and Debezium 3.7 ignores it: use {prefix}{new}");
            warnings.push(ConfigError::new(key, message));
        }
    }
    warnings
}

fn class_keys<T>(classes: &'static [Class<T>], config: &Config, prefix: &str) -> Vec<ConfigKey> {
    let class_key = ConfigKey::new(format!("{prefix}type"), ConfigType::Class, "The class.").required();
    let own = Class::find(classes, config, &class_key.name).map(|class| class.definition_under(prefix));
    let documentation = "Accepted for compatibility: each class has one version.";
    let version = ConfigKey::new(format!("{prefix}plugin.version"), ConfigType::String, documentation);
    [class_key, version].into_iter().chain(own.unwrap_or_default().keys().iter().cloned()).collect()
}
