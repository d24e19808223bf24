//! Borrowed records, and transactions of several polls.

use klamm_client::consumer::{ConsumerAction, ConsumerEvent, Isolation, RequestId, StartAt};
use klamm_client::pipeline::{
    ExtendedPipeline, PipelineAction, PipelineCommand, PipelineConfig, PipelineEvent, PipelineOutcome,
};
use klamm_client::producer::{
    BatchReport, BorrowedRecord, ExtendedProducer, ProducerAction, ProducerCommand, ProducerConfig,
    ProducerEvent, ProducerRecord, RecordId, SendError,
};
use klamm_core::Rng;
use klamm_core::types::TopicPartition;
use klamm_wire::ApiKey;

use super::rig::*;
use crate::link::{Fault, Link, pass};

fn reports(producer: &mut Link<ExtendedProducer>) -> Vec<BatchReport> {
    let events = producer.outcomes.drain(..);
    events
        .map(|event| if let ProducerEvent::Batch(report) = event { report } else { panic!("{event:?}") })
        .collect()
}

#[test]
fn appended_records_are_reported_by_batch_at_their_offsets() {
    let broker = &mut broker(20);
    let mut producer = Link::new(ExtendedProducer::new(ProducerConfig::default(), Rng::new(1)));
    let topic = producer.machine.topic(&"t".into());
    producer.strike(ApiKey::Produce, Fault::LoseResponse);
    let mut wakes = 0;
    for id in 0..2_000_u64 {
        let value = id.to_be_bytes();
        let record = BorrowedRecord::new((id % 2 == 0).then_some(&value), Some(&value));
        wakes += usize::from(producer.machine.append(broker.now, topic, RecordId(id), &record).unwrap());
        if id == 0 {
            pass(broker, &mut [&mut producer], 1_000);
        }
    }
    pass(broker, &mut [&mut producer], 1_000);
    let reports = reports(&mut producer);
    assert!(reports.len() < 40 && wakes < 40, "{} reports, {wakes} wakes", reports.len());
    assert_eq!(producer.machine.metrics().records_delivered, 2_000);
    let mut reader = Link::new(consumer(settings(Kind::Eager), 1));
    reader.command(
        broker,
        ConsumerAction::AddPartitions((0..20).map(|it| (at(it), StartAt::Earliest)).collect()),
    );
    let mut read: Vec<_> = poll(broker, &mut [&mut reader], 2_000)
        .into_iter()
        .map(|it| (it.partition.partition, it.offset, it.value.unwrap().to_vec()))
        .collect();
    let mut reported = Vec::new();
    for report in reports {
        let records = (report.result.unwrap().base_offset.unwrap()..).zip(report.records);
        reported.extend(
            records.map(|(offset, it)| (report.partition.unwrap(), offset, it.id.0.to_be_bytes().to_vec())),
        );
    }
    read.sort();
    reported.sort();
    assert_eq!(read, reported);
}

#[test]
fn a_failed_batch_says_whether_it_may_be_written_and_frees_the_buffer() {
    let broker = &mut broker(1);
    let config =
        ProducerConfig { buffer_memory: 300, delivery_timeout_ms: 31_000, ..ProducerConfig::default() };
    let mut producer = Link::new(ExtendedProducer::new(config, Rng::new(1)));
    let topic = producer.machine.topic(&"t".into());
    let record = BorrowedRecord::new(None, Some(&[0; 100]));
    for id in 0..3 {
        producer.machine.append(broker.now, topic, RecordId(id), &record).unwrap();
        pass(broker, &mut [&mut producer], 100);
        producer.strike(ApiKey::Produce, Fault::LoseResponse);
        producer.reachable = false;
    }
    assert_eq!(producer.machine.append(broker.now, topic, RecordId(3), &record), Err(SendError::BufferFull));
    let large = BorrowedRecord::new(None, Some(&[0; 300]));
    assert_eq!(
        producer.machine.append(broker.now, topic, RecordId(3), &large),
        Err(SendError::RecordTooLarge)
    );
    pass(broker, &mut [&mut producer], 32_000);
    let doubts: Vec<_> =
        reports(&mut producer).iter().map(|it| it.result.err().map(|it| it.maybe_written)).collect();
    assert_eq!((doubts, producer.machine.metrics().buffered_bytes), (vec![None, Some(true), Some(false)], 0));
}

#[test]
fn an_owner_builds_exactly_once_from_offsets_settle_and_rewind() {
    let broker = &mut broker(1);
    fill(broker, 0..1, 3);
    let (mut config, options) = settings(Kind::Consumer);
    config.enable_auto_commit = false;
    let mut a = subscribed(broker, consumer((config, options), 1));
    assert_eq!(poll(broker, &mut [&mut a], 2_000).len(), 3);
    let consumed = a.machine.group_offsets().unwrap();
    let config = ProducerConfig { transactional_id: Some("x".into()), ..ProducerConfig::default() };
    let mut producer = Link::new(ExtendedProducer::new(config, Rng::new(1)));
    producer.command(broker, ProducerCommand::InitTransactions.into());
    producer.command(broker, ProducerCommand::BeginTransaction.into());
    producer.command(broker, ProducerAction::SendOffsets(consumed.clone(), [(at(0), "time".into())].into()));
    producer.command(broker, ProducerCommand::EndTransaction { commits: true }.into());
    pass(broker, &mut [&mut producer, &mut a], 2_000);
    a.command(broker, ConsumerAction::Settle(consumed));
    let found = ask(broker, &mut a, ConsumerAction::FetchCommitted(RequestId(1), vec![at(0)]));
    let ConsumerEvent::CommittedOffsets(_, Ok(found)) = found else { panic!("{found:?}") };
    assert_eq!(found[&at(0)].as_ref().map(|it| (it.offset, &*it.metadata)), Some((3, "time")));
    fill(broker, 0..1, 2);
    for _ in 0..2 {
        assert_eq!(offsets(&poll(broker, &mut [&mut a], 1_500)), [3, 4]);
        a.command(broker, ConsumerAction::Rewind);
    }
}

#[test]
fn transactions_of_several_polls_process_every_record_once_across_rebalances() {
    for kind in KINDS {
        let broker = &mut broker(2);
        create(broker, "out", 1);
        let mut pipelines = [1, 2].map(|seed| {
            let (mut consumer, options) = settings(kind);
            (consumer.enable_auto_commit, consumer.isolation) = (false, Isolation::ReadCommitted);
            let producer =
                ProducerConfig { transactional_id: Some(format!("p{seed}").into()), ..Default::default() };
            let config = PipelineConfig { consumer, producer, topics: ["t".into()].into(), records_max: 2 };
            Link::new(ExtendedPipeline::new(config, options, Rng::new(seed)))
        });
        let (mut inputs, mut commits, mut revoked, mut lost) = (0, 0, 0, 0);
        for round in 0..130 {
            if round < 110 {
                fill(broker, 0..2, 1);
            }
            // The second one joins later; the first one pauses for longer than its session, with a transaction open.
            let runs = [!(50..90).contains(&round), round > 15];
            for (pipeline, _) in pipelines.iter_mut().zip(runs).filter(|(_, runs)| *runs) {
                pass(broker, &mut [pipeline], 150);
                while let Some(event) = pipeline.outcomes.pop_front() {
                    match event {
                        PipelineEvent::Outcome(PipelineOutcome::Input(input, records)) => {
                            inputs += 1;
                            for it in records {
                                let value = Some(format!("{}@{}", it.partition, it.offset).into());
                                let record =
                                    ProducerRecord { topic: "out".into(), value, ..Default::default() };
                                pipeline.command(broker, PipelineCommand::Send(input, record).into());
                            }
                            pipeline.command(broker, PipelineAction::CommitWithin(input, 1_700));
                        }
                        PipelineEvent::Outcome(PipelineOutcome::Committed { .. }) => commits += 1,
                        PipelineEvent::Outcome(PipelineOutcome::Aborted { .. }) => {
                            assert!(round >= 90, "{kind:?}")
                        }
                        PipelineEvent::Revoked(_) => revoked += 1,
                        PipelineEvent::Lost(_) => lost += 1,
                        PipelineEvent::Assigned(_) => {}
                        other => panic!("{kind:?}: {other:?}"),
                    }
                }
            }
        }
        assert!(
            inputs > 2 * commits && revoked > 0 && lost == 1,
            "{kind:?}: {inputs} {commits} {revoked} {lost}"
        );
        let (mut config, options) = settings(kind);
        config.isolation = Isolation::ReadCommitted;
        let mut reader = Link::new(consumer((config, options), 3));
        let out = TopicPartition { topic: "out".into(), partition: 0 };
        reader.command(broker, ConsumerAction::AddPartitions(vec![(out, StartAt::Earliest)]));
        let values: Vec<_> = poll(broker, &mut [&mut reader], 1_000).into_iter().map(|it| it.value).collect();
        let distinct: std::collections::BTreeSet<_> = values.iter().collect();
        assert_eq!((values.len(), distinct.len()), (220, 220), "{kind:?}");
    }
}

#[test]
fn a_record_waits_for_a_partition_that_is_being_added() {
    let broker = &mut broker(1);
    let mut producer =
        Link::new(ExtendedProducer::new(ProducerConfig::default(), Rng::new(1)).awaiting_partitions());
    let topic = producer.machine.topic(&"t".into());
    for (id, partition) in (0..).zip([0, 1, 0]) {
        let mut record = BorrowedRecord::new(None, Some(b"value"));
        record.partition = Some(partition);
        producer.machine.append(broker.now, topic, RecordId(id), &record).unwrap();
        pass(broker, &mut [&mut producer], 1_000);
    }
    assert_eq!(reports(&mut producer).len(), 1, "the third record does not overtake the second");

    administer(broker, klamm_client::admin::AdminCall::CreatePartitions([("t".into(), 2)].into(), false));
    pass(broker, &mut [&mut producer], 3_000);
    assert_eq!(producer.machine.metrics().records_delivered, 3);
}
