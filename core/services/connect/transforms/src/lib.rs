//! The converters, transforms and predicates of Klamm's Kafka Connect.
//!
//! - [`Converters`] turn the key, value and headers of a record into bytes, and back.
//! - A [`Chain`] is the transforms of a connector with their predicates.
//! - [`Plugin`] lists the classes. [`definition`], [`check`] and [`warnings`] validate the keys that configure them.
//! - [`java`] has the regular expressions and date patterns that Connect's configurations use.
//!
//! Results equal those of Apache Kafka's and Debezium's classes; `docs/use/connect-transforms.md` lists the differences.

#![forbid(unsafe_code)]

mod budget;
mod cache;
mod chain;
mod converter;
mod entries;
mod failure;
pub mod java;
mod plugin;
mod predicate;
#[cfg(test)]
mod testing;
#[cfg(test)]
mod tests;
mod transform;
mod validation;

#[doc(hidden)]
pub use budget::record_bytes;
pub use cache::SchemaCache;
pub use chain::Chain;
pub use converter::{Converters, DEFAULT_REGISTRY, Encoded, PlainJson, with_default_registry};
pub use failure::{Failure, Stage};
pub use plugin::{Plugin, PluginType};
pub use transform::debezium::NameAdjustment;
#[doc(hidden)]
pub use transform::debezium::extended_json;
pub use validation::{check, definition, warnings};
