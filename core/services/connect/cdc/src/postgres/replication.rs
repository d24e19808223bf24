//! The calls on a replication connection. Read their replies with [`outcome`](klamm_connect_database::outcome).

use std::sync::Arc;

use bytes::Bytes;
use klamm_connect_api::{Call, Payload};
use klamm_connect_database::Target;
use klamm_wire::Str;

use super::Lsn;

/// A connection with `replication=database`, which closes when its last clone is dropped. It has the settings of a
/// [`Session`](klamm_connect_database::Session), and `IntervalStyle=postgres`.
#[derive(Clone, Debug)]
pub struct Connection(pub Payload);

/// A call on a replication connection.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub enum ReplicationCall {
    /// Replies with a [`Connection`].
    Connect(Box<Target>),
    /// Creates a logical slot for `pgoutput`, and replies with a [`CreatedSlot`]. It waits for running transactions to end.
    CreateSlot {
        /// The connection.
        connection: Connection,
        /// The name of the slot, which consists of lower-case letters, digits and `_`.
        slot: Str,
        /// Whether standbys get a copy of the slot, from PostgreSQL 17.
        has_failover: bool,
    },
    /// Acquires a slot and starts streaming. Replies with `()`.
    Start {
        /// The connection.
        connection: Connection,
        /// The name of the slot.
        slot: Str,
        /// The name of the publication.
        publication: Str,
        /// Transactions whose commit record begins before this, or before the slot's confirmed position, are not sent.
        from: Lsn,
        /// Whether to send logical decoding messages, from PostgreSQL 14.
        has_messages: bool,
    },
    /// Waits for messages, and replies with a [`Batch`] of bounded size. It may run together with `Report`.
    Read(Connection),
    /// Sends a status update. The reply `()` does not mean that the server has received it.
    Report(Connection, Status),
    /// As `Report`, and then ends the connection and waits briefly for the server to release the slot.
    Close(Connection, Status),
}

impl From<ReplicationCall> for Call {
    fn from(call: ReplicationCall) -> Self {
        Self::new(call)
    }
}

/// A new slot.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CreatedSlot {
    /// Where its changes begin.
    pub consistent_point: Lsn,
    /// The name of a snapshot of exactly the earlier transactions. It can be imported until the connection is used again or closed.
    pub snapshot: Str,
}

/// The contents of consecutive `CopyData` messages.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Batch(pub Arc<[Bytes]>);

/// A standby status update.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Status {
    /// The end of what has been received.
    pub received: Lsn,
    /// The slot's new confirmed position, or 0 to leave it unchanged.
    pub confirmed: Lsn,
}
