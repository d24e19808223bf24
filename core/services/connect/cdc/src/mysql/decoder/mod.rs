//! Binlog events become change events, and advance the offset and the catalog.

pub(super) mod chunks;
mod definitions;

use std::collections::BTreeMap;
use std::sync::Arc;

use klamm_connect_api::{Cx, Error};
use klamm_service::Event;
use mysql_common::binlog::consts::EventType;
use mysql_common::binlog::events::{AnonymousGtidEvent, GtidEvent, QueryEvent, RotateEvent, TableMapEvent};

use super::calls::BinlogEvent;
use super::captured::{Captured, Mapped};
use super::catalog::Catalog;
use super::events::{self, Operation, RowsEvent, content, malformed};
use super::gtid::Origin;
use super::mariadb::{self, GtidPosition};
use super::offset::{Offset, file_order};
use super::output::{Output, Provenance};
use super::schema_changes::SchemaChanges;
use crate::debezium::{Change, TableId};

/// The flag of an event that a replica may skip if it does not know its type.
const IGNORABLE: u16 = 0x80;
const HEARTBEAT_V2: u8 = 41;
/// Table map events that are remembered between transactions.
const MAPS_MAX: usize = 4_096;

/// After an error, the offset and the catalog are those before the event.
#[derive(Clone, Debug)]
pub(super) struct Decoder {
    pub(super) offset: Offset,
    catalog: Catalog,
    schema_changes: Option<SchemaChanges>,
    tables: BTreeMap<TableId, Arc<Captured>>,
    /// By table number: the last table map event, and its table unless that is skipped.
    maps: BTreeMap<u64, (Vec<u8>, Option<Mapped>)>,
    /// That of the current event.
    from: Provenance,
    /// The position after the current event.
    end: u64,
    transaction: Option<Transaction>,
    /// The file and position of MariaDB's last GTID event on this connection.
    last_begin: Option<(klamm_wire::Str, u64)>,
}

/// From its GTID event to its commit. A DDL statement is one without `BEGIN`.
#[derive(Clone, Debug)]
struct Transaction {
    start: u64,
    gtid: Option<(Origin, u64)>,
    commit_micros: Option<i64>,
    /// The number of events before the current one, from `BEGIN`.
    events: Option<u64>,
}

impl Decoder {
    pub(super) fn new(out: &Output, offset: Offset, catalog: Catalog) -> Self {
        Self {
            from: Provenance { file: offset.file.clone(), ..Provenance::default() },
            offset,
            catalog,
            schema_changes: SchemaChanges::new(out),
            tables: BTreeMap::new(),
            maps: BTreeMap::new(),
            end: 0,
            transaction: None,
            last_begin: None,
        }
    }

    /// Prepares for a new connection, which sends an open transaction again.
    pub(super) fn rewind(&mut self, out: &mut Output) {
        out.emitter.abandon();
        (self.end, self.last_begin) = (0, None);
        self.maps.clear();
        (self.transaction, self.from) =
            (None, Provenance { file: self.offset.file.clone(), ..Provenance::default() });
    }

    pub(super) fn on_event(
        &mut self,
        cx: &mut Cx<'_>,
        out: &mut Output,
        event: &BinlogEvent,
    ) -> Result<(), Error> {
        if event.kind == EventType::HEARTBEAT_EVENT as u8 || event.kind == HEARTBEAT_V2 {
            return Ok(());
        }
        if event.end != 0 {
            (self.from.position, self.end) = (event.end.wrapping_sub(event.size).into(), event.end.into());
        }
        let commit_micros = self.transaction.as_ref().and_then(|transaction| transaction.commit_micros);
        self.from.micros = commit_micros.unwrap_or(i64::from(event.timestamp) * 1_000_000);
        self.from.server_id = event.server_id;
        let (kept, was_delivered) = (out.records.len(), self.is_delivered());
        let result = self.dispatch(cx, out, event);
        if result.is_err() || was_delivered || self.is_delivered() {
            out.records.truncate(kept);
        }
        result.map_err(|mut error| {
            error.message =
                format!("{} (binlog {} at {})", error.message, self.from.file, self.from.position);
            error
        })?;
        self.count();
        Ok(())
    }

    /// Whether the current event was delivered before the connection or the task was restarted.
    fn is_delivered(&self) -> bool {
        self.counted_events().is_some_and(|events| events < self.offset.events)
    }

    fn counted_events(&self) -> Option<u64> {
        self.transaction.as_ref()?.events
    }

    fn count(&mut self) {
        let Some(Transaction { events: Some(events), .. }) = &mut self.transaction else { return };
        *events += 1;
        if *events > self.offset.events {
            (self.offset.events, self.offset.rows) = (*events, 0);
            self.stamp();
        }
    }

    fn stamp(&mut self) {
        (self.offset.seconds, self.offset.server_id) = (self.from.micros / 1_000_000, self.from.server_id);
    }

    fn dispatch(&mut self, cx: &mut Cx<'_>, out: &mut Output, event: &BinlogEvent) -> Result<(), Error> {
        use EventType::*;
        let kind = EventType::try_from(event.kind).unwrap_or(UNKNOWN_EVENT);
        if let Some(rows) = RowsEvent::parse(kind, &event.body)? {
            return self.on_rows(cx, out, &rows);
        }
        match kind {
            _ if event.kind == mariadb::GTID_EVENT => self.on_mariadb_gtid(out, event)?,
            _ if mariadb::OTHER_EVENTS.contains(&event.kind) => {}
            _ if mariadb::COMPRESSED_EVENTS.contains(&event.kind) => {
                return Err(Error::new(
                    "The binlog has a compressed event. The server needs log_bin_compress=OFF",
                ));
            }
            GTID_EVENT | GTID_TAGGED_LOG_EVENT => self.on_gtid(&content(event, "GTID")?, true)?,
            ANONYMOUS_GTID_EVENT => {
                let anonymous: AnonymousGtidEvent = content(event, "GTID")?;
                self.on_gtid(&anonymous.0, false)?;
            }
            QUERY_EVENT => self.on_query(cx, out, &content(event, "query")?)?,
            TABLE_MAP_EVENT => self.on_table_map(cx, out, event)?,
            XID_EVENT | XA_PREPARE_LOG_EVENT => self.commit(out),
            ROTATE_EVENT => self.on_rotate(&content(event, "rotate")?),
            ROWS_QUERY_EVENT if out.setup.options.settings.boolean("include.query") => {
                self.from.query = event.body.get(1..).map(|text| String::from_utf8_lossy(text).into());
            }
            EXECUTE_LOAD_QUERY_EVENT => {
                inconsistent(cx, out, "The binlog has LOAD DATA as a statement instead of rows")?
            }
            INCIDENT_EVENT => {
                inconsistent(cx, out, "The server reports an incident: the binlog lacks changes")?
            }
            UNKNOWN_EVENT if event.flags & IGNORABLE == 0 => {
                return Err(Error::new(format!(
                    "The binlog has an event of the unknown type {}",
                    event.kind
                )));
            }
            _ => {}
        }
        Ok(())
    }

    /// With GTIDs, the server also names earlier files, whose transactions it skips.
    fn on_rotate(&mut self, event: &RotateEvent<'_>) {
        (self.from.file, self.end) = (event.name().into(), event.position());
        if file_order(&self.from.file) > file_order(&self.offset.file) {
            self.offset.move_to(&self.from.file, event.position());
        }
    }

    fn on_gtid(&mut self, event: &GtidEvent, has_gtid: bool) -> Result<(), Error> {
        if self.transaction.is_some() {
            return Err(Error::new("The binlog has an incomplete transaction"));
        }
        let tag = event.tag().map_or_else(String::new, |tag| tag.to_string());
        let gtid = has_gtid.then(|| (Origin { uuid: u128::from_be_bytes(event.sid()), tag }, event.gno()));
        self.from.gtid = gtid.as_ref().map(|(origin, number)| format!("{origin}:{number}").into());
        let commit_micros =
            Some(event.original_commit_timestamp().cast_signed()).filter(|micros| *micros > 0);
        self.transaction = Some(Transaction { start: self.from.position, gtid, commit_micros, events: None });
        Ok(())
    }

    /// MariaDB writes no `BEGIN`.
    fn on_mariadb_gtid(&mut self, out: &mut Output, event: &BinlogEvent) -> Result<(), Error> {
        if self.transaction.is_some() {
            return Err(Error::new("The binlog has an incomplete transaction"));
        }
        let (gtid, begins) =
            GtidPosition::of_event(event.server_id, &event.body).ok_or_else(|| malformed("GTID"))?;

        self.from.gtid = Some(gtid.to_string().into());
        self.last_begin = Some((self.from.file.clone(), self.from.position));
        if begins {
            self.begin(out, None);
        }
        Ok(())
    }

    fn on_query(&mut self, cx: &mut Cx<'_>, out: &mut Output, query: &QueryEvent<'_>) -> Result<(), Error> {
        let text = query.query_raw();
        if text == b"BEGIN" || text.starts_with(b"XA START") {
            self.begin(out, Some(query.thread_id()));
            return Ok(());
        }
        if text.starts_with(b"ROLLBACK") || text.starts_with(b"XA ROLLBACK") {
            let event = Event::warn("the binlog has a rollback, whose changes may have been delivered");
            cx.observe(event.with("file", self.from.file.clone()).with("position", self.from.position));
        }
        let is_end = text == b"COMMIT" || text == b"ROLLBACK";
        if !is_end && !self.is_delivered() {
            let (sql, context) = events::statement(query);
            self.on_statement(cx, out, sql.trim(), context)?;
        }
        if is_end || self.counted_events().is_none() {
            self.commit(out);
        }
        Ok(())
    }

    /// The offset's count of events applies only to the same transaction in the same file. Debezium's offset is at `BEGIN`.
    fn begin(&mut self, out: &mut Output, thread: Option<u32>) {
        let Provenance { file, position, gtid, micros, .. } = &self.from;
        let without_gtid = Transaction { start: *position, gtid: None, commit_micros: None, events: None };
        let transaction = self.transaction.get_or_insert(without_gtid);
        transaction.events = Some(0);
        if self.offset.file != *file || ![transaction.start, *position].contains(&self.offset.position) {
            self.offset.move_to(file, transaction.start);
        }
        let id = || gtid.as_deref().map_or_else(|| format!("file={file},pos={position}"), str::to_owned);
        out.emitter.begin(id, micros / 1000, &mut out.records);
        self.from.thread = thread;
    }

    fn commit(&mut self, out: &mut Output) {
        out.emitter.end(self.from.micros / 1000, &mut out.records);
        // Beyond 4 GiB, positions wrap around. The offset then stays at the start of the transaction until the next file.
        if self.transaction.as_ref().is_some_and(|transaction| self.end < transaction.start) {
            self.count();
        } else {
            self.offset.move_to(&self.from.file, self.end);
        }
        let gtid = self.transaction.take().and_then(|transaction| transaction.gtid);
        if let (Some(gtids), Some((origin, number))) = (&mut self.offset.gtids, gtid) {
            gtids.add(origin, number..number.saturating_add(1));
        }
        if let Some(position) = &mut self.offset.mariadb_gtids {
            position.advance(self.from.gtid.as_deref().and_then(GtidPosition::parse).unwrap_or_default());
        }
        self.stamp();
        (self.from.gtid, self.from.thread, self.from.query) = (None, None, None);
        if self.maps.len() > MAPS_MAX {
            self.maps.clear();
        }
    }

    fn on_table_map(&mut self, cx: &mut Cx<'_>, out: &mut Output, event: &BinlogEvent) -> Result<(), Error> {
        let number = events::table_number(&event.body);
        if self.maps.get(&number).is_some_and(|(known, _)| **known == *event.body) {
            return Ok(());
        }
        let map: TableMapEvent<'_> = content(event, "table map")?;
        let id = self.catalog.id(&map.database_name(), &map.table_name());
        let mapped = match self.captured(cx, out, &id)?.map(|captured| captured.map(&map)) {
            Some(Err(difference)) => unknown_definition(cx, out, &id, &difference).map(|()| None)?,
            mapped => mapped.and_then(Result::ok),
        };
        self.maps.insert(number, (event.body.to_vec(), mapped));
        Ok(())
    }

    /// Returns `None` for a table whose changes are skipped.
    fn captured(
        &mut self,
        cx: &mut Cx<'_>,
        out: &mut Output,
        id: &TableId,
    ) -> Result<Option<Arc<Captured>>, Error> {
        if !self.tables.contains_key(id) && out.setup.captures(id)? {
            match self.catalog.table(id) {
                Ok(definition) => {
                    _ = self.tables.insert(id.clone(), Arc::new(Captured::new(out, id, &definition)?))
                }
                Err(reason) => unknown_definition(cx, out, id, &reason)?,
            }
        }
        Ok(self.tables.get(id).cloned())
    }

    fn on_rows(&self, cx: &Cx<'_>, out: &mut Output, event: &RowsEvent<'_>) -> Result<(), Error> {
        let mapped = match self.maps.get(&event.table) {
            Some((_, Some(mapped))) => mapped,
            None if !event.rows.is_empty() => return Err(malformed("row")),
            _ => return Ok(()),
        };
        let Some(()) = out.emitter.failures.skip_change(mapped.check(event))? else { return Ok(()) };
        let delivered = if self.counted_events() == Some(self.offset.events) { self.offset.rows } else { 0 };
        let (table, kept, mut rest, mut row) = (mapped.table(), out.records.len(), event.rows, 0);
        while !rest.is_empty() {
            let mut image = || mapped.row(&mut rest, &mut out.emitter.failures);
            let change = match event.operation {
                Operation::Insert => image()?.map(Change::Create),
                Operation::Update => {
                    let (before, after) = (image()?, image()?);
                    before.and_then(|before| Ok(Change::Update(Some(before), after?)))
                }
                Operation::Delete => image()?.map(Change::Delete),
            };
            if let Some(change) = out.emitter.failures.skip_change(change)? {
                let source = out.source(&self.from, &table.id.namespace, Some(&table.id.name), row);
                out.emitter.change(table, change, source, cx.now.wall_ms, &mut out.records);
            }
            row += 1;
            if row <= delivered {
                out.records.truncate(kept);
            }
        }
        Ok(())
    }
}

fn unknown_definition(cx: &mut Cx<'_>, out: &mut Output, id: &TableId, reason: &str) -> Result<(), Error> {
    let advice = "Delete the schema history topic and set snapshot.mode=recovery, or delete the offsets for a new snapshot";
    inconsistent(cx, out, &format!("The definition of table {id} is unknown: {reason}. {advice}"))
}

/// Applies `inconsistent.schema.handling.mode` to changes that cannot be delivered.
fn inconsistent(cx: &mut Cx<'_>, out: &mut Output, problem: &str) -> Result<(), Error> {
    if out.setup.options.settings.is("inconsistent.schema.handling.mode", "fail") {
        return Err(Error::new(problem));
    }
    out.emitter.failures.note_skipped(problem);
    out.emitter.failures.log(cx);
    Ok(())
}
