//! Change data capture from PostgreSQL and MySQL, in Debezium's formats.

#![forbid(unsafe_code)]

mod debezium;
pub mod mysql;
pub mod postgres;
#[cfg(test)]
mod testing;

use std::sync::Arc;

use klamm_connect_api::ConnectorClass;

#[doc(hidden)]
pub use debezium::documents;

/// The connector classes of this crate.
pub fn classes() -> Vec<Arc<dyn ConnectorClass>> {
    vec![
        Arc::new(postgres::PostgresConnector::default()),
        Arc::new(mysql::MySqlConnector),
        Arc::new(mysql::MariaDbConnector),
    ]
}
