//! The sink connector for ClickHouse, which inserts rows through the HTTP interface.

#![forbid(unsafe_code)]

mod config;
#[doc(hidden)]
pub mod model;
mod row;
mod sink;

use std::sync::Arc;

use klamm_connect_api::ConnectorClass;
use klamm_connect_sinks::class::class_with;
use klamm_connect_sinks::flaw::Flaw;

/// The connector classes of this crate. Only the simulator gives a flaw.
#[doc(hidden)]
pub fn classes(flaw: Option<Flaw>) -> Vec<Arc<dyn ConnectorClass>> {
    vec![class_with("com.clickhouse.kafka.connect.ClickHouseSinkConnector", &config::DIALECT, flaw)]
}
