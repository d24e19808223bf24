//! The I/O layer on real files and sockets.

mod adapter;
mod oauth;
