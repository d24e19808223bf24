//! Scenarios: stories told in a small language, run in the same world as random runs.
//!
//! A file says what there is, what happens, and what must come of it. What happens is told step by step: clients send,
//! read and commit, machines fail, links are cut, single packets are held, when a time has passed or when something can
//! be seen. Then everything is healed and audited as in any other run. The language is described in `docs/simulate/scenarios.md`.

mod actor;
mod by_hand;
mod conditions;
mod fates;
mod faults;
mod library;
mod loads;
pub(crate) mod measure;
mod parse;
mod pasted;
mod play;
mod renamed;
mod stage;
mod story;
mod tasks;
mod transactions;
mod words;

pub use actor::Actor;
pub(crate) use by_hand::{read_by_hand, send_by_hand};
pub use library::{all, find};
pub(crate) use measure::{Measure, Measurement};
pub use parse::parse;
pub(crate) use parse::{Names, Reader};
pub(crate) use pasted::normalized;
pub use play::{Staging, compare, play, play_as};
pub(crate) use play::{examine, play_taped, world_at};
pub use story::{Expects, Report, Scenario};
pub use words::SyntaxError;
pub(crate) use words::{Line, lines, nearest, unknown};
