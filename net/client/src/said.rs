//! What would be said again and again: who cannot be talked to, or does not get in, tries several times a second.

use std::collections::BTreeMap;
use std::sync::Mutex;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use klamm_common::time::Timestamp;

/// How long a sentence is not repeated.
const SILENCE: Duration = Duration::from_secs(60);
/// Sentences that are remembered. When there are more, all are news again.
const REMEMBERED: usize = 1000;

/// Sentences that were said a short while ago.
#[derive(Debug, Default)]
pub struct Said(Mutex<BTreeMap<String, Timestamp>>);

impl Said {
    /// Whether a sentence is to be said now.
    pub fn is_news(&self, now: Timestamp, sentence: String) -> bool {
        let mut said = self.0.lock().expect("no holder of this lock panics");
        if said.get(&sentence).is_some_and(|again| now < *again) {
            return false;
        }
        if said.len() >= REMEMBERED {
            said.clear();
        }
        said.insert(sentence, now.after(SILENCE));
        true
    }
}

/// Something that may happen all the time, and is said once in a while.
#[derive(Debug, Default)]
pub struct Seldom {
    /// When it may be said again.
    next: AtomicU64,
    /// How often it was not said since.
    unsaid: AtomicU64,
}

impl Seldom {
    /// It has happened once more: `Some` if that is to be said, with how often it has happened before without a word.
    pub fn says(&self, now: Timestamp) -> Option<u64> {
        let next = self.next.load(Ordering::Relaxed);
        let is_due = now.0 >= next
            && self
                .next
                .compare_exchange(next, now.after(SILENCE).0, Ordering::Relaxed, Ordering::Relaxed)
                .is_ok();
        if is_due {
            return Some(self.unsaid.swap(0, Ordering::Relaxed));
        }
        self.unsaid.fetch_add(1, Ordering::Relaxed);
        None
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Goal: each sentence once a minute, however many there are, within a bound.
    #[test]
    fn what_was_just_said_is_no_news() {
        let said = Said::default();
        let at = |seconds: u64| Timestamp(seconds * 1_000_000_000);
        let heard = (0..150).filter(|second| said.is_news(at(*second), "a".into()));
        assert_eq!(heard.collect::<Vec<_>>(), [0, 60, 120]);
        assert!(said.is_news(at(150), "b".into()));
        assert!((0..5000).all(|n| said.is_news(at(150), format!("c{n}"))));
        assert!(said.0.lock().expect("nobody panics").len() <= REMEMBERED);
    }

    /// Goal: what happens a thousand times a second is one line a minute, and none of it is forgotten.
    #[test]
    fn what_happens_all_the_time_is_said_once_in_a_while() {
        let seldom = Seldom::default();
        let said = (0..130_000).filter_map(|ms| seldom.says(Timestamp(ms * 1_000_000)));
        assert_eq!(said.collect::<Vec<_>>(), [0, 59_999, 59_999]);
    }
}
