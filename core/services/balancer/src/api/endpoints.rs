//! Turns a request into what it asks for.

use std::collections::BTreeSet;

use klamm_common::types::BrokerId;
use klamm_java::Regex;
use klamm_service::http::{Method, StatusCode};
use klamm_service::routes::{RouteEntry, RouteError, RouteTable};
use klamm_wire::Str;
use serde_json::Value;

use super::access::Role;
use super::error::Error;
use super::parameters::Parameters;
use crate::config::{Config, at_least, flag, throttle};
use crate::flaw::Flaw;
use crate::healing::AnomalyKind;
use crate::journal::Limits;
use crate::order::{Order, Strategy};
use crate::planner::{Goal, Scope};

/// The name of an endpoint, and the role that it needs.
struct Endpoint(&'static str, Role);

impl RouteEntry for Endpoint {
    fn method(&self) -> &'static str {
        if self.1 == Role::Admin { "POST" } else { "GET" }
    }

    fn path(&self) -> &'static str {
        self.0
    }

    fn answers_head(&self) -> bool {
        false
    }
}

const ENDPOINTS: &[Endpoint] = &[
    Endpoint("kafka_cluster_state", Role::Viewer),
    Endpoint("user_tasks", Role::Viewer),
    Endpoint("state", Role::User),
    Endpoint("load", Role::User),
    Endpoint("partition_load", Role::User),
    Endpoint("proposals", Role::User),
    Endpoint("rebalance", Role::Admin),
    Endpoint("add_broker", Role::Admin),
    Endpoint("remove_broker", Role::Admin),
    Endpoint("demote_broker", Role::Admin),
    Endpoint("remove_disks", Role::Admin),
    Endpoint("fix_offline_replicas", Role::Admin),
    Endpoint("topic_configuration", Role::Admin),
    Endpoint("stop_proposal_execution", Role::Admin),
    Endpoint("pause_sampling", Role::Admin),
    Endpoint("resume_sampling", Role::Admin),
    Endpoint("admin", Role::Admin),
];
const SUBSTATES: [&str; 4] = ["monitor", "executor", "analyzer", "anomaly_detector"];
/// The most patterns in the body of `topic_configuration`.
const PATTERNS_MAX: usize = 100;
const REASON_CHARS_MAX: usize = 500;

#[derive(Clone, Debug)]
pub(super) enum Question {
    Plan(Box<Order>),
    State { substates: BTreeSet<String>, entries: usize },
    UserTasks(TaskFilter),
    Load,
    PartitionLoad { topic: Option<Regex>, resource: String, entries: usize },
    ClusterState { topic: Option<Regex> },
    Stop,
    Sampling { is_paused: bool },
    Admin { limits: Option<Limits>, healing: Vec<(AnomalyKind, bool)> },
}

/// Empty sets select everything.
#[derive(Clone, Debug)]
pub(super) struct TaskFilter {
    pub(super) ids: BTreeSet<String>,
    pub(super) clients: BTreeSet<String>,
    pub(super) endpoints: BTreeSet<String>,
    pub(super) statuses: BTreeSet<String>,
    pub(super) entries: usize,
    pub(super) has_responses: bool,
}

/// The method and the name of each endpoint.
pub fn routes() -> impl Iterator<Item = (&'static str, &'static str)> {
    ENDPOINTS.iter().map(|endpoint| (endpoint.method(), endpoint.path()))
}

/// The name of each endpoint, for the simulator.
pub fn endpoints() -> impl Iterator<Item = &'static str> {
    ENDPOINTS.iter().map(Endpoint::path)
}

/// The name of the endpoint, and the role that it needs.
pub(super) fn find(config: &Config, method: &Method, path: &str) -> Result<(&'static str, Role), Error> {
    let name =
        path.strip_prefix(&config.url_prefix).and_then(|rest| rest.strip_prefix('/')).unwrap_or_default();
    let name = name.trim_end_matches('/');
    match RouteTable::new(ENDPOINTS).ignoring_case().find(method.as_str(), &[name]) {
        Ok(&Endpoint(name, role)) => Ok((name, role)),
        Err(RouteError::MethodNotAllowed(allowed)) => {
            let message = format!("{} takes {} requests", name.to_ascii_lowercase(), allowed.join(", "));
            Err(Error::new(StatusCode::METHOD_NOT_ALLOWED, message))
        }
        Err(RouteError::NotFound) => {
            let known: Vec<_> = ENDPOINTS.iter().map(Endpoint::path).collect();
            let message = format!("unknown endpoint; {}/ has {}", config.url_prefix, known.join(", "));
            Err(Error::new(StatusCode::NOT_FOUND, message))
        }
    }
}

/// `limits` are those of the running plan, or else the defaults.
pub(super) fn parse(
    config: &Config,
    limits: Limits,
    name: &str,
    from: &mut Parameters,
    body: &[u8],
) -> Result<Question, Error> {
    let reason = from.text("reason");
    let entries = |from: &mut Parameters, default| {
        from.parsed("entries", |text| at_least(0, text)).map(|it| it.map_or(default, |count| count as usize))
    };
    Ok(match name {
        "state" => Question::State { substates: substates(from)?, entries: entries(from, 1_000)? },
        "user_tasks" => Question::UserTasks(TaskFilter {
            ids: from.words("user_task_ids"),
            clients: from.words("client_ids"),
            endpoints: from.words("endpoints"),
            statuses: from.words("types"),
            entries: entries(from, usize::MAX)?,
            has_responses: from.flag("fetch_completed_task")?,
        }),
        "load" => Question::Load,
        "partition_load" => {
            let resource = from.parsed("resource", |text| match text.to_ascii_lowercase() {
                name if ["disk", "cpu", "nw_in", "nw_out", "networkinbound", "networkoutbound"]
                    .contains(&&*name) =>
                {
                    Ok(name)
                }
                _ => Err("expected DISK, NW_IN, NW_OUT or CPU".into()),
            })?;
            let (topic, entries) = (from.pattern("topic")?, entries(from, usize::MAX)?);
            Question::PartitionLoad { topic, resource: resource.unwrap_or_default(), entries }
        }
        "kafka_cluster_state" => Question::ClusterState { topic: from.pattern("topic")? },
        "stop_proposal_execution" => Question::Stop,
        "pause_sampling" | "resume_sampling" => Question::Sampling { is_paused: name == "pause_sampling" },
        "admin" => {
            let new = concurrency(limits, from)?;
            Question::Admin { limits: (new != limits).then_some(new), healing: healing(from)? }
        }
        _ => Question::Plan(Box::new(order(config, name, reason, from, body)?)),
    })
}

fn substates(from: &mut Parameters) -> Result<BTreeSet<String>, Error> {
    let names = from.words("substates");
    match names.iter().find(|name| !SUBSTATES.contains(&name.as_str())) {
        Some(name) => {
            Err(Error::invalid(format!("{name:?} is not one of the substates {}", SUBSTATES.join(", "))))
        }
        None if names.is_empty() => Ok(SUBSTATES.map(String::from).into()),
        None => Ok(names),
    }
}

fn healing(from: &mut Parameters) -> Result<Vec<(AnomalyKind, bool)>, Error> {
    let mut switches = Vec::new();
    for (parameter, is_enabled) in [("enable_self_healing_for", true), ("disable_self_healing_for", false)] {
        for name in from.words(parameter) {
            let kind = AnomalyKind::ALL.into_iter().find(|kind| kind.name().eq_ignore_ascii_case(&name));
            let unknown = || {
                Error::invalid(format!(
                    "invalid {parameter}: expected broker_failure, disk_failure or goal_violation"
                ))
            };
            switches.push((kind.ok_or_else(unknown)?, is_enabled));
        }
    }
    Ok(switches)
}

fn concurrency(mut limits: Limits, from: &mut Parameters) -> Result<Limits, Error> {
    for (name, target) in [
        ("concurrent_partition_movements_per_broker", &mut limits.replica_moves_per_broker),
        ("concurrent_intra_broker_partition_movements", &mut limits.disk_moves_per_broker),
        ("concurrent_leader_movements", &mut limits.leader_moves),
        ("max_partition_movements_in_cluster", &mut limits.moves),
    ] {
        *target = from.parsed(name, |text| at_least(1, text))?.unwrap_or(*target);
    }
    Ok(limits)
}

fn order(
    config: &Config,
    name: &str,
    reason: Option<String>,
    from: &mut Parameters,
    body: &[u8],
) -> Result<Order, Error> {
    let reason = reason.map(|text| format!(": {}", text.chars().take(REASON_CHARS_MAX).collect::<String>()));
    let mut order = Order::new(config, format!("{name}{}", reason.unwrap_or_default()));
    if name != "proposals" {
        order.executes = !from.parsed("dryrun", flag)?.unwrap_or(true);
        order.stops_running_plan = from.flag("stop_ongoing_execution")?;
        order.limits = concurrency(order.limits, from)?;
        order.limits.throttle = from.parsed("replication_throttle", throttle)?.or(order.limits.throttle);
        order.strategies =
            from.parsed("replica_movement_strategies", Strategy::parse_list)?.unwrap_or(order.strategies);
    }
    order.excluded_topics.extend(from.pattern("excluded_topics")?);
    order.destinations = from.brokers("destination_broker_ids")?;
    if Flaw::LimitsIgnored.is_on(config.flaw) {
        order.limits = config.limits;
    }
    order.destinations.retain(|_| !Flaw::DestinationsIgnored.is_on(config.flaw));
    let is_about_disks = from.flag("rebalance_disk")? || name == "remove_disks";
    order.request.goals = goals(config, from, is_about_disks)?;
    let request = &mut order.request;
    match name {
        "add_broker" => request.fill = brokers(from)?,
        "remove_broker" => (request.scope, request.drain) = (Scope::Required, brokers(from)?),
        "demote_broker" => (request.scope, request.demote) = (Scope::Leaders, brokers(from)?),
        "remove_disks" => (request.scope, request.drain_disks) = (Scope::Disks, disks(from)?),
        "fix_offline_replicas" => {
            (request.scope, request.skips_leaderless) = (Scope::Required, true);
            (request.replaces_dead_brokers, request.replaces_failed_disks) = (true, true);
        }
        "topic_configuration" => {
            request.scope = Scope::Required;
            if from.flag("skip_rack_awareness_check")? {
                let strict = request.goals.iter_mut().filter(|goal| **goal == Goal::RackAware);
                strict.for_each(|goal| *goal = Goal::RackAwareDistribution);
            }
            order.replication_factors = factors(from, body)?;
        }
        _ if is_about_disks => request.scope = Scope::Disks,
        _ => {}
    }
    Ok(order)
}

fn goals(config: &Config, from: &mut Parameters, is_about_disks: bool) -> Result<Vec<Goal>, Error> {
    let skips_check = from.flag("skip_hard_goal_check")? || is_about_disks;
    let Some(goals) = from.parsed("goals", Goal::parse_list)? else {
        return Ok(if is_about_disks { Goal::WITHIN_BROKERS.to_vec() } else { config.goals.clone() });
    };
    let is_given =
        |goal: &Goal| goals.iter().any(|it| it == goal || (it.is_about_racks() && goal.is_about_racks()));
    let missing = config.required_goals.iter().filter(|goal| !is_given(goal) && !goal.is_ignored());
    let missing: Vec<_> = missing.map(|goal| goal.name()).collect();
    if missing.is_empty() || skips_check || goals == [Goal::PreferredLeaderElection] {
        return Ok(goals);
    }
    Err(Error::invalid(format!(
        "the hard goals {} are missing; add them, or set skip_hard_goal_check=true",
        missing.join(", ")
    )))
}

fn brokers(from: &mut Parameters) -> Result<BTreeSet<BrokerId>, Error> {
    Some(from.brokers("brokerid")?)
        .filter(|ids| !ids.is_empty())
        .ok_or_else(|| Error::invalid("brokerid is required"))
}

fn disks(from: &mut Parameters) -> Result<BTreeSet<(BrokerId, Str)>, Error> {
    let disk =
        |text: &str| text.trim().split_once('-').and_then(|(id, path)| Some((id.parse().ok()?, path.into())));
    let disks = from.text("brokerid_and_logdirs").and_then(|list| list.split(',').map(disk).collect());
    disks.ok_or_else(|| Error::invalid("brokerid_and_logdirs is required, in the form 1-/data/a,2-/data/b"))
}

/// From the parameters, or from a body like `{"replication_factor": {"topic_by_replication_factor": {"3": "orders.*"}}}`.
fn factors(from: &mut Parameters, body: &[u8]) -> Result<Vec<(Regex, usize)>, Error> {
    let given = (from.pattern("topic")?, from.parsed("replication_factor", |text| at_least(1, text))?);
    let body: Value = serde_json::from_slice(body).unwrap_or_default();
    let entry = |(factor, pattern): (&String, &Value)| {
        let pattern = Regex::new(pattern.as_str().ok_or("expected a pattern of topic names")?)
            .map_err(|it| it.to_string())?;
        Ok::<_, String>((pattern, at_least(1, factor)? as usize))
    };
    match (given, body["replication_factor"]["topic_by_replication_factor"].as_object()) {
        ((Some(topic), Some(factor)), None) => Ok(vec![(topic, factor as usize)]),
        ((None, None), Some(entries)) if (1..=PATTERNS_MAX).contains(&entries.len()) => entries
            .iter()
            .map(entry)
            .collect::<Result<_, _>>()
            .map_err(|why| Error::invalid(format!("invalid body: {why}"))),
        _ => Err(Error::invalid(
            "give either topic and replication_factor, or a JSON body with topic_by_replication_factor",
        )),
    }
}
