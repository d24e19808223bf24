//! The snapshot: all tables in one transaction, a chunk at a time.

use std::collections::VecDeque;

use klamm_connect_api::{Cx, Error, SourceRecord, Value};
use klamm_connect_database::{Row, Rows, SqlCall, SqlError, Statement, outcome};
use klamm_service::Event;

use super::catalog::{Captured, Description, Tables};
use super::context::{CallResult, Context, Database, Lane};
use super::offset::Stage;
use super::pgoutput::Cell;
use super::relation::Relation;
use super::requirements::{self, quote, table_reference};
use super::setup::Exported;
use super::source::Source;
use crate::debezium::{Change, SnapshotRecords};

const CHUNK_BYTES: usize = 128 << 10;

const BEGIN: &str = "BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY";
/// The transaction waits while Kafka is slow.
const NO_TIMEOUTS: [&str; 2] =
    ["SET LOCAL statement_timeout = 0", "SET LOCAL idle_in_transaction_session_timeout = 0"];

#[derive(Clone, Debug)]
enum Step {
    /// Until the exported snapshot is imported, its connection has to stay open.
    Begin(#[expect(dead_code, reason = "it is only kept")] Option<Exported>),
    Describe(Vec<Captured>),
    /// The first table is being read.
    Fetch,
    /// A chunk of it waits for a poll.
    Deliver(Rows),
    Commit,
    Finished,
}

#[derive(Clone, Debug)]
pub(super) struct Snapshot {
    database: Database,
    step: Step,
    /// The tables that are not finished, with their queries.
    tables: VecDeque<(Relation, Statement)>,
    records: SnapshotRecords,
    rows: u64,
}

impl Snapshot {
    pub(super) fn start(
        cx: &mut Cx<'_>,
        context: &mut Context,
        database: Database,
        exported: Option<Exported>,
    ) -> Self {
        let import = exported
            .as_ref()
            .map(|(name, _)| format!("SET TRANSACTION SNAPSHOT '{}'", name.replace('\'', "''")));
        let texts = [BEGIN].into_iter().chain(import.as_deref()).chain(NO_TIMEOUTS);
        let statements: Vec<Statement> =
            texts.map(Statement::new).chain([Tables::query(&context.settings)]).collect();
        context.calls.execute(cx, &database.session, statements);
        context.offset().xid = Some(database.server.next_xid);
        Self {
            database,
            step: Step::Begin(exported),
            tables: VecDeque::new(),
            records: SnapshotRecords::new(),
            rows: 0,
        }
    }

    pub(super) fn on_reply(
        &mut self,
        cx: &mut Cx<'_>,
        context: &mut Context,
        reply: CallResult,
    ) -> Result<(), Error> {
        match std::mem::replace(&mut self.step, Step::Fetch) {
            Step::Begin(_) => {
                self.describe(cx, context, &outcome::<Vec<Rows>>(reply).map_err(restart_if_changed)?)?
            }
            Step::Describe(tables) => {
                let description =
                    Description::parse(&outcome::<Vec<Rows>>(reply).map_err(restart_if_changed)?)?;
                for table in &tables {
                    let relation =
                        Relation::current(&context.settings, &self.database.server, table, &description)?;
                    let custom = context.settings.options.snapshot_query(&table.id).cloned();
                    let query = custom.unwrap_or_else(|| select(&relation, table).into());
                    self.tables.push_back((relation, Statement::new(query)));
                }
                context.observe(cx, Event::info("started a snapshot").with("tables", tables.len()));
                self.next_table(cx, context);
            }
            Step::Fetch => {
                let rows = outcome(reply).map_err(|mut error| {
                    error.message =
                        format!("Cannot read the table {}: {}", self.tables[0].0.id(), error.message);
                    error
                })?;
                self.step = Step::Deliver(rows);
            }
            Step::Commit => {
                outcome::<Vec<Rows>>(reply)?;
                self.step = Step::Finished;
            }
            Step::Deliver(_) | Step::Finished => unreachable!("no call is running"),
        }
        Ok(())
    }

    /// Returns the database when the last record has been appended.
    pub(super) fn poll(
        &mut self,
        cx: &mut Cx<'_>,
        context: &mut Context,
        into: &mut Vec<SourceRecord>,
    ) -> Result<Option<Database>, Error> {
        if matches!(self.step, Step::Finished) {
            self.records.finish(into);
            (context.offset().stage, context.is_offset_due) = (Stage::SnapshotCompleted, true);
            context.observe(cx, Event::info("completed a snapshot").with("rows", self.rows));
            return Ok(Some(self.database.clone()));
        }
        let Step::Deliver(rows) = &self.step else { return Ok(None) };
        let (from, has_more) = (into.len(), rows.has_more);
        let converted = convert(cx, context, &mut self.tables[0].0, rows, into);
        self.rows += rows.len() as u64;
        self.records.pass(into, from);
        converted?;
        if has_more {
            context.calls.start(cx, Lane::Control, SqlCall::Fetch(self.database.session.clone()));
            self.step = Step::Fetch;
        } else {
            self.tables.pop_front();
            self.records.end_table();
            self.next_table(cx, context);
        }
        Ok(None)
    }

    /// `TRUNCATE` and the forms of `ALTER TABLE` that rewrite a table make it look empty to an older snapshot, hence the locks.
    fn describe(&mut self, cx: &mut Cx<'_>, context: &mut Context, results: &[Rows]) -> Result<(), Error> {
        let settings = &context.settings;
        let all = Tables::parse(settings, results, results.len().saturating_sub(1))?;
        let tables: Vec<Captured> =
            requirements::snapshot_tables(settings, &all.captured)?.into_iter().cloned().collect();
        let locked: Vec<String> =
            tables.iter().filter(|table| table.is_lockable).map(table_reference).collect();
        let mut statements = Vec::new();
        if !locked.is_empty() && settings.is("snapshot.locking.mode", "shared") {
            statements.push(Statement::new(format!("LOCK TABLE {} IN ACCESS SHARE MODE", locked.join(", "))));
        }
        statements.extend(Description::queries(tables.iter().map(|table| table.oid), []));
        context.calls.execute(cx, &self.database.session, statements);
        self.step = Step::Describe(tables);
        Ok(())
    }

    fn next_table(&mut self, cx: &mut Cx<'_>, context: &mut Context) {
        let session = self.database.session.clone();
        if let Some((_, statement)) = self.tables.front() {
            let call = SqlCall::Query { session, statement: statement.clone(), chunk_bytes: CHUNK_BYTES };
            context.calls.start(cx, Lane::Control, call);
            self.step = Step::Fetch;
        } else {
            context.calls.execute(cx, &session, [Statement::new("COMMIT")]);
            self.step = Step::Commit;
        }
    }
}

/// A table may have been dropped since the snapshot's point in time, and an exported snapshot ends with its connection.
fn restart_if_changed(error: SqlError) -> Error {
    if matches!(error.state.as_str(), "42P01" | "42704" | "22023" | "55000") {
        Error::retriable(error)
    } else {
        error.into()
    }
}

pub(super) fn select(relation: &Relation, table: &Captured) -> String {
    let columns: Vec<String> = relation.needed_columns().map(|name| quote(name)).collect();
    let columns = if columns.is_empty() { "1".into() } else { columns.join(", ") };
    format!("SELECT {columns} FROM {}", table_reference(table))
}

fn convert(
    cx: &Cx<'_>,
    context: &mut Context,
    relation: &mut Relation,
    rows: &Rows,
    into: &mut Vec<SourceRecord>,
) -> Result<(), Error> {
    let offset = *context.offset();
    let mut source = Source::new(&context.settings);
    (source.micros, source.xid) = (offset.micros, offset.xid);
    let source: Vec<Value> = source.value(&context.emitter, Some(relation.id()), offset.boundary, None);
    let positions = relation.positions_in(&rows.columns);
    into.reserve(rows.len());
    for row in rows.iter() {
        let values = relation.row(&context.settings, &mut context.emitter.failures, cells(row, &positions));
        let Some(values) = context.emitter.failures.skip_change(values)? else { continue };
        context.emitter.change(relation.table(), Change::Read(values), source.clone(), cx.now.wall_ms, into);
    }
    Ok(())
}

/// A cell for each column of a table, from the positions of its columns in a result.
pub(super) fn cells<'a>(row: Row<'a>, positions: &[Option<usize>]) -> impl Iterator<Item = Cell<'a>> {
    positions
        .iter()
        .map(move |position| position.map_or(Cell::Absent, |at| row.get(at).map_or(Cell::Null, Cell::Text)))
}
