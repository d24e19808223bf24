//! A process that writes numbered records, as the input of other processes.

use std::sync::Arc;

use klamm_client::producer::{
    Producer, ProducerCommand, ProducerConfig, ProducerOutcome, ProducerRecord, RecordId,
};
use klamm_service::{
    Client, ClientSpec, Cx, DEFAULT_CLUSTER, Event, Halt, Input, Service, Str, Timestamp, earliest,
};
use klamm_sim::workload::Stage;

use crate::process::Process;

/// Longer than any run, so that no record is given up.
const TIMEOUT_MS: u32 = 3_600_000;

/// Writes the numbers from 0, as decimal values, to all partitions of a topic in turn. Each is written exactly once, and they are
/// spread over the time of the faults. The run waits for the last acknowledgement.
///
/// For each record it reports the events `sent` and `acknowledged`, with the fields `number` and `partition`.
#[derive(Clone, Debug)]
pub struct Source {
    cluster: Str,
    topic: Str,
    count: u64,
    keys: Option<u64>,
    records: Option<Arc<[ProducerRecord]>>,
    is_endless: bool,
    is_paced: bool,
}

impl Source {
    /// A source of `count` records without keys, for a topic of the default cluster.
    pub fn new(topic: impl Into<Str>, count: u32) -> Self {
        Self {
            cluster: DEFAULT_CLUSTER.into(),
            topic: topic.into(),
            count: count.into(),
            keys: None,
            records: None,
            is_endless: false,
            is_paced: true,
        }
    }

    /// A source of these records instead of numbers. Their own topics are ignored, and it cannot be endless.
    pub fn of(topic: impl Into<Str>, records: Arc<[ProducerRecord]>) -> Self {
        Self { count: records.len() as u64, records: Some(records), ..Self::new(topic, 0) }
    }

    /// Sends all records at the start of the run.
    #[must_use]
    pub fn at_once(self) -> Self {
        Self { is_paced: false, ..self }
    }

    /// Writes to another cluster.
    #[must_use]
    pub fn cluster(self, name: impl Into<Str>) -> Self {
        Self { cluster: name.into(), ..self }
    }

    /// Gives each record its number modulo `count` as a decimal key, which also decides its partition.
    #[must_use]
    pub fn keys(self, count: u32) -> Self {
        Self { keys: Some(count.max(1).into()), ..self }
    }

    /// Continues at the same rate, or at least every 100 ms, until the run ends. The run does not wait for it.
    #[must_use]
    pub fn endless(self) -> Self {
        Self { is_endless: self.records.is_none(), ..self }
    }

    /// The process, named `source-TOPIC`.
    ///
    /// # Panics
    /// If the workload has not declared the topic.
    pub fn process(self, stage: &Stage) -> Process {
        let topics = stage.clusters().iter().filter(|it| it.name == self.cluster).flat_map(|it| &it.topics);
        let partitions =
            topics.into_iter().find(|topic| topic.name == self.topic).map(|topic| topic.partitions);
        let partitions =
            partitions.unwrap_or_else(|| panic!("cluster {} has no topic {}", self.cluster, self.topic));
        let gap_ms = if self.is_paced { stage.faults_end().as_ms() / self.count.max(1) } else { 0 };
        let (name, is_endless) = (format!("source-{}", self.topic), self.is_endless);
        let gap_ms = if is_endless { gap_ms.clamp(1, 100) } else { gap_ms };
        let process = Process::new(name, move |cx| {
            let producer = Client::open(cx, ClientSpec::cluster(self.cluster.clone()), |cluster, rng| {
                let (max_block_ms, delivery_timeout_ms) = (TIMEOUT_MS, TIMEOUT_MS);
                Producer::new(
                    ProducerConfig { cluster, max_block_ms, delivery_timeout_ms, ..Default::default() },
                    rng,
                )
            });
            let (producer, next_at) = (producer.expect("the cluster has the topic"), cx.now.monotonic);
            Writer {
                source: self.clone(),
                producer,
                partitions: partitions.into(),
                gap_ms,
                next_at,
                sent: 0,
                acknowledged: 0,
            }
        });
        if is_endless { process.without_faults() } else { process.without_faults().awaited() }
    }
}

#[derive(Clone, Debug)]
struct Writer {
    source: Source,
    producer: Client<Producer>,
    partitions: u64,
    /// The average time between two records.
    gap_ms: u64,
    next_at: Timestamp,
    sent: u64,
    acknowledged: u64,
}

impl Writer {
    fn has_more(&self) -> bool {
        self.source.is_endless || self.sent < self.source.count
    }

    fn record(&self, number: u64) -> ProducerRecord {
        if let Some(records) = &self.source.records {
            return ProducerRecord { topic: self.source.topic.clone(), ..records[number as usize].clone() };
        }
        let key = self.source.keys.map(|keys| number % keys);
        let partition =
            i32::try_from(key.unwrap_or(number) % self.partitions).expect("below a partition count");
        ProducerRecord {
            topic: self.source.topic.clone(),
            partition: Some(partition),
            key: key.map(|key| key.to_string().into()),
            value: Some(number.to_string().into()),
            ..ProducerRecord::default()
        }
    }

    fn send(&mut self, cx: &mut Cx<'_, ()>) {
        let (number, record) = (self.sent, self.record(self.sent));
        cx.observe(
            Event::debug("sent").with("number", number).with("partition", record.partition.unwrap_or(-1)),
        );
        self.producer.command(cx, ProducerCommand::Send(RecordId(number), record));
        self.sent += 1;
        self.next_at = cx.now.monotonic.after_ms(cx.rng.below(2 * self.gap_ms + 1).cast_signed());
    }
}

impl Service for Writer {
    type Call = ();
    type Reply = ();

    fn handle(&mut self, cx: &mut Cx<'_, ()>, mut input: Input<()>) {
        self.producer.drive(cx, &mut input);
        while self.has_more() && self.next_at <= cx.now.monotonic {
            self.send(cx);
        }
        while let Some(outcome) = self.producer.outcome() {
            match outcome {
                ProducerOutcome::Delivered { record, partition, .. } => {
                    self.acknowledged += 1;
                    let event = Event::debug("acknowledged").with("number", record.0);
                    cx.observe(event.with("partition", partition.partition));
                }
                ProducerOutcome::Failed { record, reason, .. } => {
                    panic!("record {} has failed: {reason}", record.0)
                }
                _ => {}
            }
        }
        if !self.has_more() && self.acknowledged == self.sent {
            cx.halt(Halt::Done);
        }
    }

    fn next_deadline(&self) -> Option<Timestamp> {
        earliest([self.producer.next_deadline(), self.has_more().then_some(self.next_at)])
    }
}
