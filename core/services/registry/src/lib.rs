//! The schema registry, as a state machine.
//!
//! [`Registry`] serves the HTTP API of Confluent's Schema Registry, and keeps its state only in a compacted topic. Every
//! instance reads that topic. One instance is elected to write it, and a transactional id fences its predecessors
//! (`docs/decisions/0025-the-registry-writes-in-transactions.md`).
//!
//! | module | job |
//! |---|---|
//! | `model` | schemas, settings, the records of the topic, and the state that they produce |
//! | `api` | one function for each endpoint: it reads the state, and returns a response and the records to write |
//! | `node` | the Kafka clients, the election, and the order in which requests are decided |

#![forbid(unsafe_code)]

mod api;
mod config;
mod error;
mod flaw;
mod model;
mod node;
mod permissions;

#[doc(hidden)]
pub use api::routes;
pub use config::{ConfigError, RegistryConfig};
pub use flaw::RegistryFlaw;
pub use model::settings::CompatibilityLevel;
pub use node::Registry;
pub use permissions::Permissions;
