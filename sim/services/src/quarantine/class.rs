//! A source without records. The connector with the name [`FAULTY`] misbehaves at each start.

use klamm_connect_api::{
    Config, ConfigDef, Connector, ConnectorClass, ConnectorType, Cx, Error, Input, Machine, SourceRecord,
    SourceTask, Task, TaskContext,
};
use klamm_service::{Event, Timestamp};

use super::FAULTY;
use crate::connect::workers::{ABORTS, INJECTED_PANIC};

pub(super) const CLASS: &str = "IdleSource";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Moment {
    /// When the connector is created.
    Connector,
    /// When its task is created.
    Task,
    /// When its task has run for this many milliseconds.
    After(u32),
}

#[derive(Clone, Copy, Debug)]
pub(super) struct Misbehaviour {
    /// Otherwise it panics.
    pub(super) aborts: bool,
    pub(super) moment: Moment,
}

impl Misbehaviour {
    fn happen(self, cx: &mut Cx<'_>) {
        assert!(self.aborts, "{INJECTED_PANIC}");
        cx.observe(Event::error(ABORTS));
    }
}

#[derive(Debug)]
pub(super) struct Faulty(pub(super) Misbehaviour);

impl ConnectorClass for Faulty {
    fn name(&self) -> &str {
        CLASS
    }

    fn task_class(&self) -> &str {
        CLASS
    }

    fn connector_type(&self) -> ConnectorType {
        ConnectorType::Source
    }

    fn definition(&self) -> ConfigDef {
        ConfigDef::default()
    }

    fn connector(&self, cx: &mut Cx<'_>, config: &Config, _: u32) -> Result<Box<dyn Connector>, Error> {
        if config["name"] == FAULTY && self.0.moment == Moment::Connector {
            self.0.happen(cx);
        }
        Ok(Box::new(OneTask(Some(config.clone()))))
    }

    fn task(&self, cx: &mut Cx<'_>, context: TaskContext) -> Result<Task, Error> {
        let mut due = None;
        match self.0.moment {
            _ if &*context.id.connector != FAULTY => {}
            Moment::Connector | Moment::Task => self.0.happen(cx),
            Moment::After(ms) => due = Some(cx.now.monotonic.after_ms(ms.into())),
        }
        Ok(Task::Source(Box::new(Idle { misbehaviour: self.0, due })))
    }
}

#[derive(Clone, Debug)]
struct OneTask(Option<Config>);

impl Machine for OneTask {}

impl Connector for OneTask {
    fn take_task_configs(&mut self) -> Option<Vec<Config>> {
        self.0.take().map(|config| vec![config])
    }
}

#[derive(Clone, Debug)]
struct Idle {
    misbehaviour: Misbehaviour,
    due: Option<Timestamp>,
}

impl Machine for Idle {
    fn handle(&mut self, cx: &mut Cx<'_>, _: Input) -> Result<(), Error> {
        if self.due.take_if(|at| *at <= cx.now.monotonic).is_some() {
            self.misbehaviour.happen(cx);
        }
        Ok(())
    }

    fn next_deadline(&self) -> Option<Timestamp> {
        self.due
    }
}

impl SourceTask for Idle {
    fn poll(&mut self, _: &mut Cx<'_>, _: &mut Vec<SourceRecord>) -> Result<(), Error> {
        Ok(())
    }
}
