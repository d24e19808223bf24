//! A stream thread as a service: membership, restoration, commits and queries.

#![forbid(unsafe_code)]
