//! What the commands of `klamm` share, and those of them through which records pass: [`commands`].
//!
//! This crate is optimised and `klamm` is not, so whatever is done once for each record or request belongs here
//! (`docs/decisions/0010-only-what-runs-often-is-optimised.md`).

pub mod access;
pub mod client_properties;
pub mod commands;
pub mod connection;
pub mod console;
pub mod consuming;
pub mod context;
pub mod exit;
pub mod formatting;
pub mod groups;
pub mod hanging;
pub mod health;
pub mod jaas;
pub mod java_options;
pub mod logging;
mod names;
mod offline;
pub mod producing;
pub mod properties;
pub mod record_json;
pub mod render;
pub mod schemas;
pub mod secrets;
pub mod settings;
pub mod sharing;
pub mod stopping;
pub mod text;
pub mod tokens;
pub mod users;
pub mod waiting;
pub mod when;
