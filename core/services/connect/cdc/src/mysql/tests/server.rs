//! A scripted server with the table `d.t`, whose columns are integers. Its columns `id` and `v` always exist.

use std::collections::{BTreeMap, VecDeque};

use klamm_connect_api::{Call, Payload, Reply};
use klamm_connect_database::{Rows, Session, SqlCall};
use klamm_service::Rng;
use mysql_common::binlog::consts::EventType::{self, *};

use crate::mysql::calls::{Binlog, BinlogCall, BinlogEvent, BinlogEvents, BinlogStart};

const UUID: &str = "07070707-0707-0707-0707-070707070707";

/// The values of a row by column.
pub(super) type Row = BTreeMap<String, i32>;

/// The operation, the row and the binlog position of a change.
pub(super) type Logged = (&'static str, Row, u32);

#[derive(Default)]
pub(super) struct Server {
    pub(super) has_gtids: bool,
    pub(super) is_locked: bool,
    pub(super) rows: BTreeMap<i32, Row>,
    pub(super) changes: Vec<Logged>,
    /// The number of changes before the last snapshot.
    pub(super) changes_before_snapshot: usize,
    columns: Vec<String>,
    /// Each event with its file and the number of its transaction. Positions continue across files.
    log: Vec<(u32, u64, BinlogEvent)>,
    file: u32,
    first_file: u32,
    purged: u64,
    transactions: u64,
    /// The rows of the snapshot, and of its query that are not sent yet.
    view: Vec<Row>,
    unsent: VecDeque<Row>,
    /// What the replication connection sends first, and its position in the log.
    cursor: (Option<BinlogEvent>, usize),
}

impl Server {
    pub(super) fn new(has_gtids: bool) -> Self {
        let mut server =
            Self { has_gtids, columns: ["id", "v", "a"].map(String::from).into(), ..Self::default() };
        server.define("CREATE DATABASE other");
        server
    }

    pub(super) fn write(&mut self, rng: &mut Rng) {
        match rng.below(10) {
            _ if self.is_locked => {}
            0 => self.rotate(),
            1 | 2 => self.alter(rng),
            _ => self.transact(rng),
        }
    }

    pub(super) fn purge(&mut self) {
        self.rotate();
        (self.first_file, self.purged) = (self.file, self.transactions);
    }

    /// Returns `None` for a read that has to wait.
    pub(super) fn answer(&mut self, call: &Call, rng: &mut Rng) -> Option<Reply> {
        Some(match (call.get::<SqlCall>(), call.get::<BinlogCall>()) {
            (Some(SqlCall::Connect(_)), _) => {
                Reply::new(Session { handle: Payload::new(()), version: "8.4.0".into() })
            }
            (Some(SqlCall::Execute(_, all)), _) => {
                Reply::new(all.iter().map(|it| self.execute(&it.sql)).collect::<Vec<_>>())
            }
            (Some(SqlCall::Query { .. }), _) => {
                self.unsent = self.view.clone().into();
                Reply::new(self.fetch())
            }
            (Some(_), _) => Reply::new(self.fetch()),
            (_, Some(BinlogCall::Open(_, _, start))) => {
                self.open(start);
                Reply::new(Binlog(Payload::new(())))
            }
            _ => {
                let next =
                    self.log[self.cursor.1..].iter().take(1 + rng.below(4) as usize).map(|it| it.2.clone());
                let next: Vec<_> = next.collect();
                self.cursor.1 += next.len();
                let events: BinlogEvents = self.cursor.0.take().into_iter().chain(next).collect();
                return (!events.is_empty()).then(|| Reply::new(events));
            }
        })
    }

    fn open(&mut self, start: &BinlogStart) {
        let index = self.log.partition_point(|(_, transaction, event)| match start {
            BinlogStart::Position(_, position) => u64::from(event.end) <= *position,
            BinlogStart::After(gtids) => gtids.iter().any(|(_, _, ranges)| ranges[0].contains(transaction)),
        });
        let file = self.log.get(index).map_or(self.file, |it| it.0);
        let body = [&u64::from(self.position(index)).to_le_bytes(), name(file).as_bytes()].concat().into();
        self.cursor = (Some(BinlogEvent { kind: ROTATE_EVENT as u8, body, ..BinlogEvent::default() }), index);
    }

    fn execute(&mut self, sql: &str) -> Rows {
        let gtids =
            |last| if self.has_gtids && last > 0 { format!("{UUID}:1-{last}") } else { String::new() };
        let (executed, end) = (gtids(self.transactions), self.position(self.log.len()).to_string());
        let has = |part| sql.contains(part);
        if has("VARIABLES") {
            return table([["log_bin", "ON"], ["gtid_mode", if self.has_gtids { "ON" } else { "OFF" }]]);
        } else if has("gtid_purged") {
            return table([[&executed, &gtids(self.purged), "u@%"]]);
        } else if has("BINARY LOGS") {
            return table((self.first_file..=self.file).map(|file| [name(file), end.clone()]));
        } else if has("LOG STATUS") {
            return table([[&name(self.file), &end, "", "", &executed]]);
        } else if has("information_schema.tables") {
            return table([["d", "t"]]);
        } else if has("SHOW CREATE") {
            return table([[
                "t",
                &format!("CREATE TABLE t ({} INT, PRIMARY KEY (id))", self.columns.join(" INT, ")),
            ]]);
        } else if has("CONSISTENT") {
            (self.view, self.changes_before_snapshot) =
                (self.rows.values().cloned().collect(), self.changes.len());
        } else if has("LOCK") {
            self.is_locked = has("FLUSH");
        }
        Rows::default()
    }

    fn fetch(&mut self) -> Rows {
        let Some(row) = self.unsent.pop_front() else { return Rows::of::<&str>(&["id"], []) };
        let names: Vec<_> = row.keys().map(String::as_str).collect();
        let mut rows = Rows::of(&names, [row.values().map(|value| Some(value.to_string())).collect()]);
        rows.has_more = true;
        rows
    }

    fn rotate(&mut self) {
        let next = name(self.file + 1);
        let start = u64::from(self.position(self.log.len())) + 19 + 8 + next.len() as u64;
        self.push(ROTATE_EVENT, [&start.to_le_bytes(), next.as_bytes()].concat());
        self.file += 1;
    }

    /// The last two change nothing that a table map event shows.
    fn alter(&mut self, rng: &mut Rng) {
        let (new, at) = (format!("c{}", self.transactions), rng.below(self.columns.len() as u64) as usize);
        let old = self.columns[at].clone();
        let clause = match rng.below(4) {
            0 => {
                self.columns.insert(at + 1, new.clone());
                self.rows.values_mut().for_each(|row| _ = row.insert(new.clone(), 0));
                format!("ADD {new} INT AFTER {old}")
            }
            1 if old.starts_with('c') => {
                self.columns.remove(at);
                self.rows.values_mut().for_each(|row| _ = row.remove(&old));
                format!("DROP {old}")
            }
            2 if old.starts_with('c') => {
                self.columns[at].clone_from(&new);
                self.rows
                    .values_mut()
                    .for_each(|row| _ = row.remove(&old).map(|it| row.insert(new.clone(), it)));
                format!("RENAME COLUMN {old} TO {new}")
            }
            _ => {
                self.columns[..=at].rotate_right(1);
                format!("MODIFY {old} INT FIRST")
            }
        };
        self.define(&format!("ALTER TABLE t {clause}"));
    }

    fn define(&mut self, sql: &str) {
        self.transactions += 1;
        let kind = if self.has_gtids { GTID_EVENT } else { ANONYMOUS_GTID_EVENT };
        self.push(
            kind,
            [&[0][..], &[7; 16], &(self.transactions * u64::from(self.has_gtids)).to_le_bytes()].concat(),
        );
        self.push(
            QUERY_EVENT,
            [&[0, 0, 0, 0, 0, 0, 0, 0, 1, 0, 0, 0, 0][..], b"d\0", sql.as_bytes()].concat(),
        );
    }

    fn transact(&mut self, rng: &mut Rng) {
        self.define("BEGIN");
        let width = self.columns.len();
        let (head, bitmap) = ([9, 0, 0, 0, 0, 0, 0, 0], |byte| vec![byte; width.div_ceil(8)]);
        for _ in 0..=rng.below(3) {
            let map =
                [&head[..], b"\x01d\0\x01t\0", &[width as u8], &vec![3; width], &[0], &bitmap(0)].concat();
            self.push(TABLE_MAP_EVENT, map);
            let id = rng.below(6) as i32;
            let mut new: Row =
                self.columns.iter().map(|name| (name.clone(), rng.below(1 << 30) as i32)).collect();
            new.insert("id".into(), id);
            let (kind, operation, images) = match self.rows.insert(id, new.clone()) {
                None => (WRITE_ROWS_EVENT, "c", vec![new]),
                Some(old) if rng.below(2) == 0 => (UPDATE_ROWS_EVENT, "u", vec![old, new]),
                Some(old) => (DELETE_ROWS_EVENT, "d", self.rows.remove(&id).map(|_| vec![old]).unwrap()),
            };
            let mut body = [&head[..], &[2, 0, width as u8], &bitmap(255).repeat(images.len())].concat();
            for image in &images {
                body.extend(
                    bitmap(0)
                        .into_iter()
                        .chain(self.columns.iter().flat_map(|name| image[name].to_le_bytes())),
                );
            }
            self.changes.push((operation, images[images.len() - 1].clone(), self.position(self.log.len())));
            self.push(kind, body);
        }
        self.push(XID_EVENT, vec![0; 8]);
    }

    fn position(&self, index: usize) -> u32 {
        index.checked_sub(1).map_or(4, |last| self.log[last].2.end)
    }

    fn push(&mut self, kind: EventType, body: Vec<u8>) {
        let (kind, size) = (kind as u8, 19 + body.len() as u32);
        let (end, body) = (self.position(self.log.len()) + size, body.into());
        self.log.push((
            self.file,
            self.transactions,
            BinlogEvent { kind, server_id: 1, size, end, body, ..BinlogEvent::default() },
        ));
    }
}

fn name(file: u32) -> String {
    format!("binlog.{file:06}")
}

fn table<T: AsRef<str>, const N: usize>(rows: impl IntoIterator<Item = [T; N]>) -> Rows {
    Rows::of(&[""; N], rows.into_iter().map(|row| row.map(Some).into()))
}
