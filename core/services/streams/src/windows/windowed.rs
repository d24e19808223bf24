//! Keys with a window, and their serdes.

use std::fmt;
use std::time::Duration;

use super::Window;
use crate::dsl::millis;
use crate::serdes::{Codec, Serde, SerdeContext, SerdeError};

/// The key of a windowed table.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Windowed<K> {
    /// The key of the aggregated records.
    pub key: K,
    /// Their window or session.
    pub window: Window,
}

impl<K> Windowed<K> {
    /// The key for the window from `start` to `end`.
    pub fn new(key: K, start: i64, end: i64) -> Self {
        Self { key, window: Window { start, end } }
    }
}

/// `[key@start/end]`, as in Java.
impl<K: fmt::Display> fmt::Display for Windowed<K> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "[{}@{}/{}]", self.key, self.window.start, self.window.end)
    }
}

impl<K: 'static> Serde<Windowed<K>> {
    /// The key and then the start of a tumbling, hopping or sliding window. Only the key chooses the partition.
    pub fn time_windowed(key: Serde<K>, size: Duration) -> Self {
        Self::windowed(key, Some(millis(size)))
    }

    /// The key, and then the end and the start of a session. Only the key chooses the partition.
    pub fn session_windowed(key: Serde<K>) -> Self {
        Self::windowed(key, None)
    }

    pub(super) fn windowed(key: Serde<K>, size: Option<i64>) -> Self {
        Self::new(WindowedCodec { key, size })
    }
}

struct WindowedCodec<K> {
    key: Serde<K>,
    /// `None` for sessions.
    size: Option<i64>,
}

impl<K: 'static> Codec<Windowed<K>> for WindowedCodec<K> {
    fn serialize(
        &self,
        cx: &SerdeContext<'_>,
        value: &Windowed<K>,
        out: &mut Vec<u8>,
    ) -> Result<(), SerdeError> {
        self.key.serialize(cx, &value.key, out)?;
        if self.size.is_none() {
            out.extend_from_slice(&value.window.end.to_be_bytes());
        }
        out.extend_from_slice(&value.window.start.to_be_bytes());
        Ok(())
    }

    fn deserialize(&self, cx: &SerdeContext<'_>, bytes: &[u8]) -> Result<Windowed<K>, SerdeError> {
        let (rest, start) = split_time(bytes)?;
        let (key, end) = match self.size {
            Some(size) => (rest, start.saturating_add(size)),
            None => split_time(rest)?,
        };
        if start < 0 || end < start {
            return Err(SerdeError::invalid(format_args!("the key has no valid window: {start} to {end}")));
        }
        Ok(Windowed::new(self.key.deserialize(cx, key)?, start, end))
    }

    fn partition_key_len(&self, key: &[u8]) -> usize {
        key.len().saturating_sub(if self.size.is_some() { 8 } else { 16 })
    }

    fn requirement(&self) -> Option<crate::serdes::Requirement> {
        self.key.requirement()
    }
}

fn split_time(bytes: &[u8]) -> Result<(&[u8], i64), SerdeError> {
    let (rest, time) = bytes
        .split_last_chunk()
        .ok_or_else(|| SerdeError::invalid("the key is too short to have a window"))?;
    Ok((rest, i64::from_be_bytes(*time)))
}
