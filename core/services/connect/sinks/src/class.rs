//! A connector class for a destination.

use std::sync::Arc;

use klamm_connect_api::remote::Probe;
use klamm_connect_api::{
    Access, Config, ConfigDef, ConfigError, Connector, ConnectorClass, ConnectorType, Cx, Error, Task,
    TaskContext,
};
use klamm_connect_builtin::Fixed;

use crate::destination::Destination;
use crate::task::BatchTask;

/// The keys of one of the original connectors. A pattern is a key, or a prefix that ends with a dot.
#[derive(Debug)]
pub(crate) struct Dialect<D> {
    pub(crate) definition: fn() -> ConfigDef,
    pub(crate) open: fn(&Config, &Access) -> Result<D, ConfigError>,
    /// Patterns of undefined keys that are read, or only tune the original.
    pub(crate) accepted: &'static [&'static str],
    /// Patterns of keys that would change the data or the security, each with its harmless value.
    pub(crate) refused: &'static [(&'static str, &'static str)],
}

#[derive(Debug)]
struct Class<D: 'static> {
    name: &'static str,
    task_class: String,
    dialect: &'static Dialect<D>,
}

pub(crate) fn class<D: Destination>(
    name: &'static str,
    dialect: &'static Dialect<D>,
) -> Arc<dyn ConnectorClass> {
    let task_class = format!("{}Task", name.trim_end_matches("Connector"));
    Arc::new(Class { name, task_class, dialect })
}

fn matches(pattern: &str, key: &str) -> bool {
    key == pattern || (pattern.ends_with('.') && key.starts_with(pattern))
}

impl<D> Class<D> {
    fn open(&self, config: &Config, access: &Access) -> Result<D, ConfigError> {
        for (key, value) in config.iter().filter(|(_, value)| !value.trim().is_empty()) {
            let is_refused = |(pattern, harmless): &(&str, &str)| {
                matches(pattern, key) && !value.trim().eq_ignore_ascii_case(harmless)
            };
            if self.dialect.refused.iter().any(is_refused) {
                return Err(ConfigError::new(key, format!("The key {key} is not supported with this value")));
            }
        }
        (self.dialect.open)(config, access)
    }
}

impl<D: Destination> ConnectorClass for Class<D> {
    fn name(&self) -> &str {
        self.name
    }

    fn task_class(&self) -> &str {
        &self.task_class
    }

    fn connector_type(&self) -> ConnectorType {
        ConnectorType::Sink
    }

    fn definition(&self) -> ConfigDef {
        (self.dialect.definition)()
    }

    fn accepts(&self, key: &str) -> bool {
        let refused = self.dialect.refused.iter().map(|(pattern, _)| pattern);
        self.dialect.accepted.iter().chain(refused).any(|pattern| matches(pattern, key))
    }

    fn check(&self, config: &Config, access: &Access) -> Vec<ConfigError> {
        let has_valid_keys = self.definition().check(config).is_empty();
        has_valid_keys.then(|| self.open(config, access).err()).flatten().into_iter().collect()
    }

    fn warnings(&self, config: &Config) -> Vec<ConfigError> {
        let warning = |key| {
            ConfigError::new(
                key,
                format!("The key {key} has no effect: failed records go to the dead-letter queue"),
            )
        };
        config.keys().filter(|key| key.starts_with("reporter.")).map(warning).collect()
    }

    fn probe(&self, config: &Config, access: &Access) -> Option<Box<dyn Probe>> {
        Some(Box::new(self.open(config, access).ok()?))
    }

    fn connector(
        &self,
        _: &mut Cx<'_>,
        config: &Config,
        tasks_max: u32,
    ) -> Result<Box<dyn Connector>, Error> {
        Ok(Fixed::copies(config, tasks_max))
    }

    fn task(&self, _: &mut Cx<'_>, context: TaskContext) -> Result<Task, Error> {
        let destination = self.open(&context.config, &context.access)?;
        let tolerance = context.config.get("errors.tolerance");
        let tolerates_errors = tolerance.is_some_and(|it| it.trim().eq_ignore_ascii_case("all"));
        Ok(Task::Sink(Box::new(BatchTask::new(context.id.to_string().into(), destination, tolerates_errors))))
    }
}
