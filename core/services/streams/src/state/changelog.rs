//! Changelog records, in the formats of Kafka Streams.

use bytes::Bytes;

use super::{Blob, Header, StoreId, StoreKind, Window};

/// A record for the partition of a store's changelog topic that belongs to the task.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct ChangelogRecord {
    /// The store.
    pub store: StoreId,
    /// The key. A window adds its start and a sequence number, and a session adds its end and its start.
    pub key: Blob,
    /// The value, or a tombstone.
    pub value: Option<Blob>,
    /// The timestamp of the value.
    pub timestamp: i64,
    /// The version of the format, for a buffer.
    pub headers: Vec<Header>,
}

impl ChangelogRecord {
    pub(super) fn new(
        store: StoreId,
        kind: StoreKind,
        key: Blob,
        value: Option<Blob>,
        timestamp: i64,
    ) -> Self {
        let mut headers = Vec::new();
        if kind == StoreKind::Buffer && value.is_some() {
            headers.push(("v".into(), Some(Bytes::from_static(&[3]))));
        }
        Self { store, key, value, timestamp, headers }
    }
}

/// The changelog key of an entry of a windowed store.
pub(super) fn join_key(kind: StoreKind, key: &[u8], window: Window, sequence: i64) -> Blob {
    match kind {
        StoreKind::Session { .. } => {
            Blob::concat(&[key, &window.end.to_be_bytes(), &window.start.to_be_bytes()])
        }
        _ => Blob::concat(&[key, &window.start.to_be_bytes(), &(sequence as i32).to_be_bytes()]),
    }
}

/// The arguments of [`join_key`]. `None` if the key is too short, or the store has no windows.
pub(super) fn split_key(kind: StoreKind, key: &[u8]) -> Option<(&[u8], Window, i64)> {
    match kind {
        StoreKind::Session { .. } => {
            let (key, start) = key.split_last_chunk()?;
            let (key, end) = key.split_last_chunk()?;
            Some((key, Window { start: i64::from_be_bytes(*start), end: i64::from_be_bytes(*end) }, 0))
        }
        StoreKind::Window { size, .. } => {
            let (key, sequence) = key.split_last_chunk()?;
            let (key, start) = key.split_last_chunk()?;
            Some((
                key,
                Window::of_size(i64::from_be_bytes(*start), size),
                i32::from_be_bytes(*sequence).into(),
            ))
        }
        _ => None,
    }
}
