//! Change data capture from PostgreSQL and MySQL, in Debezium's formats.

#![forbid(unsafe_code)]

use std::sync::Arc;

use klamm_connect_api::ConnectorClass;

/// The connector classes of this crate.
pub fn classes() -> Vec<Arc<dyn ConnectorClass>> {
    Vec::new()
}
