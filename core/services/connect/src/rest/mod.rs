//! The REST API: requests as commands, and state as JSON.

mod command;
mod parse;
pub(crate) mod plugins;
mod response;
mod routes;
mod view;

pub(crate) use command::{Change, Command, PutMode, Query};
pub(crate) use parse::{BODY_BYTES_MAX, Request};
pub(crate) use response::Response;
pub(crate) use routes::declared;
pub use routes::routes;
pub(crate) use view::{View, offsets_json};
