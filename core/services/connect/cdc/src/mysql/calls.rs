//! The calls that read a binlog.

use std::sync::Arc;

use bytes::Bytes;
use klamm_connect_api::{Call, Payload};
use klamm_connect_database::Target;
use klamm_wire::Str;

use super::gtid::GtidSet;

/// A call on a replication connection. A failure is a reply with a `SqlError`, as for a SQL session.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub enum BinlogCall {
    /// Connects as the replica with this server id, and replies with a [`Binlog`].
    Open(Box<Target>, u32, BinlogStart),
    /// The same for MariaDB. A GTID position such as `0-1-57` takes the place of the start.
    #[doc(hidden)]
    OpenMariaDb(Box<Target>, u32, BinlogStart, Option<String>),
    /// Waits for the next events, and replies with [`BinlogEvents`] of a bounded size. An idle server sends heartbeat events.
    Read(Binlog),
}

impl From<BinlogCall> for Call {
    fn from(call: BinlogCall) -> Self {
        Self::new(call)
    }
}

/// Where the server starts to send.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum BinlogStart {
    /// At a position in a file.
    Position(Str, u64),
    /// At the first transaction that is not in the set.
    After(GtidSet),
}

/// A replication connection, which closes when its last clone is dropped.
#[derive(Clone, Debug)]
pub struct Binlog(pub Payload);

/// At least one event, in order. The events of a compressed transaction follow its payload event.
pub type BinlogEvents = Arc<[BinlogEvent]>;

/// One event, whose checksum is verified.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct BinlogEvent {
    /// The type code.
    pub kind: u8,
    /// The flags of the header.
    pub flags: u16,
    /// Seconds since the epoch.
    pub timestamp: u32,
    /// The server on which it has originated.
    pub server_id: u32,
    /// Its size in the file.
    pub size: u32,
    /// The low 32 bits of the position after it, or 0 if it has no position of its own.
    pub end: u32,
    /// Its content, without header and checksum.
    pub body: Bytes,
}
