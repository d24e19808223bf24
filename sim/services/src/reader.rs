//! `TopicReader` on a compacted topic: caches that keep their state and a checkpoint in the local store.

use std::collections::BTreeMap;

use klamm_client::consumer::{ConsumerRecord, RequestId};
use klamm_client::reader::{ReaderCommand, ReaderConfig, ReaderOutcome, TopicReader};
use klamm_common::types::TopicPartition;
use klamm_core::config::Config;
use klamm_service::{
    Client, Cx, DEFAULT_CLUSTER, Direction, Event, Halt, Input, KeyRange, Service, StoreError, Timestamp,
    earliest,
};
use klamm_sim::random::Stream;
use klamm_sim::workload::Activity;
use klamm_sim_host::{
    Bug, CheckCode, Checker, Cluster, Draw, Observation, Origin, Process, Source, Stage, Topic, Workload,
    host,
};
use klamm_wire::messages::Response;

use crate::support::{ERROR, event, field, number, start_time, unexpected, within};

const TOPIC: &str = "table";
const KEYS: u32 = 24;

const STALE: CheckCode = CheckCode::new("STALE", "a reader that has caught up lacks an acknowledged write");
const EARLY_CHECKPOINT: Bug =
    Bug::new("checkpoint-before-state", "the cache commits its position before the values below it");

pub(crate) struct Readers;

impl Workload for Readers {
    fn name(&self) -> &str {
        "reader"
    }

    fn description(&self) -> &str {
        "caches that load and follow a compacted topic, with a checkpoint in the local store"
    }

    fn checks(&self) -> &[CheckCode] {
        &[STALE, ERROR]
    }

    fn bugs(&self) -> &[Bug] {
        &[EARLY_CHECKPOINT]
    }

    fn clusters(&self, draw: &mut Draw) -> Vec<Cluster> {
        let topic = Topic::new(TOPIC, draw.partitions(1, 2)).config("cleanup.policy", "compact");
        let topic =
            topic.config("segment.ms", draw.between(300, 2_000)).config("min.cleanable.dirty.ratio", "0.1");
        vec![Cluster::new(DEFAULT_CLUSTER).topic(topic)]
    }

    fn configure(&self, _: &mut Stream, config: &mut Config) {
        config.cleaner_backoff_ms = 500;
    }

    fn start(&self, stage: &mut Stage) -> Box<dyn Activity> {
        let records = stage.draw().records(30, 120);
        let mut processes = vec![Source::new(TOPIC, records).keys(KEYS).process(stage)];
        let checkpoints_early = stage.has_bug(EARLY_CHECKPOINT.name);
        for index in 0..2 {
            let process = Process::new(format!("cache-{index}"), move |cx| Cache::new(cx, checkpoints_early));
            processes.push(process.starting_at(start_time(stage, index)));
        }
        host(stage, processes, ReaderChecker::default())
    }
}

/// Its store has `v` and a key for each value, and `p` and a partition for each position. Keys and partitions are one byte.
#[derive(Clone, Debug)]
struct Cache {
    reader: Client<TopicReader>,
    checkpoints_early: bool,
    /// 0 stands for the initial load.
    last_request: u64,
    /// When to catch up next; `None` while a request is open.
    request_at: Option<Timestamp>,
}

/// The entries of one kind in the store.
fn entries(cx: &Cx<'_, ()>, kind: u8) -> Vec<(u8, i64)> {
    let entries =
        cx.store.range(&KeyRange::prefix(&[kind]), Direction::Forward, usize::MAX).expect("it is in memory");
    entries
        .iter()
        .map(|(key, value)| (key[1], number(Some(value)).expect("the store holds numbers")))
        .collect()
}

impl Cache {
    fn new(cx: &mut Cx<'_, ()>, checkpoints_early: bool) -> Self {
        let positions = entries(cx, b'p').into_iter().map(|(partition, offset)| (partition.into(), offset));
        let reader = Client::new(cx, |cluster, rng| {
            let mut config = ReaderConfig::new(cluster, TOPIC.into());
            (config.start_offsets, config.max_records) = (positions.collect(), 7);
            TopicReader::new(config, rng)
        });
        cx.observe(Event::debug("catches up"));
        Self { reader, checkpoints_early, last_request: 0, request_at: None }
    }

    fn apply(&self, cx: &mut Cx<'_, ()>, records: &[ConsumerRecord]) -> Result<(), StoreError> {
        for record in records {
            cx.store
                .put(&[b'p', record.partition.partition as u8], (record.offset + 1).to_string().as_bytes())?;
        }
        let commits = cx.rng.below(3) == 0;
        if commits && self.checkpoints_early {
            cx.store.commit()?;
        }
        for record in records {
            let key = number(record.key.as_ref()).expect("the source writes keys") as u8;
            cx.store.put(&[b'v', key], record.value.as_deref().unwrap_or_default())?;
        }
        if commits && !self.checkpoints_early { cx.store.commit() } else { Ok(()) }
    }
}

impl Service for Cache {
    type Call = ();
    type Reply = ();

    fn handle(&mut self, cx: &mut Cx<'_, ()>, mut input: Input<()>) {
        self.reader.drive(cx, &mut input);
        if input == Input::Stop {
            self.request_at = None;
            self.reader.command(cx, ReaderCommand::Close);
        } else if self.request_at.take_if(|at| *at <= cx.now.monotonic).is_some() {
            self.last_request += 1;
            cx.observe(Event::debug("catches up"));
            self.reader.command(cx, ReaderCommand::CatchUp(RequestId(self.last_request)));
        }
        while let Some(outcome) = self.reader.outcome() {
            match outcome {
                ReaderOutcome::Records(records) => self.apply(cx, &records).expect("it is in memory"),
                ReaderOutcome::Loaded | ReaderOutcome::CaughtUp(_) => {
                    let values = entries(cx, b'v').into_iter().map(|(_, value)| value.to_string());
                    cx.observe(
                        Event::debug("has caught up").with("values", values.collect::<Vec<_>>().join(" ")),
                    );
                    self.request_at = Some(within(cx, 600));
                }
                ReaderOutcome::Reset => unexpected(cx, "the reader reports that the topic was recreated"),
                ReaderOutcome::Closed => cx.halt(Halt::Done),
                // The reader keeps trying.
                _ => {}
            }
        }
    }

    fn next_deadline(&self) -> Option<Timestamp> {
        earliest([self.reader.next_deadline(), self.request_at])
    }
}

/// The newest number for each key.
type Table = BTreeMap<i64, i64>;

#[derive(Debug, Default)]
struct ReaderChecker {
    sent: Table,
    acknowledged: Table,
    /// For each cache that catches up, what was acknowledged when it began. Nothing if a deposed leader has told it the end.
    expected: BTreeMap<Origin, Table>,
    /// For each running cache, what it has had to show last.
    shown: BTreeMap<Origin, Table>,
}

fn insert(table: &mut Table, number: i64) {
    table.insert(number % i64::from(KEYS), number);
}

impl ReaderChecker {
    fn compare(&mut self, stage: &mut Stage, origin: &Origin, values: &str) {
        let mut state = Table::new();
        values.split_whitespace().for_each(|value| insert(&mut state, value.parse().expect("a number")));
        let expected = self.expected.remove(origin).unwrap_or_default();
        // Compaction may have removed a value in favour of one beyond the end that the reader was told.
        let mut current = expected.iter().filter(|(key, value)| self.sent.get(key) == Some(value));
        stage.compared(STALE, current.clone().count());
        if let Some((key, value)) = current.find(|(key, value)| state.get(key) != Some(value)) {
            let found = state.get(key).map_or("no value".to_owned(), |found| format!("the value {found}"));
            let sentence =
                format!("{origin} has caught up with {found}, but {value} was acknowledged before");
            stage.violate(STALE, format!("key {key}"), sentence);
        }
        self.shown.insert(origin.clone(), expected);
    }
}

impl Checker for ReaderChecker {
    fn observe(&mut self, stage: &mut Stage, origin: &Origin, observation: Observation<'_>) {
        match observation {
            Observation::Started if origin.process.starts_with("cache") => {
                _ = self.shown.insert(origin.clone(), Table::new())
            }
            Observation::Ended(_) => _ = self.shown.remove(origin),
            Observation::Response { response: Response::ListOffsets(response), .. } => {
                let ends = response.topics.iter().flat_map(|topic| &topic.partitions);
                let is_deposed = ends.filter(|end| end.error_code.is_none()).any(|end| {
                    let name = TopicPartition { topic: TOPIC.into(), partition: end.partition_index };
                    stage.leader_epoch(0, &name).is_some_and(|newest| end.leader_epoch < newest)
                });
                if is_deposed {
                    self.expected.remove(origin);
                }
            }
            _ => {}
        }
        let Some(event) = event(stage, origin, observation) else { return };
        match event.name {
            "sent" => insert(&mut self.sent, field(event, "number")),
            "acknowledged" => insert(&mut self.acknowledged, field(event, "number")),
            "catches up" => _ = self.expected.insert(origin.clone(), self.acknowledged.clone()),
            "has caught up" => self.compare(stage, origin, event.text("values").unwrap_or_default()),
            _ => {}
        }
    }

    fn unfinished(&mut self, _: &mut Stage) -> Option<String> {
        let behind = self.shown.iter().find(|(_, shown)| **shown != self.sent);
        behind.map(|(cache, _)| format!("{cache} has not caught up"))
    }
}
