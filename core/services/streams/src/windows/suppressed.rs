//! The options of `suppress`.

use std::time::Duration;

use klamm_wire::Str;

use super::Windowed;
use crate::dsl::millis;

/// The limits of the buffer of `suppress`. The buffer is a state store, so it may exceed memory.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[must_use]
pub struct BufferConfig {
    pub(super) records_max: u64,
    pub(super) bytes_max: u64,
    pub(super) emits_early: bool,
    pub(super) logged: bool,
}

impl BufferConfig {
    /// No limits. Limits that are added to it stop the application when they are exceeded.
    pub fn unbounded() -> Self {
        Self { records_max: u64::MAX, bytes_max: u64::MAX, emits_early: false, logged: true }
    }

    /// At most this many keys in each task; the oldest ones are emitted early.
    pub fn max_records(records: u64) -> Self {
        Self::unbounded().with_max_records(records).emit_early_when_full()
    }

    /// At most this many bytes in each task; the oldest keys are emitted early.
    pub fn max_bytes(bytes: u64) -> Self {
        Self::unbounded().with_max_bytes(bytes).emit_early_when_full()
    }

    /// Sets the limit of keys.
    pub fn with_max_records(self, records_max: u64) -> Self {
        Self { records_max, ..self }
    }

    /// Sets the limit of bytes.
    pub fn with_max_bytes(self, bytes_max: u64) -> Self {
        Self { bytes_max, ..self }
    }

    /// Emits the oldest keys when a limit is exceeded.
    pub fn emit_early_when_full(self) -> Self {
        Self { emits_early: true, ..self }
    }

    /// Fails when a limit is exceeded.
    pub fn shut_down_when_full(self) -> Self {
        Self { emits_early: false, ..self }
    }

    /// Writes no changelog. Buffered updates are then lost when the task moves or fails.
    pub fn with_logging_disabled(self) -> Self {
        Self { logged: false, ..self }
    }

    pub(super) fn is_bounded(&self) -> bool {
        self.records_max < u64::MAX || self.bytes_max < u64::MAX
    }
}

/// How long `suppress` holds back the updates of a table with keys of type `K`.
#[derive(Clone, Debug)]
#[must_use]
pub struct Suppressed<K> {
    pub(super) until: Until<K>,
    pub(super) buffer: BufferConfig,
    pub(super) name: Option<Str>,
    pub(super) idle_timeout: Option<i64>,
}

#[derive(Clone, Debug)]
pub(super) enum Until<K> {
    TimeLimit(i64),
    /// With the function that returns the end of a key's window.
    WindowCloses(fn(&K) -> i64),
}

impl<K> Suppressed<K> {
    /// Emits the latest value of a key once stream time is `limit` past the first update that was held back.
    pub fn until_time_limit(limit: Duration, buffer: BufferConfig) -> Self {
        Self { until: Until::TimeLimit(millis(limit)), buffer, name: None, idle_timeout: None }
    }

    /// Names the operator and its store.
    pub fn with_name(self, name: &str) -> Self {
        Self { name: Some(name.into()), ..self }
    }

    /// Lets a time limit follow the clock once the task has had no input for `timeout`. For final results, use
    /// `close_when_idle` of the windows instead.
    pub fn emit_when_idle(self, timeout: Duration) -> Self {
        Self { idle_timeout: Some(millis(timeout)), ..self }
    }
}

impl<K> Suppressed<Windowed<K>> {
    /// Emits only the final result of each window. The buffer must not emit early.
    pub fn until_window_closes(buffer: BufferConfig) -> Self {
        Self { until: Until::WindowCloses(|key| key.window.end), buffer, name: None, idle_timeout: None }
    }
}
