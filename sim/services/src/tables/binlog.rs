//! MySQL's binlog: the events of transactions and of definitions, in several files.

use std::collections::BTreeMap;

use klamm_connect_cdc::mysql::calls::{BinlogEvent, BinlogStart};
use klamm_connect_cdc::postgres::Lsn;
use klamm_sim_postgres::schema::{Schema, Table};
use klamm_sim_postgres::{Row, Transaction};

pub(super) const DATABASE: &str = "public";
const SERVER_UUID: &str = "07070707-0707-0707-0707-070707070707";

const QUERY: u8 = 2;
const ROTATE: u8 = 4;
const XID: u8 = 16;
const TABLE_MAP: u8 = 19;
const HEARTBEAT: u8 = 27;
const WRITE_ROWS: u8 = 30;
const UPDATE_ROWS: u8 = 31;
const DELETE_ROWS: u8 = 32;
const GTID: u8 = 33;
const ANONYMOUS_GTID: u8 = 34;
const INT: u8 = 3;
const HEADER_BYTES: u32 = 19;
const FIRST_POSITION: u32 = 4;

/// The name of a file, and a position in it.
pub(super) type Place = (String, u64);

#[derive(Debug)]
struct Entry {
    start: Place,
    transaction: u64,
    event: BinlogEvent,
}

#[derive(Debug)]
pub(super) struct Binlog {
    pub(super) has_gtids: bool,
    entries: Vec<Entry>,
    /// The size of each file.
    sizes: Vec<u32>,
    transactions: u64,
    /// The committed values, because an event has the whole old row.
    values: BTreeMap<i32, i32>,
    /// The position in the tables' own log of each row event, and of each snapshot.
    pub(super) positions: BTreeMap<Place, Lsn>,
}

impl Binlog {
    pub(super) fn new(has_gtids: bool) -> Self {
        let (entries, values, positions) = Default::default();
        Self { has_gtids, entries, sizes: vec![FIRST_POSITION], transactions: 0, values, positions }
    }

    pub(super) fn files(&self) -> impl DoubleEndedIterator<Item = Place> {
        self.sizes.iter().enumerate().map(|(index, size)| (file_name(index), u64::from(*size)))
    }

    pub(super) fn end(&self) -> Place {
        self.files().next_back().expect("there is always a file")
    }

    pub(super) fn executed_gtids(&self) -> String {
        if self.has_gtids { format!("{SERVER_UUID}:1-{}", self.transactions) } else { String::new() }
    }

    /// The first event of a new connection, and the index of the next one.
    pub(super) fn open(&self, start: &BinlogStart) -> (BinlogEvent, usize) {
        let index = self.entries.partition_point(|entry| match start {
            BinlogStart::Position(file, position) => (&*entry.start.0, entry.start.1) < (&**file, *position),
            BinlogStart::After(gtids) => gtids
                .iter()
                .any(|(_, _, ranges)| ranges.iter().any(|range| range.contains(&entry.transaction))),
        });

        let place = self.entries.get(index).map_or_else(|| self.end(), |entry| entry.start.clone());
        if let BinlogStart::Position(file, position) = start {
            assert_eq!((&**file, *position), (&*place.0, place.1), "a replica starts at an event");
        }
        (BinlogEvent { kind: ROTATE, body: rotation(&place).into(), ..BinlogEvent::default() }, index)
    }

    /// The event at a cursor, which it advances, or else a heartbeat.
    pub(super) fn read(&self, cursor: &mut usize) -> BinlogEvent {
        let entry = self.entries.get(*cursor).inspect(|_| *cursor += 1);
        entry.map_or(BinlogEvent { kind: HEARTBEAT, ..BinlogEvent::default() }, |entry| entry.event.clone())
    }

    pub(super) fn rotate(&mut self) {
        self.push(ROTATE, rotation(&(file_name(self.sizes.len()), FIRST_POSITION.into())));
        self.sizes.push(FIRST_POSITION);
    }

    /// Begins a transaction with this statement. A definition also ends it.
    pub(super) fn statement(&mut self, sql: &str) {
        self.transactions += 1;
        let (kind, number) = if self.has_gtids { (GTID, self.transactions) } else { (ANONYMOUS_GTID, 0) };
        self.push(kind, [&[0][..], &[7; 16], &number.to_le_bytes()].concat());

        // The thread, the duration, the length of the database's name, the error code, and no status variables.
        let head = [&[0; 8][..], &[DATABASE.len() as u8], &[0; 4]].concat();
        self.push(QUERY, [&head, DATABASE.as_bytes(), b"\0", sql.as_bytes()].concat());
    }

    pub(super) fn transaction(&mut self, transaction: &Transaction, schema: &Schema) {
        self.statement("BEGIN");
        for changes in transaction.changes.chunk_by(|first, second| first.lsn == second.lsn) {
            let (kind, id, images) = match (changes[0].old, changes[0].new) {
                (Some(id), Some(_)) => (UPDATE_ROWS, id, 2),
                (Some(id), None) => (DELETE_ROWS, id, 1),
                (None, new) => (WRITE_ROWS, new.expect("a change has a row").0, 1),
            };
            let (index, table) = (schema.index(id), &schema.current()[schema.index(id)]);
            // The table's number in six bytes, and no flags.
            let (head, width) = ((index as u64 + 1).to_le_bytes(), table.columns.len() + 2);
            self.push(TABLE_MAP, [&head[..], &table_map(table)].concat());

            let mut body =
                [&head[..], &[2, 0, width as u8], &vec![0xff; images * width.div_ceil(8)]].concat();
            for change in changes {
                let old = change.old.and_then(|id| self.values.remove_entry(&id));
                body.extend(old.into_iter().chain(change.new).flat_map(|row| image(table, row)));
                self.values.extend(change.new);
            }
            self.positions.insert(self.end(), changes[0].lsn);
            self.push(kind, body);
        }
        self.push(XID, vec![0; 8]);
    }

    /// The time of an event, in seconds, is its position, so that the checker knows it.
    fn push(&mut self, kind: u8, body: Vec<u8>) {
        let (start, size) = (self.end(), HEADER_BYTES + body.len() as u32);
        let end = self.sizes.last_mut().expect("there is always a file");
        *end += size;

        let event = BinlogEvent {
            kind,
            timestamp: start.1 as u32,
            server_id: 1,
            size,
            end: *end,
            body: body.into(),
            ..BinlogEvent::default()
        };
        self.entries.push(Entry { start, transaction: self.transactions, event });
    }
}

fn file_name(index: usize) -> String {
    format!("binlog.{:06}", index + 1)
}

fn rotation((file, position): &Place) -> Vec<u8> {
    [&position.to_le_bytes(), file.as_bytes()].concat()
}

fn bytes(hexadecimal: &str) -> impl Iterator<Item = u8> {
    (0..hexadecimal.len())
        .step_by(2)
        .map(|at| u8::from_str_radix(&hexadecimal[at..at + 2], 16).expect("two digits"))
}

fn table_map(table: &Table) -> Vec<u8> {
    let sized = |content: &[u8]| [&[content.len() as u8], content].concat();
    let codes: Vec<u8> =
        [INT, INT].into_iter().chain(table.columns.iter().map(|column| column.kind.code as u8)).collect();
    let metadata: Vec<u8> = table.columns.iter().flat_map(|column| bytes(column.kind.details)).collect();

    let mut nullable = vec![0xff; codes.len().div_ceil(8)];
    nullable[0] &= !1;
    [
        sized(DATABASE.as_bytes()),
        vec![0],
        sized(table.name.as_bytes()),
        vec![0],
        sized(&codes),
        sized(&metadata),
        nullable,
    ]
    .concat()
}

/// The bitmap of the null cells, and the other cells.
fn image(table: &Table, (id, value): Row) -> Vec<u8> {
    let mut image = vec![0; (table.columns.len() + 2).div_ceil(8)];
    image.extend([id, value].into_iter().flat_map(i32::to_le_bytes));
    for (index, column) in (2..).zip(&table.columns) {
        match column.cell(value) {
            Some(sample) => image.extend(bytes(sample.binary)),
            None => image[index / 8] |= 1 << (index % 8),
        }
    }
    image
}
