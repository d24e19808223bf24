//! Requests that wait for something: the purgatory.

use klamm_wire::messages::Response;

use crate::api::{DelayedMetadata, DelayedToken};
use crate::connection::{Call, Ticket};
use crate::edge::ConnId;
use crate::figures::DelayedCounts;
use crate::node::shares::offsets::DelayedShareOffsets;
use crate::node::shares::serve::DelayedShare;
use crate::replica::{
    DelayedDeletion, DelayedFetch, DelayedLookup, DelayedMarkers, DelayedOffsets, DelayedProduce,
};
use crate::sorted::SortedMap;

/// A request that has begun and cannot be answered yet.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Delayed {
    /// Waits for the high watermark to pass what it appended, or for batches to be rebuilt.
    Produce(DelayedProduce),
    /// Waits for enough bytes, for the disk, or for its deadline.
    Fetch(DelayedFetch),
    /// Waits for the disk to find a timestamp.
    Lookup(DelayedLookup),
    /// Waits for the high watermark to pass the markers it has written.
    Markers(DelayedMarkers),
    /// Waits for the replicas to raise the starts of their logs.
    Deletion(DelayedDeletion),
    /// Waits for the coordinator of the transaction it is part of.
    Offsets(DelayedOffsets),
    /// Waits for a share coordinator to write what a member has decided, or for records to be available.
    Share(DelayedShare),
    /// Waits for topics that are created because of it.
    Metadata(DelayedMetadata),
    /// Waits for what share coordinators know.
    ShareOffsets(DelayedShareOffsets),
    /// Was not let in, and is told so later; `None` if the end of the connection is all it is told.
    Refusal(Option<Response>),
    /// Has sent something that the system's Kerberos looks at.
    Negotiation(Call),
    /// Has a token whose signature is being checked.
    Token(DelayedToken),
    /// Changes a keystore or truststore, which the driver is validating.
    StoreChange(Call, alloc::boxed::Box<crate::edge::Request>),
}

/// All delayed requests of a node.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct DelayedTable {
    table: SortedMap<Ticket, Delayed>,
    /// How many of them there are of those that are told apart.
    counts: DelayedCounts,
}

impl DelayedCounts {
    /// The number that a request counts in.
    fn of(&mut self, delayed: &Delayed) -> &mut usize {
        match delayed {
            Delayed::Produce(_) => &mut self.produces,
            Delayed::Fetch(_) => &mut self.fetches,
            _ => &mut self.others,
        }
    }
}

impl DelayedTable {
    /// Parks a request. It is large: as a call of its own this would move it once more.
    #[inline]
    pub(crate) fn park(&mut self, ticket: Ticket, delayed: Delayed) {
        *self.counts.of(&delayed) += 1;
        let replaced = self.table.insert(ticket, delayed);
        assert!(replaced.is_none(), "{ticket:?} is already waiting");
    }

    /// Takes a request out, to finish it or to park it again.
    #[inline]
    pub(crate) fn take(&mut self, ticket: Ticket) -> Option<Delayed> {
        let taken = self.table.remove(&ticket);
        // Looked at where it is: moving it would cost a produce more than all other counting.
        if let Some(taken) = &taken {
            *self.counts.of(taken) -= 1;
        }
        taken
    }

    /// Looks at a parked request.
    pub(crate) fn find_mut(&mut self, ticket: Ticket) -> Option<&mut Delayed> {
        self.table.get_mut(&ticket)
    }

    /// How many are parked.
    pub(crate) fn counts(&self) -> DelayedCounts {
        self.counts
    }

    /// Everything that is parked.
    pub(crate) fn iter_mut(&mut self) -> impl Iterator<Item = (&Ticket, &mut Delayed)> {
        self.table.iter_mut()
    }

    /// Forgets what a connection waited for.
    pub(crate) fn closed(&mut self, id: ConnId) -> alloc::vec::Vec<(Ticket, Delayed)> {
        let first = Ticket { connection: id, sequence: 0 };
        let last = Ticket { connection: id, sequence: u64::MAX };
        let gone: alloc::vec::Vec<_> = self.table.range(first..=last).map(|(ticket, _)| *ticket).collect();
        gone.into_iter().filter_map(|ticket| Some((ticket, self.take(ticket)?))).collect()
    }
}
