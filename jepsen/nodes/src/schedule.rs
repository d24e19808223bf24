//! The order and the pace of faults: first each enabled fault once, in time for the end of the run; then any at random.

use std::time::Duration;

use fastrand::Rng;

use crate::fault::Fault;

/// The first round is planned to end after this part of the run, in percent. The rest is for faults that take long to inject or heal.
const FIRST_ROUND_PERCENT: u32 = 80;

/// The faults that are still to come.
#[derive(Debug)]
pub(crate) struct Schedule {
    faults: Vec<Fault>,
    /// The rest of the first round, last to first.
    first_round: Vec<Fault>,
    /// The length of the run, if it is known.
    pub(crate) length: Option<Duration>,
}

impl Schedule {
    pub(crate) fn new(faults: Vec<Fault>, random: &mut Rng) -> Self {
        let mut first_round = faults.clone();
        first_round.sort_unstable();
        first_round.dedup();
        random.shuffle(&mut first_round);
        Self { faults, first_round, length: None }
    }

    /// How long the wait before the next fault may take at most, and the fault itself: each half of an equal share of the time that is
    /// left for the first round.
    pub(crate) fn limit(&self, elapsed: Duration) -> Duration {
        let left = u32::try_from(self.first_round.len()).expect("there are few kinds of faults");
        match self.length {
            Some(length) if left > 0 => {
                (length / 100 * FIRST_ROUND_PERCENT).saturating_sub(elapsed) / left / 2
            }
            _ => Duration::MAX,
        }
    }

    /// The next fault; `None` if none is enabled.
    pub(crate) fn next(&mut self, random: &mut Rng) -> Option<Fault> {
        self.first_round.pop().or_else(|| random.choice(&self.faults).copied())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Goal: every enabled fault is injected and over within the first round. Method: every wait and every fault takes its limit.
    #[test]
    fn every_fault_comes_once_and_in_time() {
        for (seed, seconds) in (0..200).zip([1, 10, 60, 600].into_iter().cycle()) {
            let random = &mut Rng::with_seed(seed);
            let faults = Fault::ALL[..random.usize(1..=Fault::ALL.len())].to_vec();
            let length = Duration::from_secs(seconds);
            let mut schedule = Schedule { length: Some(length), ..Schedule::new(faults.clone(), random) };
            let (mut elapsed, mut injected) = (Duration::ZERO, Vec::new());
            for _ in &faults {
                elapsed += schedule.limit(elapsed) * 2;
                injected.extend(schedule.next(random));
            }
            injected.sort_unstable();
            assert_eq!(injected, faults, "seed {seed}");
            assert!(elapsed <= length * FIRST_ROUND_PERCENT / 100, "seed {seed}");
            assert_eq!(schedule.limit(elapsed), Duration::MAX, "later faults take their time");
        }
    }
}
