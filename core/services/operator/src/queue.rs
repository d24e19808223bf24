//! When each resource is reconciled next.
//!
//! The resources of one kind and one cluster share a lane with a few concurrent passes. So a thousand topics that wait for a
//! broken cluster delay neither its repair nor any other cluster.

use std::collections::{BTreeMap, BTreeSet};

use klamm_service::Timestamp;

use crate::kubernetes::Key;

const PASSES_PER_LANE: usize = 8;

#[derive(Clone, Debug, Default)]
struct Lane {
    waiting: BTreeSet<(Timestamp, Key)>,
    running: usize,
}

#[derive(Clone, Debug)]
struct Entry {
    /// The kind, the namespace and the cluster.
    lane: Key,
    /// While the resource has a pass, this is the time of the following one.
    due: Option<Timestamp>,
    is_running: bool,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Queue {
    entries: BTreeMap<Key, Entry>,
    lanes: BTreeMap<Key, Lane>,
}

impl Queue {
    /// Plans a pass for this time at the latest.
    pub(crate) fn push(&mut self, key: &Key, cluster: &str, at: Timestamp) {
        let lane = key.kind.named(&key.namespace, cluster);
        let entry = self.entries.entry(key.clone()).or_insert(Entry { lane, due: None, is_running: false });
        if entry.due.is_some_and(|due| due <= at) {
            return;
        }
        let previous = entry.due.replace(at);
        if !entry.is_running {
            let waiting = &mut self.lanes.entry(entry.lane.clone()).or_default().waiting;
            previous.into_iter().for_each(|due| _ = waiting.remove(&(due, key.clone())));
            waiting.insert((at, key.clone()));
        }
    }

    /// A resource whose pass is due and has room. It counts as running until [`Queue::finish`].
    pub(crate) fn pop(&mut self, now: Timestamp) -> Option<Key> {
        let lane = self.lanes.values_mut().find(|lane| lane.deadline().is_some_and(|due| due <= now))?;
        let (_, key) = lane.waiting.pop_first()?;
        lane.running += 1;
        let entry = self.entries.get_mut(&key).expect("a waiting resource has an entry");
        (entry.due, entry.is_running) = (None, true);
        Some(key)
    }

    /// Ends a pass. Returns the time of the pass that was requested meanwhile, for the caller to push.
    pub(crate) fn finish(&mut self, key: &Key) -> Option<Timestamp> {
        let entry = self.entries.remove(key)?;
        let lane = self.lanes.get_mut(&entry.lane).expect("a running resource has a lane");
        lane.running -= 1;
        if lane.running == 0 && lane.waiting.is_empty() {
            self.lanes.remove(&entry.lane);
        }
        entry.due
    }

    pub(crate) fn deadline(&self) -> Option<Timestamp> {
        self.lanes.values().filter_map(Lane::deadline).min()
    }
}

impl Lane {
    fn deadline(&self) -> Option<Timestamp> {
        self.waiting.first().map(|(due, _)| *due).filter(|_| self.running < PASSES_PER_LANE)
    }
}
