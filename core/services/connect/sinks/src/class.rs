//! A connector class for a destination.

use std::sync::Arc;

use klamm_connect_api::remote::Probe;
use klamm_connect_api::{
    Access, Config, ConfigDef, ConfigError, Connector, ConnectorClass, ConnectorType, Cx, Error, Task,
    TaskContext,
};
use klamm_connect_builtin::Fixed;

use crate::destination::Destination;
use crate::flaw::Flaw;
use crate::task::BatchTask;

/// The keys of one of the original connectors. A pattern is a key, or a prefix that ends with a dot.
#[derive(Debug)]
pub struct Dialect<D> {
    pub definition: fn() -> ConfigDef,
    pub open: fn(&Config, &Access) -> Result<D, ConfigError>,
    /// Patterns of undefined keys that are read, or only tune the original.
    pub accepted: &'static [&'static str],
    /// Patterns of keys that would change the data or the security, each with its harmless value.
    pub refused: &'static [(&'static str, &'static str)],
}

#[derive(Debug)]
struct Class<D: 'static> {
    name: &'static str,
    task_class: String,
    dialect: &'static Dialect<D>,
    flaw: Option<Flaw>,
}

/// A valid configuration, which can probe its server and become a task.
pub trait Configured: Probe + 'static {
    const TYPE: ConnectorType;
    /// For a source.
    const IS_EXACTLY_ONCE: bool = false;

    fn tasks_max(_config: &Config) -> u32 {
        if Self::TYPE == ConnectorType::Sink { u32::MAX } else { 1 }
    }

    fn task(self, cx: &mut Cx<'_>, context: &TaskContext, flaw: Option<Flaw>) -> Result<Task, Error>;
}

impl<D: Destination> Configured for D {
    const TYPE: ConnectorType = ConnectorType::Sink;

    fn task(mut self, cx: &mut Cx<'_>, context: &TaskContext, flaw: Option<Flaw>) -> Result<Task, Error> {
        self.start(cx, &context.id, flaw);
        let mut task = BatchTask::new(context.id.to_string().into(), self, tolerates_errors(&context.config));
        task.flaw = flaw;
        Ok(Task::Sink(Box::new(task)))
    }
}

pub fn tolerates_errors(config: &Config) -> bool {
    config.get("errors.tolerance").is_some_and(|tolerance| tolerance.trim().eq_ignore_ascii_case("all"))
}

pub(crate) fn class<D: Configured>(
    name: &'static str,
    dialect: &'static Dialect<D>,
) -> Arc<dyn ConnectorClass> {
    class_with(name, dialect, None)
}

pub fn class_with<D: Configured>(
    name: &'static str,
    dialect: &'static Dialect<D>,
    flaw: Option<Flaw>,
) -> Arc<dyn ConnectorClass> {
    let task_class = format!(
        "{}Task",
        if name.starts_with("io.debezium.") { name } else { name.trim_end_matches("Connector") }
    );
    Arc::new(Class { name, task_class, dialect, flaw })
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

impl<D: Configured> ConnectorClass for Class<D> {
    fn name(&self) -> &str {
        self.name
    }

    fn task_class(&self) -> &str {
        &self.task_class
    }

    fn connector_type(&self) -> ConnectorType {
        D::TYPE
    }

    fn supports_exactly_once(&self, _: &Config) -> bool {
        D::IS_EXACTLY_ONCE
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
        Ok(Fixed::copies(config, tasks_max.min(D::tasks_max(config))))
    }

    fn task(&self, cx: &mut Cx<'_>, context: TaskContext) -> Result<Task, Error> {
        self.open(&context.config, &context.access)?.task(cx, &context, self.flaw)
    }
}
