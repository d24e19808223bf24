//! The converters, transforms and predicates of Klamm's Kafka Connect.

#![forbid(unsafe_code)]
