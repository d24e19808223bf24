//! GRP and MON: a committed offset is never lost and never goes back.

use klamm_wire::Str;

use super::{Check, Violation};
use crate::clock::Time;
use crate::coverage::Point;
use crate::ledger::{Ledger, PartitionId};
use crate::waivers::{DEPOSED_LEADER, EXPIRED_OFFSET, LATE_COMMIT, LOST_GROUP_STATE, Scope, Subject};

/// A group's offset was read back: compares it with what was confirmed and what was asked for. `before` is
/// what was confirmed when the question was asked.
///
/// A committer without a generation is not fenced: a commit that it gave up and repeated elsewhere may be
/// executed once more, behind newer ones. Kafka's protocol has no defence against that; anything else that
/// goes back is a loss.
pub fn read_back(
    ledger: &mut Ledger,
    now: Time,
    group: &Str,
    partition: PartitionId,
    offset: i64,
    before: i64,
) {
    let Some(violation) = contradiction(ledger, now, (group, partition), offset, before) else {
        return ledger.confirm_offset(group, None, partition, offset);
    };
    let facts = ledger.commits.get(&(group.clone(), partition));
    let confirmed = facts.map_or(-1, |facts| facts.confirmed);
    let has_expired = offset == -1 && ledger.may_have_expired(group, partition);
    // The response was on its way while the group committed again.
    let had_expired =
        offset == -1 && before < confirmed && ledger.may_have_expired_earlier(group, partition, before);
    let mut subject =
        Subject::of(Scope::group(group)).granted_if(has_expired || had_expired, &EXPIRED_OFFSET);
    if let Some(facts) = facts.filter(|facts| facts.given_up.contains_key(&offset)) {
        // To replace the confirmed commit, it must have arrived after that one was sent.
        let since = if confirmed == before { facts.since } else { Time::default() };
        let commit = Scope::commits(group, &ledger.partitions[partition].name).offset(offset);
        subject = subject.and(commit).during(since..).waivable_by(&LATE_COMMIT);
    }
    let point = match ledger.waive(Check::Grp, now, &subject) {
        None => return ledger.violations.push(violation),
        Some(waiver) if *waiver == LATE_COMMIT => Point::GhostCommit,
        Some(_) if has_expired => Point::OffsetExpired,
        Some(_) => return,
    };
    ledger.confirm_offset(group, None, partition, offset);
    ledger.coverage.hit(point);
}

/// A group's offset was read back from a coordinator that has a successor, or whose state `is_lost` since. Nothing is confirmed.
pub(crate) fn read_outdated(
    ledger: &mut Ledger,
    now: Time,
    (group, partition): (&Str, PartitionId),
    (offset, before): (i64, i64),
    is_lost: bool,
) {
    if let Some(violation) = contradiction(ledger, now, (group, partition), offset, before) {
        let subject = Subject::of(Scope::group(group))
            .granted_if(is_lost, &LOST_GROUP_STATE)
            .granted_if(offset < before, &DEPOSED_LEADER);
        ledger.raise(violation, &subject);
    }
}

fn contradiction(
    ledger: &Ledger,
    now: Time,
    (group, partition): (&Str, PartitionId),
    offset: i64,
    before: i64,
) -> Option<Violation> {
    let asked = ledger.commits.get(&(group.clone(), partition)).map_or(-1, |facts| facts.asked);
    let sentence = if offset < before {
        format!("a commit of offset {before} was confirmed, but the coordinator returns {offset}")
    } else if offset > asked {
        format!("the coordinator returns offset {offset}, but no client committed more than {asked}")
    } else {
        return None;
    };
    let object = format!("group {group}, {}", ledger.partitions[partition].name);
    Some(Violation::new(Check::Grp, now, object, sentence))
}
