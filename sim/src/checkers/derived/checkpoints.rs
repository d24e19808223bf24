//! The checkpoints of a log directory. They are written now and then, so each may be behind its log, but never ahead of it.

use klamm_core::types::{Offset, TopicPartition};

use crate::disk::Disk;
use crate::replicas::ReplicaLog;

/// What one checkpoint says of a log.
#[derive(Clone, Debug)]
pub(super) struct Entry {
    file: &'static str,
    pub(super) offset: Offset,
    /// The highest value that the log allows.
    limit: Offset,
}

/// `stored_end` is above the end of the log while a truncation waits for the lower checkpoint.
pub(super) fn read(
    disk: &Disk,
    partition: &TopicPartition,
    log: &ReplicaLog,
    stored_end: Offset,
) -> Vec<Entry> {
    let prefix = format!("{} {} ", partition.topic, partition.partition);
    let entry = |(file, limit): (&'static str, Offset)| {
        let text = str::from_utf8(disk.root_content(log.dir, file)?).ok()?;
        let offset = text.lines().find_map(|line| line.strip_prefix(&prefix)?.parse().ok())?;
        Some(Entry { file, offset, limit })
    };

    let limits = [
        ("recovery-point-offset-checkpoint", log.end.max(stored_end)),
        ("cleaner-offset-checkpoint", log.end.max(stored_end)),
        ("log-start-offset-checkpoint", log.start),
    ];
    limits.into_iter().filter_map(entry).collect()
}

impl Entry {
    pub(super) fn compare(&self) -> Result<(), String> {
        let Self { file, offset, limit } = self;
        if offset > limit {
            return Err(format!("the {file} has offset {offset}, and the log allows at most {limit}"));
        }
        Ok(())
    }
}
