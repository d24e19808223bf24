//! How far the logs of a directory are synced, written soon after it has changed.
//!
//! After a crash, bytes at the end of a log that are no batch may be a write that the crash has cut off, or a record that was
//! synced and has rotted since. What is known to be synced tells them apart: whoever lacks some of that has lost records, and says
//! so. The checkpoint of recovery points says it of all logs, once a minute. This file says it of those that were synced since, and
//! is gone when that checkpoint is written anew. What was synced in the last moment before a crash stands in neither.

use alloc::vec::Vec;

use crate::config::FlushPolicy;
use crate::disk::{Checkpoint, DirIndex, DiskStep, Owner};
use crate::edge::Effects;
use crate::log::checkpoint;
use crate::node::{Node, Phase};
use crate::time::Now;
use crate::timer::Timer;
use crate::types::{METADATA_PARTITION, TopicIdPartition};

/// Its name. The form is that of Kafka's checkpoints of offsets.
pub(crate) const SYNCED_OFFSETS: &str = "klamm.synced-offset-checkpoint";

/// How many intervals may pass if only the metadata log was synced.
const METADATA_INTERVALS: i64 = 10;

impl Node {
    /// A log may hold more than it did. If that is synced, it is written down with the others that were, after a while.
    pub(crate) fn on_held(&mut self, now: Now, id: TopicIdPartition) {
        let interval = self.env.config.synced_checkpoint_interval_ms;
        let partition = &self.partitions[&id];
        let directory = &mut self.directories[usize::from(partition.dir)];
        let is_synced = partition.config().flush_policy == FlushPolicy::Synced;
        if interval <= 0 || !is_synced || self.phase >= Phase::Stopping || directory.synced.contains(&id) {
            return;
        }
        // The metadata log is written to twice a second when nothing happens, too. That does not wake the disk by itself.
        let is_metadata = id == METADATA_PARTITION;
        if directory.synced.iter().all(|other| *other == METADATA_PARTITION) {
            let wait_ms = if is_metadata { interval.saturating_mul(METADATA_INTERVALS) } else { interval };
            self.env.timers.arm(Timer::SyncedOffsets(partition.dir), now.monotonic.after_ms(wait_ms));
        }
        directory.synced.insert(id);
    }

    /// Writes down what was synced in a directory since all recovery points were written.
    pub(crate) fn write_synced_offsets(&mut self, now: Now, fx: &mut Effects, dir: DirIndex) {
        let directory = &mut self.directories[usize::from(dir)];
        if !directory.is_online() || directory.synced.is_empty() || self.phase >= Phase::Stopping {
            return;
        }
        if directory.has_synced_offsets {
            // The file is from before the start, and may be the only one that knows how far other logs are synced.
            return self.write_checkpoint(now, fx, dir, Checkpoint::RecoveryPoint);
        }
        if !directory.writing.insert(Checkpoint::RecoveryPoint) {
            // All of them are on their way: what was synced since comes next.
            let at = now.monotonic.after_ms(self.env.config.synced_checkpoint_interval_ms.max(1));
            return self.env.timers.arm(Timer::SyncedOffsets(dir), at);
        }
        let synced = core::mem::take(&mut directory.synced);
        directory.synced_before.extend(synced);
        let here = directory.synced_before.iter().filter_map(|id| self.partitions.get(id));
        // Some may have moved to another directory since.
        let here = here.filter(|partition| partition.dir == dir);
        let here = here.filter(|partition| partition.log.is_loaded() || partition.log.is_being_cut());
        let mut entries: Vec<_> =
            here.map(|partition| (partition.name.clone(), partition.log.vouched_end())).collect();
        entries.sort();
        let text = checkpoint::encode_offsets(entries.iter().map(|(name, offset)| (name, *offset)));
        let steps = DiskStep::replace(&directory.path(SYNCED_OFFSETS), alloc::vec![text]);
        self.env.cx(now, fx).disk(Owner::Checkpoint(Checkpoint::RecoveryPoint, dir), steps);
    }

    /// The steps behind those that write all recovery points: what was written since the last time is among them.
    pub(crate) fn remove_synced_offsets(&mut self, dir: DirIndex) -> Vec<DiskStep> {
        let directory = &mut self.directories[usize::from(dir)];
        directory.synced.clear();
        let was_written = !core::mem::take(&mut directory.synced_before).is_empty();
        if !was_written && !core::mem::take(&mut directory.has_synced_offsets) {
            return Vec::new();
        }
        alloc::vec![
            DiskStep::Remove { path: directory.path(SYNCED_OFFSETS) },
            DiskStep::SyncDir { path: directory.root() },
        ]
    }
}
