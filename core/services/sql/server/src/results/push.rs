//! The statements that read topics for one client: push queries, pull queries on streams, and PRINT.
//!
//! They run in this process alone, and read with the caller's credentials. While the client does not take its rows, nothing is
//! processed or fetched.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;

use klamm_client::consumer::OffsetReset;
use klamm_common::types::TopicPartition;
use klamm_service::{Bytes, Cx, Input, Str, Timestamp, isolate};
use klamm_sql::{Column, Gatherer, PullQuery, PushQuery, Settings, Source};
use klamm_sql_formats::Printer;
use klamm_sql_syntax::{Print, SourceKind};
use klamm_streams_core::{Consumed, OutputRecord, Produced, Serde, StreamsBuilder, Topology};
use klamm_streams_runtime::{Extent, ThreadConfig, TransientRun};

use super::turns::Turns;
use super::{Rows, Shape, log_errors, push_header, push_row, push_rows};
use crate::error::{Code, Step, Stop, fail};
use crate::job::Io;
use crate::node::Transient;
use crate::queries::transient_prefix;

/// The sink of every topology here. No broker sees it.
const SINK: &str = "_klamm-sql-client";
const KEEP_ALIVE_MS: i64 = 1_000;
const FETCH_BYTES: i32 = 1 << 20;
/// The share of one push query in the memory that a persistent query has for its state.
const MEMORY_DIVISOR: usize = 4;

/// A record for PRINT, with its partition and timestamp.
type Printed = ((i32, i64), Option<Vec<u8>>, Option<Vec<u8>>);

#[derive(Clone, Debug)]
enum Sink {
    Rows(PushQuery),
    /// Until all input is read.
    Gathered(Option<Box<Gatherer>>),
    Printed {
        printer: Printer,
        interval: u64,
        seen: u64,
        waiting: VecDeque<Printed>,
    },
}

/// What [`Push::start`] needs to know.
struct Launch<'a> {
    id: String,
    statement: &'a str,
    sources: Vec<Arc<Source>>,
    topics: BTreeSet<&'a str>,
    topology: Topology,
    config: ThreadConfig,
    extent: Extent,
}

#[derive(Clone, Debug)]
pub(super) struct Push {
    id: String,
    run: TransientRun,
    key_prefix: Bytes,
    sink: Sink,
    columns: Vec<Column>,
    /// The rows that LIMIT still allows.
    remaining: u64,
    failure: Option<String>,
    has_header: bool,
    keep_alive_at: Timestamp,
    turns: Turns,
}

impl Push {
    pub(super) fn query(
        io: &mut Io<'_, '_>,
        statement: &str,
        query: PushQuery,
        rows: &mut Rows,
    ) -> Step<Self> {
        let (id, mut config) = configure(io, &query.sources[0].name, &query.settings)?;
        let log = io.node.config.processing_log();
        config.task = query.task_config(&id, &log, config.task);
        // A stream is joined with the whole of a table, not only with its changes from now on.
        if query.sources.iter().any(|source| source.kind == SourceKind::Stream) {
            for table in query.sources.iter().filter(|source| source.kind == SourceKind::Table) {
                let name = |partition| TopicPartition { topic: Str::from(&*table.topic), partition };
                config.start_offsets.extend((0..io.topic(&table.topic)?.partitions).map(|it| (name(it), 0)));
            }
        }
        let (topology, topics) =
            (query.topology(&id, &log, SINK)?, query.sources.iter().map(|it| &*it.topic).collect());
        let launch = Launch {
            id,
            statement,
            sources: query.sources.clone(),
            topics,
            topology,
            config,
            extent: Extent::Endless,
        };
        let push = Self::start(io, launch, Sink::Rows(query.clone()), query.limit)?;
        rows.is_live = true;
        Ok(Self { columns: query.columns().to_vec(), ..push })
    }

    pub(super) fn snapshot(io: &mut Io<'_, '_>, statement: &str, query: &PullQuery) -> Step<Self> {
        let (id, mut config) = configure(io, &query.source.name, &query.settings)?;
        let log = io.node.config.processing_log();
        config.task = query.task_config(&id, &log, config.task);
        let (topology, sources) = (query.topology(&id, &log, SINK)?, vec![query.source.clone()]);
        let topics = [&*query.source.topic].into();
        let launch = Launch { id, statement, sources, topics, topology, config, extent: Extent::Snapshot };
        let gatherer = Box::new(query.gatherer(io.cx.now.wall_ms, io.cx.rng.bits()));
        Ok(Self {
            columns: query.columns().to_vec(),
            ..Self::start(io, launch, Sink::Gathered(Some(gatherer)), None)?
        })
    }

    pub(super) fn print(
        io: &mut Io<'_, '_>,
        statement: &str,
        settings: &Settings,
        print: &Print,
        rows: &mut Rows,
    ) -> Step<Self> {
        let (id, mut config) = configure(io, "PRINT", settings)?;
        config.consumer.auto_offset_reset =
            if print.from_beginning { OffsetReset::Earliest } else { OffsetReset::Latest };
        io.topic(&print.topic)?;
        let builder = StreamsBuilder::new();
        let records = builder.stream_with(&print.topic, Consumed::with(Serde::bytes(), Serde::bytes()));
        records.to_with(SINK, Produced::with(Serde::bytes(), Serde::bytes()));
        let topology = builder.build().map_err(|error| Code::STATEMENT.because(error))?;
        let (sources, topics) = (Vec::new(), [&*print.topic].into());
        let launch = Launch { id, statement, sources, topics, topology, config, extent: Extent::Endless };
        let interval = print.interval.unwrap_or(1).into();
        let sink = Sink::Printed { printer: Printer::default(), interval, seen: 0, waiting: VecDeque::new() };
        let push = Self::start(io, launch, sink, print.limit)?;
        rows.is_live = true;
        if rows.shape == Shape::Elements {
            rows.shape = Shape::Text;
        }
        Ok(push)
    }

    pub(super) fn drive(&mut self, cx: &mut Cx<'_, ()>, input: &mut Input<()>) {
        if self.failure.is_some() {
            return;
        }
        if let Err(reason) =
            isolate(|| self.run.drive(cx, input)).unwrap_or_else(|panic| Err(panic.to_string()))
        {
            self.failure.get_or_insert(reason);
        }
    }

    pub(super) fn client_deadline(&self) -> Option<Timestamp> {
        self.run.next_deadline().filter(|_| self.failure.is_none())
    }

    pub(super) fn work_at(&self, rows: &Rows) -> Option<Timestamp> {
        match self.failure {
            Some(_) => Some(Timestamp::default()),
            None => {
                self.run.work_at().filter(|_| self.can_work(rows) && matches!(self.turns, Turns::Working))
            }
        }
    }

    pub(super) fn step(&mut self, io: &mut Io<'_, '_>, rows: &mut Rows) -> Step {
        io.node.check_running()?;
        if let Some(reason) = &self.failure {
            return fail(Code::SERVER, reason);
        }
        self.turns.wait(io)?;
        // A client that has the header can rely on seeing every record that is written later.
        if self.run.is_positioned() && !std::mem::replace(&mut self.has_header, true) {
            io.waits.deadline = None;
            if !matches!(self.sink, Sink::Printed { .. }) {
                // Only a pull query on a table marks its key.
                let mut unmarked = self.columns.clone();
                unmarked.iter_mut().for_each(|column| column.role = klamm_sql::Role::Value);
                push_header(rows, Some(&self.id), &unmarked);
            }
        }
        self.print_waiting(io, rows)?;
        if self.can_work(rows) {
            self.work(io, rows)?;
            self.print_waiting(io, rows)?;
        }
        if !self.has_header {
            return Err(Stop::Pending);
        }
        if let Some(message) = self.conclude(io, rows)? {
            rows.finish(io.cx, Some(message));
            return Ok(());
        }
        if rows.is_live && io.sleep_until(self.keep_alive_at).is_ok() {
            self.keep_alive_at = io.now().after_ms(KEEP_ALIVE_MS);
            io.wake_at(self.keep_alive_at);
            rows.keep_alive();
        }
        rows.flush(io.cx);
        Err(Stop::Pending)
    }

    pub(super) fn close(self, io: &mut Io<'_, '_>) {
        io.node.transients.remove(&self.id);
        if self.run.has_spilled() {
            io.node.queries.wipes.add(&self.key_prefix);
        }
        self.run.close(io.cx);
    }

    fn start(io: &mut Io<'_, '_>, launch: Launch<'_>, sink: Sink, limit: Option<u32>) -> Step<Self> {
        let Launch { id, statement, sources, topics, topology, config, extent } = launch;
        let partitions: BTreeMap<_, _> =
            io.expected_topics(&topics)?.into_iter().map(|(name, it)| (name, it.partitions)).collect();
        let run = TransientRun::new(io.cx, &topology, &config, partitions, extent)
            .map_err(|it| Code::STATEMENT.because(it))?;
        let (job, owner) = (io.waits.id, config.client);
        io.node.transients.insert(
            id.clone(),
            Transient {
                job,
                owner,
                user: io.waits.caller.principal.clone(),
                statement: statement.into(),
                sources,
                is_closed: false,
            },
        );
        Ok(Self {
            id,
            run,
            key_prefix: config.key_prefix,
            sink,
            columns: Vec::new(),
            remaining: limit.map_or(u64::MAX, u64::from),
            failure: None,
            has_header: false,
            keep_alive_at: io.now().after_ms(KEEP_ALIVE_MS),
            turns: Turns::default(),
        })
    }

    fn can_work(&self, rows: &Rows) -> bool {
        rows.has_room() && !matches!(&self.sink, Sink::Printed { waiting, .. } if !waiting.is_empty())
    }

    fn work(&mut self, io: &mut Io<'_, '_>, rows: &mut Rows) -> Step {
        let Self { run, sink, columns, remaining, .. } = self;
        let (mut result, mut log_entries) = (Ok(()), Vec::new());
        let worked = run.work(io.cx, |partition, record| {
            if &**record.topic != SINK {
                log_entries.extend(record.value.map(Bytes::copy_from_slice));
            } else if result.is_ok() && *remaining > 0 {
                result = sink.take(partition, &record, columns, rows).map(|count| *remaining -= count);
            }
        });
        log_entries.into_iter().for_each(|entry| io.node.log_entry(io.cx, entry));
        worked.map_err(|reason| Code::SERVER.because(reason))?;
        result
    }

    /// A record may have to wait for its schema.
    fn print_waiting(&mut self, io: &mut Io<'_, '_>, rows: &mut Rows) -> Step {
        let Sink::Printed { printer, waiting, .. } = &mut self.sink else { return Ok(()) };
        while let Some((place, key, value)) = waiting.front() {
            let lines = io.with_registry(|cx, registry| {
                printer.lines(cx, registry, *place, key.as_deref(), value.as_deref())
            })?;
            for line in lines {
                match rows.shape {
                    Shape::Text => rows.push(|out| out.extend_from_slice(line.as_bytes())),
                    _ => rows.push_json(&line.into()),
                }
            }
            waiting.pop_front();
        }
        Ok(())
    }

    /// The final message, if the query has come to its end.
    fn conclude(&mut self, io: &mut Io<'_, '_>, rows: &mut Rows) -> Step<Option<&'static str>> {
        let is_closed = io.node.transients.get(&self.id).is_some_and(|query| query.is_closed);
        if let Sink::Gathered(held) = &mut self.sink
            && let Some(mut gatherer) =
                held.take_if(|gatherer| gatherer.is_complete() || self.run.is_complete())
        {
            let is_prepared = gatherer.prepare_finish();
            log_errors(io, &self.id, &mut gatherer);
            if !is_prepared? {
                *held = Some(gatherer);
                return if is_closed { Ok(Some("Query Completed")) } else { self.turns.end(io) };
            }
            let message = if gatherer.is_complete() { "Limit Reached" } else { "Query Completed" };
            push_rows(rows, &self.columns, &gatherer.finish())?;
            return Ok(Some(message));
        }
        Ok((self.remaining == 0).then_some("Limit Reached").or(is_closed.then_some("Query Completed")))
    }
}

impl Sink {
    /// Returns how many rows count towards the limit.
    fn take(
        &mut self,
        partition: i32,
        record: &OutputRecord<'_>,
        columns: &[Column],
        rows: &mut Rows,
    ) -> Step<u64> {
        match self {
            Self::Rows(query) => {
                let row = query.decode(record.key, record.value)?;
                Ok(push_row(rows, columns, &row.values, row.is_tombstone)?.into())
            }
            Self::Gathered(None) => Ok(0),
            Self::Gathered(Some(gatherer)) => {
                gatherer.add_record(record.value)?;
                push_rows(rows, columns, &gatherer.take_rows())?;
                Ok(0)
            }
            Self::Printed { interval, seen, waiting, .. } => {
                let is_chosen = seen.is_multiple_of(*interval);
                *seen += 1;
                let [key, value] =
                    [record.key, record.value].map(|bytes| bytes.filter(|_| is_chosen).map(<[u8]>::to_vec));
                waiting.extend(is_chosen.then_some(((partition, record.timestamp), key, value)));
                Ok(is_chosen.into())
            }
        }
    }
}

/// The id and the settings of a new run.
fn configure(io: &mut Io<'_, '_>, name: &str, settings: &Settings) -> Step<(String, ThreadConfig)> {
    let node = &io.node;
    if node.transients.len() >= node.config.push_queries_max {
        let limit = node.config.push_queries_max;
        return fail(
            Code::TOO_MANY,
            format_args!("{limit} push queries are running, which is the limit (ksql.max.push.queries)"),
        );
    }
    let number = (io.cx.rng.bits() >> 1).to_string();
    let mut config = node.config.thread_config("transient".into(), settings);
    config.client = node.sessions.spec(io.waits.session).clone();
    config.registry = node.config.registry_for(io.waits.caller.actor.as_ref());
    config.key_prefix = transient_prefix(&number).into();
    config.consumer.fetch_max_bytes = config.consumer.fetch_max_bytes.min(FETCH_BYTES);
    config.task.budget.memory_bytes /= MEMORY_DIVISOR;
    config.task.budget.cache_bytes = config.task.budget.cache_bytes.min(config.task.budget.memory_bytes);
    if settings.get("auto.offset.reset") != Some("earliest") {
        config.consumer.auto_offset_reset = OffsetReset::Latest;
    }
    Ok((format!("transient_{name}_{number}"), config))
}
