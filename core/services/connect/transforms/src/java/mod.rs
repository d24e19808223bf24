//! The parts of Java's standard library that Connect's configurations and results depend on.

mod calendar;
mod date_format;
mod date_parser;
pub(crate) mod number;
mod regex;
mod regex_syntax;
pub(crate) mod text;

pub(crate) use calendar::DAY_MS;
pub use date_format::{DateFormat, DateFormatError};
pub use regex::{Regex, RegexError, Replacement};
pub use text::to_string;
