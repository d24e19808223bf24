//! When what groups have committed may be forgotten: short enough, in some runs, to come true.
//!
//! An offset expires when its group was empty for as long as the retention says, and is that old itself. Clocks of such runs are
//! right, so that a check can tell.

use klamm_core::sorted::SortedMap;
use klamm_wire::Str;

use super::{Ledger, PartitionId};
use crate::clock::Time;

/// What there is to know for that.
#[derive(Clone, Debug, Default)]
pub struct Expiry {
    /// How many milliseconds offsets stay at least; `None` if that is longer than any run.
    pub(crate) offsets_ms: Option<u64>,
    /// When a classic group was known last to have a member.
    occupied: SortedMap<Str, Time>,
    /// When a classic group was found last to have a member after so long that it may have been empty for the whole retention.
    returned: SortedMap<Str, Time>,
    /// Of a group and a partition: the highest offset that may have expired before another one took its place.
    replaced: SortedMap<(Str, PartitionId), i64>,
    /// The present.
    pub(crate) now: Time,
}

impl Expiry {
    /// Clocks are right, and not exact.
    fn least_offsets_ms(&self) -> Option<u64> {
        self.offsets_ms.map(|retention_ms| retention_ms - retention_ms / 100)
    }
}

impl Ledger {
    /// A classic group had a member at that time.
    pub(crate) fn is_occupied(&mut self, group: &Str, at: Time) {
        let Some(retention_ms) = self.expiry.least_offsets_ms() else { return };
        let known = self.expiry.occupied.entry(group.clone()).or_default();
        if known.after_ms(retention_ms) <= self.expiry.now {
            self.expiry.returned.insert(group.clone(), self.expiry.now);
        }
        *known = at.max(*known);
    }

    /// Another offset is about to take the place of the one that a group has committed last.
    pub(super) fn replace_offset(&mut self, group: &Str, partition: PartitionId) {
        if self.may_have_expired(group, partition) {
            let key = (group.clone(), partition);
            let confirmed = self.commits.get(&key).map_or(-1, |facts| facts.confirmed);
            let highest = self.expiry.replaced.entry(key).or_insert(confirmed);
            *highest = confirmed.max(*highest);
        }
    }

    /// Whether this offset of a group, or a later one, may have expired before the one was committed that stands now.
    pub(crate) fn may_have_expired_earlier(&self, group: &Str, partition: PartitionId, offset: i64) -> bool {
        self.expiry.replaced.get(&(group.clone(), partition)).is_some_and(|highest| offset <= *highest)
    }

    /// Whether the offset that a group has committed last may have expired by now.
    pub(crate) fn may_have_expired(&self, group: &Str, partition: PartitionId) -> bool {
        let Some(retention_ms) = self.expiry.least_offsets_ms() else { return false };
        let committed = self.commits.get(&(group.clone(), partition)).map_or(Time::default(), |it| it.since);
        let occupied = self.expiry.occupied.get(group).copied().unwrap_or_default();
        let returned = self.expiry.returned.get(group).copied().unwrap_or_default();
        committed.max(occupied).after_ms(retention_ms) <= self.expiry.now
            || committed.after_ms(retention_ms) <= returned
    }
}
