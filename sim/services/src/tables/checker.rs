//! Compares each change event with the history of its row, cell by cell.

use std::collections::BTreeMap;

use klamm_connect_cdc::postgres::Lsn;
use klamm_service::{Bytes, DEFAULT_CLUSTER};
use klamm_sim_host::waivers::REPEATED_SNAPSHOT;
use klamm_sim_host::{
    CheckCode, Checker, External, Observation, Origin, Stage, committed_records, partition_log,
};
use klamm_sim_postgres::schema::{Column, Table};
use serde_json::{Value, json};

use super::binlog::Place;
use super::database::Database;
use super::{EXCLUDED, TABLES, signals, topic};
use crate::cdc::checker::{CHANGE, TWICE, follow_changes};
use crate::cdc::offsets::Offsets;
use crate::cdc::topic::{Delivered, Version, versions};
use crate::connect::failures::Failures;
use crate::connect::operator::COMPARED;

pub(super) const COLUMN: CheckCode =
    CheckCode::new("COLUMN", "a change event has other columns or cells than its row had");

type Failure = (CheckCode, String);

#[derive(Debug)]
pub(super) struct TablesChecker {
    is_exactly_once: bool,
    is_incremental: bool,
    database: External<Database>,
    failures: Failures,
    offsets: Offsets,
    /// What the operator still waits for.
    difference: Option<String>,
}

impl TablesChecker {
    pub(super) fn new(is_exactly_once: bool, is_incremental: bool, database: External<Database>) -> Self {
        let (failures, offsets) = Default::default();
        Self {
            is_exactly_once,
            is_incremental,
            database,
            failures,
            offsets,
            difference: Some("no worker has responded".into()),
        }
    }

    fn has_captured_all(&mut self, stage: &Stage) -> bool {
        let database = self.database.state();
        let Some(mysql) = &database.mysql else {
            return self.offsets.read_log(stage) && self.offsets.committed >= database.server.log().end;
        };

        let records = committed_records(stage, DEFAULT_CLUSTER, "connect-offsets").unwrap_or_default();
        let mut offsets = records.iter().map(|record| parse(record.value.as_ref()));
        offsets.any(|offset| offset["snapshot"].is_null() && place(&offset) == mysql.binlog.end())
    }

    /// The position that an event names, in the tables' own log.
    fn position(&self, event: &Value) -> Option<Lsn> {
        match &self.database.state().mysql {
            Some(mysql) => mysql.binlog.positions.get(&place(&event["source"])).copied(),
            None => event["source"]["lsn"].as_u64().map(Lsn),
        }
    }

    /// Finds the version of the row that an event shows, and compares all its cells.
    fn identify(
        &self,
        stage: &mut Stage,
        id: i32,
        versions: &[Version],
        event: &Value,
    ) -> Result<Delivered, Failure> {
        let (database, is_snapshot, position) =
            (self.database.state(), event["op"] == "r", self.position(event));
        let is_shown = |version: &Version| {
            event["after"]["value"] == json!(version.value) && (is_snapshot || position == Some(version.lsn))
        };
        let Some(at) = versions.iter().position(is_shown) else {
            return Err((CHANGE, format!("the row never had the state of the event {event}")));
        };

        let (old, new) = (at.checked_sub(1).and_then(|before| versions[before].value), versions[at].value);
        let operation = match (old, new) {
            _ if is_snapshot => "r",
            (None, _) => "c",
            (_, None) => "d",
            _ => "u",
        };
        if event["op"] != operation {
            return Err((
                CHANGE,
                format!("{} has the operation {} instead of {operation}", versions[at], event["op"]),
            ));
        }

        if database.mysql.is_some()
            && !is_snapshot
            && event["source"]["ts_ms"] != 1_000 * place(&event["source"]).1
        {
            return Err((CHANGE, format!("source.ts_ms is not the time in the binlog: {event}")));
        }

        // A snapshot reads the row with any later definition. With its default replica identity, PostgreSQL omits the old row.
        let tables = || {
            database.server.schema().versions(id, versions[at].lsn).take(if is_snapshot {
                usize::MAX
            } else {
                1
            })
        };
        let images = [("after", new), ("before", old.filter(|_| database.mysql.is_some() && !is_snapshot))];
        for (field, value) in images.into_iter().filter_map(|(field, value)| Some((field, value?))) {
            let Some(table) = tables().find(|table| event[field] == image(table, id, value)) else {
                let expected = tables().next().map(|table| image(table, id, value)).unwrap_or_default();
                return Err((COLUMN, format!("the field {field} is {} instead of {expected}", event[field])));
            };
            stage.compared(COLUMN, table.columns.len());
        }
        Ok(Delivered { version: Some(at), is_snapshot, run: None })
    }

    /// Every change from `since` on must be streamed.
    fn check_row(
        &self,
        stage: &mut Stage,
        id: i32,
        (versions, since): (&[Version], Lsn),
        events: &[Value],
    ) -> Result<(), Failure> {
        let events: Vec<Delivered> =
            events.iter().map(|event| self.identify(stage, id, versions, event)).collect::<Result<_, _>>()?;
        stage.compared(CHANGE, events.len());
        stage.compared(TWICE, if self.is_exactly_once { events.len() } else { 0 });
        if self.is_incremental && self.is_exactly_once {
            stage.compared(signals::CHUNK, events.iter().filter(|event| event.is_snapshot).count());
            signals::check_order(&events)?;
        }
        if let Some(version) = follow_changes(versions, &events, since, self.is_exactly_once)? {
            return Err((CHANGE, format!("{version} is missing")));
        }

        // Without transactions, a task may still be repeating older changes.
        let (latest, last) =
            (versions.len() - 1, if self.is_exactly_once { events.len().saturating_sub(1) } else { 0 });
        let is_deleted = versions[latest].value.is_none();
        let is_current = events[last..].iter().any(|event| event.version == Some(latest))
            || (is_deleted && events.is_empty());
        let may_linger = is_deleted && !self.is_exactly_once && self.database.state().mysql.is_some();
        if is_current || stage.waives(&REPEATED_SNAPSHOT, may_linger) {
            return Ok(());
        }
        Err((CHANGE, format!("its events do not end with {}", versions[latest])))
    }
}

/// Consumers learn from `source.snapshot` where the snapshot of a table begins and ends.
fn wrong_mark(events: &[Value], ends_complete: bool) -> Option<&Value> {
    let mark = |event: &Value| event["source"]["snapshot"].as_str().unwrap_or_default().to_owned();
    let mut reads = events.iter().filter(|event| event["op"] == "r");

    let mut edges = reads.next().into_iter().chain(reads.next_back()).filter(|_| ends_complete);
    let unmarked = edges.find(|event| !mark(event).starts_with("first") && !mark(event).starts_with("last"));
    unmarked.or_else(|| events.iter().find(|event| (event["op"] == "r") == (mark(event) == "false")))
}

fn parse(bytes: Option<&Bytes>) -> Value {
    bytes.map_or(Value::Null, |bytes| serde_json::from_slice(bytes).expect("the converter writes JSON"))
}

fn place(fields: &Value) -> Place {
    (fields["file"].as_str().unwrap_or_default().into(), fields["pos"].as_u64().unwrap_or_default())
}

fn image(table: &Table, id: i32, value: i32) -> Value {
    let cell = |column: &Column| {
        column.cell(value).map_or(Value::Null, |sample| sample.json.parse().expect("a sample has JSON"))
    };
    table
        .column_names()
        .into_iter()
        .zip([id.into(), value.into()].into_iter().chain(table.columns.iter().map(cell)))
        .collect()
}

impl Checker for TablesChecker {
    fn observe(&mut self, stage: &mut Stage, origin: &Origin, observation: Observation<'_>) {
        self.failures.on_disturbances(stage, self.database.state().disturbances);
        self.failures.observe(stage, origin, observation);
        if let Observation::Event(event) = observation
            && event.name == COMPARED
        {
            self.difference = event.text("difference").map(str::to_owned);
        }
    }

    fn unfinished(&mut self, stage: &mut Stage) -> Option<String> {
        if self.difference.is_some() {
            return self.difference.clone();
        }
        if !self.database.state().waiting.is_empty() {
            return Some("a statement waits for a lock of the connector".into());
        }
        if self.is_incremental && !signals::are_done(stage) {
            return Some("an incremental snapshot has not ended".into());
        }
        if !self.has_captured_all(stage) {
            return Some("the committed offset is before the end of the database's log".into());
        }

        let is_open = |topic: &String| {
            partition_log(stage, DEFAULT_CLUSTER, topic, 0).is_none_or(|log| log.has_open_transaction)
        };
        TABLES
            .map(topic)
            .into_iter()
            .find(is_open)
            .map(|topic| format!("{topic} has an open transaction, or no complete replica"))
    }

    fn check(&mut self, stage: &mut Stage) {
        let database = self.database.state();
        let (schema, mut versions) = (database.server.schema(), versions(database.server.log()));
        versions.retain(|id, _| schema.index(*id) != EXCLUDED);

        let mut events: BTreeMap<i32, Vec<Value>> = BTreeMap::new();
        for (index, topic) in TABLES.map(topic).iter().enumerate() {
            let records =
                committed_records(stage, DEFAULT_CLUSTER, topic).expect("the run has waited for it");
            let values: Vec<Value> =
                records.iter().flat_map(|record| &record.value).map(|value| parse(Some(value))).collect();
            // The last attempt of a snapshot has the last read event, unless a zombie writes or the table is empty.
            let is_never_empty = versions.iter().any(|(id, versions)| {
                schema.index(*id) == index
                    && versions[0].value < Some(0)
                    && versions.iter().all(|version| version.value.is_some())
            });
            if let Some(event) =
                wrong_mark(&values, self.is_exactly_once && is_never_empty && !self.is_incremental)
            {
                return stage.violate(
                    CHANGE,
                    topic,
                    format!("source.snapshot is wrong in the event {event}"),
                );
            }

            for record in records {
                let id = parse(record.key.as_ref())["id"].as_i64().expect("a key has an id") as i32;
                if schema.index(id) != index || !versions.contains_key(&id) {
                    return stage.violate(CHANGE, topic, format!("row {id} does not belong into this topic"));
                }
                events
                    .entry(id)
                    .or_default()
                    .extend(record.value.is_some().then(|| parse(record.value.as_ref())));
            }
        }

        // MySQL has no slot. Its connector keeps the position of its first snapshot, unless that offset was lost.
        let snapshots = events
            .values()
            .flatten()
            .filter(|event| event["op"] == "r")
            .filter_map(|event| self.position(event));
        let snapshot = if self.is_exactly_once { snapshots.min() } else { snapshots.max() };
        let since = database.server.first_slot().or(snapshot).unwrap_or(database.server.log().end);
        for (id, versions) in &versions {
            if let Err((check, sentence)) =
                self.check_row(stage, *id, (versions, since), events.get(id).map_or(&[], Vec::as_slice))
            {
                return stage.violate(check, format!("row {id}"), sentence);
            }
        }
    }
}
