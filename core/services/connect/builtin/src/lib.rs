//! The file, Datagen and plugin connectors of Klamm's Kafka Connect.

#![forbid(unsafe_code)]
