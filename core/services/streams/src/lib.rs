//! Topologies, operators and state stores of Kafka Streams, without I/O.

#![forbid(unsafe_code)]
