//! The configuration of a service, or of a part of one.
//!
//! [`settings!`](crate::settings) declares a struct whose fields are keys, each with its documentation, default and [`Format`].
//! [`Typed`] reads it from properties. A [`ConfigDef`] lists keys for validation and for forms. It follows from such a struct, or is
//! built from [`keys`] if the keys are known only at run time.
//!
//! ```
//! use klamm_service::config::{Config, Format, Typed};
//!
//! klamm_service::settings! {
//!     struct Retention {
//!         /// How long a note is kept.
//!         "notes.retention.ms" => retention_ms: u32 = 60_000, Format::range(1..=3_600_000);
//!     }
//! }
//!
//! let with = |value: &str| Retention::from_config(&Config::from([("notes.retention.ms".into(), value.into())]));
//! assert_eq!(Retention::defaults().retention_ms, 60_000);
//! assert_eq!(with("5").map(|retention| retention.retention_ms), Ok(5));
//! assert!(with("0").is_err());
//! ```

mod definition;
mod format;
pub mod keys;
#[cfg(test)]
mod tests;
mod typed;

pub use definition::{
    Config, ConfigDef, ConfigError, ConfigKey, ConfigType, Importance, Settings, Validator,
};
pub use format::Format;
pub use typed::{Key, Typed};
