//! The node and the clients as state machines, driven without I/O.

mod access;
mod broker;
mod client_limits;
mod clients;
mod directories;
mod group_clients;
mod growth;
mod hostile;
#[path = "support/link.rs"]
mod link;
mod logins;
mod oauth;
mod opening;
mod quotas;
mod recovery;
#[allow(dead_code, reason = "it belongs to the tests of klamm-wire, which use all of it")]
#[path = "../wire/tests/messages/sample.rs"]
mod sample;
mod sharing_clients;
mod sources;
mod support;
mod transactional_clients;
mod transactions;
