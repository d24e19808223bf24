//! The sink connector for Apache Iceberg tables of format version 2, in a REST catalog and S3.
//!
//! A task commits its files together with its Kafka offsets, which are properties of the table, on the condition that the table
//! has not changed. It writes only the records from those offsets on, so each is written once whichever tasks try. Updates and
//! deletes become position deletes, which every reader supports.

#![forbid(unsafe_code)]

mod catalog;
mod change;
mod commit;
mod config;
mod datum;
mod evolution;
mod files;
mod index;
mod manifest;
mod metadata;
#[doc(hidden)]
pub mod model;
mod partition;
mod snapshot;
mod task;

use std::sync::Arc;

use klamm_connect_api::ConnectorClass;
use klamm_connect_sinks::class::class_with;
use klamm_connect_sinks::flaw::Flaw;

/// The connector classes of this crate. Only the simulator gives a flaw.
#[doc(hidden)]
pub fn classes(flaw: Option<Flaw>) -> Vec<Arc<dyn ConnectorClass>> {
    let names = [
        "org.apache.iceberg.connect.IcebergSinkConnector",
        "io.tabular.iceberg.connect.IcebergSinkConnector",
    ];
    names.map(|name| class_with(name, &task::DIALECT, flaw)).into()
}
