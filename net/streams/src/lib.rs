//! Kafka Streams for Rust: stream processing with local state and exactly-once.

#![forbid(unsafe_code)]
