//! Kafka clients on real sockets: connections, TLS, SASL and client properties. No broker code is linked.

pub mod bearer;
pub mod client;
pub mod config;
pub mod frames;
pub mod http;
pub mod java;
pub mod platform;
pub mod said;
pub mod sasl;
pub mod tickets;
pub mod tls;
pub mod tokens;
pub mod untrusted;
pub mod writing;

pub use platform::{Platform, TokioPlatform};
