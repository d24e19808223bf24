//! The workloads of `klamm sim campaign --workload NAME`. Each has one file or folder, and one entry in [`all`].
//!
//! `docs/simulate/applications.md` says how to add one.

#![forbid(unsafe_code)]

#[cfg(all(
    feature = "registry",
    feature = "rest",
    feature = "connect",
    feature = "sql",
    feature = "balancer"
))]
mod access;
mod admin;
mod built_in;
#[cfg(feature = "connect")]
mod cdc;
#[cfg(feature = "connect")]
mod connect;
#[cfg(feature = "connect")]
mod connectors;
mod copier;
mod groups;
#[cfg(any(feature = "connect", feature = "rest"))]
mod lifecycle;
mod members;
#[cfg(feature = "connect")]
mod mirror;
#[cfg(feature = "connect")]
mod objects;
mod ownership;
#[cfg(all(
    feature = "registry",
    feature = "rest",
    feature = "connect",
    feature = "sql",
    feature = "balancer"
))]
mod platform;
#[cfg(feature = "connect")]
mod quarantine;
mod reader;
#[cfg(feature = "registry")]
mod registry;
#[cfg(feature = "rest")]
mod resources;
#[cfg(feature = "rest")]
mod rest;
mod shares;
#[cfg(feature = "connect")]
mod sinks;
#[cfg(feature = "connect")]
mod sources;
#[cfg(feature = "registry")]
mod subjects;
mod support;
#[cfg(feature = "connect")]
mod tables;
#[cfg(feature = "registry")]
mod validation;

use std::sync::Arc;

use klamm_sim::workload::Workload;

use built_in::built_in;

/// All workloads.
pub fn all() -> Vec<Arc<dyn Workload>> {
    vec![
        built_in(groups::Groups),
        built_in(members::Members),
        built_in(reader::Readers),
        built_in(admin::Admins),
        built_in(shares::Shares),
        built_in(copier::Copier),
        #[cfg(feature = "registry")]
        built_in(registry::Registries),
        #[cfg(feature = "rest")]
        built_in(rest::Rest),
        #[cfg(feature = "connect")]
        built_in(connect::Connect),
        #[cfg(feature = "connect")]
        built_in(quarantine::Quarantine),
        #[cfg(feature = "connect")]
        built_in(mirror::Mirror),
        #[cfg(feature = "connect")]
        built_in(cdc::Cdc),
        #[cfg(feature = "streams")]
        built_in(klamm_streams_sim::Streams),
        #[cfg(feature = "connect")]
        built_in(objects::Objects),
        #[cfg(feature = "sql")]
        built_in(klamm_sql_sim::Sql),
        #[cfg(feature = "balancer")]
        built_in(klamm_balancer_sim::Balancing),
        #[cfg(feature = "operator")]
        built_in(klamm_operator_sim::OperatorWorkload),
        #[cfg(feature = "registry")]
        built_in(subjects::Subjects),
        #[cfg(feature = "connect")]
        built_in(sinks::WEB_AND_REDIS),
        #[cfg(feature = "sql")]
        built_in(klamm_sql_sim::Queries),
        #[cfg(all(
            feature = "registry",
            feature = "rest",
            feature = "connect",
            feature = "sql",
            feature = "balancer"
        ))]
        built_in(platform::Platform),
        #[cfg(feature = "connect")]
        built_in(connectors::Connectors),
        #[cfg(feature = "rest")]
        built_in(resources::Resources),
        #[cfg(feature = "connect")]
        built_in(tables::Tables { is_incremental: false }),
        #[cfg(all(
            feature = "registry",
            feature = "rest",
            feature = "connect",
            feature = "sql",
            feature = "balancer"
        ))]
        built_in(access::Access),
        #[cfg(feature = "registry")]
        built_in(validation::Validation),
        #[cfg(feature = "connect")]
        built_in(tables::Tables { is_incremental: true }),
        #[cfg(feature = "connect")]
        built_in(sources::Sources::MongoDb),
        #[cfg(feature = "connect")]
        built_in(sinks::stores::MONGODB),
        #[cfg(feature = "connect")]
        built_in(sinks::stores::ICEBERG),
        #[cfg(feature = "connect")]
        built_in(sources::Sources::Mqtt),
        #[cfg(feature = "connect")]
        built_in(sinks::stores::MQTT),
        #[cfg(feature = "connect")]
        built_in(sinks::stores::CLICKHOUSE),
    ]
}
