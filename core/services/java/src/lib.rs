//! Java's regular expressions and number formats, on which the configurations and results of Connect and SQL depend.

#![forbid(unsafe_code)]

pub mod number;
mod regex;
mod regex_syntax;

pub use regex::{Match, Regex, RegexError, Replacement};
