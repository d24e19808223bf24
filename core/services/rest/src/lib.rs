//! The REST proxy, as a state machine.

#![forbid(unsafe_code)]
