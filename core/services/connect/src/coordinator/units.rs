//! Brings each connector and task that this worker owns to the state that the config topic asks for.

use klamm_connect_api::{Config, Cx, Reply};
use klamm_connect_tasks::{Order, Report, Run, State, Unit};
use klamm_service::{Backoff, CallError, CallId, Event, Timestamp, isolate};
use klamm_wire::Str;

use super::admission::Admission;
use super::events::CatchUp;
use super::jobs::Chore;
use super::runs::{Lookup, Owner};
use super::{Coordinator, Timer};
use crate::calls::Resolved;
use crate::config::TargetState;
use crate::secrets::{self, Mask, Secrets};
use crate::storage::{Starts, Status, UnitState};
use crate::unit::{connector_of, tasks_of};
use crate::validation::{class_of, definition};

const LOOKUP_TIMEOUT_MS: i64 = 30_000;
/// After this time a unit starts although its start is not counted, so that connectors do not depend on the status topic.
const RECORD_TIMEOUT_MS: i64 = 5_000;
/// How often a unit asks whether the probation of the others is over.
const ADMISSION_RETRY_MS: i64 = 250;
/// A runner abandons a run at `task.shutdown.graceful.timeout.ms`. If it has not said so this much later, its thread is blocked.
pub(super) const STOP_SLACK_MS: i64 = 1_000;

/// | from | to | when |
/// |---|---|---|
/// | idle | recording | the unit should run, and may start |
/// | idle | failed | it exceeds a limit, or is quarantined |
/// | recording | resolving | the status topic has counted the start |
/// | resolving | running | the config providers have answered |
/// | resolving, running | failed | an error |
/// | running | stopping | the unit is revoked, outdated, or restarts |
/// | recording, resolving, failed | idle | the same |
/// | stopping | idle | the run has ended, or its time is over |
/// | failed | idle | the backoff of an automatic restart is over |
#[derive(Clone, Debug, Default)]
enum Phase {
    #[default]
    Idle,
    Recording(Timestamp),
    Resolving(Lookup, Timestamp),
    Running {
        run: Run,
        is_paused: bool,
        /// It waits for [`Order::Proceed`], and the config topic has been read for it.
        is_verified: bool,
        since: Timestamp,
    },
    Stopping(Run, Timestamp),
    Failed(Option<Timestamp>),
}

/// A connector or task that this worker owns, or has not finished stopping.
#[derive(Clone, Debug, Default)]
pub(super) struct Slot {
    phase: Phase,
    /// The version of the configuration that it runs.
    version: i64,
    /// The failures in a row.
    failures: u32,
    pub(super) starts: Starts,
    values: Resolved,
    pub(super) restarts: bool,
    /// What was last published.
    pub(super) status: Option<Status>,
    /// Of a connector that runs, with their variables unresolved.
    pub(super) task_configs: Option<Vec<Config>>,
}

#[derive(Clone, Copy, Debug)]
struct Wanted {
    version: i64,
    target: TargetState,
    runs: bool,
}

impl Slot {
    pub(super) fn is_starting_connector(&self) -> bool {
        matches!(self.phase, Phase::Running { .. }) && self.task_configs.is_none()
    }

    pub(super) fn has_started(&self) -> bool {
        !matches!(self.phase, Phase::Idle | Phase::Failed(_))
    }

    pub(super) fn is_on_probation(&self) -> bool {
        self.has_started() && !self.starts.is_zero()
    }

    /// Whether nothing of this start remains to be read back, if `stored` is what the status topic has.
    pub(super) fn is_recorded(&self, stored: Option<&Status>) -> bool {
        !matches!(self.phase, Phase::Recording(_)) || stored == self.status.as_ref()
    }

    /// Takes back the count of a start that has not led to a run.
    fn uncount_start(&mut self) {
        self.starts.count = self.starts.count.saturating_sub(1);
        if self.starts.is_zero() {
            self.starts = Starts::default();
        }
    }
}

impl Coordinator {
    pub(super) fn reconcile(&mut self, cx: &mut Cx<'_>, name: &Str) {
        let mut units: Vec<Unit> = self.slots.range(tasks_of(name)).map(|(unit, _)| unit.clone()).collect();
        units.push(Unit::Connector(name.clone()));
        let is_new = |unit: &Unit| !self.slots.contains_key(unit) && self.group.owns(unit);
        units.extend(self.configs.task_ids(name).map(Unit::Task).filter(is_new));
        units.into_iter().for_each(|unit| self.reconcile_unit(cx, unit));
        if self.shutdown.is_some() {
            return;
        }
        if self.unpublished_tasks(name).is_some() {
            self.start_chore(cx, Chore::PublishTasks(name.clone()));
        }
        // The rebalance after a commit gives the previous generation the time to stop in order.
        let is_due = self
            .configs
            .connectors
            .get(name)
            .is_some_and(|it| !it.tasks.is_empty() && self.group.has_seen(it.tasks_version));
        let is_concerned = self.group.is_leader() || self.slots.range(tasks_of(name)).next().is_some();
        if is_due && is_concerned && self.awaits_fencing(name) {
            self.start_chore(cx, Chore::Fence(name.clone()));
        }
    }

    /// The task configurations of a connector that runs here, unless the config topic has them.
    pub(super) fn unpublished_tasks(&self, name: &Str) -> Option<&Vec<Config>> {
        let unit = Unit::Connector(name.clone());
        let slot = self.slots.get(&unit).filter(|slot| self.is_current(&unit, slot))?;
        slot.task_configs.as_ref().filter(|tasks| self.configs.needs_tasks(name, tasks))
    }

    pub(super) fn restart(&mut self, unit: &Unit, only_failed: bool) {
        if let Some(slot) =
            self.slots.get_mut(unit).filter(|it| !only_failed || matches!(it.phase, Phase::Failed(_)))
        {
            (slot.restarts, slot.failures, slot.starts) = (true, 0, Starts::default());
            self.touched.insert(connector_of(unit).clone());
        }
    }

    pub(super) fn on_report(&mut self, cx: &mut Cx<'_>, report: Report) {
        let (Report::State(run, _)
        | Report::TaskConfigs(run, _)
        | Report::Initialized(run)
        | Report::Topic(run, _)
        | Report::Done(run, _)) = report
        else {
            return;
        };
        match (self.runs.owner(run), report) {
            (Some(Owner::Job(id)), Report::Done(_, result)) => {
                self.runs.forget(run);
                self.jobs.on_ran(id, result);
            }
            (Some(Owner::Unit(unit)), Report::State(_, state)) => self.on_state(cx, unit, state),
            (Some(Owner::Unit(unit)), Report::TaskConfigs(_, tasks)) => self.on_task_configs(&unit, tasks),
            (Some(Owner::Unit(Unit::Task(id))), Report::Topic(_, topic)) => self.publish_topic(cx, id, topic),
            (Some(_), Report::Initialized(_)) => {
                _ = self.catch_ups.insert(self.config_topic.catch_up(cx), CatchUp::Task(run))
            }
            _ => {}
        }
    }

    pub(super) fn on_reply(&mut self, id: CallId, reply: Result<Reply, CallError>) {
        let Some(owner) = self.runs.end_lookup(id) else {
            let probings = self.jobs.all.values_mut().filter_map(|job| job.probing.as_mut());
            return probings.for_each(|probing| probing.on_reply(id, &reply));
        };
        let done = Lookup::Done(match reply {
            Ok(reply) => {
                Ok(reply.get::<Resolved>().expect("the executor answers Resolve with Resolved").clone())
            }
            Err(CallError::Refused(reason)) => Err(format!("A config provider has failed: {reason}")),
            Err(error) => Err(format!("A config provider has failed: {error}")),
        });
        match owner {
            Owner::Job(id) => self.jobs.on_resolved(id, done),
            Owner::Unit(unit) => {
                if let Some(Slot { phase: Phase::Resolving(lookup, _), .. }) = self.slots.get_mut(&unit) {
                    *lookup = done;
                }
                self.touched.insert(connector_of(&unit).clone());
            }
        }
    }

    pub(super) fn on_verified(&mut self, run: Run) {
        let Some(Owner::Unit(unit)) = self.runs.owner(run) else { return };
        if let Some(Slot { phase: Phase::Running { is_verified, .. }, .. }) = self.slots.get_mut(&unit) {
            *is_verified = true;
            self.touched.insert(connector_of(&unit).clone());
        }
    }

    /// An exactly-once task has its producer, and the config topic has been read since. If the task is still current, the fencing
    /// for any later generation will reach that producer (KIP-618). A rebalance precedes each fencing, so a stable member that has
    /// read as far as its assignment knows of it even if a deposed broker has reported an old end of the topic.
    fn maybe_proceed(&mut self, cx: &mut Cx<'_>, slot: &mut Slot) {
        if let Phase::Running { run, is_verified, .. } = &mut slot.phase
            && *is_verified
            && self.group.is_stable()
            && self.group.is_synced(&self.configs)
        {
            *is_verified = false;
            self.runs.order(cx, *run, Order::Proceed(*run));
        }
    }

    fn wanted(&self, unit: &Unit) -> Option<Wanted> {
        let name = connector_of(unit);
        let (connector, target) = (self.configs.connectors.get(name)?, self.configs.target(name));
        let wanted = match unit {
            Unit::Connector(_) => {
                Wanted { version: connector.version, target, runs: target == TargetState::Started }
            }
            Unit::Task(_) => {
                Wanted { version: connector.tasks_version, target, runs: target != TargetState::Stopped }
            }
        };
        let is_serving = self.shutdown.is_none() && self.config_topic.is_loaded() && self.has_statuses;
        (is_serving && self.group.owns(unit) && self.configs.contains(unit)).then_some(wanted)
    }

    fn is_current(&self, unit: &Unit, slot: &Slot) -> bool {
        !slot.restarts
            && self.wanted(unit).is_some_and(|wanted| wanted.runs && wanted.version == slot.version)
    }

    fn may_start(&self, unit: &Unit, wanted: Wanted) -> bool {
        let Unit::Task(id) = unit else { return self.group.is_synced(&self.configs) };
        self.group.is_synced(&self.configs)
            && self.group.has_seen(wanted.version)
            && !self.awaits_fencing(&id.connector)
    }

    fn reconcile_unit(&mut self, cx: &mut Cx<'_>, unit: Unit) {
        let (wanted, mut slot) = (self.wanted(&unit), self.slots.remove(&unit).unwrap_or_default());
        self.maybe_stop(cx, &unit, &mut slot);
        self.maybe_proceed(cx, &mut slot);
        if matches!(slot.phase, Phase::Idle) {
            let Some(wanted) = wanted else { return self.publish_released(cx, &unit, &slot) };
            self.on_idle(cx, &unit, &mut slot, wanted);
        }
        self.maybe_resolve(cx, &unit, &mut slot);
        self.maybe_end_probation(cx, &unit, &mut slot);
        let is_paused = wanted.is_some_and(|wanted| wanted.target == TargetState::Paused);
        match &mut slot.phase {
            Phase::Resolving(Lookup::Done(result), _) => match result.clone() {
                Ok(values) => self.start_run(cx, &unit, &mut slot, values, is_paused),
                Err(reason) => self.fail(cx, &unit, &mut slot, &reason),
            },
            Phase::Resolving(lookup, until) if *until <= cx.now.monotonic => {
                self.runs.cancel_lookup(cx, lookup);
                self.fail(cx, &unit, &mut slot, "A config provider has not answered in time");
            }
            Phase::Running { run, is_paused: was_paused, .. } if *was_paused != is_paused => {
                *was_paused = is_paused;
                self.runs.order(cx, *run, Order::Pause(*run, is_paused));
            }
            _ => {}
        }
        self.slots.insert(unit, slot);
    }

    fn maybe_stop(&mut self, cx: &mut Cx<'_>, unit: &Unit, slot: &mut Slot) {
        let (is_current, now) = (self.is_current(unit, slot), cx.now.monotonic);
        match &slot.phase {
            Phase::Running { run, .. } if !is_current => {
                self.runs.order(cx, *run, Order::Stop(*run));
                self.runs.stopping_tasks += usize::from(matches!(unit, Unit::Task(_)));
                slot.phase = Phase::Stopping(
                    *run,
                    self.wake(cx, unit, self.config.common.stop_timeout_ms + STOP_SLACK_MS),
                );
            }
            Phase::Stopping(_, until) if *until <= now => {
                cx.observe(described(Event::warn("a run has not stopped in time, and is abandoned"), unit));
                self.end_run(unit, slot);
            }
            Phase::Resolving(lookup, _) if !is_current => {
                self.runs.cancel_lookup(cx, lookup);
                slot.phase = Phase::Idle;
                slot.uncount_start();
            }
            Phase::Recording(_) if !is_current => {
                slot.phase = Phase::Idle;
                slot.uncount_start();
            }
            Phase::Failed(_) if !is_current => (slot.phase, slot.failures) = (Phase::Idle, 0),
            Phase::Failed(Some(restart_at)) if *restart_at <= now => {
                (slot.phase, slot.restarts) = (Phase::Idle, true)
            }
            _ => {}
        }
    }

    fn on_idle(&mut self, cx: &mut Cx<'_>, unit: &Unit, slot: &mut Slot, wanted: Wanted) {
        let state = match (unit, wanted.target) {
            (Unit::Connector(_), TargetState::Paused) => UnitState::Paused,
            (Unit::Connector(_), TargetState::Stopped) => UnitState::Stopped,
            _ if slot.restarts => UnitState::Restarting,
            _ => UnitState::Unassigned,
        };
        slot.starts = self.current_starts(unit, slot);
        self.publish(cx, unit, slot, state, None);
        (slot.restarts, slot.version) = (false, wanted.version);
        if !wanted.runs || !self.may_start(unit, wanted) {
            return;
        }

        match self.admission(unit, slot) {
            Admission::Start => {
                self.count_start(unit, slot);
                self.publish_starts(unit, slot);
                // The statuses of a standalone worker do not outlive it.
                let waits = self.config.distributed.is_some() && !slot.starts.is_zero();
                self.recording.extend(waits.then(|| unit.clone()));
                slot.phase = Phase::Recording(self.wake(cx, unit, if waits { RECORD_TIMEOUT_MS } else { 0 }));
            }
            Admission::Wait => _ = self.wake(cx, unit, ADMISSION_RETRY_MS),
            Admission::Quarantine(trace) => {
                slot.phase = Phase::Failed(None);
                self.publish(cx, unit, slot, UnitState::Failed, Some(&trace));
            }
            Admission::Refuse(trace) => self.fail(cx, unit, slot, &trace),
        }
    }

    fn maybe_resolve(&mut self, cx: &mut Cx<'_>, unit: &Unit, slot: &mut Slot) {
        let Phase::Recording(until) = slot.phase else { return };
        if until > cx.now.monotonic && !slot.is_recorded(self.statuses.units.get(unit)) {
            return;
        }

        let (connector, task) = self.configs_of(unit);
        let lookup = self.runs.look_up(
            cx,
            Owner::Unit(unit.clone()),
            &[&connector, &task],
            &self.config.common.providers,
        );
        let timeout_ms = if matches!(lookup, Lookup::Waiting(_)) { LOOKUP_TIMEOUT_MS } else { 0 };
        slot.phase = Phase::Resolving(lookup, self.wake(cx, unit, timeout_ms));
    }

    fn maybe_end_probation(&mut self, cx: &Cx<'_>, unit: &Unit, slot: &mut Slot) {
        if let Phase::Running { since, .. } = slot.phase
            && since.after_ms(self.config.common.probation_ms) <= cx.now.monotonic
        {
            slot.starts = Starts::default();
            self.publish_starts(unit, slot);
        }
    }

    /// The configuration of a connector with the values of its variables, and the secrets in it.
    pub(super) fn resolved(&self, raw: &Config, values: &Resolved) -> Result<(Config, Secrets), String> {
        let providers = &self.config.common.providers;
        secrets::check_size(raw, providers, values)?;
        let config = secrets::resolve(raw, providers, values);

        let keys = isolate(|| definition(class_of(&self.catalog, &config), &config));
        let keys =
            keys.map_err(|_| "The connector class has failed with an internal error. See the worker's log.")?;
        let secrets = Mask::new(&keys, providers).secrets(&config, values);
        Ok((config, secrets))
    }

    /// The configuration of the connector, and that of a task.
    fn configs_of(&self, unit: &Unit) -> (Config, Config) {
        let stored = &self.configs.connectors[connector_of(unit)];
        match unit {
            Unit::Connector(_) => (stored.config.clone(), Config::new()),
            Unit::Task(id) => (stored.applied.clone(), stored.tasks[id.task as usize].clone()),
        }
    }

    fn start_run(
        &mut self,
        cx: &mut Cx<'_>,
        unit: &Unit,
        slot: &mut Slot,
        values: Resolved,
        is_paused: bool,
    ) {
        let (providers, (connector, task)) = (&self.config.common.providers, self.configs_of(unit));
        let resolved =
            secrets::check_size(&task, providers, &values).and_then(|()| self.resolved(&connector, &values));
        let (connector, secrets) = match resolved {
            Ok(resolved) => resolved,
            Err(reason) => return self.fail(cx, unit, slot, &reason),
        };
        let config = secrets::resolve(&task, providers, &values);

        if !slot.starts.is_zero() {
            self.wake(cx, unit, self.config.common.probation_ms);
        }
        let run = self.runs.start(cx, Owner::Unit(unit.clone()), secrets, |run| match unit.clone() {
            Unit::Connector(name) => Order::StartConnector { run, name, config: connector },
            Unit::Task(id) => Order::StartTask { run, id, connector, config, is_paused },
        });
        (slot.phase, slot.values) =
            (Phase::Running { run, is_paused, is_verified: false, since: cx.now.monotonic }, values);
    }

    fn end_run(&mut self, unit: &Unit, slot: &mut Slot) {
        match std::mem::take(&mut slot.phase) {
            Phase::Running { run, .. } => self.runs.forget(run),
            Phase::Stopping(run, _) => {
                self.runs.forget(run);
                self.runs.stopping_tasks -= usize::from(matches!(unit, Unit::Task(_)));
            }
            _ => {}
        }
        slot.task_configs = None;
    }

    fn on_state(&mut self, cx: &mut Cx<'_>, unit: Unit, state: State) {
        let mut slot = self.slots.remove(&unit).expect("a run has a slot");
        match (state, &slot.phase) {
            (ending @ (State::Failed(_) | State::Stopped | State::Panicked(_)), Phase::Stopping(..)) => {
                if !matches!(ending, State::Panicked(_)) {
                    slot.starts = Starts::default();
                }
                self.end_run(&unit, &mut slot);
                self.touched.insert(connector_of(&unit).clone());
            }
            (State::Running, Phase::Running { .. }) => {
                self.publish(cx, &unit, &mut slot, UnitState::Running, None)
            }
            (State::Paused, Phase::Running { .. }) => {
                self.publish(cx, &unit, &mut slot, UnitState::Paused, None)
            }
            (State::Failed(trace), _) => self.fail(cx, &unit, &mut slot, &trace),
            (State::Panicked(trace), _) => self.end_with_failure(cx, &unit, &mut slot, &trace),
            (State::Stopped, _) => self.fail(cx, &unit, &mut slot, "The run has ended unexpectedly"),
            _ => {}
        }
        self.slots.insert(unit, slot);
    }

    fn on_task_configs(&mut self, unit: &Unit, mut tasks: Vec<Config>) {
        let name = connector_of(unit);
        let (Some(slot), Some(stored)) = (self.slots.get_mut(unit), self.configs.connectors.get(name)) else {
            return;
        };
        if slot.version == stored.version && matches!(slot.phase, Phase::Running { .. }) {
            let resolved = secrets::resolve(&stored.config, &self.config.common.providers, &slot.values);
            tasks.iter_mut().for_each(|task| secrets::unresolve(task, &stored.config, &resolved));
            slot.task_configs = Some(tasks);
            self.touched.insert(name.clone());
        }
    }

    /// An error that is reported in order does not count towards quarantine.
    fn fail(&mut self, cx: &mut Cx<'_>, unit: &Unit, slot: &mut Slot, trace: &str) {
        slot.starts = Starts::default();
        self.end_with_failure(cx, unit, slot, trace);
    }

    fn end_with_failure(&mut self, cx: &mut Cx<'_>, unit: &Unit, slot: &mut Slot, trace: &str) {
        let (first_ms, longest_ms) =
            (self.config.common.restart_backoff_ms, self.config.common.restart_backoff_max_ms);
        if matches!(slot.phase, Phase::Running { since, .. } if since.after_ms(longest_ms.into()) <= cx.now.monotonic)
        {
            slot.failures = 0;
        }
        let restart_at = self.config.common.restarts.then(|| {
            let backoff = Backoff::new(first_ms.min(longest_ms), longest_ms);
            let delay_ms = backoff.delay_ms(slot.failures.saturating_add(1), cx.rng);
            self.wake(cx, unit, delay_ms)
        });

        self.end_run(unit, slot);
        (slot.phase, slot.failures) = (Phase::Failed(restart_at), slot.failures.saturating_add(1));
        self.publish(cx, unit, slot, UnitState::Failed, Some(trace));
    }

    /// Looks at the unit again after a time, and returns when that is.
    fn wake(&mut self, cx: &Cx<'_>, unit: &Unit, after_ms: i64) -> Timestamp {
        let at = cx.now.monotonic.after_ms(after_ms);
        if after_ms > 0 {
            self.timers.insert((at, Timer::Connector(connector_of(unit).clone())));
        }
        at
    }
}

pub(super) fn described(event: Event, unit: &Unit) -> Event {
    let event = event.with("connector", connector_of(unit).clone());
    if let Unit::Task(id) = unit { event.with("task", id.task) } else { event }
}
