//! The schema registry, as a state machine.

#![forbid(unsafe_code)]
