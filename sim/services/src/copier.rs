//! Two clusters, and HTTP between processes: a sender reads a topic in one cluster, and streams its records to receivers, which
//! write them to the other one. Every record arrives at least once, and the first copies keep their order.
//!
//! A request has one line for each record: its partition and its number. The response has one byte for each record that is
//! acknowledged, and ends when all are.

use std::collections::{BTreeMap, BTreeSet};

use klamm_client::consumer::{
    Consumer, ConsumerCommand, ConsumerConfig, ConsumerOutcome, ConsumerRecord, StartAt,
};
use klamm_client::producer::{
    Producer, ProducerCommand, ProducerConfig, ProducerOutcome, ProducerRecord, RecordId,
};
use klamm_common::types::TopicPartition;
use klamm_service::http::{Method, StatusCode};
use klamm_service::{
    Body, Client, ClientSpec, Cx, Event, ExchangeId, Halt, HttpEffect, HttpInput, Input, RequestHead,
    ResponseHead, Service, Timestamp, earliest,
};
use klamm_sim::workload::Activity;
use klamm_sim_host::{
    Bug, CheckCode, Checker, Cluster, Draw, Observation, Origin, Process, Source, Stage, Topic, Workload,
    committed_records, host, url,
};

use crate::support::{ERROR, event, field, number, unexpected, within};

const TOPIC: &str = "orders";
const SOURCE: &str = "source";
const TARGET: &str = "target";
const RECEIVERS: u64 = 2;
/// A receiver stops reading a request while this many of its records are not acknowledged.
const UNACKNOWLEDGED_MAX: usize = 3;

const COPY: CheckCode = CheckCode::new("COPY", "the target cluster lacks a record, or has it out of order");
const RESPONDS_EARLY: Bug = Bug::new(
    "respond-before-acknowledged",
    "a receiver ends its response before the records are acknowledged",
);
const FAILURE_AS_END: Bug =
    Bug::new("failure-as-end", "the sender takes a response that has broken off as complete");

pub(crate) struct Copier;

impl Workload for Copier {
    fn name(&self) -> &str {
        "copier"
    }

    fn description(&self) -> &str {
        "copies a topic from one cluster to another, over streamed HTTP between processes"
    }

    fn checks(&self) -> &[CheckCode] {
        &[COPY, ERROR]
    }

    fn bugs(&self) -> &[Bug] {
        &[RESPONDS_EARLY, FAILURE_AS_END]
    }

    fn clusters(&self, draw: &mut Draw) -> Vec<Cluster> {
        let topic = Topic::new(TOPIC, draw.partitions(1, 2));
        vec![Cluster::new(SOURCE).topic(topic.clone()), Cluster::new(TARGET).topic(topic)]
    }

    fn start(&self, stage: &mut Stage) -> Box<dyn Activity> {
        let (records, partitions) = (stage.draw().records(20, 80), stage.clusters()[0].topics[0].partitions);
        let (responds_early, ignores_failures) =
            (stage.has_bug(RESPONDS_EARLY.name), stage.has_bug(FAILURE_AS_END.name));
        let mut processes = vec![
            Source::new(TOPIC, records).cluster(SOURCE).process(stage),
            Process::new("sender", move |cx| Sender::new(cx, partitions as u8, ignores_failures)),
        ];
        for index in 0..RECEIVERS {
            let process =
                Process::new(format!("receiver-{index}"), move |cx| Receiver::new(cx, responds_early));
            processes.push(process.listening().tasks(stage.draw().between(1, 2) as usize));
        }
        host(stage, processes, CopyChecker { records: records as usize, copied: BTreeSet::new() })
    }
}

/// Its store has the next offset of each partition.
#[derive(Clone, Debug)]
struct Sender {
    consumer: Client<Consumer>,
    ignores_failures: bool,
    batch: Vec<ConsumerRecord>,
    /// The exchange, and how many records of the batch are written to it.
    exchange: Option<(ExchangeId, usize)>,
    send_at: Option<Timestamp>,
}

const POLL: ConsumerCommand = ConsumerCommand::Poll { max_records: 8, timeout_ms: 1_000 };

impl Sender {
    fn new(cx: &mut Cx<'_, ()>, partitions: u8, ignores_failures: bool) -> Self {
        let opened = Client::open(cx, ClientSpec::cluster(SOURCE), |cluster, rng| {
            Consumer::new(ConsumerConfig { cluster, ..ConsumerConfig::default() }, rng)
        });
        let mut consumer = opened.expect("the run has this cluster");
        let start = |partition: u8| {
            let offset = number(cx.store.get(&[partition]).expect("it is in memory").as_ref());
            (
                TopicPartition { topic: TOPIC.into(), partition: partition.into() },
                StartAt::Offset(offset.unwrap_or(0)),
            )
        };
        let assignment = (0..partitions).map(start).collect();
        consumer.command(cx, ConsumerCommand::Assign(assignment));
        consumer.command(cx, POLL);
        Self { consumer, ignores_failures, batch: Vec::new(), exchange: None, send_at: None }
    }

    fn write_next(&mut self, cx: &mut Cx<'_, ()>) {
        let Some((id, written)) = &mut self.exchange else { return };
        match self.batch.get(*written) {
            Some(it) => cx.write(
                *id,
                format!("{} {}\n", it.partition.partition, number(it.value.as_ref()).unwrap_or(-1)),
            ),
            None => cx.end(*id),
        }
        *written += 1;
    }

    fn complete(&mut self, cx: &mut Cx<'_, ()>) {
        self.exchange = None;
        for record in std::mem::take(&mut self.batch) {
            let next = (record.offset + 1).to_string();
            cx.store.put(&[record.partition.partition as u8], next.as_bytes()).expect("it is in memory");
            cx.observe(
                Event::debug("has copied").with("number", number(record.value.as_ref()).unwrap_or(-1)),
            );
        }
        if cx.rng.below(2) == 0 {
            cx.store.commit().expect("it is in memory");
        }
        self.consumer.command(cx, POLL);
    }
}

impl Service for Sender {
    type Call = ();
    type Reply = ();

    fn handle(&mut self, cx: &mut Cx<'_, ()>, mut input: Input<()>) {
        self.consumer.drive(cx, &mut input);
        match input {
            Input::Stop => return cx.halt(Halt::Done),
            Input::Http(id, _) if self.exchange.is_none_or(|(current, _)| current != id) => {
                unexpected(cx, "a finished exchange has an input");
            }
            Input::Http(_, HttpInput::Writable) => self.write_next(cx),
            Input::Http(_, HttpInput::End) => self.complete(cx),
            Input::Http(_, HttpInput::Closed(_)) if self.ignores_failures => self.complete(cx),
            Input::Http(_, HttpInput::Closed(_)) => {
                (self.exchange, self.send_at) = (None, Some(within(cx, 300)))
            }
            _ => {}
        }
        while let Some(outcome) = self.consumer.outcome() {
            match outcome {
                ConsumerOutcome::Polled(records) if records.is_empty() => self.consumer.command(cx, POLL),
                ConsumerOutcome::Polled(records) => {
                    (self.batch, self.send_at) = (records, Some(cx.now.monotonic))
                }
                ConsumerOutcome::Error(error) => unexpected(cx, error),
                _ => {}
            }
        }
        if self.send_at.take_if(|at| *at <= cx.now.monotonic).is_some() {
            let target = format!("{}/records", url(&format!("receiver-{}", cx.rng.below(RECEIVERS))));
            let head = RequestHead::new(Method::POST, target.parse().expect("a URL"));
            self.exchange = Some((cx.request(head, Body::Streamed), 0));
            self.write_next(cx);
        }
    }

    fn next_deadline(&self) -> Option<Timestamp> {
        earliest([self.consumer.next_deadline(), self.send_at])
    }
}

#[derive(Clone, Debug, Default)]
struct Upload {
    /// The start of a line.
    partial: String,
    unacknowledged: usize,
    has_ended: bool,
}

#[derive(Clone, Debug)]
struct Receiver {
    producer: Client<Producer>,
    responds_early: bool,
    uploads: BTreeMap<ExchangeId, Upload>,
    records: BTreeMap<RecordId, ExchangeId>,
    last_record: u64,
}

impl Receiver {
    fn new(cx: &mut Cx<'_, ()>, responds_early: bool) -> Self {
        let opened = Client::open(cx, ClientSpec::cluster(TARGET), |cluster, rng| {
            Producer::new(ProducerConfig { cluster, max_block_ms: 120_000, ..ProducerConfig::default() }, rng)
        });
        let producer = opened.expect("the run has this cluster");
        Self { producer, responds_early, uploads: BTreeMap::new(), records: BTreeMap::new(), last_record: 0 }
    }

    fn on_data(&mut self, cx: &mut Cx<'_, ()>, id: ExchangeId, data: &[u8]) {
        let upload = self.uploads.get_mut(&id).expect("data follows a request");
        assert!(upload.unacknowledged < UNACKNOWLEDGED_MAX, "data arrives although the exchange is paused");
        upload.partial.push_str(str::from_utf8(data).expect("the sender writes ASCII"));
        while let Some(end) = upload.partial.find('\n') {
            let line: String = upload.partial.drain(..=end).collect();
            let (partition, value) = line.trim_end().split_once(' ').expect("a line has two fields");
            let (partition, value) = (partition.parse().ok(), Some(value.to_owned().into()));
            let record =
                ProducerRecord { topic: TOPIC.into(), partition, value, ..ProducerRecord::default() };
            (self.last_record, upload.unacknowledged) = (self.last_record + 1, upload.unacknowledged + 1);
            self.records.insert(RecordId(self.last_record), id);
            self.producer.command(cx, ProducerCommand::Send(RecordId(self.last_record), record));
        }
        if upload.unacknowledged >= UNACKNOWLEDGED_MAX {
            cx.http(id, HttpEffect::Pause);
        }
    }

    fn on_acknowledged(&mut self, cx: &mut Cx<'_, ()>, record: RecordId) {
        let id = self.records.remove(&record).expect("a record has one outcome");
        let Some(upload) = self.uploads.get_mut(&id) else { return };
        upload.unacknowledged -= 1;
        cx.write(id, ".");
        if upload.unacknowledged == UNACKNOWLEDGED_MAX - 1 {
            cx.http(id, HttpEffect::Resume);
        }
    }
}

impl Service for Receiver {
    type Call = ();
    type Reply = ();

    fn handle(&mut self, cx: &mut Cx<'_, ()>, mut input: Input<()>) {
        self.producer.drive(cx, &mut input);
        match input {
            Input::Stop => return cx.halt(Halt::Done),
            Input::Http(id, HttpInput::Request(_)) => {
                self.uploads.insert(id, Upload::default());
                cx.respond_with(id, ResponseHead::new(StatusCode::OK), Body::Streamed);
            }
            Input::Http(id, HttpInput::Data(data)) => self.on_data(cx, id, &data),
            Input::Http(id, HttpInput::End) => {
                self.uploads.get_mut(&id).expect("it has begun").has_ended = true
            }
            Input::Http(id, HttpInput::Closed(_)) => _ = self.uploads.remove(&id),
            _ => {}
        }
        while let Some(outcome) = self.producer.outcome() {
            match outcome {
                ProducerOutcome::Delivered { record, .. } => self.on_acknowledged(cx, record),
                ProducerOutcome::Failed { reason, .. } => unexpected(cx, reason),
                _ => {}
            }
        }
        let is_done =
            |_: &ExchangeId, it: &mut Upload| it.has_ended && (it.unacknowledged == 0 || self.responds_early);
        self.uploads.extract_if(.., is_done).for_each(|(id, _)| cx.end(id));
    }

    fn next_deadline(&self) -> Option<Timestamp> {
        self.producer.next_deadline()
    }
}

#[derive(Debug)]
struct CopyChecker {
    records: usize,
    copied: BTreeSet<i64>,
}

impl Checker for CopyChecker {
    fn observe(&mut self, stage: &mut Stage, origin: &Origin, observation: Observation<'_>) {
        let event = event(stage, origin, observation).filter(|event| event.name == "has copied");
        self.copied.extend(event.map(|event| field(event, "number")));
    }

    fn unfinished(&mut self, stage: &mut Stage) -> Option<String> {
        if self.copied.len() < self.records {
            return Some(format!("the sender has copied {} of {} records", self.copied.len(), self.records));
        }
        let mut clusters = [SOURCE, TARGET].into_iter();
        clusters
            .find(|it| committed_records(stage, it, TOPIC).is_none())
            .map(|it| format!("{it} has no complete replica"))
    }

    fn check(&mut self, stage: &mut Stage) {
        let read = |cluster| {
            let records = committed_records(stage, cluster, TOPIC).expect("the run has waited for them");
            records
                .iter()
                .map(|record| (record.partition, record.number().unwrap_or(u64::MAX)))
                .collect::<Vec<_>>()
        };
        let (originals, mut copies, mut seen) = (read(SOURCE), read(TARGET), BTreeSet::new());
        copies.retain(|copy| seen.insert(*copy));
        stage.compared(COPY, originals.len());
        assert_eq!(originals.len(), self.records, "the source cluster has every record once");
        if let Some((partition, number)) = originals.iter().find(|original| !seen.contains(original)) {
            let sentence = format!("record {number} counts as copied, but is not in the target cluster");
            stage.violate(COPY, format!("{TOPIC}-{partition}"), sentence);
        } else if originals != copies {
            stage.violate(
                COPY,
                TOPIC,
                "the first copies in the target cluster differ from the source in order or content",
            );
        }
    }
}
