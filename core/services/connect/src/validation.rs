//! The validation of a connector's configuration.

use std::collections::BTreeSet;

use klamm_connect_api::remote::Probe;
use klamm_connect_api::{Catalog, Config, ConfigDef, ConfigError, ConnectorClass, ConnectorType};
use klamm_connect_tasks::{check_connector, connector_definition, is_common_key};

use crate::calls::{Resolve, Resolved};
use crate::config::WorkerConfig;
use crate::secrets::{self, Mask, Secrets};

const NAME_BYTES_MAX: usize = 1_024;
const ERRORS_MAX: usize = 200;
const WARNINGS_MAX: usize = 50;
/// A longer key is shortened in messages, and gets no suggestion.
const KEY_CHARACTERS_MAX: usize = 120;
const COMMON_PROVIDERS: [&str; 4] = ["env", "file", "directory", "dir"];

#[derive(Clone, Debug)]
pub(crate) struct Validation {
    pub(crate) class: String,
    pub(crate) definition: ConfigDef,
    pub(crate) errors: Vec<ConfigError>,
    pub(crate) warnings: Vec<ConfigError>,
    /// For a configuration without errors.
    pub(crate) probe: Option<Box<dyn Probe>>,
    secrets: Secrets,
}

impl Validation {
    pub(crate) fn add_errors(&mut self, errors: Vec<ConfigError>) {
        let scrubbed = |error: ConfigError| ConfigError::new(error.key, self.secrets.scrub(&error.message));
        self.errors.extend(errors.into_iter().take(ERRORS_MAX).map(scrubbed));
    }

    /// Why the configuration is refused.
    pub(crate) fn refusal(&self) -> Option<String> {
        let (count, lines) =
            (self.errors.len(), String::from_iter(self.errors.iter().flat_map(|it| ["\n", &it.message])));
        (count > 0).then(|| {
            format!("Connector configuration is invalid and contains the following {count} error(s):{lines}")
        })
    }
}

impl WorkerConfig {
    /// Validates a connector as the running worker would. `resolve` asks the config providers.
    ///
    /// # Errors
    /// All problems, one per line.
    pub fn check_connector(
        &self,
        catalog: &Catalog,
        config: &Config,
        resolve: impl FnOnce(&Resolve) -> Result<Resolved, String>,
    ) -> Result<(), String> {
        let values = resolve(&Resolve(
            secrets::variables_in(&[config], &self.common.providers).into_iter().collect(),
        ))?;
        validate(self, &self.runner, catalog, config, &values)?.refusal().map_or(Ok(()), Err)
    }

    /// The errors and the warnings of a connector, without config providers and without its server. Converters and transforms are
    /// also checked if the class is missing.
    #[doc(hidden)]
    pub fn review_connector(
        &self,
        catalog: &Catalog,
        config: &Config,
    ) -> (Vec<ConfigError>, Vec<ConfigError>) {
        let Some(class) = class_of(catalog, config) else {
            let (mut errors, common) = (klamm_connect_transforms::check(config), definition(None, config));
            let secrets = Mask::new(&common, &[]).secrets(config, &Resolved::default());
            errors.iter_mut().for_each(|error| error.message = secrets.scrub(&error.message));
            errors.insert(0, ConfigError::new("connector.class", missing_class(config)));
            return (errors, Vec::new());
        };
        match validate(self, &self.runner, catalog, config, &Resolved::default()) {
            Ok(Validation { errors, warnings, .. }) => (errors, warnings),
            Err(reason) => (vec![ConfigError::new(class.name(), reason)], Vec::new()),
        }
    }
}

fn missing_class(config: &Config) -> String {
    let Some(name) = config.get("connector.class") else {
        return "The configuration has no connector.class".into();
    };
    let is_untestable = ["oracle", "sqlserver"].iter().any(|word| name.to_ascii_lowercase().contains(word));
    let reason = if is_untestable { ", because the project has no such server to test it with" } else { "" };
    format!("The connector class {} is not supported{reason}", shortened(name))
}

pub(crate) fn class_of<'a>(catalog: &'a Catalog, config: &Config) -> Option<&'a dyn ConnectorClass> {
    catalog.find(config.get("connector.class")?.trim()).map(|class| &**class)
}

/// The common keys, those of the converters and transforms that `config` names, and those of the class.
pub(crate) fn definition(class: Option<&dyn ConnectorClass>, config: &Config) -> ConfigDef {
    let common = connector_definition(class.map(ConnectorClass::connector_type), config);
    let own = class.map(ConnectorClass::definition).unwrap_or_default();
    own.keys().iter().cloned().fold(common, ConfigDef::key)
}

/// No message contains a secret. The error says that the class is missing or unsupported, or that the variables are too large.
pub(crate) fn validate(
    worker: &WorkerConfig,
    runner: &klamm_connect_tasks::RunnerSettings,
    catalog: &Catalog,
    raw: &Config,
    values: &Resolved,
) -> Result<Validation, String> {
    let class = class_of(catalog, raw).ok_or_else(|| unsupported(catalog, raw))?;
    secrets::check_size(raw, &worker.common.providers, values)?;
    let config = secrets::resolve(raw, &worker.common.providers, values);
    let definition = definition(Some(class), &config);
    let mut errors = check_connector(runner, class, &config);
    errors.extend(check_name(worker, class, &config));
    errors.truncate(ERRORS_MAX);
    let mut warnings = warnings(worker, class, &definition, raw);
    let secrets = Mask::new(&definition, &worker.common.providers).secrets(&config, values);
    for problem in errors.iter_mut().chain(&mut warnings) {
        problem.message = secrets.scrub(&problem.message);
    }
    let probe = errors.is_empty().then(|| class.probe(&config, &runner.access)).flatten();
    Ok(Validation { class: class.name().to_owned(), definition, errors, warnings, probe, secrets })
}

fn unsupported(catalog: &Catalog, config: &Config) -> String {
    let supported: Vec<&str> = catalog.classes().iter().map(|class| class.name()).collect();
    let problem = missing_class(config);
    format!(
        "{problem}. Supported classes: {}. To use another class, run Apache Kafka's Connect with Klamm as its cluster.",
        supported.join(", ")
    )
}

fn check_name(worker: &WorkerConfig, class: &dyn ConnectorClass, config: &Config) -> Option<ConfigError> {
    let name = config.get("name")?;
    if name.len() > NAME_BYTES_MAX {
        return Some(ConfigError::new("name", format!("A name must have at most {NAME_BYTES_MAX} bytes")));
    }
    let overridden = "consumer.override.group.id";
    let (key, group) =
        config.get(overridden).map_or(("name", format!("connect-{name}")), |id| (overridden, id.clone()));
    let conflicts =
        class.connector_type() == ConnectorType::Sink && *worker.distributed.as_ref()?.group_id == *group;
    conflicts.then(|| {
        ConfigError::new(key, format!("The consumer group {group} is the group of the workers: change {key}"))
    })
}

fn warnings(
    worker: &WorkerConfig,
    class: &dyn ConnectorClass,
    definition: &ConfigDef,
    config: &Config,
) -> Vec<ConfigError> {
    let mut warnings = klamm_connect_transforms::warnings(config);
    warnings.extend(class.warnings(config));
    warnings.extend(worker.runner.budget.warnings(config));
    let known: BTreeSet<&str> = definition.keys().iter().map(|key| &*key.name).collect();
    let reported: BTreeSet<String> = warnings.iter().map(|warning| warning.key.clone()).collect();
    let is_unknown = |key: &&String| {
        !known.contains(key.as_str())
            && !reported.contains(*key)
            && !is_common_key(key)
            && !class.accepts(key)
    };
    warnings.extend(config.keys().filter(is_unknown).take(WARNINGS_MAX).map(|key| {
        let hint = nearest(key, &known)
            .map(|known| format!("; the nearest known key is {known}"))
            .unwrap_or_default();
        ConfigError::new(key, format!("The key {} is unknown and has no effect{hint}", shortened(key)))
    }));
    for provider in
        COMMON_PROVIDERS.into_iter().filter(|name| !worker.common.providers.iter().any(|it| it == name))
    {
        let start = format!("${{{provider}:");
        warnings.extend(config.iter().filter(|(_, value)| value.contains(&start)).map(|(key, _)| {
            let reason = format!("the worker's config.providers does not list {provider}");
            ConfigError::new(
                key,
                format!("The variable in {} is not resolved, because {reason}", shortened(key)),
            )
        }));
    }
    warnings.truncate(WARNINGS_MAX);
    warnings
}

/// The known key that is the fewest edits away, unless more than half of the key differs.
fn nearest<'a>(key: &str, known: &BTreeSet<&'a str>) -> Option<&'a str> {
    let candidates = known.iter().filter(|it| key.len().max(it.len()) <= KEY_CHARACTERS_MAX);
    let (distance, best) = candidates.map(|known| (strsim::osa_distance(key, known), *known)).min()?;
    (distance <= key.len().max(best.len()) / 2).then_some(best)
}

fn shortened(text: &str) -> String {
    text.chars().take(KEY_CHARACTERS_MAX).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_similar_key_is_suggested() {
        let known = ["tasks.max", "topics", "topics.regex"].into();
        let suggestions = ["task.max", "topic", "confluent.license"].map(|key| nearest(key, &known));
        assert_eq!(suggestions, [Some("tasks.max"), Some("topics"), None]);
    }
}
