//! The log of one partition: batches in segments, with Kafka's files and bytes.
//!
//! A [`Log`] is a state machine over the disk: verbs change its state at once and emit disk operations, whose
//! answers come back through [`Log::on_disk`]. What counts as held is [`Log::stable_end`], and it moves with
//! those answers only.
//!
//! # Offsets
//!
//! ```text
//! 0 ... log_start_offset ... synced_end <= written_end <= log_end_offset
//!       first one readable   survives      survives        next one
//!                            power loss    a crash         assigned
//! ```
//!
//! # Life
//!
//! ```text
//! create -> Creating --+
//!                      +-> Open -> Closing -> Closed
//! open ---> Loading ---+    | ^
//!              ^            v |
//!              +------ Truncating
//! any of these -> Failed     any -> Deleting -> Removing -> Removed, if a sync is unanswered -> Deleted
//! ```
//!
//! A write or sync that fails ends in Failed: what is on the disk is unknown, so nothing is tried again and
//! nothing is appended any more until the log is loaded anew.
//!
//! Segments of a compacted log have gaps in their offsets: see [`compaction`].

mod append;
mod batch;
pub mod checkpoint;
pub mod compaction;
mod copy;
#[cfg(test)]
mod epoch_model_tests;
#[cfg(test)]
mod follower_tests;
mod index;
pub mod inspect;
mod lifecycle;
mod lookup;
#[cfg(test)]
mod model_tests;
#[cfg(test)]
mod producer_model_tests;
mod producers;
mod read;
mod recovery;
#[cfg(test)]
mod restart_tests;
mod retention;
mod salvage;
mod scrub;
mod segment;
mod snapshot;
mod sync;
mod tail;
#[cfg(test)]
mod testing;
#[cfg(test)]
mod tests;
#[cfg(test)]
mod transaction_tests;
mod transactions;
mod truncate;
#[cfg(test)]
mod truncation_model_tests;

use alloc::boxed::Box;
use alloc::collections::VecDeque;

use crate::config::{Config, FlushPolicy, TopicConfig};
use crate::cx::Cx;
use crate::disk::{DirIndex, DiskError, DiskStep, LogOp, Owner, Path};
use crate::flaw::Flaw;
use crate::time::Timestamp;
use crate::types::{LeaderEpoch, Offset, TopicIdPartition, TopicPartition};

pub use klamm_common::epochs::EpochStart;
pub(crate) use klamm_common::epochs::LeaderEpochs;
pub use snapshot::SnapshotEntry;
pub use transactions::AbortedTransaction;

pub(crate) use batch::facts_of;
pub(crate) use copy::LogCopy;
pub(crate) use lookup::Lookup;
pub(crate) use producers::{ProducerStates, Verdict};
pub(crate) use read::Read;
pub(crate) use salvage::{Found, Replaced, Search, SearchStep, Wanted};
pub(crate) use scrub::{ScrubFault, ScrubStep};
pub(crate) use tail::{Kept, TailMemory};
pub(crate) use transactions::Marker;

use alloc::vec::Vec;
use compaction::Missing;
use index::ActiveIndex;
use read::Reader;
use recovery::Loader;
use segment::{Files, Segment, Suffix};
use sync::Durability;
use tail::Tail;
use truncate::{Fetched, Truncation};

/// Which log, and where it lies.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct LogName {
    /// Names the directory `<topic>-<partition>`.
    pub(crate) partition: TopicPartition,
    /// Survives renaming and tells a topic from its successor of the same name.
    pub(crate) id: TopicIdPartition,
    /// The log directory it lies below.
    pub(crate) dir: DirIndex,
}

/// What the node knows of a log before it is loaded.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct Opening {
    /// Whether the last stop was orderly, so that indexes and the end of the log can be trusted.
    pub(crate) clean: bool,
    /// From `recovery-point-offset-checkpoint`: everything below is synced.
    pub(crate) recovery_point: Option<Offset>,
    /// Everything below was on the disk once: a log that lacks some of it has lost records, and says so in [`Log::lost`].
    /// Zero where nobody can say.
    pub(crate) synced_end: Offset,
    /// From `log-start-offset-checkpoint`.
    pub(crate) log_start_offset: Option<Offset>,
    /// From `cleaner-offset-checkpoint`: everything below was compacted together.
    pub(crate) first_dirty_offset: Option<Offset>,
    /// No batch that reaches this offset is taken.
    pub(crate) truncate_to: Option<Offset>,
    /// A log that ends sooner has lost what was synced, and is left as it is.
    pub(crate) must_reach: Offset,
    /// It was copied from one that has everything up to `synced_end`: a copy that lacks some of it is left as it is, too.
    pub(crate) is_copy: bool,
    /// The newest leader epoch that there can be; `None` if nobody can say.
    pub(crate) leader_epoch: Option<LeaderEpoch>,
    /// Kafka has written it, and says nowhere up to where it was compacted.
    pub(crate) is_from_kafka: bool,
}

/// Synced records that the disk does not have any more: those at `log_end_offset..synced_end`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Lost {
    /// Where the log ended when it was loaded.
    pub(crate) log_end_offset: Offset,
    /// Exclusive. Records behind it may be lost, too: nothing says how far the disk had got.
    pub(crate) synced_end: Offset,
}

/// What a completion of the disk means to those around the log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum LogEvent {
    /// The log is loaded and may be used.
    Opened,
    /// The log is cut back, or begins anew, and may be used again.
    Truncated,
    /// [`Log::stable_end`] may have moved.
    StableEnd,
    /// A pending read or lookup can be tried again.
    Readable,
    /// Everything is on the disk as an orderly stop leaves it.
    Closed,
    /// A deleted log's directory has its new name: another log may take the old one.
    Renamed,
    /// The log is gone from the disk.
    Deleted,
    /// A compaction has come to its end.
    Compacted,
    /// Synced records have been read and are not what was written. The first of them may stand in front of this offset, in the same
    /// segment.
    Damaged(Offset),
    /// The plan of a repair is durable, so the checkpoint of recovery points may be lowered.
    RepairPlanned,
    /// The disk has said no; the log is not usable any more.
    Failed(DiskError),
    /// The log ends below [`Opening::must_reach`], or is a copy that is not whole. It is closed, and no record of it was touched.
    Short {
        /// Where it ends.
        end: Offset,
        /// Where it would have to end at least.
        expected: Offset,
    },
}

/// Where in its life a log is. See the module's text.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
enum Phase {
    Creating,
    Loading(Box<Loader>),
    Open,
    Truncating(Truncation),
    Emptying(Option<Fetched>),
    Closing,
    Closed,
    /// `Some` once the directory has its new name.
    Deleting(Option<Path>),
    /// What was renamed is on its way off the disk.
    Removing,
    /// It is off the disk, which has yet to answer a sync of it.
    Removed,
    Deleted,
    Failed,
}

/// Settings and state of the segment that is written to.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Active {
    /// Its `.log` file.
    path: Path,
    index: ActiveIndex,
    /// Largest timestamp of its first batch: rolling by time counts from here.
    first_timestamp: Option<i64>,
    /// Random part of `segment.ms`, so that segments of many partitions do not roll at once.
    roll_jitter_ms: i64,
}

/// The log of one partition.
///
/// - `log_start_offset <= synced_end` may not hold (a client may delete what is not synced), all else in the
///   module's drawing does.
/// - Segments ascend by base offset; the last one is written to and is never removed while the log is open.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Log {
    name: LogName,
    config: TopicConfig,
    files: Files,
    phase: Phase,
    /// Never empty once open.
    segments: VecDeque<Segment>,
    active: Active,
    log_start_offset: Offset,
    log_end_offset: Offset,
    durability: Durability,
    epochs: LeaderEpochs,
    /// The file of the leader epochs has others than there are now, among those that begin where the log ends. Whoever loads
    /// it forgets them, as long as nothing stands there.
    has_idle_epochs: bool,
    /// It was made, or loaded after an orderly stop, and nothing was written since: the disk holds what the next one would leave.
    is_at_rest: bool,
    producers: ProducerStates,
    tail: Tail,
    reader: Reader,
    /// Of all segments' `.log` files.
    size_bytes: u64,
    /// The producers as an orderly stop has left them, in a file at whose offset no segment need begin.
    stop_snapshot: Option<Offset>,
    /// Segments that were renamed away: when to remove their files, and which.
    renamed: VecDeque<(Timestamp, Vec<Path>)>,
    /// Operations under way that take old segments away.
    removing: u32,
    /// Everything below was compacted together. May lie below the log's start.
    first_dirty_offset: Offset,
    missing: Missing,
    /// See [`Opening::is_from_kafka`].
    is_from_kafka: bool,
    /// What was found missing when the log was loaded.
    lost: Option<Lost>,
    /// When the next tombstone or marker may go, as far as a compaction of this life has seen.
    next_horizon_ms: Option<i64>,
    /// A compaction has met other bytes than were written.
    is_uncompactable: bool,
    compaction: Option<Box<compaction::Pass>>,
    /// Somebody copies the files, and since that one has begun they have only grown.
    is_copied: bool,
    /// Where the scrubber is. Dropped when files that it reads are truncated or replaced.
    scrub: Option<Box<scrub::Cursor>>,
    /// The same for a repair, which reads back what it has copied.
    read_back: Option<Box<scrub::Cursor>>,
    /// The repair in progress.
    plan: Option<Box<salvage::RepairPlan>>,
    bookmarks: salvage::Bookmarks,
    /// The truncation in progress keeps the segments that it removes.
    is_keeping: bool,
    /// A truncation has met damage, and the node has not been told.
    has_unreported_loss: bool,
    /// During a truncation, the offset for the checkpoint, where that is above the recovery point.
    vouched_end: Option<Offset>,
}

impl Log {
    fn new(name: LogName, config: TopicConfig, phase: Phase) -> Self {
        let files = Files { dir: name.dir, name: alloc::format!("{}", name.partition).into() };
        let path = files.segment(0, Suffix::Log);
        Self {
            name,
            config,
            files,
            phase,
            segments: VecDeque::new(),
            active: Active { path, index: ActiveIndex::default(), first_timestamp: None, roll_jitter_ms: 0 },
            log_start_offset: 0,
            log_end_offset: 0,
            durability: Durability::default(),
            epochs: LeaderEpochs::default(),
            has_idle_epochs: false,
            is_at_rest: false,
            producers: ProducerStates::default(),
            tail: Tail::default(),
            reader: Reader::default(),
            size_bytes: 0,
            stop_snapshot: None,
            renamed: VecDeque::new(),
            removing: 0,
            first_dirty_offset: 0,
            missing: Missing::default(),
            is_from_kafka: false,
            lost: None,
            next_horizon_ms: None,
            is_uncompactable: false,
            compaction: None,
            is_copied: false,
            scrub: None,
            read_back: None,
            plan: None,
            bookmarks: salvage::Bookmarks::default(),
            is_keeping: false,
            has_unreported_loss: false,
            vouched_end: None,
        }
    }

    /// Whether it may be read and appended to.
    pub(crate) fn is_open(&self) -> bool {
        matches!(self.phase, Phase::Open)
    }

    /// Whether its end is being cut back: its marks are those of the log as it will be.
    pub(crate) fn is_being_cut(&self) -> bool {
        match &self.phase {
            Phase::Truncating(_) | Phase::Emptying(_) => true,
            Phase::Loading(loader) => loader.is_truncating(),
            _ => false,
        }
    }

    /// Whether its offsets are known: it was loaded, whatever has become of it since.
    pub(crate) fn is_loaded(&self) -> bool {
        !matches!(self.phase, Phase::Creating | Phase::Loading(_))
    }

    /// Whether an orderly stop has written all it leaves.
    pub(crate) fn is_closed(&self) -> bool {
        matches!(self.phase, Phase::Closed)
    }

    /// Whether the log was deleted, however far that has come.
    fn is_going(&self) -> bool {
        matches!(self.phase, Phase::Deleting(_) | Phase::Removing | Phase::Removed | Phase::Deleted)
    }

    /// Whether a deleted log's directory has its new name.
    pub(crate) fn is_renamed(&self) -> bool {
        self.is_going() && self.phase != Phase::Deleting(None)
    }

    /// First offset that may be read.
    pub(crate) fn log_start_offset(&self) -> Offset {
        self.log_start_offset
    }

    /// Next offset to be assigned.
    pub(crate) fn log_end_offset(&self) -> Offset {
        self.log_end_offset
    }

    /// What of the synced records the disk had lost when the log was loaded.
    pub(crate) fn lost(&self) -> Option<Lost> {
        self.lost
    }

    /// Everything below is synced, and every file it lies in has its name for good.
    pub(crate) fn recovery_point(&self) -> Offset {
        self.durability.synced_end()
    }

    /// The offset for the checkpoint of recovery points: a log that is loaded with less has lost records.
    pub(crate) fn vouched_end(&self) -> Offset {
        self.vouched_end.unwrap_or_else(|| self.recovery_point())
    }

    /// What this node counts as held, by the topic's flush policy. Exclusive.
    pub(crate) fn stable_end(&self, config: &Config) -> Offset {
        if config.has_flaw(Flaw::AckBeforeFsync) {
            return self.log_end_offset;
        }
        match self.config.flush_policy {
            FlushPolicy::Synced => self.durability.synced_end(),
            FlushPolicy::Written => self.paced_written_end(),
        }
    }

    /// Bytes of all batches.
    pub(crate) fn size_bytes(&self) -> u64 {
        self.size_bytes
    }

    /// What is known of idempotent producers.
    pub(crate) fn producers(&self) -> &ProducerStates {
        &self.producers
    }

    /// Everything below is committed: markers there have taken effect for `read_committed`.
    pub(crate) fn on_high_watermark(&mut self, high_watermark: Offset) {
        self.producers.on_high_watermark(high_watermark);
    }

    /// The leader epoch of the record at `offset`, if known.
    pub(crate) fn epoch_of(&self, offset: Offset) -> Option<LeaderEpoch> {
        self.epochs.epoch_of(offset)
    }

    /// Where each leader epoch begins.
    pub(crate) fn epochs(&self) -> &LeaderEpochs {
        &self.epochs
    }

    /// The newest leader epoch known here.
    pub(crate) fn latest_epoch(&self) -> Option<LeaderEpoch> {
        self.epochs.latest()
    }

    /// The greatest leader epoch not above `epoch` and where it ended; (-1, -1) if unknown.
    pub(crate) fn end_offset_for_epoch(&self, epoch: LeaderEpoch) -> (LeaderEpoch, Offset) {
        self.epochs.end_offset_for(epoch, self.log_end_offset)
    }

    /// Takes over changed settings of the topic. [`Log::maybe_sync`] does what follows from them.
    pub(crate) fn set_config(&mut self, config: TopicConfig) {
        self.config = config;
    }

    /// Forgets producers that have been silent for `producer.id.expiration.ms`.
    pub(crate) fn expire_producers(&mut self, cx: &Cx<'_>) {
        self.producers.expire_in_transaction(cx);
        self.producers.expire(cx.now.wall_ms, cx.config.producer_id_expiration_ms);
    }

    /// Lets go of memory that the node's bound asks back; whether it is gone.
    ///
    /// What is not written yet stays: the disk could not give it back.
    pub(crate) fn evict(&mut self, kept: Kept) -> bool {
        match kept {
            Kept::Chunk(offset) => self.reader.evict(offset),
            Kept::Batch(offset) => {
                let unwritten = |front: &tail::TailBatch| {
                    front.base_offset <= offset && front.last_offset >= self.durability.written_end()
                };
                if self.tail.front().is_some_and(unwritten) {
                    return false;
                }
                self.tail.evict(offset);
                true
            }
        }
    }

    /// Whether the first offset lies in an earlier segment than the second.
    pub(crate) fn is_in_older_segment(&self, offset: Offset, than: Offset) -> bool {
        self.segment_of(offset) < self.segment_of(than)
    }

    /// About how many bytes lie between an offset and the end of its segment, where a read ends.
    pub(crate) fn bytes_ahead(&self, offset: Offset) -> u64 {
        let Some(index) = self.segment_of(offset) else { return 0 };
        let segment = &self.segments[index];
        let end = self.segments.get(index + 1).map_or(self.log_end_offset, |next| next.base);
        let (ahead, all) = ((end - offset).max(0).unsigned_abs(), (end - segment.base).max(1).unsigned_abs());
        segment.size.saturating_mul(ahead) / all
    }

    fn segment_of(&self, offset: Offset) -> Option<usize> {
        self.segments.partition_point(|segment| segment.base <= offset).checked_sub(1)
    }

    fn active_segment(&self) -> &Segment {
        self.segments.back().expect("an open log has a segment")
    }

    fn active_segment_mut(&mut self) -> &mut Segment {
        self.segments.back_mut().expect("an open log has a segment")
    }

    fn emit(&mut self, cx: &mut Cx<'_>, op: LogOp, mut steps: Vec<DiskStep>) {
        self.is_at_rest &= matches!(op, LogOp::Read { .. } | LogOp::ReadIndex { .. });
        self.leave_out_syncs(cx.config, &op, &mut steps);
        if !steps.is_empty() {
            cx.disk(Owner::Log(self.name.id, op), steps);
        }
    }

    /// For flaws. What stands in the place of a sync does nothing, because the directory exists, and has its answer.
    fn leave_out_syncs(&self, config: &Config, op: &LogOp, steps: &mut [DiskStep]) {
        for step in steps {
            let is_snapshot = |path: &Path| path.name.ends_with(".snapshot");
            *step = match step {
                DiskStep::SyncDir { path } if config.has_flaw(Flaw::DirEntryNotSynced) => {
                    DiskStep::CreateDir { path: path.clone() }
                }
                DiskStep::Sync { path }
                    if (config.has_flaw(Flaw::RecoveryPointRunsAhead) && *op == LogOp::Load)
                        || (config.has_flaw(Flaw::ProducerSnapshotUnsynced) && is_snapshot(path)) =>
                {
                    DiskStep::CreateDir { path: path.parent() }
                }
                _ => continue,
            };
        }
    }

    fn emit_epochs(&mut self, cx: &mut Cx<'_>) {
        self.has_idle_epochs = false;
        let path = self.files.file(recovery::EPOCHS_FILE);
        let data = checkpoint::encode_epochs(self.epochs.entries());
        let epoch = self.epochs.latest().unwrap_or(-1);
        self.emit(cx, LogOp::LeaderEpochs { epoch }, DiskStep::replace(&path, alloc::vec![data]));
    }

    /// The disk has said no: nothing is written any more.
    fn fail(&mut self, error: DiskError) -> Vec<LogEvent> {
        self.phase = Phase::Failed;
        self.tail = Tail::default();
        self.reader = Reader::default();
        alloc::vec![LogEvent::Failed(error), LogEvent::Readable]
    }

    fn check(&self) {
        if !self.is_open() {
            return;
        }
        self.durability.check(self.log_end_offset);
        assert!(
            self.log_start_offset <= self.log_end_offset,
            "{}: the log start offset is above the log end offset",
            self.name.partition
        );
        let active = self.active_segment();
        assert!(
            active.base <= self.log_end_offset,
            "{}: the active segment begins above the log end offset",
            self.name.partition
        );
        assert!(
            active.size <= self.size_bytes,
            "{}: the active segment is larger than the whole log",
            self.name.partition
        );
        if active.size == 0 {
            assert!(
                active.base == self.log_end_offset,
                "{}: the active segment is empty, but does not begin at the log end offset",
                self.name.partition
            );
        }
        if let Some(front) = self.tail.front() {
            assert!(
                front.base_offset < self.log_end_offset,
                "{}: records in memory lie above the log end offset",
                self.name.partition
            );
        }
    }
}
