//! Incremental snapshots, which read tables in chunks while changes are streamed.
//!
//! A chunk is used only if its query saw every transaction that had been streamed before it. It is held until the stream has
//! reached the end that the log had after the query. Rows that have changed in between are left out, because their change events
//! are at least as new. The progress is a part of the source offset.

mod progress;
mod query;
mod signal_topic;
mod window;

use std::fmt::Debug;

use klamm_connect_api::{Cx, Error, Input, Position, Reply, SourceRecord, TaskId, Value};
use klamm_connect_database::{Rows, Session, SqlCall, SqlError, SqlErrorKind, Statement, Target, outcome};
use klamm_service::{Backoff, CallError, CallId, Event, Metrics, Timestamp, earliest};
use klamm_wire::Str;

use super::{Options, TableId};
use crate::postgres::Flaw;
use progress::Progress;
pub(crate) use query::{KeyColumn, Literal, Selection};
pub(crate) use signal_topic::SignalSettings;
use signal_topic::SignalTopic;
use window::Window;

/// What an incremental snapshot needs from a stream of changes.
pub(crate) trait Source {
    /// A table with the definition that its chunks are read with.
    type Table: Clone + Debug + Send;
    /// The state of the stream when a query was sent.
    type Mark: Clone + Debug + Send;

    fn target(&self) -> &Target;
    /// The statements for [`Source::tables`].
    fn listing(&self) -> Vec<Statement>;
    /// The captured tables, each with the statements for [`Source::table`].
    fn tables(&self, results: &[Rows]) -> Result<Vec<(TableId, Vec<Statement>)>, Error>;
    fn table(
        &self,
        id: &TableId,
        results: &[Rows],
        surrogate: Option<&str>,
    ) -> Result<(Self::Table, Selection), Error>;
    /// A query with the statements that place it in the log: one before it, and some after it.
    fn surround(
        &self,
        cx: &mut Cx<'_>,
        table: &Self::Table,
        query: Statement,
    ) -> Result<(Vec<Statement>, Self::Mark), Error>;
    fn readiness(&self, table: &Self::Table, mark: &Self::Mark, results: &[Rows])
    -> Result<Readiness, Error>;
    fn convert(
        &mut self,
        cx: &Cx<'_>,
        table: &mut Self::Table,
        rows: &Rows,
    ) -> Result<Vec<SourceRecord>, Error>;
}

/// Whether the result of a query can be used.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Readiness {
    Ready,
    /// The stream has not reached it yet.
    Ahead,
    /// It lacks a streamed transaction, or the table's definition has changed.
    Stale,
}

/// What the running call is for.
#[derive(Clone, Debug)]
enum Step<T, M> {
    Idle,
    Listing,
    Describing(TableId),
    Reading(Box<Chunk<T, M>>),
}

#[derive(Clone, Debug)]
struct Chunk<T, M> {
    table: T,
    selection: Selection,
    mark: M,

    window: Window,
}

#[derive(Clone, Debug)]
pub(crate) struct Incremental<T, M> {
    connector: Str,
    settings: SignalSettings,
    /// The topic of the signal table's change events.
    table_topic: Option<Str>,
    topic: Option<SignalTopic>,
    progress: Progress,
    is_reported: bool,
    step: Step<T, M>,
    session: Option<Session>,
    call: Option<CallId>,
    results: Option<Vec<Rows>>,
    retry_at: Option<Timestamp>,
    backoff: Backoff,
    row_count: u64,
    failure_count: u64,
    pub(crate) flaw: Option<Flaw>,
}

/// A query that names an unknown column is repeated this often, because the stream may not have reached a change of its table.
const DEFINITION_RETRIES: u32 = 12;

impl<T: Clone, M: Clone> Incremental<T, M> {
    pub(crate) fn new(
        cx: &mut Cx<'_>,
        options: &Options,
        task: &TaskId,
        offset: Option<&Position>,
    ) -> Result<Self, Error> {
        let settings = options.signals.clone();
        Ok(Self {
            connector: task.connector.clone(),
            table_topic: settings
                .table
                .as_ref()
                .filter(|_| settings.has_channel("source"))
                .map(|id| options.topic(id)),
            topic: SignalTopic::new(cx, &settings, &options.prefix, task),
            progress: offset.map(Progress::parse).transpose()?.unwrap_or_default(),
            is_reported: true,
            step: Step::Idle,
            session: None,
            call: None,
            results: None,
            retry_at: None,
            backoff: options.backoff(),
            row_count: 0,
            failure_count: 0,
            flaw: None,
            settings,
        })
    }

    /// Takes the inputs that are its own.
    pub(crate) fn handle(&mut self, cx: &mut Cx<'_>, input: &mut Input) -> Result<(), Error> {
        self.retry_at.take_if(|at| *at <= cx.now.monotonic);
        let offsets = &mut self.progress.signal_offsets;
        for signal in self
            .topic
            .as_mut()
            .map(|topic| topic.drive(cx, input, offsets))
            .transpose()?
            .into_iter()
            .flatten()
        {
            let signal: serde_json::Value = serde_json::from_slice(&signal).unwrap_or_default();
            self.on_signal(cx, signal["type"].as_str().unwrap_or_default(), &signal["data"].to_string());
        }

        match input {
            Input::Reply(id, reply) if self.call == Some(*id) => {
                self.call = None;
                self.on_reply(cx, reply.clone());
            }
            Input::Stop => self.interrupt(cx),
            _ => {}
        }
        Ok(())
    }

    pub(crate) fn next_deadline(&self) -> Option<Timestamp> {
        earliest([self.retry_at, self.topic.as_ref().and_then(SignalTopic::next_deadline)])
    }

    /// Discards the chunk, as when the stream has lost its connection.
    pub(crate) fn interrupt(&mut self, cx: &mut Cx<'_>) {
        self.call.take().into_iter().for_each(|id| cx.cancel(id));
        (self.step, self.session, self.results) = (Step::Idle, None, None);
    }

    /// Must see each streamed record before the next [`Incremental::poll`].
    pub(crate) fn observe(&mut self, cx: &mut Cx<'_>, options: &Options, streamed: &[SourceRecord]) {
        for record in streamed.iter().map(|streamed| &streamed.record) {
            if let Step::Reading(chunk) = &mut self.step
                && !Flaw::ChunkKeepsChangedRows.is_on(self.flaw)
            {
                chunk.window.observe(record, &options.placeholder);
            }
            if self.table_topic.as_ref() == Some(&record.topic)
                && let Value::Struct(envelope) = &record.value.value
                && let [_, Value::Struct(row), _, _, operation, ..] = &envelope[..]
                && operation.as_str() == Some("c")
            {
                let text = |index: usize| row.get(index).and_then(Value::as_str);
                self.on_signal(
                    cx,
                    text(1).unwrap_or_default(),
                    text(2).filter(|data| !data.is_empty()).unwrap_or("null"),
                );
            }
        }
    }

    /// Returns the records of a chunk that is ready, and starts the next call.
    pub(crate) fn poll(
        &mut self,
        cx: &mut Cx<'_>,
        source: &mut impl Source<Table = T, Mark = M>,
    ) -> Vec<SourceRecord> {
        let mut records = Vec::new();
        if self.call.is_none() && self.retry_at.is_none() && self.progress.is_running() {
            self.advance(cx, source, &mut records).unwrap_or_else(|error| self.on_failure(cx, &error));
        }
        records
    }

    /// Whether the next offset differs from the last one.
    pub(crate) fn has_progressed(&self) -> bool {
        !self.is_reported
    }

    /// Adds the progress to an offset.
    pub(crate) fn report(&mut self, mut offset: Position) -> Position {
        self.is_reported = true;
        offset.extend(self.progress.field(Flaw::SnapshotNotResumed.is_on(self.flaw)));
        offset
    }

    pub(crate) fn metrics(&self, into: &mut Metrics) {
        let (labels, running) =
            ([("connector", &*self.connector)], f64::from(u8::from(self.progress.is_running())));
        into.gauge(
            "klamm_connect_incremental_snapshot_running",
            "1 during an incremental snapshot",
            &labels,
            running,
        );
        into.counter(
            "klamm_connect_incremental_snapshot_rows_total",
            "Rows of incremental snapshots",
            &labels,
            self.row_count,
        );
        into.counter(
            "klamm_connect_incremental_snapshot_failures_total",
            "Invalid signals, and tables that could not be read",
            &labels,
            self.failure_count,
        );
    }

    fn on_signal(&mut self, cx: &mut Cx<'_>, kind: &str, data: &str) {
        if kind.starts_with("snapshot-window-") {
            return;
        }
        self.is_reported = false;
        match self.progress.apply(kind, data) {
            Ok(()) => self.log(cx, Event::info("received a signal").with("type", Str::from(kind))),
            Err(reason) => {
                self.failure_count += 1;
                self.log(cx, Event::warn("a signal is ignored").with("reason", reason));
            }
        }
        if matches!(kind, "stop-snapshot" | "pause-snapshot") {
            self.interrupt(cx);
        }
    }

    fn on_reply(&mut self, cx: &mut Cx<'_>, reply: Result<Reply, CallError>) {
        let result: Result<(), SqlError> = match self.session {
            None => outcome(reply).map(|session| self.session = Some(session)),
            Some(_) => outcome(reply).map(|results| self.results = Some(results)),
        };
        let Err(error) = result else { return };

        let may_pass = error.kind == SqlErrorKind::Definition && self.backoff.failures() < DEFINITION_RETRIES;
        let error = if may_pass || self.session.is_none() { Error::retriable(error) } else { error.into() };
        self.on_failure(cx, &error);
    }

    /// A table that cannot be read is left out, so that a wrong signal does not stop the capture.
    fn on_failure(&mut self, cx: &mut Cx<'_>, error: &Error) {
        self.interrupt(cx);
        let event = if error.is_retriable {
            Event::warn("a chunk of an incremental snapshot is read again")
        } else {
            self.backoff.reset();
            (self.failure_count, self.is_reported) = (self.failure_count + 1, false);
            Event::error("an incremental snapshot leaves out a table")
                .with("table", self.progress.finish_table())
        };
        self.retry_at = Some(self.backoff.fail(cx.now.monotonic, cx.rng));
        self.log(cx, event.with("reason", error.message.clone()));
    }

    fn advance(
        &mut self,
        cx: &mut Cx<'_>,
        source: &mut impl Source<Table = T, Mark = M>,
        into: &mut Vec<SourceRecord>,
    ) -> Result<(), Error> {
        let results = self.results.take().unwrap_or_default();
        match std::mem::replace(&mut self.step, Step::Idle) {
            Step::Idle if self.session.is_none() => {
                self.call = Some(cx.call(SqlCall::connect(source.target()).into()))
            }
            Step::Idle => self.execute(cx, Step::Listing, source.listing()),
            Step::Listing => self.choose_table(cx, source, &results)?,
            Step::Describing(id) => {
                let (table, selection) =
                    source.table(&id, &results, self.progress.request().surrogate.as_deref())?;
                self.read(cx, source, table, selection)?;
            }
            Step::Reading(chunk) => match source.readiness(&chunk.table, &chunk.mark, &results)? {
                Readiness::Ahead if !Flaw::ChunkAheadOfStream.is_on(self.flaw) => {
                    (self.step, self.results) = (Step::Reading(chunk), Some(results))
                }
                Readiness::Stale => self.retry_at = Some(self.backoff.fail(cx.now.monotonic, cx.rng)),
                _ => self.deliver(cx, source, *chunk, &results, into)?,
            },
        }
        Ok(())
    }

    fn choose_table(&mut self, cx: &mut Cx<'_>, source: &impl Source, results: &[Rows]) -> Result<(), Error> {
        let mut tables = source.tables(results)?;
        tables.retain(|(id, _)| !self.settings.is_table(id));
        let names: Vec<String> = tables.iter().map(|(id, _)| id.to_string()).collect();

        if let Some(index) = self.progress.request().choose(&names)? {
            let (id, statements) = tables.swap_remove(index);
            self.execute(cx, Step::Describing(id), statements);
            return Ok(());
        }

        if self.progress.finish_request() {
            self.log(cx, Event::info("completed an incremental snapshot"));
        } else {
            self.failure_count += 1;
            self.log(cx, Event::warn("a signal is ignored").with("reason", "It names no captured table"));
        }
        (self.session, self.is_reported, self.retry_at) = (None, false, Some(cx.now.monotonic));
        Ok(())
    }

    fn read(
        &mut self,
        cx: &mut Cx<'_>,
        source: &impl Source<Table = T, Mark = M>,
        table: T,
        selection: Selection,
    ) -> Result<(), Error> {
        let request = self.progress.request();
        let filter = request.filter()?;
        let query = selection.query(&mut request.cursor, filter.as_deref(), self.settings.chunk_rows)?;

        let (statements, mark) = source.surround(cx, &table, Statement::new(query))?;
        let window = Window::new(selection.topic.clone());
        self.execute(cx, Step::Reading(Box::new(Chunk { table, selection, mark, window })), statements);
        Ok(())
    }

    fn deliver(
        &mut self,
        cx: &mut Cx<'_>,
        source: &mut impl Source<Table = T, Mark = M>,
        chunk: Chunk<T, M>,
        results: &[Rows],
        into: &mut Vec<SourceRecord>,
    ) -> Result<(), Error> {
        let Chunk { mut table, selection, window, .. } = chunk;
        let rows = results.get(1).ok_or_else(|| Error::new("A call has the wrong number of results"))?;
        let (cursor, key) = (&mut self.progress.request().cursor, selection.last_key(rows)?);

        let is_complete = if cursor.end.is_none() {
            cursor.end = key;
            cursor.end.is_none()
        } else {
            let Some(records) = window.reconcile(source.convert(cx, &mut table, rows)?) else {
                self.retry_at = Some(cx.now.monotonic);
                return Ok(());
            };
            (cursor.after, *into) = (key, records);
            rows.len() < self.settings.chunk_rows
        };
        (self.row_count, self.is_reported) = (self.row_count + into.len() as u64, false);
        self.backoff.reset();

        if is_complete {
            self.progress.finish_table();
            self.execute(cx, Step::Listing, source.listing());
            return Ok(());
        }
        self.read(cx, source, table, selection)
    }

    fn execute(&mut self, cx: &mut Cx<'_>, step: Step<T, M>, statements: Vec<Statement>) {
        let session = self.session.clone().expect("the first step connects");
        (self.step, self.call) = (step, Some(cx.call(SqlCall::Execute(session, statements).into())));
    }

    fn log(&self, cx: &mut Cx<'_>, event: Event) {
        cx.observe(event.with("connector", self.connector.clone()));
    }
}
