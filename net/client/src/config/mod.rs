//! Client settings under the names of Kafka's Java clients, from code or from properties files.

mod client_properties;
mod error;
pub mod jaas;
pub mod java_options;
pub mod properties;
pub mod secrets;
pub mod text;
pub mod tokens;

pub use client_properties::{ClientProperties, isolation};
pub use error::{SettingsError, SettingsErrorKind};
