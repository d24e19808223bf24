//! A Kafka Connect worker, as a state machine.

#![forbid(unsafe_code)]
