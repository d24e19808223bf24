//! The lexer, parser and syntax tree of ksqlDB's SQL dialect.

#![forbid(unsafe_code)]
