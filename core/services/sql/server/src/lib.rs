//! The SQL server with ksqlDB's REST API, as a state machine. `docs/use/sql/server.md` is its manual, and decision 0033
//! explains its design.
//!
//! Every task of a [`Server`] follows the command topic, and runs one stream thread for each persistent query. The first task
//! also serves all requests.
//!
//! # Events
//! | name | fields | meaning |
//! |---|---|---|
//! | `command applied` | `version`, `command` | the catalogue has this version after the command with this id |
//! | `query failed` | `query`, `reason`, `retry_ms` | a persistent query has stopped, and will start again |
//! | `query quarantined` | `query`, `reason` | a persistent query has failed too often, and does not start again |
//! | `request failed` | `reason` | a request has panicked |
//! | `statements are refused from now on` | `reason` | the command topic has a record that this server cannot apply |

#![forbid(unsafe_code)]

mod client_settings;
mod config;
mod endpoints;
mod error;
mod flaw;
mod housekeeping;
mod job;
mod kafka;
mod log;
mod node;
mod peers;
mod permissions;
mod queries;
mod request;
mod results;
mod server;
mod statements;
mod work;

pub use config::{Config, Connect, ProcessingLogConfig};
pub use flaw::Flaw;
pub use log::command_record;
#[doc(hidden)]
pub use request::routes;
pub use server::Server;
