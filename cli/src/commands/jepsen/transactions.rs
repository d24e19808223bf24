//! Clients with transactions that write down what they do: producers that send to several partitions at once, and
//! pipelines that process what they poll exactly once.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use bytes::Bytes;
use klamm_client::consumer::ConsumerRecord;
use klamm_client::pipeline::{InputId, Pipeline, PipelineCommand, PipelineOutcome};
use klamm_client::producer::{Producer, ProducerCommand, ProducerOutcome, ProducerRecord, RecordId};
use klamm_core::Rng;
use klamm_core::types::{Offset, TopicPartition};
use klamm_jepsen::history::{Atom, Function, Kind, Op, Record};
use klamm_net::client::Client;
use tokio::time::timeout;

use super::workload::{ANSWER_MAX, CLOSE_MAX, Shared, value_of};

/// How many records a transaction sends at most.
const SENDS_MAX: u64 = 4;
/// One transaction in so many is aborted by its producer.
const ABORT_ONE_IN: u64 = 10;

/// Records of one transaction: where to, and which value.
type Sends = Vec<(TopicPartition, i64)>;

fn record((name, value): &(TopicPartition, i64)) -> ProducerRecord {
    ProducerRecord {
        topic: name.topic.clone(),
        partition: Some(name.partition),
        value: Some(Bytes::from(value.to_string())),
        ..ProducerRecord::default()
    }
}

/// Sends some records to partitions by chance in each transaction. `connect` makes a producer with the same transactional id,
/// again after each that has ended.
pub(super) async fn transact(
    shared: Arc<Shared>,
    connect: impl Fn() -> Client<Producer>,
    mut random: Rng,
    pause: Duration,
) {
    while !shared.stopped() {
        let mut client = connect();
        client.command(ProducerCommand::InitTransactions).await;
        if matches!(timeout(ANSWER_MAX, client.outcome()).await, Ok(Some(ProducerOutcome::Initialized))) {
            let mut process = shared.process();
            while !shared.stopped() {
                match transaction(&shared, &mut client, process, &mut random).await {
                    Kind::Info => process = shared.process(),
                    Kind::Invoke => break, // the producer has ended
                    Kind::Ok | Kind::Fail => {}
                }
                shared.rest(pause).await;
            }
        }
        client.command(ProducerCommand::Close).await;
        let closed =
            async { while client.outcome().await.is_some_and(|told| told != ProducerOutcome::Closed) {} };
        let _ = timeout(CLOSE_MAX, closed).await;
    }
}

/// How one transaction has ended; `Invoke` if its producer has, too.
async fn transaction(shared: &Shared, client: &mut Client<Producer>, process: i64, random: &mut Rng) -> Kind {
    let count = 1 + random.below(SENDS_MAX);
    let partitions = u64::try_from(shared.partitions.len()).expect("a length fits");
    let sends: Sends = (0..count)
        .map(|_| {
            let chosen = usize::try_from(random.below(partitions)).expect("below a length");
            (shared.partitions[chosen].clone(), shared.next_value())
        })
        .collect();
    let commits = random.below(ABORT_ONE_IN) > 0;
    let note = |kind, offsets: &BTreeMap<u64, Offset>| {
        let mut op = Op::new(kind, process, Function::Txn);
        for (number, (name, value)) in (0..).zip(&sends) {
            op = op.send(shared.key_of(name), offsets.get(&number).copied(), *value);
        }
        shared.note(op);
    };
    let mut offsets = BTreeMap::new();
    note(Kind::Invoke, &offsets);
    client.command(ProducerCommand::BeginTransaction).await;
    for (number, send) in (0..).zip(&sends) {
        client.command(ProducerCommand::Send(RecordId(number), record(send))).await;
    }
    client.command(ProducerCommand::EndTransaction { commits }).await;
    let mut has_ended = false;
    let kind = loop {
        match client.outcome().await {
            Some(ProducerOutcome::Delivered { record, offset: Some(offset), .. }) => {
                offsets.insert(record.0, offset);
            }
            Some(ProducerOutcome::TransactionEnded { committed }) => {
                break if committed { Kind::Ok } else { Kind::Fail };
            }
            Some(ProducerOutcome::TransactionFailed { error, is_fatal: false, .. }) => {
                tracing::info!(%error, "a transaction must be aborted");
                client.command(ProducerCommand::EndTransaction { commits: false }).await;
            }
            Some(ProducerOutcome::TransactionFailed { error, maybe_committed, .. }) => {
                tracing::info!(%error, maybe_committed, "a transactional producer has stopped");
                has_ended = true;
                break if maybe_committed { Kind::Info } else { Kind::Fail };
            }
            Some(ProducerOutcome::Closed) | None => {
                has_ended = true;
                break Kind::Info;
            }
            Some(_) => {}
        }
    };
    note(kind, &offsets);
    if kind == Kind::Ok {
        shared.acknowledged.fetch_add(count, Ordering::Relaxed);
    }
    if has_ended { Kind::Invoke } else { kind }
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
pub(super) async fn process(shared: Arc<Shared>, connect: impl Fn() -> Client<Pipeline>) {
    while !shared.stopped() {
        let mut client = connect();
        // Whoever does not know what became of its last transaction is somebody else from now on.
        let process = shared.process();
        shared.note_keys(process, Function::Subscribe);
        let mut open: Option<(InputId, Vec<ConsumerRecord>, Sends)> = None;
        while !shared.stopped() || open.is_some() {
            let Some(outcome) = shared.unless_stopped(client.outcome(), open.is_some()).await else { break };
            match outcome {
                PipelineOutcome::Input(input, records) => {
                    let sends = shared.follow(&records);
                    shared.note(op(&shared, Kind::Invoke, process, &[], &sends, &[]));
                    for send in &sends {
                        client.command(PipelineCommand::Send(input, record(send))).await;
                    }
                    client.command(PipelineCommand::Commit(input)).await;
                    open = Some((input, records, sends));
                }
                PipelineOutcome::Committed { written, .. } => {
                    let Some((_, records, sends)) = open.take() else { continue };
                    let offsets: Vec<_> = written.into_iter().map(|(_, offset)| offset).collect();
                    shared.note(op(&shared, Kind::Ok, process, &records, &sends, &offsets));
                    shared.processed.lock().expect("nobody panics with it").add(&records);
                    let count = u64::try_from(records.len()).expect("a length fits");
                    shared.acknowledged.fetch_add(count, Ordering::Relaxed);
                }
                PipelineOutcome::Aborted { error, .. } => {
                    tracing::info!(%error, "an input record is processed again");
                    let Some((_, _, sends)) = open.take() else { continue };
                    shared.note(op(&shared, Kind::Fail, process, &[], &sends, &[]));
                }
                PipelineOutcome::Failed { error, in_doubt } => {
                    tracing::info!(%error, in_doubt = in_doubt.is_some(), "a pipeline has stopped");
                    if let Some((input, records, sends)) = open.take() {
                        let is_unknown = in_doubt == Some(input);
                        let kind = if is_unknown { Kind::Info } else { Kind::Fail };
                        shared.note(op(&shared, kind, process, &[], &sends, &[]));
                        if is_unknown {
                            shared.processed.lock().expect("nobody panics with it").add(&records);
                        }
                    }
                    break;
                }
                PipelineOutcome::Error(error) => tracing::info!(%error, "a pipeline reported an error"),
                PipelineOutcome::Closed => break,
            }
        }
        client.command(PipelineCommand::Close).await;
        let closed =
            async { while client.outcome().await.is_some_and(|told| told != PipelineOutcome::Closed) {} };
        let _ = timeout(CLOSE_MAX, closed).await;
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
