//! The same member in a group of Kafka Streams: its application has a topology, and the coordinator gives out tasks.
//!
//! Each topic is read by a subtopology of its own that keeps no state, so that a task is a partition of a topic, and what
//! holds for partitions of consumer groups holds for tasks.
//!
//! Source: KIP-1071.

use klamm_core::sorted::SortedSet;
use klamm_wire::messages::streams_group_heartbeat_request::{Subtopology, TaskIds, Topology};
use klamm_wire::messages::streams_group_heartbeat_response::TaskIds as GivenIds;
use klamm_wire::messages::{Request, StreamsGroupHeartbeatRequest, StreamsGroupHeartbeatResponse};
use klamm_wire::{Str, Uuid};

use super::{Consumer, Heard, JOINS, LEAVES};
use crate::coverage::Point;
use crate::ledger::Ledger;

/// What a subtopology is called that reads the topic in this place.
fn subtopology(place: usize) -> Str {
    place.to_string().into()
}

impl Consumer {
    pub(super) fn streams_heartbeat(&self, ledger: &Ledger) -> StreamsGroupHeartbeatRequest {
        let joins = self.me.generation == JOINS;
        let topics = self.config.topics.iter().enumerate();
        let subtopologies = topics.clone().map(|(place, topic)| Subtopology {
            subtopology_id: subtopology(place),
            source_topics: vec![topic.clone()],
            ..Subtopology::default()
        });
        let subtopologies = subtopologies.collect();
        let owned = topics.filter_map(|(place, topic)| {
            let id = ledger.topics.get(topic)?.id?;
            let partitions = self.owned.iter().filter(|(owned, _)| *owned == id);
            let partitions: Vec<i32> = partitions.map(|(_, partition)| *partition).collect();
            (!partitions.is_empty()).then(|| TaskIds { subtopology_id: subtopology(place), partitions })
        });
        StreamsGroupHeartbeatRequest {
            group_id: self.me.group.clone(),
            member_id: self.me.member_id.clone(),
            member_epoch: self.me.generation,
            rebalance_timeout_ms: if self.full { self.config.rebalance_ms } else { -1 },
            topology: joins.then_some(Topology { epoch: 0, subtopologies }),
            active_tasks: Some(owned.collect()),
            standby_tasks: Some(Vec::new()),
            warmup_tasks: Some(Vec::new()),
            // Some members are threads of one process.
            process_id: Some(format!("process-{}", self.config.number / 2).into()),
            ..StreamsGroupHeartbeatRequest::default()
        }
    }

    pub(super) fn streams_leave(&self) -> Request {
        StreamsGroupHeartbeatRequest {
            group_id: self.me.group.clone(),
            member_id: self.me.member_id.clone(),
            member_epoch: LEAVES,
            ..StreamsGroupHeartbeatRequest::default()
        }
        .into()
    }

    /// What the answer to a heartbeat says, with partitions for tasks. `None` for tasks of topics that are only being created:
    /// nobody knows their ids yet.
    pub(super) fn heard_of_tasks(
        &self,
        answer: &StreamsGroupHeartbeatResponse,
        ledger: &mut Ledger,
    ) -> Option<Heard> {
        let given = match &answer.active_tasks {
            Some(tasks) => Some(self.partitions_of(tasks, ledger)?),
            None => None,
        };
        if given.as_ref().is_some_and(|given| !given.is_empty()) {
            ledger.coverage.hit(Point::TasksAssigned);
        }
        Some(Heard { epoch: answer.member_epoch, interval_ms: answer.heartbeat_interval_ms, given })
    }

    fn partitions_of(&self, tasks: &[GivenIds], ledger: &Ledger) -> Option<SortedSet<(Uuid, i32)>> {
        let mut given = SortedSet::new();
        for task in tasks {
            let place: usize = task.subtopology_id.parse().expect("subtopologies are numbered");
            let id = ledger.topics.get(&self.config.topics[place])?.id?;
            given.extend(task.partitions.iter().map(|partition| (id, *partition)));
        }
        Some(given)
    }
}
