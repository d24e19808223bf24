//! The keys and rows that pass between operators, and their serdes.

use klamm_schema::Value;
use klamm_sql_formats::RowCodec;
use klamm_sql_syntax::SqlError;
use klamm_streams_core::{Codec, Requirement, Serde, SerdeContext, SerdeError, Window};

use super::encoding;
use crate::catalog::KeyWindow;
use crate::query::KeyEncoding;

pub(crate) type Row = Vec<Value>;

/// The key of a record.
#[derive(Clone, Debug, Default)]
pub(crate) struct Key {
    pub(crate) values: Row,
    pub(crate) window: Option<Window>,
}

impl Key {
    pub(crate) fn new(values: Row) -> Self {
        Self { values, window: None }
    }

    /// Its values in the internal format.
    pub(crate) fn bytes(values: &[Value]) -> Vec<u8> {
        let mut bytes = Vec::new();
        encoding::write_key(values, &mut bytes);
        bytes
    }
}

/// Keys are equal if they are stored as the same bytes, which differs from the equality of numbers for NaN and zeros.
impl PartialEq for Key {
    fn eq(&self, other: &Self) -> bool {
        self.window == other.window && Self::bytes(&self.values) == Self::bytes(&other.values)
    }
}

pub(super) fn row_serde() -> Serde<Row> {
    let write = |row: &Row, out: &mut Vec<u8>| {
        encoding::write_row(row, out);
        Ok(())
    };
    Serde::from_fns(write, encoding::read_row)
}

/// Reads the values of a source into rows with room for `width` values.
pub(super) fn source_serde(format: RowCodec, width: usize) -> Serde<Row> {
    if width == format.layout().columns.len() {
        format.serde()
    } else {
        Serde::new(Widened { format, width })
    }
}

struct Widened {
    format: RowCodec,
    width: usize,
}

impl Codec<Row> for Widened {
    fn serialize(&self, cx: &SerdeContext<'_>, row: &Row, out: &mut Vec<u8>) -> Result<(), SerdeError> {
        self.format.write(cx, row, out)
    }

    fn deserialize(&self, cx: &SerdeContext<'_>, bytes: &[u8]) -> Result<Row, SerdeError> {
        let mut row = Vec::with_capacity(self.width);
        self.format.read_into(cx, bytes, &mut row).map(|()| row)
    }
}

pub(crate) fn internal_key_serde(window: Option<KeyWindow>) -> Serde<Key> {
    Serde::new(KeyCodec { format: None, window })
}

pub(super) fn key_serde(encoding: &KeyEncoding, window: Option<KeyWindow>) -> Result<Serde<Key>, SqlError> {
    Ok(match encoding {
        KeyEncoding::External(layout) => Serde::new(KeyCodec { format: Some(layout.codec()?), window }),
        KeyEncoding::Internal => internal_key_serde(window),
    })
}

/// The values, and then the window as Kafka Streams writes it: the start, after the end if it is a session.
struct KeyCodec {
    /// `None` for the internal format.
    format: Option<RowCodec>,
    window: Option<KeyWindow>,
}

impl Codec<Key> for KeyCodec {
    fn serialize(&self, cx: &SerdeContext<'_>, key: &Key, out: &mut Vec<u8>) -> Result<(), SerdeError> {
        match &self.format {
            Some(format) => format.write(cx, &key.values, out)?,
            None => encoding::write_key(&key.values, out),
        }
        let Some(kind) = self.window else { return Ok(()) };
        let window = key.window.ok_or_else(|| SerdeError::invalid("it has no window"))?;
        if kind == KeyWindow::Session {
            out.extend_from_slice(&window.end.to_be_bytes());
        }
        out.extend_from_slice(&window.start.to_be_bytes());
        Ok(())
    }

    fn deserialize(&self, cx: &SerdeContext<'_>, mut bytes: &[u8]) -> Result<Key, SerdeError> {
        let window = self.window.map(|kind| take_window(kind, &mut bytes)).transpose()?;
        let values = match &self.format {
            Some(format) => format.deserialize(cx, bytes)?,
            None => encoding::read_key(bytes)?,
        };
        Ok(Key { values, window })
    }

    fn partition_key_len(&self, key: &[u8]) -> usize {
        key.len()
            .saturating_sub(self.window.map_or(0, |kind| if kind == KeyWindow::Session { 16 } else { 8 }))
    }

    fn requirement(&self) -> Option<Requirement> {
        self.format.as_ref()?.requirement()
    }
}

fn take_window(kind: KeyWindow, bytes: &mut &[u8]) -> Result<Window, SerdeError> {
    let mut take = || {
        let (rest, time) = bytes
            .split_last_chunk()
            .ok_or_else(|| SerdeError::invalid("it is too short to have a window"))?;
        *bytes = rest;
        Ok(i64::from_be_bytes(*time))
    };
    let start = take()?;
    let end = kind.size_ms().map_or_else(take, |size| Ok(start.saturating_add(size)))?;
    if start < 0 || end < start {
        return Err(SerdeError::invalid(format_args!("it has no valid window: {start} to {end}")));
    }
    Ok(Window { start, end })
}
