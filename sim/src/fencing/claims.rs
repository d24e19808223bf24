//! The epochs in each request.

use klamm_core::edge::ListenerKind;
use klamm_core::types::{BrokerId, OFFSETS_TOPIC, TopicIdPartition};
use klamm_wire::batch::BatchHeader;
use klamm_wire::messages::{AlterPartitionRequest, FetchRequest, Request};
use klamm_wire::{Str, Uuid};

use super::facts::{Facts, View};
use super::keys::{Claim, Item, Key, Rule, resolve, shard};
use super::resets::share_session;

/// The first version of EndTxn that bumps the epoch, so that a retry carries the previous one (KIP-890).
pub(super) const END_TXN_BUMPS: i16 = 5;

/// The claims of one request. Negative epochs mean "not known" or "leaving", and claim nothing.
struct Claims<'a> {
    view: &'a View<'a>,
    facts: &'a Facts,
    all: Vec<Claim>,
}

/// The epochs that a request carries.
pub(super) fn of(
    view: &View<'_>,
    facts: &Facts,
    listener: ListenerKind,
    version: i16,
    request: &Request,
) -> Vec<Claim> {
    let mut claims = Claims { view, facts, all: Vec::new() };
    claims.of_partitions(listener, request);
    claims.of_controllers(request);
    claims.of_transactions(version, request);
    claims.of_groups(request);
    claims.of_shares(request);
    claims.all
}

/// The follower that fetches; `None` for a consumer.
pub(super) fn follower(fetch: &FetchRequest) -> Option<BrokerId> {
    Some(fetch.replica_id.max(fetch.replica_state.replica_id)).filter(|id| *id >= 0)
}

fn by_id(topic_id: Uuid, partition: i32) -> (TopicIdPartition, Item) {
    (TopicIdPartition { topic_id, partition }, Item::Partition(Str::default(), topic_id, partition))
}

impl Claims<'_> {
    fn add_with(&mut self, key: Key, epoch: impl Into<i64>, rule: Rule, item: Item) {
        let epoch = epoch.into();
        if epoch >= 0 {
            self.all.push(Claim { key, epoch, rule, item });
        }
    }

    fn add(&mut self, key: Key, epoch: impl Into<i64>, item: Item) {
        self.add_with(key, epoch, Rule::Current, item);
    }

    fn add_at(
        &mut self,
        (name, id, index): (&Str, Uuid, i32),
        epoch: impl Into<i64>,
        key: impl FnOnce(TopicIdPartition) -> Key,
    ) {
        if let Some(partition) = resolve(self.view.image, name, id, index) {
            self.add(key(partition), epoch, Item::Partition(name.clone(), id, index));
        }
    }

    fn of_partitions(&mut self, listener: ListenerKind, request: &Request) {
        match request {
            Request::Fetch(fetch) if listener == ListenerKind::Controller => {
                let partitions = fetch.topics.iter().flat_map(|topic| &topic.partitions);
                partitions.for_each(|data| self.add(Key::Quorum, data.current_leader_epoch, Item::Whole));
            }
            // The lookup of a repair reads files, on any replica. It has no session and uses none of these epochs.
            Request::Fetch(fetch)
                if fetch.replica_state.replica_id >= 0 && fetch.rack_id.starts_with("klamm.repair") => {}
            Request::Fetch(fetch) => {
                if fetch.session_epoch > 0 {
                    let key = Key::FetchSession(self.view.node, fetch.session_id);
                    self.add(key, fetch.session_epoch, Item::Named(Str::default()));
                }
                for topic in &fetch.topics {
                    for data in &topic.partitions {
                        let partition = (&topic.topic, topic.topic_id, data.partition);
                        self.add_at(partition, data.current_leader_epoch, Key::Leader);
                        if let Some(replica) = follower(fetch) {
                            self.add_at(partition, fetch.replica_state.replica_epoch, |_| {
                                Key::Broker(replica)
                            });
                        }
                    }
                }
            }
            Request::ListOffsets(request) => {
                for topic in &request.topics {
                    for data in &topic.partitions {
                        let partition = (&topic.name, Uuid::ZERO, data.partition_index);
                        self.add_at(partition, data.current_leader_epoch, Key::Leader);
                    }
                }
            }
            Request::OffsetForLeaderEpoch(request) => {
                for topic in &request.topics {
                    for data in &topic.partitions {
                        self.add_at(
                            (&topic.topic, Uuid::ZERO, data.partition),
                            data.current_leader_epoch,
                            Key::Leader,
                        );
                    }
                }
            }
            Request::Produce(request) => {
                for topic in &request.topic_data {
                    for data in &topic.partition_data {
                        let first = data.records.as_ref().and_then(|records| records.chunks().first());
                        let Some(Ok(batch)) = first.map(|bytes| BatchHeader::read(bytes)) else { continue };
                        let key = |partition| Key::Producer(partition, batch.producer_id);
                        self.add_at((&topic.name, topic.topic_id, data.index), batch.producer_epoch, key);
                    }
                }
            }
            _ => {}
        }
    }

    fn of_controllers(&mut self, request: &Request) {
        macro_rules! quorum {
            ($request:ident.$field:ident) => {
                for data in $request.topics.iter().flat_map(|topic| &topic.partitions) {
                    self.add(Key::Quorum, data.$field, Item::Whole);
                }
            };
        }
        match request {
            Request::AlterPartition(request) => self.of_proposals(request),
            Request::BrokerHeartbeat(it) => self.add(Key::Broker(it.broker_id), it.broker_epoch, Item::Whole),
            Request::AllocateProducerIds(it) => {
                self.add(Key::Broker(it.broker_id), it.broker_epoch, Item::Whole)
            }
            Request::AssignReplicasToDirs(it) => {
                self.add(Key::Broker(it.broker_id), it.broker_epoch, Item::Whole)
            }
            Request::Vote(request) => quorum!(request.replica_epoch),
            Request::BeginQuorumEpoch(request) => quorum!(request.leader_epoch),
            Request::EndQuorumEpoch(request) => quorum!(request.leader_epoch),
            Request::FetchSnapshot(request) => quorum!(request.current_leader_epoch),
            Request::UpdateRaftVoter(request) => {
                self.add(Key::Quorum, request.current_leader_epoch, Item::Whole)
            }
            _ => {}
        }
    }

    fn of_proposals(&mut self, request: &AlterPartitionRequest) {
        self.add(Key::Broker(request.broker_id), request.broker_epoch, Item::Whole);
        for topic in &request.topics {
            for data in &topic.partitions {
                let (id, item) = by_id(topic.topic_id, data.partition_index);
                self.add(Key::Leader(id), data.leader_epoch, item.clone());
                self.add(Key::Partition(id), data.partition_epoch, item.clone());
                for member in &data.new_isr_with_epochs {
                    self.add(Key::Broker(member.broker_id), member.broker_epoch, item.clone());
                }
            }
        }
    }

    fn of_transactions(&mut self, version: i16, request: &Request) {
        let key = |id: &Str, producer_id| Key::Transaction(id.clone(), producer_id);
        match request {
            Request::InitProducerId(it) => {
                if let Some(id) = &it.transactional_id {
                    self.add_with(
                        key(id, it.producer_id),
                        it.producer_epoch,
                        Rule::CurrentOrPrevious,
                        Item::Whole,
                    );
                }
            }
            Request::AddPartitionsToTxn(it) if it.transactions.is_empty() => {
                let key = key(&it.v3_and_below_transactional_id, it.v3_and_below_producer_id);
                self.add(key, it.v3_and_below_producer_epoch, Item::Whole);
            }
            Request::AddPartitionsToTxn(request) => {
                for it in &request.transactions {
                    let item = Item::Named(it.transactional_id.clone());
                    self.add(key(&it.transactional_id, it.producer_id), it.producer_epoch, item);
                }
            }
            Request::AddOffsetsToTxn(it) => {
                self.add(key(&it.transactional_id, it.producer_id), it.producer_epoch, Item::Whole);
            }
            Request::EndTxn(it) => {
                let rule = if version >= END_TXN_BUMPS { Rule::CurrentOrPrevious } else { Rule::Current };
                self.add_with(
                    key(&it.transactional_id, it.producer_id),
                    it.producer_epoch,
                    rule,
                    Item::Whole,
                );
            }
            Request::WriteTxnMarkers(request) => {
                for (place, marker) in request.markers.iter().enumerate() {
                    for topic in &marker.topics {
                        for index in &topic.partition_indexes {
                            let Some(id) = resolve(self.view.image, &topic.name, Uuid::ZERO, *index) else {
                                continue;
                            };
                            let item = || Item::Marker(place, topic.name.clone(), *index);
                            self.add(Key::Producer(id, marker.producer_id), marker.producer_epoch, item());
                            self.add(
                                Key::Coordinator(id, marker.producer_id),
                                marker.coordinator_epoch,
                                item(),
                            );
                            if marker.transaction_version >= 2 {
                                self.add(Key::Marker(id, marker.producer_id), marker.producer_epoch, item());
                            }
                        }
                    }
                }
            }
            _ => {}
        }
    }

    fn of_instance(&mut self, group: &Str, member: &Str, instance: Option<&Str>, item: Item) {
        if let Some(instance) = instance.filter(|_| !member.is_empty()) {
            self.add_with(
                Key::Instance(group.clone(), instance.clone()),
                0,
                Rule::Holder(member.clone()),
                item,
            );
        }
    }

    fn of_classic(
        &mut self,
        (group, member): (&Str, &Str),
        instance: Option<&Str>,
        generation: i32,
        item: Item,
    ) {
        self.add(Key::Member(group.clone(), member.clone()), generation, item.clone());
        self.of_instance(group, member, instance, item);
    }

    /// A classic group takes commits of its generation only. Other groups also take an earlier epoch, for a partition that the
    /// member has held since (KIP-1251).
    fn of_commit(
        &mut self,
        (group, member): (&Str, &Str),
        instance: Option<&Str>,
        epoch: i32,
        partition: (&Str, Uuid, i32),
    ) {
        let item = Item::Partition(partition.0.clone(), partition.1, partition.2);
        if epoch >= 0 && self.facts.is_always_classic(group) {
            return self.of_classic((group, member), instance, epoch, item);
        }
        self.add_with(Key::Member(group.clone(), member.clone()), epoch, Rule::AnyOfMember, item);
        self.add_at(partition, epoch, |id| Key::Assignment(group.clone(), member.clone(), id));
    }

    /// The previous epoch is accepted from a member that owns nothing outside its assignment.
    fn of_heartbeat(&mut self, group: &Str, member: &Str, epoch: i32, may_retry: bool) {
        let rule = if may_retry { Rule::CurrentOrPrevious } else { Rule::Current };
        if epoch > 0 {
            self.add_with(Key::Member(group.clone(), member.clone()), epoch, rule, Item::Whole);
        }
    }

    fn of_groups(&mut self, request: &Request) {
        match request {
            Request::JoinGroup(it) => {
                self.of_instance(&it.group_id, &it.member_id, it.group_instance_id.as_ref(), Item::Whole);
            }
            Request::Heartbeat(it) => {
                self.of_classic(
                    (&it.group_id, &it.member_id),
                    it.group_instance_id.as_ref(),
                    it.generation_id,
                    Item::Whole,
                );
            }
            Request::SyncGroup(it) => {
                self.of_classic(
                    (&it.group_id, &it.member_id),
                    it.group_instance_id.as_ref(),
                    it.generation_id,
                    Item::Whole,
                );
            }
            Request::LeaveGroup(request) => {
                for it in &request.members {
                    let item = Item::Named(it.member_id.clone());
                    self.of_instance(&request.group_id, &it.member_id, it.group_instance_id.as_ref(), item);
                }
            }
            Request::OffsetCommit(it) => {
                let (member, instance) = ((&it.group_id, &it.member_id), it.group_instance_id.as_ref());
                for topic in &it.topics {
                    for data in &topic.partitions {
                        let partition = (&topic.name, topic.topic_id, data.partition_index);
                        self.of_commit(member, instance, it.generation_id_or_member_epoch, partition);
                    }
                }
            }
            Request::TxnOffsetCommit(it) => {
                let (member, instance) = ((&it.group_id, &it.member_id), it.group_instance_id.as_ref());
                for topic in &it.topics {
                    for data in &topic.partitions {
                        self.of_commit(
                            member,
                            instance,
                            it.generation_id,
                            (&topic.name, Uuid::ZERO, data.partition_index),
                        );
                    }
                }
                if let Some(log) = shard(self.view.image, OFFSETS_TOPIC, &it.group_id) {
                    self.add(Key::Producer(log, it.producer_id), it.producer_epoch, Item::Whole);
                }
            }
            Request::OffsetFetch(request) => {
                for it in &request.groups {
                    let Some(member) = &it.member_id else { continue };
                    let (key, item) =
                        (Key::Member(it.group_id.clone(), member.clone()), Item::Named(it.group_id.clone()));
                    self.add_with(key, it.member_epoch, Rule::CurrentIfMember, item);
                }
            }
            Request::ConsumerGroupHeartbeat(it) => {
                // No assignment has a negative partition.
                let mut owned = it.topic_partitions.iter().flatten().flat_map(|topic| &topic.partitions);
                let may_retry = it.topic_partitions.is_some() && owned.all(|partition| *partition >= 0);
                self.of_heartbeat(&it.group_id, &it.member_id, it.member_epoch, may_retry);
                match &it.instance_id {
                    Some(instance) if it.member_epoch == 0 => {
                        let key = Key::Instance(it.group_id.clone(), instance.clone());
                        self.add_with(key, 0, Rule::Successor(it.member_id.clone()), Item::Whole);
                    }
                    instance => self.of_instance(&it.group_id, &it.member_id, instance.as_ref(), Item::Whole),
                }
            }
            Request::StreamsGroupHeartbeat(it) => {
                let mut owned = it.active_tasks.iter().flatten().flat_map(|tasks| &tasks.partitions);
                let may_retry = it.active_tasks.is_some() && owned.all(|partition| *partition >= 0);
                self.of_heartbeat(&it.group_id, &it.member_id, it.member_epoch, may_retry);
            }
            Request::ShareGroupHeartbeat(it) => {
                self.of_heartbeat(&it.group_id, &it.member_id, it.member_epoch, true)
            }
            _ => {}
        }
    }

    fn of_shares(&mut self, request: &Request) {
        if let Some((group, member, epoch @ 1..)) = share_session(request) {
            self.add(Key::ShareSession(self.view.node, group.clone(), member.clone()), epoch, Item::Whole);
        }
        match request {
            Request::InitializeShareGroupState(it) => {
                for topic in &it.topics {
                    // Without a start offset, the request leaves an existing state as it is.
                    for data in topic.partitions.iter().filter(|data| data.start_offset >= 0) {
                        let (id, item) = by_id(topic.topic_id, data.partition);
                        self.add(Key::ShareState(it.group_id.clone(), id), data.state_epoch, item);
                    }
                }
            }
            Request::ReadShareGroupState(it) => {
                for topic in &it.topics {
                    for data in &topic.partitions {
                        let (id, item) = by_id(topic.topic_id, data.partition);
                        self.add(Key::ShareLeader(it.group_id.clone(), id), data.leader_epoch, item);
                    }
                }
            }
            Request::WriteShareGroupState(it) => {
                for topic in &it.topics {
                    for data in &topic.partitions {
                        let (id, item) = by_id(topic.topic_id, data.partition);
                        self.add(Key::ShareLeader(it.group_id.clone(), id), data.leader_epoch, item.clone());
                        self.add(Key::ShareState(it.group_id.clone(), id), data.state_epoch, item);
                    }
                }
            }
            _ => {}
        }
    }
}
