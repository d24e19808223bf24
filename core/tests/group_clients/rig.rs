//! Topics, records, and consumers that poll.

use std::collections::BTreeSet;

use klamm_client::ClusterConfig;
use klamm_client::admin::{Admin, AdminCall, AdminCommand, AdminOutcome, CallId, NewTopic};
use klamm_client::consumer::{
    Assignor, ConsumerAction, ConsumerCommand, ConsumerConfig, ConsumerEvent, ConsumerOptions,
    ConsumerOutcome, ConsumerRecord, ExtendedConsumer, GroupConfig, GroupProtocol, OffsetReset,
};
use klamm_client::producer::{Producer, ProducerCommand, ProducerConfig, ProducerRecord, RecordId};
use klamm_core::Rng;
use klamm_core::config::Config;
use klamm_core::types::TopicPartition;

use crate::link::{Link, Timed, pass};
use crate::support::Broker;

pub(crate) type Member = Link<ExtendedConsumer>;

/// The three ways to rebalance.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Kind {
    Eager,
    Cooperative,
    Consumer,
}

pub(crate) const KINDS: [Kind; 3] = [Kind::Eager, Kind::Cooperative, Kind::Consumer];

fn node_config() -> Config {
    Config {
        group_initial_rebalance_delay_ms: 0,
        group_consumer_heartbeat_interval_ms: 500,
        group_consumer_session_timeout_ms: 6_000,
        group_consumer_assignment_interval_ms: 0,
        group_streams_heartbeat_interval_ms: 500,
        group_streams_session_timeout_ms: 6_000,
        group_streams_initial_rebalance_delay_ms: 0,
        group_streams_assignment_interval_ms: 0,
        group_streams_num_standby_replicas: 1,
        ..Config::default()
    }
}

/// A node with the topic `t`.
pub(crate) fn broker(partitions: i32) -> Broker {
    let mut broker = Broker::new(node_config());
    create(&mut broker, "t", partitions);
    broker
}

/// The node after a crash. The caller breaks the connections to the old one.
pub(crate) fn restarted(old: &Broker) -> Broker {
    Broker::starting_at(node_config(), old.disk.clone(), old.now)
}

pub(crate) fn administer(broker: &mut Broker, call: AdminCall) {
    let mut admin = Link::new(Admin::new(ClusterConfig::default(), 5_000, Rng::new(1)));
    admin.command(broker, AdminCommand::Call(CallId(1), call));
    pass(broker, &mut [&mut admin], 200);
    assert!(matches!(admin.outcomes.pop_front(), Some(AdminOutcome::Done(_, Ok(_)))));
}

pub(crate) fn create(broker: &mut Broker, name: &str, partitions: i32) {
    let topic = NewTopic { name: name.into(), partitions, replication_factor: 1, ..NewTopic::default() };
    administer(broker, AdminCall::CreateTopics(vec![topic], false));
}

pub(crate) fn at(partition: i32) -> TopicPartition {
    TopicPartition { topic: "t".into(), partition }
}

/// Appends `count` records to each of these partitions of `t`.
pub(crate) fn fill(broker: &mut Broker, partitions: std::ops::Range<i32>, count: usize) {
    let mut producer = Link::new(Producer::new(ProducerConfig::default(), Rng::new(2)));
    for partition in partitions.flat_map(|partition| std::iter::repeat_n(partition, count)) {
        let record = ProducerRecord {
            topic: "t".into(),
            partition: Some(partition),
            value: Some("v".into()),
            ..Default::default()
        };
        producer.command(broker, ProducerCommand::Send(RecordId(0), record));
    }
    pass(broker, &mut [&mut producer], 50);
    assert_eq!((producer.machine.outstanding(), producer.machine.metrics().records_failed), (0, 0));
}

pub(crate) fn settings(kind: Kind) -> (ConsumerConfig, ConsumerOptions) {
    let group = GroupConfig {
        assignors: vec![if kind == Kind::Cooperative {
            Assignor::CooperativeSticky
        } else {
            Assignor::Range
        }],
        heartbeat_interval_ms: 500,
        session_timeout_ms: 6_000,
        max_poll_interval_ms: 20_000,
        ..GroupConfig::new("g".into())
    };
    let mut options = ConsumerOptions::default();
    if kind == Kind::Consumer {
        options.group_protocol = GroupProtocol::Consumer;
    }
    (
        ConsumerConfig { group: Some(group), auto_offset_reset: OffsetReset::Earliest, ..Default::default() },
        options,
    )
}

pub(crate) fn consumer((config, options): (ConsumerConfig, ConsumerOptions), seed: u64) -> ExtendedConsumer {
    ExtendedConsumer::new(config, options, Rng::new(seed))
}

pub(crate) fn subscribed(broker: &mut Broker, consumer: ExtendedConsumer) -> Member {
    let mut member = Link::new(consumer);
    member.command(broker, ConsumerCommand::Subscribe(["t".into()].into()).into());
    member
}

pub(crate) fn owned(member: &Member) -> BTreeSet<TopicPartition> {
    member.machine.assignment().cloned().collect()
}

/// Lets the members poll for a time, and returns their records. Other events stay in their queues.
pub(crate) fn poll(
    broker: &mut Broker,
    members: &mut [&mut Member],
    milliseconds: u64,
) -> Vec<ConsumerRecord> {
    let mut records = Vec::new();
    for _ in 0..milliseconds / 250 {
        for member in members.iter_mut() {
            member.command(broker, ConsumerCommand::Poll { max_records: 1_000, timeout_ms: 250 }.into());
        }
        let mut timed: Vec<&mut dyn Timed> =
            members.iter_mut().map(|it| &mut **it as &mut dyn Timed).collect();
        pass(broker, &mut timed, 250);
        for member in members.iter_mut() {
            member.outcomes.retain_mut(|event| {
                let ConsumerEvent::Outcome(ConsumerOutcome::Polled(polled)) = event else { return true };
                records.append(polled);
                false
            });
        }
    }
    records
}

/// Gives an action, and returns its result.
pub(crate) fn ask(broker: &mut Broker, member: &mut Member, action: ConsumerAction) -> ConsumerEvent {
    member.outcomes.clear();
    member.command(broker, action);
    for _ in 0..200 {
        if let Some(event) =
            member.outcomes.drain(..).find(|event| !matches!(event, ConsumerEvent::Outcome(_)))
        {
            return event;
        }
        pass(broker, &mut [member], 200);
    }
    panic!("an action has a result in time");
}

pub(crate) fn has_told(member: &Member, is_it: impl Fn(&ConsumerOutcome) -> bool) -> bool {
    member.outcomes.iter().any(|event| matches!(event, ConsumerEvent::Outcome(outcome) if is_it(outcome)))
}

pub(crate) fn has_lost(member: &Member) -> bool {
    has_told(member, |outcome| matches!(outcome, ConsumerOutcome::Lost(_)))
}

pub(crate) fn offsets(records: &[ConsumerRecord]) -> Vec<i64> {
    records.iter().map(|record| record.offset).collect()
}
