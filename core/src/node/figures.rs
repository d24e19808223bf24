//! What others may read of a node between two of its inputs, in parts: reading one takes no longer than a produce.
//!
//! **Invariant:** a gauge is made from the state it is about when it is read. So none can be left behind when a leadership
//! ends or a group moves.

use alloc::sync::Arc;
use alloc::vec::Vec;
use core::ops::Bound;

use klamm_wire::Str;

use super::Node;
use crate::config::OffsetReset;
use crate::figures::{
    ClusterFigures, GroupFigures, GroupPlace, LeaderFigures, Moment, NodeFigures, PartitionFigures,
    QuorumFigures, ShareFigures, SharePlace, Throttled, Traffic,
};
use crate::flaw::Flaw;
use crate::image::Topic;
use crate::replica::Partition;
use crate::types::{BrokerId, METADATA_PARTITION, OFFSETS_TOPIC, SharePartitionKey, TopicIdPartition};

impl Node {
    /// The node as a whole.
    pub fn figures(&self) -> NodeFigures {
        let Self { env, metadata, .. } = self;
        let is_active = metadata.hosted.is_some();
        let active = env.image.active_brokers().count();
        let told = env.config.broker_listeners().next();
        NodeFigures {
            node_id: env.config.node_id,
            is_broker: env.config.roles.broker,
            is_controller: env.config.roles.controller,
            address: told.map(|told| crate::edge::Address {
                host: told.advertised_host.clone(),
                port: told.advertised_port,
            }),
            unready: self.readiness().err(),
            quorum: QuorumFigures {
                log_end_offset: self
                    .partitions
                    .get(&METADATA_PARTITION)
                    .map_or(0, |it| it.log.log_end_offset()),
                applied_end: metadata.next(),
                ..metadata.quorum.figures(&env.config)
            },
            cluster: is_active.then(|| ClusterFigures {
                active_brokers: active,
                fenced_brokers: env.image.brokers.values().filter(|broker| broker.fenced).count(),
                topics: env.image.topic_count(),
            }),
            offline_directories: self.directories.iter().filter(|dir| !dir.is_online()).count(),
            offline_replicas: self.offline.replicas.len(),
            delayed: self.delayed.counts(),
            commits: metadata.commits.times.clone(),
            requests: self.connections.times.iter().cloned().collect(),
        }
    }

    /// What has happened to the cluster lately, oldest first.
    pub fn moments(&self) -> Vec<Arc<Moment>> {
        self.metadata.timeline.moments()
    }

    /// Outages that have not ended, as the moments tell them: brokers that are away, partitions without a leader.
    pub fn outages(&self) -> (Vec<BrokerId>, Vec<TopicIdPartition>) {
        self.metadata.timeline.outages()
    }

    /// Some of the partitions whose logs this node has open, ordered by id: the next ones behind `after`. None behind the last one.
    pub fn partitions_after(&self, after: Option<TopicIdPartition>, count: usize) -> Vec<PartitionFigures> {
        let from = after.map_or(Bound::Unbounded, Bound::Excluded);
        let open = self.partitions.range((from, Bound::Unbounded)).filter(|(_, it)| it.log.is_open());
        open.take(count).map(|(id, partition)| self.partition_figures(*id, partition)).collect()
    }

    fn partition_figures(&self, id: TopicIdPartition, partition: &Partition) -> PartitionFigures {
        let log = &partition.log;
        PartitionFigures {
            id,
            topic: partition.name.topic.clone(),
            log_start_offset: log.log_start_offset(),
            log_end_offset: log.log_end_offset(),
            high_watermark: partition.high_watermark(),
            last_stable_offset: partition.last_stable_offset(),
            synced_end: log.recovery_point(),
            size_bytes: log.size_bytes(),
            traffic: *partition.traffic,
            led: self.leader_figures(id, partition),
        }
    }

    fn leader_figures(&self, id: TopicIdPartition, partition: &Partition) -> Option<LeaderFigures> {
        let topic = self.env.image.topic_by_id(id.topic_id)?;
        let state = topic.partitions.get(&id.partition)?;
        // A replica that comes back from a move takes up what has changed meanwhile once the controller knows where it lies.
        let is_led = partition.leader().is_some() && state.leader == Some(self.env.config.node_id)
            || partition.traffic.produces > 0 && self.env.config.has_flaw(Flaw::GaugeOutlivesLeadership);
        let min = usize::try_from(partition.config().min_insync_replicas).unwrap_or(0);
        if !is_led {
            return None;
        }
        let first = topic.partitions.iter().find(|(_, state)| state.leader.is_some());
        let is_first = first.is_some_and(|(index, _)| *index == id.partition);
        Some(LeaderFigures {
            leader_epoch: partition.known_epoch(),
            replicas: state.replicas.len(),
            in_sync: state.isr.len(),
            min_in_sync: min.min(state.replicas.len()),
            is_preferred: state.replicas.first() == Some(&self.env.config.node_id),
            topic_partitions: is_first.then_some(topic.partitions.len()),
        })
    }

    /// What was done here to partitions that are elsewhere now, by topic, so that what a topic has counted does not decrease. Some of
    /// it: the next topics behind `after`.
    pub fn departed_after(&self, after: Option<&str>, count: usize) -> Vec<(Str, Traffic)> {
        let next = self.departed.range::<str, _>((behind(after), Bound::Unbounded)).take(count);
        next.map(|(topic, traffic)| (topic.clone(), *traffic)).collect()
    }

    /// Some of the topics of the cluster, ordered by name: the next ones behind `after`.
    pub fn topics_after(&self, after: Option<&str>, count: usize) -> Vec<Arc<Topic>> {
        self.env.image.topics_after(after).take(count).cloned().collect()
    }

    /// Some of the groups that this node coordinates: the next ones behind `after`, until so many partitions are told of.
    pub fn groups_after(&self, after: Option<&GroupPlace>, partitions: usize) -> Vec<GroupFigures> {
        let mut found = Vec::new();
        let mut told = 0;
        for shard in self.groups.shards.indexes().filter(|index| after.is_none_or(|it| *index >= it.shard)) {
            let Some(hosted) = self.groups.shards.hosted(shard) else { continue };
            let mut last = after.filter(|after| after.shard == shard).map(|after| after.group.clone());
            while let Some(group) = hosted.committed().id_after(last.as_deref()) {
                if told >= partitions {
                    return found;
                }
                let (kind, members, offsets, committed_ms) =
                    hosted.committed().progress(&hosted.soft, &self.env.image, group);
                told += offsets.len() + 1;
                let place = GroupPlace { shard, group: group.clone() };
                found.push(GroupFigures { place, kind, members, offsets, committed_ms });
                last = Some(group.clone());
            }
        }
        found
    }

    /// One group, if this node coordinates it. The cost does not depend on other groups.
    pub fn group_figures(&self, group: &Str) -> Option<GroupFigures> {
        let shard = self.groups.shards.find(&self.env.image, OFFSETS_TOPIC, group).ok()?;
        let hosted = self.groups.shards.hosted(shard).filter(|hosted| hosted.committed().knows(group))?;
        let (kind, members, offsets, committed_ms) =
            hosted.committed().progress(&hosted.soft, &self.env.image, group);
        let place = GroupPlace { shard, group: group.clone() };
        Some(GroupFigures { place, kind, members, offsets, committed_ms })
    }

    /// The clients that quotas have throttled on this node.
    pub fn throttling(&self) -> Vec<Throttled> {
        self.rates.throttling.all()
    }

    /// How far share groups are, as this node's share coordinator keeps it: some of them, the next ones behind `after`.
    pub fn shares_after(&self, after: Option<&SharePlace>, count: usize) -> Vec<ShareFigures> {
        let shards = &self.share_coordinator.shards;
        let key =
            after.map(|after| SharePartitionKey { group: after.group.clone(), partition: after.partition });
        let mut found = Vec::new();
        for shard in shards.indexes().filter(|index| after.is_none_or(|it| *index >= it.shard)) {
            let Some(hosted) = shards.hosted(shard) else { continue };
            let key = key.as_ref().filter(|_| after.is_some_and(|after| after.shard == shard));
            for (key, start, done) in hosted.committed().places_after(key) {
                if found.len() >= count {
                    return found;
                }
                let SharePartitionKey { group, partition } = key.clone();
                let topic = self.env.image.topic_by_id(partition.topic_id);
                let config = self.env.image.group_config(&self.env.config, &group);
                found.push(ShareFigures {
                    place: SharePlace { shard, group, partition },
                    topic: topic.map(|topic| topic.name.clone()),
                    start: (start >= 0).then_some(start),
                    done: done.max(0).into(),
                    reads_all: config.share_offset_reset != OffsetReset::Latest,
                });
            }
        }
        found
    }
}

/// Where a range begins that goes on behind something.
fn behind(after: Option<&str>) -> Bound<&str> {
    after.map_or(Bound::Unbounded, Bound::Excluded)
}
