//! The parts of Java's standard library that Connect's configurations and results depend on.

mod calendar;
mod date_format;
mod date_parser;
pub(crate) mod text;

pub(crate) use calendar::DAY_MS;
pub use date_format::{DateFormat, DateFormatError};
pub(crate) use klamm_java::number;
pub use klamm_java::{Regex, RegexError, Replacement};
pub use text::to_string;
