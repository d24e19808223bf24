//! The model: the lowest epoch that a node may still accept, for each key.
//!
//! Leader, partition and broker epochs come from the metadata that the node has published. All others come from its responses and
//! appends. What the leader of a log has acknowledged also binds a later leader, if that leader's own log has the same records.

use klamm_core::config::Config;
use klamm_core::image::MetadataImage;
use klamm_core::sorted::{SortedMap, SortedSet};
use klamm_core::types::{LeaderEpoch, Offset, TopicIdPartition};
use klamm_wire::Str;

use super::keys::{Claim, Key, Reset, Rule};
use crate::clock::Time;
use crate::network::NodeId;
use crate::replicas::{Entry, ReplicaLog, Replicas};

/// Orders everything that the monitor sees, at all nodes.
pub(super) type Tick = u64;

/// A node at one moment.
pub(super) struct View<'a> {
    pub(super) node: NodeId,
    pub(super) now: Time,
    pub(super) image: &'a MetadataImage,
    pub(super) config: &'a Config,
    pub(super) replicas: &'a Replicas,
}

impl View<'_> {
    /// The node's replica of a partition.
    pub(super) fn log(&self, id: TopicIdPartition) -> Option<&ReplicaLog> {
        self.replicas.partitions()[self.replicas.identified(id)?].log(self.node)
    }
}

/// A period in which a node leads a partition without loading its log again.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Term {
    /// Its start, which also identifies it.
    pub(super) since: Tick,
    pub(super) epoch: LeaderEpoch,
}

/// The records that a later leader must have for a fact to bind it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Basis {
    /// The fact is only in the leader's memory.
    Memory,
    /// This batch, unchanged by compaction.
    Batch(Entry),
    /// Everything up to this offset, which has this epoch.
    Prefix(Offset, LeaderEpoch),
}

/// The leader from which a fact was learned.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Origin {
    pub(super) log: TopicIdPartition,
    pub(super) term: Term,
    pub(super) basis: Basis,
}

/// The protocol of a group's member.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Protocol {
    #[default]
    Classic,
    Consumer,
    Streams,
    Share,
}

/// What is known of a key.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Fact {
    /// The current epoch is at least this one.
    pub(super) epoch: i64,
    /// The lowest epoch that a retry may carry.
    pub(super) retry_epoch: i64,
    /// It was true at some moment after this one.
    pub(super) since: Tick,
    pub(super) time: Time,
    /// `None` for sessions, which belong to a process.
    pub(super) origin: Option<Origin>,
    /// Of a member: it has left the group or has expired.
    pub(super) is_removed: bool,
    /// Of a member.
    pub(super) protocol: Protocol,
    /// Of a member, its instance id; of an instance id, its member.
    pub(super) partner: Option<Str>,
}

impl Fact {
    pub(super) fn of(epoch: impl Into<i64>) -> Self {
        let epoch = epoch.into();
        Self { epoch, retry_epoch: epoch, ..Self::default() }
    }
}

/// The requests that may have set some epochs back.
#[derive(Clone, Copy, Debug, Default)]
struct Resetting {
    unanswered: u32,
    last: Tick,
}

/// What one process has published.
#[derive(Clone, Debug, Default)]
pub(super) struct Published {
    pub(super) terms: SortedMap<TopicIdPartition, Term>,
    pub(super) quorum_epoch: Option<LeaderEpoch>,
    pub(super) leads_quorum: bool,
}

/// Everything that is known of epochs.
#[derive(Clone, Debug, Default)]
pub(super) struct Facts {
    pub(super) all: SortedMap<Key, Fact>,
    pub(super) nodes: Vec<Published>,
    /// The highest epoch in which any node has led a partition.
    newest: SortedMap<TopicIdPartition, LeaderEpoch>,
    resets: SortedMap<Reset, Resetting>,
    /// Groups that have received a heartbeat of another protocol than the classic one.
    pub(super) converted: SortedSet<Str>,
    /// The lowest and highest difference between any wall clock and true time, in milliseconds.
    clock_offsets: Option<(i64, i64)>,
}

impl Facts {
    pub(super) fn new(nodes: usize) -> Self {
        Self { nodes: vec![Published::default(); nodes], ..Self::default() }
    }

    pub(super) fn is_always_classic(&self, group: &Str) -> bool {
        !self.converted.contains(group)
    }

    pub(super) fn term(&self, node: NodeId, log: TopicIdPartition) -> Option<Term> {
        self.nodes[node].terms.get(&log).copied()
    }

    pub(super) fn begin_term(&mut self, node: NodeId, log: TopicIdPartition, term: Term) {
        self.nodes[node].terms.insert(log, term);
        let newest = self.newest.entry(log).or_insert(term.epoch);
        *newest = term.epoch.max(*newest);
    }

    /// A new process knows neither the sessions nor the roles of the one before.
    pub(super) fn restart(&mut self, node: NodeId) {
        self.nodes[node] = Published::default();
        self.all.retain(
            |key, _| !matches!(key, Key::FetchSession(at, _) | Key::ShareSession(at, ..) if *at == node),
        );
    }

    pub(super) fn read_clock(&mut self, now: Time, wall_ms: i64) {
        let offset = wall_ms - now.as_ms().cast_signed();
        let (low, high) = self.clock_offsets.unwrap_or((offset, offset));
        self.clock_offsets = Some((low.min(offset), high.max(offset)));
    }

    pub(super) fn begin_reset(&mut self, reset: &Reset, tick: Tick) {
        let resetting = self.resets.entry(reset.clone()).or_default();
        *resetting = Resetting { unanswered: resetting.unanswered + 1, last: tick };
    }

    /// Returns whether no other reset overlapped this one, which began at `began`.
    pub(super) fn end_reset(&mut self, reset: &Reset, began: Tick, tick: Tick) -> bool {
        let resetting = self.resets.get_mut(reset).expect("the reset has begun");
        let was_alone = resetting.last == began;
        // Share state is deleted some time after the response, perhaps by a request that does not leave the node.
        let ends = !matches!(reset, Reset::ShareGroup(_));
        *resetting = Resetting { unanswered: resetting.unanswered - u32::from(ends), last: tick };
        was_alone
    }

    /// Responses that are still waiting say nothing about the present.
    pub(super) fn disturb(&mut self, reset: Reset, tick: Tick) {
        self.resets.entry(reset).or_default().last = tick;
    }

    /// Whether nothing can have set the epoch back after `since`.
    pub(super) fn is_undisturbed(&self, key: &Key, since: Tick) -> bool {
        let resetting = key.reset().and_then(|reset| self.resets.get(&reset));
        resetting.is_none_or(|resetting| resetting.unanswered == 0 && resetting.last <= since)
    }

    /// Whether some node's wall clock may have advanced by `lifetime_ms` since `time`.
    fn may_have_passed(&self, view: &View<'_>, time: Time, lifetime_ms: i64) -> bool {
        let (low, high) = self.clock_offsets.unwrap_or_default();
        // Both times are rounded to milliseconds.
        (view.now.as_ms() - time.as_ms()).cast_signed() + (high - low) + 2 >= lifetime_ms
    }

    /// Whether the node has to know a fact.
    pub(super) fn binds(&self, view: &View<'_>, key: &Key, fact: &Fact) -> bool {
        let is_known = match (key, fact.origin) {
            (Key::FetchSession(node, _) | Key::ShareSession(node, ..), _) => *node == view.node,
            (_, origin) => origin.is_some_and(|origin| self.has_inherited(view, origin)),
        };
        let may_have_expired = match key {
            Key::Producer(..) | Key::Coordinator(..) | Key::Marker(..) => {
                self.may_have_passed(view, fact.time, view.config.producer_id_expiration_ms)
            }
            _ => false,
        };
        is_known && !may_have_expired && self.is_undisturbed(key, fact.since)
    }

    fn has_inherited(&self, view: &View<'_>, origin: Origin) -> bool {
        let Some(term) = self.term(view.node, origin.log) else { return false };
        if term == origin.term {
            return true;
        }
        let log = view.log(origin.log).filter(|_| term.epoch >= origin.term.epoch);
        let truth = view.replicas.identified(origin.log).map(|index| &view.replicas.partitions()[index]);
        let has_lost = truth.is_some_and(|truth| truth.lost_in > origin.term.epoch);
        log.is_some_and(|log| match origin.basis {
            Basis::Memory => false,
            Basis::Batch(batch) => log.entries_from(batch.base).next() == Some(&batch),
            // A coordinator deletes a prefix once a later snapshot replaces it, and an allowed loss can take that snapshot.
            Basis::Prefix(..) if has_lost && log.start > 0 => false,
            Basis::Prefix(offset, epoch) => epoch >= 0 && log.epoch_at(offset) == epoch,
        })
    }

    /// The fact about a key, if the node has to know it.
    pub(super) fn get(&self, view: &View<'_>, key: &Key) -> Option<&Fact> {
        self.all.get(key).filter(|fact| self.binds(view, key, fact))
    }

    /// Whether a member of a consumer or streams group is certainly still in it. Only this leader's removals are all seen.
    fn is_live(&self, view: &View<'_>, member: &Fact) -> bool {
        let is_own =
            member.origin.is_some_and(|origin| self.term(view.node, origin.log) == Some(origin.term));
        is_own && !member.is_removed && matches!(member.protocol, Protocol::Consumer | Protocol::Streams)
    }

    /// The epoch that the node has published for a key.
    pub(super) fn published(&self, view: &View<'_>, key: &Key) -> Option<i64> {
        match key {
            Key::Leader(id) => view.image.partition(*id).map(|state| state.leader_epoch.into()),
            Key::Partition(id) => view.image.partition(*id).map(|state| state.partition_epoch.into()),
            Key::Broker(id) => view.image.brokers.get(id).map(|broker| broker.epoch),
            Key::Quorum => self.nodes[view.node].quorum_epoch.map(i64::from),
            _ => None,
        }
    }

    /// The lowest epoch that the node may accept for a claim; `i64::MAX` if it may accept none, and `None` if that is not known.
    pub(super) fn floor(&self, view: &View<'_>, claim: &Claim) -> Option<i64> {
        if matches!(claim.key, Key::Leader(_) | Key::Partition(_) | Key::Broker(_) | Key::Quorum) {
            return self.published(view, &claim.key);
        }
        let fact = self.get(view, &claim.key)?;
        let is_other = |member: &Str| fact.partner.as_ref() != Some(member);
        match (&claim.rule, &claim.key) {
            // A static member may be replaced by one of the classic protocol, which converts the group.
            (Rule::CurrentIfMember, _) => {
                (self.is_live(view, fact) && fact.partner.is_none()).then_some(fact.epoch)
            }
            _ if fact.is_removed => Some(i64::MAX),
            (Rule::Current, _) => Some(fact.epoch),
            // InitProducerId accepts any epoch for a transactional id that has expired.
            (Rule::CurrentOrPrevious, Key::Transaction(..)) => {
                let lifetime_ms = view.config.transactional_id_expiration_ms;
                (!self.may_have_passed(view, Time::default(), lifetime_ms)).then_some(fact.retry_epoch)
            }
            (Rule::CurrentOrPrevious, _) => Some(fact.retry_epoch),
            (Rule::AnyOfMember, _) => Some(0),
            (Rule::Holder(member), _) => is_other(member).then_some(i64::MAX),
            (Rule::Successor(member), Key::Instance(group, _)) => {
                let holder = self.get(view, &Key::Member(group.clone(), fact.partner.clone()?))?;
                (is_other(member) && self.is_live(view, holder)).then_some(i64::MAX)
            }
            (Rule::Successor(_), _) => None,
        }
    }

    pub(super) fn is_stale(&self, view: &View<'_>, claim: &Claim) -> bool {
        self.floor(view, claim).is_some_and(|floor| claim.epoch < floor)
    }

    /// Replaces what is known of a key.
    pub(super) fn set(&mut self, key: Key, fact: Fact) {
        // A deposed leader does not know what its successor has reset since.
        let is_deposed = fact
            .origin
            .is_some_and(|it| self.newest.get(&it.log).is_some_and(|newest| *newest > it.term.epoch));
        if is_deposed {
            self.all.remove(&key);
        } else if self.is_undisturbed(&key, fact.since) {
            self.all.insert(key, fact);
        }
    }

    /// As [`Self::set`], unless as much is known already.
    pub(super) fn raise(&mut self, view: &View<'_>, key: Key, fact: Fact) {
        let rank = |fact: &Fact| {
            let is_durable = fact.origin.is_some_and(|origin| origin.basis != Basis::Memory);
            (fact.is_removed, fact.epoch, is_durable)
        };
        if self.get(view, &key).is_none_or(|known| rank(known) < rank(&fact)) {
            self.set(key, fact);
        }
    }
}
