//! Runs the operator against a model of the Kubernetes API server and simulated brokers.

#![forbid(unsafe_code)]
