//! Formats without a registry: JSON, delimited text and Kafka's primitive serializers.

pub(crate) mod json;

pub use json::Json;
