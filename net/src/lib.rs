//! The adapter: a node of [`klamm_core`] on real sockets and real files. Embeddable: [`server::Server`].
//!
//! ```text
//!  sockets ──▶ connection tasks ──▶ bounded queue ──▶ pump (the one logic thread: Node::handle)
//!     ▲         frames, decoding,                      │        ▲
//!     └─────────  encoding  ◀──── replies ─────────────┤        │ finished operations
//!                                                      ▼        │
//!                                            disk lanes ──▶ disk threads
//! ```
//!
//! **Invariant:** nothing here decides anything about Kafka. Whatever depends on the content of a request, on
//! time or on what the disk said is decided by the node, so that the simulator sees it.
//!
//! **Invariant:** the server names no runtime: it is generic over [`platform::Platform`].

pub mod broker;
pub mod cluster;
mod connection;
pub mod disk;
pub mod kerberos;
pub mod limits;
mod log_fields;
pub mod loggers;
pub mod logins;
mod looks;
mod memory;
mod metrics;
mod observe;
pub mod pages;
mod peers;
pub mod pump;
mod recent_events;
mod replies;
#[doc(hidden)]
pub mod schema_validation;
pub mod server;
#[doc(hidden)]
pub mod services;
mod state_log;
pub mod tls;
pub mod tokens;
mod volumes;
mod web;

use klamm_net_client::said;
pub use klamm_net_client::{bearer, client, frames, http, java, platform, tickets, untrusted};
pub use limits::Limits;
pub use platform::{Platform, TokioPlatform};
pub use pump::Ended;
pub use server::{Bound, Server, ServerConfig, StartError};
