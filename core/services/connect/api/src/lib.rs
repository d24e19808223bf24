//! Records, configuration definitions and the traits of connectors for Klamm's Kafka Connect.
//!
//! A connector is a [`ConnectorClass`]. Its tasks are state machines, like the worker that runs them: they never block, and reach
//! external systems through [`Call`]s, HTTP and Kafka clients. The worker converts and transforms records, and keeps offsets and
//! transactions.

#![forbid(unsafe_code)]

mod call;
pub mod client;
mod compat;
mod config;
mod connector;
mod error;
pub mod offset_file;
mod record;
pub mod remote;

pub use call::{Call, Cx, Input, Payload, Reply};
pub use config::{Config, ConfigDef, ConfigError, ConfigKey, ConfigType, Importance, Settings, Validator};
pub use connector::{
    Access, Catalog, Connector, ConnectorClass, ConnectorType, Machine, SinkProgress, SinkTask, SourceTask,
    Task, TaskContext, TaskId, Written,
};
pub use error::Error;
pub use klamm_schema::{Field, Kind, Schema, Value};
pub use record::{Data, Header, Position, Record, SinkRecord, SourceOffsets, SourceRecord};
