//! The timestamps that producers give their records: mostly the present, and in some topics far in the past or the future.

use klamm_core::sorted::SortedMap;

use super::record::RecordId;
use crate::clock::Time;
use crate::ledger::PartitionId;
use crate::random::Stream;

/// Timestamps lie no further from the present: about 300 years.
const FARTHEST_MS: u64 = 10_000_000_000_000;

/// Which partitions get timestamps other than the present.
#[derive(Clone, Debug, Default)]
pub(crate) struct Timestamps {
    pub(crate) seed: u64,
    /// The chance of such a timestamp, in parts per million.
    pub(crate) chances: SortedMap<PartitionId, u32>,
}

impl Timestamps {
    /// The timestamp of the batch that begins with this record.
    pub(crate) fn of(&self, now: Time, partition: PartitionId, first: RecordId) -> i64 {
        let Some(chance) = self.chances.get(&partition) else { return now.wall_ms() };
        let number = u64::from(first.producer) << 32 | u64::from(first.number);
        let random = &mut Stream::numbered(self.seed, "timestamp", number);
        if !random.chance(*chance) {
            return now.wall_ms();
        }
        // Retention does not pass a segment from the far future, so those are the rarest.
        let (farthest_ms, sign) =
            [(20_000, -1), (20_000, 1), (FARTHEST_MS, -1), (FARTHEST_MS, 1)][random.weighted(&[8, 3, 8, 1])];
        (now.wall_ms() + sign * random.mostly_large(1, farthest_ms).cast_signed()).max(0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_chosen_partitions_get_timestamps_in_the_past_and_the_future() {
        let (timestamps, now) = (Timestamps { seed: 1, chances: [(0, 500_000)].into() }, Time::default());
        let distances = |partition| -> Vec<i64> {
            let ids = (0..500).map(|number| RecordId { producer: 0, number });
            ids.map(|id| timestamps.of(now, partition, id) - now.wall_ms()).collect()
        };
        let (skewed, year_ms) = (distances(0), 365 * 86_400_000);
        assert!(
            skewed.contains(&0)
                && skewed.iter().any(|ms| *ms > year_ms)
                && skewed.iter().any(|ms| *ms < -year_ms)
        );
        assert!(distances(1).iter().all(|ms| *ms == 0));
    }
}
