//! `java.time.format.DateTimeFormatter` and `java.time.ZoneId`, with the names and weeks of the locale `en_US`.

mod field;
mod format;
mod parse;
mod pattern;
mod resolve;
mod zone;

pub use pattern::DateTimePattern;
pub use zone::Zone;
