//! Runs the balancer beside simulated brokers under faults.

#![forbid(unsafe_code)]
