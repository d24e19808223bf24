//! `klamm operator`.

#![forbid(unsafe_code)]
