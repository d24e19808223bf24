//! What the commands of the broker and of the services share. It is internal to `klamm`.
//!
//! **Invariant:** this crate depends on neither `klamm-core` nor `klamm-net`, so a change to the broker does not rebuild the
//! commands of a service (`docs/decisions/0037-a-service-is-built-without-the-broker.md`).

pub mod client_properties;
pub mod connection;
pub mod consuming;
pub mod context;
#[doc(hidden)]
pub mod differences;
#[doc(hidden)]
pub mod discovery;
#[doc(hidden)]
pub mod environment;
pub mod exit;
pub mod groups;
#[doc(hidden)]
pub mod internal_topics;
pub mod jaas;
pub mod kafka_tools;
pub mod logging;
mod names;
pub mod producing;
pub mod profiles;
pub mod properties;
pub mod record_json;
pub mod render;
pub mod schemas;
pub mod secrets;
#[doc(hidden)]
pub mod service_profile;
pub mod services;
pub mod settings;
pub mod signals;
pub mod stopping;
pub mod text;
pub mod tokens;
pub mod waiting;
