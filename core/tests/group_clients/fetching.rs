//! Fetch sessions, throttling, lookups, metrics, and the topic reader.

use klamm_client::ClusterConfig;
use klamm_client::admin::AdminCall;
use klamm_client::consumer::{
    ConsumerAction, ConsumerCommand, ConsumerConfig, ConsumerEvent, ConsumerOptions, OffsetSpec, RequestId,
    StartAt,
};
use klamm_client::flaw::ClientFlaw;
use klamm_client::reader::{ReaderCommand, ReaderConfig, ReaderOutcome, TopicReader};
use klamm_core::Rng;
use klamm_wire::messages::Response;
use klamm_wire::{ApiKey, ErrorCode};

use super::rig::*;
use crate::link::{Fault, Link, pass};
use crate::support::Broker;

fn assigned(broker: &mut Broker, partitions: i32, options: ConsumerOptions) -> Member {
    let mut member = Link::new(consumer((ConsumerConfig::default(), options), 1));
    let all = (0..partitions).map(|partition| (at(partition), StartAt::Earliest));
    member.command(broker, ConsumerAction::AddPartitions(all.collect()));
    member
}

#[test]
fn a_session_follows_seeks_removals_and_a_restart() {
    for flaw in [None, Some(ClientFlaw::SessionOmitsMovedPartition).filter(|_| ClientFlaw::ARE_BUILT)] {
        let mut old = broker(3);
        fill(&mut old, 0..3, 3);
        let mut options = ConsumerOptions::default();
        options.flaw = flaw;
        let mut a = assigned(&mut old, 3, options);
        assert_eq!(poll(&mut old, &mut [&mut a], 2_000).len(), 9);
        let metrics = a.machine.metrics();
        assert_eq!((metrics.fetches - metrics.incremental_fetches, metrics.records_consumed), (1, 9));
        a.command(&mut old, ConsumerCommand::Seek(at(1), StartAt::Offset(1)).into());
        if flaw.is_some() {
            assert_eq!(poll(&mut old, &mut [&mut a], 1_500), []);
            continue;
        }
        assert_eq!(offsets(&poll(&mut old, &mut [&mut a], 1_500)), [1, 2]);
        a.command(&mut old, ConsumerAction::RemovePartitions(vec![at(0)]));
        a.command(&mut old, ConsumerCommand::Pause(vec![at(2)]).into());
        a.strike(ApiKey::Fetch, Fault::LoseResponse);
        fill(&mut old, 0..3, 1);
        assert_eq!(offsets(&poll(&mut old, &mut [&mut a], 1_500)), [3]);
        let broker = &mut restarted(&old);
        a.break_all(&mut old);
        a.command(broker, ConsumerCommand::Resume(vec![at(2)]).into());
        a.command(
            broker,
            ConsumerAction::AddPartitions(vec![(at(0), StartAt::Offset(3)), (at(1), StartAt::Earliest)]),
        );
        assert_eq!(offsets(&poll(broker, &mut [&mut a], 3_000)), [3, 3]);
    }
}

#[test]
fn buffered_records_are_bounded_and_count_as_lag() {
    let broker = &mut broker(2);
    fill(broker, 0..2, 4);
    let mut options = ConsumerOptions::default();
    options.max_buffered_bytes = 1;
    let mut a = assigned(broker, 2, options);
    pass(broker, &mut [&mut a], 2_000);
    assert_eq!((a.sent[&ApiKey::Fetch], a.machine.metrics().total_lag()), (1, 8));
    assert_eq!(poll(broker, &mut [&mut a], 1_000).len(), 8);
    assert_eq!(a.machine.metrics().partitions[&at(0)].lag, Some(0));
}

#[test]
fn a_throttled_client_waits() {
    let broker = &mut broker(1);
    let mut a = assigned(broker, 1, ConsumerOptions::default());
    a.rewrite = |response| {
        if let Response::Fetch(response) = response {
            response.throttle_time_ms = 3_000;
        }
    };
    pass(broker, &mut [&mut a], 3_000);
    assert_eq!((a.sent[&ApiKey::Fetch], a.machine.metrics().network.throttle_time_ms), (1, 3_000));
    pass(broker, &mut [&mut a], 800);
    assert_eq!(a.sent[&ApiKey::Fetch], 2);
}

#[test]
fn offsets_are_looked_up_by_end_and_by_time() {
    let broker = &mut broker(4);
    fill(broker, 0..4, 2);
    let middle = broker.now.wall_ms;
    fill(broker, 0..3, 1);
    let mut a = assigned(broker, 0, ConsumerOptions::default());
    a.strike(ApiKey::ListOffsets, Fault::LoseResponse);
    let time = OffsetSpec::Timestamp(middle);
    let wanted = (0..).map(at).zip([OffsetSpec::Earliest, OffsetSpec::Latest, time, time, time]);
    let ConsumerEvent::Offsets(_, found) =
        ask(broker, &mut a, ConsumerAction::ListOffsets(RequestId(1), wanted.collect()))
    else {
        panic!("offsets")
    };
    let found: Vec<_> = found.values().map(|result| result.map(|it| it.map(|it| it.offset))).collect();
    assert_eq!(
        found,
        [Ok(Some(0)), Ok(Some(3)), Ok(Some(2)), Ok(None), Err(ErrorCode::UNKNOWN_TOPIC_OR_PARTITION)]
    );
}

/// The outcomes after two seconds, with the number of records that came before each.
fn read(broker: &mut Broker, reader: &mut Link<TopicReader>) -> (Vec<(usize, ReaderOutcome)>, usize) {
    pass(broker, &mut [reader], 2_000);
    let (mut outcomes, mut count) = (Vec::new(), 0);
    for outcome in reader.outcomes.drain(..) {
        match outcome {
            ReaderOutcome::Records(records) => count += records.len(),
            other => outcomes.push((count, other)),
        }
    }
    (outcomes, count)
}

#[test]
fn a_reader_loads_catches_up_and_follows() {
    let broker = &mut broker(2);
    fill(broker, 0..2, 7);
    let mut config =
        ReaderConfig::new(ClusterConfig { metadata_max_age_ms: 500, ..Default::default() }, "t".into());
    config.max_records = 3;
    let reader = &mut Link::new(TopicReader::new(config, Rng::new(1)));
    reader.strike(ApiKey::ListOffsets, Fault::LoseResponse);
    assert_eq!(read(broker, reader), (vec![(14, ReaderOutcome::Loaded)], 14));
    fill(broker, 0..2, 1);
    assert_eq!(read(broker, reader), (vec![], 2));
    reader.command(broker, ReaderCommand::Pause);
    fill(broker, 0..2, 2);
    reader.command(broker, ReaderCommand::CatchUp(RequestId(5)));
    assert_eq!(read(broker, reader), (vec![], 0));
    reader.break_all(broker);
    reader.command(broker, ReaderCommand::Resume);
    assert_eq!(read(broker, reader), (vec![(4, ReaderOutcome::CaughtUp(RequestId(5)))], 4));
    administer(broker, AdminCall::DeleteTopics(vec!["t".into()]));
    assert_eq!(
        read(broker, reader).0,
        [(0, ReaderOutcome::Unavailable(ErrorCode::UNKNOWN_TOPIC_OR_PARTITION))]
    );
    create(broker, "t", 1);
    fill(broker, 0..1, 3);
    assert_eq!(read(broker, reader).0, [(0, ReaderOutcome::Reset), (3, ReaderOutcome::Loaded)]);
    reader.command(broker, ReaderCommand::Close);
    assert_eq!(read(broker, reader).0, [(0, ReaderOutcome::Closed)]);
}
