//! Runs SQL servers beside simulated brokers under faults.
//!
//! [`Sql`] is the workload `sql` of `klamm sim`. [`simulate`] runs the files of `klamm sql test`.

#![forbid(unsafe_code)]

mod client;
mod files;
mod queries;
#[doc(hidden)]
pub mod servers;
mod shared;
mod workload;

pub use files::simulate;
pub use klamm_sim_host::Failure;
#[doc(hidden)]
pub use queries::Queries;
pub use workload::Sql;
