//! Runs a Kafka Streams topology on simulated instances and brokers under faults.

#![forbid(unsafe_code)]
