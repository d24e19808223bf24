//! The SQL server with ksqlDB's REST API, as a state machine.

#![forbid(unsafe_code)]
