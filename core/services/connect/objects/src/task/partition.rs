//! The open files of a partition, and when they are closed.
//!
//! They are always closed together, so that one offset says which records are committed.

use std::collections::BTreeMap;
use std::mem;
use std::sync::Arc;

use klamm_connect_api::{Error, Schema, SinkRecord};
use klamm_service::{Now, Timestamp, earliest};

use super::committer::{Batch, Committer};
use crate::config::{NullValues, Rotation};
use crate::file::OpenFile;
use crate::flaw::Flaw;
use crate::format::{Encoder, Row};
use crate::naming::{Subject, Template};
use crate::time::Clock;

/// What the partitions of a task share to put records into files.
#[derive(Clone, Debug)]
pub(super) struct Router {
    pub(super) template: Template,
    pub(super) clock: Clock,
    pub(super) encoder: Encoder,
    pub(super) rotation: Rotation,
    pub(super) null_values: NullValues,
    pub(super) is_by_key: bool,
    pub(super) flaw: Option<Flaw>,
}

/// What has become of a record.
pub(super) enum Outcome {
    Taken,
    /// It is in an object already.
    Skipped,
    Rejected(Error),
}

#[derive(Clone, Debug)]
struct Open {
    /// By pattern.
    files: BTreeMap<String, OpenFile>,
    records: u64,
    size: usize,
    /// The time of the first record.
    first_time_ms: i64,
    scheduled_at: Option<Timestamp>,
    idle_at: Option<Timestamp>,
}

#[derive(Clone, Debug)]
pub(super) struct Partition {
    pub(super) committer: Committer,
    /// Records that wait for the journal to be read.
    pub(super) held: Vec<SinkRecord>,
    /// Whether a flush waits for the held records.
    pub(super) is_flush_pending: bool,
    open: Option<Open>,
    schema: Option<Schema>,
    /// Behind the last record that was taken, skipped or rejected.
    next_offset: i64,
    /// The highest timestamp of those records.
    timestamp: Option<i64>,
    topic_id: Option<klamm_wire::Uuid>,
}

impl Partition {
    pub(super) fn new(committer: Committer) -> Self {
        Self {
            committer,
            held: Vec::new(),
            is_flush_pending: false,
            open: None,
            schema: None,
            next_offset: 0,
            timestamp: None,
            topic_id: None,
        }
    }

    /// The memory that the open files take.
    pub(super) fn open_size(&self) -> usize {
        self.open.as_ref().map_or(0, |open| open.size)
    }

    /// When the open files are closed at the latest.
    pub(super) fn deadline(&self) -> Option<Timestamp> {
        self.open.as_ref().and_then(|open| earliest([open.scheduled_at, open.idle_at]))
    }

    /// The records below it need not be consumed again.
    pub(super) fn durable_offset(&self) -> i64 {
        if self.open.is_none() && self.committer.is_idle() {
            self.next_offset
        } else {
            self.next_offset.min(self.committer.written_offset())
        }
    }

    /// A record that is skipped is still checked, because the dead letter of its first rejection may have been lost.
    ///
    /// # Errors
    /// The task cannot continue.
    pub(super) fn put(
        &mut self,
        router: &mut Router,
        now: Now,
        consumed: SinkRecord,
    ) -> Result<Outcome, Error> {
        let is_known = self.is_known(&consumed, router.flaw)?;
        self.topic_id = consumed.topic_id.or(self.topic_id);
        let (offset, timestamp) = (consumed.offset, consumed.record.timestamp);
        let outcome = self.route(router, now, consumed, is_known).unwrap_or_else(Outcome::Rejected);
        self.next_offset = self.next_offset.max(offset + 1);
        self.timestamp = self.timestamp.max(timestamp);
        if self
            .open
            .as_ref()
            .is_some_and(|open| router.rotation.records.is_some_and(|most| open.records >= most))
        {
            self.close();
        }
        Ok(outcome)
    }

    pub(super) fn close(&mut self) {
        if let Some(Open { files, size, .. }) = self.open.take() {
            let files = files.into_iter().map(|(pattern, file)| Arc::new(file.close(pattern))).collect();
            self.committer.push(Batch {
                files,
                next_offset: self.next_offset,
                timestamp: self.timestamp,
                topic_id: self.topic_id,
                size,
            });
        }
    }

    /// Whether the record is committed or buffered already. One that only has the offset of such a record is an error.
    fn is_known(&self, consumed: &SinkRecord, flaw: Option<Flaw>) -> Result<bool, Error> {
        let journal = self.committer.journal().expect("records are held until the journal is read");
        let SinkRecord { topic, partition, offset, record, .. } = consumed;
        let next_offset = self.next_offset.max(journal.next_offset);
        let is_known = *offset < next_offset && !Flaw::JournalOffsetIgnored.is_on(flaw);
        let has_other_id = |id: klamm_wire::Uuid| {
            self.topic_id.is_some_and(|own| own != id)
                || journal.topic_id.as_ref().is_some_and(|stored| *stored != id.to_string())
        };
        if is_known
            && (record.timestamp > self.timestamp.max(journal.timestamp)
                || consumed.topic_id.is_some_and(has_other_id))
        {
            return Err(Error::new(format!(
                "The record at offset {offset} of {topic}-{partition} is not one of the records that were written up to offset \
                 {next_offset}, so the topic was probably created again. Write to another directory, or move the topic's \
                 objects and delete the directory of its journal {}",
                self.committer.key()
            )));
        }
        Ok(is_known)
    }

    fn route(
        &mut self,
        router: &mut Router,
        now: Now,
        consumed: SinkRecord,
        is_known: bool,
    ) -> Result<Outcome, Error> {
        let SinkRecord { record, partition, offset, .. } = consumed;
        match router.null_values {
            NullValues::Ignore if record.value.value.is_null() => return Ok(Outcome::Taken),
            NullValues::Fail if record.value.value.is_null() => {
                return Err(Error::data(
                    "The value is null. To skip such records, set behavior.on.null.values=ignore",
                ));
            }
            _ => {}
        }
        let time_ms = router.clock.read(&record, now.wall_ms)?;
        let pattern =
            router.template.render(Subject { record: &record, partition, time_ms, wall_ms: now.wall_ms })?;
        let mut row = router.encoder.encode(record, offset, self.schema.as_ref())?;
        if row.schema != self.schema {
            self.close();
        }
        self.schema = mem::take(&mut row.schema);
        if is_known {
            return Ok(Outcome::Skipped);
        }
        let rotation = &router.rotation;
        if self.open.as_ref().is_some_and(|open| open.ends_before(rotation, now, time_ms, pattern)) {
            self.close();
        }
        let open = self.open.get_or_insert_with(|| Open::new(rotation, now, time_ms));
        open.idle_at = rotation.idle_ms.map(|wait_ms| now.monotonic.after_ms(wait_ms));
        open.push(pattern, offset, &row, router.is_by_key);
        Ok(Outcome::Taken)
    }
}

impl Open {
    fn new(rotation: &Rotation, now: Now, first_time_ms: i64) -> Self {
        let scheduled_at =
            rotation.schedule.as_ref().map(|it| now.monotonic.after_ms(it.wait_ms(now.wall_ms)));
        Self { files: BTreeMap::new(), records: 0, size: 0, first_time_ms, scheduled_at, idle_at: None }
    }

    /// Whether a record with this time and pattern belongs to the next batch.
    fn ends_before(&self, rotation: &Rotation, now: Now, time_ms: i64, pattern: &str) -> bool {
        self.scheduled_at.is_some_and(|at| at <= now.monotonic)
            || rotation.span_ms.is_some_and(|span_ms| time_ms.saturating_sub(self.first_time_ms) >= span_ms)
            || (rotation.has_one_file && !self.files.contains_key(pattern))
    }

    fn push(&mut self, pattern: &str, offset: i64, row: &Row<'_>, replaces: bool) {
        let file = match self.files.get_mut(pattern) {
            Some(file) => file,
            None => {
                let file = OpenFile::new(Arc::clone(row.layout));
                self.size += pattern.len() + file.size();
                self.files.entry(pattern.to_owned()).or_insert(file)
            }
        };
        let before = file.size();
        if replaces {
            file.clear();
        }
        file.push(offset, row.bytes);
        self.size += file.size() - before;
        self.records += 1;
    }
}
