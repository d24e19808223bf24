//! A partition on this node: its log, its role, who follows it and who waits for it.

mod append;
mod delayed;
mod fetcher;
mod follower;
mod leader;
#[cfg(test)]
mod leader_tests;
mod metadata;
mod partition;
mod preferred;
#[cfg(test)]
pub(crate) mod sample;
mod sessions;
mod throttle;
mod transactions;

pub(crate) use append::{AppendError, Appended, Prepared};
pub(crate) use delayed::{
    Admitted, DelayedDeletion, DelayedFetch, DelayedLookup, DelayedMarkers, DelayedOffsets, DelayedProduce,
    FetchPartition, FetchState, LookupPartition, ProduceSlot, Reader, Unverified, fetch_error,
};
pub(crate) use fetcher::{Fetcher, Position, Readiness};
pub(crate) use follower::Marks;
pub(crate) use leader::{Altered, FollowerFetch, is_current};
pub(crate) use metadata::RoleChange;
pub(crate) use partition::Partition;
pub(crate) use preferred::Place;
pub(crate) use sessions::{FetchSessions, SessionFetch, SessionKey, Woken};
pub(crate) use throttle::{Rate, Throttles, bound as throttle_bound};
pub(crate) use transactions::{About, EndOfTransaction, Guard, Verification};
