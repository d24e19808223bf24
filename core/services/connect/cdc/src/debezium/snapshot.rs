//! The values of `source.snapshot`.

use klamm_connect_api::{SourceRecord, Value};
use klamm_wire::Str;

use super::emitter::SNAPSHOT_FIELD;

/// Marks the first and last records of a snapshot and of its tables. It holds one record back, until it knows what follows.
#[derive(Clone, Debug)]
pub(crate) struct SnapshotRecords {
    held: Option<SourceRecord>,
    /// The mark of the held record, unless it turns out to be a last one.
    mark: Str,
    has_table_ended: bool,
    /// The mark of most records.
    inner: Str,
}

impl SnapshotRecords {
    pub(crate) fn new() -> Self {
        Self { held: None, mark: "first".into(), has_table_ended: false, inner: "true".into() }
    }

    /// Takes the read events of `records` from the position `from`, all of one table, and leaves those that are final.
    pub(crate) fn pass(&mut self, records: &mut Vec<SourceRecord>, from: usize) {
        if records.len() == from {
            return;
        }
        let mut index = from;
        if let Some(mut held) = self.held.take() {
            if !self.has_table_ended || &*self.mark == "first" {
                mark(&mut held, self.mark.clone());
            } else {
                mark(&mut held, "last_in_data_collection".into());
            }
            self.mark =
                if self.has_table_ended { "first_in_data_collection".into() } else { self.inner.clone() };
            records.insert(from, held);
            index += 1;
        }
        self.has_table_ended = false;
        self.held = records.pop();
        for record in &mut records[index..] {
            mark(record, std::mem::replace(&mut self.mark, self.inner.clone()));
        }
    }

    pub(crate) fn end_table(&mut self) {
        self.has_table_ended = true;
    }

    /// Appends the last record of the snapshot, if it has any.
    pub(crate) fn finish(&mut self, into: &mut Vec<SourceRecord>) {
        if let Some(mut last) = self.held.take() {
            mark(&mut last, "last".into());
            into.push(last);
        }
    }
}

fn mark(record: &mut SourceRecord, mark: Str) {
    if let Value::Struct(envelope) = &mut record.record.value.value
        && let Value::Struct(source) = &mut envelope[SNAPSHOT_FIELD[0]]
    {
        source[SNAPSHOT_FIELD[1]] = Value::String(mark);
    }
}
