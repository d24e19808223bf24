//! Client machines with transactions against the node: what shows, what does not, and what is processed once.

use std::collections::BTreeMap;

use crate::link::{Fault, Link, pass};
use crate::support::Broker;
use bytes::Bytes;
use klamm_client::ClusterConfig;
use klamm_client::admin::{Admin, AdminCall, AdminCommand, AdminOutcome, CallId, NewTopic};
use klamm_client::consumer::{
    Consumer, ConsumerCommand, ConsumerConfig, ConsumerOutcome, GroupConfig, Isolation, OffsetReset, StartAt,
};
use klamm_client::pipeline::{Pipeline, PipelineCommand, PipelineConfig, PipelineOutcome};
use klamm_client::producer::{
    GroupOffsets, Producer, ProducerCommand, ProducerConfig, ProducerOutcome, ProducerRecord, RecordId,
};
use klamm_core::Rng;
use klamm_core::config::Config;
use klamm_core::types::TopicPartition;
use klamm_wire::messages::Response;
use klamm_wire::{ApiKey, ErrorCode};

/// What a transaction of either protocol asks.
const STEPS: [ApiKey; 7] = [
    ApiKey::InitProducerId,
    ApiKey::FindCoordinator,
    ApiKey::AddPartitionsToTxn,
    ApiKey::AddOffsetsToTxn,
    ApiKey::Produce,
    ApiKey::TxnOffsetCommit,
    ApiKey::EndTxn,
];

fn broker(topics: &[&str]) -> Broker {
    let mut broker = Broker::new(Config { group_initial_rebalance_delay_ms: 0, ..Config::default() });
    let mut admin = Link::new(Admin::new(ClusterConfig::default(), 5_000, Rng::new(1)));
    let topic = |name: &&str| NewTopic {
        name: (*name).into(),
        partitions: 2,
        replication_factor: 1,
        ..NewTopic::default()
    };
    let create = AdminCall::CreateTopics(topics.iter().map(topic).collect(), false);
    admin.command(&mut broker, AdminCommand::Call(CallId(1), create));
    pass(&mut broker, &mut [&mut admin], 500);
    assert!(matches!(admin.outcomes.pop_front(), Some(AdminOutcome::Done(_, Ok(_)))));
    broker
}

fn at(topic: &str, partition: i32) -> TopicPartition {
    TopicPartition { topic: topic.into(), partition }
}

fn config(id: &str, version: i16) -> ProducerConfig {
    ProducerConfig {
        transactional_id: Some(id.into()),
        transaction_version_max: version,
        linger_ms: 0,
        ..ProducerConfig::default()
    }
}

/// A producer that has taken its transactional id.
fn producer(broker: &mut Broker, id: &str, version: i16) -> Link<Producer> {
    let mut producer = Link::new(Producer::new(config(id, version), Rng::new(2)));
    producer.command(broker, ProducerCommand::InitTransactions);
    assert_eq!(wait(broker, &mut producer), ProducerOutcome::Initialized);
    producer
}

fn record(topic: &str, partition: i32, value: &str) -> ProducerRecord {
    let value = Some(Bytes::copy_from_slice(value.as_bytes()));
    ProducerRecord { topic: topic.into(), partition: Some(partition), value, ..ProducerRecord::default() }
}

/// A transaction with one record in each partition.
fn write(broker: &mut Broker, producer: &mut Link<Producer>, value: &str) {
    producer.command(broker, ProducerCommand::BeginTransaction);
    for partition in 0..2 {
        let record = record("out", partition, value);
        producer.command(broker, ProducerCommand::Send(RecordId(0), record));
    }
}

/// The next word about a transaction, within a minute.
fn wait(broker: &mut Broker, producer: &mut Link<Producer>) -> ProducerOutcome {
    for _ in 0..1200 {
        while let Some(outcome) = producer.outcomes.pop_front() {
            if !matches!(outcome, ProducerOutcome::Delivered { .. } | ProducerOutcome::Failed { .. }) {
                return outcome;
            }
        }
        pass(broker, &mut [producer], 50);
    }
    panic!("a transaction is decided in time");
}

fn end(broker: &mut Broker, producer: &mut Link<Producer>, commits: bool) {
    producer.command(broker, ProducerCommand::EndTransaction { commits });
    assert_eq!(wait(broker, producer), ProducerOutcome::TransactionEnded { committed: commits });
}

/// What a reader of committed records finds in a partition.
fn committed(broker: &mut Broker, topic: &str, partition: i32) -> Vec<String> {
    committed_if(broker, topic, partition, |_| ())
}

/// The same, if the broker's responses were rewritten so.
fn committed_if(broker: &mut Broker, topic: &str, partition: i32, rewrite: fn(&mut Response)) -> Vec<String> {
    let config = ConsumerConfig { isolation: Isolation::ReadCommitted, ..ConsumerConfig::default() };
    let mut reader = Link::new(Consumer::new(config, Rng::new(3)));
    reader.rewrite = rewrite;
    reader.command(broker, ConsumerCommand::Assign(vec![(at(topic, partition), StartAt::Earliest)]));
    let mut values = Vec::new();
    for _ in 0..3 {
        reader.command(broker, ConsumerCommand::Poll { max_records: 10_000, timeout_ms: 700 });
        pass(broker, &mut [&mut reader], 800);
        for outcome in reader.outcomes.drain(..) {
            let ConsumerOutcome::Polled(records) = outcome else { panic!("{outcome:?}") };
            let text = |value: Option<Bytes>| String::from_utf8(value.expect("a value").to_vec()).unwrap();
            values.extend(records.into_iter().map(|record| text(record.value)));
        }
    }
    values
}

/// Goal: whoever begins, writes and ends before the transactional id is its own has all of it done afterwards; and beginning without
/// asking for the id is wrong, not fatal.
#[test]
fn a_transaction_waits_for_the_transactional_id() {
    for (commits, is_id_late) in [(true, false), (false, false), (true, true), (false, true)] {
        let mut broker = broker(&["out"]);
        let mut producer = Link::new(Producer::new(config("id", 2), Rng::new(2)));
        if is_id_late {
            // The topic's metadata then arrives first, and the records wait in batches.
            (0..3).for_each(|_| producer.strike(ApiKey::InitProducerId, Fault::LoseResponse));
        }
        producer.command(&mut broker, ProducerCommand::BeginTransaction);
        let outcome = wait(&mut broker, &mut producer);
        assert!(matches!(outcome, ProducerOutcome::TransactionFailed { is_fatal: false, .. }), "{outcome:?}");
        producer.command(&mut broker, ProducerCommand::InitTransactions);
        write(&mut broker, &mut producer, "early");
        producer.command(&mut broker, ProducerCommand::EndTransaction { commits });
        assert_eq!(wait(&mut broker, &mut producer), ProducerOutcome::Initialized);
        assert_eq!(
            wait(&mut broker, &mut producer),
            ProducerOutcome::TransactionEnded { committed: commits }
        );
        let expected = if commits { vec!["early"] } else { vec![] };
        assert_eq!(committed(&mut broker, "out", 0), expected);
        write(&mut broker, &mut producer, "next");
        end(&mut broker, &mut producer, true);
    }
}

/// Goal: what is committed shows in every partition, what is aborted in none, in both protocols; and each protocol's
/// requests are spoken. Source: KIP-98, KIP-890.
#[test]
fn a_transaction_shows_as_a_whole_or_not_at_all() {
    for version in [1, 2] {
        let mut broker = broker(&["out"]);
        let mut producer = producer(&mut broker, "id", version);
        for (value, commits) in [("a", true), ("b", false), ("c", true), ("d", true), ("e", false)] {
            write(&mut broker, &mut producer, value);
            end(&mut broker, &mut producer, commits);
        }
        assert_eq!(producer.sent.contains_key(&ApiKey::AddPartitionsToTxn), version == 1);
        for partition in 0..2 {
            assert_eq!(committed(&mut broker, "out", partition), ["a", "c", "d"], "version {version}");
        }
    }
}

/// Goal: nothing that is lost on the way makes a transaction show twice, or in part. Method: each request in turn, or its
/// answer, is lost, once and three times.
#[test]
fn a_lost_request_or_answer_costs_time_and_nothing_else() {
    for version in [1, 2] {
        for (key, fault, times) in STEPS
            .iter()
            .flat_map(|key| [(*key, Fault::LoseRequest), (*key, Fault::LoseResponse)])
            .flat_map(|(key, fault)| [(key, fault, 1), (key, fault, 3)])
        {
            let mut broker = broker(&["in", "out"]);
            let mut producer = producer(&mut broker, "id", version);
            write(&mut broker, &mut producer, "a");
            end(&mut broker, &mut producer, true);
            (0..times).for_each(|_| producer.strike(key, fault));
            for (value, commits) in [("b", true), ("c", false), ("d", true)] {
                write(&mut broker, &mut producer, value);
                let offsets = GroupOffsets {
                    group_id: "g".into(),
                    generation: -1,
                    offsets: [(at("in", 0), (7, -1))].into(),
                    ..GroupOffsets::default()
                };
                producer.command(&mut broker, ProducerCommand::SendOffsets(offsets));
                end(&mut broker, &mut producer, commits);
            }
            for partition in 0..2 {
                let shown = committed(&mut broker, "out", partition);
                assert_eq!(shown, ["a", "b", "d"], "version {version}, {key:?}, {fault:?} {times} times");
            }
        }
    }
}

/// Goal: whoever takes a transactional id ends what its predecessor has left open, and fences it. Source: KIP-98.
#[test]
fn a_successor_fences_whoever_had_the_id() {
    for version in [1, 2] {
        let mut broker = broker(&["out"]);
        let mut first = producer(&mut broker, "id", version);
        write(&mut broker, &mut first, "old");
        pass(&mut broker, &mut [&mut first], 100);
        let mut second = producer(&mut broker, "id", version);
        write(&mut broker, &mut second, "new");
        end(&mut broker, &mut second, true);
        first.command(&mut broker, ProducerCommand::EndTransaction { commits: true });
        let told = wait(&mut broker, &mut first);
        let ProducerOutcome::TransactionFailed { is_fatal, maybe_committed, .. } = told else {
            panic!("{told:?}")
        };
        assert!(is_fatal && !maybe_committed, "{told:?}");
        first.command(&mut broker, ProducerCommand::Close);
        assert_eq!(wait(&mut broker, &mut first), ProducerOutcome::Closed);
        assert_eq!(committed(&mut broker, "out", 1), ["new"], "version {version}");
    }
}

/// Goal: a record that cannot be written fails its transaction and no other.
#[test]
fn a_record_that_fails_takes_its_transaction_with_it() {
    for version in [1, 2] {
        let mut broker = broker(&["out"]);
        let mut producer = producer(&mut broker, "id", version);
        write(&mut broker, &mut producer, "a");
        producer.command(&mut broker, ProducerCommand::Send(RecordId(9), record("out", 77, "nowhere")));
        let told = wait(&mut broker, &mut producer);
        let error = ErrorCode::UNKNOWN_TOPIC_OR_PARTITION;
        let failed = ProducerOutcome::TransactionFailed { error, is_fatal: false, maybe_committed: false };
        assert_eq!(told, failed);
        end(&mut broker, &mut producer, false);
        write(&mut broker, &mut producer, "b");
        end(&mut broker, &mut producer, true);
        assert_eq!(committed(&mut broker, "out", 0), ["b"], "version {version}");
    }
}

/// Goal: a transaction that was open for too long is aborted, and its producer or the next one goes on.
#[test]
fn a_transaction_that_is_open_for_too_long_is_aborted() {
    for version in [1, 2] {
        let mut broker = broker(&["out"]);
        let config = ProducerConfig { transaction_timeout_ms: 1_000, ..config("id", version) };
        let mut slow = Link::new(Producer::new(config, Rng::new(2)));
        slow.command(&mut broker, ProducerCommand::InitTransactions);
        assert_eq!(wait(&mut broker, &mut slow), ProducerOutcome::Initialized);
        write(&mut broker, &mut slow, "late");
        pass(&mut broker, &mut [&mut slow], 30_000);
        slow.command(&mut broker, ProducerCommand::EndTransaction { commits: true });
        let told = wait(&mut broker, &mut slow);
        assert!(matches!(told, ProducerOutcome::TransactionFailed { .. }), "{told:?}");
        let mut next = producer(&mut broker, "id", version);
        write(&mut broker, &mut next, "a");
        end(&mut broker, &mut next, true);
        assert_eq!(committed(&mut broker, "out", 0), ["a"], "version {version}");
    }
}

/// Goal: a coordinator that does not know what went wrong may have committed, and the owner is told so. Source: franz-go 1348.
#[test]
fn an_unknown_error_leaves_a_commit_in_doubt() {
    for version in [1, 2] {
        let mut broker = broker(&["out"]);
        let mut producer = producer(&mut broker, "id", version);
        write(&mut broker, &mut producer, "a");
        producer.rewrite = |response| {
            if let Response::EndTxn(answer) = response {
                answer.error_code = ErrorCode::UNKNOWN_SERVER_ERROR;
            }
        };
        producer.command(&mut broker, ProducerCommand::EndTransaction { commits: true });
        let error = ErrorCode::UNKNOWN_SERVER_ERROR;
        let failed = ProducerOutcome::TransactionFailed { error, is_fatal: true, maybe_committed: true };
        assert_eq!(wait(&mut broker, &mut producer), failed);
        assert_eq!(committed(&mut broker, "out", 0), ["a"]);
    }
}

/// Goal: aborted records stay hidden in whatever order a broker names their transactions. Source: franz-go 1348.
#[test]
fn aborted_transactions_may_be_named_in_any_order() {
    let mut broker = broker(&["out"]);
    for (id, commits) in [("a", false), ("b", true), ("c", false)] {
        let mut producer = producer(&mut broker, id, 2);
        write(&mut broker, &mut producer, id);
        pass(&mut broker, &mut [&mut producer], 100);
        end(&mut broker, &mut producer, commits);
    }
    let backwards = |response: &mut Response| {
        let Response::Fetch(fetch) = response else { return };
        let partitions = fetch.responses.iter_mut().flat_map(|topic| &mut topic.partitions);
        partitions.flat_map(|partition| &mut partition.aborted_transactions).for_each(|all| all.reverse());
    };
    assert_eq!(committed_if(&mut broker, "out", 0, backwards), ["b"]);
}

/// Goal: without a coordinator the owner is told in time, and whether the transaction may be committed.
#[test]
fn an_end_that_cannot_be_had_is_told_in_time() {
    let mut broker = broker(&["out"]);
    let mut producer = producer(&mut broker, "id", 2);
    write(&mut broker, &mut producer, "a");
    pass(&mut broker, &mut [&mut producer], 100);
    producer.strike(ApiKey::EndTxn, Fault::LoseResponse);
    producer.command(&mut broker, ProducerCommand::EndTransaction { commits: true });
    producer.reachable = false;
    producer.break_all(&mut broker);
    pass(&mut broker, &mut [&mut producer], 61_000);
    let error = ErrorCode::REQUEST_TIMED_OUT;
    let failed = ProducerOutcome::TransactionFailed { error, is_fatal: true, maybe_committed: true };
    assert_eq!(wait(&mut broker, &mut producer), failed);
}

fn pipeline(number: u64, version: i16) -> Link<Pipeline> {
    let consumer = ConsumerConfig {
        group: Some(GroupConfig::new("pipelines".into())),
        auto_offset_reset: OffsetReset::Earliest,
        isolation: Isolation::ReadCommitted,
        enable_auto_commit: false,
        ..ConsumerConfig::default()
    };
    let config = PipelineConfig {
        consumer,
        producer: config(&format!("pipeline-{number}"), version),
        topics: ["in".into()].into(),
        records_max: 7,
    };
    Link::new(Pipeline::new(config, Rng::new(number)))
}

/// Writes every input on; gives back every fifth.
fn work(broker: &mut Broker, pipeline: &mut Link<Pipeline>, tally: &mut BTreeMap<&'static str, u32>) {
    while let Some(outcome) = pipeline.outcomes.pop_front() {
        match outcome {
            PipelineOutcome::Input(input, records) => {
                for record in records {
                    let follows = ProducerRecord {
                        topic: "out".into(),
                        partition: Some(record.partition.partition),
                        value: record.value,
                        ..ProducerRecord::default()
                    };
                    pipeline.command(broker, PipelineCommand::Send(input, follows));
                }
                let end = if input.0 % 5 == 0 { PipelineCommand::GiveBack } else { PipelineCommand::Commit };
                pipeline.command(broker, end(input));
            }
            PipelineOutcome::Committed { .. } => *tally.entry("committed").or_default() += 1,
            PipelineOutcome::Aborted { .. } => *tally.entry("aborted").or_default() += 1,
            other => panic!("{other:?}"),
        }
    }
}

/// Goal: every record is processed once, whatever is given back, lost, or moved to another member. Method: two pipelines,
/// of which one comes later and one goes earlier; every request of a transaction is lost now and then. Source: KIP-447.
#[test]
fn pipelines_process_every_record_exactly_once() {
    for version in [1, 2] {
        let mut broker = broker(&["in", "out"]);
        let mut feeder = Link::new(Producer::new(ProducerConfig::default(), Rng::new(5)));
        let mut expected: [Vec<String>; 2] = Default::default();
        for number in 0..300 {
            let (partition, value) = (number % 2, number.to_string());
            expected[usize::try_from(partition).unwrap()].push(value.clone());
            let record = record("in", partition, &value);
            feeder.command(&mut broker, ProducerCommand::Send(RecordId(0), record));
        }
        pass(&mut broker, &mut [&mut feeder], 200);
        let (mut one, mut two) = (pipeline(1, version), pipeline(2, version));
        let mut tally = BTreeMap::new();
        for round in 0..2_000_usize {
            if round % 10 == 0 {
                let fault = if round % 20 == 0 { Fault::LoseRequest } else { Fault::LoseResponse };
                one.strike(STEPS[round / 10 % STEPS.len()], fault);
            }
            if round < 1_000 {
                pass(&mut broker, &mut [&mut one], 20);
                work(&mut broker, &mut one, &mut tally);
            }
            if round == 1_000 {
                one.command(&mut broker, PipelineCommand::Close);
                pass(&mut broker, &mut [&mut one], 5_000);
                assert_eq!(one.outcomes.pop_back(), Some(PipelineOutcome::Closed));
            }
            if round > 100 {
                pass(&mut broker, &mut [&mut two], 20);
                work(&mut broker, &mut two, &mut tally);
            }
        }
        assert!(tally["committed"] > 40 && tally["aborted"] > 5, "{tally:?}");
        for partition in 0..2 {
            let place = usize::try_from(partition).unwrap();
            assert_eq!(committed(&mut broker, "out", partition), expected[place], "version {version}");
        }
    }
}
