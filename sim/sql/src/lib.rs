//! Runs SQL servers beside simulated brokers under faults.
//!
//! [`Sql`] is the workload `sql` of `klamm sim`. [`simulate`] runs the files of `klamm sql test`.

#![forbid(unsafe_code)]

mod files;
mod servers;
mod shared;
mod workload;

pub use files::simulate;
pub use klamm_sim_host::Failure;
pub use workload::Sql;
