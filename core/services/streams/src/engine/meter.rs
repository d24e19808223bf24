//! The limit on what a task may compute and hold before it returns to its runtime.

use super::Context;
use crate::error::{ErrorKind, Result};

/// The memory of a record in the output or the changelog, without its key and value.
const RECORD_BYTES: usize = 100;
/// The bytes of a stored value that count as one step.
const STEP_BYTES: usize = 16;

#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Meter {
    /// All work that operators have reported.
    pub(super) steps: u64,
    /// That work, when the current call of the task began.
    steps_before: u64,
    /// What the current call has written to the output and to windows.
    written_bytes: usize,
}

impl Meter {
    pub(super) fn begin_call(&mut self) {
        (self.steps_before, self.written_bytes) = (self.steps, 0);
    }

    pub(super) fn on_written(&mut self, bytes: usize) {
        self.written_bytes = self.written_bytes.saturating_add(bytes + RECORD_BYTES);
    }
}

impl Context<'_> {
    /// Counts work.
    pub(crate) fn charge(&mut self, steps: usize) {
        self.shared.meter.steps += steps as u64;
    }

    /// Counts a write to one of the many windows that a record can change.
    pub(crate) fn on_window_written(&mut self, bytes: usize) -> Result<()> {
        if self.shared.config.step_limit.is_some() {
            self.charge(1 + bytes / STEP_BYTES);
            self.shared.meter.on_written(bytes);
        }
        self.check_meter()
    }

    /// Fails the task above the limit. No handler is asked, because a part of the results would be missing.
    #[inline]
    pub(super) fn check_meter(&self) -> Result<()> {
        let Meter { steps, steps_before, written_bytes } = self.shared.meter;
        match self.shared.config.step_limit {
            Some(limit) if written_bytes > limit => Err(exceeded(limit, "bytes")),
            Some(limit) if steps - steps_before > limit as u64 => Err(exceeded(limit, "steps")),
            _ => Ok(()),
        }
    }
}

#[cold]
fn exceeded(limit: usize, unit: &str) -> crate::error::Error {
    let reason = format!(
        "the results of one record, or of one flush of the record cache, need more than the limit of {limit} {unit}"
    );
    ErrorKind::Fatal(reason).into()
}
