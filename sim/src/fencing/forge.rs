//! Requests for probes: for one key, every API that carries its epoch. Each request is valid apart from that epoch.

mod controllers;
mod groups;
mod producers;

use klamm_core::edge::ListenerKind;
use klamm_core::types::{BrokerId, TopicIdPartition};
use klamm_wire::Str;
use klamm_wire::messages::fetch_request::{FetchPartition, FetchTopic, ReplicaState};
use klamm_wire::messages::list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic};
use klamm_wire::messages::offset_for_leader_epoch_request::{OffsetForLeaderPartition, OffsetForLeaderTopic};
use klamm_wire::messages::{
    FetchRequest, InitializeShareGroupStateRequest, ListOffsetsRequest, OffsetForLeaderEpochRequest,
    ReadShareGroupStateRequest, Request, ShareAcknowledgeRequest, ShareFetchRequest,
    WriteShareGroupStateRequest, initialize_share_group_state_request as initialize,
    read_share_group_state_request as read, write_share_group_state_request as write,
};

use super::facts::{Facts, View};
use super::keys::{Key, name_of};
use super::learn::Groups;
use super::offsets::EARLIEST;

/// A request, with its listener and version.
#[derive(Clone, Debug)]
pub(super) struct Forged {
    pub(super) listener: ListenerKind,
    pub(super) version: i16,
    pub(super) request: Request,
}

/// Builds the requests for one key.
pub(super) struct Forge<'a> {
    pub(super) view: &'a View<'a>,
    pub(super) facts: &'a Facts,
    pub(super) groups: &'a Groups,
    pub(super) wall_ms: i64,
    pub(super) all: Vec<Forged>,
}

/// ListOffsets for one partition.
pub(super) fn list_offsets(
    topic: Str,
    partition: ListOffsetsPartition,
    isolation_level: i8,
) -> ListOffsetsRequest {
    let topics = vec![ListOffsetsTopic { name: topic, partitions: vec![partition] }];
    ListOffsetsRequest { replica_id: -1, isolation_level, topics, ..Default::default() }
}

impl Forge<'_> {
    fn for_broker(&mut self, version: i16, request: impl Into<Request>) {
        self.all.push(Forged { listener: ListenerKind::Broker, version, request: request.into() });
    }

    fn for_controller(&mut self, version: i16, request: impl Into<Request>) {
        self.all.push(Forged { listener: ListenerKind::Controller, version, request: request.into() });
    }

    /// The last epoch that was seen for another key of the request.
    fn last(&self, key: &Key) -> Option<i32> {
        self.facts.all.get(key).and_then(|fact| i32::try_from(fact.epoch).ok())
    }

    /// Adds the requests that carry `wide_epoch` for a key.
    pub(super) fn add(&mut self, key: &Key, wide_epoch: i64) -> Option<()> {
        let epoch = i32::try_from(wide_epoch).ok()?;
        match key {
            Key::Leader(id) => {
                self.read(*id, epoch);
                self.alter_partition(*id, |_, proposal| proposal.leader_epoch = epoch)
            }
            Key::Partition(id) => self.alter_partition(*id, |_, proposal| proposal.partition_epoch = epoch),
            Key::Broker(broker) => self.of_broker(*broker, wide_epoch),
            Key::Quorum => self.of_quorum(epoch),
            Key::FetchSession(_, session_id) => {
                for version in [12, 17] {
                    self.for_broker(
                        version,
                        FetchRequest { session_id: *session_id, session_epoch: epoch, ..Default::default() },
                    );
                }
                Some(())
            }
            Key::ShareSession(_, group, member) => {
                let (group_id, member_id) = (Some(group.clone()), Some(member.clone()));
                let acknowledge = ShareAcknowledgeRequest {
                    group_id,
                    member_id,
                    share_session_epoch: epoch,
                    ..Default::default()
                };
                let (group_id, member_id) = (acknowledge.group_id.clone(), acknowledge.member_id.clone());
                self.for_broker(1, acknowledge);
                let fetch = ShareFetchRequest {
                    group_id,
                    member_id,
                    share_session_epoch: epoch,
                    ..Default::default()
                };
                self.for_broker(1, ShareFetchRequest { max_records: 1, batch_size: 1, ..fetch });
                Some(())
            }
            Key::Producer(id, producer) => self.of_producer(*id, *producer, i16::try_from(epoch).ok()?),
            Key::Marker(id, producer) => self.markers(*id, *producer, Some(i16::try_from(epoch).ok()?), None),
            Key::Coordinator(id, producer) => self.markers(*id, *producer, None, Some(epoch)),
            Key::Transaction(id, producer) => self.of_transaction(id, *producer, i16::try_from(epoch).ok()?),
            Key::Member(group, member) => self.of_member(group, member, epoch),
            Key::Assignment(group, member, id) => self.commits((group, member, None), epoch, *id),
            Key::Instance(group, instance) => self.of_instance(group, instance),
            Key::ShareLeader(group, id) => {
                let partitions = vec![read::PartitionData { partition: id.partition, leader_epoch: epoch }];
                let topics = vec![read::ReadStateData { topic_id: id.topic_id, partitions }];
                self.for_broker(0, ReadShareGroupStateRequest { group_id: group.clone(), topics });
                self.write_share_state(group, *id, self.last(&Key::ShareState(group.clone(), *id))?, epoch)
            }
            Key::ShareState(group, id) => {
                let partitions = vec![initialize::PartitionData {
                    partition: id.partition,
                    state_epoch: epoch,
                    start_offset: 0,
                }];
                let topics = vec![initialize::InitializeStateData { topic_id: id.topic_id, partitions }];
                self.for_broker(0, InitializeShareGroupStateRequest { group_id: group.clone(), topics });
                self.write_share_state(group, *id, epoch, self.last(&Key::ShareLeader(group.clone(), *id))?)
            }
        }
    }

    fn write_share_state(
        &mut self,
        group: &Str,
        id: TopicIdPartition,
        state_epoch: i32,
        leader_epoch: i32,
    ) -> Option<()> {
        let data =
            write::PartitionData { partition: id.partition, state_epoch, leader_epoch, ..Default::default() };
        let topics = vec![write::WriteStateData { topic_id: id.topic_id, partitions: vec![data] }];
        self.for_broker(1, WriteShareGroupStateRequest { group_id: group.clone(), topics });
        Some(())
    }

    /// A fetch from the end of the node's replica, which does not wait.
    fn fetch(&self, id: TopicIdPartition, current_leader_epoch: i32) -> Option<FetchRequest> {
        let fetch_offset = self.view.log(id)?.end;
        let partition = FetchPartition {
            partition: id.partition,
            current_leader_epoch,
            fetch_offset,
            ..Default::default()
        };
        let topic = FetchTopic {
            topic: name_of(self.view.image, id).topic,
            topic_id: id.topic_id,
            partitions: vec![partition],
        };
        Some(FetchRequest { topics: vec![topic], ..Default::default() })
    }

    fn fetch_as_follower(
        &mut self,
        id: TopicIdPartition,
        leader_epoch: i32,
        replica_id: BrokerId,
        replica_epoch: i64,
    ) -> Option<()> {
        let replica_state = ReplicaState { replica_id, replica_epoch };
        self.for_broker(17, FetchRequest { replica_state, ..self.fetch(id, leader_epoch)? });
        Some(())
    }

    /// Everything that reads a partition in a leader epoch.
    fn read(&mut self, id: TopicIdPartition, current_leader_epoch: i32) -> Option<()> {
        let fetch = self.fetch(id, current_leader_epoch)?;
        // Followers serve consumers from version 11 on.
        self.for_broker(10, fetch.clone());
        self.for_broker(17, fetch);
        let (topic, partition) = (name_of(self.view.image, id).topic, id.partition);
        let earliest =
            ListOffsetsPartition { partition_index: partition, current_leader_epoch, timestamp: EARLIEST };
        self.for_broker(7, list_offsets(topic.clone(), earliest, 0));
        let partitions = vec![OffsetForLeaderPartition { partition, current_leader_epoch, leader_epoch: 0 }];
        let topics = vec![OffsetForLeaderTopic { topic, partitions }];
        self.for_broker(4, OffsetForLeaderEpochRequest { replica_id: -1, topics });
        let image = self.view.image;
        let follower =
            *image.partition(id)?.replicas.iter().find(|replica| **replica != self.view.config.node_id)?;
        self.fetch_as_follower(id, current_leader_epoch, follower, image.brokers.get(&follower)?.epoch)
    }
}
