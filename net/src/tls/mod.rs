//! TLS of a node. Stores, handshakes and streams are those of [`klamm_net_client::tls`].

mod peers;
mod preflight;

pub use klamm_net_client::tls::*;
pub(crate) use peers::{NodeTls, PeerTls};
pub use preflight::{Preflight, preflight};
