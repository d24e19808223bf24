//! The behaviour of Java's libraries on which the configurations and results of the services depend: regular expressions,
//! dates, numbers and texts.
//!
//! `net/interop/sql/java-compare` checks it against a JDK.

#![forbid(unsafe_code)]

mod date_format;
#[doc(hidden)]
pub mod encoding;
mod names;
pub mod number;
mod regex;
mod time;
#[doc(hidden)]
pub mod uri;
#[doc(hidden)]
pub mod utf16;

pub use date_format::{DateFormat, DateFormatError};
pub use regex::{Match, Regex, RegexError, Replacement};
#[doc(hidden)]
pub use regex::{Search, regex_to_ecma};
pub use time::{DateTimePattern, Zone};

/// The milliseconds of a day.
#[doc(hidden)]
pub const DAY_MS: i64 = 86_400_000;
