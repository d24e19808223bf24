//! Exponential backoff with jitter, in integers.

use crate::rng::Rng;
use crate::time::Timestamp;

/// Counts consecutive failures, and says how long to wait after each.
///
/// The delay doubles with every failure up to a maximum. It is then spread by a fifth to both sides, so that clients that
/// failed together do not retry together.
///
/// Source: KIP-580.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Backoff {
    first_ms: u32,
    max_ms: u32,
    failures: u32,
}

impl Backoff {
    /// The delay starts at `first_ms`, and doubles up to `max_ms`. A smaller `max_ms` counts as `first_ms`.
    pub const fn new(first_ms: u32, max_ms: u32) -> Self {
        Self { first_ms, max_ms: if max_ms > first_ms { max_ms } else { first_ms }, failures: 0 }
    }

    /// Counts a failure, and returns the time of the next attempt.
    pub fn fail(&mut self, now: Timestamp, rng: &mut Rng) -> Timestamp {
        now.after_ms(self.fail_ms(rng))
    }

    /// Counts a failure, and returns the delay before the next attempt.
    pub fn fail_ms(&mut self, rng: &mut Rng) -> i64 {
        self.failures = self.failures.saturating_add(1);
        self.delay_ms(self.failures, rng)
    }

    /// The delay after `failures` consecutive failures, for a caller that counts them itself. 0 counts as 1.
    pub fn delay_ms(&self, failures: u32, rng: &mut Rng) -> i64 {
        // After 32 doublings, every first delay but 0 exceeds every maximum.
        let doubled = u64::from(self.first_ms) << failures.saturating_sub(1).min(32);
        let delay = doubled.min(self.max_ms.into());

        let fifth = delay / 5;
        (delay - fifth + rng.below(2 * fifth + 1)).cast_signed()
    }

    /// The number of failures since the last success.
    pub fn failures(&self) -> u32 {
        self.failures
    }

    /// Counts a success.
    pub fn reset(&mut self) {
        self.failures = 0;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn delays_double_up_to_the_maximum_and_are_spread_by_a_fifth() {
        let backoff = Backoff::new(100, 1000);
        let mut rng = Rng::new(7);
        for (failures, planned) in [(1, 100), (2, 200), (3, 400), (4, 800), (5, 1000), (u32::MAX, 1000)] {
            let delays = [(); 5000].map(|()| backoff.delay_ms(failures, &mut rng));
            assert_eq!(delays.iter().min(), Some(&(planned * 4 / 5)), "{failures} failures");
            assert_eq!(delays.iter().max(), Some(&(planned * 6 / 5)), "{failures} failures");
        }
    }

    #[test]
    fn a_success_restores_the_first_delay() {
        let mut backoff = Backoff::new(1, 4);
        let mut rng = Rng::new(7);
        assert_eq!([(); 4].map(|()| backoff.fail_ms(&mut rng)), [1, 2, 4, 4]);
        assert_eq!(backoff.failures(), 4);

        backoff.reset();
        assert_eq!(backoff.fail_ms(&mut rng), 1);
    }

    #[test]
    fn extreme_settings_do_not_overflow() {
        let mut rng = Rng::new(7);
        assert_eq!(Backoff::new(0, 0).delay_ms(u32::MAX, &mut rng), 0);
        assert!(Backoff::new(u32::MAX, 0).delay_ms(u32::MAX, &mut rng) >= i64::from(u32::MAX) * 4 / 5);
    }
}
