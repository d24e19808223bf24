//! One piece of work of the [`Engine`](crate::Engine), from its first request to its result.

use std::fmt;

use klamm_client::admin::AdminError;
use klamm_common::types::Offset;
use klamm_service::state_topic::{ClusterAccess, SetupError, TopicSetup, TopicSpec};
use klamm_service::{Cx, Event, Input, Timestamp, earliest, isolate};
use klamm_wire::Str;

use crate::config::Config;
use crate::flaw::Flaw;
use crate::journal::{Header, Journal, Limits, Receipt, Record, Target, Throttle, Ticket};
use crate::model::Model;
use crate::monitor::{Rates, Survey, SurveyError};
use crate::order::{Order, cordons, journal_topic};
use crate::planner::{Plan, PlanError, plan};

/// The moves in one record.
const MOVES_PER_RECORD: usize = 400;
/// The wait until a topic that was just created is looked for again.
const RETRY_MS: i64 = 100;

/// What a job does.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub enum Work {
    /// Describes the cluster.
    Describe,
    /// Describes the cluster, and updates the rates.
    Sample,
    /// Makes a plan, and submits it if the order says so.
    Plan(Box<Order>),
    /// Submits a plan without moves, if an earlier one has left throttles on brokers that are back.
    RemoveThrottles,
    /// Reads the topic of plans to its end.
    Sync,
    /// Tells the running plan to stop, if there is one.
    Stop,
    /// Changes the limits on the concurrency of the running plan.
    Limit(Limits),
}

/// The result of a job.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct Report {
    /// The cluster, if the job has described it.
    pub model: Model,
    /// The plan, if the job has made one.
    pub plan: Plan,
    /// The id of the [`Execution`](crate::Execution) that the job has started or changed.
    pub execution: Option<Str>,
}

/// Why a job has failed.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum JobError {
    /// There is no plan for the order. Nothing has moved.
    Plan(PlanError),
    /// Another plan is running, or has run in the meantime.
    Busy,
    /// The cluster did not respond in time.
    TimedOut(String),
    /// The cluster has rejected a request.
    Kafka(String),
}

impl fmt::Display for JobError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Plan(error) => error.fmt(f),
            Self::Busy => f.write_str("another plan is being executed"),
            Self::TimedOut(why) | Self::Kafka(why) => f.write_str(why),
        }
    }
}

impl std::error::Error for JobError {}

#[derive(Clone, Debug)]
enum Phase {
    /// Until this time.
    Waiting(Timestamp),
    Syncing(Ticket),
    /// Until the plan that the order replaces has ended.
    Stopping,
    Surveying(Box<Survey>),
    Creating(Box<TopicSetup>),
    Created(Result<(), SetupError>),
    Writing(u64),
}

/// What a job shares with the others.
pub(crate) struct Shared<'a> {
    pub(crate) config: &'a Config,
    pub(crate) journal: &'a mut Journal,
    pub(crate) rates: &'a mut Rates,
}

type Progress = Result<Option<Report>, JobError>;

#[derive(Clone, Debug)]
pub(crate) struct Job {
    id: Str,
    work: Work,
    phase: Phase,
    /// For the phases that wait for the topic of plans.
    deadline: Timestamp,
    /// The end of that topic before the cluster was described.
    seen: Offset,
    has_created: bool,
    report: Report,
}

impl Job {
    pub(crate) fn new(now: Timestamp, config: &Config, id: Str, work: Work) -> Self {
        let deadline = now.after_ms(config.timeout_ms.into());
        Self {
            id,
            work,
            phase: Phase::Waiting(now),
            deadline,
            seen: 0,
            has_created: false,
            report: Report::default(),
        }
    }

    pub(crate) fn drive(&mut self, cx: &mut Cx<'_, ()>, input: &mut Input<()>) {
        match &mut self.phase {
            Phase::Surveying(survey) => survey.calls.drive(cx, input),
            Phase::Creating(setup) => {
                if let Some(result) = setup.drive(cx, input) {
                    self.enter(cx, Phase::Created(result.map(drop)));
                }
            }
            _ => {}
        }
    }

    pub(crate) fn next_deadline(&self) -> Option<Timestamp> {
        match &self.phase {
            Phase::Surveying(survey) => survey.calls.next_deadline(),
            Phase::Creating(setup) => setup.next_deadline(),
            Phase::Created(_) => Some(Timestamp::default()),
            Phase::Waiting(at) => earliest([Some(*at), Some(self.deadline)]),
            _ => Some(self.deadline),
        }
    }

    /// Continues after an input. After a result, the job has no client.
    pub(crate) fn advance(
        &mut self,
        cx: &mut Cx<'_, ()>,
        shared: &mut Shared<'_>,
    ) -> Option<Result<Report, JobError>> {
        let result = self.step(cx, shared).transpose()?;
        self.enter(cx, Phase::Stopping);
        Some(result)
    }

    fn enter(&mut self, cx: &mut Cx<'_, ()>, phase: Phase) {
        match std::mem::replace(&mut self.phase, phase) {
            Phase::Surveying(survey) => survey.calls.close(cx),
            Phase::Creating(setup) => setup.close(cx),
            _ => {}
        }
    }

    fn order(&self) -> Option<&Order> {
        if let Work::Plan(order) = &self.work { Some(order) } else { None }
    }

    fn step(&mut self, cx: &mut Cx<'_, ()>, shared: &mut Shared<'_>) -> Progress {
        let (now, topic) = (cx.now.monotonic, &shared.config.topic);
        match &mut self.phase {
            Phase::Surveying(survey) => {
                let Some((mut model, offsets)) =
                    survey.poll(cx, &shared.config.capacities).map_err(survey_error)?
                else {
                    return Ok(None);
                };
                offsets.into_iter().for_each(|offsets| shared.rates.add(&model, offsets));
                shared.rates.apply(&mut model);
                self.report.model = model;
                return self.on_surveyed(cx, shared);
            }
            Phase::Creating(_) => {}
            Phase::Created(result) => {
                result.clone().map_err(|error| creation_error(error, topic))?;
                (self.has_created, self.deadline) = (true, now.after_ms(shared.config.timeout_ms.into()));
                self.enter(cx, Phase::Waiting(now));
            }
            Phase::Writing(sequence) => match shared.journal.receipt(*sequence) {
                Some(Receipt::Rejected) if self.order().is_some() => return Err(JobError::Busy),
                Some(Receipt::Rejected) => return Ok(Some(Report::default())),
                Some(Receipt::Accepted) => return Ok(Some(std::mem::take(&mut self.report))),
                Some(Receipt::Failed(why)) => return Err(JobError::Kafka(why.clone())),
                None if self.deadline <= now => {
                    return Err(JobError::TimedOut(format!(
                        "a write to {topic} was not confirmed; it may still take effect"
                    )));
                }
                None => {}
            },
            Phase::Syncing(ticket) if shared.journal.is_synced(*ticket) => {
                shared.journal.check().map_err(JobError::Kafka)?;
                return self.on_synced(cx, shared);
            }
            Phase::Stopping if shared.journal.state.running().is_none() => return self.on_synced(cx, shared),
            Phase::Stopping if self.deadline <= now => return Err(JobError::Busy),
            _ if self.deadline <= now => {
                return Err(JobError::TimedOut(format!("timed out reading the topic {topic}")));
            }
            Phase::Waiting(at) if *at <= now => self.begin(cx, shared),
            _ => {}
        }
        Ok(None)
    }

    fn begin(&mut self, cx: &mut Cx<'_, ()>, shared: &mut Shared<'_>) {
        match &self.work {
            Work::Describe | Work::Sample => self.survey(cx, shared.config),
            Work::Plan(order) if !order.executes => self.survey(cx, shared.config),
            _ => self.phase = Phase::Syncing(shared.journal.sync(cx)),
        }
    }

    fn survey(&mut self, cx: &mut Cx<'_, ()>, config: &Config) {
        let topics = self
            .order()
            .iter()
            .flat_map(|it| &it.replication_factors)
            .map(|(topics, _)| topics.clone())
            .collect();
        let survey = Survey::start(cx, config.timeout_ms, topics, matches!(self.work, Work::Sample));
        self.phase = Phase::Surveying(Box::new(survey));
    }

    fn on_synced(&mut self, cx: &mut Cx<'_, ()>, shared: &mut Shared<'_>) -> Progress {
        let running = shared.journal.state.running().map(|plan| plan.id.clone());
        match (&self.work, running) {
            (Work::Plan(_), None) if self.has_created && !shared.journal.is_loaded() => {
                self.phase = Phase::Waiting(cx.now.monotonic.after_ms(RETRY_MS));
            }
            (Work::Plan(_) | Work::RemoveThrottles, None) => {
                self.seen = shared.journal.state.end;
                self.survey(cx, shared.config);
            }
            (Work::Plan(order), Some(id)) if order.stops_running_plan => {
                shared.journal.write(cx, &id, Record::Stop);
                let patience_ms = 2 * i64::from(shared.config.lease_ms) + i64::from(shared.config.timeout_ms);
                (self.phase, self.deadline) = (Phase::Stopping, cx.now.monotonic.after_ms(patience_ms));
            }
            (Work::Plan(_), Some(_)) => return Err(JobError::Busy),
            (Work::Stop, Some(id)) => self.write(cx, shared, id, Record::Stop),
            (Work::Limit(limits), Some(id)) => self.write(cx, shared, id, Record::Limit { limits: *limits }),
            _ => return Ok(Some(Report::default())),
        }
        Ok(None)
    }

    fn write(&mut self, cx: &mut Cx<'_, ()>, shared: &mut Shared<'_>, plan: Str, record: Record) {
        let sequence = shared.journal.write(cx, &plan, record);
        self.enter(cx, Phase::Writing(sequence));
        self.deadline = cx.now.monotonic.after_ms(2 * i64::from(shared.config.timeout_ms));
        self.report.execution = Some(plan);
    }

    fn on_surveyed(&mut self, cx: &mut Cx<'_, ()>, shared: &mut Shared<'_>) -> Progress {
        let (model, topic) = (&self.report.model, &shared.config.topic);
        let left = shared.journal.state.plans.back().map(|plan| plan.throttles.clone()).unwrap_or_default();
        let is_removable = |it: &Throttle| match it.target {
            Target::Broker(id) => model.broker(id).is_some_and(|broker| broker.is_online),
            Target::Topic(_) => true,
        };
        let has_leftovers = left.iter().any(is_removable);
        let (order, cordons) = match &self.work {
            Work::Plan(_) if self.has_created && !model.partitions.iter().any(|it| it.topic == *topic) => {
                self.enter(cx, Phase::Waiting(cx.now.monotonic.after_ms(RETRY_MS)));
                return Ok(None);
            }
            Work::Plan(order) => {
                let mut request = order.resolve(model, topic).map_err(JobError::Plan)?;
                request
                    .goals
                    .retain(|goal| !(goal.is_about_racks() && Flaw::RacksIgnored.is_on(shared.config.flaw)));
                let planned = isolate(|| plan(model, &request))
                    .unwrap_or_else(|panic| Err(PlanError::Invalid(panic.to_string())));
                self.report.plan = planned.map_err(JobError::Plan)?;
                order.sort(model, &mut self.report.plan.moves);
                let cordons = cordons(model, &request);
                if !order.executes
                    || (self.report.plan.moves.is_empty() && cordons.is_empty() && !has_leftovers)
                {
                    return Ok(Some(std::mem::take(&mut self.report)));
                }
                if !shared.journal.is_loaded() {
                    // The plan is made again afterwards, so that it counts the replicas of this topic.
                    let (access, spec) =
                        (ClusterAccess::own(cx), TopicSpec::new(journal_topic(model, &request, topic)));
                    let setup = TopicSetup::new(cx, &access, shared.config.timeout_ms, vec![spec]);
                    self.enter(cx, Phase::Creating(Box::new(setup)));
                    return Ok(None);
                }
                (Order::clone(order), cordons)
            }
            Work::RemoveThrottles if has_leftovers => {
                (Order::new(shared.config, "remove throttles"), Vec::new())
            }
            _ => return Ok(Some(std::mem::take(&mut self.report))),
        };
        let Order { description, origin: request, client, limits, .. } = order;
        let header = Header {
            description,
            request,
            client,
            time_ms: cx.now.wall_ms,
            limits,
            cordons,
            throttles: left,
        };
        self.submit(cx, shared, header);
        Ok(None)
    }

    fn submit(&mut self, cx: &mut Cx<'_, ()>, shared: &mut Shared<'_>, header: Header) {
        let moves = &self.report.plan.moves;
        for (index, chunk) in moves.chunks(MOVES_PER_RECORD).enumerate() {
            shared.journal.write(
                cx,
                &self.id,
                Record::Moves { first: index * MOVES_PER_RECORD, moves: chunk.to_vec() },
            );
        }
        let event = Event::info("submitting a plan").with("plan", self.id.clone()).with("moves", moves.len());
        cx.observe(
            event.with("description", header.description.clone()).with("client", header.client.clone()),
        );
        self.write(
            cx,
            shared,
            self.id.clone(),
            Record::Submit { seen: self.seen, moves: moves.len(), header },
        );
    }
}

fn admin_error(what: &str, error: AdminError) -> JobError {
    match error {
        AdminError::TimedOut(_) => JobError::TimedOut(format!("{what}: {error}")),
        _ => JobError::Kafka(format!("{what}: {error}")),
    }
}

fn survey_error(error: SurveyError) -> JobError {
    match error {
        SurveyError::Admin(error) => admin_error("cannot describe the cluster", error),
        SurveyError::Authentication(error) => JobError::Kafka(format!("authentication failed: {error}")),
    }
}

fn creation_error(error: SetupError, topic: &Str) -> JobError {
    match error {
        SetupError::Cluster(error) => admin_error(&format!("cannot create the topic {topic}"), error),
        error => JobError::Kafka(error.to_string()),
    }
}
