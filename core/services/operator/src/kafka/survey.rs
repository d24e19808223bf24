//! The evidence on which a node is stopped or removed, read afresh in each pass.

use std::collections::{BTreeMap, BTreeSet};

use klamm_client::admin::{
    AdminCall, ConfigResource, ConfigResourceType, DescribedPartition, DescribedTopic, QuorumDescription,
    Reassignment,
};
use klamm_client::operations::quorum::Liveness;
use klamm_client::operations::safety::{PartitionView, StopCheck};
use klamm_common::types::TopicPartition;
use klamm_service::Timestamp;
use klamm_wire::{ErrorCode, Str};

use crate::access::{Access, reply};
use crate::pass::{Flow, Pass};

/// The interval between two DescribeQuorum requests.
const POLL_MS: u32 = 250;
const STARTED: &str = "start of the survey";

pub(super) fn quorum(pass: &Pass, access: &Access, round: u64) -> Flow<QuorumDescription> {
    Ok(reply!(Quorum, access.call_again(pass, AdminCall::DescribeQuorum, round)?))
}

/// Whether the survey of this pass is recent enough to act on.
pub(super) fn is_fresh(pass: &mut Pass) -> Flow<bool> {
    let started = Timestamp(pass.once(STARTED, |_| Ok(0))?.as_u64().unwrap_or(0));
    Ok(pass.now.monotonic <= started.after_ms(pass.config.timing.check_ms.into()))
}

pub(super) struct Survey {
    pub(super) liveness: Liveness,
    pub(super) unfenced: BTreeSet<i32>,
    pub(super) reassignments: BTreeMap<TopicPartition, Reassignment>,
    silent: BTreeSet<i32>,
    topics: BTreeMap<Str, DescribedTopic>,
    /// The number of topics that could not be described.
    hidden: usize,
    min_insync_replicas: BTreeMap<Str, usize>,
}

impl Survey {
    /// The partitions are read last, from brokers that were seen to have current metadata.
    pub(super) fn take(pass: &mut Pass, access: &Access) -> Flow<Self> {
        pass.once(STARTED, |pass| Ok(pass.now.monotonic.0))?;
        let responsive = reply!(Apis, access.call(pass, AdminCall::DescribeApis)?);
        let mut liveness = Liveness::new(quorum(pass, access, 1)?);
        let mut unfenced = BTreeSet::new();
        for round in 2..2 + Liveness::WINDOW_MS / u64::from(POLL_MS) {
            pass.sleep(format!("survey {round}"), POLL_MS)?;
            liveness.update(quorum(pass, access, round)?);
            let cluster = reply!(Cluster, access.call_again(pass, AdminCall::DescribeCluster, round)?);
            unfenced =
                cluster.brokers.iter().filter(|broker| !broker.is_fenced).map(|broker| broker.id).collect();
            if liveness.is_complete(unfenced.iter().copied()) {
                break;
            }
        }
        let reassignments = reply!(Reassignments, access.call(pass, AdminCall::ListReassignments(None))?);
        let described = reply!(Topics, access.call(pass, AdminCall::DescribeTopics(None))?);
        let failed = described.values().filter_map(|topic| topic.as_ref().err());
        let hidden = failed.filter(|error| error.code != ErrorCode::UNKNOWN_TOPIC_OR_PARTITION).count();
        let topics: BTreeMap<_, _> =
            described.into_iter().filter_map(|(name, it)| Some((name, it.ok()?))).collect();
        Ok(Self {
            silent: unfenced.iter().copied().filter(|id| !responsive.contains_key(id)).collect(),
            min_insync_replicas: min_insync_replicas(pass, access, topics.keys())?,
            liveness,
            unfenced,
            reassignments,
            topics,
            hidden,
        })
    }

    /// Why the node must not be stopped now. As in Strimzi, a partition or quorum that can never tolerate a stop does not count
    /// while it is fully in sync.
    pub(super) fn obstacle(&self, id: i32) -> Option<String> {
        let mut check = StopCheck::new(id, Some(&self.liveness), self.unfenced.clone());
        (check.silent_brokers, check.hidden_topics, check.accept_downtime) =
            (self.silent.clone(), self.hidden, true);
        let reasons = check.reasons(self.partitions().map(|(topic, partition, it)| PartitionView {
            topic,
            partition,
            replicas: &it.replicas,
            isr: &it.isr,
            elr: it.elr.as_deref().unwrap_or_default(),
            min_insync_replicas: self.min_insync_replicas.get(topic).copied(),
        }));
        let reason = reasons.first()?;
        Some(
            reason
                .partitions()
                .first()
                .map_or(reason.to_string(), |name| format!("{reason}, such as {name}")),
        )
    }

    pub(super) fn partitions(&self) -> impl Iterator<Item = (&Str, i32, &DescribedPartition)> {
        self.topics
            .iter()
            .flat_map(|(name, topic)| topic.partitions.iter().map(move |(index, it)| (name, *index, it)))
    }

    pub(super) fn replicas_on(&self, id: i32) -> usize {
        self.partitions().filter(|(_, _, partition)| partition.replicas.contains(&id)).count()
    }

    /// The number of a broker's replicas that are not in sync.
    pub(super) fn lagging_replicas(&self, id: i32) -> usize {
        self.partitions().filter(|(_, _, it)| it.replicas.contains(&id) && !it.isr.contains(&id)).count()
    }
}

fn min_insync_replicas<'a>(
    pass: &Pass,
    access: &Access,
    topics: impl Iterator<Item = &'a Str>,
) -> Flow<BTreeMap<Str, usize>> {
    let resources: Vec<_> =
        topics.map(|name| ConfigResource { kind: ConfigResourceType::Topic, name: name.clone() }).collect();
    if resources.is_empty() {
        return Ok(BTreeMap::new());
    }
    let configs = reply!(Configs, access.call(pass, AdminCall::DescribeConfigs(resources))?).into_iter();
    let values = configs.filter_map(|(resource, entries)| {
        let entry = entries.ok()?.into_iter().find(|entry| &*entry.name == "min.insync.replicas")?;
        Some((resource.name, entry.value?.parse().ok()?))
    });
    Ok(values.collect())
}
