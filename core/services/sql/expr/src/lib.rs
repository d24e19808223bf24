//! Type checking and evaluation of SQL expressions.

#![forbid(unsafe_code)]
