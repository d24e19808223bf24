//! What the executor has just seen of the cluster, and what that means for one move.
//!
//! The next action follows from the cluster's state alone, so an executor that takes over continues where the last one ended.
//! Brokers answer from metadata that may be old. So every action is safe to repeat, and a surprise counts only if it lasts.

use std::collections::{BTreeMap, BTreeSet};

use klamm_client::admin::{
    AdminError, AdminReply, ApiError, ByName, ConfigEntry, ConfigResource, DescribedPartition,
    DescribedTopic, LogDir, Reassignment,
};
use klamm_common::types::{BrokerId, TopicPartition};
use klamm_wire::Str;

use crate::calls::Reply;
use crate::model::{Change, Move};

#[derive(Debug, Default)]
pub(super) struct View {
    pub(super) online: BTreeSet<BrokerId>,
    pub(super) configs: BTreeMap<ConfigResource, Result<Vec<ConfigEntry>, ApiError>>,
    topics: ByName<DescribedTopic>,
    reassignments: BTreeMap<TopicPartition, Reassignment>,
    pub(super) log_dirs: BTreeMap<BrokerId, Vec<LogDir>>,
}

/// Where a move stands.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Status {
    NotStarted,
    /// With the bytes that are copied.
    Copying(u64),
    /// The replicas are in place, and the first one does not lead yet.
    Electing,
    Complete,
    Deleted,
    /// The partition is in a state that the move does not explain.
    Unexpected(&'static str),
    /// The broker has not described its log directories.
    Unknown,
}

impl View {
    /// The first `required` replies must have succeeded.
    pub(super) fn new(replies: Vec<Reply>, required: usize) -> Result<Self, AdminError> {
        let mut view = Self::default();
        for (index, reply) in replies.into_iter().enumerate() {
            match reply {
                Ok(AdminReply::Cluster(cluster)) => {
                    view.online = cluster.brokers.iter().filter(|it| !it.is_fenced).map(|it| it.id).collect();
                }
                Ok(AdminReply::Topics(topics)) => view.topics = topics,
                Ok(AdminReply::Reassignments(reassignments)) => view.reassignments = reassignments,
                Ok(AdminReply::LogDirs(log_dirs)) => view.log_dirs = log_dirs,
                Ok(AdminReply::Configs(configs)) => view.configs.extend(configs),
                Err(error) if index < required => return Err(error),
                _ => {}
            }
        }
        Ok(view)
    }

    fn partition(&self, it: &Move) -> Option<&DescribedPartition> {
        let topic = self.topics.get(&it.topic)?.as_ref().ok()?;
        topic.partitions.get(&it.partition).filter(|_| topic.topic_id.to_string() == *it.topic_id)
    }

    pub(super) fn has_leader(&self, it: &Move) -> bool {
        self.partition(it).is_none_or(|partition| partition.leader.is_some())
    }

    pub(super) fn status(&self, it: &Move) -> Status {
        match &it.change {
            Change::Replicas { from, to, elects, .. } => self.reassignment(it, (from, to), *elects),
            Change::Disk { .. } if self.partition(it).is_none() => self.absence(it),
            Change::Disk { broker, to, .. } => self.disk_move(it, *broker, to),
        }
    }

    fn absence(&self, it: &Move) -> Status {
        match self.topics.get(&it.topic) {
            Some(Err(error)) if !error.code.is_retriable() => {
                Status::Unexpected("the topic cannot be described")
            }
            _ => Status::Deleted,
        }
    }

    fn reassignment(&self, it: &Move, (from, to): (&[BrokerId], &[BrokerId]), elects: bool) -> Status {
        let name = name(it);
        if let Some(ongoing) = self.reassignments.get(&name) {
            let target: BTreeSet<_> =
                ongoing.replicas.iter().filter(|id| !ongoing.removing.contains(id)).collect();
            if target != to.iter().collect() {
                return Status::Unexpected("another client is reassigning the partition");
            }
            let dirs = it.destinations().filter_map(|broker| self.log_dirs.get(&broker)).flatten();
            return Status::Copying(dirs.filter_map(|dir| copied(dir, &name, it)).sum());
        }
        match self.partition(it) {
            None => self.absence(it),
            Some(now) if now.replicas == to && elects && now.leader != to.first().copied() => {
                Status::Electing
            }
            Some(now) if now.replicas == to => Status::Complete,
            Some(now) if now.replicas == from => Status::NotStarted,
            Some(_) => Status::Unexpected("the replicas have changed since the plan was made"),
        }
    }

    fn disk_move(&self, it: &Move, broker: BrokerId, to: &Str) -> Status {
        let (name, Some(dirs)) = (name(it), self.log_dirs.get(&broker)) else { return Status::Unknown };
        let target = dirs.iter().find(|dir| dir.path == *to);
        match target.and_then(|dir| Some((dir, dir.replicas.get(&name)?))) {
            Some((dir, replica)) if replica.is_future => Status::Copying(copied(dir, &name, it).unwrap_or(0)),
            Some(_) => Status::Complete,
            None if dirs.iter().any(|dir| dir.replicas.contains_key(&name)) => Status::NotStarted,
            None => Status::Unexpected("the broker no longer has the replica"),
        }
    }
}

pub(super) fn name(it: &Move) -> TopicPartition {
    TopicPartition { topic: it.topic.clone(), partition: it.partition }
}

fn copied(dir: &LogDir, name: &TopicPartition, it: &Move) -> Option<u64> {
    Some(u64::try_from(dir.replicas.get(name)?.size).ok()?.min(it.size))
}
