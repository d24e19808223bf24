//! The balancer's periodic work: sampling, detection of anomalies, self-healing, and removal of throttles that were left.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use klamm_common::types::BrokerId;
use klamm_service::{Cx, Event, Timestamp, earliest};

use crate::config::Config;
use crate::engine::{Engine, JobId};
use crate::job::{JobError, Report, Work};
use crate::model::Model;
use crate::order::Order;
use crate::planner::{Goal, Scope, violated_goals};

/// The anomalies that are remembered.
const RECENT_MAX: usize = 30;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum AnomalyKind {
    BrokerFailure,
    DiskFailure,
    GoalViolation,
}

impl AnomalyKind {
    pub(crate) const ALL: [Self; 3] = [Self::BrokerFailure, Self::DiskFailure, Self::GoalViolation];

    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::BrokerFailure => "BROKER_FAILURE",
            Self::DiskFailure => "DISK_FAILURE",
            Self::GoalViolation => "GOAL_VIOLATION",
        }
    }

    pub(crate) fn is_healed(self, config: &Config) -> bool {
        match self {
            Self::BrokerFailure => config.healing.broker_failure,
            Self::DiskFailure => config.healing.disk_failure,
            Self::GoalViolation => config.healing.goal_violation,
        }
    }

    pub(crate) fn set_healed(self, config: &mut Config, is_healed: bool) {
        match self {
            Self::BrokerFailure => config.healing.broker_failure = is_healed,
            Self::DiskFailure => config.healing.disk_failure = is_healed,
            Self::GoalViolation => config.healing.goal_violation = is_healed,
        }
    }
}

#[derive(Clone, Debug)]
pub(crate) struct Anomaly {
    pub(crate) kind: AnomalyKind,
    pub(crate) description: String,
    pub(crate) detected_ms: i64,
    /// Cruise Control's word for what was done about it.
    pub(crate) status: &'static str,
}

/// A job that is repeated.
#[derive(Clone, Debug, Default)]
struct Periodic {
    job: Option<JobId>,
    next_at: Timestamp,
}

impl Periodic {
    /// Starts the job when it is due and wanted, and returns its result when it has ended.
    fn poll(
        &mut self,
        cx: &mut Cx<'_, ()>,
        engine: &mut Engine,
        work: Option<Work>,
        interval_ms: u32,
    ) -> Option<Report> {
        let Some(job) = &self.job else {
            self.job = work.filter(|_| self.next_at <= cx.now.monotonic).map(|work| engine.begin(cx, work));
            return None;
        };
        let result = engine.take(job)?;
        (self.job, self.next_at) = (None, cx.now.monotonic.after_ms(interval_ms.into()));
        result
            .inspect_err(|error| {
                cx.observe(Event::warn("a periodic check has failed").with("reason", error.to_string()))
            })
            .ok()
    }

    fn next_deadline(&self, is_wanted: bool) -> Option<Timestamp> {
        (is_wanted && self.job.is_none()).then_some(self.next_at)
    }
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Healer {
    /// Whether it samples and detects at all.
    pub(crate) is_active: bool,
    pub(crate) is_sampling_paused: bool,
    /// The newest last.
    pub(crate) recent: VecDeque<Anomaly>,
    pub(crate) fixes_started: u64,
    sampling: Periodic,
    detection: Periodic,
    cleaning: Periodic,
    /// Since when this instance has seen each broker with replicas down.
    down_since: BTreeMap<BrokerId, Timestamp>,
    fix: Option<(JobId, AnomalyKind)>,
    /// Tried last, so that an anomaly that cannot be fixed does not hold up the others.
    unfixable: Option<AnomalyKind>,
}

impl Healer {
    pub(crate) fn new(config: &Config) -> Self {
        Self { is_active: config.samples_from_start, ..Self::default() }
    }

    fn wanted(&self, engine: &Engine) -> [bool; 3] {
        let has_leftovers = engine
            .executions()
            .next_back()
            .is_some_and(|it| it.ended_ms.is_some() && !it.throttles.is_empty());
        [self.is_active && !self.is_sampling_paused, self.is_active, has_leftovers]
    }

    pub(crate) fn next_deadline(&self, engine: &Engine) -> Option<Timestamp> {
        let all = [&self.sampling, &self.detection, &self.cleaning].into_iter().zip(self.wanted(engine));
        earliest(all.map(|(periodic, is_wanted)| periodic.next_deadline(is_wanted)))
    }

    pub(crate) fn advance(&mut self, cx: &mut Cx<'_, ()>, engine: &mut Engine) {
        let ([samples, detects, cleans], config) = (self.wanted(engine), &engine.config);
        let (sampling_ms, detection_ms, cleaning_ms) =
            (config.sampling_interval_ms, config.healing.interval_ms, config.timeout_ms);
        self.sampling.poll(cx, engine, samples.then_some(Work::Sample), sampling_ms);
        self.cleaning.poll(cx, engine, cleans.then_some(Work::RemoveThrottles), cleaning_ms);
        if let Some(report) = self.detection.poll(cx, engine, detects.then_some(Work::Describe), detection_ms)
        {
            self.detect(cx, engine, &report.model);
        }
        if let Some((result, kind)) =
            self.fix.as_ref().and_then(|(job, kind)| Some((engine.take(job)?, *kind)))
        {
            self.fix = None;
            self.on_fix(cx, kind, result);
        }
    }

    fn detect(&mut self, cx: &mut Cx<'_, ()>, engine: &mut Engine, model: &Model) {
        let (now, config) = (cx.now.monotonic, &engine.config);
        let failed =
            model.brokers.iter().zip(model.loads()).filter(|(it, load)| !it.is_online && load.replicas > 0);
        self.down_since =
            failed.map(|(it, _)| (it.id, self.down_since.get(&it.id).copied().unwrap_or(now))).collect();
        // A broker that restarts makes the others look overloaded, so goals count only while all brokers are up.
        let violation = self.down_since.is_empty().then(|| goal_violation(config, model)).flatten();
        let mut fixes = Vec::new();
        let found = [self.broker_failure(now, config, model), disk_failure(config, model), violation];
        for (kind, (description, order)) in
            AnomalyKind::ALL.into_iter().zip(found).filter_map(|(kind, it)| Some((kind, it?)))
        {
            let status = if kind.is_healed(config) { "CHECK_WITH_DELAY" } else { "IGNORED" };
            self.note(
                cx,
                Anomaly { kind, description: description.clone(), detected_ms: cx.now.wall_ms, status },
            );
            fixes.extend(order.filter(|_| kind.is_healed(config)).map(|order| (kind, description, order)));
        }
        let chosen = fixes.into_iter().min_by_key(|(kind, ..)| Some(*kind) == self.unfixable);
        if let Some((kind, description, mut order)) =
            chosen.filter(|_| self.fix.is_none() && engine.running().is_none())
        {
            (order.executes, order.request.skips_leaderless) = (true, true);
            (order.description, order.client) =
                (format!("self-healing: {description}").into(), "self-healing".into());
            self.fix = Some((engine.begin(cx, Work::Plan(Box::new(order))), kind));
        }
    }

    fn note(&mut self, cx: &mut Cx<'_, ()>, anomaly: Anomaly) {
        let last = self.recent.iter().rfind(|it| it.kind == anomaly.kind);
        if last.is_some_and(|it| it.description == anomaly.description && it.status != "FIX_STARTED") {
            return;
        }
        cx.observe(
            Event::warn("anomaly")
                .with("type", anomaly.kind.name())
                .with("description", anomaly.description.clone()),
        );
        if self.recent.len() == RECENT_MAX {
            self.recent.pop_front();
        }
        self.recent.push_back(anomaly);
    }

    fn on_fix(&mut self, cx: &mut Cx<'_, ()>, kind: AnomalyKind, result: Result<Report, JobError>) {
        let has_started = result.as_ref().is_ok_and(|report| report.execution.is_some());
        self.fixes_started += u64::from(has_started);
        self.unfixable = (!has_started).then_some(kind);
        if let Some(anomaly) = self.recent.iter_mut().rfind(|it| it.kind == kind) {
            anomaly.status = if has_started { "FIX_STARTED" } else { "FIX_FAILED_TO_START" };
        }
        if let Err(error) = result {
            cx.observe(
                Event::warn("self-healing has failed")
                    .with("type", kind.name())
                    .with("reason", error.to_string()),
            );
        }
    }

    fn broker_failure(
        &self,
        now: Timestamp,
        config: &Config,
        model: &Model,
    ) -> Option<(String, Option<Order>)> {
        let it = &config.healing;
        let down_for = |wait_ms: u32| -> BTreeSet<BrokerId> {
            self.down_since
                .iter()
                .filter(|(_, since)| since.after_ms(wait_ms.into()) <= now)
                .map(|(id, _)| *id)
                .collect()
        };
        let (reported, overdue) =
            (down_for(it.alert_after_ms.min(it.heal_after_ms)), down_for(it.heal_after_ms));
        let (count, all) = (self.down_since.len() as u64, model.brokers.len() as u64);
        let is_fixable =
            count <= it.failed_brokers_max.into() && count * 1_000 <= all * u64::from(it.failed_share_max);
        let remark = if is_fixable { "" } else { "; too many brokers have failed for self-healing" };
        let order = (is_fixable && !overdue.is_empty()).then(|| {
            let mut order = required(config);
            order.request.drain = overdue;
            order
        });
        (!reported.is_empty()).then(|| (format!("failed brokers: {}{remark}", joined(reported)), order))
    }
}

fn required(config: &Config) -> Order {
    let mut order = Order::new(config, "");
    order.request.scope = Scope::Required;
    order
}

fn disk_failure(config: &Config, model: &Model) -> Option<(String, Option<Order>)> {
    let offline =
        model.partitions.iter().flat_map(|partition| &partition.replicas).filter(|it| it.is_offline);
    let has_failed_disk =
        |id: &BrokerId| model.broker(*id).is_some_and(|it| it.disks.iter().any(|disk| disk.is_offline));
    let brokers: BTreeSet<_> = offline.map(|replica| replica.broker).filter(has_failed_disk).collect();
    let mut order = required(config);
    order.request.replaces_failed_disks = true;
    (!brokers.is_empty())
        .then(|| (format!("brokers with replicas on failed disks: {}", joined(brokers)), Some(order)))
}

/// If only hard goals are violated, the fix moves no more than they require.
fn goal_violation(config: &Config, model: &Model) -> Option<(String, Option<Order>)> {
    let mut order = required(config);
    let mut request = order.resolve(model, &config.topic).ok()?;
    request.goals.clone_from(&config.healing.goals);
    let violated = violated_goals(model, &request).ok().filter(|goals| !goals.is_empty())?;
    let missing: Vec<Goal> =
        request.goals.into_iter().filter(|goal| !order.request.goals.contains(goal)).collect();
    order.request.goals.extend(missing);
    if violated.iter().any(|goal| !goal.is_hard()) {
        order.request.scope = Scope::Cluster;
    }
    Some((format!("violated goals: {}", joined(violated)), Some(order)))
}

fn joined(items: impl IntoIterator<Item = impl ToString>) -> String {
    items.into_iter().map(|item| item.to_string()).collect::<Vec<_>>().join(", ")
}
