//! One look at a cluster, as far as Kafka's APIs tell.

use std::collections::BTreeMap;
use std::time::Instant;

use klamm_client::admin::{ClusterDescription, DescribedTopic};
use klamm_core::types::{BrokerId, Offset, TopicPartition};
use klamm_wire::Str;

use super::sample::{Partition, Sample};
use crate::connection::{AdminSession, split};
use crate::exit::Failure;
use crate::groups::{PartitionLag, topic_lag};
use crate::health::{Ills, Load, sum};
use crate::when::now_ms;

/// So many groups are asked for their lag.
const GROUPS_MAX: usize = 100;

/// A group, and what it has still to read.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GroupNow {
    /// Its name.
    pub group: Str,
    /// For example `Stable`.
    pub state: Str,
    /// How many there are.
    pub members: usize,
    /// Records that wait for it.
    pub lag: Offset,
    /// Sum of what it has committed.
    pub committed: Offset,
}

/// What a cluster is like at one moment.
#[derive(Clone, Debug)]
pub struct Look {
    /// When it was.
    pub at: Instant,
    /// The same on the wall clock, in milliseconds.
    pub wall_ms: i64,
    /// Brokers, and who is the controller.
    pub cluster: ClusterDescription,
    /// What each broker does.
    pub loads: BTreeMap<i32, Load>,
    /// What is not as it should be.
    pub ills: Ills,
    /// Who leads each partition.
    pub leaders: BTreeMap<TopicPartition, Option<BrokerId>>,
    /// How many partitions a topic has, and where its logs end together. The cluster's own topics are left out.
    pub topics: BTreeMap<Str, (usize, Offset)>,
    /// The first hundred by name.
    pub groups: Vec<GroupNow>,
}

impl Look {
    /// Looks. Whoever does not answer soon is left out.
    ///
    /// # Errors
    /// Nobody answers.
    pub fn take(admin: &mut AdminSession) -> Result<Self, Failure> {
        Ok(Sample::take(admin)?.look)
    }
}

impl Sample {
    /// Queries the cluster. Brokers that do not respond soon are left out.
    pub(crate) fn take(admin: &mut AdminSession) -> Result<Self, Failure> {
        let cluster = admin.describe_cluster()?;
        let (described, _) = split("", admin.describe_topics(None)?, Str::to_string);
        let (loads, ills) = sum(&described);
        let (mut leaders, mut partitions) = (BTreeMap::new(), BTreeMap::new());
        for (topic, described) in &described {
            for (index, state) in &described.partitions {
                let name = TopicPartition { topic: topic.clone(), partition: *index };
                leaders.insert(name.clone(), state.leader);
                let (replicas, isr) = (state.replicas.clone(), state.isr.clone());
                partitions.insert(name, Partition { replicas, isr, ..Partition::default() });
            }
        }
        let topics = ends(admin, &described, &leaders, &mut partitions)?;
        let (at, wall_ms) = (Instant::now(), now_ms());
        sizes(admin, &mut partitions);
        let mut lags = BTreeMap::new();
        let groups = groups(admin, &mut lags)?;
        Ok(Self {
            look: Look { at, wall_ms, cluster, loads, ills, leaders, topics, groups },
            partitions,
            lags,
        })
    }
}

fn ends(
    admin: &mut AdminSession,
    topics: &BTreeMap<Str, DescribedTopic>,
    leaders: &BTreeMap<TopicPartition, Option<BrokerId>>,
    partitions: &mut BTreeMap<TopicPartition, Partition>,
) -> Result<BTreeMap<Str, (usize, Offset)>, Failure> {
    let mut ends: BTreeMap<Str, (usize, Offset)> = topics
        .iter()
        .filter(|(_, topic)| !topic.is_internal)
        .map(|(name, topic)| (name.clone(), (topic.partitions.len(), 0)))
        .collect();
    let led = leaders.iter().filter(|(name, leader)| leader.is_some() && ends.contains_key(&name.topic));
    let asked = led.map(|(name, _)| (name.clone(), -1)).collect();
    for (name, listed) in admin.list_offsets_soon(asked)? {
        if let (Some((_, end)), Ok(listed)) = (ends.get_mut(&name.topic), listed) {
            *end += listed.offset;
            partitions.entry(name).or_default().end = Some(listed.offset);
        }
    }
    Ok(ends)
}

/// A user without `Describe` on the cluster sees everything but the sizes.
fn sizes(admin: &mut AdminSession, partitions: &mut BTreeMap<TopicPartition, Partition>) {
    let (brokers, _) = admin.describe_log_dirs_soon().unwrap_or_default();
    for (broker, directories) in brokers {
        for (name, replica) in directories.iter().flat_map(|directory| &directory.replicas) {
            if let Some(partition) = partitions.get_mut(name).filter(|_| !replica.is_future) {
                partition.sizes.insert(broker, replica.size);
            }
        }
    }
}

fn groups(
    admin: &mut AdminSession,
    lags: &mut BTreeMap<Str, Vec<PartitionLag>>,
) -> Result<Vec<GroupNow>, Failure> {
    let (listed, _) = admin.list_groups_soon()?;
    let mut groups = Vec::new();
    for group in listed.into_keys().take(GROUPS_MAX) {
        // Who waits for one broker does not wait for it again with each group.
        if admin.is_kept_waiting() {
            break;
        }
        // One that has gone meanwhile is left out.
        let Ok(known) = topic_lag(admin, &group) else { continue };
        groups.push(GroupNow {
            state: known.description.state.clone(),
            members: known.description.members.len(),
            lag: known.partitions.iter().filter_map(PartitionLag::lag).sum(),
            committed: known.partitions.iter().filter_map(|partition| partition.committed).sum(),
            group: group.clone(),
        });
        lags.insert(group, known.partitions);
    }
    Ok(groups)
}
