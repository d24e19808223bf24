//! The scalar, aggregate and table functions of SQL.

#![forbid(unsafe_code)]
