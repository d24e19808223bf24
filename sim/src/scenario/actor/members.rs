//! Members of groups: what they say of themselves, and what they are given.
//!
//! In a classic group one of the members assigns, in the words that consumers use, so that the group may become one of the newer
//! protocol. In the others the coordinator assigns, and a heartbeat says everything. A member takes what it is given, and gives up
//! what it is not given any more, as soon as it hears that; its next heartbeat tells the coordinator.
//!
//! Source: KIP-848 (consumers), KIP-1071 (Kafka Streams), KIP-932 (share groups).

use bytes::{BufMut, Bytes, BytesMut};
use klamm_core::sorted::SortedMap;
use klamm_wire::messages::consumer_group_heartbeat_request::TopicPartitions;
use klamm_wire::messages::consumer_protocol_assignment::TopicPartition as Assigned;
use klamm_wire::messages::streams_group_heartbeat_request::{Subtopology, TaskIds, Topology};
use klamm_wire::messages::sync_group_request::SyncGroupRequestAssignment;
use klamm_wire::messages::{
    ConsumerGroupHeartbeatRequest, ConsumerProtocolAssignment, ConsumerProtocolSubscription, Request,
    Response, ShareGroupHeartbeatRequest, StreamsGroupHeartbeatRequest,
};
use klamm_wire::{Decoder, Message, Str, Uuid};

use super::Actor;
use crate::clients::classic;
use crate::clock::Time;
use crate::ledger::{Ledger, PartitionId};
use crate::scenario::story::{ClientKind, Protocol};

/// Epochs in a heartbeat: the member joins, and leaves.
const JOINS: i32 = 0;
const LEAVES: i32 = -1;
/// Version of the messages that consumers of a classic group exchange.
const VERSION: i16 = 1;

/// Topics with their partitions.
type ByTopic = SortedMap<Str, Vec<i32>>;

impl Actor {
    fn protocol(&self) -> Protocol {
        match self.kind {
            ClientKind::Member { protocol, .. } => protocol,
            _ => Protocol::Classic,
        }
    }

    /// Whether it is a member with an id of its own, in a group whose coordinator assigns.
    pub(super) fn is_named(&self) -> bool {
        self.protocol() != Protocol::Classic
    }

    /// All topics of the scenario: a member subscribes to them.
    pub(super) fn topics(&self, ledger: &Ledger) -> Vec<Str> {
        by_topic(&self.all, ledger).into_keys().collect()
    }

    /// What a member says to a coordinator that assigns.
    pub(super) fn beat(&self, member_epoch: i32, ledger: &Ledger) -> (i16, Request) {
        let (group_id, member_id) = (self.me.group.clone(), self.me.member_id.clone());
        let (joins, leaves) = (member_epoch == JOINS, member_epoch == LEAVES);
        let names = joins.then(|| self.topics(ledger));
        let owned = if joins { ByTopic::new() } else { by_topic(&self.owned, ledger) };
        let rebalance_timeout_ms = match self.kind {
            ClientKind::Member { session_ms, .. } if joins => session_ms,
            _ => -1,
        };
        match self.protocol() {
            Protocol::Share => {
                let subscribed_topic_names = names;
                let request = ShareGroupHeartbeatRequest {
                    group_id,
                    member_id,
                    member_epoch,
                    subscribed_topic_names,
                    ..ShareGroupHeartbeatRequest::default()
                };
                (1, request.into())
            }
            Protocol::Streams => {
                // Each topic is read by a subtopology of its own, which has its name.
                let subtopology = |topic: Str| Subtopology {
                    subtopology_id: topic.clone(),
                    source_topics: vec![topic],
                    ..Subtopology::default()
                };
                let topology = names.map(|names| Topology {
                    epoch: 0,
                    subtopologies: names.into_iter().map(subtopology).collect(),
                });
                let tasks = owned.into_iter();
                let tasks = tasks.map(|(subtopology_id, partitions)| TaskIds { subtopology_id, partitions });
                let request = StreamsGroupHeartbeatRequest {
                    group_id,
                    member_id: member_id.clone(),
                    member_epoch,
                    rebalance_timeout_ms,
                    topology,
                    active_tasks: (!leaves).then(|| tasks.collect()),
                    standby_tasks: (!leaves).then(Vec::new),
                    warmup_tasks: (!leaves).then(Vec::new),
                    process_id: (!leaves).then_some(member_id),
                    ..StreamsGroupHeartbeatRequest::default()
                };
                (0, request.into())
            }
            Protocol::Consumer | Protocol::Classic => {
                let id_of =
                    |topic: &Str| ledger.topics.get(topic).and_then(|topic| topic.id).unwrap_or_default();
                let owned = owned.into_iter();
                let owned =
                    owned.map(|(topic, partitions)| TopicPartitions { topic_id: id_of(&topic), partitions });
                let request = ConsumerGroupHeartbeatRequest {
                    group_id,
                    member_id,
                    member_epoch,
                    rebalance_timeout_ms,
                    subscribed_topic_names: names,
                    topic_partitions: (!leaves).then(|| owned.collect()),
                    ..ConsumerGroupHeartbeatRequest::default()
                };
                (1, request.into())
            }
        }
    }

    /// The coordinator has answered a heartbeat.
    pub(super) fn on_beat(&mut self, now: Time, said: Option<i32>, response: &Response, ledger: &Ledger) {
        let id_of = |topic: &Str| ledger.topics.get(topic).and_then(|topic| topic.id);
        let by_id = |given: Vec<(Uuid, Vec<i32>)>| {
            let is_given = |partition: &PartitionId| {
                let name = &ledger.partitions[*partition].name;
                let found = given.iter().find(|(id, _)| Some(*id) == id_of(&name.topic));
                found.is_some_and(|(_, partitions)| partitions.contains(&name.partition))
            };
            self.all.iter().copied().filter(is_given).collect::<Vec<PartitionId>>()
        };
        let (code, epoch, given) = match response {
            Response::ConsumerGroupHeartbeat(answer) => {
                let given = answer.assignment.as_ref().map(|assignment| {
                    let topics = assignment.topic_partitions.iter();
                    by_id(topics.map(|topic| (topic.topic_id, topic.partitions.clone())).collect())
                });
                (answer.error_code, answer.member_epoch, given)
            }
            Response::ShareGroupHeartbeat(answer) => {
                let given = answer.assignment.as_ref().map(|assignment| {
                    let topics = assignment.topic_partitions.iter();
                    by_id(topics.map(|topic| (topic.topic_id, topic.partitions.clone())).collect())
                });
                (answer.error_code, answer.member_epoch, given)
            }
            Response::StreamsGroupHeartbeat(answer) => {
                let given = answer.active_tasks.as_ref().map(|tasks| {
                    let tasks = tasks.iter();
                    let id_of = |topic| id_of(topic).unwrap_or_default();
                    by_id(tasks.map(|task| (id_of(&task.subtopology_id), task.partitions.clone())).collect())
                });
                (answer.error_code, answer.member_epoch, given)
            }
            // Of something that was given up: the answer to the task is still to come.
            _ => return self.is_asking = true,
        };
        if code.is_none() {
            self.me.generation = epoch;
            if said == Some(LEAVES) {
                self.owned.clear();
            } else if let Some(given) = given {
                self.owned = given;
            }
        }
        self.settle(now, code);
    }
}

fn by_topic(partitions: &[PartitionId], ledger: &Ledger) -> ByTopic {
    let mut topics = ByTopic::new();
    for partition in partitions {
        let name = &ledger.partitions[*partition].name;
        topics.entry(name.topic.clone()).or_default().push(name.partition);
    }
    topics
}

fn versioned(message: &impl Message) -> Bytes {
    let mut bytes = BytesMut::new();
    bytes.put_i16(VERSION);
    bytes.put_slice(&message.to_bytes(VERSION).expect("names are short"));
    bytes.freeze()
}

/// What a consumer says when it joins a classic group.
pub(super) fn subscription(topics: &[Str]) -> Bytes {
    versioned(&ConsumerProtocolSubscription {
        topics: topics.to_vec(),
        ..ConsumerProtocolSubscription::default()
    })
}

/// Assignments as consumers write them.
pub(super) fn embedded(
    assignments: Vec<SyncGroupRequestAssignment>,
    ledger: &Ledger,
) -> Vec<SyncGroupRequestAssignment> {
    let embed = |mut assignment: SyncGroupRequestAssignment| {
        let topics = by_topic(&classic::assigned(&assignment.assignment), ledger).into_iter();
        let assigned_partitions = topics.map(|(topic, partitions)| Assigned { topic, partitions }).collect();
        assignment.assignment =
            versioned(&ConsumerProtocolAssignment { assigned_partitions, user_data: None });
        assignment
    };
    assignments.into_iter().map(embed).collect()
}

/// The partitions in an assignment that consumers have written.
pub(super) fn assigned(assignment: &Bytes, ledger: &Ledger) -> Vec<PartitionId> {
    let body = assignment.get(2..).map(|body| assignment.slice_ref(body)).unwrap_or_default();
    let read = ConsumerProtocolAssignment::decode(&mut Decoder::new(body), VERSION).ok();
    let topics = read.into_iter().flat_map(|read| read.assigned_partitions);
    let given: ByTopic = topics.map(|topic| (topic.topic, topic.partitions)).collect();
    let is_given = |partition: &PartitionId| {
        let name = &ledger.partitions[*partition].name;
        given.get(&name.topic).is_some_and(|partitions| partitions.contains(&name.partition))
    };
    (0..ledger.partitions.len()).filter(is_given).collect()
}
