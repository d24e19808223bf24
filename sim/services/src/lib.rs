//! The workloads of `klamm sim campaign --workload NAME`. Each has one file or folder, and one entry in [`all`].
//!
//! `docs/simulate/applications.md` says how to add one.

#![forbid(unsafe_code)]

mod admin;
#[cfg(feature = "connect")]
mod cdc;
#[cfg(feature = "connect")]
mod connect;
mod copier;
mod groups;
mod members;
#[cfg(feature = "connect")]
mod mirror;
#[cfg(feature = "connect")]
mod objects;
mod ownership;
#[cfg(feature = "connect")]
mod quarantine;
mod reader;
#[cfg(feature = "registry")]
mod registry;
#[cfg(feature = "rest")]
mod rest;
mod shares;
mod support;

use std::sync::Arc;

use klamm_sim::workload::Workload;

/// All workloads.
pub fn all() -> Vec<Arc<dyn Workload>> {
    vec![
        Arc::new(groups::Groups),
        Arc::new(members::Members),
        Arc::new(reader::Readers),
        Arc::new(admin::Admins),
        Arc::new(shares::Shares),
        Arc::new(copier::Copier),
        #[cfg(feature = "registry")]
        Arc::new(registry::Registries),
        #[cfg(feature = "rest")]
        Arc::new(rest::Rest),
        #[cfg(feature = "connect")]
        Arc::new(connect::Connect),
        #[cfg(feature = "connect")]
        Arc::new(quarantine::Quarantine),
        #[cfg(feature = "connect")]
        Arc::new(mirror::Mirror),
        #[cfg(feature = "connect")]
        Arc::new(cdc::Cdc),
        #[cfg(feature = "streams")]
        Arc::new(klamm_streams_sim::Streams),
        #[cfg(feature = "connect")]
        Arc::new(objects::Objects),
        #[cfg(feature = "sql")]
        Arc::new(klamm_sql_sim::Sql),
        #[cfg(feature = "balancer")]
        Arc::new(klamm_balancer_sim::Balancing),
        #[cfg(feature = "operator")]
        Arc::new(klamm_operator_sim::OperatorWorkload),
    ]
}
