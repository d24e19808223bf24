//! The catalogue and the planner of SQL: from statements to stream topologies.

#![forbid(unsafe_code)]
