//! The assigned partitions, indexed by what each needs next.
//!
//! The consumer asks after every input what to send and what to hand out. The index answers without visiting idle
//! partitions, so the cost of a poll or a fetch does not depend on their number.

use crate::NodeRef;
use klamm_common::sorted::{SortedMap, SortedSet};
use klamm_common::time::Timestamp;
use klamm_common::types::{BrokerId, TopicPartition};

/// What a partition waits for.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Wait {
    /// Its committed offset.
    Committed,
    /// An offset from this leader.
    Lookup(NodeRef),
    /// Metadata that names a leader.
    Leader,
    /// The end of a backoff.
    Backoff,
    /// The end of its preference for this replica (KIP-392).
    Replica(BrokerId),
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Plan {
    pub(super) waits: [Option<(Wait, Timestamp)>; 2],
    /// The broker to fetch from, and whether the partition's buffer is too full for that.
    pub(super) source: Option<(NodeRef, bool)>,
    /// The memory of the records that a poll may return.
    pub(super) ready_bytes: usize,
}

/// The partitions that one broker serves.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Source {
    pub(super) fetchable: usize,
    pub(super) full: usize,
    /// Partitions whose entry in the fetch session may be outdated.
    pub(super) changed: SortedSet<TopicPartition>,
}

pub(super) type Agenda = SortedSet<(Timestamp, TopicPartition)>;

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Index {
    /// No agenda is empty.
    pub(super) waits: SortedMap<Wait, Agenda>,
    pub(super) sources: SortedMap<NodeRef, Source>,
    /// Partitions with records that a poll may return.
    pub(super) ready: SortedSet<TopicPartition>,
    pub(super) ready_bytes: usize,
}

impl Index {
    pub(super) fn replace(&mut self, name: &TopicPartition, old: &mut Plan, new: Plan) {
        for (old, new) in old.waits.iter().zip(&new.waits).filter(|(old, new)| old != new) {
            if let Some((wait, at)) = old {
                let agenda = self.waits.get_mut(wait).expect("the old plan is indexed");
                agenda.remove(&(*at, name.clone()));
                if agenda.is_empty() {
                    self.waits.remove(wait);
                }
            }
            if let Some((wait, at)) = new {
                self.waits.entry(wait.clone()).or_default().insert((*at, name.clone()));
            }
        }
        if let Some((node, is_full)) = old.source.as_ref().filter(|_| old.source != new.source) {
            let source = self.sources.get_mut(node).expect("the old plan is indexed");
            *if *is_full { &mut source.full } else { &mut source.fetchable } -= 1;
            source.changed.insert(name.clone());
        }
        if let Some((node, is_full)) = &new.source {
            let source = self.sources.entry(node.clone()).or_default();
            *if *is_full { &mut source.full } else { &mut source.fetchable } +=
                usize::from(old.source != new.source);
            source.changed.insert(name.clone());
        }
        if new.ready_bytes > 0 && old.ready_bytes == 0 {
            self.ready.insert(name.clone());
        } else if new.ready_bytes == 0 && old.ready_bytes > 0 {
            self.ready.remove(name);
        }
        self.ready_bytes = self.ready_bytes - old.ready_bytes + new.ready_bytes;
        *old = new;
    }

    /// The partitions that wait for this, at least until `until`.
    pub(super) fn due(
        &self,
        wait: &Wait,
        until: Timestamp,
    ) -> impl Iterator<Item = &TopicPartition> + use<'_> {
        let agenda = self.waits.get(wait).into_iter().flatten();
        agenda.take_while(move |(at, _)| *at <= until).map(|(_, name)| name)
    }
}
