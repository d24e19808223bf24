//! Clients with transactions that write down what they do: producers that send to several partitions at once, and
//! pipelines that process what they poll exactly once.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use klamm_core::Rng;
use klamm_core::types::{Offset, TopicPartition};
use klamm_jepsen::history::{Atom, Function, Kind, Op, Record};
use klamm_net_client::{Consumer, ConsumerRecord, Error, ErrorKind, Producer};
use tokio::time::timeout;

use super::workload::{ANSWER_MAX, CLOSE_MAX, POLL, Shared, close, record_to, value_of};

/// How many records a transaction sends at most.
const SENDS_MAX: u64 = 4;
/// One transaction in so many is aborted by its producer.
const ABORT_ONE_IN: u64 = 10;

/// Records of one transaction: where to, and which value.
type Sends = Vec<(TopicPartition, i64)>;

/// How a transaction has ended.
struct Ended {
    kind: Kind,
    /// Of its records, as far as they are known.
    offsets: Vec<Option<Offset>>,
    /// The producer cannot be used any more.
    is_fatal: bool,
}

/// Runs one transaction, with the offsets of `consumer` if there is one.
async fn write(producer: &Producer, sends: &Sends, consumer: Option<&mut Consumer>, commits: bool) -> Ended {
    let mut deliveries = Vec::new();
    let attempt = async {
        producer.begin_transaction()?;
        for (name, value) in sends {
            deliveries.push(producer.enqueue(record_to(name, &value.to_string())).await?);
        }
        if let Some(consumer) = consumer {
            producer.send_offsets(consumer.group_offsets()?)?;
        }
        if commits { producer.commit_transaction().await } else { producer.abort_transaction().await }
    };
    let stopped = |error: Error| {
        tracing::info!(%error, "a transactional producer has stopped");
        (if error.is_outcome_unknown() { Kind::Info } else { Kind::Fail }, true)
    };
    let (kind, is_fatal) = match attempt.await {
        Ok(()) => (if commits { Kind::Ok } else { Kind::Fail }, false),
        Err(error) if matches!(error.kind(), ErrorKind::TransactionFatal | ErrorKind::Closed) => {
            stopped(error)
        }
        Err(error) => {
            tracing::info!(%error, "a transaction must be aborted");
            match producer.abort_transaction().await {
                Ok(()) => (Kind::Fail, false),
                Err(later) => stopped(if error.is_outcome_unknown() { error } else { later }),
            }
        }
    };
    let offsets = deliveries.iter_mut().map(|delivery| delivery.try_result()?.ok()?.offset).collect();
    Ended { kind, offsets, is_fatal }
}

async fn init(shared: &Shared, producer: &Producer) -> bool {
    let is_ready = matches!(timeout(ANSWER_MAX, producer.init_transactions()).await, Ok(Ok(())));
    if !is_ready {
        shared.rest(POLL).await;
    }
    is_ready
}

/// Sends some records to partitions by chance in each transaction. `connect` makes a producer with the same transactional id,
/// again after each that has ended.
pub(super) async fn transact(
    shared: Arc<Shared>,
    connect: impl Fn() -> Producer,
    mut random: Rng,
    pause: Duration,
) {
    while !shared.stopped() {
        let producer = connect();
        if init(&shared, &producer).await {
            let mut process = shared.process();
            while !shared.stopped() {
                match transaction(&shared, &producer, process, &mut random).await {
                    Kind::Info => process = shared.process(),
                    Kind::Invoke => break, // the producer has ended
                    Kind::Ok | Kind::Fail => {}
                }
                shared.rest(pause).await;
            }
        }
        let _ = timeout(CLOSE_MAX, producer.close()).await;
    }
}

/// How one transaction has ended; `Invoke` if its producer has, too.
async fn transaction(shared: &Shared, producer: &Producer, process: i64, random: &mut Rng) -> Kind {
    let count = 1 + random.below(SENDS_MAX);
    let partitions = u64::try_from(shared.partitions.len()).expect("a length fits");
    let sends: Sends = (0..count)
        .map(|_| {
            let chosen = usize::try_from(random.below(partitions)).expect("below a length");
            (shared.partitions[chosen].clone(), shared.next_value())
        })
        .collect();
    let commits = random.below(ABORT_ONE_IN) > 0;
    let note = |kind, offsets: &[Option<Offset>]| {
        let mut op = Op::new(kind, process, Function::Txn);
        for (place, (name, value)) in sends.iter().enumerate() {
            op = op.send(shared.key_of(name), offsets.get(place).copied().flatten(), *value);
        }
        shared.note(op);
    };
    note(Kind::Invoke, &[]);
    let Ended { kind, offsets, is_fatal } = write(producer, &sends, None, commits).await;
    note(kind, &offsets);
    if kind == Kind::Ok {
        shared.acknowledged.fetch_add(count, Ordering::Relaxed);
    }
    if is_fatal { Kind::Invoke } else { kind }
}

/// What pipelines have processed: every record of the input whose transaction is committed, or may be.
#[derive(Debug, Default)]
pub(super) struct Processed(pub(super) BTreeMap<TopicPartition, BTreeSet<Offset>>);

impl Processed {
    fn add(&mut self, records: &[ConsumerRecord]) {
        for record in records {
            self.0.entry(record.partition.clone()).or_default().insert(record.offset);
        }
    }
}

/// Reads as a member of the group, and writes one record for each to the output, in one transaction with the group's offsets.
pub(super) async fn process(shared: Arc<Shared>, connect: impl Fn() -> (Producer, Consumer)) {
    while !shared.stopped() {
        let (producer, mut consumer) = connect();
        if init(&shared, &producer).await {
            let topics = shared.partitions.iter().map(|partition| partition.topic.clone());
            consumer.subscribe(topics).expect("the consumer has a group and a topic");
            process_until_failure(&shared, &producer, &mut consumer).await;
        }
        let _ = tokio::join!(timeout(CLOSE_MAX, producer.close()), close(&mut consumer));
    }
}

async fn process_until_failure(shared: &Shared, producer: &Producer, consumer: &mut Consumer) {
    // Whoever does not know what became of its last transaction is somebody else from now on.
    let process = shared.process();
    shared.note_keys(process, Function::Subscribe);
    while !shared.stopped() {
        let records = match consumer.poll_timeout(POLL).await {
            Ok(records) if records.is_empty() => continue,
            Ok(records) => records,
            Err(error) if error.kind() == ErrorKind::Closed => return,
            Err(error) => {
                tracing::info!(%error, "a pipeline reported an error");
                continue;
            }
        };
        let sends = shared.follow(&records);
        shared.note(op(shared, Kind::Invoke, process, &[], &sends, &[]));
        let Ended { kind, offsets, is_fatal } = write(producer, &sends, Some(consumer), true).await;
        if kind == Kind::Ok {
            consumer.mark_committed();
            shared.note(op(shared, kind, process, &records, &sends, &offsets));
            shared
                .acknowledged
                .fetch_add(u64::try_from(records.len()).expect("a length fits"), Ordering::Relaxed);
        } else {
            consumer.rewind();
            shared.note(op(shared, kind, process, &[], &sends, &[]));
        }
        if kind != Kind::Fail {
            shared.processed.lock().expect("nobody panics with it").add(&records);
        }
        if is_fatal {
            return;
        }
    }
}

fn op(
    shared: &Shared,
    kind: Kind,
    process: i64,
    records: &[ConsumerRecord],
    sends: &Sends,
    offsets: &[Option<Offset>],
) -> Op {
    let mut polled: Vec<(Atom, Vec<Record>)> = Vec::new();
    for record in records {
        let (key, value) = (shared.key_of(&record.partition), value_of(record.value.as_ref()));
        let found = Record { offset: Some(record.offset), value };
        match polled.iter_mut().find(|(known, _)| *known == key) {
            Some((_, records)) => records.push(found),
            None => polled.push((key, vec![found])),
        }
    }
    let mut op = Op::new(kind, process, Function::Txn).poll(polled);
    op.group = Atom::from("pipelines");
    for (place, (name, value)) in sends.iter().enumerate() {
        op = op.send(shared.key_of(name), offsets.get(place).copied().flatten(), *value);
    }
    op
}
