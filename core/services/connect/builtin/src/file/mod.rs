//! `FileStreamSourceConnector` and `FileStreamSinkConnector`.

mod lines;
mod sink;
mod source;
#[cfg(test)]
mod tests;

use klamm_connect_api::{
    Access, Config, ConfigDef, ConfigError, ConfigKey, ConfigType, Connector, ConnectorClass, ConnectorType,
    Cx, Error, Importance, Position, Task, TaskContext, Validator,
};

use crate::Fixed;
use crate::calls::Location;

const FILE: &str = "file";
const TOPIC: &str = "topic";
const BATCH_SIZE: &str = "batch.size";
/// The field of a source partition.
const FILENAME: &str = "filename";
/// The field of a source offset.
const POSITION: &str = "position";

#[derive(Debug)]
pub(crate) struct Source;

impl ConnectorClass for Source {
    fn name(&self) -> &str {
        "org.apache.kafka.connect.file.FileStreamSourceConnector"
    }

    fn task_class(&self) -> &str {
        "org.apache.kafka.connect.file.FileStreamSourceTask"
    }

    fn connector_type(&self) -> ConnectorType {
        ConnectorType::Source
    }

    fn definition(&self) -> ConfigDef {
        let file =
            ConfigKey::new(FILE, ConfigType::String, "The file to read. The default is standard input.");
        let topic = ConfigKey::new(TOPIC, ConfigType::String, "The topic for the lines.").required();
        let batch = ConfigKey::new(BATCH_SIZE, ConfigType::Int, "The maximum number of lines in one poll.");
        ConfigDef::default()
            .key(file.importance(Importance::High))
            .key(topic.validator(Validator::NonEmpty).importance(Importance::High))
            .key(batch.default("2000").importance(Importance::Low))
    }

    fn check(&self, config: &Config, access: &Access) -> Vec<ConfigError> {
        check_access(config, access)
    }

    fn supports_exactly_once(&self, config: &Config) -> bool {
        path(config).is_some()
    }

    fn check_offset(&self, partition: &Position, offset: Option<&Position>) -> Result<(), Error> {
        let Some(offset) = offset else { return Ok(()) };
        if position(offset)?.is_none() {
            return Err(Error::new(format!("The offset must be null or have the key '{POSITION}'")));
        }
        if !partition.iter().any(|(key, _)| &**key == FILENAME) {
            return Err(Error::new(format!("The partition must have the key '{FILENAME}'")));
        }
        Ok(())
    }

    fn connector(&self, _: &mut Cx<'_>, config: &Config, _: u32) -> Result<Box<dyn Connector>, Error> {
        self.definition().parse(config)?;
        Ok(Fixed::copies(config, 1))
    }

    fn task(&self, _: &mut Cx<'_>, context: TaskContext) -> Result<Task, Error> {
        let settings = self.definition().parse(&context.config)?;
        Ok(Task::Source(Box::new(source::FileSource::new(&settings, &context)?)))
    }
}

#[derive(Debug)]
pub(crate) struct Sink;

impl ConnectorClass for Sink {
    fn name(&self) -> &str {
        "org.apache.kafka.connect.file.FileStreamSinkConnector"
    }

    fn task_class(&self) -> &str {
        "org.apache.kafka.connect.file.FileStreamSinkTask"
    }

    fn connector_type(&self) -> ConnectorType {
        ConnectorType::Sink
    }

    fn definition(&self) -> ConfigDef {
        let file = ConfigKey::new(
            FILE,
            ConfigType::String,
            "The file to append to. The default is standard output.",
        );
        ConfigDef::default().key(file.importance(Importance::High))
    }

    fn check(&self, config: &Config, access: &Access) -> Vec<ConfigError> {
        check_access(config, access)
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
        Ok(Task::Sink(Box::new(sink::FileSink::new(location(&context))?)))
    }
}

fn path(config: &Config) -> Option<&str> {
    config.get(FILE).map(|path| path.trim()).filter(|path| !path.is_empty())
}

fn location(context: &TaskContext) -> Option<Location> {
    path(&context.config).map(|path| Location::new(path, &context.access))
}

/// Whether a path is inside a directory depends on symbolic links, so only the task can find that out.
fn check_access(config: &Config, access: &Access) -> Vec<ConfigError> {
    let message = "The key file cannot be used, because the worker's klamm.allowed.directories is empty. Set it, or CONNECT_KLAMM_ALLOWED_DIRECTORIES, \
                   or start `klamm serve` with --allow-directory DIR";
    let is_refused = path(config).is_some() && access.directories.is_empty();
    is_refused.then(|| ConfigError::new(FILE, message)).into_iter().collect()
}

fn position(offset: &Position) -> Result<Option<u64>, Error> {
    let invalid = || Error::new(format!("The offset's '{POSITION}' must be an integer that is not negative"));
    let value = offset.iter().find(|(key, _)| &**key == POSITION).map(|(_, value)| value);
    value.map(|value| value.as_i64().and_then(|it| it.try_into().ok()).ok_or_else(invalid)).transpose()
}
