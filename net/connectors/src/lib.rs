//! Files and child processes for the connectors of Klamm's Kafka Connect.

#![forbid(unsafe_code)]
