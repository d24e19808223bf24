//! New partitions are opened a few at a time, so that one request for thousands of them does not hold up everybody else.

use crate::edge::Effects;
use crate::node::{Node, Phase, Task};
use crate::sorted::{SortedMap, SortedSet};
use crate::time::Now;
use crate::types::{TopicIdPartition, TopicPartition};

/// Partitions that are new on a broker that serves. All of them count as being opened.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct OpeningQueue {
    /// Those whose logs the disk is making or reading.
    under_way: SortedSet<TopicIdPartition>,
    /// Those that have no log yet. Between two inputs there are none unless as many as allowed are under way.
    waiting: SortedMap<TopicIdPartition, TopicPartition>,
}

impl Node {
    /// Opens the log of a partition that is new here: now, or when it is its turn. A broker that starts keeps nobody waiting.
    pub(crate) fn open_in_turn(
        &mut self,
        now: Now,
        fx: &mut Effects,
        name: TopicPartition,
        id: TopicIdPartition,
    ) {
        if self.phase != Phase::Serving {
            self.open_log(now, fx, name, id);
        } else if self.opening.insert(id) {
            self.opening_queue.waiting.insert(id, name);
            self.open_queued(now, fx);
        }
    }

    /// Begins to open as many as allowed.
    pub(crate) fn open_queued(&mut self, now: Now, fx: &mut Effects) {
        while self.opening_queue.under_way.len() < self.env.config.logs_opened_at_once.max(1) as usize
            && let Some((id, name)) = self.opening_queue.waiting.pop_first()
        {
            assert!(
                self.opening.contains(&id),
                "{name} waits to be opened, and does not count as being opened"
            );
            self.open_log(now, fx, name, id);
            // Else it waits for its name, or is offline.
            if self.partitions.contains_key(&id) {
                self.opening_queue.under_way.insert(id);
            }
        }
        crate::probe::reached("klamm.logs.opened.at.once", !self.opening_queue.waiting.is_empty());
    }

    /// A log is open, or never will be.
    pub(crate) fn end_turn(&mut self, id: TopicIdPartition) {
        let OpeningQueue { under_way, waiting } = &mut self.opening_queue;
        waiting.remove(&id);
        if under_way.remove(&id) && !waiting.is_empty() {
            self.agenda.add_once(Task::OpenQueued);
        }
    }
}
