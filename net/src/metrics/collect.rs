//! What a scrape reads: of the node in slices, so that none of them keeps others waiting for longer than a produce does.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use klamm_core::figures::{
    EndOffsets, GroupFigures, GroupPlace, Histogram, NodeFigures, PartitionFigures, ShareFigures, Throttled,
    Traffic,
};
use klamm_core::image::{PartitionState, Topic};
use klamm_core::node::Node;
use klamm_core::types::TopicIdPartition;
use klamm_wire::Str;

use super::meters::{EVENTS, Meters};
use super::process::Process;
use crate::platform::Platform;
use crate::volumes::Space;
use crate::web::Window;

/// Partitions that are copied between two inputs of the node. Most of them are in no cache of the processor: this takes ten
/// microseconds.
const SLICE: usize = 16;
/// Partitions whose leaders are asked with one request each.
const SURVEYED: usize = 256;

/// Everything a scrape tells, as it was read.
pub(super) struct Reading {
    /// Monotonic, in seconds.
    pub(super) at: f64,
    pub(super) node: NodeFigures,
    pub(super) partitions: Vec<PartitionFigures>,
    /// What was done here to partitions that are elsewhere now.
    pub(super) departed: Vec<(Str, Traffic)>,
    /// Nothing but at the active controller.
    pub(super) cluster: ClusterPartitions,
    pub(super) groups: Vec<Followed>,
    /// With where the log ends that each is about.
    pub(super) shares: Vec<(ShareFigures, Option<EndOffsets>)>,
    /// `klamm.metrics.groups.max` has left groups out.
    pub(super) groups_truncated: bool,
    pub(super) throttling: Vec<Throttled>,
    /// Inputs that waited for the logic thread when the scrape began.
    pub(super) queued: usize,
    pub(super) process: Option<Process>,
    /// By log directory, where the size is known.
    pub(super) volumes: Vec<(Str, Space)>,
    pub(super) syncs: Histogram,
    /// How long the logic has been busy.
    pub(super) logic_seconds: f64,
    pub(super) connections: Vec<(Str, u64)>,
    pub(super) events: [u64; EVENTS.len()],
    /// Requests, responses, bytes sent and bytes received of the quorum.
    pub(super) quorum_channel: [u64; 4],
}

/// A group with where the logs end that it reads.
pub(crate) struct Followed {
    pub(crate) figures: GroupFigures,
    /// For each of its offsets; `None` where no leader answers.
    pub(crate) ends: Vec<Option<EndOffsets>>,
}

/// The partitions of the cluster, as the active controller knows them.
#[derive(Default)]
pub(super) struct ClusterPartitions {
    /// How many there are.
    pub(super) count: usize,
    /// Those that another replica leads than their first.
    pub(super) imbalanced: usize,
    /// Topics of which a partition has no leader.
    pub(super) ailing: Vec<Arc<Topic>>,
}

impl ClusterPartitions {
    fn of(topics: Vec<Arc<Topic>>) -> Self {
        let mut found = Self::default();
        for topic in topics {
            let mut is_ailing = false;
            for PartitionState { leader, replicas, .. } in topic.partitions.values() {
                found.count += 1;
                found.imbalanced += usize::from(leader.is_some() && leader.as_ref() != replicas.first());
                is_ailing |= leader.is_none();
            }
            if is_ailing {
                found.ailing.push(topic);
            }
        }
        found
    }

    /// Partitions without a leader, with their topics.
    pub(super) fn leaderless(&self) -> impl Iterator<Item = (&Topic, i32, &PartitionState)> {
        let all = self
            .ailing
            .iter()
            .flat_map(|topic| topic.partitions.iter().map(|(index, state)| (&**topic, *index, state)));
        all.filter(|(_, _, state)| state.leader.is_none())
    }
}

/// Reads it; `None` if the node does not answer.
pub(super) async fn collect<P: Platform>(
    window: &Window<P>,
    meters: &Meters,
    groups_max: usize,
) -> Option<Reading> {
    let queued = window.queued();
    let throttling = window.look(Node::throttling).await?;
    let node = window.look(Node::figures).await?;
    // What groups have committed is read before the ends of logs, which only grow: so no lag is below 0.
    let place = |group: &GroupFigures| group.place.clone();
    let read = |node: &Node, after: Option<GroupPlace>| node.groups_after(after.as_ref(), SLICE);
    let mut groups = window.walk_at_most(groups_max.saturating_add(1), place, read).await?;
    let mut groups_truncated = groups.len() > groups_max;
    groups.truncate(groups_max);
    let place = |share: &ShareFigures| share.place.clone();
    let mut shares = window.walk(place, |node, after| node.shares_after(after.as_ref(), SLICE)).await?;
    // The state of share groups has another coordinator, which has a bound of its own.
    let mut share_groups = BTreeSet::new();
    shares.retain(|share| {
        let group = &share.place.group;
        let is_kept = share_groups.contains(group)
            || share_groups.len() < groups_max && share_groups.insert(group.clone());
        groups_truncated |= !is_kept;
        is_kept
    });
    let topic = |(topic, _): &(Str, Traffic)| topic.clone();
    let departed = window.walk(topic, |node, after| node.departed_after(after.as_deref(), SLICE)).await?;
    let id = |partition: &PartitionFigures| partition.id;
    let partitions = window.walk(id, |node, after| node.partitions_after(after, SLICE)).await?;
    let cluster = match node.cluster {
        Some(_) => {
            let name = |topic: &Arc<Topic>| topic.name.clone();
            let topics = window.walk(name, |node, after| node.topics_after(after.as_deref(), SLICE)).await?;
            ClusterPartitions::of(topics)
        }
        None => ClusterPartitions::default(),
    };
    let led = partitions.iter().filter(|partition| partition.led.is_some());
    let led = led.map(|partition| (partition.id, partition.ends())).collect();
    let (groups, shares) = with_ends(window, groups, shares, led).await;
    let mut volumes = Vec::new();
    for volume in meters.volumes.iter() {
        volumes.push((volume.name.clone(), volume.measure(window.platform().clone()).await));
    }
    volumes.retain(|(_, space)| space.total > 0);
    let channel = &meters.quorum;
    let counts = [&channel.requests, &channel.responses, &channel.bytes_out, &channel.bytes_in];
    Some(Reading {
        at: window.seconds(),
        node,
        partitions,
        departed,
        cluster,
        groups,
        shares,
        groups_truncated,
        throttling,
        queued,
        process: None,
        volumes,
        syncs: meters.syncs(),
        logic_seconds: meters.logic_time().as_secs_f64(),
        connections: meters.connections(),
        events: meters.events(),
        quorum_channel: counts.map(|count| count.load(std::sync::atomic::Ordering::Relaxed)),
    })
}

/// Those of these groups that this node coordinates, and where the logs end that they read.
pub(super) async fn groups<P: Platform>(window: &Window<P>, names: &[Str]) -> Option<Vec<Followed>> {
    let mut groups = Vec::new();
    for names in names.chunks(SLICE).map(<[Str]>::to_vec) {
        let read =
            move |node: &Node| names.iter().filter_map(|name| node.group_figures(name)).collect::<Vec<_>>();
        groups.extend(window.look(read).await?);
    }
    Some(with_ends(window, groups, Vec::new(), Vec::new()).await.0)
}

/// Finds where the logs end that groups read: those that this node leads are in `led`, ordered; of all others the leaders are asked.
async fn with_ends<P: Platform>(
    window: &Window<P>,
    groups: Vec<GroupFigures>,
    shares: Vec<ShareFigures>,
    led: Vec<(TopicIdPartition, EndOffsets)>,
) -> (Vec<Followed>, Vec<(ShareFigures, Option<EndOffsets>)>) {
    let mut elsewhere = BTreeMap::new();
    let mut find = |id: TopicIdPartition| match led.binary_search_by_key(&id, |(id, _)| *id) {
        Ok(place) => Some(led[place].1),
        Err(_) => {
            elsewhere.insert(id, None);
            None
        }
    };
    let follow = |figures: GroupFigures| {
        let ends = figures.offsets.iter().map(|(id, ..)| find(*id)).collect();
        Followed { figures, ends }
    };
    let mut groups: Vec<Followed> = groups.into_iter().map(follow).collect();
    let mut shares: Vec<_> = shares.into_iter().map(|share| (find(share.place.partition), share)).collect();
    let asked: Vec<TopicIdPartition> = elsewhere.keys().copied().collect();
    for chunk in asked.chunks(SURVEYED) {
        let told = window.survey(chunk.to_vec()).await.unwrap_or_default();
        elsewhere.extend(told.into_iter().map(|(id, ends)| (id, Some(ends))));
    }
    if !elsewhere.is_empty() {
        let told = |id: &TopicIdPartition| elsewhere.get(id).copied().flatten();
        for Followed { figures, ends } in &mut groups {
            let rows = figures.offsets.iter().zip(ends);
            rows.for_each(|((id, ..), ends)| *ends = ends.or_else(|| told(id)));
        }
        shares.iter_mut().for_each(|(ends, share)| *ends = ends.or_else(|| told(&share.place.partition)));
    }
    (groups, shares.into_iter().map(|(ends, share)| (share, ends)).collect())
}
