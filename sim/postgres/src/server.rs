//! The server: its connections, its slot, and what other clients do to it.

use std::collections::{BTreeMap, VecDeque};
use std::fmt;
use std::sync::{Arc, Weak};

use bytes::Bytes;
use klamm_connect_api::{Call, Payload, Reply};
use klamm_connect_cdc::postgres::Lsn;
use klamm_connect_cdc::postgres::replication::ReplicationCall;
use klamm_connect_database::{SqlCall, SqlError};

use crate::log::{Log, Row, Write};
use crate::schema::{Schema, Table};

/// What a client other than the connector does.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Action {
    /// A statement in the transaction of a client, which it begins if necessary.
    Write(u8, Write),
    /// Commits the transaction of a client.
    Commit(u8),
    /// Rolls it back.
    RollBack(u8),
    /// Writes to the log without changing the table.
    Noise,
    /// Makes the slot's position durable.
    Checkpoint,
    /// Ends all connections and transactions. The slot returns to its last checkpoint.
    Crash,
    /// Ends a streaming connection the next time that it has sent only a part of a transaction.
    Interrupt,
    /// Ends the connection that holds the slot, and drops the slot.
    DropSlot,
    /// Creates the slot at the end of the log, unless it exists.
    CreateSlot,
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct Slot {
    pub(crate) confirmed: Lsn,
    durable: Lsn,
    /// The connection that has acquired it, which may have closed since.
    pub(crate) holder: Option<u64>,
}

/// The content of a session or a replication connection. The server notices when its last clone is dropped.
struct Handle {
    id: u64,
    _is_open: Arc<()>,
}

impl fmt::Debug for Handle {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "connection {}", self.id)
    }
}

/// The server's side of a connection.
#[derive(Debug, Default)]
pub(crate) struct Backend {
    client: Weak<()>,
    /// The rows that its transaction sees.
    pub(crate) snapshot: Option<Vec<Row>>,
    /// The table of its query, and the rest of the result.
    pub(crate) table: usize,
    pub(crate) result: VecDeque<Row>,
    /// While it streams: the transactions whose commit begins before this are in `unsent`, or are sent.
    pub(crate) position: Option<Lsn>,
    pub(crate) unsent: VecDeque<Bytes>,
    /// The last description that it has sent of each table.
    pub(crate) described: BTreeMap<usize, Table>,
}

/// A PostgreSQL server.
#[derive(Debug, Default)]
pub struct Server {
    host: String,
    pub(crate) log: Log,
    pub(crate) schema: Schema,
    pub(crate) slot: Option<Slot>,
    pub(crate) has_publication: bool,
    pub(crate) backends: BTreeMap<u64, Backend>,
    /// The highest position to which a client has advanced the slot.
    pub(crate) advanced_to: Lsn,
    pub(crate) interrupts: bool,
    first_slot: Option<Lsn>,
    /// Numbers the connections, and varies the sizes of replies.
    calls: u64,
}

impl Server {
    /// A server with an empty table.
    pub fn new(host: &str) -> Self {
        let mut server = Self { host: host.into(), ..Self::default() };
        server.log.append();
        server
    }

    /// The table and its history.
    pub fn log(&self) -> &Log {
        &self.log
    }

    #[doc(hidden)]
    pub fn schema(&self) -> &Schema {
        &self.schema
    }

    /// Replaces the definitions of the tables. No transaction may be open.
    #[doc(hidden)]
    pub fn define(&mut self, tables: Vec<Table>) {
        self.schema.0.push((self.log.append(), tables));
    }

    /// Whether a change of a table's definition would wait for a snapshot.
    #[doc(hidden)]
    pub fn is_in_snapshot(&self) -> bool {
        self.backends.values().any(|backend| backend.snapshot.is_some() && backend.position.is_none())
    }

    /// The slot's confirmed position, if it exists.
    pub fn confirmed(&self) -> Option<Lsn> {
        self.slot.map(|slot| slot.confirmed)
    }

    /// The highest position to which a client has advanced the slot, or 0.
    pub fn advanced_to(&self) -> Lsn {
        self.advanced_to
    }

    /// Where the slot was first created.
    pub fn first_slot(&self) -> Option<Lsn> {
        self.first_slot
    }

    /// Performs an action.
    pub fn act(&mut self, action: &Action) {
        match action {
            Action::Write(client, write) => self.log.write(*client, write),
            Action::Commit(client) => self.log.commit(*client),
            Action::RollBack(client) => self.log.roll_back(Some(*client)),
            Action::Noise => _ = self.log.append(),
            Action::Checkpoint => self.slot.iter_mut().for_each(|slot| slot.durable = slot.confirmed),
            Action::Crash => {
                self.backends.clear();
                self.log.roll_back(None);
                self.slot.iter_mut().for_each(|slot| slot.confirmed = slot.durable);
            }
            Action::Interrupt => self.interrupts = true,
            Action::DropSlot => drop(self.slot.take().and_then(|slot| self.backends.remove(&slot.holder?))),
            Action::CreateSlot => drop(self.create_slot()),
        }
    }

    /// Executes a call. Returns `None` for one to another server.
    pub fn execute(&mut self, call: &Call) -> Option<Reply> {
        self.backends.retain(|_, backend| backend.client.strong_count() > 0);
        self.calls += 1;
        let result = match call.get::<SqlCall>() {
            Some(SqlCall::Connect(target)) if target.host != self.host => return None,
            Some(call) => self.execute_sql(call)?,
            None => self.execute_replication(call.get::<ReplicationCall>()?),
        };
        Some(result.unwrap_or_else(Reply::new))
    }

    pub(crate) fn create_slot(&mut self) -> Result<Lsn, SqlError> {
        if self.slot.is_some() {
            return Err(SqlError::postgres("42710", "the replication slot already exists"));
        }
        self.log.append();
        let point = self.log.end;
        self.slot = Some(Slot { confirmed: point, durable: point, holder: None });
        self.first_slot.get_or_insert(point);
        Ok(point)
    }

    pub(crate) fn holder(&self) -> Option<u64> {
        self.slot?.holder.filter(|id| self.backends.contains_key(id))
    }

    pub(crate) fn connect(&mut self) -> Payload {
        let is_open = Arc::new(());
        self.backends.insert(self.calls, Backend { client: Arc::downgrade(&is_open), ..Backend::default() });
        Payload::new(Handle { id: self.calls, _is_open: is_open })
    }

    pub(crate) fn backend(&mut self, id: u64) -> Result<&mut Backend, SqlError> {
        self.backends.get_mut(&id).ok_or_else(|| SqlError::postgres("57P01", "the connection was terminated"))
    }

    /// From 1 to `most`.
    pub(crate) fn some(&self, most: u64) -> usize {
        1 + ((self.calls.wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 32) % most) as usize
    }
}

/// `None` for a connection to another server.
pub(crate) fn id_of(handle: &Payload) -> Option<u64> {
    handle.get::<Handle>().map(|handle| handle.id)
}
