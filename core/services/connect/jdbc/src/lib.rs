//! The JDBC sink and source connectors, for PostgreSQL, MySQL and MariaDB.

#![forbid(unsafe_code)]

use std::sync::Arc;

use klamm_connect_api::ConnectorClass;

/// The connector classes of this crate.
pub fn classes() -> Vec<Arc<dyn ConnectorClass>> {
    Vec::new()
}
