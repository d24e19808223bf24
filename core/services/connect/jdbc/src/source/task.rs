//! The task of the source.
//!
//! **Invariant:** the offset of a record is a mark up to which every row has been given to the worker. Rows can have equal timestamps,
//! so a record is held until the next row or the end of the result shows whether its own mark is one.

use std::mem::take;

use klamm_connect_api::{
    Cx, Data, Error, Input, Machine, Record, Reply, Schema, SourceRecord, SourceTask, TaskContext,
};
use klamm_connect_database::{Dialect, Rows, Session, SqlCall, SqlError, SqlErrorKind, Statement, outcome};
use klamm_service::{CallError, Event, Timestamp};
use klamm_wire::Str;

use super::config::Options;
use super::cursor::{Cursor, Mark};
use super::query::{self, Criteria};
use super::tables::task_tables;
use super::values;
use crate::catalog::{Table, describe_table};
use crate::link::Link;
use crate::probe::grant_advice;
use crate::time::{self, MILLI_NANOS};

const CHUNK_BYTES: usize = 512 << 10;
/// The server would end a result that is not read for a minute, as while Kafka is unavailable.
const MYSQL_SETUP: &str = "SET net_write_timeout = 3600";

#[derive(Clone, Debug)]
pub(super) struct Poller {
    options: Options,
    link: Link,
    cursors: Vec<Cursor>,
    pass: Option<Pass>,
    offset_keys: [Str; 3],
}

/// One poll of one cursor.
#[derive(Clone, Debug)]
struct Pass {
    cursor: usize,
    stage: Stage,
    table: Table,
    /// The server's time.
    now: i128,
    criteria: Criteria,
    /// Known with the first chunk.
    schema: Option<Schema>,
    chunk: Rows,
    next_row: usize,
    held: Option<(Data, Mark)>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Stage {
    Describing,
    FindingColumns,
    Fetching,
    /// The worker takes the rows of the chunk.
    Draining,
}

impl Poller {
    pub(super) fn new(options: Options, context: &TaskContext) -> Result<Self, Error> {
        let dialect = options.connection.dialect();
        let tables = task_tables(&context.config, dialect).into_iter().map(Some);
        let tables: Vec<_> = if options.query.is_some() { vec![None] } else { tables.collect() };
        let cursors = tables.into_iter().map(|table| Cursor::new(&options, table, &context.offsets));
        let cursors = cursors.collect::<Result<_, _>>()?;
        let setup = (dialect == Dialect::MySql).then(|| Statement::new(MYSQL_SETUP)).into_iter().collect();
        let link = Link::new(options.connection.target.clone(), setup, options.retries);
        Ok(Self { options, link, cursors, pass: None, offset_keys: Mark::keys() })
    }

    /// Starts a pass over the cursor that has waited longest, if one is due.
    fn start(&mut self, cx: &mut Cx<'_>) {
        let next = self.cursors.iter().enumerate().min_by_key(|(_, cursor)| cursor.poll_at);
        if let Some((index, cursor)) =
            next.filter(|(_, cursor)| self.pass.is_none() && cursor.poll_at <= cx.now.monotonic)
            && let Some(session) = self.link.session(cx)
        {
            let dialect = self.options.connection.dialect();
            let describe = cursor.table.as_ref().map(|table| describe_table(dialect, table));
            self.link.call(
                cx,
                SqlCall::Execute(session, [query::now(dialect)].into_iter().chain(describe).collect()),
            );
            let (table, criteria, chunk) = Default::default();
            let stage = Stage::Describing;
            self.pass = Some(Pass {
                cursor: index,
                stage,
                table,
                now: 0,
                criteria,
                schema: None,
                chunk,
                next_row: 0,
                held: None,
            });
        }
    }

    /// Returns the next query of the pass, if it has one.
    fn on_reply(
        &mut self,
        pass: &mut Pass,
        reply: Result<Reply, CallError>,
    ) -> Result<Option<Statement>, SqlError> {
        let (options, cursor) = (&self.options, &mut self.cursors[pass.cursor]);
        let invalid = |reason| SqlError::new(SqlErrorKind::Other, reason);
        if pass.stage == Stage::Describing {
            let results: Vec<Rows> = outcome(reply)?;
            let now = results.first().and_then(|rows| time::parse_timestamp(rows.row(0)?.text(0)?));
            pass.now = now.ok_or_else(|| invalid("the server's time is invalid".to_owned()))?;
            pass.table = results
                .get(1)
                .map(|rows| Table::read(options.connection.dialect(), rows))
                .unwrap_or_default();
            if options.mode.has_timestamp {
                cursor
                    .mark
                    .timestamp
                    .get_or_insert(options.initial_ms.map_or(pass.now, |ms| i128::from(ms) * MILLI_NANOS));
            }
            let is_bulk = !options.mode.has_timestamp && !options.mode.has_incrementing;
            pass.stage = if is_bulk { Stage::Fetching } else { Stage::FindingColumns };
            return Ok(Some(if is_bulk {
                query::bulk(options, cursor)
            } else {
                query::columns(options, cursor)
            }));
        }
        let rows: Rows = outcome(reply)?;
        if pass.schema.is_none() {
            pass.criteria = Criteria::new(options, &pass.table, &rows.columns).map_err(invalid)?;
            if pass.stage == Stage::FindingColumns {
                pass.stage = Stage::Fetching;
                return pass
                    .criteria
                    .statement(options, cursor, &rows.columns, pass.now)
                    .map(Some)
                    .map_err(invalid);
            }
            let name = cursor.table.as_ref().map(|name| name.table.clone());
            pass.schema = Some(values::schema(options, name, &pass.table, &rows.columns).map_err(invalid)?);
        }
        (pass.chunk, pass.next_row, pass.stage) = (rows, 0, Stage::Draining);
        Ok(None)
    }

    fn on_error(&mut self, cx: &mut Cx<'_>, index: usize, error: &SqlError) -> Result<(), Error> {
        let cursor = &mut self.cursors[index];
        let message = format!("Cannot read {}: {error}", cursor.subject());
        match (error.kind, &cursor.table) {
            _ if error.is_retriable() => self.link.retry(cx, error),
            // The connector removes a dropped table from the task when it next looks.
            (SqlErrorKind::Definition, Some(_)) => {
                cx.observe(Event::warn("a table is missing or has changed").with("error", message));
                cursor.poll_at = cx.now.monotonic.after_ms(self.options.poll_interval_ms.max(1000));
                Ok(())
            }
            (SqlErrorKind::Permission, Some(table)) => Err(Error::new(format!(
                "{message}. {}",
                grant_advice(&self.options.connection.target, "SELECT", table)
            ))),
            _ => Err(Error::new(message)),
        }
    }

    fn session(&mut self, cx: &mut Cx<'_>) -> Session {
        self.link.session(cx).expect("the session of a pass is idle between its calls")
    }

    /// Gives the worker the held record, if there is one. `next` is the mark of the row after it.
    fn release(&mut self, pass: &mut Pass, next: Option<Mark>, into: &mut Vec<SourceRecord>) {
        let Some((value, mark)) = pass.held.take() else { return };
        let cursor = &mut self.cursors[pass.cursor];
        if next != Some(mark) {
            cursor.mark = mark;
        }
        let record = Record::new(cursor.topic.clone(), Data::default(), value);
        into.push(SourceRecord::new(record, cursor.partition.clone(), cursor.mark.offset(&self.offset_keys)));
    }

    fn drain(&mut self, pass: &mut Pass, into: &mut Vec<SourceRecord>) -> Result<(), String> {
        let (chunk, schema) =
            (pass.chunk.clone(), pass.schema.clone().expect("the first chunk gives the schema"));
        let wanted = into.len() + self.options.batch_rows;
        while let Some(row) = chunk.row(pass.next_row).filter(|_| into.len() < wanted) {
            let value = values::read(&self.options.connection, &schema, &chunk.columns, row)?;
            let mark = pass.criteria.mark(&self.options, &chunk.columns, row)?;
            self.release(pass, Some(mark), into);
            (pass.held, pass.next_row) = (Some((value, mark)), pass.next_row + 1);
        }
        Ok(())
    }
}

impl Machine for Poller {
    fn handle(&mut self, cx: &mut Cx<'_>, input: Input) -> Result<(), Error> {
        if matches!(input, Input::Stop) {
            self.link.close(cx);
            self.cursors.clear();
            self.pass = None;
        }
        if let Some(reply) = self.link.handle(cx, input)? {
            let mut pass = self.pass.take().expect("each call belongs to a pass");
            match self.on_reply(&mut pass, reply) {
                Ok(next) => {
                    if let Some(statement) = next {
                        let session = self.session(cx);
                        self.link.call(cx, SqlCall::Query { session, statement, chunk_bytes: CHUNK_BYTES });
                    }
                    self.pass = Some(pass);
                }
                Err(error) => self.on_error(cx, pass.cursor, &error)?,
            }
        }
        self.start(cx);
        Ok(())
    }

    fn next_deadline(&self) -> Option<Timestamp> {
        if self.pass.is_some() || self.link.is_waiting() {
            return self.link.next_deadline();
        }
        self.cursors.iter().map(|cursor| cursor.poll_at).min()
    }
}

impl SourceTask for Poller {
    fn poll(&mut self, cx: &mut Cx<'_>, into: &mut Vec<SourceRecord>) -> Result<(), Error> {
        let Some(mut pass) = self.pass.take_if(|pass| pass.stage == Stage::Draining) else { return Ok(()) };
        let drained = self.drain(&mut pass, into);
        drained.map_err(|reason| {
            Error::data(format!("Cannot read {}: {reason}", self.cursors[pass.cursor].subject()))
        })?;
        self.link.on_progress();
        if pass.next_row < pass.chunk.len() {
            self.pass = Some(pass);
        } else if take(&mut pass.chunk).has_more {
            let session = self.session(cx);
            self.link.call(cx, SqlCall::Fetch(session));
            self.pass = Some(Pass { stage: Stage::Fetching, ..pass });
        } else {
            self.release(&mut pass, None, into);
            self.cursors[pass.cursor].poll_at = cx.now.monotonic.after_ms(self.options.poll_interval_ms);
        }
        Ok(())
    }
}
