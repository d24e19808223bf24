//! MongoDB's sink and source connectors, and Debezium's source for it.

#![forbid(unsafe_code)]

#[doc(hidden)]
pub mod calls;
mod connection;
mod json;
#[doc(hidden)]
pub mod model;
mod projection;
mod sink;
mod source;
mod values;

use std::sync::Arc;

#[doc(hidden)]
pub use bson;
use klamm_connect_api::ConnectorClass;
use klamm_connect_sinks::class::class_with;
use klamm_connect_sinks::flaw::Flaw;

/// The connector classes of this crate. Only the simulator gives a flaw.
#[doc(hidden)]
pub fn classes(flaw: Option<Flaw>) -> Vec<Arc<dyn ConnectorClass>> {
    vec![
        class_with("com.mongodb.kafka.connect.MongoSinkConnector", &sink::DIALECT, flaw),
        class_with("com.mongodb.kafka.connect.MongoSourceConnector", &source::official::DIALECT, flaw),
        class_with("io.debezium.connector.mongodb.MongoDbConnector", &source::debezium::DIALECT, flaw),
    ]
}
