//! The buffered records of one object.
//!
//! A file keeps each record's offset. So it can still leave out its first records, if another task commits them meanwhile.

use std::io;
use std::sync::Arc;

use bytes::Bytes;
use klamm_service::Str;

use crate::format::{Layout, Rows};
use crate::naming;

/// An estimate of the memory that an empty file takes in the task's maps and queues.
const FILE_BYTES: usize = 512;

/// The offset of a record, and the position of its row.
type Entry = (i64, usize);

/// A file that takes more records.
#[derive(Clone, Debug)]
pub(crate) struct OpenFile {
    layout: Arc<Layout>,
    rows: Vec<u8>,
    index: Vec<Entry>,
}

impl OpenFile {
    pub(crate) fn new(layout: Arc<Layout>) -> Self {
        Self { layout, rows: Vec::new(), index: Vec::new() }
    }

    pub(crate) fn push(&mut self, offset: i64, row: &[u8]) {
        grow(&mut self.index, 1);
        self.index.push((offset, self.rows.len()));
        grow(&mut self.rows, row.len());
        self.rows.extend_from_slice(row);
    }

    pub(crate) fn clear(&mut self) {
        self.rows.clear();
        self.index.clear();
    }

    /// The memory that it takes, with what its container will add.
    pub(crate) fn size(&self) -> usize {
        FILE_BYTES
            + self.layout.overhead()
            + self.rows.capacity()
            + self.index.capacity() * size_of::<Entry>()
    }

    /// `pattern` is a name from [`naming::Template::render`].
    pub(crate) fn close(self, pattern: String) -> File {
        File { pattern, layout: self.layout, rows: self.rows.into(), index: self.index }
    }
}

/// Grows by a quarter, because unused capacity counts against the task's buffer.
fn grow<T>(items: &mut Vec<T>, additional: usize) {
    if items.capacity() - items.len() < additional {
        items.reserve_exact(additional.max(items.len() / 4));
    }
}

/// A complete file.
#[derive(Debug)]
pub(crate) struct File {
    pattern: String,
    layout: Arc<Layout>,
    rows: Bytes,
    index: Vec<Entry>,
}

impl File {
    /// The key and the content of the object with the records from `from_offset`. `None` if there are none.
    pub(crate) fn encode(&self, from_offset: i64) -> Option<(Str, io::Result<Bytes>)> {
        let index = &self.index[self.index.partition_point(|(offset, _)| *offset < from_offset)..];
        let key = naming::with_offset(&self.pattern, index.first()?.0);
        let content = self.layout.encode(&key, Rows::new(&self.rows, index));
        Some((key.into(), content))
    }
}
