//! What `klamm top` shows: looks at a cluster, and lines made of two of them.

mod look;
mod sample;
mod screen;
mod sheet;
mod sheets;
mod view;

pub use look::{GroupNow, Look};
pub(crate) use sample::{Interval, Sample};
pub use screen::{Election, elections, lines, rate};
pub(crate) use view::{KEYS, View};
