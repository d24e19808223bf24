//! The MQTT source and sink connectors, with Confluent's class names and keys.

#![forbid(unsafe_code)]

#[doc(hidden)]
pub mod calls;
mod config;
#[doc(hidden)]
pub mod model;
mod sink;
mod source;

use std::sync::Arc;

use klamm_connect_api::ConnectorClass;
use klamm_connect_sinks::class::class_with;
use klamm_connect_sinks::flaw::Flaw;

/// The connector classes of this crate. Only the simulator gives a flaw.
#[doc(hidden)]
pub fn classes(flaw: Option<Flaw>) -> Vec<Arc<dyn ConnectorClass>> {
    vec![
        class_with("io.confluent.connect.mqtt.MqttSourceConnector", &source::DIALECT, flaw),
        class_with("io.confluent.connect.mqtt.MqttSinkConnector", &sink::DIALECT, flaw),
    ]
}
