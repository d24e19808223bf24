//! Sizes of the journal, and the bugs that can be injected into it.

/// Settings of a [`Journal`](super::Journal).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct JournalConfig {
    /// The most that each of the two files of a log directory holds; 0 if logs sync their own segments.
    pub(super) file_bytes: u64,
    /// Groups are padded to a multiple of it, so that a write never touches a block that holds an earlier group.
    pub(super) block_bytes: u64,
    pub(super) bug: Option<JournalBug>,
}

/// A bug that tests inject, to prove that their checks detect it. It has an effect only with the feature `flaws`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum JournalBug {
    /// A commit writes its group, but does not sync it.
    CommitWithoutSync,
    /// A new journal file is synced, but not its name.
    NameNotSynced,
    /// A file is reused without syncing the segments that it has entries for.
    ReuseWithoutCheckpoint,
    /// A segment is truncated or removed while the journal has entries for it.
    ChangesBeforeCheckpoint,
    /// The journal is removed after a replay, but the segments are not synced.
    ReplayWithoutSync,
    /// A journal of an earlier broker epoch is replayed.
    ReplayIgnoresEpoch,
}

impl JournalConfig {
    /// The default of `klamm.journal.bytes`.
    pub const DEFAULT_BYTES: u64 = 256 << 20;
    /// The least size that enables the journal, in blocks.
    const BLOCKS_MIN: u64 = 16;
    /// The files never shrink while the broker runs. This keeps them below the 5 % that file systems reserve for themselves.
    const VOLUME_SHARE: u64 = 32;
    /// Above it, syncing a segment costs less than writing its new bytes twice.
    const COPY_BYTES_MAX: u64 = 256 << 10;

    /// A journal of at most `bytes` in each log directory, and at least 16 blocks. With 0, an existing journal is only replayed.
    pub fn new(bytes: u64) -> Self {
        Self::with_blocks(bytes, 4096)
    }

    /// The same for a disk that writes `block_bytes` at a time.
    ///
    /// # Panics
    /// If a block has fewer than 512 bytes.
    pub fn with_blocks(bytes: u64, block_bytes: u32) -> Self {
        assert!(block_bytes >= 512, "a block must have room for the headers of a group and an entry");
        let block_bytes = u64::from(block_bytes);
        // Lengths in a group have 32 bits.
        let blocks = (bytes.min(u64::from(u32::MAX)) / block_bytes).max(Self::BLOCKS_MIN);
        let file_bytes = if bytes == 0 { 0 } else { blocks / 2 * block_bytes };
        Self { file_bytes, block_bytes, bug: None }
    }

    /// The same, but no larger than a thirty-second of a volume of this size. The default is reached at 8 GiB.
    #[must_use]
    pub fn within_volume(self, volume_bytes: u64) -> Self {
        let blocks = (volume_bytes / Self::VOLUME_SHARE / self.block_bytes).max(Self::BLOCKS_MIN);
        Self { file_bytes: self.file_bytes.min(blocks / 2 * self.block_bytes), ..self }
    }

    /// The same with an injected bug.
    #[must_use]
    pub fn with_bug(self, bug: JournalBug) -> Self {
        Self { bug: cfg!(feature = "flaws").then_some(bug), ..self }
    }

    /// The most that the journal of one log directory holds.
    pub fn bytes(&self) -> u64 {
        2 * self.file_bytes
    }

    pub(super) fn is_enabled(&self) -> bool {
        self.file_bytes > 0
    }

    pub(super) fn has(&self, bug: JournalBug) -> bool {
        self.bug == Some(bug)
    }

    /// The most bytes of one log that are copied for a sync. With more, the log syncs its segment.
    pub(super) fn copy_bytes_max(&self) -> u64 {
        Self::COPY_BYTES_MAX.min(self.file_bytes / 4)
    }

    /// How full a file with entries for so many segments gets before its checkpoint starts. A checkpoint costs one sync for
    /// each segment, so few segments get a small journal, which is quick to replay.
    pub(super) fn checkpoint_bytes(&self, segments: usize) -> u64 {
        (segments as u64).clamp(16, 256) * self.file_bytes / 256
    }

    /// The zeros that are written ahead when a file grows. Syncing blocks that exist updates no metadata, and takes half the time.
    pub(super) fn growth_bytes(&self) -> u64 {
        256 * self.block_bytes
    }
}

impl Default for JournalConfig {
    fn default() -> Self {
        Self::new(Self::DEFAULT_BYTES)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_journal_is_bounded_by_its_volume() {
        let bytes = |configured, volume| JournalConfig::new(configured).within_volume(volume).bytes();
        assert_eq!(bytes(JournalConfig::DEFAULT_BYTES, 30 << 20), 960 << 10);
        assert_eq!(bytes(JournalConfig::DEFAULT_BYTES, 1 << 30), 32 << 20);
        assert_eq!(bytes(JournalConfig::DEFAULT_BYTES, 1 << 40), JournalConfig::DEFAULT_BYTES);
        assert_eq!(bytes(JournalConfig::DEFAULT_BYTES, 0), 64 << 10, "it keeps its least size");
        assert_eq!(bytes(0, 1 << 30), 0, "it stays disabled");
    }
}
