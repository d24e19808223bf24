//! Cuts long computations into rounds, between which the service takes its other inputs.

use klamm_service::Timestamp;

/// A round ends after the record with which it exceeds this work, which is some milliseconds.
pub(crate) const ROUND_STEPS: u64 = 1_000_000;
/// The pause after such a round. Every input starts a round, so heartbeats would otherwise queue behind many of them.
const PAUSE_MS: i64 = 5;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Pace {
    #[default]
    Free,
    /// The clock stands still during a round, so the pause begins with the next input.
    AfterLongRound,
    PausedUntil(Timestamp),
}

impl Pace {
    pub(crate) fn may_work(&mut self, now: Timestamp) -> bool {
        *self = match *self {
            Self::AfterLongRound => Self::PausedUntil(now.after_ms(PAUSE_MS)),
            Self::PausedUntil(end) if now < end => *self,
            _ => Self::Free,
        };
        *self == Self::Free
    }

    pub(crate) fn on_round(&mut self, steps: u64) {
        if steps >= ROUND_STEPS {
            *self = Self::AfterLongRound;
        }
    }

    /// When work that is due at `at` may be done.
    pub(crate) fn delay(self, at: Timestamp) -> Timestamp {
        if let Self::PausedUntil(end) = self { at.max(end) } else { at }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_long_round_is_followed_by_a_pause_however_long_it_took() {
        let (mut pace, at) = (Pace::default(), |ms| Timestamp::default().after_ms(ms));
        pace.on_round(ROUND_STEPS - 1);
        assert!(pace.may_work(at(0)));

        pace.on_round(ROUND_STEPS);
        assert!(!pace.may_work(at(900)));
        assert_eq!(pace.delay(at(900)), at(905));
        assert_eq!([904, 905].map(|ms| pace.may_work(at(ms))), [false, true]);
    }
}
