//! The operators that depend on time: windowed aggregations, suppression, and joins in time.

mod aggregation;
mod buffered;
mod clock;
mod definitions;
mod grace;
mod grouped;
mod join;
mod join_side;
#[cfg(test)]
mod manual;
mod session;
mod sliding;
mod suppress;
mod suppressed;
#[cfg(test)]
mod tests;
mod unmatched;
mod windowed;

pub use crate::state::Window;
pub use definitions::{FixedSizeWindows, JoinWindows, SessionWindows, SlidingWindows, TimeWindows, Windows};
pub use grouped::{EmitStrategy, WindowedCogroupedKStream, WindowedKStream};
pub use join::StreamJoined;
pub use suppressed::{BufferConfig, Suppressed};
pub use windowed::Windowed;

use crate::dsl::TypedStore;
use crate::engine::Context;
use crate::state::{KeyValueBytes, WindowBytes};

/// How many entries an operator reads from a store at once.
const PAGE: usize = 256;

impl<K, V> TypedStore<K, V> {
    /// The bytes of a window store or a session store.
    fn windows<'a>(&self, cx: &'a mut Context<'_>) -> WindowBytes<'a> {
        let (state, id, disk) = cx.state(self.store);
        state.window(id, disk)
    }

    /// The bytes of a store without windows.
    fn rows<'a>(&self, cx: &'a mut Context<'_>) -> KeyValueBytes<'a> {
        let (state, id, disk) = cx.state(self.store);
        state.key_value(id, disk)
    }
}
