//! Runs a [`Service`](klamm_service::Service) in production. The documentation of `klamm-service` is the contract that this
//! crate implements, and `docs/internals/services.md` lists the settings and limits.
//!
//! ```no_run
//! # use klamm_service::{Cx, Input, Service};
//! # #[derive(Clone, Debug)] struct Registry;
//! # impl Registry { fn new(_: &mut Cx<'_, ()>) -> Self { Self } }
//! # impl Service for Registry { type Call = (); type Reply = (); fn handle(&mut self, _: &mut Cx<'_, ()>, _: Input<()>) {} }
//! use klamm_host::{Cluster, Host, Settings};
//!
//! # async fn run() -> Result<(), Box<dyn std::error::Error>> {
//! let (settings, _ignored) = Settings::from_properties([("listeners", "http://127.0.0.1:8081")], None)?;
//! let cluster = Cluster::plaintext(vec![("127.0.0.1".into(), 9092)]);
//! let mut host = Host::builder("registry", settings, Registry::new).cluster(cluster).start().await?;
//! host.ready().await?;
//! host.shutdown().await?;
//! # Ok(()) }
//! ```
//!
//! Each task has a thread of its own, because its store may block. Sockets, TLS, authentication and calls run on the tokio
//! runtime that starts the host, and reach a task through its inbox.

mod authentication;
mod body;
mod budget;
#[cfg(feature = "store")]
mod compat;
mod definitions;
mod effects;
mod error;
mod exchanges;
mod host;
mod kafka;
mod machine;
mod outgoing;
mod passwords;
mod properties;
mod protections;
mod response_headers;
mod server;
mod settings;
#[cfg(feature = "store")]
mod store;
mod supervisor;
mod task;

pub use error::Error;
pub use host::{Builder, Host, Tasks};
pub use kafka::Cluster;
pub use settings::{Authentication, Limits, Listener, Settings};
#[cfg(feature = "store")]
pub use store::DiskStore;
pub use supervisor::Restart;

/// Locks a mutex whose data stays valid if a holder panics.
fn lock<T>(mutex: &std::sync::Mutex<T>) -> std::sync::MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(std::sync::PoisonError::into_inner)
}
