//! Builds the topology of a plan.
//!
//! Every store and internal topic is named after its operator, so that no name depends on filters or projections.

mod aggregate;
pub(crate) mod encoding;
mod join;
mod serdes;
mod stage;
mod steps;
mod timestamp;

use std::cell::Cell;
use std::time::Duration;

use klamm_sql_syntax::SqlError;
use klamm_streams_core::{Consumed, KStream, KTable, Materialized, Produced, StreamsBuilder, Topology};

pub(crate) use self::aggregate::Functions;
pub(crate) use self::serdes::{Key, Row, internal_key_serde};
use self::serdes::{key_serde, row_serde, source_serde};
use self::stage::{Stage, Update};
pub(crate) use self::steps::{Host, apply_all, extra_value, take_group};
pub(crate) use self::timestamp::TimestampRule;
use crate::catalog::{PersistentQuery, Source};
use crate::log::ProcessingLog;
use crate::query::{Input, KeyEncoding, Node, QueryPlan, Step};
use crate::settings::{IDLE_TIMEOUT, Settings, THROW_ON_INVALID_TIMESTAMP};

/// The store with the states of an aggregation.
pub(crate) const AGGREGATE_STORE: &str = "aggregate";
/// The store with the rows of a table that is not an aggregation.
pub(crate) const RESULT_STORE: &str = "result";

pub(crate) fn persistent_topology(
    query: &PersistentQuery,
    plan: &QueryPlan,
    log: &ProcessingLog,
) -> Result<Topology, SqlError> {
    let mut builder = Builder::new(&query.id, &query.settings, log);
    let Some(sink) = &query.sink else {
        let _rows = builder.stream(&plan.root, Vec::new())?.to_table_with(Builder::store(
            RESULT_STORE,
            &plan.root,
            None,
        ));
        return builder.finish();
    };
    builder.row_ttl_ms = sink.row_ttl_ms;
    let mut last: Vec<_> = TimestampRule::of(sink)?.into_iter().map(Step::Timestamp).collect();
    last.extend([Step::NullKey(sink.key.clone()), Step::NullRow(sink.value.clone())]);
    let key = key_serde(&KeyEncoding::External(sink.key.clone()), sink.window)?;
    let produced = Produced::with(key, sink.value.codec()?.serde()).with_name("sink");
    builder.result(&plan.root, last, true)?.to_with(&sink.topic, produced);
    builder.finish()
}

/// A topology that writes the records of a node to a topic, in the internal format.
pub(crate) fn transient_topology(
    node: &Node,
    (query_id, settings): (&str, &Settings),
    log: &ProcessingLog,
    topic: &str,
) -> Result<Topology, SqlError> {
    let builder = Builder::new(query_id, settings, log);
    let last = if node.is_table { Vec::new() } else { vec![Step::RequireRow] };
    let produced = Produced::with(internal_key_serde(node.window), row_serde()).with_name("sink");
    builder.result(node, last, node.is_filtered || node.row_ttl_ms.is_some())?.to_with(topic, produced);
    builder.finish()
}

/// The output of a node before its steps.
enum Flow {
    Stream(KStream<Key, Row>),
    Table(KTable<Key, Row>),
    Updates(KStream<Key, Update>),
}

struct Builder<'a> {
    streams: StreamsBuilder,
    query_id: &'a str,
    settings: &'a Settings,
    log: &'a ProcessingLog,
    /// That of the sink.
    row_ttl_ms: Option<i64>,
    sources: Cell<u64>,
    stages: Cell<u64>,
}

impl<'a> Builder<'a> {
    fn new(query_id: &'a str, settings: &'a Settings, log: &'a ProcessingLog) -> Self {
        let streams = StreamsBuilder::new();
        streams.default_serde(internal_key_serde(None)).default_serde(row_serde());
        Self {
            streams,
            query_id,
            settings,
            log,
            row_ttl_ms: None,
            sources: Cell::new(0),
            stages: Cell::new(0),
        }
    }

    fn finish(self) -> Result<Topology, SqlError> {
        self.streams.build().map_err(|error| SqlError::new(format!("The query has an {error}")))
    }

    /// The records of the root after some last steps. An aggregation has its own store; another table gets one on request.
    fn result(&self, root: &Node, last: Vec<Step>, is_stored: bool) -> Result<KStream<Key, Row>, SqlError> {
        if !root.is_table {
            return self.stream(root, last);
        }
        let mut stream = self.stream(root, Vec::new())?;
        if !matches!(root.input, Input::Aggregate(_)) {
            let options = if is_stored {
                Self::store(RESULT_STORE, root, self.row_ttl_ms)
            } else {
                Materialized::new()
            };
            let table = stream.to_table_with(options);
            // A filter of a stored table omits the tombstones of the rows that the table does not have.
            stream = if root.is_filtered { table.filter(|_, _| true) } else { table }.to_stream();
        }
        Ok(self.process(stream, last))
    }

    /// The records of a node after its steps and some more. Those of a table include tombstones.
    fn stream(&self, node: &Node, more: Vec<Step>) -> Result<KStream<Key, Row>, SqlError> {
        let flow = match &node.input {
            Input::Source { source, decoded, width } => Flow::Stream(self.source(source, decoded, *width)?),
            Input::Join(join) => self.join(node, join, false)?,
            Input::Aggregate(aggregate) => self.aggregate(node, aggregate)?,
        };
        let steps = node.steps.iter().cloned().chain(more).collect();
        Ok(match flow {
            Flow::Stream(stream) => self.process(stream, steps),
            Flow::Table(table) => self.process(table.to_stream(), steps),
            Flow::Updates(updates) => {
                let (name, stage) = self.stage(steps);
                updates.with_name(&name).process_values(stage, &[])
            }
        })
    }

    fn process(&self, stream: KStream<Key, Row>, steps: Vec<Step>) -> KStream<Key, Row> {
        if steps.is_empty() {
            return stream;
        }
        let (name, stage) = self.stage(steps);
        // The plan has its own repartition topics, so the builder need not know that a step changes the key.
        stream.with_name(&name).process_values(stage, &[])
    }

    fn stage(&self, steps: Vec<Step>) -> (String, Stage) {
        let number = next(&self.stages);
        (format!("steps-{number}"), Stage::new(steps, self.query_id, number, self.log))
    }

    fn source(&self, source: &Source, decoded: &[bool], width: usize) -> Result<KStream<Key, Row>, SqlError> {
        let key = key_serde(&KeyEncoding::External(source.key.clone()), source.window)?;
        let extractor =
            timestamp::extractor(TimestampRule::of(source)?, self.settings.flag(THROW_ON_INVALID_TIMESTAMP));
        let consumed = Consumed::with(key, source_serde(source.value.codec()?.only(decoded), width))
            .with_name(&format!("source-{}", next(&self.sources)))
            .with_timestamp_extractor(extractor);
        Ok(self.streams.stream_with(&source.topic, consumed))
    }

    /// A store for the rows of a node, which last for the shorter of its own TTL and this one.
    fn store(name: &str, node: &Node, ttl_ms: Option<i64>) -> Materialized<Key, Row> {
        let store = Materialized::with(internal_key_serde(node.window), row_serde()).with_name(name);
        match node.row_ttl_ms.into_iter().chain(ttl_ms).min() {
            Some(ttl_ms) => store.with_ttl(duration(ttl_ms)),
            None => store,
        }
    }

    fn idle_timeout(&self) -> Option<Duration> {
        self.settings.number(IDLE_TIMEOUT).map(duration)
    }
}

fn next(counter: &Cell<u64>) -> u64 {
    counter.set(counter.get() + 1);
    counter.get()
}

fn duration(millis: i64) -> Duration {
    Duration::from_millis(millis.max(0).unsigned_abs())
}
