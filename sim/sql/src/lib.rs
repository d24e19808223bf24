//! Runs SQL servers beside simulated brokers under faults.

#![forbid(unsafe_code)]
