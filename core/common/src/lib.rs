//! What the broker and its clients have in common. `klamm_core` and `klamm_client` are built on it.
//!
//! As they are, it is free of clocks, sockets and randomness of its own.
#![no_std]
#![forbid(unsafe_code)]

extern crate alloc;
#[cfg(feature = "flaws")]
extern crate std;

mod backoff;
pub mod config;
pub mod epochs;
pub mod files;
pub mod flaw;
pub mod operations;
#[doc(hidden)]
pub mod pattern;
pub mod probe;
pub mod properties;
pub mod quota;
pub mod rng;
#[doc(hidden)]
pub mod schema_validation;
pub mod security;
pub mod sorted;
pub mod time;
pub mod types;

#[doc(hidden)]
pub use backoff::Backoff;
