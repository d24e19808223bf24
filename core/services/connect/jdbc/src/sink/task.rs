//! The task of the sink.

use std::collections::{BTreeMap, BTreeSet};
use std::mem::take;
use std::sync::Arc;

use klamm_connect_api::{Cx, Error, Input, Machine, Reply, SinkProgress, SinkRecord, SinkTask, TaskId};
use klamm_connect_database::{
    Dialect, Rows, Session, SqlCall, SqlError, SqlErrorKind, Statement, TableName, outcome,
};
use klamm_service::{CallError, Event, Metrics, Timestamp, earliest};
use klamm_wire::Str;

use super::change::{Partition, Reader};
use super::config::{OFFSETS_TABLE, Options};
use super::ddl::Ddl;
use super::fence::{self, Offsets, OffsetsTable};
use super::plan::{Batch, Description, Plan, Planner};
use super::queue::Queue;
use crate::catalog::{Table, describe_table};
use crate::flaw::Flaw;
use crate::link::Link;
use crate::probe::{definition_advice, grant_advice};

/// Values are refused instead of adjusted, 0 is a value of an auto-increment column, and literals have backslash escapes.
const MYSQL_SETUP: &str = "SET sql_mode = 'STRICT_ALL_TABLES,NO_AUTO_VALUE_ON_ZERO,NO_ENGINE_SUBSTITUTION'";
/// Releases the locks of a worker that has vanished.
const POSTGRES_SETUP: &str = "SET idle_in_transaction_session_timeout = '2min'";
/// How often a statement may fail because its table has changed, without any progress in between.
const DEFINITION_FAILURES_MAX: u32 = 5;

#[derive(Clone, Debug)]
pub(super) struct Writer {
    id: TaskId,
    /// The updates that have found no row.
    missed_count: u64,
    options: Arc<Options>,
    link: Link,
    reader: Reader,
    queue: Queue,
    tables: BTreeMap<TableName, Description>,
    offsets: Option<OffsetsTable>,
    step: Option<Step>,
    /// The last DDL statement, until a transaction has succeeded.
    defined: Option<Str>,
    definition_failures: u32,
    /// The columns about whose rounding a warning has been logged.
    rounded: BTreeSet<(TableName, Str)>,
    /// Set after a rejection: the worker decides whether the task may continue, before the next record is written.
    resume_at: Option<Timestamp>,
}

/// What the call in flight does.
#[derive(Clone, Debug)]
enum Step {
    /// With the number of records so far.
    Describe(TableName, u64),
    Define(TableName, Str),
    Load(Vec<Partition>),
    Write(Batch, Offsets),
}

impl Writer {
    pub(super) fn new(id: TaskId, options: Arc<Options>) -> Self {
        let dialect = options.connection.dialect();
        let setup = Statement::new(if dialect == Dialect::MySql { MYSQL_SETUP } else { POSTGRES_SETUP });
        Self {
            link: Link::new(options.connection.target.clone(), vec![setup], options.retries),
            reader: Reader::new(options.clone()),
            queue: Queue::new(options.batch_size),
            tables: BTreeMap::new(),

            offsets: options
                .offsets_table
                .clone()
                .map(|name| OffsetsTable::new(name, dialect, id.connector.clone())),
            step: None,
            defined: None,
            definition_failures: 0,
            rounded: BTreeSet::new(),
            resume_at: None,
            missed_count: 0,
            id,
            options,
        }
    }

    /// Starts the next call, if there is none.
    fn advance(&mut self, cx: &mut Cx<'_>) -> Result<(), Error> {
        while !self.queue.is_empty() && self.resume_at.is_none() {
            let Some(session) = self.link.session(cx) else { break };
            if self.load_offsets(cx, &session)? {
                break;
            }
            match Planner::plan(&self.options, &session, &self.tables, self.queue.batch()) {
                Plan::Describe(name) => self.describe(cx, session, name),
                Plan::Define(name, statement) => self.define(cx, session, name, statement)?,
                Plan::Write(batch) if batch.statements.is_empty() => self.queue.complete(batch.count),
                Plan::Write(batch) => self.write(cx, session, batch),
                Plan::Reject(reason) => self.reject(cx, reason),
                Plan::Fail(reason) => return Err(Error::new(reason)),
            }
        }
        Ok(())
    }

    /// Returns whether the stored offsets of the batch are not known yet, and a call has been made for them.
    fn load_offsets(&mut self, cx: &mut Cx<'_>, session: &Session) -> Result<bool, Error> {
        let Some(offsets) = &self.offsets else { return Ok(false) };
        let count = self.queue.batch().len();
        let unknown =
            self.queue.next_offsets(count).into_keys().filter(|it| !offsets.stored.contains_key(it));
        let (name, unknown) = (offsets.name.clone(), unknown.collect::<Vec<_>>());
        match self.tables.get(&name).map(|known| known.table.exists()) {
            _ if unknown.is_empty() => {
                if self.queue.skip_below(&offsets.stored) {
                    cx.observe(
                        Event::warn("skipping records below the stored offsets")
                            .with("table", name.to_string()),
                    );
                }
                return Ok(false);
            }
            None => self.describe(cx, session.clone(), name),
            Some(false) => {
                let statement =
                    Ddl { options: &self.options, session }.create(&name, &OffsetsTable::columns());
                self.define(cx, session.clone(), name, statement)?;
            }
            Some(true) => {
                self.call(cx, SqlCall::Execute(session.clone(), offsets.load(&unknown)), Step::Load(unknown))
            }
        }
        Ok(true)
    }

    fn describe(&mut self, cx: &mut Cx<'_>, session: Session, name: TableName) {
        let statement = describe_table(self.options.connection.dialect(), &name);
        self.call(cx, SqlCall::Execute(session, vec![statement]), Step::Describe(name, self.reader.count));
    }

    fn define(
        &mut self,
        cx: &mut Cx<'_>,
        session: Session,
        name: TableName,
        statement: Statement,
    ) -> Result<(), Error> {
        if self.defined.as_ref() == Some(&statement.sql) {
            return Err(Error::new(format!(
                "The table {name} is unchanged after the statement {}",
                statement.sql
            )));
        }
        let step = Step::Define(name, statement.sql.clone());
        self.call(cx, SqlCall::Execute(session, vec![statement]), step);
        Ok(())
    }

    fn write(&mut self, cx: &mut Cx<'_>, session: Session, mut batch: Batch) {
        let mut next = self.queue.next_offsets(batch.count);
        let is_fenced = !Flaw::UnfencedWrite.is_on(self.options.flaw);
        let needs_locks = self.options.deletes && self.options.connection.dialect() == Dialect::Postgres;
        let mut statements = match &self.offsets {
            Some(offsets) => {
                next.retain(|partition, offset| *offset > offsets.stored[partition]);
                offsets.advance(&next, is_fenced)
            }
            None if needs_locks && is_fenced => fence::locks(&self.id.connector, &next),
            None => Vec::new(),
        };
        batch.first_statement = statements.len();
        statements.append(&mut batch.statements);
        self.call(cx, SqlCall::Transaction(session, statements), Step::Write(batch, next));
    }

    fn call(&mut self, cx: &mut Cx<'_>, call: SqlCall, step: Step) {
        self.link.call(cx, call);
        self.step = Some(step);
    }

    fn reject(&mut self, cx: &Cx<'_>, reason: String) {
        self.queue.reject(Error::data(reason));
        self.resume_at = Some(cx.now.monotonic);
    }

    fn on_reply(
        &mut self,
        cx: &mut Cx<'_>,
        step: Step,
        reply: Result<Reply, CallError>,
    ) -> Result<(), Error> {
        match (outcome::<Vec<Rows>>(reply), step) {
            (Ok(results), Step::Describe(name, number)) => {
                let table = results.first().map(|rows| Table::read(self.options.connection.dialect(), rows));
                self.tables.insert(name, Description { table: table.unwrap_or_default(), number });
            }
            (Ok(_), Step::Define(name, sql)) => {
                cx.observe(Event::info("changed a table").with("statement", sql.clone()));
                self.tables.remove(&name);
                self.defined = Some(sql);
            }
            (Ok(results), Step::Load(partitions)) => {
                self.offsets
                    .as_mut()
                    .expect("only an offsets table is loaded")
                    .on_loaded(partitions, &results);
            }
            (Ok(results), Step::Write(batch, next)) => {
                let missed = Vec::from_iter(batch.missed(&results));
                self.missed_count += missed.len() as u64;
                if let Some(table) = missed.first() {
                    let event =
                        Event::warn("updates of missing rows are skipped").with("table", table.to_string());
                    cx.observe(event.with("total", self.missed_count));
                }
                self.on_written(cx, batch, next);
            }
            (Err(error), Step::Write(batch, next))
                if error.kind == SqlErrorKind::Connection
                    && Flaw::UnknownIsCommitted.is_on(self.options.flaw) =>
            {
                self.on_written(cx, batch, next);
            }
            (Err(error), step) => return self.on_error(cx, &error, &step),
        }
        Ok(())
    }

    fn on_written(&mut self, cx: &mut Cx<'_>, batch: Batch, mut next: Offsets) {
        for (table, column) in batch.rounded.difference(&self.rounded) {
            let event = Event::warn("a column has rounded or shortened a value");
            cx.observe(event.with("table", table.to_string()).with("column", column.clone()));
        }
        self.rounded.extend(batch.rounded);
        self.offsets.iter_mut().for_each(|offsets| offsets.stored.extend(take(&mut next)));
        self.queue.complete(batch.count);
        self.link.on_progress();
        (self.defined, self.definition_failures) = (None, 0);
    }

    fn on_error(&mut self, cx: &mut Cx<'_>, error: &SqlError, step: &Step) -> Result<(), Error> {
        // PostgreSQL's upsert fails for two keys that are equal for it but not as parameters.
        let is_of_data = error.kind == SqlErrorKind::Data || error.state == "21000";
        if let Step::Write(batch, _) = step
            && (is_of_data || (error.kind == SqlErrorKind::RowCount && error.statement.is_some()))
            && batch.is_own(error)
        {
            if self.queue.on_refused(batch.count) {
                self.reject(cx, batch.explain(error));
            } else if batch.count == 1 {
                // The value may fit a column that has been changed since.
                batch.templates.iter().for_each(|(table, _)| _ = self.tables.remove(table));
            }
            return Ok(());
        }
        self.tables.clear();
        self.offsets.iter_mut().for_each(|offsets| offsets.stored.clear());
        self.defined = None;
        // Tasks that create the same table at the same time can violate a unique index of the catalog.
        let is_of_definition =
            error.kind == SqlErrorKind::Definition || (is_of_data && matches!(step, Step::Define(..)));
        self.definition_failures += u32::from(is_of_definition);
        match error.kind {
            SqlErrorKind::RowCount => Ok(()),
            _ if is_of_definition && self.definition_failures <= DEFINITION_FAILURES_MAX => Ok(()),
            _ if error.is_retriable() => self.link.retry(cx, error),
            _ => Err(Error::new(self.explain(error, step))),
        }
    }

    fn explain(&self, error: &SqlError, step: &Step) -> String {
        let target = &self.options.connection.target;
        let offsets = self.offsets.as_ref().map(|offsets| &offsets.name);
        let (message, advice) = match (step, offsets) {
            (Step::Describe(table, _), _) => {
                (format!("Cannot read the columns of table {table}: {error}"), None)
            }
            (Step::Define(table, sql), _) => {
                (format!("The statement {sql} has failed: {error}"), Some(definition_advice(target, table)))
            }
            (Step::Write(batch, _), _) if batch.is_own(error) || offsets.is_none() => {
                let privileges = self.options.privileges().join(", ");
                (
                    batch.explain(error),
                    batch.table(error).map(|table| grant_advice(target, &privileges, table)),
                )
            }
            (_, table) => {
                let advice = table.map(|table| grant_advice(target, &fence::PRIVILEGES.join(", "), table));
                (format!("Cannot use {OFFSETS_TABLE}: {error}"), advice)
            }
        };
        match advice.filter(|_| error.kind == SqlErrorKind::Permission) {
            Some(advice) => format!("{message}. {advice}"),
            None => message,
        }
    }
}

impl Machine for Writer {
    fn handle(&mut self, cx: &mut Cx<'_>, input: Input) -> Result<(), Error> {
        match input {
            Input::Stop => {
                self.link.close(cx);
                self.step = None;
                self.queue.retain(|_| false);
            }
            Input::Wake if self.resume_at.is_some() && !self.queue.has_rejections() => self.resume_at = None,
            _ => {}
        }
        if let Some(reply) = self.link.handle(cx, input)? {
            let step = self.step.take().expect("each call has its step");
            self.on_reply(cx, step, reply)?;
        }
        self.advance(cx)
    }

    fn metrics(&self, into: &mut Metrics) {
        for (reason, count) in [("missing_row", self.missed_count), ("outdated", self.queue.skipped_count)] {
            let task = self.id.task.to_string();
            let labels = [("connector", &*self.id.connector), ("task", &task), ("reason", reason)];
            into.counter(
                "klamm_connect_sink_skipped_records_total",
                "Records that were not written",
                &labels,
                count,
            );
        }
    }

    fn next_deadline(&self) -> Option<Timestamp> {
        earliest([self.link.next_deadline(), self.resume_at])
    }
}

impl SinkTask for Writer {
    fn is_ready(&self) -> bool {
        self.queue.has_room()
    }

    fn put(&mut self, cx: &mut Cx<'_>, records: Vec<SinkRecord>) -> Result<(), Error> {
        records.into_iter().for_each(|record| self.queue.push(self.reader.read(record)));
        self.advance(cx)
    }

    /// Nothing lingers: each record is written as soon as the session is free.
    fn flush(&mut self, _: &mut Cx<'_>) -> Result<(), Error> {
        Ok(())
    }

    fn progress(&mut self, into: &mut SinkProgress) {
        *into = self.queue.take_progress();
    }

    fn revoked(&mut self, cx: &mut Cx<'_>, partitions: &[(Str, i32)]) -> Result<(), Error> {
        let revoked: BTreeSet<&Partition> = partitions.iter().collect();
        if let Some(Step::Write(batch, _)) = &self.step
            && self.queue.next_offsets(batch.count).keys().any(|partition| revoked.contains(partition))
        {
            self.link.close(cx);
            self.step = None;
        }
        self.queue.retain(|partition| !revoked.contains(partition));
        self.offsets
            .iter_mut()
            .for_each(|offsets| offsets.stored.retain(|partition, _| !revoked.contains(partition)));
        self.advance(cx)
    }
}
