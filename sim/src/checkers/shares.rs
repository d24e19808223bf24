//! SHR: a record of a share group has one holder, is given so often and no more, and to nobody again once it is done; and
//! none is passed over.

use klamm_core::sorted::SortedMap;
use klamm_core::types::{SHARE_TOPIC, TopicPartition};
use klamm_wire::Str;

use super::retention::Successors;
use super::{Check, Violation};
use crate::clock::Time;
use crate::ledger::{Ledger, PartitionId};
use crate::network::{NodeId, Stamp, Standing};
use crate::waivers::{DEPOSED_LEADER, LOST_DELIVERIES, LOST_SHARE_STATE, Scope, Subject};

/// A member's connection to a node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Line {
    pub(crate) member: Str,
    pub(crate) node: NodeId,
    /// How often it was lost before.
    pub(crate) losses: u32,
}

/// Who was given a record last.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Holder {
    line: Line,
    /// When the leader has given it.
    given_at: Time,
    /// It is its own until then, by whatever clock.
    certain_until: Time,
    /// When it was asked for. It may be taken then, and be sent when the leader has begun another epoch.
    asked_at: Time,
}

/// Another member was given what this one held. That is wrong if the line stands: a leader gives to others what a member
/// holds whose connection is gone.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Suspicion {
    line: Line,
    since: Time,
    sentence: String,
}

/// What is known of a group in a partition, from the answers that members got.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ShareFacts {
    /// Records that a member was told to be done, and when.
    done: SortedMap<i64, Time>,
    /// How often a record was given to a member that heard of it.
    given: SortedMap<i64, i16>,
    holders: SortedMap<i64, Holder>,
    suspicions: Vec<Suspicion>,
    /// The highest start offset that was told.
    start: i64,
}

fn object(ledger: &Ledger, group: &Str, partition: PartitionId, offset: i64) -> String {
    format!("group {group}, {} offset {offset}", ledger.partitions[partition].name)
}

/// The subject of a violation by a share group in a partition.
pub(crate) fn subject(ledger: &Ledger, partition: PartitionId) -> Subject {
    ledger.subject(partition).and(Scope::topic(SHARE_TOPIC)).waivable_by(&LOST_SHARE_STATE)
}

/// The subject of a violation by the deliveries of one record. Of the share group's state, it depends only on that record's.
fn record_subject(ledger: &Ledger, partition: PartitionId, offset: i64) -> Subject {
    let record = Subject::of(Scope::partition(&ledger.partitions[partition].name).offset(offset));
    let state = Scope::topic(SHARE_TOPIC);
    let subject = if ledger.is_damaged(state.clone()) { record.and(state) } else { record };
    subject.waivable_by(&LOST_SHARE_STATE)
}

/// The records of each partition up to the last one that a share group has delivered.
pub(crate) fn delivered(ledger: &Ledger) -> Vec<Scope> {
    let scopes = ledger.shares.iter().filter_map(|((_, partition), facts)| {
        let (last, _) = facts.given.last_key_value()?;
        Some(Scope::partition(&ledger.partitions[*partition].name).offsets(..=*last))
    });
    scopes.collect()
}

/// A group coordinator initializes a partition's state at an offset.
///
/// `__consumer_offsets` says which partitions are initialized. After an allowed loss there, the coordinator does it again, and
/// that discards the group's progress, as in Kafka.
pub(crate) fn initialized(ledger: &mut Ledger, group: &Str, name: &TopicPartition) {
    let facts = ledger
        .shares
        .iter()
        .find(|((id, partition), _)| id == group && ledger.partitions[*partition].name == *name);
    let last = facts.and_then(|(_, facts)| facts.given.last_key_value()).map(|(last, _)| *last);
    if let Some(last) = last.filter(|_| ledger.offsets_lost(group) > 0) {
        ledger.grant(&LOST_SHARE_STATE, Scope::partition(name).offsets(..=last), ledger.expiry.now..);
    }
}

/// Records that a member was given in an answer.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Given {
    pub(crate) first: i64,
    /// Inclusive.
    pub(crate) last: i64,
    pub(crate) deliveries: i16,
    /// When they were asked for.
    pub(crate) sent: Time,
    /// They are this member's until then, by whatever clock.
    pub(crate) certain_until: Time,
}

/// A member was given records.
pub(crate) fn given(
    ledger: &mut Ledger,
    now: Time,
    (group, partition): (&Str, PartitionId),
    line: &Line,
    given: &Given,
    stamp: &Stamp,
) {
    let limit = ledger.share_deliveries_max;
    let is_binding = stamp.standing == Standing::Leads;
    let mut found = Vec::new();
    let led_since = ledger.partitions[partition].led_since;
    let facts = ledger.shares.entry((group.clone(), partition)).or_default();
    for offset in given.first..=given.last {
        let times = facts.given.entry(offset).or_default();
        *times = (*times).max(given.deliveries);
        if given.deliveries > limit {
            found.push((
                offset,
                format!("was delivered {} times, but the limit is {limit}", given.deliveries),
            ));
        }
        if facts.done.get(&offset).is_some_and(|done| *done < given.sent) {
            let what = "was delivered again after its acknowledgement was confirmed";
            found.push((offset, format!("{what} ({})", line.member)));
        }
        if !is_binding {
            facts.holders.remove(&offset);
            continue;
        }
        // The answer was long on its way: its lock may be over, or its connection, and the record somebody else's by right.
        let is_overtaken = facts.holders.get(&offset).is_some_and(|holder| holder.given_at > stamp.at);
        if now >= given.certain_until || is_overtaken {
            continue;
        }
        let (line, certain_until) = (line.clone(), given.certain_until);
        let holder = Holder { line, given_at: stamp.at, certain_until, asked_at: given.sent };
        let Some(before) = facts.holders.insert(offset, holder.clone()) else { continue };
        let is_same_leader = before.line.node == holder.line.node && led_since < before.asked_at;
        if before.line.member != holder.line.member && now < before.certain_until && is_same_leader {
            let sentence =
                format!("{} and {} hold its lock at the same time", before.line.member, holder.line.member);
            facts.suspicions.push(Suspicion { line: before.line, since: now, sentence });
        }
    }
    for (offset, sentence) in found {
        let object = object(ledger, group, partition, offset);
        let subject = record_subject(ledger, partition, offset).granted_if(!is_binding, &DEPOSED_LEADER);
        ledger.raise(Violation::new(Check::Shr, now, object, sentence), &subject);
    }
}

/// A member has heard of a node what it has asked for at `sent`: its line stands, and stood then.
pub(crate) fn heard(ledger: &mut Ledger, now: Time, group: &Str, line: &Line, sent: Time) {
    let mut found = Vec::new();
    for ((_, partition), facts) in ledger.shares.iter_mut().filter(|((other, _), _)| other == group) {
        facts.suspicions.retain(|it| {
            let is_proved = it.line == *line && it.since < sent;
            if is_proved {
                found.push((*partition, it.sentence.clone()));
            }
            !is_proved
        });
    }
    for (partition, sentence) in found {
        let object = format!("group {group}, {}", ledger.partitions[partition].name);
        ledger.raise(Violation::new(Check::Shr, now, object, sentence), &subject(ledger, partition));
    }
}

/// A member lets go of a record, one way or another.
pub(crate) fn let_go(ledger: &mut Ledger, group: &Str, partition: PartitionId, member: &Str, offset: i64) {
    let facts = ledger.shares.entry((group.clone(), partition)).or_default();
    if facts.holders.get(&offset).is_some_and(|holder| holder.line.member == *member) {
        facts.holders.remove(&offset);
    }
}

/// A member was told that records are done: accepted, or rejected.
pub(crate) fn done(
    ledger: &mut Ledger,
    now: Time,
    group: &Str,
    partition: PartitionId,
    offsets: &[i64],
    stamp: &Stamp,
) {
    if stamp.standing == Standing::GivenUp {
        return;
    }
    let facts = ledger.shares.entry((group.clone(), partition)).or_default();
    facts.done.extend(offsets.iter().map(|offset| (*offset, now)));
}

/// In the end, when everything is healed: the group has nothing left to do in a partition and stands at `start`. Every
/// record that was promised from where it has begun was somebody's.
pub(crate) fn finished(ledger: &mut Ledger, now: Time, group: &Str, partition: PartitionId, start: i64) {
    let facts = ledger.shares.entry((group.clone(), partition)).or_default();
    let before = facts.start;
    facts.start = start.max(before);
    let facts = facts.clone();
    if start < before {
        let object = object(ledger, group, partition, start);
        let sentence = format!("the group's start offset decreased to this offset from {before}");
        ledger.raise(Violation::new(Check::Shr, now, object, sentence), &subject(ledger, partition));
    }
    let Some((first, _)) = facts.given.first_key_value() else { return };
    let records = &ledger.partitions[partition];
    let kept = records.deleted_to.max(records.delete_asked).max(records.start_seen).max(*first);
    let kept = if records.may_expire { kept.max(records.start_reached) } else { kept };
    if kept >= start {
        return;
    }
    let promised = records.acknowledged.range(kept..start);
    let successors = records.is_compacted.then(|| Successors::in_partition(ledger, partition));
    let missing = promised.filter(|(offset, promise)| {
        let may_have_replaced = |successors: &Successors| successors.may_have_replaced(promise.id, **offset);
        !facts.given.contains_key(offset) && !successors.as_ref().is_some_and(may_have_replaced)
    });
    for offset in missing.map(|(offset, _)| *offset).collect::<Vec<_>>() {
        let object = object(ledger, group, partition, offset);
        let sentence = format!("the group's start offset is {start}, but this record was never delivered");
        let subject = subject(ledger, partition)
            .granted_if(had_last_delivery(ledger, partition, offset), &LOST_DELIVERIES);
        if ledger.raise(Violation::new(Check::Shr, now, object, sentence), &subject) {
            return;
        }
    }
}

fn had_last_delivery(ledger: &Ledger, partition: PartitionId, offset: i64) -> bool {
    let name = &ledger.partitions[partition].name;
    let topic_id = ledger.topics.get(&name.topic).and_then(|topic| topic.id);
    ledger.share_accesses.last_deliveries.iter().any(|(sent, offsets)| {
        topic_id.is_none_or(|id| id == sent.topic_id)
            && sent.partition == name.partition
            && offsets.contains(&offset)
    })
}
