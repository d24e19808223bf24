//! Kafka Streams for Rust: stream processing with local state and exactly-once, on Klamm and on Apache Kafka.
//!
//! Build a [`Topology`] with a [`StreamsBuilder`], test it with a [`TopologyTestDriver`], and run it with [`KafkaStreams`].
//! Instances with the same `application.id` share the work. The manual is `docs/use/streams/README.md`.
//!
//! ```no_run
#![doc = include_str!("../examples/word_count.rs")]
//! ```

#![forbid(unsafe_code)]

mod config;
mod directory;
mod error;
mod queries;
mod settings;
mod streams;

pub use config::StreamsConfig;
pub use error::StreamsError;
pub use klamm_service::Metrics;
pub use klamm_streams_core::*;
pub use klamm_streams_runtime::{
    Base64, Endpoint, Entry, Owners, QUERY_LIMIT_MAX, Query, QueryError, RegistrySerde, Role, SchemaError,
    State, TaskId,
};
pub use queries::StoreReader;
pub use streams::KafkaStreams;

/// For a service that runs topologies itself, as `examples/scenarios/embedded.rs` does.
pub mod embedding {
    pub use klamm_store::DiskStore;
    pub use klamm_streams_runtime::{Guarantee, QueryId, SharedStore, StreamThread, ThreadConfig};

    pub use crate::directory::Identity;
}

/// Writes the log to standard error, for a program that has no `tracing` subscriber of its own.
pub fn log_to_stderr() {
    let subscriber =
        tracing_subscriber::fmt().with_writer(std::io::stderr).with_ansi(false).with_target(false);
    // It fails only if the program has a subscriber.
    let _ = subscriber.try_init();
}
