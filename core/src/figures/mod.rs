//! What components count, and what others may read of a node between two of its inputs.
//!
//! Each component keeps its own figures beside the state they are about, as plain numbers. Names, labels and text are made
//! outside of the logic thread, from the copies in [`read`]. Nothing is decided by a figure: [`Aside`].

mod aside;
mod histogram;
mod read;
mod throttling;
mod timeline;

pub(crate) use aside::Aside;
pub use histogram::Histogram;
pub use read::{
    ClusterFigures, DelayedCounts, EndOffsets, GroupFigures, GroupKind, GroupPlace, LeaderFigures,
    NodeFigures, PartitionFigures, QuorumFigures, ShareFigures, SharePlace, lag,
};
pub use throttling::Throttled;
pub(crate) use throttling::Throttling;
pub(crate) use timeline::Timeline;
pub use timeline::{Happening, Moment};

use alloc::boxed::Box;
use alloc::vec::Vec;

use klamm_wire::ApiKey;

use crate::time::Timestamp;

/// What clients and other brokers have done to a partition here, since this node has had it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Traffic {
    /// Batches that producers have sent, those that were refused included.
    pub produces: u64,
    /// Those that were refused.
    pub failed_produces: u64,
    /// Records that were appended for producers.
    pub records_in: u64,
    /// Bytes of their batches.
    pub bytes_in: u64,
    /// How often it was read for somebody, without a result included.
    pub fetches: u64,
    /// Reads that ended in an error.
    pub failed_fetches: u64,
    /// Bytes that consumers were given.
    pub bytes_out: u64,
    /// Bytes that were copied from the leader.
    pub replicated_in: u64,
    /// Bytes that followers were given.
    pub replicated_out: u64,
    /// How often a follower has joined the ISR.
    pub isr_expands: u64,
    /// How often one has left it.
    pub isr_shrinks: u64,
    /// Changes of the ISR that the controller has refused.
    pub failed_isr_updates: u64,
}

impl Traffic {
    /// The ISR had so many members, and has so many now.
    pub(crate) fn on_isr(&mut self, before: usize, after: usize) {
        self.isr_expands += u64::from(after > before);
        self.isr_shrinks += u64::from(after < before);
    }

    /// Both together.
    pub fn add(&mut self, other: &Self) {
        self.merge(other, |own, other| own + other);
    }

    /// The larger of each.
    pub fn at_least(&mut self, other: &Self) {
        self.merge(other, u64::max);
    }

    /// What has come since `before`.
    #[must_use]
    pub fn since(&self, before: &Self) -> Self {
        let mut since = *self;
        since.merge(before, u64::saturating_sub);
        since
    }

    fn merge(&mut self, other: &Self, merge: impl Fn(u64, u64) -> u64) {
        let Self {
            produces,
            failed_produces,
            records_in,
            bytes_in,
            fetches,
            failed_fetches,
            bytes_out,
            replicated_in,
            replicated_out,
            isr_expands,
            isr_shrinks,
            failed_isr_updates,
        } = self;
        for (own, other) in [
            (produces, other.produces),
            (failed_produces, other.failed_produces),
            (records_in, other.records_in),
            (bytes_in, other.bytes_in),
            (fetches, other.fetches),
            (failed_fetches, other.failed_fetches),
            (bytes_out, other.bytes_out),
            (replicated_in, other.replicated_in),
            (replicated_out, other.replicated_out),
            (isr_expands, other.isr_expands),
            (isr_shrinks, other.isr_shrinks),
            (failed_isr_updates, other.failed_isr_updates),
        ] {
            *own = merge(*own, other);
        }
    }
}

/// A kind of request that is counted apart.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum RequestKind {
    /// A fetch of a follower.
    FetchFollower,
    /// Any other request of this API.
    Api(ApiKey),
}

/// How long requests of one kind took.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RequestTimes {
    /// From their arrival until they were begun.
    pub queued: Histogram,
    /// From their arrival to their answer.
    pub total: Histogram,
}

/// The times of all requests, by kind.
#[derive(Clone, Debug, Default)]
pub(crate) struct RequestTable {
    /// By the number of the API; followers' fetches are the first one, whose API (Produce) is the second.
    kinds: Vec<Option<Box<(RequestKind, RequestTimes)>>>,
}

impl RequestTable {
    /// A request was answered.
    pub(crate) fn count(&mut self, kind: RequestKind, [arrived, begun, answered]: [Timestamp; 3]) {
        let index = match kind {
            RequestKind::FetchFollower => 0,
            RequestKind::Api(key) => key as usize + 1,
        };
        let Some(Some(known)) = self.kinds.get_mut(index) else {
            self.begin(kind, index);
            return self.count(kind, [arrived, begun, answered]);
        };
        let (_, times) = &mut **known;
        times.queued.record(begun.0 - arrived.0);
        times.total.record(answered.0 - arrived.0);
    }

    /// The first request of its kind. It has a kilobyte to write, which the others need not pay for.
    #[cold]
    #[inline(never)]
    fn begin(&mut self, kind: RequestKind, index: usize) {
        if index >= self.kinds.len() {
            self.kinds.resize_with(index + 1, || None);
        }
        self.kinds[index] = Some(Box::new((kind, RequestTimes::default())));
    }

    /// Those of which there was any.
    pub(crate) fn iter(&self) -> impl Iterator<Item = &(RequestKind, RequestTimes)> {
        self.kinds.iter().flatten().map(|kind| &**kind)
    }
}
