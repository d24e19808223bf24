//! Connectors whose tasks are child processes. `docs/use/connect-plugins.md` defines the protocol.
//!
//! Only the worker's configuration names programs. A connector's configuration reaches the process as data on standard input, and
//! never changes its command line or environment.

mod channel;
mod messages;
mod sink;
mod source;
#[cfg(test)]
mod tests;

use std::collections::BTreeSet;
use std::time::Duration;

use klamm_connect_api::{
    Config, ConfigDef, ConfigError, ConfigKey, ConfigType, Connector, ConnectorClass, ConnectorType, Cx,
    Error, Task, TaskContext, Validator,
};

use crate::{Fixed, PLUGIN_PREFIX};

const SUFFIXES: [&str; 5] = ["command", "type", "timeout.ms", "tasks.max", "exactly.once"];
/// The key of a task's configuration that has the number of tasks.
const TASK_COUNT: &str = "klamm.task.count";

/// A program that the worker's configuration declares.
#[derive(Clone, Debug)]
pub(crate) struct Plugin {
    name: String,
    command: Vec<String>,
    kind: ConnectorType,
    timeout: Duration,
    tasks_max: u32,
    is_exactly_once: bool,
}

pub(crate) fn declared(worker: &Config) -> Result<Vec<Plugin>, ConfigError> {
    let mut names = BTreeSet::new();
    for (key, rest) in worker.keys().filter_map(|key| Some((key, key.strip_prefix(PLUGIN_PREFIX)?))) {
        let name = SUFFIXES.iter().find_map(|suffix| rest.strip_suffix(suffix)?.strip_suffix('.'));
        names.insert(name.filter(|name| !name.is_empty()).ok_or_else(|| {
            let known = SUFFIXES.join(", ");
            ConfigError::new(
                key,
                format!("Unknown key {key}: {PLUGIN_PREFIX}NAME must be followed by one of {known}"),
            )
        })?);
    }
    names.into_iter().map(|name| Plugin::new(name, worker)).collect()
}

impl Plugin {
    fn new(name: &str, worker: &Config) -> Result<Self, ConfigError> {
        let [command, kind, timeout, tasks_max, exactly_once] =
            SUFFIXES.map(|it| format!("{PLUGIN_PREFIX}{name}.{it}"));
        let positive = Validator::Range(1, i32::MAX.into());
        let settings = ConfigDef::default()
            .key(ConfigKey::new(&command, ConfigType::String, "The program with its arguments.").required())
            .key(
                ConfigKey::new(&kind, ConfigType::String, "The direction.")
                    .required()
                    .validator(Validator::OneOf(&["source", "sink"])),
            )
            .key(
                ConfigKey::new(&timeout, ConfigType::Int, "The time for a response.")
                    .default("60000")
                    .validator(positive),
            )
            .key(
                ConfigKey::new(&tasks_max, ConfigType::Int, "The tasks of a connector.")
                    .default("32")
                    .validator(positive),
            )
            .key(ConfigKey::new(
                &exactly_once,
                ConfigType::Boolean,
                "Whether a source resumes at its offsets.",
            ))
            .parse(worker)?;
        let invalid =
            || ConfigError::new(&command, format!("The key {command} is empty, or has an unclosed quote"));
        let number = |key| settings.integer(key).and_then(|it| u32::try_from(it).ok()).unwrap_or(1);
        Ok(Self {
            name: name.to_owned(),
            command: words(settings.text(&command).unwrap_or_default()).ok_or_else(invalid)?,
            kind: if settings.is(&kind, "source") { ConnectorType::Source } else { ConnectorType::Sink },
            timeout: Duration::from_millis(number(&timeout).into()),
            tasks_max: number(&tasks_max),
            is_exactly_once: settings.boolean(&exactly_once),
        })
    }
}

impl ConnectorClass for Plugin {
    fn name(&self) -> &str {
        &self.name
    }

    fn task_class(&self) -> &str {
        &self.name
    }

    fn connector_type(&self) -> ConnectorType {
        self.kind
    }

    fn definition(&self) -> ConfigDef {
        ConfigDef::default()
    }

    fn accepts(&self, _: &str) -> bool {
        true
    }

    fn supports_exactly_once(&self, _: &Config) -> bool {
        self.is_exactly_once
    }

    fn connector(
        &self,
        _: &mut Cx<'_>,
        config: &Config,
        tasks_max: u32,
    ) -> Result<Box<dyn Connector>, Error> {
        let (mut config, count) = (config.clone(), tasks_max.min(self.tasks_max));
        config.insert(TASK_COUNT.into(), count.to_string());
        Ok(Fixed::copies(&config, count))
    }

    fn task(&self, _: &mut Cx<'_>, context: TaskContext) -> Result<Task, Error> {
        let channel = channel::Channel::new(self.clone(), &context)?;
        Ok(match self.kind {
            ConnectorType::Source => Task::Source(Box::new(source::PluginSource::new(channel))),
            ConnectorType::Sink => Task::Sink(Box::new(sink::PluginSink::new(channel))),
        })
    }
}

/// Splits a command at white space outside single or double quotes.
fn words(command: &str) -> Option<Vec<String>> {
    let (mut words, mut word, mut quote) = (Vec::new(), None::<String>, None);
    for c in command.chars() {
        match quote {
            None if c.is_whitespace() => words.extend(word.take()),
            None if c == '"' || c == '\'' => (quote, word) = (Some(c), Some(word.unwrap_or_default())),
            Some(open) if c == open => quote = None,
            _ => word.get_or_insert_default().push(c),
        }
    }
    words.extend(word);
    (quote.is_none() && !words.is_empty()).then_some(words)
}
