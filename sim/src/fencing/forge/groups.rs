//! Requests with generations, member epochs and instance ids.

use klamm_core::types::{OFFSETS_TOPIC, TopicIdPartition};
use klamm_wire::Str;
use klamm_wire::messages::consumer_group_heartbeat_request::TopicPartitions;
use klamm_wire::messages::offset_fetch_request::OffsetFetchRequestGroup;
use klamm_wire::messages::streams_group_heartbeat_request::TaskIds;
use klamm_wire::messages::{
    ConsumerGroupHeartbeatRequest, JoinGroupRequest, OffsetCommitRequest, OffsetFetchRequest,
    ShareGroupHeartbeatRequest, StreamsGroupHeartbeatRequest, TxnOffsetCommitRequest,
};

use super::super::facts::Protocol;
use super::super::keys::{Key, name_of, shard};
use super::super::learn::members;
use super::Forge;
use crate::checkers::groups::Membership;
use crate::clients::{classic, offsets};

/// A group, a member id and an instance id.
type Sender<'a> = (&'a Str, &'a Str, Option<&'a Str>);

fn membership((group, member, instance): Sender<'_>, generation: i32) -> Membership {
    Membership { group: group.clone(), generation, member_id: member.clone(), instance: instance.cloned() }
}

fn heartbeat((group, member, instance): Sender<'_>, member_epoch: i32) -> ConsumerGroupHeartbeatRequest {
    let (group_id, member_id, instance_id) = (group.clone(), member.clone(), instance.cloned());
    ConsumerGroupHeartbeatRequest { group_id, member_id, member_epoch, instance_id, ..Default::default() }
}

impl Forge<'_> {
    pub(super) fn commits(
        &mut self,
        (group, member, instance): Sender<'_>,
        epoch: i32,
        id: TopicIdPartition,
    ) -> Option<()> {
        let commit = OffsetCommitRequest {
            generation_id_or_member_epoch: epoch,
            member_id: member.clone(),
            group_instance_id: instance.cloned(),
            ..offsets::commit_request(group, &name_of(self.view.image, id), 0)
        };
        self.for_broker(9, commit);
        // A transaction that is open in the group's partition needs no verification.
        let log = shard(self.view.image, OFFSETS_TOPIC, group)?;
        let (key, open) =
            self.facts.all.range(Key::Marker(log, 0)..=Key::Marker(log, i64::MAX)).next_back()?;
        let Key::Marker(_, producer_id) = key else { return None };
        let commit = TxnOffsetCommitRequest {
            generation_id: epoch,
            member_id: member.clone(),
            group_instance_id: instance.cloned(),
            ..self.transactional_commit(
                group.clone(),
                id,
                (*producer_id, i16::try_from(open.epoch - 1).ok()?),
            )
        };
        self.for_broker(4, commit);
        Some(())
    }

    /// The regular requests of a member.
    fn as_member(&mut self, sender: Sender<'_>, protocol: Protocol, member_epoch: i32) -> Option<()> {
        let (group_id, member_id) = (sender.0.clone(), sender.1.clone());
        let id = self.any_partition()?;
        match protocol {
            Protocol::Classic => {
                self.for_broker(3, classic::heartbeat(&membership(sender, member_epoch)));
                self.for_broker(3, classic::sync(&membership(sender, member_epoch), Vec::new()));
            }
            Protocol::Consumer => {
                // The member says nothing of its partitions, owns none, or owns one that is not assigned to it.
                let foreign = TopicPartitions { topic_id: id.topic_id, partitions: vec![-1] };
                for topic_partitions in [None, Some(Vec::new()), Some(vec![foreign])] {
                    self.for_broker(
                        1,
                        ConsumerGroupHeartbeatRequest { topic_partitions, ..heartbeat(sender, member_epoch) },
                    );
                }
            }
            Protocol::Streams => {
                let foreign = TaskIds { subtopology_id: "0".into(), partitions: vec![-1] };
                for active_tasks in [None, Some(Vec::new()), Some(vec![foreign])] {
                    let none = active_tasks.as_ref().map(|_| Vec::new());
                    let (group_id, member_id) = (group_id.clone(), member_id.clone());
                    let tasks = StreamsGroupHeartbeatRequest {
                        active_tasks,
                        standby_tasks: none.clone(),
                        warmup_tasks: none,
                        ..Default::default()
                    };
                    self.for_broker(
                        0,
                        StreamsGroupHeartbeatRequest { group_id, member_id, member_epoch, ..tasks },
                    );
                }
            }
            Protocol::Share => {
                self.for_broker(
                    1,
                    ShareGroupHeartbeatRequest { group_id, member_id, member_epoch, ..Default::default() },
                );
                return Some(());
            }
        }
        let group =
            OffsetFetchRequestGroup { group_id, member_id: Some(member_id), member_epoch, topics: None };
        self.for_broker(9, OffsetFetchRequest { groups: vec![group], ..Default::default() });
        self.commits(sender, member_epoch, id)
    }

    pub(super) fn of_member(&mut self, group: &Str, member: &Str, epoch: i32) -> Option<()> {
        let fact = self.facts.all.get(&Key::Member(group.clone(), member.clone()))?;
        self.as_member((group, member, fact.partner.as_ref()), fact.protocol, epoch)
    }

    /// Another member uses the instance id. It is preferably one of the group in its current epoch, which nothing else rejects.
    pub(super) fn of_instance(&mut self, group: &Str, instance: &Str) -> Option<()> {
        let (facts, view) = (self.facts, self.view);
        let holder = facts.all.get(&Key::Instance(group.clone(), instance.clone()))?.partner.as_ref()?;
        let stranger: Str = "probe".into();
        let other = members(facts, view, group)
            .filter(|(member, _)| *member != holder)
            .max_by_key(|(_, fact)| fact.since);
        let (member, fact) = other
            .or_else(|| Some((&stranger, facts.all.get(&Key::Member(group.clone(), holder.clone()))?)))?;
        let sender = (group, member, Some(instance));
        self.as_member(sender, fact.protocol, i32::try_from(fact.epoch).ok()?);
        self.for_broker(3, classic::leave(&membership(sender, 0)));
        if let Some(join) = self.groups.joins.get(group) {
            self.for_broker(
                9,
                JoinGroupRequest {
                    member_id: member.clone(),
                    group_instance_id: Some(instance.clone()),
                    ..join.clone()
                },
            );
        }
        if !facts.is_always_classic(group) {
            self.for_broker(1, heartbeat(sender, -1));
            self.for_broker(1, heartbeat(sender, -2));
            let join = ConsumerGroupHeartbeatRequest {
                rebalance_timeout_ms: 1_000,
                subscribed_topic_names: Some(Vec::new()),
                topic_partitions: Some(Vec::new()),
                ..heartbeat((group, &stranger, Some(instance)), 0)
            };
            self.for_broker(1, join);
        }
        Some(())
    }
}
