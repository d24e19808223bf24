//! A stream thread as a state machine: membership in a streams group (KIP-1071), restoration, commits and queries.
//! Applications use it through `klamm-streams`. Decision 0031 explains how state and offsets are committed.
//!
//! [`StreamService`] is a [`Service`](klamm_service::Service) that runs one topology. [`StreamThread`] is the same as a part of
//! another service. [`TransientRun`] runs a topology in one process, without a group.
//!
//! # Events
//! | name | fields | meaning |
//! |---|---|---|
//! | `task opened`, `task closed` | `task` | an active task continues from its committed offsets, or stops |
//! | `task restored` | `task`, `records` | the changelog records that it has needed |
//! | `standby opened`, `standby closed` | `task` | |
//! | `record processed` | `task`, `topic`, `partition`, `offset` | with [`ThreadConfig::trace_records`] |
//! | `record skipped` | `task`, `reason` | an error handler has continued |
//! | `rejoining` | `reason` | uncommitted work is discarded |
//! | `rebuilding the local store` | `reason` | the store is corrupt |

#![forbid(unsafe_code)]

mod active;
mod config;
mod flaw;
mod group;
mod interrupt;
mod local;
mod member;
mod metrics;
mod pace;
mod query;
mod rejected;
mod replica;
mod restorer;
mod router;
mod schemas;
mod service;
mod session;
mod shared;
mod sink;
mod source;
mod status;
mod thread;
mod topics;
mod transient;

pub use config::{Guarantee, SharedStore, ThreadConfig};
pub use flaw::Flaw;
pub use klamm_client::group::streams::Endpoint;
pub use klamm_schema::SchemaError;
pub use klamm_schema_client::Settings as RegistrySettings;
pub use local::TaskId;
pub use metrics::Totals;
pub use query::{Answer, Base64, Entry, QUERY_LIMIT_MAX, Query, QueryError, QueryId};
pub use router::{QueryRouter, Threads, url_of};
pub use schemas::{RegistryAccess, RegistrySerde};
pub use service::StreamService;
pub use status::{Role, State};
pub use thread::{Owners, StreamThread};
pub use transient::{Extent, TransientRun};
