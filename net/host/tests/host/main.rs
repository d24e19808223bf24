//! The host on real sockets, with hyper's client. Its Kafka connections are tested against a broker in `klamm-cli-services`.

mod client;
mod exchanges;
mod isolation;
mod life_cycle;
mod limits;
mod security;
mod service;
#[cfg(feature = "store")]
mod stores;
