//! What the runner needs of connectors, tasks and operations.

use std::collections::VecDeque;
use std::collections::btree_map::{BTreeMap, Entry};
use std::sync::Arc;

use klamm_connect_api::{Config, ConnectorClass, Cx, Error, Input, Machine, Settings, TaskContext, TaskId};
use klamm_service::{Event, Metrics, Timestamp};
use klamm_wire::Str;

use crate::protocol::{Report, Run, State};
use crate::settings::RunnerSettings;

/// A deadline that has always come: the job has more work, and lets the other jobs have a turn first.
pub(crate) const AT_ONCE: Timestamp = Timestamp(0);
/// The most records that a task processes for one input.
pub(crate) const RECORDS_PER_TURN: usize = 4_096;
const TOPIC_REPORT_INTERVAL_MS: i64 = 10_000;

/// One run. The runner follows each of `pause`, `proceed` and `stop` with a `Wake`, and closes what the job leaves open.
pub(crate) trait Job {
    /// After the first error the job is stopped, and after the second it is dropped.
    fn handle(&mut self, cx: &mut Cx<'_>, outbox: &mut Outbox<'_>, input: Input) -> Result<(), Error>;

    fn pause(&mut self, _outbox: &mut Outbox<'_>, _is_paused: bool) {}

    fn proceed(&mut self) {}

    /// Begins to stop. It may be called again when a failure follows.
    fn stop(&mut self, stop: Stop);

    fn has_ended(&self) -> bool;

    fn next_deadline(&self) -> Option<Timestamp>;

    fn metrics(&self, _into: &mut Metrics) {}
}

/// How a job has to stop.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Stop {
    /// Until then it may wait for records in flight. As much time again is left for the last commit.
    pub(crate) flush_until: Timestamp,
    pub(crate) has_failed: bool,
}

/// The way from a job to the coordinator.
pub(crate) struct Outbox<'a> {
    pub(crate) run: Run,
    pub(crate) reports: &'a mut VecDeque<Report>,
}

impl Outbox<'_> {
    pub(crate) fn send(&mut self, report: impl FnOnce(Run) -> Report) {
        self.reports.push_back(report(self.run));
    }

    /// Reports that the run is paused, or running.
    pub(crate) fn state(&mut self, is_paused: bool) {
        self.send(|run| Report::State(run, if is_paused { State::Paused } else { State::Running }));
    }
}

/// When each topic of a task was last reported.
#[derive(Clone, Debug, Default)]
pub(crate) struct TopicUse(BTreeMap<Str, Timestamp>);

impl TopicUse {
    pub(crate) fn note(&mut self, now: Timestamp, outbox: &mut Outbox<'_>, topic: &Str) {
        match self.0.entry(topic.clone()) {
            Entry::Occupied(last) if now < last.get().after_ms(TOPIC_REPORT_INTERVAL_MS) => {}
            entry => {
                entry.insert_entry(now);
                outbox.send(|run| Report::Topic(run, topic.clone()));
            }
        }
    }
}

/// What a task is started with.
#[derive(Clone, Debug)]
pub(crate) struct Launch {
    pub(crate) settings: Arc<RunnerSettings>,
    pub(crate) class: Arc<dyn ConnectorClass>,
    pub(crate) id: TaskId,
    pub(crate) connector: Config,
    /// The common keys of `connector`.
    pub(crate) values: Settings,
    pub(crate) config: Config,
}

impl Launch {
    pub(crate) fn context(&self) -> TaskContext {
        let mut context = TaskContext::new(self.id.clone(), self.config.clone());
        context.access = self.settings.access.clone();
        context
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Life {
    Running,
    Stopping,
    /// It has failed while stopping, and gets no more inputs.
    Abandoned,
}

/// The state machine of a connector class. One that fails is told to stop at once.
#[derive(Clone, Debug)]
pub(crate) struct Guest<M> {
    machine: M,
    life: Life,
}

impl<M: Machine + ?Sized> Guest<Box<M>> {
    pub(crate) fn new(machine: Box<M>) -> Self {
        Self { machine, life: Life::Running }
    }

    /// The machine, while it runs.
    pub(crate) fn running(&mut self) -> Option<&mut M> {
        (self.life == Life::Running).then_some(&mut *self.machine)
    }

    pub(crate) fn machine(&self) -> &M {
        &self.machine
    }

    pub(crate) fn machine_mut(&mut self) -> &mut M {
        &mut self.machine
    }

    pub(crate) fn is_running(&self) -> bool {
        self.life == Life::Running
    }

    /// Calls a method of the machine, if it runs.
    pub(crate) fn call(
        &mut self,
        cx: &mut Cx<'_>,
        call: impl FnOnce(&mut M, &mut Cx<'_>) -> Result<(), Error>,
    ) -> Result<(), Error> {
        let result = self.running().map_or(Ok(()), |machine| call(machine, cx));
        result.inspect_err(|_| self.stop(cx))
    }

    /// Delivers an input, unless it is a `Wake` that is not due.
    pub(crate) fn deliver(&mut self, cx: &mut Cx<'_>, input: Input) -> Result<(), Error> {
        if matches!(input, Input::Wake) && self.next_deadline().is_none_or(|at| at > cx.now.monotonic) {
            return Ok(());
        }
        match self.life {
            Life::Running => return self.call(cx, |machine, cx| machine.handle(cx, input)),
            Life::Stopping => self.deliver_while_stopping(cx, input),
            Life::Abandoned => {}
        }
        Ok(())
    }

    pub(crate) fn stop(&mut self, cx: &mut Cx<'_>) {
        if self.life == Life::Running {
            self.life = Life::Stopping;
            self.deliver_while_stopping(cx, Input::Stop);
        }
    }

    pub(crate) fn has_stopped(&self) -> bool {
        self.life == Life::Abandoned || (self.life == Life::Stopping && self.machine.has_stopped())
    }

    pub(crate) fn next_deadline(&self) -> Option<Timestamp> {
        if self.has_stopped() { None } else { self.machine.next_deadline() }
    }

    fn deliver_while_stopping(&mut self, cx: &mut Cx<'_>, input: Input) {
        if let Err(error) = self.machine.handle(cx, input) {
            cx.observe(
                Event::warn("a connector or task failed while stopping").with("reason", error.message),
            );
            self.life = Life::Abandoned;
        }
    }
}
