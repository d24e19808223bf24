//! Which log is compacted next: one at a time, the one with the largest share that never was.

use core::cmp::Reverse;

use crate::edge::Effects;
use crate::log::compaction::Outcome;
use crate::node::{Node, Phase};
use crate::time::{Now, Timestamp};
use crate::timer::Timer;
use crate::types::{METADATA_PARTITION, TopicIdPartition};

impl Node {
    /// Looks for a log to compact, now and every `log.cleaner.backoff.ms`.
    ///
    /// Every replica compacts its log on its own. Kafka: `LogCleanerManager.grabFilthiestCompactedLog`.
    pub(crate) fn compact_next(&mut self, now: Now, fx: &mut Effects) {
        if !self.env.config.cleaner_enable || self.phase >= Phase::Stopping {
            return;
        }
        self.arm_compaction(now);
        if self.partitions.values().any(|partition| partition.log.is_compacting()) {
            return;
        }
        let mut cx = self.env.cx(now, fx);
        // A partition that is still being opened may not have its topic's current settings.
        let is_left_alone =
            |id| id == METADATA_PARTITION || self.moves.is_moving(id) || self.opening.contains(&id);
        let candidates = self.partitions.iter().filter(|(id, _)| !is_left_alone(**id));
        let dirty = candidates.filter_map(|(id, partition)| {
            let dirt = partition.log.dirt(&cx, partition.last_stable_offset())?;
            let is_due =
                dirt.is_due || dirt.ratio_ppm > i64::from(partition.config().min_cleanable_dirty_ppm);
            is_due.then_some((dirt.ratio_ppm, Reverse(*id)))
        });
        if let Some((_, Reverse(id))) = dirty.max() {
            let partition = self.partitions.get_mut(&id).expect("it was just looked at");
            partition.compact(&mut cx);
        }
    }

    /// Arms the next look for something to compact.
    pub(crate) fn arm_compaction(&mut self, now: Now) {
        let backoff = self.env.config.cleaner_backoff_ms.max(1);
        self.env.timers.arm(Timer::Compaction, now.monotonic.after_ms(backoff));
    }

    /// Batches of a log have been looked into.
    pub(crate) fn on_compaction_job(
        &mut self,
        now: Now,
        fx: &mut Effects,
        id: TopicIdPartition,
        began: Timestamp,
        outcome: Outcome,
    ) {
        let Some(partition) = self.partitions.get_mut(&id) else { return };
        let woken = partition.on_compaction_job(&mut self.env.cx(now, fx), began, outcome);
        if woken.readable {
            self.resume_readers(now, fx, id);
        }
        if woken.compacted {
            self.compact_next(now, fx);
        }
    }
}
