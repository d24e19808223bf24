//! A partition balancer with Cruise Control's REST API, as a state machine.

#![forbid(unsafe_code)]
