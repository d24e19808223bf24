//! Promises: what was acknowledged or shown, and what the elections and losses since then leave of it.
//!
//! A promise names an offset and the leader epoch of the record there, and those two name the record. It stands as long
//! as the log of every leader elected since has that epoch at that offset; when one has not, either the contract says
//! that it need not, and the loss is counted, or a promise is broken.

use core::ops::RangeFrom;

use klamm_core::config::FlushPolicy;
use klamm_core::sorted::SortedSet;
use klamm_core::types::{LeaderEpoch, Offset};

use super::excuse::Excuse;
use super::{Fate, Ledger, PartitionId, Told};
use crate::checkers::{Check, Violation};
use crate::clients::record::{ReadBatch, ReadRecord, RecordId};
use crate::clock::Time;
use crate::coverage::Point;
use crate::describe::plain;
use crate::network::{NodeId, Stamp};
use crate::replicas::Timeline;
use crate::waivers::{
    FAILOVER, FORGOTTEN_PRODUCER, LOST_PRODUCER_STATE, Resource, Scope, Subject, UNCLEAN_ELECTION, Waiver,
};

/// How much was promised.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Level {
    /// The leader holds it (acks=1).
    Leader,
    /// It is committed: acknowledged with acks=all, or given to a consumer.
    Committed,
}

/// A record that was promised to be at an offset.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Promise {
    /// Which record.
    pub id: RecordId,
    /// The epoch it was appended in; -1 if that is not known.
    pub epoch: LeaderEpoch,
    /// How much was promised.
    pub level: Level,
    /// Who has promised it.
    pub node: NodeId,
}

/// Somebody began to lead a partition.
#[derive(Clone, Debug)]
pub(crate) struct Election {
    /// Who.
    pub(crate) node: NodeId,
    /// Since when.
    pub(crate) epoch: LeaderEpoch,
    /// The controller has called it so, whether anything is lost by it or not.
    pub(crate) is_unclean: bool,
    /// The epochs of its log, and where that ended.
    pub(crate) timeline: Timeline,
    /// Where its log has begun, or begun anew.
    pub(crate) begun: Offset,
    /// From this offset on, what was committed may be gone, and why.
    pub(crate) lost: Option<(Offset, Excuse)>,
    /// From this offset on, the new leader itself has lost what it had, and why.
    pub(crate) own_lost: Option<(Offset, Excuse)>,
}

/// An election as later promises need to know it.
#[derive(Clone, Debug)]
pub(super) struct Past {
    /// Everything stamped before it was sent before it.
    moment: u32,
    time: Time,
    /// Below it the leader had deleted its records.
    start: Offset,
    /// Records from here on that were promised before are not in the leader's log.
    end: Offset,
    node: NodeId,
    epoch: LeaderEpoch,
    is_unclean: bool,
    begun: Offset,
    lost: Option<(Offset, Excuse)>,
}

impl super::PartitionFacts {
    /// The subject of a violation in which the record at `before` is appended again at `offset`. A leader in between may have begun
    /// its log after the first copy was deleted. Or the second copy came with the leader of another history, which has deleted the
    /// offset at which the two diverge.
    pub(crate) fn repetition(&self, before: Offset, offset: Offset) -> Subject {
        let is_forgotten = |past: &Past| past.begun > before && past.end <= offset;
        let is_of_other_history = |past: &Past| {
            past.start > before && past.lost.is_some_and(|(from, _)| (from..past.end).contains(&offset))
        };
        Subject::of(Scope::partition(&self.name))
            .granted_if(self.elections.iter().any(is_forgotten), &FORGOTTEN_PRODUCER)
            .granted_if(self.elections.iter().any(is_of_other_history), &LOST_PRODUCER_STATE)
    }

    /// Whether the leader of an epoch has begun to lead only behind a later unclean election. Its log may part from that one's
    /// anywhere.
    fn was_overtaken(&self, epoch: LeaderEpoch) -> bool {
        let is_later = |past: &Past| past.epoch > epoch && past.is_unclean;
        epoch >= 0
            && self.elections.iter().all(|past| past.epoch != epoch)
            && self.elections.iter().any(is_later)
    }

    /// The subject of a violation in which a record is lost. Only the `elections` at these times can explain that.
    fn loss(&self, offset: Offset, promise: &Promise, elections: RangeFrom<Time>) -> Subject {
        let mut subject = Subject::of(Scope::partition(&self.name).offset(offset)).during(elections.clone());
        if promise.level == Level::Leader {
            subject = subject.and(self.replica(promise.node).offset(offset)).during(elections);
        }
        subject.waivable_by_loss()
    }

    fn replica(&self, node: NodeId) -> Scope {
        Scope::of(Resource::Replica(self.name.clone(), node))
    }
}

impl Ledger {
    /// Whether what was committed when `stamp` was made is still there as far as is known. A leader of an older epoch
    /// (-1 if it is not known) goes on promising until it hears of its successors.
    pub(crate) fn still_stands(&self, partition: PartitionId, stamp: &Stamp, epoch: LeaderEpoch) -> bool {
        let is_later = |past: &Past| past.moment > stamp.moment || (epoch >= 0 && past.epoch > epoch);
        let lost_since = |past: &Past| past.lost.is_some() && is_later(past);
        !self.partitions[partition].elections.iter().any(lost_since)
    }

    /// Whether records of a partition were ever legally lost.
    pub(crate) fn has_lost(&self, partition: PartitionId) -> bool {
        self.partitions[partition].elections.iter().any(|past| past.lost.is_some())
    }

    /// Whether nobody else has led a partition since this node in this epoch, as far as is known; -1 for an epoch that is not known.
    pub(crate) fn is_newest_leader(&self, partition: PartitionId, node: NodeId, epoch: LeaderEpoch) -> bool {
        let is_newest = |past: &Past| if epoch < 0 { past.node == node } else { past.epoch <= epoch };
        self.partitions[partition].elections.last().is_none_or(is_newest)
    }

    /// Where the copy of the newest leader of a partition was begun. It has never heard of producers all of whose records lie before.
    pub(crate) fn knows_from(&self, partition: PartitionId) -> Offset {
        self.partitions[partition].elections.last().map_or(0, |past| past.begun)
    }

    /// The leader of a partition uses its log in another directory from now on.
    pub(crate) fn carried(&mut self, now: Time, partition: PartitionId) {
        self.partitions[partition].led_since = now;
    }

    /// A client was told that a record is written at `offset`; `acks` and `epoch` as far as they are known.
    pub(crate) fn acknowledged(
        &mut self,
        now: Time,
        id: RecordId,
        offset: Option<Offset>,
        level: Level,
        epoch: LeaderEpoch,
        stamp: &Stamp,
    ) {
        self.tell(|| Told::Acknowledged(id, offset));
        let partition = self.entry(id).partition;
        let fate = self.entry(id).fate;
        let Some(offset) = offset else {
            let stands = self.still_stands(partition, stamp, epoch);
            self.entry(id).fate = if stands { Fate::AcknowledgedSomewhere } else { Fate::Excused };
            return;
        };
        self.entry(id).fate = Fate::Acknowledged(offset);
        let promise = Promise { id, epoch, level, node: stamp.node };
        if let Some(waiver) = self.broken_since(now, partition, offset, &promise, stamp) {
            self.excuse(id, offset, waiver);
            return;
        }
        let facts = &mut self.partitions[partition];
        let other = facts.acknowledged.insert(offset, promise).map(|promise| promise.id);
        let other = other.or_else(|| facts.seen.get(&offset).map(|promise| promise.id));
        if let Some(other) = other.filter(|other| *other != id) {
            let object = format!("{} offset {offset}", facts.name);
            let sentence = format!(
                "record {id} was acknowledged at the offset of record {other} (its earlier state: {})",
                plain(&fate)
            );
            self.raise(Violation::new(Check::Off, now, object, sentence), &self.subject(partition));
        }
    }

    /// A consumer was given a record.
    pub(crate) fn saw(
        &mut self,
        now: Time,
        partition: PartitionId,
        batch: &ReadBatch,
        record: &ReadRecord,
        stamp: &Stamp,
    ) {
        let offset = record.offset;
        let object = |ledger: &Self| format!("{} offset {offset}", ledger.partitions[partition].name);
        let id = match self.identify(partition, batch, record) {
            Ok(id) => id,
            Err(sentence) => return self.unidentified(now, partition, record, sentence),
        };
        self.coverage.hit(Point::RecordRead);
        self.tell(|| Told::Read { partition, record: id.to_string(), offset, end: batch.end });
        let promise = Promise { id, epoch: batch.leader_epoch, level: Level::Committed, node: stamp.node };
        if self.broken_since(now, partition, offset, &promise, stamp).is_some() {
            return;
        }
        let facts = &mut self.partitions[partition];
        let seen = facts.seen.insert(offset, promise).map(|promise| promise.id);
        let acknowledged = facts.acknowledged.get(&offset).map(|promise| promise.id);
        let (check, other) = match (seen, acknowledged) {
            (Some(seen), _) if seen != id => (Check::Vis, seen),
            (_, Some(acknowledged)) if acknowledged != id => (Check::Off, acknowledged),
            _ => return self.found(now, partition, id, offset),
        };
        let sentence = format!("the offset held record {other} and now holds record {id}");
        self.raise(Violation::new(check, now, object(self), sentence), &self.subject(partition));
    }

    /// A consumer has found a record, which is nowhere else if its producer is idempotent.
    fn found(&mut self, now: Time, partition: PartitionId, id: RecordId, offset: Offset) {
        if let Some(before) = self.repeats(id, offset) {
            // A consumer can find the later copy first.
            let (first, second) = (before.min(offset), before.max(offset));
            let object = format!("{} offset {second}", self.partitions[partition].name);
            let sentence = format!("record {id} was written twice; the first copy is at offset {first}");
            let subject = self.partitions[partition].repetition(before, offset);
            self.raise(Violation::new(Check::Dup, now, object, sentence), &subject);
        }
        self.entry(id).seen_at = offset;
    }

    /// Whether a promise that arrives only now was broken by an election since it was sent, and which waiver
    /// allows that. Without one, it is a violation.
    fn broken_since(
        &mut self,
        now: Time,
        partition: PartitionId,
        offset: Offset,
        promise: &Promise,
        stamp: &Stamp,
    ) -> Option<&'static Waiver> {
        let facts = &self.partitions[partition];
        let mut since = facts.elections.partition_point(|past| past.moment <= stamp.moment);
        if promise.epoch < 0 {
            // It may be from before the successors of the one who says so: an answer waits for all of its partitions.
            let led = facts.elections[..since].iter().rposition(|past| past.node == promise.node);
            since = led.map_or(since, |led| led + 1);
        }
        let missing = !facts.timeline.contains(offset, promise.epoch)
            || offset < facts.timeline.start() && facts.was_overtaken(promise.epoch);
        if !missing && facts.elections[since..].iter().all(|past| past.end > offset) {
            return None;
        }
        // A leader of an older epoch goes on promising until it hears of its successors: they count, too.
        let first = if missing { Time::default() } else { facts.elections[since].time };
        let subject = facts
            .loss(offset, promise, first..)
            .granted_if(facts.was_overtaken(promise.epoch), &UNCLEAN_ELECTION);
        let waiver = self.waive(Check::Ack, now, &subject);
        if waiver.is_none() {
            let object = format!("{} offset {offset}", facts.name);
            let sentence = format!(
                "n{} acknowledged or served record {}, but no leader has it",
                promise.node, promise.id
            );
            self.violate(Check::Ack, now, object, sentence);
        }
        Some(waiver.unwrap_or(&FAILOVER))
    }

    /// Somebody began to lead a partition: what was promised has to be in its log.
    pub(crate) fn elected(&mut self, now: Time, partition: PartitionId, election: Election) {
        self.moment += 1;
        let Election { node, epoch, is_unclean, timeline, begun, lost, own_lost } = election;
        let facts = &mut self.partitions[partition];
        facts.led_since = now;
        let parted = facts.timeline.parts_from(&timeline);
        let from = parted.min(timeline.end);
        // Who leads by an unclean election goes on with its own history from where that parts from the other, and may
        // have deleted of it what the other still had.
        let lost = lost.map(|(offset, excuse)| match excuse {
            Excuse::Unclean => (offset.min(from), excuse),
            _ => (offset, excuse),
        });
        // Retention may have taken all of the other history that could say where the two part.
        let from = lost.map_or(from, |(offset, _)| from.min(offset));
        let (start, end) = (timeline.start(), timeline.end);
        let past = Past { moment: self.moment, time: now, start, end, node, epoch, is_unclean, begun, lost };
        let is_gone = |offset: Offset, promise: &Promise| {
            // Where the epoch is not known, it was one of the leader before.
            let is_others = promise.epoch < 0 && offset >= parted;
            offset >= timeline.end || is_others || !timeline.contains(offset, promise.epoch)
        };
        let acknowledged = take_gone(&mut facts.acknowledged, from, is_gone);
        let seen = take_gone(&mut facts.seen, from, is_gone);
        facts.timeline = timeline;
        if lost.is_some() && facts.policy == FlushPolicy::Written {
            // Marks are held like records.
            (facts.deleted_to, facts.start_seen) = (0, 0);
        }
        facts.elections.push(past);
        self.grant_losses(now, partition, node, lost, own_lost);
        for (offset, promise) in acknowledged.into_iter().chain(seen) {
            self.settle(now, partition, offset, promise);
        }
        if lost.is_some() {
            self.excuse_somewhere(partition);
        }
    }

    /// Grants the waivers of an election. The most specific cause comes last, so that it is the one that is counted.
    fn grant_losses(
        &mut self,
        now: Time,
        partition: PartitionId,
        leader: NodeId,
        lost: Option<(Offset, Excuse)>,
        own_lost: Option<(Offset, Excuse)>,
    ) {
        let facts = &self.partitions[partition];
        let nodes = self.lives.keys().copied().chain(facts.elections.iter().map(|past| past.node));
        let others: SortedSet<NodeId> = nodes.filter(|node| *node != leader).collect();
        let others: Vec<Scope> = others.iter().map(|node| facts.replica(*node)).collect();
        let (own, all) = (facts.replica(leader), Scope::partition(&facts.name));
        others.into_iter().for_each(|scope| self.grant(&FAILOVER, scope, now..=now));
        for (scope, loss) in [(own, own_lost), (all.clone(), lost)] {
            let Some((from, excuse)) = loss else { continue };
            self.grant(excuse.waiver(), scope.offsets(from..), now..=now);
            self.grant(&LOST_PRODUCER_STATE, all.clone().offsets(from..), now..);
        }
    }

    /// A promise is not kept by the new leader.
    fn settle(&mut self, now: Time, partition: PartitionId, offset: Offset, promise: Promise) {
        let subject = self.partitions[partition].loss(offset, &promise, now..);
        if let Some(waiver) = self.waive(Check::Ack, now, &subject) {
            return self.excuse(promise.id, offset, waiver);
        }
        let object = format!("{} offset {offset}", self.partitions[partition].name);
        let what = match promise.level {
            Level::Leader => "was acknowledged with acks=1",
            Level::Committed => "was committed",
        };
        let (Promise { id, epoch, node, .. }, past) = (promise, self.partitions[partition].elections.last());
        let leader = past.expect("just pushed").node;
        let sentence = format!(
            "record {id} {what} by n{node} in epoch {epoch}, but the new leader n{leader} does not have it"
        );
        self.violate(Check::Ack, now, object, sentence);
    }

    /// A record is lost, and a waiver allows it. Losses from a damaged log are not in the tally.
    fn excuse(&mut self, id: RecordId, offset: Offset, waiver: &Waiver) {
        let sent = self.entry(id);
        sent.seen_at = -1;
        if sent.fate != Fate::Excused {
            sent.fate = Fate::Excused;
            let partition = sent.partition;
            let Some(excuse) = Excuse::ALL.into_iter().find(|excuse| excuse.waiver() == waiver) else {
                return;
            };
            self.tally.add(excuse, &mut self.coverage);
            self.note_lost(partition, offset, Some(excuse));
        }
    }

    /// Records that were acknowledged without being told where: some of them may be among those lost.
    fn excuse_somewhere(&mut self, partition: PartitionId) {
        let sent = self.producers.iter_mut().flat_map(|producer| &mut producer.sent);
        for sent in sent.filter(|sent| sent.partition == partition) {
            if sent.fate == Fate::AcknowledgedSomewhere {
                sent.fate = Fate::Excused;
            }
        }
    }
}

/// Takes the promises from `from` on that are gone.
fn take_gone(
    promises: &mut super::Promises,
    from: Offset,
    is_gone: impl Fn(Offset, &Promise) -> bool,
) -> Vec<(Offset, Promise)> {
    let gone = promises.range(from..).filter(|(offset, promise)| is_gone(**offset, promise));
    let gone: Vec<(Offset, Promise)> = gone.map(|(offset, promise)| (*offset, *promise)).collect();
    for (offset, _) in &gone {
        promises.remove(offset);
    }
    gone
}
