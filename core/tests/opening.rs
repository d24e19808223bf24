//! One node that is asked for more partitions than it opens at a time.

use crate::support::Broker;
use klamm_core::config::Config;
use klamm_core::disk::Owner;
use klamm_core::edge::ConnId;
use klamm_core::types::METADATA_PARTITION;
use klamm_wire::ErrorCode;
use klamm_wire::messages::create_topics_request::CreatableTopic;
use klamm_wire::messages::{CreateTopicsRequest, DeleteTopicsRequest, Response};

const AT_ONCE: u32 = 3;

/// A broker whose disk answers when it is told to, and a client that has asked it for twenty partitions.
fn asked_for_many() -> (Broker, ConnId) {
    let mut broker = Broker::new(Config { logs_opened_at_once: AT_ONCE, ..Config::default() });
    let client = broker.connect();
    let topic = CreatableTopic {
        name: "many".into(),
        num_partitions: 20,
        replication_factor: 1,
        ..Default::default()
    };
    broker.disk_answers = false;
    broker.send(
        client,
        5,
        CreateTopicsRequest { topics: vec![topic], timeout_ms: 1000, ..Default::default() },
    );
    (broker, client)
}

/// How many logs of the topic wait for the disk.
fn under_way(broker: &Broker) -> usize {
    let logs = broker.waiting.iter().filter_map(|op| match op.owner {
        Owner::Log(id, _) if id != METADATA_PARTITION => Some(id),
        _ => None,
    });
    logs.collect::<std::collections::BTreeSet<_>>().len()
}

/// Goal: the disk is asked for a few logs at a time, and the answer comes when all of them are there.
#[test]
fn logs_are_opened_a_few_at_a_time() {
    let (mut broker, client) = asked_for_many();
    let mut most = 0;
    while !broker.waiting.is_empty() {
        assert!(
            under_way(&broker) == 0 || broker.reply(client).is_none(),
            "answered before all logs are there"
        );
        broker.let_disk_answer_once();
        most = most.max(under_way(&broker));
    }
    assert_eq!(most, AT_ONCE as usize);
    let Some(Response::CreateTopics(answer)) = broker.reply(client).and_then(|reply| reply.body) else {
        panic!("no answer")
    };
    assert_eq!(answer.topics[0].error_code, ErrorCode::NONE);
}

/// Goal: a topic that is deleted while its partitions wait keeps nobody waiting: neither who has created it, nor the next topic.
#[test]
fn a_topic_that_is_deleted_leaves_the_queue() {
    let (mut broker, client) = asked_for_many();
    while under_way(&broker) == 0 {
        broker.let_disk_answer_once();
    }
    let other = broker.connect();
    broker.send(
        other,
        5,
        DeleteTopicsRequest { topic_names: vec!["many".into()], timeout_ms: 1000, ..Default::default() },
    );
    broker.let_disk_answer();
    assert!(broker.reply(client).is_some() && broker.reply(other).is_some());
    broker.create_topic(other, "many", &[]);
}
