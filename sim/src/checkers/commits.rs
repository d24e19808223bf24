//! GRP and MON: a committed offset is never lost and never goes back.

use klamm_wire::Str;

use super::Check;
use crate::clock::Time;
use crate::coverage::Point;
use crate::ledger::{Ledger, PartitionId};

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
    if ledger.damaged {
        return;
    }
    if offset == -1 && before >= 0 && ledger.may_have_expired(group, partition) {
        ledger.confirm_offset(group, None, partition, offset);
        return ledger.coverage.hit(Point::OffsetExpired);
    }
    let confirmed = ledger.commits.get(&(group.clone(), partition)).map_or(-1, |facts| facts.confirmed);
    if offset == -1
        && (0..confirmed).contains(&before)
        && ledger.may_have_expired_earlier(group, partition, before)
    {
        // The answer was on its way while the group committed anew.
        return;
    }
    let facts = ledger.commits.entry((group.clone(), partition)).or_default();
    let asked = facts.asked;
    if offset >= before && offset <= asked {
        return ledger.confirm_offset(group, None, partition, offset);
    }
    if facts.given_up.contains_key(&offset) {
        ledger.confirm_offset(group, None, partition, offset);
        return ledger.coverage.hit(Point::GhostCommit);
    }
    let object = format!("group {group}, {}", ledger.partitions[partition].name);
    let sentence = if offset < before {
        format!("a commit of offset {before} was confirmed, but the coordinator returns {offset}")
    } else {
        format!("the coordinator returns offset {offset}, but no client committed more than {asked}")
    };
    ledger.violate(Check::Grp, now, object, sentence);
}
