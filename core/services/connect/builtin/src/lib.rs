//! The file, Datagen and plugin connectors of Klamm's Kafka Connect.
//!
//! They are state machines. `klamm-connectors` executes their [`calls`].
//! `examples/counter.rs` is a complete connector in Rust.

#![forbid(unsafe_code)]

pub mod calls;
mod datagen;
mod file;
mod fixed;
mod plugin;
#[cfg(test)]
mod testing;

use std::sync::Arc;

use klamm_connect_api::{Config, ConfigError, ConnectorClass};

pub use fixed::Fixed;

/// The prefix of the worker's keys that declare plugins.
pub const PLUGIN_PREFIX: &str = "klamm.plugin.";

/// The built-in connector classes, and the plugins that the worker's configuration declares.
///
/// # Errors
/// A key with [`PLUGIN_PREFIX`] is unknown, missing or invalid.
pub fn classes(worker: &Config) -> Result<Vec<Arc<dyn ConnectorClass>>, ConfigError> {
    let mut classes: Vec<Arc<dyn ConnectorClass>> =
        vec![Arc::new(file::Source), Arc::new(file::Sink), Arc::new(datagen::Datagen)];
    for plugin in plugin::declared(worker)? {
        classes.push(Arc::new(plugin));
    }
    Ok(classes)
}
