//! The JDBC sink and source connectors, for PostgreSQL, MySQL and MariaDB.
//!
//! They take the class names and keys of Confluent's, Aiven's and Debezium's connectors, and make the calls of
//! `klamm-connect-database`. `docs/use/connectors/jdbc-sink.md` and `jdbc-source.md` list the differences.

#![forbid(unsafe_code)]

mod catalog;
mod connection;
mod flaw;
mod link;
mod probe;
mod sink;
mod source;
mod time;

use std::sync::Arc;

use klamm_connect_api::ConnectorClass;

pub use catalog::describe_table;
pub use flaw::Flaw;

use connection::Vendor;

/// The connector classes of this crate.
pub fn classes() -> Vec<Arc<dyn ConnectorClass>> {
    classes_with(None)
}

/// The same with an injected bug, for the simulator.
pub fn classes_with(flaw: Option<Flaw>) -> Vec<Arc<dyn ConnectorClass>> {
    let sinks = [Vendor::Confluent, Vendor::Aiven, Vendor::Debezium]
        .map(|vendor| Arc::new(sink::Class { vendor, flaw }) as Arc<dyn ConnectorClass>);
    let sources = [Vendor::Confluent, Vendor::Aiven]
        .map(|vendor| Arc::new(source::Class { vendor }) as Arc<dyn ConnectorClass>);
    sinks.into_iter().chain(sources).collect()
}

fn hex(bytes: &[u8]) -> String {
    let digits = bytes.iter().flat_map(|byte| [byte >> 4, byte & 15]);
    digits.map(|digit| char::from(b"0123456789abcdef"[usize::from(digit)])).collect()
}
