//! Cuts the work of a pull query into turns, between which the server takes its other inputs.

use klamm_service::Timestamp;

use crate::error::{Step, Stop};
use crate::job::Io;

/// The pause after a turn, in which the server sends heartbeats and notices that a client has gone.
const PAUSE_MS: i64 = 2;

#[derive(Clone, Copy, Debug, Default)]
pub(super) enum Turns {
    #[default]
    Working,
    /// The clock stands still during a turn, so the pause begins with the first input after this time.
    EndedAt(Timestamp),
    PausedUntil(Timestamp),
}

impl Turns {
    pub(super) fn end<T>(&mut self, io: &mut Io<'_, '_>) -> Step<T> {
        *self = Self::EndedAt(io.now());
        self.wait(io).and(Err(Stop::Pending))
    }

    /// Waits for the next turn.
    pub(super) fn wait(&mut self, io: &mut Io<'_, '_>) -> Step {
        if let Self::EndedAt(at) = *self {
            io.sleep_until(at.after_ms(1))?;
            *self = Self::PausedUntil(io.now().after_ms(PAUSE_MS));
        }
        if let Self::PausedUntil(end) = *self {
            io.sleep_until(end)?;
        }
        *self = Self::Working;
        Ok(())
    }
}
