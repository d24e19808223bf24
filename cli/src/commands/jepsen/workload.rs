//! Clients that write down what they do: producers of single records, consumers of chosen partitions, consumers of a group.
//!
//! The beginning of an operation is written down before anything is asked of the cluster, its end after the answer: so the
//! order of events never claims that an operation was over before another began if it was not.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicI64, AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use bytes::Bytes;
use klamm_core::Rng;
use klamm_core::types::{Offset, TopicPartition};
use klamm_jepsen::history::{Atom, Function, Kind, Op, Record};
use klamm_net_client::{self as client, Consumer, ConsumerRecord, ErrorKind, Event, Producer, StartAt};
use tokio::sync::{mpsc, watch};

use super::transactions::Processed;

/// How long a poll waits for a first record.
pub(super) const POLL: Duration = Duration::from_millis(200);
/// A poll or a commit that has no answer by then is given up.
pub(super) const ANSWER_MAX: Duration = Duration::from_secs(30);
/// How long closing may take.
pub(super) const CLOSE_MAX: Duration = Duration::from_secs(5);

/// What all clients of a run share.
pub(super) struct Shared {
    events: mpsc::UnboundedSender<Op>,
    started: Instant,
    next_process: AtomicI64,
    next_value: AtomicI64,
    /// Becomes true when no operation shall begin any more.
    stop: watch::Receiver<bool>,
    pub(super) partitions: Vec<TopicPartition>,
    /// What pipelines write to; none without pipelines.
    pub(super) outputs: Vec<TopicPartition>,
    /// What pipelines have processed.
    pub(super) processed: Mutex<Processed>,
    pub(super) acknowledged: AtomicU64,
    pub(super) polled: AtomicU64,
}

impl Shared {
    pub(super) fn new(
        events: mpsc::UnboundedSender<Op>,
        stop: watch::Receiver<bool>,
        partitions: Vec<TopicPartition>,
        outputs: Vec<TopicPartition>,
    ) -> Arc<Self> {
        Arc::new(Self {
            events,
            started: Instant::now(),
            next_process: AtomicI64::new(0),
            next_value: AtomicI64::new(1),
            stop,
            partitions,
            outputs,
            processed: Mutex::default(),
            acknowledged: AtomicU64::new(0),
            polled: AtomicU64::new(0),
        })
    }

    pub(super) fn process(&self) -> i64 {
        self.next_process.fetch_add(1, Ordering::Relaxed)
    }

    /// A value that nothing else has.
    pub(super) fn next_value(&self) -> i64 {
        self.next_value.fetch_add(1, Ordering::Relaxed)
    }

    /// How histories name a partition: by its number, and those that pipelines write to by a name of their own.
    pub(super) fn key_of(&self, name: &TopicPartition) -> Atom {
        match self.outputs.contains(name) {
            true => Atom::from(format!("out-{}", name.partition).as_str()),
            false => Atom::Int(name.partition.into()),
        }
    }

    /// What follows from records: one for each, in the partition of the output that has the same number.
    pub(super) fn follow(&self, records: &[ConsumerRecord]) -> Vec<(TopicPartition, i64)> {
        let output = |record: &ConsumerRecord| {
            let number = usize::try_from(record.partition.partition).expect("partitions are not negative");
            self.outputs[number % self.outputs.len()].clone()
        };
        records.iter().map(|record| (output(record), self.next_value())).collect()
    }

    /// Since the run began.
    pub(super) fn elapsed(&self) -> Duration {
        self.started.elapsed()
    }

    pub(super) fn note(&self, mut op: Op) {
        op.time = i64::try_from(self.elapsed().as_nanos()).ok();
        // Nobody listens only when the file cannot be written, which ends the run.
        let _ = self.events.send(op);
    }

    /// Something about the cluster, or about the run.
    pub(super) fn note_fact(&self, name: &str, value: Atom) {
        let mut op = Op::new(Kind::Info, Atom::from("nemesis"), Function::Other(name.into()));
        op.scalar = value;
        self.note(op);
    }

    /// A consumer reads these partitions from now on: all of them, or those that a group shares.
    pub(super) fn note_keys(&self, process: i64, function: Function) {
        let outputs = if function == Function::Assign { &self.outputs[..] } else { &[] };
        for kind in [Kind::Invoke, Kind::Ok] {
            let mut op = Op::new(kind, process, function.clone());
            op.keys = self.partitions.iter().chain(outputs).map(|name| self.key_of(name)).collect();
            self.note(op);
        }
    }

    pub(super) fn stopped(&self) -> bool {
        *self.stop.borrow()
    }

    pub(super) async fn rest(&self, pause: Duration) {
        let mut stop = self.stop.clone();
        tokio::select! {
            () = tokio::time::sleep(pause) => {}
            _ = stop.wait_for(|stop| *stop) => {}
        }
    }
}

/// Sends one record after the other to partitions by chance.
pub(super) async fn produce(shared: Arc<Shared>, producer: Producer, mut random: Rng, pause: Duration) {
    let mut process = shared.process();
    while !shared.stopped() {
        let bound = u64::try_from(shared.partitions.len()).expect("a length fits");
        let chosen = usize::try_from(random.below(bound)).expect("below a length");
        let partition = &shared.partitions[chosen];
        let (kind, _) = send(&shared, &producer, process, partition).await;
        match kind {
            Kind::Ok => drop(shared.acknowledged.fetch_add(1, Ordering::Relaxed)),
            // Whoever does not know what became of its last operation is somebody else from now on.
            Kind::Info => process = shared.process(),
            Kind::Invoke | Kind::Fail => {}
        }
        shared.rest(pause).await;
    }
    let _ = tokio::time::timeout(CLOSE_MAX, producer.close()).await;
}

/// Sends one record, and says where it stands.
async fn send(
    shared: &Shared,
    producer: &Producer,
    process: i64,
    partition: &TopicPartition,
) -> (Kind, Option<Offset>) {
    let value = shared.next_value();
    let key = shared.key_of(partition);
    shared.note(Op::new(Kind::Invoke, process, Function::Send).send(key.clone(), None, value));
    let (kind, offset) = match producer.send(record_to(partition, &value.to_string())).await {
        Ok(written) => (Kind::Ok, written.offset),
        Err(error) => {
            tracing::info!(%error, "a record was not acknowledged");
            (if error.is_outcome_unknown() { Kind::Info } else { Kind::Fail }, None)
        }
    };
    shared.note(Op::new(kind, process, Function::Send).send(key, offset, value));
    (kind, offset)
}

/// Writes one record behind everything: with transactions, a partition ends with a marker, which no reader is shown. Says
/// where those ends are.
pub(super) async fn seal(shared: &Shared, producer: Producer) -> BTreeMap<TopicPartition, Offset> {
    let mut ends = BTreeMap::new();
    for partition in shared.partitions.iter().chain(&shared.outputs) {
        if let (Kind::Ok, Some(offset)) = send(shared, &producer, shared.process(), partition).await {
            ends.insert(partition.clone(), offset + 1);
        }
    }
    ends
}

pub(super) fn record_to<'a>(partition: &'a TopicPartition, value: &'a str) -> client::Record<'a> {
    client::Record::to(&partition.topic).partition(partition.partition).value(value)
}

/// Reads all partitions from the beginning, each record once.
pub(super) async fn consume(shared: Arc<Shared>, mut client: Consumer) {
    let process = assign(&shared, &mut client);
    while !shared.stopped() {
        if poll(&shared, &mut client, process, false).await.is_none() {
            return;
        }
    }
    close(&mut client).await;
}

/// Reads what a group gives it, and commits after each poll.
pub(super) async fn subscribe(shared: Arc<Shared>, mut client: Consumer) {
    let mut process = shared.process();
    let topics = shared.partitions.iter().map(|partition| partition.topic.clone());
    client.subscribe(topics).expect("the consumer has a group and a topic");
    shared.note_keys(process, Function::Subscribe);
    while !shared.stopped() {
        if poll(&shared, &mut client, process, true).await.is_none() {
            // What it had polled may have been committed or not: it goes on as somebody else.
            process = shared.process();
            shared.note_keys(process, Function::Subscribe);
        }
    }
    close(&mut client).await;
}

/// Reads everything up to these offsets: whether that came to its end within the time, and what is there.
pub(super) async fn read_back(
    shared: &Shared,
    mut client: Consumer,
    mut ends: BTreeMap<TopicPartition, Offset>,
    patience: Duration,
) -> (bool, BTreeSet<(TopicPartition, Offset)>) {
    let mut found = BTreeSet::new();
    let process = assign(shared, &mut client);
    ends.retain(|_, end| *end > 0);
    let mut last_progress = Instant::now();
    while !ends.is_empty() && last_progress.elapsed() < patience {
        let Some(records) = poll(shared, &mut client, process, false).await else { return (false, found) };
        for record in &records {
            last_progress = Instant::now();
            found.insert((record.partition.clone(), record.offset));
            if ends.get(&record.partition).is_some_and(|end| record.offset + 1 >= *end) {
                ends.remove(&record.partition);
            }
        }
    }
    close(&mut client).await;
    (ends.is_empty(), found)
}

fn assign(shared: &Shared, client: &mut Consumer) -> i64 {
    let process = shared.process();
    let partitions = shared.partitions.iter().chain(&shared.outputs);
    let partitions = partitions.map(|partition| (partition.clone(), StartAt::Earliest));
    client.assign(partitions).expect("the consumer is new");
    shared.note_keys(process, Function::Assign);
    process
}

/// One poll. None if nobody knows how it ended.
async fn poll(
    shared: &Shared,
    client: &mut Consumer,
    process: i64,
    commits: bool,
) -> Option<Vec<ConsumerRecord>> {
    let nothing: [(i64, Vec<Record>); 0] = [];
    shared.note(Op::new(Kind::Invoke, process, Function::Poll).poll(nothing));
    let mut moved = Vec::new();
    let answer = tokio::time::timeout(ANSWER_MAX, answer(client, &mut moved, commits)).await;
    let (records, known) = answer.unwrap_or((Vec::new(), false));
    let mut returned: BTreeMap<&TopicPartition, Vec<Record>> = BTreeMap::new();
    for record in &records {
        let value = value_of(record.value.as_ref());
        returned.entry(&record.partition).or_default().push(Record { offset: Some(record.offset), value });
    }
    let returned = returned.into_iter().map(|(name, records)| (shared.key_of(name), records));
    let kind = if known { Kind::Ok } else { Kind::Info };
    let mut op = Op::new(kind, process, Function::Poll).poll(returned);
    op.rebalanced = moved.iter().map(|partition| shared.key_of(partition)).collect();
    shared.note(op);
    shared.polled.fetch_add(u64::try_from(records.len()).expect("a length fits"), Ordering::Relaxed);
    known.then_some(records)
}

/// What the poll returns, and whether it and the commit behind it are known to have worked.
async fn answer(
    client: &mut Consumer,
    moved: &mut Vec<TopicPartition>,
    commits: bool,
) -> (Vec<ConsumerRecord>, bool) {
    let deadline = tokio::time::Instant::now() + POLL;
    while let Ok(event) = tokio::time::timeout_at(deadline, client.next_event()).await {
        match event {
            Ok(Event::Records(records)) => return (records, !commits || client.commit().await.is_ok()),
            Ok(Event::Assigned(partitions) | Event::Revoked(partitions) | Event::Lost(partitions)) => {
                moved.extend(partitions)
            }
            Ok(_) => {}
            Err(error) if error.kind() == ErrorKind::Closed => return (Vec::new(), false),
            Err(error) => tracing::info!(%error, "a consumer reported an error"),
        }
    }
    (Vec::new(), true)
}

/// Records of others are shown as they are.
pub(super) fn value_of(value: Option<&Bytes>) -> Atom {
    let text = value.map_or(String::new(), |value| String::from_utf8_lossy(value).into_owned());
    text.parse::<i64>().map_or_else(|_| Atom::from(text.as_str()), Atom::Int)
}

pub(super) async fn close(client: &mut Consumer) {
    let _ = tokio::time::timeout(CLOSE_MAX, client.close()).await;
}
