//! What a node writes to other brokers about transactions: markers as their coordinator, questions as a leader.
//!
//! Around the node there are only the addresses of the others; it never started and has no disk.

use alloc::sync::Arc;
use alloc::vec;
use alloc::vec::Vec;

use klamm_wire::frame::RequestHeader;
use klamm_wire::messages::add_partitions_to_txn_response::{
    AddPartitionsToTxnPartitionResult, AddPartitionsToTxnResult, AddPartitionsToTxnTopicResult,
};
use klamm_wire::messages::txn_offset_commit_request::{
    TxnOffsetCommitRequestPartition, TxnOffsetCommitRequestTopic,
};
use klamm_wire::messages::write_txn_markers_response::{
    WritableTxnMarkerPartitionResult, WritableTxnMarkerResult, WritableTxnMarkerTopicResult,
};
use klamm_wire::messages::{
    AddPartitionsToTxnRequest, AddPartitionsToTxnResponse, Request, Response, TxnOffsetCommitRequest,
    WriteTxnMarkersResponse,
};
use klamm_wire::metadata_records::register_broker_record::BrokerEndpoint;
use klamm_wire::metadata_records::{PartitionRecord, RegisterBrokerRecord, TopicRecord};
use klamm_wire::{ApiKey, ErrorCode, Str, Uuid};

use crate::config::{Config, TopicConfig};
use crate::connection::Ticket;
use crate::edge::{Channel, Client, ConnId, Effect, Effects, Input, ListenerKind, Request as Arrived};
use crate::image::MetadataImage;
use crate::node::{Delayed, Node, Phase, Question, Sender, Waiter};
use crate::replica::{Guard, sample};
use crate::sorted::SortedMap;
use crate::testing::Stage;
use crate::time::{Now, Timestamp};
use crate::timer::Timer;
use crate::transaction::state::Transaction;
use crate::transaction::{Partitions, Record};
use crate::types::{BrokerId, OFFSETS_TOPIC, TRANSACTION_TOPIC, TopicIdPartition, TopicPartition};

const ID: &str = "payments";
const TIMEOUT_MS: i32 = 60_000;
const PRODUCER: i64 = 1001;
const CLIENT: ConnId = ConnId(1);
/// The partition of the transactions' coordinator, and that of the groups'.
const TRANSACTIONS: TopicIdPartition = TopicIdPartition { topic_id: Uuid([1; 16]), partition: 0 };
const OFFSETS: TopicIdPartition = TopicIdPartition { topic_id: Uuid([2; 16]), partition: 0 };

/// Broker 1, its clock, and what it has asked last of whom.
struct Broker {
    node: Node,
    now: Now,
    asked: SortedMap<BrokerId, (Channel, i32)>,
    /// What its client was told of its offsets.
    told: Vec<ErrorCode>,
}

impl Broker {
    /// Of topic `t`, broker 2 leads partition 0 and broker 3 partition 1. `coordinator` has the transactional ids.
    fn new(coordinator: BrokerId) -> Self {
        let mut image = MetadataImage::new(Uuid([7; 16]));
        for broker_id in 1..=3 {
            let endpoint = BrokerEndpoint { name: "PLAINTEXT".into(), ..BrokerEndpoint::default() };
            let end_points = vec![endpoint];
            let record = RegisterBrokerRecord { broker_id, end_points, ..RegisterBrokerRecord::default() };
            image.apply(0, &record.into());
        }
        let topics: [(&str, Uuid, &[BrokerId]); 3] = [
            (TRANSACTION_TOPIC, TRANSACTIONS.topic_id, &[coordinator]),
            (OFFSETS_TOPIC, OFFSETS.topic_id, &[1]),
            ("t", Uuid([3; 16]), &[2, 3]),
        ];
        for (name, topic_id, leaders) in topics {
            image.apply(0, &TopicRecord { name: name.into(), topic_id }.into());
            for (partition_id, leader) in (0..).zip(leaders) {
                let (replicas, isr, leader) = (vec![*leader], vec![*leader], *leader);
                let record = PartitionRecord {
                    partition_id,
                    topic_id,
                    replicas,
                    isr,
                    leader,
                    ..PartitionRecord::default()
                };
                image.apply(0, &record.into());
            }
        }
        let mut node = Node::new(Config::default(), 1);
        node.env.image = Arc::new(image);
        node.phase = Phase::Serving;
        let now = Now { monotonic: Timestamp(1_000_000_000), wall_ms: 1_700_000_000_000 };
        Self { node, now, asked: SortedMap::new(), told: Vec::new() }
    }

    /// What the node asks of others when this happens.
    fn handle(&mut self, input: Input) -> Vec<(BrokerId, Request)> {
        let mut effects = Effects::new();
        self.node.handle(self.now, input, &mut effects);
        let mut sent = Vec::new();
        for effect in effects {
            match effect {
                Effect::Send(channel, _, request) => {
                    self.asked.insert(channel.node, (channel, request.header.correlation_id));
                    sent.push((channel.node, request.body));
                }
                Effect::Reply(_, reply) => match reply.body {
                    Some(Response::TxnOffsetCommit(told)) => {
                        self.told.push(told.topics[0].partitions[0].error_code);
                    }
                    other => panic!("{other:?}"),
                },
                _ => {}
            }
        }
        sent
    }

    fn pass(&mut self, ms: i64) -> Vec<(BrokerId, Request)> {
        self.now.monotonic = self.now.monotonic.after_ms(ms);
        self.now.wall_ms += ms;
        self.handle(Input::Wake)
    }

    fn answer(&mut self, broker: BrokerId, response: impl Into<Response>) -> Vec<(BrokerId, Request)> {
        let (channel, correlation_id) = self.asked[&broker];
        self.handle(Input::Answered(channel, correlation_id, response.into()))
    }

    /// The answer of a broker is lost.
    fn lose(&mut self, broker: BrokerId) -> Vec<(BrokerId, Request)> {
        let (channel, correlation_id) = self.asked[&broker];
        self.handle(Input::Disconnected(channel, correlation_id))
    }

    // As the coordinator.

    /// A broker that coordinates transactions since this epoch.
    fn coordinator(epoch: i32) -> Self {
        let mut broker = Self::new(1);
        broker.coordinate(epoch);
        broker
    }

    fn coordinate(&mut self, epoch: i32) {
        let mut effects = Effects::new();
        let cx = &mut self.node.env.cx(self.now, &mut effects);
        self.node.transactions.on_unloaded(cx, 0);
        self.node.transactions.begin_loading(TRANSACTIONS);
        self.node.transactions.on_loaded(cx, 0, epoch);
        self.node.agenda.send(Sender::Markers);
    }

    /// It is committed that a transaction over these partitions of `t` commits.
    fn decide(&mut self, id: &str, producer_epoch: i16, indexes: &[i32]) -> Vec<(BrokerId, Request)> {
        let begun = Transaction::new(PRODUCER, TIMEOUT_MS).add(
            &Partitions::from([(Str::from("t"), indexes.iter().copied().collect())]),
            0,
            1,
        );
        let value = Some(begun.prepare(true, producer_epoch, -1, 0, 2));
        let record = Record { transactional_id: id.into(), value, is_flexible: true };
        assert!(self.node.transactions.on_committed(0, &[(0, record)]));
        self.node.agenda.send(Sender::Markers);
        self.handle(Input::Wake)
    }

    /// A broker has written the marker in its partition of `t`, or has not.
    fn mark(&mut self, broker: BrokerId, error_code: ErrorCode) -> Vec<(BrokerId, Request)> {
        let written = WritableTxnMarkerPartitionResult { partition_index: broker - 2, error_code };
        let topics = vec![WritableTxnMarkerTopicResult { name: "t".into(), partitions: vec![written] }];
        let markers = vec![WritableTxnMarkerResult { producer_id: PRODUCER, topics }];
        self.answer(broker, WriteTxnMarkersResponse { markers })
    }

    // As a leader.

    /// A broker that leads a partition of committed offsets, and has to ask broker 2 about transactions.
    fn leader() -> Self {
        let mut broker = Self::new(2);
        let mut partition = sample::led_alone(&mut Stage::new(Config::default()), TopicConfig::default());
        partition.name = TopicPartition { topic: OFFSETS_TOPIC.into(), partition: 0 };
        broker.node.partitions.insert(OFFSETS, partition);
        broker.node.groups.begin_loading(OFFSETS);
        let mut effects = Effects::new();
        broker.node.groups.on_loaded(&mut broker.node.env.cx(broker.now, &mut effects), 0);
        let peer = Client { host: "h".into(), listener: "PLAINTEXT".into(), kind: ListenerKind::Broker };
        assert_eq!(broker.handle(Input::Opened(CLIENT, peer)), []);
        broker
    }

    /// A client commits offsets in its transaction.
    fn commit_offsets(&mut self, api_version: i16) -> Vec<(BrokerId, Request)> {
        let partitions = vec![TxnOffsetCommitRequestPartition::default()];
        let request = TxnOffsetCommitRequest {
            transactional_id: ID.into(),
            group_id: "g".into(),
            producer_id: PRODUCER,
            producer_epoch: 0,
            topics: vec![TxnOffsetCommitRequestTopic { name: "t".into(), partitions }],
            ..TxnOffsetCommitRequest::default()
        };
        let header = RequestHeader {
            api_key: ApiKey::TxnOffsetCommit,
            api_version,
            correlation_id: 0,
            client_id: None,
        };
        self.handle(Input::Request(CLIENT, Arrived { header, body: request.into(), batches: Vec::new() }))
    }

    /// The coordinator has said this about the partition of the offsets.
    fn verify(&mut self, partition_error_code: ErrorCode) -> Vec<(BrokerId, Request)> {
        let results_by_partition =
            vec![AddPartitionsToTxnPartitionResult { partition_index: 0, partition_error_code }];
        let topic = AddPartitionsToTxnTopicResult { name: OFFSETS_TOPIC.into(), results_by_partition };
        let result = AddPartitionsToTxnResult { transactional_id: ID.into(), topic_results: vec![topic] };
        let results_by_transaction = vec![result];
        self.answer(2, AddPartitionsToTxnResponse { results_by_transaction, ..Default::default() })
    }

    /// What the answer to the client's commit is for.
    fn guard(&mut self) -> Guard {
        let ticket = Ticket { connection: CLIENT, sequence: 0 };
        let Some(Delayed::Offsets(delayed)) = self.node.delayed.find_mut(ticket) else { panic!() };
        delayed.guard
    }
}

/// The markers among what was sent: to whom, of which epochs of producer and coordinator, for which partitions.
fn markers(sent: Vec<(BrokerId, Request)>) -> Vec<(BrokerId, i16, i32, Vec<i32>)> {
    let mut markers = Vec::new();
    for (broker, request) in sent {
        let Request::WriteTxnMarkers(request) = request else { panic!("{request:?}") };
        markers.extend(request.markers.into_iter().map(|marker| {
            let partitions = marker.topics[0].partition_indexes.clone();
            (broker, marker.producer_epoch, marker.coordinator_epoch, partitions)
        }));
    }
    markers
}

/// Goal: a marker that may not be written is asked for again after a while, and nothing else is.
#[test]
fn a_marker_whose_answer_is_lost_is_asked_for_again() {
    let mut broker = Broker::coordinator(5);
    assert_eq!(markers(broker.decide(ID, 0, &[0, 1])), [(2, 0, 5, vec![0]), (3, 0, 5, vec![1])]);
    assert_eq!(broker.lose(2), []);
    assert_eq!(broker.pass(49), []);
    assert_eq!(markers(broker.pass(1)), [(2, 0, 5, vec![0])]);
    assert_eq!(broker.mark(2, ErrorCode::NONE), []);
    assert!(!broker.node.env.timers.is_armed(&Timer::Markers), "broker 3 has not answered yet");
}

/// Goal: a partition that refuses its marker is asked again, unless the refusal says that it needs none from here.
#[test]
fn only_some_refusals_are_for_now() {
    let refusals = [
        (ErrorCode::NOT_LEADER_OR_FOLLOWER, true),
        (ErrorCode::INVALID_PRODUCER_EPOCH, false),
        (ErrorCode::TRANSACTION_COORDINATOR_FENCED, false),
    ];
    for (refusal, is_for_now) in refusals {
        let mut broker = Broker::coordinator(5);
        broker.decide(ID, 0, &[0, 1]);
        assert_eq!(broker.mark(2, refusal), []);
        assert_eq!(!broker.pass(50).is_empty(), is_for_now, "{refusal:?}");
    }
}

/// Goal: while a broker is asked, what comes waits for the next request.
#[test]
fn a_broker_is_asked_for_markers_one_request_at_a_time() {
    let mut broker = Broker::coordinator(5);
    broker.decide(ID, 0, &[0, 1]);
    assert_eq!(broker.decide("refunds", 3, &[0]), []);
    assert_eq!(markers(broker.mark(2, ErrorCode::NONE)), [(2, 3, 5, vec![0])]);
}

/// Goal: an answer says nothing about a later transaction of the same id, nor about what a coordinator was before it lost its
/// shard and got it back.
#[test]
fn an_answer_is_about_what_was_asked() {
    let mut broker = Broker::coordinator(5);
    broker.decide(ID, 0, &[0]);
    assert_eq!(broker.decide(ID, 1, &[0]), []);
    assert_eq!(markers(broker.mark(2, ErrorCode::NONE)), [(2, 1, 5, vec![0])]);
    broker.coordinate(6);
    assert_eq!(broker.decide(ID, 1, &[0]), []);
    assert_eq!(markers(broker.mark(2, ErrorCode::NONE)), [(2, 1, 6, vec![0])]);
}

/// Goal: a node that stops begins nothing.
#[test]
fn a_node_that_stops_writes_no_letters() {
    let mut broker = Broker::coordinator(5);
    broker.node.phase = Phase::Stopping;
    assert_eq!(broker.decide(ID, 0, &[0]), []);
    let mut broker = Broker::leader();
    broker.node.verify(broker.now, question("t", 0));
    broker.node.phase = Phase::Stopping;
    assert_eq!(broker.handle(Input::Wake), []);
}

/// Nobody waits for the answer any more.
fn question(topic: &str, partition: i32) -> Question {
    Question {
        waiter: Waiter::Produce(Ticket { connection: ConnId(9), sequence: 0 }, 0),
        transactional_id: ID.into(),
        producer_id: PRODUCER,
        producer_epoch: 0,
        partition: TopicPartition { topic: topic.into(), partition },
        adds: true,
    }
}

/// Goal: one request speaks of a transaction once, and of each of its topics once.
#[test]
fn questions_about_a_transaction_go_together() {
    let mut broker = Broker::leader();
    for (topic, partition) in [("t", 0), ("u", 0), ("t", 1), ("t", 0)] {
        broker.node.verify(broker.now, question(topic, partition));
    }
    let sent = broker.handle(Input::Wake);
    let [(2, Request::AddPartitionsToTxn(AddPartitionsToTxnRequest { transactions, .. }))] = &sent[..] else {
        panic!("{sent:?}")
    };
    let topics = transactions[0].topics.iter().map(|topic| (topic.name.clone(), topic.partitions.clone()));
    assert_eq!(topics.collect::<Vec<_>>(), [(Str::from("t"), vec![0, 1]), (Str::from("u"), vec![0])]);
    assert_eq!(transactions.len(), 1);
}

/// Goal: while the transaction before is being ended, the coordinator is asked again, up to a point. What ends meanwhile in this
/// partition says nothing about the answer. Source: KIP-890.
#[test]
fn a_question_is_put_again_while_the_transaction_before_ends() {
    let mut broker = Broker::leader();
    let Config { verification_retry_backoff_ms: backoff_ms, verification_retry_max_ms: max_ms, .. } =
        broker.node.env.config;
    assert_eq!(broker.commit_offsets(5).len(), 1);
    let first = broker.guard();
    broker.node.verify(broker.now, question("t", 0));
    assert_eq!(broker.handle(Input::Wake), [], "one request at a time");
    assert!(!broker.node.env.timers.is_armed(&Timer::Verification), "it goes with the next answer");
    assert_eq!(broker.verify(ErrorCode::CONCURRENT_TRANSACTIONS).len(), 1, "the one that has waited");
    let partition = broker.node.partitions.get_mut(&OFFSETS).expect("it leads");
    partition.end_verification(PRODUCER, first);
    assert_eq!(broker.lose(2), []);
    assert_eq!(broker.pass(backoff_ms - 1), []);
    assert_eq!(broker.pass(1).len(), 1);
    assert_ne!(broker.guard(), first);
    assert_eq!(broker.pass(max_ms - backoff_ms), []);
    assert_eq!(broker.told, []);
    assert_eq!(broker.verify(ErrorCode::CONCURRENT_TRANSACTIONS), []);
    assert_eq!(broker.told, [ErrorCode::CONCURRENT_TRANSACTIONS]);
}

/// Goal: any other refusal is the client's at once; so is this one, if its transaction was open before.
#[test]
fn a_coordinator_that_refuses_is_believed() {
    let mut broker = Broker::leader();
    broker.commit_offsets(5);
    assert_eq!(broker.verify(ErrorCode::INVALID_TXN_STATE), []);
    broker.commit_offsets(4);
    assert_eq!(broker.verify(ErrorCode::CONCURRENT_TRANSACTIONS), []);
    broker.commit_offsets(5);
    let error_code = ErrorCode::CLUSTER_AUTHORIZATION_FAILED;
    assert_eq!(broker.answer(2, AddPartitionsToTxnResponse { error_code, ..Default::default() }), []);
    let told = [ErrorCode::INVALID_TXN_STATE, ErrorCode::COORDINATOR_LOAD_IN_PROGRESS, error_code];
    assert_eq!(broker.told, told);
}

/// Goal: a client that is told that nobody can be asked goes on at once with what it has asked for meanwhile.
#[test]
fn a_request_behind_one_that_is_given_up_does_not_wait() {
    let mut broker = Broker::leader();
    assert_eq!(broker.commit_offsets(5).len(), 1);
    assert_eq!(broker.commit_offsets(5), [], "one request of a connection after the other");
    assert_eq!(broker.verify(ErrorCode::CONCURRENT_TRANSACTIONS), []);
    let leaderless = PartitionRecord {
        partition_id: 0,
        topic_id: TRANSACTIONS.topic_id,
        replicas: vec![2],
        isr: vec![2],
        leader: -1,
        ..PartitionRecord::default()
    };
    Arc::make_mut(&mut broker.node.env.image).apply(0, &leaderless.into());
    assert_eq!(broker.pass(broker.node.env.config.verification_retry_backoff_ms), []);
    assert_eq!(broker.told.len(), 2);
}
