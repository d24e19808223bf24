//! The coordinator of a worker.
//!
//! It is level-triggered: inputs only update what it knows, and [`Coordinator::advance`] then compares what should be with what
//! is. So no input has to arrive in a particular state, and it never waits for a connector.
//!
//! | file | job |
//! |---|---|
//! | `events` | applies the records of both topics, and the outcomes of rebalances |
//! | `units`, `runs` | start and stop the connectors and tasks that this worker owns |
//! | `admission` | decides whether one of them may start: limits and quarantine |
//! | `jobs`, `commands`, `changes`, `forwarding` | execute requests, and the worker's own requests to the leader |
//! | `permissions` | checks what a route cannot declare, and chooses the owner of a connector |
//! | `publishing` | writes the status topic |

mod admission;
mod changes;
mod commands;
mod events;
mod forwarding;
mod jobs;
mod loggers;
mod metrics;
mod permissions;
mod probing;
mod publishing;
mod runs;
mod shutdown;
#[cfg(test)]
mod tests;
mod units;

use std::collections::{BTreeMap, BTreeSet};

use klamm_client::consumer::RequestId;
use klamm_connect_api::{Catalog, Config, ConnectorType, Cx, Input};
use klamm_connect_tasks::{ExactlyOnce, Report, Unit};
use klamm_service::{Halt, Timestamp, earliest};
use klamm_wire::Str;

use crate::config::WorkerConfig;
use crate::group::Group;
use crate::rest::View;
use crate::storage::{Configs, Setup, Statuses, Topic};
use crate::validation::class_of;
use events::CatchUp;
use jobs::{Chore, Jobs};
use loggers::Loggers;
use publishing::Outbox;
use runs::Runs;
use shutdown::Shutdown;
use units::Slot;

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Timer {
    /// When to look at a connector and its tasks again.
    Connector(Str),
    /// When a chore may run again.
    Chore(Chore),
    /// When to try again to read the config topic up to this offset.
    CatchUp(i64),
}

#[derive(Clone, Debug)]
pub(crate) struct Coordinator {
    config: WorkerConfig,
    catalog: Catalog,
    worker_id: Str,
    cluster_id: Str,
    setup: Option<Setup>,
    group: Group,
    config_topic: Topic,
    configs: Configs,
    catch_ups: BTreeMap<RequestId, CatchUp>,
    status_topic: Topic,
    statuses: Statuses,
    outbox: Outbox,
    /// Whether the status topic has been read once. No unit starts before, because it has the counts of their starts.
    has_statuses: bool,
    slots: BTreeMap<Unit, Slot>,
    /// The units that wait until their start is counted in the status topic.
    recording: BTreeSet<Unit>,
    runs: Runs,
    jobs: Jobs,
    loggers: Loggers,
    /// The connectors whose units must be compared with what they should be.
    touched: BTreeSet<Str>,
    timers: BTreeSet<(Timestamp, Timer)>,
    /// The indices of the declared connectors that this leader has not written yet.
    undeclared: BTreeSet<usize>,
    /// When the leader replaces the session key.
    rotate_at: Option<Timestamp>,
    shutdown: Option<Shutdown>,
}

impl Coordinator {
    pub(crate) fn new(cx: &mut Cx<'_>, config: &WorkerConfig, catalog: &Catalog) -> Self {
        let address =
            cx.instance.url.as_deref().and_then(|url| url.split_once("://")).map(|(_, address)| address);
        let worker_id = address.map_or_else(|| format!("worker-{:08x}", cx.rng.bits() >> 32), str::to_owned);
        let setup = Setup::new(cx, config);
        let shutdown =
            setup.as_ref().err().map(|error| Shutdown::new(Halt::Failed(error.to_string().into())));
        Self {
            config: config.clone(),
            catalog: catalog.clone(),
            worker_id: worker_id.into(),
            cluster_id: Str::default(),
            setup: setup.ok(),
            group: Group::default(),
            config_topic: Topic::new(),
            configs: Configs::default(),
            catch_ups: BTreeMap::new(),
            status_topic: Topic::new(),
            statuses: Statuses::default(),
            outbox: Outbox::default(),
            has_statuses: false,
            slots: BTreeMap::new(),
            recording: BTreeSet::new(),
            runs: Runs::new(cx.instance.tasks),
            jobs: Jobs::default(),
            loggers: Loggers::new(config.log_level.clone()),
            touched: BTreeSet::new(),
            timers: BTreeSet::new(),
            undeclared: BTreeSet::new(),
            rotate_at: None,
            shutdown,
        }
    }

    pub(crate) fn handle(&mut self, cx: &mut Cx<'_>, mut input: Input, report: Option<Report>) {
        if let Some(result) = self.setup.as_mut().and_then(|setup| setup.drive(cx, &mut input)) {
            self.on_setup(cx, result);
        }
        self.config_topic.drive(cx, &mut input);
        self.status_topic.drive(cx, &mut input);
        self.group.drive(cx, &mut input);
        match input {
            Input::Http(id, part) => self.on_http(cx, id, part),
            Input::Reply(id, reply) => self.on_reply(id, reply),
            Input::Drain => self.jobs.hurry(cx.now.monotonic),
            Input::Stop => self.stop(Halt::Done),
            _ => {}
        }
        if let Some(report) = report {
            self.on_report(cx, report);
        }
        self.advance(cx);
    }

    pub(crate) fn next_deadline(&self) -> Option<Timestamp> {
        earliest([
            self.setup.as_ref().and_then(Setup::next_deadline),
            self.group.next_deadline(),
            self.config_topic.next_deadline(),
            self.status_topic.next_deadline(),
            self.outbox.sweep_at,
            self.jobs.next_deadline(),
            self.timers.first().map(|(at, _)| *at),
            self.rotate_at,
            self.shutdown.as_ref().and_then(Shutdown::next_deadline),
        ])
    }

    pub(crate) fn is_ready(&self) -> bool {
        self.is_loaded() && self.group.is_member() && self.undeclared.is_empty() && self.shutdown.is_none()
    }

    fn advance(&mut self, cx: &mut Cx<'_>) {
        self.expire(cx);
        loop {
            self.take_events(cx);
            self.on_statuses_read();
            while let Some(name) = self.touched.pop_first() {
                self.reconcile(cx, &name);
            }
            self.advance_group(cx);
            self.start_leader_chores(cx);
            if !self.advance_jobs(cx) && self.touched.is_empty() {
                break;
            }
        }
        self.advance_publishing(cx);
        self.advance_shutdown(cx);
    }

    fn expire(&mut self, cx: &mut Cx<'_>) {
        while self.timers.first().is_some_and(|(at, _)| *at <= cx.now.monotonic) {
            match self.timers.pop_first() {
                Some((_, Timer::Connector(name))) => _ = self.touched.insert(name),
                Some((_, Timer::Chore(chore))) => self.touched.extend(self.jobs.allow(chore)),
                Some((_, Timer::CatchUp(offset))) => self.read_up_to(cx, offset),
                None => {}
            }
        }
    }

    fn advance_group(&mut self, cx: &mut Cx<'_>) {
        if self.config_topic.is_loaded() {
            let is_draining = self.runs.stopping_tasks > 0 || self.shutdown.is_some();
            self.group.advance(cx, &self.configs, |unit| self.slots.contains_key(unit), is_draining);
        }
        // After a failed write, only a rebalance shows whether this worker may still fence other leaders.
        if self.group.is_leader() && self.group.is_stable() && self.shutdown.is_none() {
            self.config_topic.claim(cx);
        }
    }

    fn touch_all(&mut self) {
        self.touched.extend(self.configs.connectors.keys().cloned());
        self.touched.extend(self.slots.keys().map(crate::unit::connector_of).cloned());
    }

    fn is_loaded(&self) -> bool {
        self.config_topic.is_loaded() && self.status_topic.is_loaded()
    }

    fn is_source(&self, config: &Config) -> bool {
        class_of(&self.catalog, config).is_some_and(|class| class.connector_type() == ConnectorType::Source)
    }

    /// Whether the tasks of a connector must wait until their previous generation is fenced.
    fn awaits_fencing(&self, name: &str) -> bool {
        self.config.runner.exactly_once == ExactlyOnce::Enabled
            && self.configs.pending_fencing(name).is_some()
            && self.configs.connectors.get(name).is_some_and(|it| self.is_source(&it.config))
            && !crate::flaw::WorkerFlaw::TasksStartUnfenced.is_on(self.config.flaw)
    }

    fn view(&self) -> View<'_> {
        let Self { config: worker, catalog, cluster_id, configs, statuses, .. } = self;
        View { worker, catalog, cluster_id, configs, statuses }
    }
}
