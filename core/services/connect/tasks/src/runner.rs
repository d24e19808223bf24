//! The runs on one thread of a worker.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;

use klamm_connect_api::{Catalog, Config, ConnectorClass, ConnectorType, Cx, Error, Input, TaskId};
use klamm_service::{Event, Metrics, Timestamp, earliest, isolate};
use klamm_wire::Str;

use crate::connector::ConnectorJob;
use crate::definition;
use crate::flaw::Flaw;
use crate::job::{Job, Launch, Outbox, Stop};
use crate::operation::{Operation, Request};
use crate::ownership::{self, Limits};
use crate::protocol::{Order, Report, Run, State, Unit};
use crate::routes::Routes;
use crate::settings::RunnerSettings;
use crate::sink::SinkJob;
use crate::source::SourceJob;

/// The event for the panic of a run, with the field `reason`.
pub const PANICKED: &str = "a connector or task has panicked";
/// Below the 90 seconds after which Kafka's workers give up a REST request.
const OPERATION_TIMEOUT_MS: i64 = 80_000;

/// Runs connectors, tasks and operations on offsets. A worker has one on each of its threads.
///
/// The worker calls [`Runner::drive`] with each input, then gives its orders, and then takes all reports. Each run does a bounded
/// amount of work for one input, and asks for a `Wake` if it has more. A panic ends the run in which it happens, and no other.
#[derive(Clone, Debug)]
pub struct Runner {
    settings: Arc<RunnerSettings>,
    catalog: Catalog,
    slots: BTreeMap<Run, Slot>,
    routes: Routes,
    deadlines: BTreeSet<(Timestamp, Run)>,
    reports: VecDeque<Report>,
    /// Orders that wait for ACLs which were read after the given time, so that an owner's new permissions count.
    deferred: VecDeque<(Timestamp, Order)>,
}

#[derive(Clone, Debug)]
struct Slot {
    job: AnyJob,
    confinement: Option<Box<klamm_service::access::Confinement>>,
    /// For an operation, its connector.
    unit: Unit,
    /// Its entry in [`Runner::deadlines`].
    deadline: Option<Timestamp>,
    /// When it is dropped, whatever its state.
    abandon_at: Option<Timestamp>,
    /// What it ends with, once it is stopping.
    ending: Option<State>,
    has_failed: bool,
}

#[derive(Clone, Debug)]
enum AnyJob {
    Connector(ConnectorJob),
    Source(Box<SourceJob>),
    Sink(Box<SinkJob>),
    Operation(Box<Operation>),
}

impl AnyJob {
    fn get(&self) -> &dyn Job {
        match self {
            Self::Connector(job) => job,
            Self::Source(job) => &**job,
            Self::Sink(job) => &**job,
            Self::Operation(job) => &**job,
        }
    }

    fn get_mut(&mut self) -> &mut dyn Job {
        match self {
            Self::Connector(job) => job,
            Self::Source(job) => &mut **job,
            Self::Sink(job) => &mut **job,
            Self::Operation(job) => &mut **job,
        }
    }
}

impl Runner {
    /// A runner without runs. The host must have the cluster of the settings.
    pub fn new(settings: Arc<RunnerSettings>, catalog: Catalog) -> Self {
        let (slots, routes, deadlines, reports) = Default::default();
        Self { settings, catalog, slots, routes, deadlines, reports, deferred: VecDeque::new() }
    }

    /// Gives the runs their share of an input. An input for one of them is consumed, and [`Input::Wake`] takes its place. Any other
    /// input is left unchanged.
    pub fn drive(&mut self, cx: &mut Cx<'_>, input: &mut Input) {
        let is_due =
            |cx: &Cx<'_>, since: Timestamp| cx.acls.as_ref().is_none_or(|acls| since <= acls.attempted_at);
        while let Some((_, order)) = self.deferred.pop_front_if(|(since, _)| is_due(cx, *since)) {
            self.isolated(cx, run_of(&order), |runner, cx| runner.execute(cx, order));
        }
        if let Some(run) = self.routes.on_input(input) {
            let input = std::mem::replace(input, Input::Wake);
            self.isolated(cx, run, |runner, cx| runner.deliver(cx, run, input));
        } else if matches!(input, Input::Wake) {
            let due = self.deadlines.iter().take_while(|(at, _)| *at <= cx.now.monotonic);
            for run in due.map(|(_, run)| *run).collect::<Vec<_>>() {
                self.isolated(cx, run, |runner, cx| runner.deliver(cx, run, Input::Wake));
            }
        }
    }

    /// Executes an order of the coordinator.
    pub fn order(&mut self, cx: &mut Cx<'_>, order: Order) {
        let run = run_of(&order);
        if let Some(acls) = &mut cx.acls
            && (ownership::subject(&order).is_some()
                || self.deferred.iter().any(|(_, earlier)| run_of(earlier) == run))
        {
            acls.wants_refresh = true;
            return self.deferred.push_back((cx.now.monotonic, order));
        }
        self.isolated(cx, run, |runner, cx| runner.execute(cx, order));
    }

    /// The oldest report that the worker has not taken. Until it has taken all, [`Runner::next_deadline`] is in the past.
    pub fn report(&mut self) -> Option<Report> {
        self.reports.pop_front()
    }

    /// When to deliver [`Input::Wake`].
    pub fn next_deadline(&self) -> Option<Timestamp> {
        if self.reports.is_empty() { self.deadlines.first().map(|(at, _)| *at) } else { Some(Timestamp(0)) }
    }

    /// Whether all runs have ended.
    pub fn is_idle(&self) -> bool {
        self.slots.is_empty() && self.deferred.is_empty()
    }

    /// Reports the metrics of the tasks, of their clients, and those that connectors define.
    pub fn metrics(&self, into: &mut Metrics) {
        // A run whose metrics panic has not changed, and keeps running.
        self.slots.values().for_each(|slot| _ = isolate(|| slot.job.get().metrics(into)));
    }

    /// Does work for one run. After a panic the run is dropped without a last commit, because its state cannot be trusted.
    fn isolated(&mut self, cx: &mut Cx<'_>, run: Run, work: impl FnOnce(&mut Self, &mut Cx<'_>)) {
        if Flaw::PanicEscapes.is_on(self.settings.flaw) {
            return work(self, cx);
        }
        let first = cx.effects.len();
        let Err(panic) = isolate(|| work(self, cx)) else { return };

        // The run may have opened clients and calls that are not noted yet.
        self.routes.on_effects(run, &cx.effects[first..]);
        self.routes.close(cx, run);
        self.deadlines.retain(|(_, due)| *due != run);
        let (slot, event) = (self.slots.remove(&run), Event::error(PANICKED).with("reason", panic.message()));
        cx.observe(slot.iter().fold(event, |event, slot| about(event, &slot.unit)));

        let is_operation = slot.as_ref().is_some_and(|slot| matches!(slot.job, AnyJob::Operation(_)));
        self.reports.push_back(match is_operation {
            true => Report::Done(run, Err((500, panic.to_string()))),
            false => {
                Report::State(run, State::Panicked(format!("java.lang.InternalError: {}", panic.message())))
            }
        });
        _ = isolate(|| drop(slot));
    }

    fn execute(&mut self, cx: &mut Cx<'_>, order: Order) {
        let class = ownership::subject(&order).and_then(|(_, config, _)| self.class(config).ok());
        let limits = match Limits::new(cx, &self.settings, &order, class.map(|class| class.connector_type()))
        {
            Ok(limits) => limits,
            Err(error) => {
                return self.reports.push_back(match order {
                    Order::StartConnector { run, .. } | Order::StartTask { run, .. } => {
                        Report::State(run, failed(&error))
                    }
                    _ => Report::Done(run_of(&order), Err((400, error.message))),
                });
            }
        };
        let settings = limits.settings.clone();

        match order {
            Order::StartConnector { run, name, config } => {
                self.start(cx, (run, limits), Unit::Connector(name), |runner, cx| {
                    ConnectorJob::new(cx, &settings, &runner.class(&config)?, &config).map(AnyJob::Connector)
                });
            }
            Order::StartTask { run, id, connector, config, is_paused } => {
                let unit = Unit::Task(id.clone());
                self.start(cx, (run, limits), unit, |runner, cx| {
                    runner.task(cx, settings, id, connector, config, is_paused)
                });
            }
            Order::Pause(run, is_paused) if Flaw::PauseOnlyReported.is_on(self.settings.flaw) => {
                Outbox { run, reports: &mut self.reports }.state(is_paused);
            }
            Order::Pause(run, is_paused) => {
                if let Some(slot) = self.slots.get_mut(&run).filter(|slot| slot.ending.is_none()) {
                    slot.job.get_mut().pause(&mut Outbox { run, reports: &mut self.reports }, is_paused);
                    self.deliver(cx, run, Input::Wake);
                }
            }
            Order::Proceed(run) => {
                self.slots.get_mut(&run).into_iter().for_each(|slot| slot.job.get_mut().proceed());
                self.deliver(cx, run, Input::Wake);
            }
            Order::Stop(run) => self.stop(cx, run, State::Stopped),
            Order::Fence { run, name, config, tasks } => {
                self.operate(cx, (run, limits), name, &config, Request::Fence(tasks))
            }
            Order::ReadOffsets { run, name, config } => {
                self.operate(cx, (run, limits), name, &config, Request::Read)
            }
            Order::AlterOffsets { run, name, config, offsets } => {
                self.operate(cx, (run, limits), name, &config, Request::Alter(offsets));
            }
        }
    }

    fn class(&self, config: &Config) -> Result<Arc<dyn ConnectorClass>, Error> {
        let name = config.get("connector.class").map_or("", |name| name.trim());
        self.catalog.find(name).cloned().ok_or_else(|| {
            let supported: Vec<&str> = self.catalog.classes().iter().map(|class| class.name()).collect();
            Error::config(format!(
                "The connector class {name} is not supported. This worker has: {}",
                supported.join(", ")
            ))
        })
    }

    fn task(
        &self,
        cx: &mut Cx<'_>,
        settings: Arc<RunnerSettings>,
        id: TaskId,
        mut connector: Config,
        mut config: Config,
        is_paused: bool,
    ) -> Result<AnyJob, Error> {
        let class = self.class(&connector)?;
        let values = definition::parse(&self.settings, &*class, &connector)?;
        self.settings.budget.confine(&mut connector);
        self.settings.budget.confine(&mut config);
        let launch = Launch { settings, class, id, connector, values, config };
        Ok(match launch.class.connector_type() {
            ConnectorType::Source => AnyJob::Source(Box::new(SourceJob::new(cx, launch, is_paused))),
            ConnectorType::Sink => AnyJob::Sink(Box::new(SinkJob::new(cx, launch, is_paused))),
        })
    }

    fn operate(
        &mut self,
        cx: &mut Cx<'_>,
        (run, limits): (Run, Limits),
        name: Str,
        config: &Config,
        request: Request,
    ) {
        let prepare = || {
            let class = self.class(config)?;
            request.check(&self.settings, &*class, config)?;
            Ok::<_, Error>(class.connector_type())
        };
        let kind = match isolate(prepare) {
            Ok(Ok(kind)) => kind,
            Ok(Err(error)) => return self.reports.push_back(Report::Done(run, Err((400, error.message)))),
            Err(panic) => return self.reports.push_back(Report::Done(run, Err((500, panic.to_string())))),
        };
        self.start(cx, (run, limits), Unit::Connector(name.clone()), |runner, cx| {
            Ok(AnyJob::Operation(Box::new(Operation::new(
                cx,
                runner.settings.clone(),
                kind,
                name,
                config,
                request,
            ))))
        });
    }

    fn start(
        &mut self,
        cx: &mut Cx<'_>,
        (run, Limits { mut confinement, .. }): (Run, Limits),
        unit: Unit,
        create: impl FnOnce(&Self, &mut Cx<'_>) -> Result<AnyJob, Error>,
    ) {
        assert!(!self.slots.contains_key(&run), "{run:?} is started twice");
        let first = cx.effects.len();
        let created = create(self, cx);
        let created = confinement
            .as_mut()
            .map_or(Ok(()), |confinement| confinement.check(cx, first))
            .map_err(Error::new)
            .and(created);
        self.routes.on_effects(run, &cx.effects[first..]);
        match created {
            Ok(job) => {
                let is_operation = matches!(job, AnyJob::Operation(_));
                let abandon_at = is_operation.then(|| cx.now.monotonic.after_ms(OPERATION_TIMEOUT_MS));
                self.slots.insert(
                    run,
                    Slot {
                        job,
                        confinement,
                        unit,
                        deadline: None,
                        abandon_at,
                        ending: None,
                        has_failed: false,
                    },
                );
                self.deliver(cx, run, Input::Start);
            }
            Err(error) => {
                self.routes.close(cx, run);
                self.reports.push_back(Report::State(run, failed(&error)));
            }
        }
    }

    fn deliver(&mut self, cx: &mut Cx<'_>, run: Run, mut input: Input) {
        let Some(slot) = self.slots.get_mut(&run) else { return };
        if let Some(Err(reason)) =
            slot.confinement.as_mut().map(|confinement| confinement.filter(cx, &mut input))
        {
            return self.deny(cx, run, &reason);
        }
        let first = cx.effects.len();
        let result = slot.job.get_mut().handle(cx, &mut Outbox { run, reports: &mut self.reports }, input);
        self.routes.on_effects(run, &cx.effects[first..]);
        if let Some(Err(reason)) = slot.confinement.as_mut().map(|confinement| confinement.check(cx, first)) {
            return self.deny(cx, run, &reason);
        }
        if let Err(error) = result {
            return self.fail(cx, run, &error);
        }
        if slot.job.get().has_ended() {
            return self.end(cx, run);
        }
        if slot.abandon_at.is_some_and(|at| at <= cx.now.monotonic) {
            cx.observe(about(Event::warn("abandoned a run that did not end in time"), &slot.unit));
            slot.ending.get_or_insert_with(|| State::Failed("The operation timed out".into()));
            return self.end(cx, run);
        }
        let deadline = earliest([slot.job.get().next_deadline(), slot.abandon_at]);
        let previous = std::mem::replace(&mut slot.deadline, deadline);
        if previous != deadline {
            previous.inspect(|at| _ = self.deadlines.remove(&(*at, run)));
            self.deadlines.extend(deadline.map(|at| (at, run)));
        }
    }

    /// Ends a run without a last flush or commit, which would need the same permissions.
    fn deny(&mut self, cx: &mut Cx<'_>, run: Run, reason: &str) {
        let slot = self.slots.get_mut(&run).expect("it was just running");
        slot.ending.get_or_insert_with(|| {
            State::Failed(format!("org.apache.kafka.common.errors.AuthorizationException: {reason}"))
        });
        self.end(cx, run);
    }

    fn fail(&mut self, cx: &mut Cx<'_>, run: Run, error: &Error) {
        let Some(slot) = self.slots.get_mut(&run) else { return };
        if slot.ending.is_some() {
            let event = about(Event::warn("a run failed while stopping"), &slot.unit);
            cx.observe(event.with("reason", error.message.as_str()));
        }
        if std::mem::replace(&mut slot.has_failed, true) {
            return self.end(cx, run);
        }
        let state = if matches!(slot.job, AnyJob::Operation(_)) {
            State::Failed(error.to_string())
        } else {
            failed(error)
        };
        self.stop(cx, run, state);
    }

    /// The first reason for a stop is the one that is reported.
    fn stop(&mut self, cx: &mut Cx<'_>, run: Run, ending: State) {
        let Some(slot) = self.slots.get_mut(&run) else { return };
        let (now, timeout_ms) = (cx.now.monotonic, self.settings.stop_timeout_ms);
        if slot.ending.is_none() || ending != State::Stopped {
            slot.job
                .get_mut()
                .stop(Stop { flush_until: now.after_ms(timeout_ms / 2), has_failed: slot.has_failed });
        }
        slot.ending.get_or_insert(ending);
        slot.abandon_at = earliest([slot.abandon_at, Some(now.after_ms(timeout_ms))]);
        self.deliver(cx, run, Input::Wake);
    }

    fn end(&mut self, cx: &mut Cx<'_>, run: Run) {
        let Some(slot) = self.slots.remove(&run) else { return };
        slot.deadline.inspect(|at| _ = self.deadlines.remove(&(*at, run)));
        self.routes.close(cx, run);
        self.reports.push_back(match (slot.job, slot.ending) {
            (AnyJob::Operation(operation), None) => Report::Done(run, Ok(operation.into_offsets())),
            (AnyJob::Operation(_), Some(State::Failed(reason))) => Report::Done(run, Err((500, reason))),
            (AnyJob::Operation(_), Some(_)) => {
                Report::Done(run, Err((500, "The operation was cancelled".into())))
            }
            (_, ending) => Report::State(run, ending.unwrap_or(State::Stopped)),
        });
    }
}

fn run_of(order: &Order) -> Run {
    match order {
        Order::StartConnector { run, .. }
        | Order::StartTask { run, .. }
        | Order::Pause(run, _)
        | Order::Proceed(run)
        | Order::Stop(run)
        | Order::Fence { run, .. }
        | Order::ReadOffsets { run, .. }
        | Order::AlterOffsets { run, .. } => *run,
    }
}

/// As in Kafka, the trace of a failure begins with the name of the exception.
fn failed(error: &Error) -> State {
    State::Failed(format!("{}: {}", error.class, error.message))
}

fn about(event: Event, unit: &Unit) -> Event {
    match unit {
        Unit::Connector(name) => event.with("connector", name.clone()),
        Unit::Task(id) => event.with("connector", id.connector.clone()).with("task", id.task),
    }
}
