//! Who has changed how many partitions lately, at the active controller.

use core::time::Duration;

use klamm_wire::F64;

use super::rates::Payer;
use crate::sorted::SortedMap;
use crate::time::Timestamp;

/// So many seconds' worth may be taken at once. Kafka: `controller.quota.window.num` of a second each.
const BURST_S: i64 = 11;
/// Partitions are counted in these parts: rates have fractions.
const PARTS: i64 = 1_000_000;
/// So many payers are remembered before those are forgotten that could take everything again.
const REMEMBERED_MIN: usize = 1000;

/// Who pays for the partitions that a request creates or deletes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Charge {
    pub(crate) payer: Payer,
    /// Partitions in a second.
    pub(crate) rate: F64,
    /// The client knows `THROTTLING_QUOTA_EXCEEDED`. Others are served, and wait afterwards.
    pub(crate) is_strict: bool,
}

/// What can still be taken, by who has taken something.
///
/// Kafka: `ControllerMutationQuotaManager`, `TokenBucket`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct Mutations(SortedMap<Payer, Bucket>);

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct Bucket {
    /// Below 0 nothing more is given.
    left: i64,
    filled: Timestamp,
}

/// More was taken than a quota allows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct TooMany;

impl Charge {
    #[expect(
        clippy::cast_possible_truncation,
        reason = "what does not fit becomes the nearest number that does"
    )]
    fn parts_per_second(&self) -> i64 {
        ((self.rate.get() * 1e6) as i64).clamp(1, i64::MAX / (BURST_S * 2))
    }
}

impl Mutations {
    /// Takes so many partitions.
    ///
    /// # Errors
    /// There was too little left before already. What was left is enough for a request of any size: else large ones could never be served.
    pub(crate) fn take(&mut self, now: Timestamp, charge: &Charge, partitions: usize) -> Result<(), TooMany> {
        let bucket = self.fill(now, charge);
        if charge.is_strict && bucket.left < 0 {
            return Err(TooMany);
        }
        let partitions = i64::try_from(partitions).unwrap_or(i64::MAX);
        bucket.left = bucket.left.saturating_sub(partitions.saturating_mul(PARTS));
        Ok(())
    }

    /// How long it takes until something can be taken again.
    pub(crate) fn late(&mut self, now: Timestamp, charge: &Charge) -> Duration {
        let (left, rate) = (self.fill(now, charge).left, charge.parts_per_second());
        let missing = left.min(0).unsigned_abs();
        let ms = u128::from(missing) * 1000 / u128::from(rate.unsigned_abs());
        Duration::from_millis(u64::try_from(ms).unwrap_or(u64::MAX))
    }

    fn fill(&mut self, now: Timestamp, charge: &Charge) -> &mut Bucket {
        let rate = charge.parts_per_second();
        let full = rate * BURST_S;
        if self.0.len() >= REMEMBERED_MIN && !self.0.contains_key(&charge.payer) {
            // Whoever has taken nothing for so long has everything again, unless it took a very large request.
            self.0.retain(|_, bucket| bucket.left < 0 || now < bucket.filled.after_ms(BURST_S * 1000));
        }
        let bucket = self.0.entry(charge.payer.clone()).or_insert(Bucket { left: full, filled: now });
        let passed = i128::from(now.0.saturating_sub(bucket.filled.0));
        let more = i64::try_from(i128::from(rate) * passed / 1_000_000_000).unwrap_or(i64::MAX);
        // Time too short to give anything is not lost.
        if more > 0 {
            *bucket = Bucket { left: bucket.left.saturating_add(more), filled: now };
        }
        bucket.left = bucket.left.min(full);
        bucket
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn charge(rate: f64, is_strict: bool) -> Charge {
        Charge { payer: Payer::default(), rate: rate.into(), is_strict }
    }

    /// Goal: a large request is served once, and paid for before the next one. Source: KIP-599.
    #[test]
    fn who_takes_too_many_partitions_waits() {
        let (mut mutations, strict) = (Mutations::default(), charge(2.0, true));
        let at = |ms: i64| Timestamp(7_000_000_000).after_ms(ms);
        assert_eq!(mutations.take(at(0), &strict, 22), Ok(()), "eleven seconds' worth");
        assert_eq!(mutations.late(at(0), &strict), Duration::ZERO);
        assert_eq!(mutations.take(at(0), &strict, 10), Ok(()));
        assert_eq!(mutations.late(at(0), &strict), Duration::from_secs(5));
        assert_eq!(mutations.take(at(4999), &strict, 1), Err(TooMany));
        assert_eq!(
            mutations.take(at(4999), &charge(2.0, false), 0),
            Ok(()),
            "who does not know the error is served"
        );
        assert_eq!(mutations.take(at(5000), &strict, 1), Ok(()));
        assert_eq!(mutations.late(at(5000), &strict), Duration::from_millis(500));
    }

    /// Goal: rates below one work, and nothing is saved for longer than eleven seconds.
    #[test]
    fn slow_rates_add_up() {
        let (mut mutations, slow) = (Mutations::default(), charge(0.5, true));
        assert_eq!(mutations.take(Timestamp(1), &slow, 6), Ok(()));
        assert_eq!(mutations.late(Timestamp(1), &slow), Duration::from_secs(1));
        for step in 0..10_000 {
            mutations.late(Timestamp(1 + step * 100_000), &slow);
        }
        assert!(
            mutations.late(Timestamp(1_000_000_001), &slow) <= Duration::from_millis(1),
            "short looks cost nothing"
        );
        let later = Timestamp(3_600_000_000_000);
        assert_eq!(mutations.take(later, &slow, 11), Ok(()));
        assert_eq!(mutations.late(later, &slow), Duration::from_secs(11));
    }
}
