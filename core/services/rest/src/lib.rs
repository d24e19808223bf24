//! The REST proxy, as a state machine: versions 2 and 3 of Confluent's API over Klamm's Kafka clients.
//!
//! `routes` maps a request to an endpoint. The request then waits for a `session`, which has the Kafka clients of its caller.
//! Its handler is in `admin`, `produce` or `consumer`, and runs again whenever something that it waits for has happened.
//!
//! `docs/use/rest-proxy.md` is the manual. Decision 0026 explains how any instance serves any consumer instance.

#![forbid(unsafe_code)]

mod admin;
mod config;
mod consumer;
mod error;
mod formats;
mod openapi;
mod produce;
mod proxy;
mod request;
mod routes;
mod schemas;
mod session;
mod timers;

pub use config::{Config, Flaw, KafkaIdentity};
pub use proxy::Proxy;

/// The method and the path template of each endpoint, for the simulator.
#[doc(hidden)]
pub fn routes() -> impl Iterator<Item = (&'static str, &'static str)> {
    routes::ENDPOINTS.iter().map(|endpoint| (endpoint.method, endpoint.path))
}
