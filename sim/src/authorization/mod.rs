//! AUTH: restricted users, and an independent model of ACLs, quotas and users.
//!
//! | module | responsibility |
//! |---|---|
//! | [`acl`] | ACLs, filters and their evaluation, written from Kafka's sources |
//! | [`rules`] | what each API requires, written from Kafka's sources |
//! | [`attempt`], [`grants`] | random requests of restricted users, and ACLs that matter to them |
//! | [`requests`], [`responses`] | the messages of each API, to and from one common form |
//! | [`judge`] | compares a response with the rules |
//! | [`model`] | the ACLs, quotas and users that operators requested, by metadata offset |
//! | [`services`] | the permissions of services, for workloads |
//! | [`images`] | equal metadata at equal offsets |
//! | [`branch`], [`copy`] | every API, sent to a copy of a running node |
//!
//! Nothing here uses the broker's authorizer, or the permissions in its API table.

pub(crate) mod acl;
pub(crate) mod attempt;
pub(crate) mod branch;
mod copy;
pub(crate) mod grants;
pub(crate) mod images;
pub(crate) mod judge;
pub(crate) mod model;
#[cfg(test)]
mod node_tests;
pub(crate) mod requests;
pub(crate) mod responses;
pub(crate) mod rules;
pub mod services;
#[cfg(test)]
mod tests;
