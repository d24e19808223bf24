//! The key and value formats of SQL, and schema inference.

#![forbid(unsafe_code)]
