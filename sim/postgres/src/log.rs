//! The table, its transactions and its write-ahead log.

use std::collections::BTreeMap;

use klamm_connect_cdc::postgres::Lsn;

/// The size of every record of the log.
const RECORD_BYTES: u64 = 8;

/// The columns `id` and `value`.
pub type Row = (i32, i32);

/// A statement. It leaves out rows that another open transaction has locked, and keys that exist already.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Write {
    /// Inserts rows with one record of the log, as `COPY` does.
    Insert(Vec<Row>),
    /// Replaces the row with an id, possibly by one with another id.
    Update(i32, Row),
    /// Deletes the row with an id.
    Delete(i32),
}

/// The change of one row.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Change {
    /// The position of its record.
    pub lsn: Lsn,
    /// The id of the row before.
    pub old: Option<i32>,
    /// The row after.
    pub new: Option<Row>,
}

/// A committed transaction.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Transaction {
    /// Its id.
    pub xid: u32,
    /// Its changes, of which there is at least one.
    pub changes: Vec<Change>,
    /// Where its commit record begins.
    pub commit: Lsn,
    /// Where that ends.
    pub end: Lsn,
}

/// The durable state of the database.
#[derive(Clone, Debug, Default)]
pub struct Log {
    /// The committed rows: their values by id.
    pub rows: BTreeMap<i32, i32>,
    /// In the order of their commits.
    pub transactions: Vec<Transaction>,
    /// The end of the log.
    pub end: Lsn,
    /// By client.
    pub(crate) open: BTreeMap<u8, Transaction>,
    last_xid: u32,
}

impl Log {
    /// Appends a record, and returns its position.
    pub(crate) fn append(&mut self) -> Lsn {
        self.end.0 = self.end.0.max(RECORD_BYTES) + RECORD_BYTES;
        Lsn(self.end.0 - RECORD_BYTES)
    }

    pub(crate) fn write(&mut self, client: u8, write: &Write) {
        let lsn = self.append();
        let wanted: Vec<Change> = match write {
            Write::Insert(rows) => {
                rows.iter().map(|row| Change { lsn, old: None, new: Some(*row) }).collect()
            }
            Write::Update(id, row) => vec![Change { lsn, old: Some(*id), new: Some(*row) }],
            Write::Delete(id) => vec![Change { lsn, old: Some(*id), new: None }],
        };
        for change in wanted {
            if self.allows(client, change) {
                self.last_xid += 1;
                let first = Transaction { xid: self.last_xid, ..Transaction::default() };
                self.open.entry(client).or_insert(first).changes.push(change);
            }
        }
    }

    fn allows(&self, client: u8, change: Change) -> bool {
        let mut others =
            self.open.iter().filter(|(owner, _)| **owner != client).flat_map(|(_, it)| &it.changes);
        let mut visible = self.rows.clone();
        self.open.get(&client).into_iter().for_each(|own| apply(&mut visible, &own.changes));
        let is_taken = |(id, _): Row| change.old != Some(id) && visible.contains_key(&id);
        change.old.is_none_or(|id| visible.contains_key(&id))
            && !change.new.is_some_and(is_taken)
            && !others.any(|other| other.ids().any(|locked| change.ids().any(|id| id == locked)))
    }

    pub(crate) fn commit(&mut self, client: u8) {
        let Some(transaction) = self.open.remove(&client) else { return };
        apply(&mut self.rows, &transaction.changes);
        let commit = self.append();
        self.transactions.push(Transaction { commit, end: self.end, ..transaction });
    }

    /// Of one client, or of all.
    pub(crate) fn roll_back(&mut self, client: Option<u8>) {
        self.open.retain(|owner, _| client.is_some_and(|client| client != *owner));
        self.append();
    }
}

impl Change {
    pub(crate) fn ids(&self) -> impl Iterator<Item = i32> {
        self.old.into_iter().chain(self.new.map(|(id, _)| id))
    }
}

fn apply(rows: &mut BTreeMap<i32, i32>, changes: &[Change]) {
    for change in changes {
        change.old.and_then(|id| rows.remove(&id));
        rows.extend(change.new);
    }
}
