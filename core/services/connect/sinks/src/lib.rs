//! The sink connectors for Elasticsearch, OpenSearch, HTTP and Redis.
//!
//! They share one task, which batches, retries and tracks offsets. A *destination* turns records into [`calls`], and their replies
//! into a verdict for each record. The hidden modules also serve the connectors that are Cargo features.

#![forbid(unsafe_code)]

pub mod calls;
#[doc(hidden)]
pub mod class;
#[doc(hidden)]
pub mod destination;
#[doc(hidden)]
pub mod flaw;
#[doc(hidden)]
pub mod formats;
mod http;
mod redis;
mod search;
mod task;
#[cfg(test)]
mod testing;
#[doc(hidden)]
pub mod values;
#[doc(hidden)]
pub mod web;

use std::sync::Arc;

use klamm_connect_api::ConnectorClass;

/// The connector classes of this crate.
pub fn classes() -> Vec<Arc<dyn ConnectorClass>> {
    [search::classes(), http::classes(), redis::classes()].concat()
}
