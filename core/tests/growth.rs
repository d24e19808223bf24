//! The work of a node stays bounded however much else it holds. Work is counted in disk operations and bytes.

use crate::support::{Broker, batch, produce};
use klamm_core::config::{Config, FlushPolicy};
use klamm_core::disk::{DiskOp, DiskStep, LogOp, Owner};
use klamm_core::edge::ConnId;
use klamm_core::event::Event;
use klamm_wire::messages::create_topics_request::CreatableTopic;
use klamm_wire::messages::{CreateTopicsRequest, DeleteTopicsRequest};

/// Performs the disk operations that follow from `act`, and returns them in order.
fn operations(broker: &mut Broker, act: impl FnOnce(&mut Broker)) -> Vec<DiskOp> {
    broker.disk_answers = false;
    act(broker);
    let mut performed = Vec::new();
    while let Some(op) = broker.waiting.front() {
        performed.push(op.clone());
        broker.let_disk_answer_once();
    }
    broker.disk_answers = true;
    performed
}

fn delete_topic(broker: &mut Broker, client: ConnId, name: &str) -> Vec<DiskOp> {
    let request =
        DeleteTopicsRequest { topic_names: vec![name.into()], timeout_ms: 1000, ..Default::default() };
    let performed = operations(broker, |broker| {
        broker.send(client, 5, request);
    });
    assert!(broker.reply(client).is_some());
    performed
}

fn create_topic(broker: &mut Broker, client: ConnId, name: &str) -> Vec<DiskOp> {
    let topic =
        CreatableTopic { name: name.into(), num_partitions: 1, replication_factor: 1, ..Default::default() };
    let request = CreateTopicsRequest { topics: vec![topic], timeout_ms: 1000, ..Default::default() };
    let performed = operations(broker, |broker| {
        broker.send(client, 5, request);
    });
    assert!(broker.reply(client).is_some());
    performed
}

fn is_checkpoint(op: &DiskOp) -> bool {
    matches!(op.owner, Owner::Checkpoint(..))
}

/// Whether a checkpoint file lists the first partition of a topic.
fn is_listed(broker: &Broker, topic: &str) -> bool {
    let mut checkpoints =
        broker.disk.files.iter().filter(|(path, _)| path.name.ends_with("offset-checkpoint"));
    checkpoints.any(|(_, content)| String::from_utf8_lossy(content).contains(&format!("\n{topic} 0 ")))
}

/// Goal: deleting a topic takes the same disk steps, and writes the same bytes, among 3 topics and among 200.
#[test]
fn deleting_a_topic_costs_the_same_among_many() {
    let cost = |topics: u32| {
        let mut broker = Broker::new(Config::default());
        let client = broker.connect();
        (0..topics).for_each(|number| broker.create_topic(client, &format!("t{number}"), &[]));
        let steps: Vec<DiskStep> =
            delete_topic(&mut broker, client, "t1").into_iter().flat_map(|op| op.steps).collect();
        let written = steps.iter().map(|step| match step {
            DiskStep::Write { data, .. } => data.concat().len(),
            _ => 0,
        });
        (steps.len(), written.sum::<usize>())
    };
    assert_eq!(cost(3), cost(200));
}

/// Goal: a new log never inherits the checkpointed offsets of a deleted log of the same name, and only such a log waits for the
/// checkpoints. Otherwise the periodic checkpoints drop the name.
#[test]
fn checkpoints_drop_a_deleted_name_before_it_is_used_again() {
    let mut broker = Broker::new(Config::default());
    let client = broker.connect();
    for name in ["again", "gone"] {
        broker.create_topic(client, name, &[]);
        broker.ask(client, 9, produce(name, -1, batch(&[b"x"], 1_700_000_000_000)));
    }
    broker.pass(61_000);
    delete_topic(&mut broker, client, "gone");
    assert!(!create_topic(&mut broker, client, "other").iter().any(is_checkpoint));
    assert!(is_listed(&broker, "gone"));
    broker.pass(61_000);
    assert!(!is_listed(&broker, "gone") && is_listed(&broker, "again"));
    assert!(!create_topic(&mut broker, client, "gone").iter().any(is_checkpoint));

    delete_topic(&mut broker, client, "again");
    let performed = create_topic(&mut broker, client, "again");
    let creation = performed.iter().position(|op| matches!(op.owner, Owner::Log(_, LogOp::Create)));
    let before = &performed[..creation.expect("the log is created")];
    assert_eq!(before.iter().filter(|op| is_checkpoint(op)).count(), 3);
    assert!(!is_listed(&broker, "again"));
}

/// Goal: a producer that starts a segment with every batch waits for the syncs, with any `acks`, while other topics are served.
/// Method: the disk performs everything but the syncs of that topic.
#[test]
fn a_producer_of_many_small_segments_is_slowed_and_others_are_served() {
    for acks in [0, 1, -1] {
        let mut broker = Broker::new(Config::default());
        let (loader, other) = (broker.connect(), broker.connect());
        broker.create_topic(loader, "old", &[("segment.ms", "1000"), ("klamm.flush.policy", "written")]);
        broker.create_topic(other, "other", &[]);
        broker.disk_answers = false;
        let is_held = |op: &DiskOp| op.is_sync() && op.steps[0].path().name.starts_with("old-0");
        let ask = |broker: &mut Broker, client, request| {
            broker.send(client, 9, request);
            while let Some(next) = broker.waiting.iter().position(|op| !is_held(op)) {
                let next = broker.waiting.remove(next).expect("it was just found");
                broker.waiting.push_front(next);
                broker.let_disk_answer_once();
            }
            broker.reply(client).is_some()
        };
        let sent = (0..1_000).take_while(|number| {
            ask(&mut broker, loader, produce("old", acks, batch(&[b"x"], number * 2_000)))
        });
        assert_eq!(sent.count(), 17, "acks={acks}");
        assert!(ask(&mut broker, other, produce("other", -1, batch(&[b"x"], 0))));
        broker.let_disk_answer();
        assert!(broker.reply(loader).is_some(), "the producer continues when the syncs have caught up");
    }
}

/// Goal: the scrubber keeps to its rate and interval, reports a corrupt segment that no client has read, and can be disabled.
#[test]
fn the_scrubber_is_throttled_and_finds_corruption() {
    const RATE: u64 = 100_000;
    let config = Config {
        flush_policy: FlushPolicy::Synced,
        scrub_bytes_per_second: RATE,
        scrub_interval_ms: 60_000,
        ..Config::default()
    };
    let mut broker = Broker::new(config.clone());
    let client = broker.connect();
    broker.create_topic(client, "t", &[]);
    for _ in 0..10 {
        broker.ask(client, 9, produce("t", -1, batch(&[&vec![7; 90_000]], 1_700_000_000_000)));
    }
    let passes = |broker: &Broker| -> Vec<(u32, u32)> {
        let completed = broker.events.iter().filter_map(|event| match event {
            Event::ScrubCompleted { verified, corrupt, .. } => Some((*verified, *corrupt)),
            _ => None,
        });
        completed.collect()
    };
    broker.pass(9_900);
    let mut bytes = 0;
    for tenths in 1..=120 {
        for op in operations(&mut broker, |broker| broker.pass(100)) {
            if let (Owner::Scrub(_), [DiskStep::Read { length, .. }]) = (&op.owner, &op.steps[..]) {
                bytes += length;
            }
        }
        assert!(bytes <= RATE + RATE * tenths / 10, "{bytes} bytes in {tenths} tenths of a second");
    }
    assert!(bytes > 900_000);
    assert_eq!(passes(&broker), [(2, 0)], "the topic and the metadata log");

    let segment = broker
        .disk
        .files
        .iter_mut()
        .find(|(path, _)| path.name.starts_with("t-0/") && path.name.ends_with(".log"));
    segment.expect("the topic has a segment").1[500_000] ^= 1;
    broker.pass(50_000);
    assert_eq!(passes(&broker).len(), 1, "the interval has not passed");
    broker.pass(30_000);
    assert_eq!(passes(&broker), [(2, 0), (1, 1)]);
    let is_report = |event: &Event| {
        matches!(event, Event::CorruptSegment { segment: 0, offset: 5, is_repairable: false, .. })
    };
    assert!(broker.events.iter().any(is_report));

    let mut disabled = Broker::new(Config { scrub_interval_ms: 0, ..config });
    disabled.pass(30_000);
    assert_eq!(passes(&disabled), []);
}
