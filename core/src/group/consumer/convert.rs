//! How a group with members changes its protocol, in one batch of records.
//!
//! | from | to | when | allowed by |
//! |---|---|---|---|
//! | classic | consumer | a member of the consumer protocol joins | `upgrade`, `bidirectional` |
//! | consumer | classic | its last member of the consumer protocol is gone, and others are there | `downgrade`, `bidirectional` |
//!
//! Nobody loses its place or its offsets: members go on with what they hold, under the generation or epoch that they know,
//! and learn by their next heartbeat that they have to join again. A group without members changes its protocol whatever
//! `group.consumer.migration.policy` says.
//!
//! Source: KIP-848. Kafka: `GroupMetadataManager.convertToConsumerGroup`, `convertToClassicGroup`.

use alloc::format;
use alloc::vec::Vec;

use bytes::Bytes;
use klamm_wire::{ErrorCode, Str, Uuid};

use super::records::{Change, GroupEpoch, TargetEpoch};
use super::turn::ConsumerTurn;
use super::{Assignment, Classic, Current, Held, Member, State, Subscription};
use crate::flaw::Flaw;
use crate::group::classic::{CONSUMER, Group, Member as ClassicMember, Phase};
use crate::group::draft::Refusal;
use crate::group::records::{ClassicGroup, Record};
use crate::group::subscription;
use crate::sorted::{SortedMap, SortedSet};
use crate::timer::Timer;

/// Assignors that clients come with. What they put beside an assignment follows from it, and is not missed.
const OF_CLIENTS: [&str; 4] = ["range", "roundrobin", "sticky", "cooperative-sticky"];

impl ConsumerTurn<'_, '_> {
    /// A classic group goes on as this one, with the members that are in it now. `record` says what they hold: what the
    /// generation after it will give them, nobody has been told. So whoever takes a group over in the middle of a rebalance has to
    /// lead it on to another epoch, which is what is returned: else a static member that comes back at once would have nothing, for
    /// good. The same is true between the two generations of a cooperative rebalance, when what members have given up is nobody's.
    ///
    /// # Errors
    /// `GROUP_ID_NOT_FOUND`: the group stays what it is, and members of the consumer protocol stay out.
    pub(super) fn upgrade(&mut self, group: &Group, record: Option<&ClassicGroup>) -> Result<bool, Refusal> {
        let refused = |why: &str| {
            let message =
                format!("Cannot upgrade classic group {} to consumer group because {why}.", self.id);
            Err(Refusal::new(ErrorCode::GROUP_ID_NOT_FOUND, message))
        };
        let max = usize::try_from(self.cx.config.group_consumer_max_size).unwrap_or(usize::MAX);
        if group.members.is_empty() {
            self.forget_classic_deadlines(group);
            if group.generation > 0 {
                // Epochs go on from its generations, as long as its offsets keep the group.
                let change = GroupEpoch { epoch: group.generation, metadata_hash: 0 };
                self.change(Change::Epoch(Some(change)));
            }
            return Ok(false);
        } else if !self.cx.config.group_consumer_migration_policy.upgrades() {
            return refused("online upgrade is disabled");
        } else if !group.is_consumer() {
            return refused("the group does not use the consumer embedded protocol");
        } else if group.members.len() > max {
            return refused("the group size exceeds the consumer group maximum size");
        }
        let mut members = Vec::with_capacity(group.members.len());
        for (id, member) in &group.members {
            let Some(subscription) = upgraded(group, member) else {
                return refused("the embedded consumer protocol is malformed");
            };
            let Some(assigned) = self.held(id, member, record) else {
                return refused("an unsupported custom assignor is in use");
            };
            members.push((id.clone(), subscription, assigned));
        }
        self.forget_classic_deadlines(group);
        let epoch = group.generation;
        for (id, subscription, _) in &members {
            self.change(Change::Subscription(id.clone(), Some(subscription.clone())));
        }
        let metadata_hash = self.group.hash_of_topics(self.cx.image);
        self.change(Change::Epoch(Some(GroupEpoch { epoch, metadata_hash })));
        for (id, _, assigned) in &members {
            let target = assigned.iter().map(|(topic, it)| (*topic, it.keys().copied().collect()));
            self.change(Change::Target(id.clone(), Some(target.collect::<Assignment>())));
        }
        self.change(Change::TargetEpoch(Some(TargetEpoch { epoch, timestamp: None })));
        let is_rebalancing = !matches!(group.phase, Phase::Stable) || self.leaves_some(&members);
        let mut revoking = self.unrevoked(group, &members);
        for (id, _, mut assigned) in members {
            let mut revoking = revoking.remove(&id).unwrap_or_default();
            if self.cx.config.has_flaw(Flaw::UpgradeForgetsOwners) {
                (assigned, revoking) = (Held::new(), Held::new());
            }
            let state = if revoking.is_empty() { State::Stable } else { State::Unrevoked };
            let current = Current { epoch, previous_epoch: epoch, state, assigned, revoking };
            self.change(Change::Current(id.clone(), Some(current)));
            self.arm_session(&id);
        }
        Ok(is_rebalancing)
    }

    /// What members of a cooperative group said that they own when they joined, and nobody was given: they may be at work on it
    /// still, and join again when they are done. Kafka gives it to others at once.
    fn unrevoked(&self, group: &Group, members: &[(Str, Subscription, Held)]) -> SortedMap<Str, Held> {
        let held = members.iter().flat_map(|(.., held)| held);
        let mut taken: SortedSet<(Uuid, i32)> =
            held.flat_map(|(topic, it)| it.keys().map(|partition| (*topic, *partition))).collect();
        let mut revoking: SortedMap<Str, Held> = SortedMap::new();
        for (id, member) in &group.members {
            let said = metadata(group, member).and_then(|metadata| subscription::subscription(&metadata));
            for owned in said.into_iter().flat_map(|said| said.owned_partitions) {
                let Some(topic) = self.cx.image.topic(&owned.topic) else { continue };
                for partition in owned.partitions {
                    if topic.partitions.contains_key(&partition) && taken.insert((topic.id, partition)) {
                        let held = revoking.entry(id.clone()).or_default().entry(topic.id).or_default();
                        held.insert(partition, group.generation);
                    }
                }
            }
        }
        revoking
    }

    /// Whether members want a partition that none of them holds.
    fn leaves_some(&self, members: &[(Str, Subscription, Held)]) -> bool {
        let is_held = |topic: &Uuid, partition: &i32| {
            members.iter().any(|(.., held)| held.get(topic).is_some_and(|it| it.contains_key(partition)))
        };
        let names: SortedSet<&Str> = members.iter().flat_map(|(_, wants, _)| &wants.topics).collect();
        let mut topics = names.into_iter().filter_map(|name| self.cx.image.topic(name));
        topics.any(|topic| topic.partitions.keys().any(|partition| !is_held(&topic.id, partition)))
    }

    /// What a member of a classic group holds: what it was given in the generation that is written down. `None` if that
    /// cannot be read, or has something in it that only an assignor of users understands. Kafka refuses any such thing, and
    /// with it groups that are led by librdkafka's `cooperative-sticky`.
    fn held(&self, id: &Str, member: &ClassicMember, record: Option<&ClassicGroup>) -> Option<Held> {
        let Some(record) = record else { return Some(Held::new()) };
        let is_same = |it: &&crate::group::records::ClassicMember| {
            it.id == *id || (it.instance_id.is_some() && it.instance_id == member.instance_id)
        };
        let Some(written) = record.members.iter().find(is_same) else { return Some(Held::new()) };
        let assignment = subscription::assignment(&written.assignment)?;
        let is_known = record.protocol.as_deref().is_some_and(|name| OF_CLIENTS.contains(&name));
        if !is_known && assignment.user_data.is_some_and(|data| !data.is_empty()) {
            return None;
        }
        let topics = assignment.assigned_partitions.into_iter().filter(|topic| !topic.partitions.is_empty());
        let held = topics.filter_map(|topic| {
            let partitions = topic.partitions.into_iter().map(|partition| (partition, record.generation));
            Some((self.cx.image.topic(&topic.topic)?.id, partitions.collect::<SortedMap<i32, i32>>()))
        });
        Some(held.collect())
    }

    /// Nobody waits for the rebalance of a classic group any more, nor for ids that were to become members of it.
    fn forget_classic_deadlines(&mut self, group: &Group) {
        self.set_timer(Timer::GroupRebalance(self.shard, self.id.clone()), None);
        for member in &group.pending {
            self.set_timer(Timer::GroupMember(self.shard, self.id.clone(), member.clone()), None);
        }
    }

    /// Ends this group and lets its members go on in a classic one, if that is allowed; whether it is so.
    pub(super) fn maybe_downgrade(&mut self) -> bool {
        let config = self.cx.config;
        let max = usize::try_from(config.group_max_size).unwrap_or(usize::MAX);
        let may = config.group_consumer_migration_policy.downgrades() && self.group.members.len() <= max;
        may && self.downgrade()
    }

    /// Ends this group and lets its members go on in a classic one, if they all speak that protocol; whether it is so.
    pub(super) fn downgrade(&mut self) -> bool {
        let Some(group) = self.downgraded() else { return false };
        let mut records = self.group.tombstones(self.id);
        let value = ClassicGroup { has_to_rejoin: !group.members.is_empty(), ..group.to_record() };
        records.push(Record::Group { group: self.id.clone(), value: Some(value) });
        if !self.fits_with(&records) {
            // It goes on as it is: members of the classic protocol are served here as well.
            return false;
        }
        let members: Vec<Str> = self.group.members.keys().cloned().collect();
        for member in &members {
            self.forget_deadlines(member);
        }
        self.end_as(group, records);
        true
    }

    /// The classic group that this one would be; `None` if its members have no assignor in common.
    fn downgraded(&self) -> Option<Group> {
        let mut group = Group::load(None);
        group.generation = self.group.epoch;
        group.state_timestamp = Some(self.cx.now.wall_ms);
        for (id, member) in &self.group.members {
            group.add(id.clone(), &CONSUMER.into(), downgraded_member(member)?);
        }
        if group.members.is_empty() {
            return Some(group);
        }
        let (_, any) = group.members.first_key_value()?;
        let is_common = |name: &Str| group.members.values().all(|member| member.supports(name));
        any.protocols.iter().find(|own| is_common(&own.name))?;
        let protocol = group.select_protocol();
        for (id, member) in &mut group.members {
            // What it still has to revoke, it still holds.
            let mut held: SortedMap<_, SortedSet<i32>> = SortedMap::new();
            for (topic, partition) in self.group.members[id].current.held() {
                held.entry(topic).or_default().insert(partition);
            }
            let held = held.into_iter().map(|(topic, partitions)| (topic, partitions.into_iter().collect()));
            member.assignment = subscription::write_assignment(&member.metadata(&protocol), self.named(held));
        }
        group.protocol = Some(protocol);
        group.phase = Phase::Stable;
        Some(group)
    }
}

/// What a member of a classic group has said when it joined.
fn metadata(group: &Group, member: &ClassicMember) -> Option<Bytes> {
    // A group that is in its first rebalance has not chosen a protocol: then any will do, they all say the same.
    match &group.protocol {
        Some(protocol) if member.supports(protocol) => Some(member.metadata(protocol)),
        _ => Some(member.protocols.first()?.metadata.clone()),
    }
}

/// What a member of a classic group wants; `None` if it does not say so as consumers do.
fn upgraded(group: &Group, member: &ClassicMember) -> Option<Subscription> {
    let said = subscription::subscription(&metadata(group, member)?)?;
    Some(Subscription {
        instance_id: member.instance_id.clone(),
        rack_id: said.rack_id.filter(|rack| !rack.is_empty()),
        client_id: member.client_id.clone(),
        client_host: member.client_host.clone(),
        topics: said.topics.into_iter().collect(),
        regex: None,
        rebalance_timeout_ms: member.rebalance_timeout_ms,
        assignor: None,
        classic: Some(Classic {
            session_timeout_ms: member.session_timeout_ms,
            protocols: member.protocols.clone(),
        }),
    })
}

/// The member in a classic group; `None` for one that does not speak its protocol.
fn downgraded_member(member: &Member) -> Option<ClassicMember> {
    let subscription = &member.subscription;
    let classic = subscription.classic.as_ref()?;
    Some(ClassicMember {
        instance_id: subscription.instance_id.clone(),
        client_id: subscription.client_id.clone(),
        client_host: subscription.client_host.clone(),
        rebalance_timeout_ms: subscription.rebalance_timeout_ms,
        session_timeout_ms: classic.session_timeout_ms,
        protocols: classic.protocols.clone(),
        assignment: Bytes::new(),
        is_new: false,
        sync_pending: false,
        joining: None,
        syncing: None,
    })
}
