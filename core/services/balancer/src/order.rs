//! What a user asks for, and how that becomes a request for the planner and a plan for the executor.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use klamm_client::admin::NewTopic;
use klamm_common::types::BrokerId;
use klamm_java::Regex;
use klamm_wire::Str;

use crate::config::Config;
use crate::journal::{Cordon, Limits};
use crate::model::{Broker, Model, Move, MoveKind, Partition};
use crate::planner::{PlanError, Request, Scope};

/// The replication factor of the topic of plans, if there are enough brokers.
const JOURNAL_FACTOR: usize = 3;

/// A request for a plan, and perhaps for its execution.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Order {
    /// The request, without what the patterns below add to it.
    pub request: Request,
    /// Topics that move only if they must.
    pub excluded_topics: Vec<Regex>,
    /// New replication factors. Each pattern must match a topic, and other topics move only if they must.
    pub replication_factors: Vec<(Regex, usize)>,
    /// If there are any, only these brokers receive replicas.
    pub destinations: BTreeSet<BrokerId>,
    /// Whether the plan is executed. Otherwise it is a dry run.
    pub executes: bool,
    /// Whether a running plan is stopped first. Otherwise it makes the order fail.
    pub stops_running_plan: bool,
    /// Whether a broker that has replicas and is down, and is neither drained nor excluded, makes the order fail.
    pub requires_all_brokers: bool,
    /// The limits of the execution.
    pub limits: Limits,
    /// The order of the moves. Later strategies break the ties of earlier ones.
    pub strategies: Vec<Strategy>,
    /// What the plan is for.
    pub description: Str,
    /// The URL or command that asks for it.
    pub origin: Str,
    /// Who asks for it.
    pub client: Str,
}

/// One of Cruise Control's replica movement strategies.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Strategy {
    /// By topic and partition.
    Base,
    /// Small partitions first.
    SmallFirst,
    /// Large partitions first.
    LargeFirst,
    /// Under-replicated partitions last.
    UnderReplicatedLast,
    /// Partitions with offline replicas first, and among them those with the smallest ISR.
    OfflineFirst,
}

impl Strategy {
    /// Parses Cruise Control's class names, separated by commas.
    ///
    /// # Errors
    /// A name is unknown.
    pub fn parse_list(text: &str) -> Result<Vec<Self>, String> {
        let parse = |class: &str| match class.rsplit('.').next().unwrap_or(class) {
            "BaseReplicaMovementStrategy" => Ok(Self::Base),
            "PrioritizeSmallReplicaMovementStrategy" => Ok(Self::SmallFirst),
            "PrioritizeLargeReplicaMovementStrategy" => Ok(Self::LargeFirst),
            "PostponeUrpReplicaMovementStrategy" => Ok(Self::UnderReplicatedLast),
            "PrioritizeMinIsrWithOfflineReplicasStrategy"
            | "PrioritizeOneAboveMinIsrWithOfflineReplicasStrategy" => Ok(Self::OfflineFirst),
            _ => Err(format!("{class:?} is not a replica movement strategy")),
        };
        let strategies: Vec<_> = text
            .split(',')
            .map(str::trim)
            .filter(|it| !it.is_empty())
            .map(parse)
            .collect::<Result<_, _>>()?;
        if strategies.len() > 8 { Err("there are too many strategies".into()) } else { Ok(strategies) }
    }

    fn rank(self, partition: &Partition) -> u64 {
        let in_sync = partition.replicas.iter().filter(|replica| replica.is_in_sync).count();
        match self {
            Self::Base => 0,
            Self::SmallFirst => partition.size,
            Self::LargeFirst => !partition.size,
            Self::UnderReplicatedLast => u64::from(in_sync < partition.replicas.len()),
            Self::OfflineFirst if partition.replicas.iter().any(|replica| replica.is_offline) => {
                in_sync as u64
            }
            Self::OfflineFirst => u64::MAX,
        }
    }
}

impl Order {
    /// A dry run that balances the cluster with the configured goals and limits.
    pub fn new(config: &Config, description: impl Into<Str>) -> Self {
        Self {
            request: Request {
                goals: config.goals.clone(),
                thresholds: config.thresholds.clone(),
                ..Request::default()
            },
            excluded_topics: config.excluded_topics.iter().cloned().collect(),
            replication_factors: Vec::new(),
            destinations: BTreeSet::new(),
            executes: false,
            stops_running_plan: false,
            requires_all_brokers: false,
            limits: config.limits,
            strategies: config.strategies.clone(),
            description: description.into(),
            origin: Str::default(),
            client: Str::default(),
        }
    }

    /// The request for this cluster. `journal` is the topic of plans, whose replication factor follows the number of brokers.
    pub(crate) fn resolve(&self, model: &Model, journal: &Str) -> Result<Request, PlanError> {
        let mut request = self.request.clone();
        if let Some(id) = self.destinations.iter().find(|id| model.broker(**id).is_none()) {
            return Err(PlanError::UnknownBroker(*id));
        }
        let is_other = |id: &BrokerId| !self.destinations.is_empty() && !self.destinations.contains(id);
        let others = model.brokers.iter().map(|broker| broker.id).filter(is_other);
        request.destinations.clone_from(&self.destinations);
        match request.scope {
            Scope::Cluster if request.fill.is_empty() => request.fill.clone_from(&self.destinations),
            _ => request.excluded_brokers.extend(others),
        }
        self.check_brokers(model)?;
        self.match_topics(model, &mut request)?;
        let current =
            model.partitions.iter().find(|partition| partition.topic == *journal).map(Partition::brokers);
        if let Some(current) = current.filter(|_| !request.replication_factors.contains_key(journal)) {
            let keeps = |id| current.contains(id) && !request.drain.contains(id);
            let possible = model
                .brokers
                .iter()
                .filter(|it| (request.accepts(it) && request.is_destination(it.id)) || keeps(&it.id))
                .count();
            let wanted = current.len().max(if request.scope == Scope::Cluster { JOURNAL_FACTOR } else { 1 });
            request.replication_factors.insert(journal.clone(), wanted.min(possible).max(1));
        }
        Ok(request)
    }

    fn check_brokers(&self, model: &Model) -> Result<(), PlanError> {
        let is_named = |id| self.request.drain.contains(id) || self.request.excluded_brokers.contains(id);
        let loads = if self.requires_all_brokers { model.loads() } else { Vec::new() };
        match model
            .brokers
            .iter()
            .zip(loads)
            .find(|(it, load)| !it.is_online && load.replicas > 0 && !is_named(&it.id))
        {
            Some((broker, _)) => Err(PlanError::BrokerDown(broker.id)),
            None => Ok(()),
        }
    }

    fn match_topics(&self, model: &Model, request: &mut Request) -> Result<(), PlanError> {
        let topics: Vec<_> =
            model.partitions.chunk_by(|a, b| a.topic == b.topic).map(|it| &it[0].topic).collect();
        let matching = |pattern: &Regex| {
            let check =
                |topic: &&Str| pattern.matches(topic).map(|it| it.then(|| Str::clone(topic))).transpose();
            topics
                .iter()
                .filter_map(check)
                .collect::<Result<Vec<_>, _>>()
                .map_err(|it| PlanError::Invalid(it.to_string()))
        };
        for pattern in &self.excluded_topics {
            request.excluded_topics.extend(matching(pattern)?);
        }
        for (pattern, factor) in &self.replication_factors {
            let found = matching(pattern)?;
            if found.is_empty() {
                return Err(PlanError::UnknownTopic(pattern.as_str().into()));
            }
            for topic in found {
                if request
                    .replication_factors
                    .insert(topic.clone(), *factor)
                    .is_some_and(|other| other != *factor)
                {
                    return Err(PlanError::Invalid(format!(
                        "the topic {topic} is given two replication factors"
                    )));
                }
            }
        }
        if !self.replication_factors.is_empty()
            && request.scope == Scope::Required
            && request.drain.is_empty()
        {
            let others = topics.into_iter().filter(|topic| !request.replication_factors.contains_key(*topic));
            request.excluded_topics.extend(others.cloned().collect::<Vec<_>>());
        }
        Ok(())
    }

    /// Sorts moves into the order in which they start.
    pub(crate) fn sort(&self, model: &Model, moves: &mut [Move]) {
        moves.sort_by_cached_key(|it| {
            let found = model
                .partitions
                .binary_search_by(|other| (&other.topic, other.index).cmp(&(&it.topic, it.partition)));
            let rank = |strategy: &Strategy| found.map_or(0, |index| strategy.rank(&model.partitions[index]));
            (it.kind() == MoveKind::Leader, self.strategies.iter().map(rank).collect::<Vec<_>>())
        });
    }
}

/// Drained brokers and disks are cordoned, and filled brokers are uncordoned.
pub(crate) fn cordons(model: &Model, request: &Request) -> Vec<Cordon> {
    let cordon = |broker: &Broker| {
        let list = |with_drained: bool| {
            let is_drained =
                |path: &Str| with_drained && request.drain_disks.contains(&(broker.id, path.clone()));
            let disks = broker.disks.iter().filter(|disk| disk.is_cordoned || is_drained(&disk.path));
            let paths: Vec<_> = disks.map(|disk| &*disk.path).collect();
            match paths.len() {
                0 => None,
                count if count == broker.disks.len() => Some(Str::from("*")),
                _ => Some(paths.join(",").into()),
            }
        };
        let value = match request.drain.contains(&broker.id) {
            true => Some("*".into()),
            false if request.fill.contains(&broker.id) && broker.is_cordoned() => None,
            false => list(true),
        };
        Cordon { broker: broker.id, value, previous: list(false) }
    };
    model
        .brokers
        .iter()
        .filter(|broker| broker.is_online)
        .map(cordon)
        .filter(|it| it.value != it.previous)
        .collect()
}

/// The topic of plans. It is never compacted, because each record counts only in the context of those before it.
pub(crate) fn journal_topic(model: &Model, request: &Request, name: &Str) -> NewTopic {
    let brokers = journal_brokers(model, request);
    let min_isr = if brokers.len() < JOURNAL_FACTOR { "1" } else { "2" };
    let configs = [
        ("cleanup.policy", "delete"),
        ("retention.ms", "-1"),
        ("retention.bytes", "-1"),
        ("segment.bytes", "16777216"),
        ("max.message.bytes", "1048588"),
        ("min.insync.replicas", min_isr),
        ("unclean.leader.election.enable", "false"),
    ];
    NewTopic {
        name: name.clone(),
        partitions: -1,
        replication_factor: -1,
        assignments: BTreeMap::from([(0, brokers)]),
        configs: configs.into_iter().map(|(key, value)| (key.into(), value.into())).collect(),
    }
}

/// The brokers with the fewest replicas, in as many racks as possible.
fn journal_brokers(model: &Model, request: &Request) -> Vec<BrokerId> {
    let loads = model.loads();
    let mut open: Vec<_> =
        model.brokers.iter().zip(&loads).filter(|(broker, _)| request.accepts(broker)).collect();
    let mut chosen: Vec<&Broker> = Vec::new();
    while chosen.len() < JOURNAL_FACTOR {
        let peers =
            |broker: &Broker| chosen.iter().filter(|it| it.rack.is_some() && it.rack == broker.rack).count();
        open.sort_by_key(|(broker, load)| Reverse((peers(broker), load.replicas, broker.id)));
        let Some((broker, _)) = open.pop() else { break };
        chosen.push(broker);
    }
    chosen.iter().map(|broker| broker.id).collect()
}
