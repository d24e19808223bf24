//! One replica's log as it was seen to be written: batches by offset, epoch and CRC, and how much of it is held.

use core::fmt;
use std::collections::VecDeque;

use bytes::Bytes;
use klamm_core::disk::DirIndex;
use klamm_core::types::{LeaderEpoch, Offset};

use super::timeline::Timeline;
use super::voters::VoterKeys;

/// One batch of a log.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Entry {
    /// First offset.
    pub(crate) base: Offset,
    /// First offset behind it.
    pub(crate) end: Offset,
    /// The epoch it was appended in.
    pub(crate) epoch: LeaderEpoch,
    /// Of everything but offset and epoch.
    pub(crate) crc: u32,
}

impl fmt::Display for Entry {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { base, end, epoch, crc } = self;
        write!(f, "batch [{base}, {end}) of epoch {epoch} (CRC {crc:08x})")
    }
}

/// Bytes of a batch that say all there is in an [`Entry`].
const HEADER: usize = 27;

impl Entry {
    /// Reads the batch at the start of `bytes`, and says how long it is; `None` if there is no whole header.
    pub(crate) fn parse(bytes: &[u8]) -> Option<(Self, usize)> {
        let header = bytes.first_chunk::<HEADER>()?;
        let word = |at: usize| u32::from_be_bytes(header[at..at + 4].try_into().expect("four bytes"));
        let base = i64::from_be_bytes(header[..8].try_into().expect("eight bytes"));
        let length = word(8) as usize + 12;
        let end = base.checked_add(i64::from(word(23)) + 1)?;
        Some((Self { base, end, epoch: word(12).cast_signed(), crc: word(17) }, length))
    }

    /// Reads a batch that lies in several parts.
    pub(crate) fn parse_parts(parts: &[Bytes]) -> Option<Self> {
        let mut header = [0; HEADER];
        let bytes = parts.iter().flat_map(|part| part.iter().copied());
        let copied = header.iter_mut().zip(bytes).map(|(to, from)| *to = from).count();
        if copied < HEADER { None } else { Self::parse(&header).map(|(entry, _)| entry) }
    }
}

/// Why a disk has not kept part of a log; what says more comes later.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Cause {
    /// The power went before it was synced.
    Power,
    /// It was synced, and is damaged.
    Damage,
    /// The whole disk is another one, or an older one.
    Disk,
}

/// Part of a log that the disk has not kept.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Lost {
    /// First offset.
    pub(crate) from: Offset,
    /// Where the log ended.
    pub(crate) to: Offset,
    /// Why.
    pub(crate) cause: Cause,
}

impl Lost {
    fn is_damage(self) -> bool {
        self.cause == Cause::Damage
    }
}

/// One replica's log.
#[derive(Clone, Debug, Default)]
pub(crate) struct ReplicaLog {
    /// The log directory it lies in.
    pub(crate) dir: DirIndex,
    entries: VecDeque<Entry>,
    /// Where each epoch begins that has a batch here.
    epochs: Vec<(LeaderEpoch, Offset)>,
    /// Changes of the voters that stand here, by offset; of the metadata log only.
    pub(super) voters: Vec<(Offset, VoterKeys)>,
    /// First offset that may be read.
    pub(crate) start: Offset,
    /// Where it began, or began anew: of producers whose records all lie before, this replica has never heard.
    pub(crate) begun: Offset,
    /// Compaction is putting new files in the place of old ones.
    pub(crate) is_replaced: bool,
    /// Below it, batches were changed or taken out since the log was loaded.
    compacted_end: Offset,
    /// Below it, compaction has taken out records because of later ones of their keys.
    pub(super) superseded_end: Offset,
    /// Next offset.
    pub(crate) end: Offset,
    /// Below it, everything is written into the page cache, as far as the node was told.
    pub(crate) written_end: Offset,
    /// Below it, everything is synced, as far as the node was told.
    pub(crate) synced_end: Offset,
    /// Below it, everything is what was committed.
    pub(crate) compared: Offset,
    /// The node's high watermark.
    pub(crate) high_watermark: Offset,
    /// The epoch the node leads or follows in, as far as it has said.
    pub(crate) epoch: LeaderEpoch,
    /// The epoch the node leads in.
    pub(crate) leads: Option<LeaderEpoch>,
    /// What a power loss or another disk has taken and replication has not given back yet.
    pub(crate) lost: Option<Lost>,
    /// The node's present life has opened it. One that was moved away while it was on a disk that is gone is never
    /// opened again, and nobody will say so.
    pub(crate) opened: bool,
    /// The power went: what there is will be known when the log is loaded.
    pub(crate) in_doubt: bool,
    /// If a batch was corrupted here, the highest synced offset since then. A leader may count it until it hears of the repair.
    pub(super) synced_despite_corruption: Option<Offset>,
    /// Of what was lost, what was seen to be replicated back before a restart.
    restored: Option<Lost>,
    /// What was lost for certain before the present doubt.
    lost_before: Option<Lost>,
    /// When it was damaged last, the disk itself still said that everything below was synced: who starts there can tell that
    /// something is missing. What is missing above looks like the end of a write that the power has torn.
    vouched: Offset,
}

impl ReplicaLog {
    /// A batch was appended.
    pub(super) fn push(&mut self, entry: Entry) {
        if self.epochs.last().is_none_or(|(epoch, _)| *epoch < entry.epoch) {
            self.epochs.push((entry.epoch, entry.base));
        }
        self.end = entry.end;
        self.entries.push_back(entry);
    }

    /// Nothing at or behind `end` is there any more, nor the rest of a batch that reaches over it.
    pub(super) fn truncate(&mut self, end: Offset) {
        let goes_on_elsewhere = end > self.end;
        while self.entries.back().is_some_and(|entry| entry.end > end) {
            let entry = self.entries.pop_back().expect("just looked at");
            self.end = entry.base;
        }
        if goes_on_elsewhere || self.entries.is_empty() {
            self.begun = end;
        }
        self.end = self.end.min(end);
        self.compacted_end = self.compacted_end.min(end);
        self.bound();
    }

    /// All of it is removed, and with it what was known of producers. It goes on at `start`.
    pub(super) fn begin_anew(&mut self, start: Offset) {
        self.reset(start);
        (self.begun, self.superseded_end) = (start, 0);
    }

    /// The log is empty and begins at `start`.
    fn reset(&mut self, start: Offset) {
        self.entries.clear();
        (self.start, self.end) = (start, start);
        self.epochs.clear();
        self.voters.clear();
        self.bound();
        self.compared = start;
        (self.written_end, self.synced_end) = (start, start);
    }

    fn bound(&mut self) {
        let end = self.end;
        self.epochs.retain(|(_, start)| *start < end);
        self.voters.retain(|(offset, _)| *offset < end);
        for mark in
            [&mut self.written_end, &mut self.synced_end, &mut self.compared, &mut self.high_watermark]
        {
            *mark = (*mark).min(end);
        }
    }

    /// Batches below `start` are not read any more.
    pub(super) fn forget_before(&mut self, start: Offset) {
        while self.entries.front().is_some_and(|entry| entry.end <= start) {
            self.entries.pop_front();
        }
        self.start = self.start.max(start);
        self.compared = self.compared.max(start);
        self.end = self.end.max(start);
    }

    /// The power went: what was not synced may be gone.
    pub(super) fn lose_power(&mut self) {
        self.doubt();
        if self.synced_end < self.end {
            self.note_lost(self.synced_end, self.end, Cause::Power);
        }
    }

    /// What is noted as lost from now on may be there after all.
    fn doubt(&mut self) {
        if !core::mem::replace(&mut self.in_doubt, true) {
            self.lost_before = self.lost;
        }
    }

    fn note_lost(&mut self, from: Offset, to: Offset, cause: Cause) {
        let before = self.lost.unwrap_or(Lost { from, to, cause });
        let cause = cause.max(before.cause);
        self.lost = Some(Lost { from: before.from.min(from), to: before.to.max(to), cause });
    }

    /// Something in its files is damaged; the disk says of what lies below `vouched` that it was synced.
    /// Below `committed_end`, others hold what was committed.
    pub(super) fn damage(&mut self, vouched: Offset, committed_end: Offset) {
        // What was missing before and is not replicated back may not be forgotten for what the disk says of the rest.
        let known = if self.in_doubt { self.lost_before } else { self.lost };
        let was_harmed = self.in_doubt && self.lost != known && self.lost.is_some_and(Lost::is_damage);
        let is_back = |lost| self.restored == Some(lost) || self.compared >= lost.to.min(committed_end);
        let is_whole = !was_harmed && known.is_none_or(is_back);
        self.vouched = if is_whole { vouched } else { self.vouched.max(vouched) };
        self.doubt();
        if is_whole {
            // What was lost before is back: this is another loss, with a cause of its own.
            (self.lost, self.lost_before) = (None, None);
        }
        self.note_lost(self.start, self.end, Cause::Damage);
        self.superseded_end = 0;
    }

    /// The log was compared with what is committed: whether what was lost of that is replicated back, all of it.
    pub(super) fn note_restored(&mut self, committed_end: Offset) {
        let is_back = |lost: &Lost| lost.to.min(committed_end) <= self.compared;
        if let Some(lost) = self.lost.filter(is_back).filter(|_| !self.in_doubt) {
            self.restored = Some(lost);
        }
    }

    /// Whether what stood at an offset is lost by damage that nobody could tell from a torn end.
    pub(crate) fn has_lost_unseen(&self, offset: Offset) -> bool {
        self.has_lost(offset) && offset >= self.vouched && self.lost.is_some_and(Lost::is_damage)
    }

    /// The disk is another one, or an older one.
    pub(super) fn lose_disk(&mut self) {
        self.doubt();
        self.note_lost(0, self.end, Cause::Disk);
        (self.written_end, self.synced_end, self.superseded_end) = (0, 0, 0);
    }

    /// Whether batches were changed or taken out since it was loaded.
    pub(crate) fn is_compacted(&self) -> bool {
        self.compacted_end > self.start
    }

    /// Up to where it was compacted, if it has just been loaded with an end below that, and is not empty.
    pub(crate) fn take_cut_below_compaction(&mut self) -> Option<Offset> {
        let superseded_end =
            (self.end < self.superseded_end).then(|| core::mem::take(&mut self.superseded_end));
        superseded_end.filter(|_| self.start < self.end)
    }

    /// The log is compacted up to `end`.
    pub(super) fn compact(&mut self, end: Offset) {
        self.is_replaced = true;
        self.compacted_end = self.compacted_end.max(end);
    }

    /// The log was loaded with this content: all of it is synced.
    pub(super) fn load(&mut self, start: Offset, end: Offset, entries: VecDeque<Entry>) {
        // Of others, nothing follows for this one.
        let compacted_end = core::mem::take(&mut self.compacted_end);
        let before = core::mem::take(&mut self.entries);
        // Records that were removed, here or there, are no difference.
        let first = |entries: &VecDeque<Entry>| entries.front().map_or(Offset::MIN, |entry| entry.base);
        let both = first(&before).max(first(&entries)).max(compacted_end);
        let in_both = |entry: &&Entry| entry.base >= both;
        let gone = first_difference(before.iter().filter(in_both), entries.iter().filter(in_both));
        let old_end = self.end;
        // A log that was only cut is loaded again by the same process, which remembers what is committed.
        let high_watermark = self.high_watermark.clamp(start, end);
        self.reset(start);
        entries.into_iter().for_each(|entry| self.push(entry));
        self.end = end;
        self.high_watermark = high_watermark;
        self.begun = self.begun.min(end);
        self.is_replaced = false;
        (self.written_end, self.synced_end) = (end, end);
        if core::mem::take(&mut self.in_doubt) {
            // What was only in doubt is there after all, or is lost for certain.
            let doubted = core::mem::replace(&mut self.lost, self.lost_before.take());
            // Below what was compacted nothing can be compared, and yet the end may be gone.
            let cut = (end < old_end).then_some(end);
            let from = gone.map_or(cut, |gone| Some(cut.map_or(gone, |cut| gone.min(cut))));
            // An empty log has lost its producer state if its files were set back to before its start. That leaves no missing
            // batch to show for it if all of them had been deleted.
            if start == end && (from.is_some() || doubted.is_some_and(|lost| lost.to >= old_end)) {
                self.begun = end;
            }
            if let Some(from) = from {
                let cause = doubted.map_or(Cause::Power, |lost| lost.cause);
                self.note_lost(from, doubted.map_or(old_end, |lost| lost.to.max(old_end)), cause);
            }
        }
    }

    /// The batches with an offset from `from` on.
    pub(crate) fn entries_from(&self, from: Offset) -> impl Iterator<Item = &Entry> {
        let first = self.entries.partition_point(|entry| entry.end <= from);
        self.entries.range(first..)
    }

    /// The epoch of the record at an offset; -1 if it is not known.
    pub(crate) fn epoch_at(&self, offset: Offset) -> LeaderEpoch {
        if offset >= self.end {
            return -1;
        }
        let next = self.epochs.partition_point(|(_, start)| *start <= offset);
        next.checked_sub(1).map_or(-1, |index| self.epochs[index].0)
    }

    /// Whether what is lost here covers an offset and was not replicated back.
    pub(crate) fn has_lost(&self, offset: Offset) -> bool {
        let back = !self.in_doubt && self.compared > offset;
        !back && self.lost.is_some_and(|lost| lost.from <= offset && offset < lost.to)
    }

    /// The epoch of the last batch.
    pub(super) fn last_epoch(&self) -> Option<LeaderEpoch> {
        self.epochs.last().map(|(epoch, _)| *epoch)
    }

    /// Where the first batch of an epoch stands, if there is one.
    pub(crate) fn epoch_start(&self, epoch: LeaderEpoch) -> Option<Offset> {
        self.epochs.iter().find(|(other, _)| *other == epoch).map(|(_, start)| *start)
    }

    /// The epochs of this log, as its node begins to lead it in `epoch`.
    ///
    /// What lies below its start is deleted, and may be of another history: a follower that was away keeps what it has
    /// there when it is told that all of it is to go.
    pub(super) fn timeline(&self, epoch: LeaderEpoch) -> Timeline {
        let first = self.epochs.partition_point(|(_, start)| *start <= self.start).saturating_sub(1);
        let kept = self.epochs[first..].iter().map(|(epoch, start)| (*epoch, (*start).max(self.start)));
        Timeline::new(kept.collect(), epoch, self.end)
    }
}

/// The first offset of `before` at which `after` has something else or nothing.
fn first_difference<'a>(
    before: impl Iterator<Item = &'a Entry>,
    mut after: impl Iterator<Item = &'a Entry>,
) -> Option<Offset> {
    before.into_iter().find(|entry| after.next() != Some(entry)).map(|entry| entry.base)
}

#[cfg(test)]
mod tests {
    use super::*;

    pub(crate) fn entry(base: Offset, epoch: LeaderEpoch) -> Entry {
        Entry { base, end: base + 2, epoch, crc: u32::try_from(base).unwrap() }
    }

    fn log(count: i64) -> ReplicaLog {
        let mut log = ReplicaLog::default();
        (0..count).for_each(|number| log.push(entry(number * 2, 1)));
        log
    }

    #[test]
    fn a_batch_is_read_as_the_core_writes_it() {
        let first = crate::clients::record::RecordId { producer: 1, number: 0 };
        let producer = crate::clients::record::BatchProducer::NONE;
        let bytes = crate::clients::record::encode(first, 4, 99, producer, 50);
        let view = klamm_wire::batch::BatchView::parse_first(&bytes).unwrap();
        let header = view.header();
        let (entry, length) = Entry::parse(&bytes).unwrap();
        assert_eq!(length, bytes.len());
        assert_eq!((entry.base, entry.end), (0, 4));
        assert_eq!((entry.epoch, entry.crc), (header.partition_leader_epoch, header.crc));
        let parts = [bytes.slice(..16), bytes.slice(16..)];
        assert_eq!(Entry::parse_parts(&parts), Some(entry));
        assert_eq!(Entry::parse(&bytes[..20]), None);
    }

    /// Goal: a cut within a batch takes the whole batch, as the log does.
    #[test]
    fn a_cut_takes_whole_batches() {
        let mut log = log(5);
        log.truncate(7);
        assert_eq!(log.end, 6);
        assert_eq!(log.entries_from(0).count(), 3);
        assert_eq!(log.epoch_at(5), 1);
        assert_eq!(log.epoch_at(6), -1);
    }

    /// Goal: a new leader is not asked for what is deleted, whatever its disk still has there.
    #[test]
    fn a_timeline_begins_where_its_log_does() {
        let mut log = log(5);
        log.push(entry(10, 3));
        log.push(entry(12, 4));
        log.forget_before(11);
        let timeline = log.timeline(5);
        assert!(timeline.contains(8, 2), "deleted");
        assert!(timeline.contains(11, 3) && !timeline.contains(11, 2) && timeline.contains(12, 4));
    }

    #[test]
    fn a_log_that_restarts_at_its_old_end_has_begun_there_unless_it_was_synced() {
        for (synced_end, begun) in [(4, 10), (10, 0)] {
            let mut log = log(5);
            log.synced_end = synced_end;
            log.forget_before(10);
            log.lose_power();
            log.load(10, 10, VecDeque::new());
            assert_eq!((log.begun, log.lost), (begun, None));
        }
    }

    #[test]
    fn what_a_power_loss_takes_is_known_when_the_log_is_loaded() {
        let mut log = log(5);
        log.synced_end = 4;
        log.lose_power();
        assert!(log.has_lost(5) && !log.has_lost(3), "in doubt");
        let kept = log.entries_from(0).take(4).copied().collect();
        log.load(0, 8, kept);
        assert!(!log.has_lost(7) && log.has_lost(8), "the fourth batch had reached the disk");
        log.lose_power();
        let kept = log.entries_from(0).copied().collect();
        log.load(0, 8, kept);
        assert!(log.has_lost(8), "the next loss, of nothing, does not give it back");
        log.push(entry(8, 2));
        log.compared = 10;
        assert!(!log.has_lost(8), "replicated back");
    }
}
