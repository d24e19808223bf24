//! `klamm serve`, and the commands through which records pass: [`commands`]. What commands share with the services is in
//! [`klamm_cli_common`], whose modules are re-exported here.
//!
//! This crate is optimised and `klamm` is not, so whatever is done once for each record or request belongs here
//! (`docs/decisions/0010-only-what-runs-often-is-optimised.md`).

pub mod access;
#[doc(hidden)]
pub mod certificates;
pub mod commands;
pub mod console;
pub mod formatting;
pub mod hanging;
pub mod health;
pub mod java_options;
pub mod logging;
mod offline;
pub mod sharing;
pub mod users;
pub mod when;

#[doc(hidden)]
pub use klamm_cli_common::service_profile;
pub use klamm_cli_common::{
    client_properties, connection, consuming, context, exit, groups, jaas, producing, profiles, properties,
    record_json, render, schemas, secrets, settings, stopping, text, tokens, waiting,
};

#[doc(hidden)]
pub use klamm_cli_common::internal_topics;
