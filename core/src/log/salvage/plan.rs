//! The file `klamm.repair`, which describes a log as it was before a repair, and the names of the files that the repair keeps.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use core::fmt::Write as _;

use bytes::Bytes;
use klamm_common::epochs::{EpochStart, LeaderEpochs};

use crate::log::compaction::Missing;
use crate::types::Offset;

/// The name of the file, beside the segments.
pub(in crate::log) const PLAN_FILE: &str = "klamm.repair";
/// The first number in the file.
const VERSION: i64 = 0;

/// A repair in progress. It is durable before the first segment is touched.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(in crate::log) struct RepairPlan {
    /// Part of the names of the files that are deleted when their replacement is verified.
    pub(super) id: u32,
    /// The replica had promised to hold all records below this offset.
    pub(super) end: Offset,
    /// The leader epochs of the former log. An offset and its epoch identify a batch on every replica.
    pub(super) epochs: LeaderEpochs,
    /// How far the former log was compacted.
    pub(super) missing: Missing,
    /// Kept files without a tag belong to the former log from this offset on.
    pub(super) untagged_from: Offset,
    /// The replica has been in sync again, so only the kept files are left to deal with.
    pub(super) is_settled: bool,
}

impl RepairPlan {
    /// One line of numbers, one line for each epoch, and a checksum of all that.
    pub(super) fn encode(&self) -> Bytes {
        let Self { id, end, epochs, missing, untagged_from, is_settled } = self;
        let (Missing { dropped_end, superseded_end }, settled) = (missing, u8::from(*is_settled));
        let mut text =
            format!("{VERSION}\n{id} {end} {dropped_end} {superseded_end} {untagged_from} {settled}\n");
        for EpochStart { epoch, start_offset } in epochs.entries() {
            writeln!(text, "{epoch} {start_offset}").expect("strings grow");
        }

        let checksum = crc32c::crc32c(text.as_bytes());
        write!(text, "{checksum:08x}").expect("strings grow");
        text.into()
    }

    /// `None` if the file is damaged or of another version. Its kept files then stay.
    pub(in crate::log) fn parse(content: &[u8]) -> Option<Self> {
        let (text, checksum) = content.split_last_chunk::<8>()?;
        if *checksum != *format!("{:08x}", crc32c::crc32c(text)).as_bytes() {
            return None;
        }

        let words = core::str::from_utf8(text).ok()?.split_ascii_whitespace();
        let numbers: Vec<i64> = words.map(|word| word.parse().ok()).collect::<Option<_>>()?;
        let (&[VERSION, id, end, dropped_end, superseded_end, untagged_from, settled], epochs) =
            numbers.split_first_chunk::<7>()?
        else {
            return None;
        };

        let epochs = epochs
            .chunks(2)
            .map(|pair| Some(EpochStart { epoch: pair[0].try_into().ok()?, start_offset: *pair.get(1)? }));
        Some(Self {
            id: id.try_into().ok()?,
            end,
            epochs: LeaderEpochs::from_entries(epochs.collect::<Option<_>>()?)?,
            missing: Missing { dropped_end, superseded_end },
            untagged_from,
            is_settled: settled != 0,
        })
    }

    /// Whether a log with these epochs has the history of the former log below `end`, as far as both know it.
    pub(in crate::log) fn agrees_with(&self, epochs: &LeaderEpochs, end: Offset) -> bool {
        self.agrees_at(epochs, end.min(self.end) - 1)
    }

    fn agrees_at(&self, epochs: &LeaderEpochs, offset: Offset) -> bool {
        self.epochs.epoch_of(offset).zip(epochs.epoch_of(offset)).is_none_or(|(former, now)| former == now)
    }

    /// Takes over what an earlier plan for the same history still owes. This plan's epochs are certain below `epochs_end`.
    pub(super) fn extend(&mut self, earlier: Self, epochs_end: Offset) {
        if !earlier.agrees_with(&self.epochs, epochs_end) {
            return;
        }
        self.id = earlier.id;
        if earlier.is_settled {
            return;
        }

        self.untagged_from = self.untagged_from.min(earlier.untagged_from);
        self.missing = super::union(self.missing, earlier.missing);
        if earlier.end >= self.end {
            self.end = earlier.end;
            // Beyond that end, the replica may have acknowledged records of an epoch that the earlier plan does not know.
            if earlier.agrees_at(&self.epochs, epochs_end - 1) {
                self.epochs = earlier.epochs;
            }
        }
    }
}

/// Marks the files that one truncation has kept.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(in crate::log) struct Tag {
    /// See [`RepairPlan::id`].
    pub(super) repair: u32,
    /// Random, so that a later truncation at the same offset replaces no file.
    pub(super) truncation: u32,
}

/// The name of a kept file: `<offset>.damaged` or `<offset>.<tag>.damaged`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(in crate::log) struct KeptName {
    /// No batch in the file begins below this offset.
    pub(in crate::log) base: Offset,
    /// A file without a tag is never deleted.
    pub(in crate::log) tag: Option<Tag>,
}

impl KeptName {
    pub(in crate::log) fn parse(name: &str) -> Option<Self> {
        let stem = name.strip_suffix(".damaged")?;
        let Some((base, tag)) = stem.split_once('.') else {
            return Some(Self { base: stem.parse().ok()?, tag: None });
        };

        let (repair, truncation) = tag.split_once('-')?;
        let number = |hex| u32::from_str_radix(hex, 16).ok();
        let tag = Tag { repair: number(repair)?, truncation: number(truncation)? };
        Some(Self { base: base.parse().ok()?, tag: Some(tag) })
    }

    pub(in crate::log) fn text(self) -> String {
        let base = self.base;
        match self.tag {
            Some(Tag { repair, truncation }) => format!("{base:020}.{repair:08x}-{truncation:08x}.damaged"),
            None => format!("{base:020}.damaged"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_plan_is_read_back_unless_a_bit_has_changed() {
        let mut epochs = LeaderEpochs::default();
        epochs.assign(2, 5);
        epochs.assign(7, 40);
        let missing = Missing { dropped_end: 3, superseded_end: 9 };
        let plan = RepairPlan { id: 77, end: 50, epochs, missing, untagged_from: 12, is_settled: true };
        let text = plan.encode();
        assert_eq!(RepairPlan::parse(&text), Some(plan));

        for bit in 0..text.len() * 8 {
            let mut damaged = text.to_vec();
            damaged[bit / 8] ^= 1 << (bit % 8);
            assert_eq!(RepairPlan::parse(&damaged), None, "bit {bit}");
        }
    }

    #[test]
    fn a_second_repair_keeps_the_longer_history() {
        let plan = |end, starts: &[(i32, i64)]| {
            let mut epochs = LeaderEpochs::default();
            starts.iter().for_each(|(epoch, start)| _ = epochs.assign(*epoch, *start));
            let missing = Missing { dropped_end: 0, superseded_end: 0 };
            RepairPlan { id: 1, end, epochs, missing, untagged_from: 0, is_settled: false }
        };
        let earlier = plan(202, &[(0, 0), (3, 150)]);

        let mut interrupted = plan(90, &[(0, 0)]);
        interrupted.extend(earlier.clone(), 90);
        assert_eq!(interrupted, earlier);

        // The checkpoint has not yet followed the records of epoch 4.
        let mut caught_up = plan(202, &[(0, 0), (3, 150), (4, 202)]);
        caught_up.extend(earlier, 203);
        assert_eq!((caught_up.end, caught_up.epochs.epoch_of(211)), (202, Some(4)));
    }

    #[test]
    fn names_of_kept_files_are_read_back() {
        for tag in [None, Some(Tag { repair: 1, truncation: u32::MAX })] {
            let name = KeptName { base: 1234, tag };
            assert_eq!(KeptName::parse(&name.text()), Some(name));
        }
        assert_eq!(KeptName::parse("00000000000000001234.damaged.tmp"), None);
    }
}
