//! A sink that reports the records that it gets, and who has last configured it.

use klamm_connect_api::{
    Config, ConfigDef, ConfigKey, ConfigType, Connector, ConnectorClass, ConnectorType, Cx, Error, Machine,
    Payload, SinkProgress, SinkRecord, SinkTask, Task, TaskContext,
};
use klamm_service::{CallError, Event};
use klamm_sim_host::{Model, Origin};

/// Has the fields `editor` and `topic`.
pub(super) const RECEIVED: &str = "a sink has received records";

#[derive(Debug)]
pub(super) struct Reporting;

impl ConnectorClass for Reporting {
    fn name(&self) -> &str {
        "ReportingSink"
    }

    fn task_class(&self) -> &str {
        self.name()
    }

    fn connector_type(&self) -> ConnectorType {
        ConnectorType::Sink
    }

    fn definition(&self) -> ConfigDef {
        ["editor", "marker"]
            .map(|key| ConfigKey::new(key, ConfigType::String, ""))
            .into_iter()
            .fold(ConfigDef::default(), ConfigDef::key)
    }

    fn connector(&self, _: &mut Cx<'_>, config: &Config, _: u32) -> Result<Box<dyn Connector>, Error> {
        Ok(Box::new(Sink(config.clone())))
    }

    fn task(&self, _: &mut Cx<'_>, context: TaskContext) -> Result<Task, Error> {
        Ok(Task::Sink(Box::new(Sink(context.config))))
    }
}

impl Model for Reporting {
    type Call = Payload;
    type Reply = Payload;

    fn execute(&mut self, _: &Origin, _: Payload) -> Result<Payload, CallError> {
        unreachable!("the sink makes no calls")
    }
}

#[derive(Clone, Debug)]
struct Sink(Config);

impl Machine for Sink {}

impl Connector for Sink {
    fn take_task_configs(&mut self) -> Option<Vec<Config>> {
        (!self.0.is_empty()).then(|| vec![std::mem::take(&mut self.0)])
    }
}

impl SinkTask for Sink {
    fn is_ready(&self) -> bool {
        true
    }

    fn put(&mut self, cx: &mut Cx<'_>, records: Vec<SinkRecord>) -> Result<(), Error> {
        if !records.is_empty() {
            cx.observe(
                Event::debug(RECEIVED).with("editor", &*self.0["editor"]).with("topic", &*self.0["topics"]),
            );
        }
        Ok(())
    }

    fn flush(&mut self, _: &mut Cx<'_>) -> Result<(), Error> {
        Ok(())
    }

    fn progress(&mut self, _: &mut SinkProgress) {}
}
