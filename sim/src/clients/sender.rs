//! A producer as programs use it: the client machine of the core, with batches, retries and epochs of its own. What it says
//! of each record is held against the log like the word of any other producer: that it is written, or that it is not.

use klamm_client::producer::{
    Acks, Producer, ProducerCommand, ProducerConfig, ProducerOutcome, ProducerRecord, RecordId as Number,
};
use klamm_core::Rng;
use klamm_core::flaw::Flaw;
use klamm_core::sorted::SortedMap;
use klamm_core::types::{LeaderEpoch, TopicPartition};
use klamm_wire::messages::{ProduceResponse, Response};

use super::machine::{Driver, cluster_config};
use super::record::RecordId;
use super::{ClientEffect, ClientInput, SimClient};
use crate::clock::Time;
use crate::coverage::Point;
use crate::ledger::{Ledger, Level, PartitionId};
use crate::network::{NodeId, Stamp};
use crate::random::Stream;

/// Records without an outcome, at most.
const WAITING_MAX: u32 = 60;

/// How a sender behaves.
#[derive(Clone, Debug)]
pub struct SenderConfig {
    /// Index in the ledger.
    pub producer: u32,
    /// `enable.idempotence`.
    pub idempotent: bool,
    /// `acks`.
    pub acks: Acks,
    /// `max.in.flight.requests.per.connection`.
    pub in_flight_max: usize,
    /// `batch.size`.
    pub batch_bytes: usize,
    /// `linger.ms`.
    pub linger_ms: u32,
    /// Where it writes.
    pub partitions: Vec<PartitionId>,
    /// Filler bytes per record, at most.
    pub filler_max: u32,
    /// Milliseconds between records, at most.
    pub pause_ms_max: u64,
    /// It ends after so many records.
    pub records: u32,
    /// A deliberate mistake of clients.
    pub flaw: Option<Flaw>,
}

/// What a leader has said, and what it had lived through then.
#[derive(Clone, Debug, Default)]
struct Told {
    stamp: Stamp,
    /// Leader epochs of what was acknowledged, as the world knows them.
    epochs: SortedMap<TopicPartition, LeaderEpoch>,
}

/// A sender of the workload.
#[derive(Clone, Debug)]
pub struct Sender {
    config: SenderConfig,
    driver: Driver<Producer>,
    next_number: u32,
    waiting: u32,
    next_at: Time,
    ending: bool,
    random: Stream,
}

impl Sender {
    /// A sender that starts at `start` and knows these brokers.
    pub fn new(seed: u64, start: Time, bootstrap: &[NodeId], config: SenderConfig) -> Self {
        let mut random = Stream::numbered(seed, "sender", config.producer.into());
        let name = format!("sender-{}", config.producer);
        let producer = ProducerConfig {
            cluster: cluster_config(&name, bootstrap, config.flaw, &mut random),
            acks: config.acks,
            enable_idempotence: config.idempotent,
            batch_size: config.batch_bytes,
            linger_ms: config.linger_ms,
            max_block_ms: 20_000,
            delivery_timeout_ms: u32::try_from(random.scaled(3_100, 20_000)).expect("small"),
            max_in_flight: config.in_flight_max,
            ..ProducerConfig::default()
        };
        let machine = Producer::new(producer, Rng::new(random.below(u64::MAX)));
        Self {
            config,
            driver: Driver::new(machine),
            next_number: 0,
            waiting: 0,
            next_at: start,
            ending: false,
            random,
        }
    }

    fn is_sending(&self) -> bool {
        !self.ending && self.next_number < self.config.records && self.waiting < WAITING_MAX
    }

    fn id(&self, number: u32) -> RecordId {
        RecordId { producer: self.config.producer, number }
    }

    fn send(&mut self, now: Time, ledger: &mut Ledger, fx: &mut Vec<ClientEffect>) -> Vec<ProducerOutcome> {
        let partition = *self.random.pick(&self.config.partitions);
        let id = self.id(self.next_number);
        let timestamp = ledger.timestamps.of(now, partition, id);
        ledger.sent(id, partition, timestamp);
        let facts = &ledger.partitions[partition];
        // A tombstone has no value to hold its name.
        let name = facts.is_compacted.then(|| ("name".into(), Some(format!("{id}.").into())));
        let record = ProducerRecord {
            topic: facts.name.topic.clone(),
            partition: Some(facts.name.partition),
            timestamp_ms: Some(timestamp),
            key: id.key_in(facts.is_compacted).map(Into::into),
            value: id.value_in(facts.is_compacted, self.config.filler_max).map(Into::into),
            headers: name.into_iter().collect(),
        };
        let number = Number(self.next_number.into());
        self.next_number += 1;
        self.waiting += 1;
        // Some come together, and share a batch.
        let pause_ms = if self.random.chance(700_000) { 0 } else { self.config.pause_ms_max };
        self.next_at = now.after_ms(self.random.below(pause_ms + 1));
        self.driver.command(now, ProducerCommand::Send(number, record), fx)
    }

    fn on_outcome(&mut self, now: Time, outcome: ProducerOutcome, told: &Told, ledger: &mut Ledger) {
        let id = |record: Number| self.id(u32::try_from(record.0).expect("few records"));
        match outcome {
            ProducerOutcome::Delivered { record, partition, offset, .. } => {
                let level = if self.config.acks == Acks::All { Level::Committed } else { Level::Leader };
                let epoch = told.epochs.get(&partition).copied().unwrap_or(-1);
                ledger.acknowledged(now, id(record), offset, level, epoch, &told.stamp);
                self.waiting -= 1;
            }
            ProducerOutcome::Failed { record, maybe_written, .. } => {
                ledger.coverage.hit(Point::SenderGaveUp);
                if !maybe_written {
                    ledger.refused(id(record));
                }
                self.waiting -= 1;
            }
            ProducerOutcome::Flushed
            | ProducerOutcome::Initialized
            | ProducerOutcome::TransactionEnded { .. }
            | ProducerOutcome::TransactionFailed { .. }
            | ProducerOutcome::Closed => {}
        }
    }
}

/// What an answer says of partitions, in the order in which the world has noted their epochs.
fn epochs_in(
    answer: &ProduceResponse,
    stamp: &Stamp,
    ledger: &Ledger,
) -> SortedMap<TopicPartition, LeaderEpoch> {
    let places = answer.responses.iter().flat_map(|topic| {
        let named = !topic.name.is_empty();
        let known = ledger.topics.iter().find(|(_, facts)| facts.id == Some(topic.topic_id));
        let name = if named { Some(&topic.name) } else { known.map(|(name, _)| name) };
        topic.partition_responses.iter().map(move |partition| (name, partition.index))
    });
    let told = places.zip(&*stamp.epochs).filter_map(|((topic, partition), epoch)| {
        Some((TopicPartition { topic: topic?.clone(), partition }, *epoch))
    });
    told.collect()
}

impl SimClient for Sender {
    fn handle(&mut self, now: Time, input: ClientInput, ledger: &mut Ledger, fx: &mut Vec<ClientEffect>) {
        let told = match &input {
            ClientInput::Response { body, stamp, .. } => match &**body {
                Response::Produce(answer) => {
                    Told { stamp: stamp.clone(), epochs: epochs_in(answer, stamp, ledger) }
                }
                _ => Told::default(),
            },
            _ => Told::default(),
        };
        for outcome in self.driver.hear(now, input, fx) {
            self.on_outcome(now, outcome, &told, ledger);
        }
        while self.is_sending() && self.next_at <= now {
            for outcome in self.send(now, ledger, fx) {
                self.on_outcome(now, outcome, &Told::default(), ledger);
            }
        }
    }

    fn next_deadline(&self) -> Option<Time> {
        let sends = self.is_sending().then_some(self.next_at);
        [self.driver.next_deadline(), sends].into_iter().flatten().min()
    }

    fn wind_down(&mut self, _now: Time) {
        self.ending = true;
    }

    fn is_done(&self) -> bool {
        self.waiting == 0 && (self.ending || self.next_number == self.config.records)
    }

    fn describe(&self) -> String {
        format!("sender-{} waits for {} records", self.config.producer, self.waiting)
    }

    fn clone_box(&self) -> Box<dyn SimClient> {
        Box::new(self.clone())
    }
}
