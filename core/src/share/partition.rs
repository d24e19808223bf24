//! A share-partition: how far a share group is in one partition, kept by the partition's leader.
//!
//! ```text
//!   start_offset                                   end_offset
//!        | acknowledged? | acquired | available | ... |   never given to anybody
//! ```
//!
//! | state | leaves it when | to |
//! |---|---|---|
//! | Available | a member fetches | Acquired, one delivery more |
//! | Acquired | its member decides, is gone, or is late | Settling |
//! | Settling | the share coordinator has written the outcome | the outcome |
//! | Acknowledged, Archived | never | |
//!
//! Nothing that a member or a deadline decides counts before it is written: a record that was accepted is given to nobody
//! again, whoever leads the partition next. An acquisition is not written. It dies with the leader, and its record is
//! available again.
//!
//! Invariants, asserted by [`SharePartition::check`]:
//! - every offset between start and end is in one state, so a record has one holder at most;
//! - the start offset never goes back, and the record there is not done.
//!
//! Source: KIP-932. Kafka: `SharePartition`.

use alloc::vec::Vec;

use klamm_wire::messages::share_fetch_response::AcquiredRecords;
use klamm_wire::{ErrorCode, Str};

use crate::sorted::SortedMap;
use crate::time::Timestamp;
use crate::types::Offset;

/// What is to become of a record, numbered as on the wire between leaders and the share coordinator.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) enum Outcome {
    /// Somebody gets it again.
    Available = 0,
    /// A member has done what it had to with it.
    Acknowledged = 2,
    /// Nobody gets it again: a member wants it so, or it was given too often.
    Archived = 4,
}

impl Outcome {
    /// The outcome of that number. An acquired record is available where its lock is not known.
    pub(crate) fn of(number: i8) -> Self {
        match number {
            2 => Self::Acknowledged,
            // Between them is what later versions do on the way to the archive.
            3 | 4 => Self::Archived,
            _ => Self::Available,
        }
    }

    fn is_done(self) -> bool {
        self != Self::Available
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
enum State {
    /// Nothing is under way: the record is as it says.
    Settled(Outcome),
    /// Kept for a member until its lock ends.
    Acquired { member: Str, until: Timestamp },
    /// Decided and not written yet. `is_sent` if the share coordinator has been asked.
    Settling { outcome: Outcome, is_sent: bool },
}

/// Neighbours that have had the same fate so far.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Run {
    /// Exclusive.
    end: Offset,
    state: State,
    /// How often they were given to a member.
    deliveries: i16,
}

impl Run {
    fn is_done(&self) -> bool {
        matches!(self.state, State::Settled(outcome) if outcome.is_done())
    }

    fn is_available(&self) -> bool {
        self.state == State::Settled(Outcome::Available)
    }

    /// Whether it will be done when what is being written is.
    fn will_be_done(&self) -> bool {
        self.is_done()
            || matches!(self.state, State::Settling { outcome, is_sent: true } if outcome.is_done())
    }
}

/// Neighbours with the same state, as the share coordinator keeps them. `last` is inclusive, as on the wire.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) struct StateBatch {
    pub(crate) first: Offset,
    pub(crate) last: Offset,
    pub(crate) outcome: Outcome,
    pub(crate) deliveries: i16,
}

/// What the share coordinator is asked to write: all of it, or nothing.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Write {
    pub(crate) start_offset: Offset,
    /// Records from the start on that are done.
    pub(crate) done: i32,
    pub(crate) batches: Vec<StateBatch>,
}

/// A batch of the log, as far as it matters here. `last` is inclusive.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Span {
    pub(crate) base: Offset,
    pub(crate) last: Offset,
    /// Nothing in it is for members: a marker, or records of a transaction that was aborted.
    pub(crate) is_void: bool,
}

/// A member that wants records.
#[derive(Clone, Debug)]
pub(crate) struct AcquireRequest<'a> {
    pub(crate) member: &'a Str,
    /// When its locks end.
    pub(crate) until: Timestamp,
    /// How many records it wants. Whole batches are given, so that it may get more, unless it is strict.
    pub(crate) records_max: usize,
    pub(crate) is_strict: bool,
    /// How many records an entry of the answer should stand for.
    pub(crate) batch_size: usize,
    /// How often a record is given before it is archived.
    pub(crate) deliveries_max: i16,
}

/// How many records may be given together of which one may be what its members die of.
///
/// A member that dies takes all with it that it was given, and none of them was done. So from half of the limit on a part is half as
/// large each time, and for the last time a record is given alone: it is the only one that is archived, if it is the one.
/// `None`: it was not given often enough to be suspected.
///
/// Kafka: `SharePartition.throttleRecordsDeliveryLimit`, `acquireSubsetBatchRecords`.
fn suspects_max(deliveries: i16, deliveries_max: i16, part: i64) -> Option<i64> {
    let suspected_from = ((deliveries_max + 1) / 2).max(2);
    let times = u32::try_from(deliveries - suspected_from).ok()?;
    let is_last = deliveries + 1 >= deliveries_max;
    Some(if is_last { 1 } else { (part >> (times + 1).min(62)).max(1) })
}

/// What a member decides about neighbours. `last` is inclusive; one type stands for all, or there is one for each.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Acknowledgement {
    pub(crate) first: Offset,
    pub(crate) last: Offset,
    pub(crate) types: Vec<i8>,
}

/// `AcknowledgeType`.
const GAP: i8 = 0;
const ACCEPT: i8 = 1;
const RELEASE: i8 = 2;
const REJECT: i8 = 3;
pub(crate) const RENEW: i8 = 4;

/// See the module.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct SharePartition {
    start_offset: Offset,
    /// Exclusive: from here on nothing was ever given to anybody.
    end_offset: Offset,
    /// By first offset; they cover everything between start and end.
    runs: SortedMap<Offset, Run>,
    /// Whether the share coordinator has been asked to write something.
    is_writing: bool,
    /// The start offset that the share coordinator was told last; -1 for none, or if it is to be told again.
    told_start: Offset,
    /// It is written where the group begins: whoever leads next does not choose another place.
    is_begun: bool,
}

impl SharePartition {
    /// A group begins here.
    pub(crate) fn begin(start_offset: Offset) -> Self {
        assert!(start_offset >= 0, "the start offset of a share group must not be negative");
        let runs = SortedMap::new();
        Self {
            start_offset,
            end_offset: start_offset,
            runs,
            is_writing: false,
            told_start: -1,
            is_begun: false,
        }
    }

    /// A group goes on where the share coordinator says it is. What was acquired is in no batch: it is available.
    pub(crate) fn load(start_offset: Offset, batches: &[StateBatch]) -> Self {
        let mut partition =
            Self { told_start: start_offset, is_begun: true, ..Self::begin(start_offset.max(0)) };
        for batch in batches {
            let end = batch.last.saturating_add(1);
            if batch.first > batch.last || end <= partition.end_offset {
                continue;
            }
            let first = batch.first.max(partition.end_offset);
            partition.extend(first, Outcome::Available, 0);
            partition.extend(end, batch.outcome, batch.deliveries);
        }
        partition.settle_start();
        partition
    }

    /// Whether nobody holds anything and nothing is to be written: forgetting this loses nothing.
    pub(crate) fn is_idle(&self) -> bool {
        let is_settled = |run: &Run| matches!(run.state, State::Settled(_));
        !self.is_writing && self.told_start == self.start_offset && self.runs.values().all(is_settled)
    }

    /// Everything below is done.
    #[cfg(test)]
    pub(super) fn start_offset(&self) -> Offset {
        self.start_offset
    }

    /// Continues up to `end`, exclusive, in this state.
    fn extend(&mut self, end: Offset, outcome: Outcome, deliveries: i16) {
        if end > self.end_offset {
            let run = Run { end, state: State::Settled(outcome), deliveries };
            self.runs.insert(self.end_offset, run);
            self.end_offset = end;
        }
    }

    /// Cuts the run around an offset so that one begins there.
    fn split(&mut self, at: Offset) {
        let Some((first, run)) = self.runs.range_mut(..at).next_back() else { return };
        if run.end > at {
            assert!(*first < at, "a run of records must be split inside, not at its start");
            let rest = run.clone();
            run.end = at;
            self.runs.insert(at, rest);
        }
    }

    /// Joins neighbours that do not differ any more, and lets the start move over what is done.
    fn settle_start(&mut self) {
        while let Some(first) = self.runs.first_entry().filter(|first| first.get().is_done()) {
            self.start_offset = first.remove().end;
        }
        let mut joined: SortedMap<Offset, Run> = SortedMap::new();
        for (first, run) in core::mem::take(&mut self.runs) {
            match joined.last_entry() {
                Some(mut last)
                    if (&last.get().state, last.get().deliveries) == (&run.state, run.deliveries) =>
                {
                    last.get_mut().end = run.end;
                }
                _ => drop(joined.insert(first, run)),
            }
        }
        self.runs = joined;
        self.check();
    }

    /// Where to read next for somebody: the first available record, or what was never given, unless too much is begun
    /// and not finished.
    ///
    /// Kafka: `SharePartition.nextFetchOffset`, `canAcquireRecords`.
    pub(crate) fn next_fetch_offset(&self, locks_max: u32) -> Option<Offset> {
        if !self.is_begun {
            return None;
        }
        let available = self.runs.iter().find(|(_, run)| run.is_available()).map(|(first, _)| *first);
        let has_room = self.end_offset - self.start_offset < i64::from(locks_max);
        crate::probe::reached("group.share.partition.max.record.locks", !has_room);
        available.or_else(|| has_room.then_some(self.end_offset))
    }

    /// Gives a member what is available in these batches, which were read at `from`.
    ///
    /// A batch is given as a whole, so more may be begun than `locks_max` says: by less than one batch.
    pub(crate) fn acquire(
        &mut self,
        from: Offset,
        batches: &[Span],
        request: &AcquireRequest<'_>,
        locks_max: u32,
    ) -> Vec<AcquiredRecords> {
        let mut acquired: Vec<AcquiredRecords> = Vec::new();
        let wanted = i64::try_from(request.records_max.max(1)).unwrap_or(i64::MAX);
        let mut left = wanted;
        // How many more may be given of those of which one may be what its members die of.
        let mut suspects: Option<i64> = None;
        let mut next = from;
        'batches: for batch in batches {
            let first = batch.base.max(from).max(self.start_offset);
            let mut end = batch.last + 1;
            if end <= first {
                continue;
            }
            // Offsets that no batch has are nobody's business. What was released there may be gone by now, and must not
            // keep others from being begun.
            let gap = first.min(self.end_offset);
            if next < gap {
                self.archive(next, gap);
            }
            let has_room = self.end_offset - self.start_offset < i64::from(locks_max);
            if !has_room {
                // Of a batch that reaches further, what was begun before can be given again.
                end = end.min(self.end_offset);
            }
            if left <= 0 || end <= first {
                break;
            }
            if request.is_strict && !batch.is_void {
                end = end.min(first.max(self.end_offset).saturating_add(left));
            }
            self.archive(next, first);
            next = end;
            if batch.is_void {
                self.archive(first, end);
                continue;
            }
            self.extend(end, Outcome::Available, 0);
            self.split(first);
            self.split(end);
            let available = self.runs.range(first..end).filter(|(_, run)| run.is_available());
            for first in available.map(|(first, _)| *first).collect::<Vec<_>>() {
                let run = &self.runs[&first];
                let part = (batch.last - batch.base + 1).max(wanted);
                match (suspects_max(run.deliveries, request.deliveries_max, part), suspects) {
                    // Suspects and others are not put into one basket.
                    (Some(_), None) if !acquired.is_empty() => break 'batches,
                    (None, Some(_)) | (_, Some(0)) => break 'batches,
                    (at_most, None) => suspects = at_most,
                    (Some(_), Some(_)) => {}
                }
                if let Some(left) = &mut suspects {
                    let end = run.end.min(first + *left);
                    *left -= end - first;
                    self.split(end);
                }
                let run = self.runs.get_mut(&first).expect("it was just looked at");
                run.state = State::Acquired { member: request.member.clone(), until: request.until };
                run.deliveries = run.deliveries.saturating_add(1);
                left -= run.end - first;
                let last_offset = run.end - 1;
                let size = i64::try_from(request.batch_size.max(1)).unwrap_or(i64::MAX);
                match acquired.last_mut() {
                    Some(entry)
                        if entry.last_offset + 1 == first
                            && entry.delivery_count == run.deliveries
                            && entry.last_offset - entry.first_offset + 1 < size =>
                    {
                        entry.last_offset = last_offset;
                    }
                    _ => acquired.push(AcquiredRecords {
                        first_offset: first,
                        last_offset,
                        delivery_count: run.deliveries,
                    }),
                }
            }
        }
        self.settle_start();
        acquired
    }

    /// Nothing is left between two offsets, as a read has found: compaction may take all there was before the end of the log.
    pub(crate) fn pass_over(&mut self, first: Offset, end: Offset) {
        self.archive(first, end);
        self.settle_start();
    }

    /// Nothing lies there: whoever leads next finds the same, so that nobody has to write it.
    fn archive(&mut self, first: Offset, end: Offset) {
        self.extend(end, Outcome::Available, 0);
        self.split(first);
        self.split(end);
        for run in self.runs.range_mut(first..end.max(first)).map(|(_, run)| run) {
            if run.is_available() {
                run.state = State::Settled(Outcome::Archived);
            }
        }
    }

    /// Takes a member's decisions, all of them or none. Returns whether they have to be written; who only wants to keep
    /// its records for longer does not wait.
    ///
    /// # Errors
    /// `INVALID_REQUEST`; `INVALID_RECORD_STATE`: a record is not, or not any more, kept for this member.
    ///
    /// Kafka: `SharePartition.acknowledge`.
    pub(crate) fn acknowledge(
        &mut self,
        member: &Str,
        until: Timestamp,
        deliveries_max: i16,
        acknowledgements: &[Acknowledgement],
    ) -> Result<bool, ErrorCode> {
        let mut decided: Vec<(Offset, Offset, i8)> = Vec::new();
        for Acknowledgement { first, last, types } in acknowledgements {
            let is_range = (0..=*last).contains(first) && *last < Offset::MAX;
            let is_known = types.iter().all(|it| (GAP..=RENEW).contains(it));
            let fits =
                |types: &Vec<i8>| types.len() == 1 || usize::try_from(last - first + 1) == Ok(types.len());
            if !is_range || !is_known || !fits(types) {
                return Err(ErrorCode::INVALID_REQUEST);
            }
            if let [all] = types[..] {
                decided.push((*first, last + 1, all));
            } else {
                decided.extend((*first..).zip(types).map(|(offset, it)| (offset, offset + 1, *it)));
            }
        }
        let is_below_start =
            decided.iter().any(|(first, _, kind)| *first < self.start_offset && *kind != RENEW);
        let mut next = 0;
        for (first, end, _) in &mut decided {
            if *first < next {
                return Err(ErrorCode::INVALID_REQUEST);
            }
            next = *end;
            // Below the start it does not matter any more what anybody thinks.
            *first = self.start_offset.max(*first);
            if *first < *end && !self.is_held(*first, *end, member) {
                return Err(ErrorCode::INVALID_RECORD_STATE);
            }
        }
        // The next leader may still have what was deleted here: only a start that is stored keeps it from being given again.
        let mut writes = is_below_start && (self.is_writing || self.told_start != self.start_offset);
        if writes {
            self.told_start = -1;
        }
        for (first, end, kind) in decided.into_iter().filter(|(first, end, _)| first < end) {
            self.split(first);
            self.split(end);
            for run in self.runs.range_mut(first..end).map(|(_, run)| run) {
                let outcome = match kind {
                    RENEW => {
                        run.state = State::Acquired { member: member.clone(), until };
                        continue;
                    }
                    ACCEPT => Outcome::Acknowledged,
                    RELEASE => released(run.deliveries, deliveries_max),
                    GAP | REJECT => Outcome::Archived,
                    _ => unreachable!("acknowledge type {kind} was refused before"),
                };
                run.state = State::Settling { outcome, is_sent: false };
                writes = true;
            }
        }
        self.settle_start();
        Ok(writes)
    }

    /// Whether a member holds all of a range.
    fn is_held(&self, first: Offset, end: Offset, by: &Str) -> bool {
        let around = self.runs.range(..=first).next_back().map_or(first, |(around, _)| *around);
        let is_held = |run: &Run| matches!(&run.state, State::Acquired { member, .. } if member == by);
        end <= self.end_offset && self.runs.range(around..end).all(|(_, run)| is_held(run))
    }

    /// A member is gone: what was kept for it is available again, unless it was given too often. Whether there was any.
    pub(crate) fn release(&mut self, gone: &Str, deliveries_max: i16) -> bool {
        self.release_if(deliveries_max, |member, _| member == gone)
    }

    /// Ends the locks that are over. Whether there were any.
    ///
    /// Kafka: `releaseAcquisitionLockOnTimeout`.
    pub(crate) fn expire(&mut self, now: Timestamp, deliveries_max: i16) -> bool {
        self.release_if(deliveries_max, |_, until| until <= now)
    }

    fn release_if(&mut self, deliveries_max: i16, is_over: impl Fn(&Str, Timestamp) -> bool) -> bool {
        let mut any = false;
        for run in self.runs.values_mut() {
            if let State::Acquired { member, until } = &run.state
                && is_over(member, *until)
            {
                let outcome = released(run.deliveries, deliveries_max);
                run.state = State::Settling { outcome, is_sent: false };
                any = true;
            }
        }
        self.settle_start();
        any
    }

    /// When the next lock ends.
    pub(crate) fn next_deadline(&self) -> Option<Timestamp> {
        let until = |run: &Run| match &run.state {
            State::Acquired { until, .. } => Some(*until),
            _ => None,
        };
        self.runs.values().filter_map(until).min()
    }

    /// The log begins later: what is gone is given to nobody.
    pub(crate) fn raise_start(&mut self, log_start_offset: Offset) {
        if log_start_offset <= self.start_offset {
            return;
        }
        self.extend(log_start_offset, Outcome::Archived, 0);
        self.split(log_start_offset);
        self.runs = self.runs.split_off(&log_start_offset);
        self.start_offset = log_start_offset;
        self.settle_start();
    }

    /// What is to be written next, if there is something and nothing is being written.
    pub(crate) fn take_write(&mut self) -> Option<Write> {
        let is_unsent = |run: &Run| matches!(run.state, State::Settling { is_sent: false, .. });
        if self.is_writing || !(self.told_start != self.start_offset || self.runs.values().any(is_unsent)) {
            return None;
        }
        self.is_writing = true;
        let mut batches = Vec::new();
        for (first, run) in &mut self.runs {
            if let State::Settling { outcome, is_sent } = &mut run.state {
                *is_sent = true;
                let (last, deliveries) = (run.end - 1, run.deliveries);
                batches.push(StateBatch { first: *first, last, outcome: *outcome, deliveries });
            }
        }
        let done = self.runs.values().take_while(|run| run.will_be_done());
        let start_offset = done.last().map_or(self.start_offset, |run| run.end);
        self.told_start = start_offset;
        // What lies below the start needs no state.
        batches.retain(|batch| batch.last >= start_offset);
        let done = self.runs.range(start_offset..).filter(|(_, run)| run.will_be_done());
        let done: i64 = done.map(|(first, run)| run.end - first).sum();
        Some(Write { start_offset, done: i32::try_from(done).unwrap_or(i32::MAX), batches })
    }

    /// What was to be written is: it counts from now on.
    pub(crate) fn written(&mut self) {
        assert!(self.is_writing, "a write was confirmed that was not under way");
        (self.is_writing, self.is_begun) = (false, true);
        for run in self.runs.values_mut() {
            if let State::Settling { outcome, is_sent: true } = run.state {
                run.state = State::Settled(outcome);
            }
        }
        self.settle_start();
    }

    fn check(&self) {
        let mut next = self.start_offset;
        for (first, run) in &self.runs {
            assert_eq!(*first, next, "there is a gap in the states of a share-partition");
            assert!(run.end > *first, "a run of a share-partition is empty");
            next = run.end;
        }
        assert_eq!(next, self.end_offset, "there is a gap in the states of a share-partition");
        assert!(
            self.runs.values().next().is_none_or(|run| !run.is_done()),
            "the first run of a share-partition is done and should have been removed"
        );
    }
}

/// What a record becomes that a member gives back: it is archived when it was given as often as it may be.
fn released(deliveries: i16, deliveries_max: i16) -> Outcome {
    crate::probe::reached("group.share.delivery.count.limit", deliveries >= deliveries_max);
    if deliveries >= deliveries_max { Outcome::Archived } else { Outcome::Available }
}
