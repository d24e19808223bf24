//! Who takes more than its quota is told to wait, and waits.

use std::time::Duration;

use crate::support::{Broker, batch, fetch, produce};
use klamm_core::config::Config;
use klamm_core::edge::{CloseReason, Input};
use klamm_core::quota::{CONNECTED, CONSUMED, MUTATED, PRODUCED, WORKED};
use klamm_wire::messages::alter_client_quotas_request::{EntityData, EntryData, OpData};
use klamm_wire::messages::create_topics_request::CreatableTopic;
use klamm_wire::messages::{
    AlterClientQuotasRequest, CreateTopicsRequest, DescribeClientQuotasRequest, Response,
};
use klamm_wire::{ErrorCode, Str};

fn quota(entity: &[(&str, Option<&str>)], key: &str, value: Option<f64>) -> AlterClientQuotasRequest {
    let part = |(entity_type, name): &(&str, Option<&str>)| EntityData {
        entity_type: (*entity_type).into(),
        entity_name: name.map(Str::from),
    };
    let (remove, value) = (value.is_none(), value.unwrap_or(0.0).into());
    let entry = EntryData {
        entity: entity.iter().map(part).collect(),
        ops: vec![OpData { key: key.into(), value, remove }],
    };
    AlterClientQuotasRequest { entries: vec![entry], validate_only: false }
}

fn set(broker: &mut Broker, request: AlterClientQuotasRequest) -> ErrorCode {
    let client = broker.connect();
    let Response::AlterClientQuotas(response) = broker.ask(client, 1, request) else { panic!("its answer") };
    response.entries[0].error_code
}

/// Goal: a burst of ten seconds' worth passes; what is more is waited for, and only by who has taken it.
#[test]
fn who_takes_too_much_waits() {
    let mut broker = Broker::new(Config::default());
    let client = broker.connect();
    broker.create_topic(client, "t", &[]);
    assert_eq!(set(&mut broker, quota(&[("client-id", None)], PRODUCED, Some(1000.0))), ErrorCode::NONE);
    let value = vec![b'v'; 8_000];
    let records = batch(&[&value], broker.now.wall_ms);
    let late = |response| {
        let Response::Produce(response) = response else { panic!("its answer") };
        assert_eq!(response.responses[0].partition_responses[0].error_code, ErrorCode::NONE);
        response.throttle_time_ms
    };
    assert_eq!(late(broker.ask(client, 8, produce("t", -1, records.clone()))), 0);
    let late_ms = late(broker.ask(client, 8, produce("t", -1, records.clone())));
    assert!(
        (6000..6500).contains(&late_ms),
        "{late_ms} ms for 16 kB at 1 kB/s, of which ten seconds are free"
    );
    // What is asked before that is begun later.
    broker.send(client, 4, fetch("t", 0, 0, 1 << 20));
    broker.pass(5900);
    assert!(broker.reply(client).is_none(), "it waits");
    broker.pass(600);
    assert!(broker.reply(client).is_some(), "it is served again");
    // Everybody with this client id shares what is left; nobody waits who only reads.
    let other = broker.connect();
    assert!(late(broker.ask(other, 8, produce("t", -1, records))) > 0);
}

/// Goal: what was fetched counts when it is sent.
#[test]
fn who_fetches_too_much_waits() {
    let mut broker = Broker::new(Config::default());
    let client = broker.connect();
    broker.create_topic(client, "t", &[]);
    let value = vec![b'v'; 20_000];
    let records = batch(&[&value], broker.now.wall_ms);
    broker.ask(client, 8, produce("t", -1, records));
    assert_eq!(
        set(&mut broker, quota(&[("user", Some("ANONYMOUS"))], CONSUMED, Some(1000.0))),
        ErrorCode::NONE
    );
    let Response::Fetch(fetched) = broker.ask(client, 4, fetch("t", 0, 0, 1 << 20)) else {
        panic!("its answer")
    };
    assert!((10_000..10_200).contains(&fetched.throttle_time_ms), "{}", fetched.throttle_time_ms);
}

/// Goal: who keeps the broker busy for longer than he may is told to wait, with any request, and for a second at most. Source: KIP-124.
#[test]
fn who_takes_too_much_time_waits() {
    let mut broker = Broker::new(Config::default());
    let client = broker.connect();
    assert_eq!(set(&mut broker, quota(&[("client-id", None)], WORKED, Some(1.5))), ErrorCode::NONE);
    let ask = |broker: &mut Broker| {
        let answer = broker.ask(client, 1, DescribeClientQuotasRequest::default());
        let Response::DescribeClientQuotas(response) = answer else { panic!("its answer") };
        response.throttle_time_ms
    };
    assert_eq!((ask(&mut broker), broker.measures_work), (0, true));
    // Ten seconds of 15 ms each are free.
    broker.handle(Input::Worked(client, Duration::from_millis(149)));
    assert_eq!(ask(&mut broker), 0);
    broker.handle(Input::Worked(client, Duration::from_millis(4)));
    let late_ms = ask(&mut broker);
    assert!((100..300).contains(&late_ms), "{late_ms} ms for 3 ms at 15 ms a second");
    broker.send(client, 1, DescribeClientQuotasRequest::default());
    assert!(broker.reply(client).is_none(), "it waits");
    broker.pass(300);
    assert!(broker.reply(client).is_some(), "it is served again");
    broker.handle(Input::Worked(client, Duration::from_secs(5)));
    assert_eq!(ask(&mut broker), 1000);
    broker.pass(1000);
    assert_eq!(set(&mut broker, quota(&[("client-id", None)], WORKED, None)), ErrorCode::NONE);
    assert_eq!((ask(&mut broker), broker.measures_work), (0, false));
}

/// Goal: quotas are told as they were set, and what is none is refused.
#[test]
fn quotas_are_described() {
    let mut broker = Broker::new(Config::default());
    let entity = [("client-id", Some("app")), ("user", None)];
    assert_eq!(set(&mut broker, quota(&entity, PRODUCED, Some(5.0))), ErrorCode::NONE);
    for (entity, key, value) in [
        (&entity[..], "speed", 5.0),
        (&entity[..], PRODUCED, 0.5),
        (&entity[..], PRODUCED, -1.0),
        (&[("ip", Some("10.0.0.1"))], PRODUCED, 5.0),
        (&[("ip", Some("example.com"))], CONNECTED, 5.0),
        (&[("ip", None)], CONNECTED, 1e10),
        (&entity[..], CONNECTED, 5.0),
        (&[("group", Some("g"))], PRODUCED, 5.0),
        (&[], PRODUCED, 5.0),
    ] {
        assert_eq!(
            set(&mut broker, quota(entity, key, Some(value))),
            ErrorCode::INVALID_REQUEST,
            "{key}={value}"
        );
    }
    let described = |broker: &mut Broker| {
        let client = broker.connect();
        let answer = broker.ask(client, 1, DescribeClientQuotasRequest::default());
        let Response::DescribeClientQuotas(response) = answer else { panic!("its answer") };
        response.entries.expect("no error")
    };
    let entries = described(&mut broker);
    assert_eq!((entries.len(), entries[0].entity.len(), &*entries[0].values[0].key), (1, 2, PRODUCED));
    assert_eq!(set(&mut broker, quota(&entity, PRODUCED, None)), ErrorCode::NONE);
    assert_eq!(described(&mut broker).len(), 0);
}

/// Goal: who has created many partitions is refused in words it knows, and waits; one that does not know them is served, and waits, too.
/// Source: KIP-599.
#[test]
fn who_changes_too_many_partitions_waits() {
    let mut broker = Broker::new(Config::default());
    assert_eq!(set(&mut broker, quota(&[("user", None)], MUTATED, Some(1.0))), ErrorCode::NONE);
    let client = broker.connect();
    let mut number = 0;
    let mut create = |broker: &mut Broker, version, num_partitions| {
        number += 1;
        let name = format!("t{number}").into();
        let topic =
            CreatableTopic { name, num_partitions, replication_factor: 1, ..CreatableTopic::default() };
        let request = CreateTopicsRequest { topics: vec![topic], timeout_ms: 1000, validate_only: false };
        let Response::CreateTopics(response) = broker.ask(client, version, request) else {
            panic!("its answer")
        };
        (response.topics[0].error_code, response.throttle_time_ms)
    };
    assert_eq!(create(&mut broker, 7, 11), (ErrorCode::NONE, 0));
    assert_eq!(create(&mut broker, 7, 4), (ErrorCode::NONE, 4000), "what is left is enough for any request");
    broker.send(client, 4, fetch("t1", 0, 0, 1 << 20));
    broker.pass(3900);
    assert!(broker.reply(client).is_none(), "it waits");
    broker.pass(100);
    assert!(broker.reply(client).is_some(), "it is served again");
    assert_eq!(create(&mut broker, 7, 2), (ErrorCode::NONE, 2000));
    let other = broker.connect();
    let topics = vec![CreatableTopic {
        name: "o".into(),
        num_partitions: 1,
        replication_factor: 1,
        ..CreatableTopic::default()
    }];
    let request = CreateTopicsRequest { topics, timeout_ms: 1000, validate_only: false };
    for (version, error, late_ms) in
        [(7, ErrorCode::THROTTLING_QUOTA_EXCEEDED, 2000), (5, ErrorCode::NONE, 3000)]
    {
        let other = if version == 7 { other } else { broker.connect() };
        let Response::CreateTopics(response) = broker.ask(other, version, request.clone()) else {
            panic!("its answer")
        };
        assert_eq!((response.topics[0].error_code, response.throttle_time_ms), (error, late_ms));
    }
}

/// Goal: an address that connects all the time is not served and has to wait; others are. Source: KIP-612.
#[test]
fn who_connects_too_often_is_let_go() {
    let mut broker = Broker::new(Config::default());
    assert_eq!(set(&mut broker, quota(&[("ip", Some("10.0.0.1"))], CONNECTED, Some(2.0))), ErrorCode::NONE);
    let welcome: Vec<_> = (0..20).map(|_| broker.connect_from("10.0.0.1")).collect();
    let unwelcome = broker.connect_from("10.0.0.1");
    broker.send(unwelcome, 1, DescribeClientQuotasRequest::default());
    assert_eq!((broker.reply(unwelcome), broker.closed.len()), (None, 0), "it waits");
    for client in [welcome[19], broker.connect_from("10.0.0.2")] {
        broker.ask(client, 1, DescribeClientQuotasRequest::default());
    }
    broker.pass(500);
    assert_eq!(broker.closed, [(unwelcome, CloseReason::TooManyOfAddress)]);
    broker.pass(11_000);
    let client = broker.connect_from("10.0.0.1");
    broker.ask(client, 1, DescribeClientQuotasRequest::default());
}
