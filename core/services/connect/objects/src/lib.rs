//! The S3 sink connectors, for object stores and local directories.

#![forbid(unsafe_code)]

use std::sync::Arc;

use klamm_connect_api::ConnectorClass;

/// The connector classes of this crate.
pub fn classes() -> Vec<Arc<dyn ConnectorClass>> {
    Vec::new()
}
