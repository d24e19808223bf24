//! The behaviour of Java's libraries that the results of functions depend on.
//!
//! `net/interop/sql/java-compare` checks it against a JDK.

pub(crate) mod encoding;
pub(crate) mod json;
pub(crate) mod time;
pub(crate) mod uri;
pub(crate) mod utf16;
