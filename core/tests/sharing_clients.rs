//! Share consumers against the node: what the members of a share group promise their owners.

use std::collections::BTreeSet;

use crate::link::{Fault, Link, pass};
use crate::support::Broker;
use bytes::Bytes;
use klamm_client::ClusterConfig;
use klamm_client::admin::{
    Admin, AdminCall, AdminCommand, AdminOutcome, CallId, ConfigChange, ConfigResource, ConfigResourceType,
    NewTopic,
};
use klamm_client::producer::{Producer, ProducerCommand, ProducerConfig, ProducerRecord, RecordId};
use klamm_client::share::{Decision, ShareCommand, ShareConfig, ShareConsumer, ShareOutcome, SharedRecord};
use klamm_core::Rng;
use klamm_core::config::Config;
use klamm_core::types::TopicPartition;
use klamm_wire::{ApiKey, ErrorCode};

/// A broker with a topic of two partitions, whose group `g` begins at the first record, and records `0`, `1`, ... in it.
fn broker_with(records: u64) -> Broker {
    let mut broker = Broker::new(Config::default());
    let mut admin = Link::new(Admin::new(ClusterConfig::default(), 5_000, Rng::new(1)));
    let topic = NewTopic { name: "t".into(), partitions: 2, replication_factor: 1, ..NewTopic::default() };
    let group = ConfigResource { kind: ConfigResourceType::Group, name: "g".into() };
    let earliest = vec![ConfigChange::Set("share.auto.offset.reset".into(), "earliest".into())];
    let calls =
        [AdminCall::CreateTopics(vec![topic], false), AdminCall::AlterConfigs(group, earliest, false)];
    for (id, call) in (0..).zip(calls) {
        admin.command(&mut broker, AdminCommand::Call(CallId(id), call));
        pass(&mut broker, &mut [&mut admin], 1_000);
        let outcome = admin.outcomes.pop_front();
        assert!(matches!(outcome, Some(AdminOutcome::Done(_, Ok(_)))), "{outcome:?}");
    }
    let mut producer = Link::new(Producer::new(ProducerConfig::default(), Rng::new(2)));
    for id in 0..records {
        let value = Some(Bytes::from(id.to_string()));
        let partition = Some(i32::from(id % 2 == 1));
        let record = ProducerRecord { topic: "t".into(), partition, value, ..ProducerRecord::default() };
        producer.command(&mut broker, ProducerCommand::Send(RecordId(id), record));
    }
    pass(&mut broker, &mut [&mut producer], 1_000);
    assert_eq!(producer.outcomes.len() as u64, records);
    broker
}

fn member(broker: &mut Broker, seed: u64) -> Link<ShareConsumer> {
    let config = ShareConfig::new(ClusterConfig::default(), "g".into());
    let mut member = Link::new(ShareConsumer::new(config, Rng::new(seed)));
    member.command(broker, ShareCommand::Subscribe(["t".into()].into()));
    member
}

/// The answer to one poll, and what else was told meanwhile.
fn poll(
    broker: &mut Broker,
    member: &mut Link<ShareConsumer>,
    max_records: usize,
) -> (Vec<SharedRecord>, Vec<ShareOutcome>) {
    member.command(broker, ShareCommand::Poll { max_records, timeout_ms: 5_000 });
    let mut others = Vec::new();
    for _ in 0..1_000 {
        while let Some(outcome) = member.outcomes.pop_front() {
            match outcome {
                ShareOutcome::Polled(records) => return (records, others),
                ShareOutcome::Error(error) => panic!("{error}"),
                outcome => others.push(outcome),
            }
        }
        pass(broker, &mut [member], 10);
    }
    panic!("a poll is answered within its time");
}

fn number(shared: &SharedRecord) -> u64 {
    let value = shared.record.value.clone().expect("a value");
    String::from_utf8(value.to_vec()).expect("text").parse().expect("a number")
}

fn close(broker: &mut Broker, member: &mut Link<ShareConsumer>) {
    member.command(broker, ShareCommand::Close);
    pass(broker, &mut [member], 2_000);
    assert_eq!(member.outcomes.back(), Some(&ShareOutcome::Closed));
}

/// Goal: two members get every record between them, and none twice.
#[test]
fn members_share_the_records_of_a_partition() {
    let mut broker = broker_with(100);
    let mut members = [member(&mut broker, 3), member(&mut broker, 4)];
    let mut seen = BTreeSet::new();
    while seen.len() < 100 {
        for member in &mut members {
            for shared in poll(&mut broker, member, 7).0 {
                assert_eq!(shared.delivery_count, 1);
                assert!(seen.insert(number(&shared)), "{} came twice", number(&shared));
            }
        }
    }
    members.iter_mut().for_each(|member| close(&mut broker, member));
    let mut late = member(&mut broker, 5);
    assert_eq!(poll(&mut broker, &mut late, 500).0, []);
}

/// Goal: what is released comes again and says so, what is rejected does not, and the owner hears that it counts.
#[test]
fn records_end_as_it_was_decided() {
    let mut broker = broker_with(2);
    let mut sharer = member(&mut broker, 3);
    let mut first = poll(&mut broker, &mut sharer, 10).0;
    if first.len() < 2 {
        first.extend(poll(&mut broker, &mut sharer, 10).0);
    }
    let at = |shared: &SharedRecord| (shared.record.partition.clone(), shared.record.offset);
    let last = first.last().expect("a record").clone();
    let (partition, offset): (TopicPartition, i64) = at(&last);
    sharer.command(&mut broker, ShareCommand::Decide(partition.clone(), offset, Decision::Release));
    let (again, told) = poll(&mut broker, &mut sharer, 10);
    assert_eq!(again.iter().map(at).collect::<Vec<_>>(), [(partition.clone(), offset)]);
    assert_eq!(again[0].delivery_count, 2);
    let heard = ShareOutcome::Decided {
        partition: partition.clone(),
        offsets: vec![(offset, offset)],
        error: ErrorCode::NONE,
    };
    assert!(told.contains(&heard), "{told:?}");
    sharer.command(&mut broker, ShareCommand::Decide(partition, offset, Decision::Reject));
    assert_eq!(poll(&mut broker, &mut sharer, 10).0, []);
    close(&mut broker, &mut sharer);
}

/// Goal: a connection that breaks costs nothing but time: what was not accepted for good comes again, also to the same member.
#[test]
fn a_lost_answer_loses_no_record() {
    let mut broker = broker_with(10);
    let mut sharer = member(&mut broker, 3);
    sharer.strike(ApiKey::ShareFetch, Fault::LoseResponse);
    let mut seen = BTreeSet::new();
    for _ in 0..20 {
        seen.extend(poll(&mut broker, &mut sharer, 500).0.iter().map(number));
        if seen.len() == 10 {
            return close(&mut broker, &mut sharer);
        }
        broker.now.monotonic = broker.now.monotonic.after_ms(5_000);
    }
    panic!("only {seen:?} came");
}

/// Goal: a group that reads only what is new reads all there is of a partition that its topic gets later. Source: KAFKA-20742.
#[test]
fn a_new_partition_is_read_from_its_first_record() {
    let mut broker = broker_with(0);
    let config = ShareConfig::new(ClusterConfig::default(), "late".into());
    let mut sharer = Link::new(ShareConsumer::new(config, Rng::new(3)));
    sharer.command(&mut broker, ShareCommand::Subscribe(["t".into()].into()));
    assert_eq!(poll(&mut broker, &mut sharer, 10).0, []);
    let mut admin = Link::new(Admin::new(ClusterConfig::default(), 5_000, Rng::new(1)));
    let grow = AdminCall::CreatePartitions([("t".into(), 3)].into(), false);
    admin.command(&mut broker, AdminCommand::Call(CallId(0), grow));
    pass(&mut broker, &mut [&mut admin], 100);
    assert!(matches!(admin.outcomes.pop_front(), Some(AdminOutcome::Done(_, Ok(_)))));
    let mut producer = Link::new(Producer::new(ProducerConfig::default(), Rng::new(2)));
    let record = ProducerRecord {
        topic: "t".into(),
        partition: Some(2),
        value: Some(Bytes::from("7")),
        ..ProducerRecord::default()
    };
    producer.command(&mut broker, ProducerCommand::Send(RecordId(0), record));
    pass(&mut broker, &mut [&mut producer], 1_000);
    let seen = (0..5).flat_map(|_| poll(&mut broker, &mut sharer, 10).0).map(|shared| number(&shared));
    assert_eq!(seen.collect::<Vec<_>>(), [7]);
    close(&mut broker, &mut sharer);
}
