//! The HTTP API. A handler reads the state, and returns a response and the records that must be written before it is sent.

mod call;
mod compatibility;
mod delete;
mod endpoints;
mod identity;
mod ids;
mod listing;
mod openapi;
mod register;
mod request;
mod response;
mod settings;
mod subjects;
mod submission;
#[cfg(test)]
mod tests;

pub(crate) use call::{Call, Sources};
pub use endpoints::routes;
pub(crate) use endpoints::{Endpoint, declared, route};
pub(crate) use listing::Listing;
pub(crate) use request::{Access, Request};
pub(crate) use response::Response;
