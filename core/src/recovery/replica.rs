//! What the files of a replica hold: its record batches are checked as they stream past.

use alloc::format;
use alloc::string::{String, ToString as _};
use alloc::vec::Vec;

use klamm_wire::Uuid;
use klamm_wire::batch::{BatchHeader, HEADER_SIZE};

use crate::types::{LeaderEpoch, Offset, TopicPartition};

/// A batch's CRC covers the bytes from here on.
const CRC_START: usize = 21;

/// The valid batches at the start of a segment.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SegmentScan {
    /// The offset after the last of them, or the base offset of the segment.
    pub end: Offset,
    /// The leader epoch of the last of them.
    pub last_epoch: Option<LeaderEpoch>,
    /// Their size in bytes.
    pub valid_bytes: u64,
    /// Why the bytes after them are not a valid batch.
    pub damage: Option<String>,
}

/// Checks the length, CRC and offset order of a segment's batches, in constant memory.
#[derive(Clone, Debug)]
pub struct SegmentScanner {
    scan: SegmentScan,
    /// The part of the next header that has arrived.
    header: Vec<u8>,
    /// The current batch, the number of its bytes still to come, and the CRC so far.
    batch: Option<(BatchHeader, usize, u32)>,
}

impl SegmentScanner {
    /// For the segment with this base offset.
    pub fn new(base: Offset) -> Self {
        let scan = SegmentScan { end: base, last_epoch: None, valid_bytes: 0, damage: None };
        Self { scan, header: Vec::with_capacity(HEADER_SIZE), batch: None }
    }

    /// The next bytes of the file.
    pub fn feed(&mut self, mut bytes: &[u8]) {
        while !bytes.is_empty() && self.scan.damage.is_none() {
            let wanted = self.batch.as_ref().map_or(HEADER_SIZE - self.header.len(), |(_, left, _)| *left);
            let (taken, rest) = bytes.split_at(wanted.min(bytes.len()));
            bytes = rest;
            match &mut self.batch {
                Some((_, left, crc)) => {
                    (*left, *crc) = (*left - taken.len(), crc32c::crc32c_append(*crc, taken))
                }
                None => self.header.extend_from_slice(taken),
            }
            self.scan.damage = self.advance().err();
        }
    }

    fn advance(&mut self) -> Result<(), String> {
        if self.header.len() == HEADER_SIZE {
            let header = BatchHeader::read(&self.header).map_err(|error| error.to_string())?;
            let left = header.size() - HEADER_SIZE;
            self.batch = Some((header, left, crc32c::crc32c(&self.header[CRC_START..])));
            self.header.clear();
        }
        let Some((header, _, crc)) = self.batch.take_if(|(_, left, _)| *left == 0) else { return Ok(()) };
        if crc != header.crc {
            return Err("the CRC of a batch is wrong".into());
        }
        // The base offset is not covered by the CRC.
        let end = header.base_offset.checked_add(i64::from(header.last_offset_delta) + 1);
        let end = end.filter(|end| header.base_offset >= self.scan.end && *end > header.base_offset);
        self.scan.end = end.ok_or("the offsets of a batch are out of order")?;
        self.scan.last_epoch = Some(header.partition_leader_epoch);
        self.scan.valid_bytes += header.size() as u64;
        Ok(())
    }

    /// The file has ended.
    pub fn finish(mut self) -> SegmentScan {
        if self.scan.damage.is_none() && (self.batch.is_some() || !self.header.is_empty()) {
            self.scan.damage = Some("the file ends inside a batch".into());
        }
        self.scan
    }
}

/// A replica of a partition on a stopped node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Replica {
    /// The name of its directory.
    pub name: TopicPartition,
    /// From its `partition.metadata`; zero if that is missing.
    pub topic_id: Uuid,
    /// The index of its log directory among those of the node.
    pub directory: usize,
    /// The leader epoch of its last batch; `None` if it has no batch.
    pub last_epoch: Option<LeaderEpoch>,
    /// Its log end offset.
    pub end: Offset,
    /// Why it lacks records that it had synced.
    pub damage: Option<String>,
}

impl Replica {
    /// Sets the end and the damage from the scans of its segments, which are given with their base offsets in ascending order. Older
    /// segments may be left out. An invalid batch at or above `synced` is an interrupted write, which the next start truncates.
    pub fn measure(&mut self, segments: &[(Offset, SegmentScan)], synced: Offset) {
        for (base, scan) in segments {
            self.end = scan.end;
            self.last_epoch = scan.last_epoch.or(self.last_epoch);
            let Some(why) = &scan.damage else { continue };
            if scan.end >= synced {
                break;
            }
            self.damage
                .get_or_insert_with(|| format!("{base:020}.log, position {}: {why}", scan.valid_bytes));
        }
        if self.end < synced {
            let end = self.end;
            self.damage
                .get_or_insert_with(|| format!("it ends at offset {end}, but was synced up to {synced}"));
        }
    }
}
