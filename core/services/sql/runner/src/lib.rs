//! Runs SQL statements against files of input and expected output records.

#![forbid(unsafe_code)]
