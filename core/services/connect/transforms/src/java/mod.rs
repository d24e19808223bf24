//! The parts of Java's standard library that Connect's configurations and results depend on.

pub(crate) mod text;

pub(crate) use klamm_java::{DAY_MS, number};
pub use klamm_java::{DateFormat, DateFormatError, Regex, RegexError, Replacement};
pub use text::to_string;
