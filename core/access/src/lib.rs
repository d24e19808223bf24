//! The permission model of the services, which their hosts, `klamm acl` and the console share. Decision 0043 gives the reasons.
//!
//! This crate is internal to Klamm: its names may change in any release.

#![forbid(unsafe_code)]
#![doc(hidden)]

mod actor;
mod flood;
mod policy;
mod resource;
mod role;
#[cfg(test)]
mod tests;

pub use actor::Actor;
pub use flood::FloodLimit;
pub use klamm_common::security::acl::Operation;
pub use klamm_common::security::audit;
pub use klamm_common::security::groups::Groups;
pub use policy::{Denial, Policy};
pub use resource::{Kind, Resource, SERVICES};
pub use role::Role;

/// The usual topic of the audit log.
pub const AUDIT_TOPIC: &str = "_klamm_audit";
