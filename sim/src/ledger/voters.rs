//! What operators know of the voters of the metadata quorum: which disks they have put in, what they have asked for, and
//! who voted when.

use std::collections::BTreeMap;

use klamm_core::sorted::SortedSet;
use klamm_core::types::BrokerId;
use klamm_wire::Uuid;

use crate::clock::Time;

/// A voter: its id and the directory its log lies in.
pub type Voter = (BrokerId, Uuid);

/// A change of the voters.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum VoterChange {
    /// This one votes, too.
    Add(Voter),
    /// This one votes no longer.
    Remove(Voter),
}

impl VoterChange {
    /// Whether these voters are as it wants them.
    fn holds(self, voters: &SortedSet<Voter>) -> bool {
        match self {
            Self::Add(voter) => voters.contains(&voter),
            Self::Remove(voter) => !voters.contains(&voter),
        }
    }
}

/// After so long, a request without an answer is not executed any more, as far as operators rely on it.
const DOUBT_MS: u64 = 8_000;

/// The voters, as operators and the world see them.
#[derive(Clone, Debug, Default)]
pub struct VoterFacts {
    /// The directory of each controller, as whoever has prepared its disk knows.
    pub directories: BTreeMap<BrokerId, Uuid>,
    /// When a change was asked for that is not answered.
    doubts: Vec<(Time, VoterChange)>,
    /// Who voted from when on, as far as was committed.
    history: Vec<(Time, SortedSet<Voter>)>,
    changes: usize,
}

impl VoterFacts {
    /// A change is asked for.
    pub(crate) fn ask(&mut self, now: Time, change: VoterChange) {
        self.doubts.push((now, change));
    }

    /// What was asked then is answered.
    pub(crate) fn settle(&mut self, asked_at: Time, change: VoterChange) {
        self.doubts.retain(|doubt| *doubt != (asked_at, change));
    }

    /// Whether a change may still be executed that was asked for.
    pub(crate) fn in_doubt(&self, now: Time) -> bool {
        self.doubts.iter().any(|(asked_at, _)| asked_at.after_ms(DOUBT_MS) > now)
    }

    /// These vote from now on, after so many changes. Returns whether that is news.
    pub(crate) fn committed(&mut self, now: Time, voters: SortedSet<Voter>, changes: usize) -> bool {
        let is_news = changes > self.changes || self.history.is_empty();
        if is_news {
            self.changes = changes;
            self.history.push((now, voters));
        }
        is_news
    }

    /// Whether a record that says who votes was ever committed.
    pub(crate) fn are_recorded(&self) -> bool {
        self.changes > 0
    }

    /// Whether voters as a change wants them were committed at any time since it was asked for.
    pub(crate) fn was_made(&self, asked_at: Time, change: VoterChange) -> bool {
        let first = self.history.partition_point(|(since, _)| *since <= asked_at).saturating_sub(1);
        self.history[first..].iter().any(|(_, voters)| change.holds(voters))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(ms: u64) -> Time {
        Time::default().after_ms(ms)
    }

    /// Goal: a change counts as made if voters like that were committed after it was asked for, not before.
    #[test]
    fn a_change_is_made_when_it_is_committed_later() {
        let (one, two) = ((1, Uuid([1; 16])), (2, Uuid([2; 16])));
        let mut facts = VoterFacts::default();
        facts.committed(at(0), [one].into(), 1);
        assert!(!facts.was_made(at(5), VoterChange::Add(two)));
        facts.committed(at(10), [one, two].into(), 2);
        assert!(facts.was_made(at(5), VoterChange::Add(two)));
        assert!(facts.committed(at(20), [one].into(), 3));
        assert!(!facts.committed(at(21), [one].into(), 3), "no news");
        assert!(facts.was_made(at(15), VoterChange::Add(two)), "it was so when it was asked for");
        assert!(!facts.was_made(at(25), VoterChange::Add(two)));
        assert!(facts.was_made(at(25), VoterChange::Remove(two)));
    }

    /// Goal: what nobody has answered may be executed for a while.
    #[test]
    fn a_request_is_in_doubt_until_it_is_answered_or_old() {
        let change = VoterChange::Remove((1, Uuid([1; 16])));
        let mut facts = VoterFacts::default();
        facts.ask(at(0), change);
        assert!(facts.in_doubt(at(1)) && !facts.in_doubt(at(DOUBT_MS)));
        facts.settle(at(0), change);
        assert!(!facts.in_doubt(at(1)));
    }
}
