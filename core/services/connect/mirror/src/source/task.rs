//! Reads partitions of the source cluster, and records where the worker has written their records.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use bytes::Bytes;
use klamm_client::consumer::{
    Consumer, ConsumerCommand, ConsumerConfig, ConsumerError, ConsumerOptions, ConsumerOutcome,
    ConsumerRecord, OffsetReset, StartAt,
};
use klamm_client::producer::ProducerRecord;
use klamm_common::types::{Offset, TopicPartition};
use klamm_connect_api::client::{consumer_config, positive};
use klamm_connect_api::{
    Cx, Data, Error, Header, Input, Kind, Machine, Position, Record, Schema, SourceRecord, SourceTask,
    TaskContext, Value, Written,
};
use klamm_service::{Client, DefinedCluster, Event, Metrics, Timestamp, earliest};
use klamm_wire::Str;

use super::metrics::{PartitionMetrics, WINDOW_MS};
use super::offset_syncs::OffsetSyncs;
use super::{INCARNATIONS, PARTITIONS};
use crate::admin::warn;
use crate::class::field;
use crate::connecting::Connecting;
use crate::flow::{CONSUMER, Flow, PRODUCER, Side};
use crate::policy::Policy;
use crate::runs::{Incarnation, Recorder, RunRecord};

/// The default of `max.poll.records`.
const POLL_RECORDS: u32 = 2_000;
const POLL_TIMEOUT_MS: u32 = 60_000;
/// The default of `fetch.max.bytes`. The consumer reads about as much ahead.
const FETCH_BYTES: i32 = 4 << 20;
/// Bounds what one fetch of a partition that compresses very well is decoded to.
const DECOMPRESSED_BYTES: usize = 16 << 20;

pub(crate) fn task(cx: &Cx<'_>, flow: Flow, context: TaskContext) -> Box<dyn SourceTask> {
    let mut clusters = vec![flow.cluster(Side::Source, CONSUMER)];
    if flow.settings.boolean("emit.offset-syncs.enabled") {
        clusters.push(flow.cluster(flow.offset_syncs_topic().0, PRODUCER));
    }
    Connecting::new(cx, clusters, move |cx, clusters| MirrorTask::new(cx, &flow, &context, clusters))
}

#[derive(Clone, Debug)]
struct Partition {
    name: TopicPartition,
    remote: Str,
    position: Arc<Position>,
    /// The offset after the last record that was read, or else after the committed one.
    next: Option<Offset>,
    runs: Option<(Incarnation, Recorder)>,
    metrics: PartitionMetrics,
}

impl Partition {
    fn start(&self, reset: OffsetReset) -> Result<(TopicPartition, StartAt), Error> {
        let start = match (self.next, reset) {
            (Some(offset), _) => StartAt::Offset(offset),
            (None, OffsetReset::Earliest) => StartAt::Earliest,
            (None, OffsetReset::Latest) => StartAt::Latest,
            (None, OffsetReset::None) => {
                return Err(Error::new(format!(
                    "{} has no offset, and auto.offset.reset is none",
                    self.name
                )));
            }
        };
        Ok((self.name.clone(), start))
    }
}

/// Polled records with consecutive offsets, which the target has not acknowledged yet.
#[derive(Clone, Debug)]
struct Span {
    /// An index into `partitions`.
    partition: usize,
    offsets: std::ops::Range<Offset>,
    /// Of its last record.
    timestamp_ms: i64,
}

#[derive(Clone, Debug)]
struct MirrorTask {
    policy: Policy,
    consumer: Client<Consumer>,
    poll_records: usize,
    is_polling: bool,
    polled: Vec<ConsumerRecord>,
    /// Sorted by name.
    partitions: Vec<Partition>,
    in_flight: VecDeque<Span>,
    /// Spans that have been acknowledged since the time was last known.
    acknowledged: Vec<Span>,
    /// The partitions with runs for the next commit.
    changed: Vec<usize>,
    runs_topic: Str,
    offset_syncs: Option<OffsetSyncs>,
    bytes_schema: Schema,
    offset_key: Str,
    window_start: Timestamp,
    /// Whether an error of the consumer was logged in this window.
    has_warned: bool,
}

impl MirrorTask {
    fn new(
        cx: &mut Cx<'_>,
        flow: &Flow,
        context: &TaskContext,
        clusters: &[DefinedCluster],
    ) -> Result<Self, Error> {
        let offset_syncs = clusters.get(1).map(|cluster| OffsetSyncs::new(cx, flow, cluster)).transpose()?;
        let partitions = assigned(flow, context, offset_syncs.is_some())?;
        let properties = flow.client(Side::Source, CONSUMER);
        let mut config = ConsumerConfig {
            cluster: clusters[0].config.clone(),
            auto_offset_reset: OffsetReset::Earliest,
            fetch_max_bytes: FETCH_BYTES,
            max_partition_decompressed_bytes: DECOMPRESSED_BYTES,
            ..ConsumerConfig::default()
        };
        consumer_config(&properties, &mut config)?;
        config.cluster.allow_auto_create_topics = false;
        let starts = partitions.iter().map(|partition| partition.start(config.auto_offset_reset));
        let starts = starts.collect::<Result<_, _>>()?;
        let mut options = ConsumerOptions::default();
        options.max_buffered_bytes = config.fetch_max_bytes.max(FETCH_BYTES) as usize;
        let mut consumer =
            Client::open_in(cx, &clusters[0], |_, rng| Consumer::with_options(config, options, rng));
        consumer.command(cx, ConsumerCommand::Assign(starts));
        Ok(Self {
            policy: flow.policy.clone(),
            consumer,
            poll_records: positive(&properties, "max.poll.records", POLL_RECORDS)? as usize,
            is_polling: false,
            polled: Vec::new(),
            partitions,
            in_flight: VecDeque::new(),
            acknowledged: Vec::new(),
            changed: Vec::new(),
            runs_topic: flow.policy.runs_topic(),
            offset_syncs,
            bytes_schema: Schema::optional(Kind::Bytes),
            offset_key: "offset".into(),
            window_start: cx.now.monotonic,
            has_warned: false,
        })
    }

    fn take_outcomes(&mut self, cx: &mut Cx<'_>) -> Result<(), Error> {
        while let Some(outcome) = self.consumer.outcome() {
            match outcome {
                ConsumerOutcome::Polled(records) => (self.polled, self.is_polling) = (records, false),
                ConsumerOutcome::Error(ConsumerError::Partition(..)) if self.has_warned => {}
                ConsumerOutcome::Error(ConsumerError::Partition(name, code)) => {
                    self.has_warned = true;
                    warn(cx, "cannot read a partition; retrying", &name.to_string(), code);
                }
                ConsumerOutcome::Error(error) => {
                    return Err(Error::new(format!(
                        "Cannot read from the cluster {}: {error}",
                        self.policy.source
                    )));
                }
                _ => {}
            }
        }
        Ok(())
    }

    fn measure(&mut self, cx: &Cx<'_>) {
        for span in self.acknowledged.drain(..) {
            self.partitions[span.partition]
                .metrics
                .current
                .latency_ms
                .observe(cx.now.wall_ms, span.timestamp_ms);
        }
        if self.window_start.after_ms(WINDOW_MS) <= cx.now.monotonic {
            let length = cx.now.monotonic.since(self.window_start);
            self.partitions.iter_mut().for_each(|partition| partition.metrics.end_window(length));
            (self.window_start, self.has_warned) = (cx.now.monotonic, false);
        }
    }

    /// Notes a record as in flight, and returns the index of its partition.
    fn track(&mut self, cx: &mut Cx<'_>, record: &ConsumerRecord) -> usize {
        let (offset, timestamp_ms) = (record.offset, record.timestamp_ms);
        let last =
            self.in_flight.back_mut().filter(|span| self.partitions[span.partition].name == record.partition);
        let index = match last {
            Some(span) if span.offsets.end == offset => {
                (span.offsets.end, span.timestamp_ms) = (offset + 1, timestamp_ms);
                span.partition
            }
            _ => {
                let found =
                    self.partitions.binary_search_by(|partition| partition.name.cmp(&record.partition));
                let partition = found.expect("the consumer reads only assigned partitions");
                self.in_flight.push_back(Span { partition, offsets: offset..offset + 1, timestamp_ms });
                partition
            }
        };
        let partition = &mut self.partitions[index];
        if let Some(expected) = partition.next.replace(offset + 1).filter(|expected| *expected > offset) {
            let event = Event::warn("a source partition was truncated or recreated")
                .with("partition", partition.name.to_string());
            cx.observe(event.with("expected_offset", expected).with("offset", offset));
        }
        partition.metrics.current.bytes += record.value.as_ref().map_or(0, Bytes::len) as u64;
        partition.metrics.current.age_ms.observe(cx.now.wall_ms, timestamp_ms);
        index
    }

    fn convert(&self, partition: &Partition, read: ConsumerRecord) -> SourceRecord {
        let data = |bytes: Option<Bytes>| {
            Data::new(self.bytes_schema.clone(), bytes.map_or(Value::Null, Value::Bytes))
        };
        let mut record = Record::new(partition.remote.clone(), data(read.key), data(read.value));
        record.partition = Some(partition.name.partition);
        record.timestamp = (read.timestamp_ms >= 0).then_some(read.timestamp_ms);
        record.headers =
            read.headers.into_iter().map(|(name, value)| Header { name, data: data(value) }).collect();
        SourceRecord::new(
            record,
            partition.position.clone(),
            vec![(self.offset_key.clone(), read.offset.into())],
        )
    }
}

/// The partitions in the task's configuration, sorted.
fn assigned(flow: &Flow, context: &TaskContext, has_runs: bool) -> Result<Vec<Partition>, Error> {
    let incarnations = flow.assigned(INCARNATIONS).filter(|_| has_runs).filter_map(|item| {
        let (topic, incarnation) = item.split_once(':')?;
        Some((topic, Incarnation(u64::from_str_radix(incarnation, 16).ok()?)))
    });
    let incarnations: BTreeMap<&str, Incarnation> = incarnations.collect();
    let mut partitions = BTreeMap::new();
    for item in flow.assigned(PARTITIONS) {
        let parsed =
            item.trim().rsplit_once('-').and_then(|(topic, index)| Some((topic, index.parse::<i32>().ok()?)));
        let (topic, index) =
            parsed.ok_or_else(|| Error::config(format!("Invalid item {item} in {PARTITIONS}")))?;
        // The order in which Java's hash map has these keys.
        let position: Position = vec![
            ("cluster".into(), (*flow.policy.source).into()),
            ("partition".into(), index.into()),
            ("topic".into(), topic.into()),
        ];
        let committed = context.offsets.get(&position).and_then(|offset| field(offset, "offset")?.as_i64());
        let next = committed.filter(|offset| *offset >= 0).map(|offset| offset.saturating_add(1));
        let recorder = Recorder::new(next.unwrap_or(0), context.is_exactly_once, flow.flaw);
        let partition = Partition {
            name: TopicPartition { topic: topic.into(), partition: index },
            remote: flow.policy.remote(topic),
            position: Arc::new(position),
            next,
            runs: incarnations.get(topic).map(|incarnation| (*incarnation, recorder)),
            metrics: PartitionMetrics::default(),
        };
        partitions.insert(partition.name.clone(), partition);
    }
    Ok(partitions.into_values().collect())
}

impl Machine for MirrorTask {
    fn handle(&mut self, cx: &mut Cx<'_>, mut input: Input) -> Result<(), Error> {
        self.consumer.drive(cx, &mut input);
        if let Some(offset_syncs) = &mut self.offset_syncs {
            offset_syncs.handle(cx, &mut input);
        }
        self.measure(cx);
        self.take_outcomes(cx)
    }

    fn next_deadline(&self) -> Option<Timestamp> {
        let offset_syncs = self.offset_syncs.as_ref().and_then(OffsetSyncs::next_deadline);
        earliest([self.consumer.next_deadline(), offset_syncs, Some(self.window_start.after_ms(WINDOW_MS))])
    }

    fn metrics(&self, into: &mut Metrics) {
        let (source, target) = (("source", &*self.policy.source), ("target", &*self.policy.target));
        for Partition { name, remote, metrics, .. } in &self.partitions {
            let labels = [source, target, ("topic", remote), ("partition", &name.partition.to_string())];
            metrics.report(into, &labels);
            let consumer = self.consumer.machine();
            if let Some((end, position)) = consumer.high_watermark(name).zip(consumer.position(name)) {
                let help = "Offsets in the source that have not been read.";
                into.gauge("klamm_mirror_lag_records", help, &labels, (end - position).max(0) as f64);
            }
        }
    }
}

impl SourceTask for MirrorTask {
    fn poll(&mut self, cx: &mut Cx<'_>, into: &mut Vec<SourceRecord>) -> Result<(), Error> {
        self.measure(cx);
        if self.polled.is_empty() && !self.is_polling {
            self.is_polling = true;
            let poll = ConsumerCommand::Poll { max_records: self.poll_records, timeout_ms: POLL_TIMEOUT_MS };
            self.consumer.command(cx, poll);
            self.take_outcomes(cx)?;
        }
        into.reserve(self.polled.len());
        for record in std::mem::take(&mut self.polled) {
            let index = self.track(cx, &record);
            into.push(self.convert(&self.partitions[index], record));
        }
        Ok(())
    }

    fn stored(&mut self, written: Option<&Written>) {
        let span = self.in_flight.front_mut().expect("the worker reports each polled record once");
        let (index, upstream) = (span.partition, span.offsets.next().expect("a span is not empty"));
        self.acknowledged.extend(self.in_flight.pop_front_if(|span| span.offsets.is_empty()));
        let (Some(written), partition) = (written, &mut self.partitions[index]) else { return };
        partition.metrics.current.records += 1;
        let Some((_, recorder)) = &mut partition.runs else { return };
        // A transform may have sent the record elsewhere.
        if written.offset < 0
            || written.partition != partition.name.partition
            || written.topic != partition.remote
        {
            recorder.skip(upstream);
        } else if recorder.record(upstream, written.offset) {
            self.changed.push(index);
        }
    }

    fn before_commit(&mut self, cx: &mut Cx<'_>, into: &mut Vec<ProducerRecord>) {
        self.measure(cx);
        for index in self.changed.drain(..) {
            let Partition { name, runs: Some((incarnation, recorder)), .. } = &mut self.partitions[index]
            else {
                continue;
            };
            for runs in recorder.take() {
                if let (Some(offset_syncs), Some(last)) = (&mut self.offset_syncs, runs.last()) {
                    offset_syncs.stage(name, last);
                }
                let (key, value) =
                    RunRecord { partition: name.clone(), incarnation: *incarnation, runs }.encode();
                let (topic, key, value) = (self.runs_topic.clone(), Some(key), Some(value));
                into.push(ProducerRecord {
                    topic,
                    partition: Some(0),
                    key,
                    value,
                    ..ProducerRecord::default()
                });
            }
        }
    }

    fn committed(&mut self, _cx: &mut Cx<'_>) -> Result<(), Error> {
        self.offset_syncs.iter_mut().for_each(OffsetSyncs::on_committed);
        Ok(())
    }
}
