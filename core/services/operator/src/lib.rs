//! A Kubernetes operator for Strimzi's resources, as a state machine.

#![forbid(unsafe_code)]
