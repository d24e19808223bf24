//! A node and a disk that answers at once and keeps nothing, for everything that measures the logic alone.

use std::collections::VecDeque;

use bytes::Bytes;
use klamm_core::config::{Config, FlushPolicy};
use klamm_core::disk::{DiskDone, DiskError, DiskErrorKind, DiskOp, DiskStep, StepDone};
use klamm_core::edge::{ConnId, Effect, Effects, Input, ListenerKind, Peer, Reply, Request, parse_request};
use klamm_core::node::Node;
use klamm_core::time::{Now, Timestamp};
use klamm_wire::batch::{BatchBuilder, Codec};
use klamm_wire::frame::{RequestHeader, encode_request};
use klamm_wire::messages::create_topics_request::CreatableTopic;
use klamm_wire::messages::fetch_request::{FetchPartition, FetchTopic};
use klamm_wire::messages::produce_request::{PartitionProduceData, TopicProduceData};
use klamm_wire::messages::{self, CreateTopicsRequest, FetchRequest, ProduceRequest, Response};

pub(crate) const CLIENT: ConnId = ConnId(1);
pub(crate) const RECORD: usize = 1024;
pub(crate) const WALL_MS: i64 = 1_700_000_000_000;

/// A node and a disk without memory.
pub(crate) struct Rig {
    node: Node,
    now: Now,
    fx: Effects,
    inputs: VecDeque<Input>,
}

impl Rig {
    /// A node that has one topic with so many partitions.
    pub(crate) fn new(flush_policy: FlushPolicy, partitions: i32) -> Self {
        Self::with(Config { flush_policy, ..Config::default() }, partitions)
    }

    /// One that is configured so.
    pub(crate) fn with(mut config: Config, partitions: i32) -> Self {
        let flush_policy = config.flush_policy;
        config.topic.flush_policy = flush_policy;
        config.topic.max_message_bytes = 2 << 20;
        let mut rig = Self {
            node: Node::new(config, 1),
            now: Now { monotonic: Timestamp(1), wall_ms: WALL_MS },
            fx: Effects::new(),
            inputs: VecDeque::new(),
        };
        rig.handle(Input::Start);
        let peer =
            Peer { host: "127.0.0.1".into(), listener: "PLAINTEXT".into(), kind: ListenerKind::Broker };
        rig.handle(Input::Opened(CLIENT, peer));
        let topic = CreatableTopic {
            name: "t".into(),
            num_partitions: partitions,
            replication_factor: 1,
            ..CreatableTopic::default()
        };
        let create =
            CreateTopicsRequest { topics: vec![topic], timeout_ms: 1000, ..CreateTopicsRequest::default() };
        let reply = rig.handle(Input::Request(CLIENT, parsed(frame(5, create))));
        let Some(Response::CreateTopics(created)) = reply.and_then(|reply| reply.body) else {
            panic!("a topic")
        };
        assert!(created.topics[0].error_code.is_none());
        rig
    }

    /// One input with all that follows from it; returns the reply.
    pub(crate) fn handle(&mut self, input: Input) -> Option<Reply> {
        let mut answer = None;
        self.inputs.push_back(input);
        while let Some(input) = self.inputs.pop_front() {
            self.now.monotonic.0 += 1;
            self.node.handle(self.now, input, &mut self.fx);
            for effect in self.fx.drain(..) {
                match effect {
                    Effect::Reply(_, reply) => answer = Some(reply),
                    Effect::Disk(op) => {
                        let result = perform(&op);
                        self.inputs.push_back(Input::Disk(op, result));
                    }
                    Effect::Halt(reason) => panic!("{reason:?}"),
                    _ => {}
                }
            }
        }
        answer
    }
}

pub(crate) fn perform(op: &DiskOp) -> Result<DiskDone, DiskError> {
    let step = |(step, what): (usize, &DiskStep)| match what {
        DiskStep::List { .. } => Ok(StepDone::Listed(Vec::new())),
        DiskStep::Read { .. } => Err(DiskError { step, kind: DiskErrorKind::NotFound }),
        _ => Ok(StepDone::Done),
    };
    op.steps.iter().enumerate().map(step).collect()
}

pub(crate) fn frame(api_version: i16, body: impl Into<messages::Request>) -> Bytes {
    let body = body.into();
    let header = RequestHeader {
        api_key: body.api_key(),
        api_version,
        correlation_id: 1,
        client_id: Some("bench".into()),
    };
    encode_request(&header, &body).expect("it is well-formed").to_bytes().slice(4..)
}

pub(crate) fn parsed(frame: Bytes) -> Request {
    parse_request(frame, ListenerKind::Broker, 8 << 20).expect("it is well-formed")
}

/// A produce of one batch of about so many bytes, of records of 1 KiB.
pub(crate) fn produce(acks: i16, bytes: usize) -> Bytes {
    let mut builder = BatchBuilder::new(Codec::None);
    for _ in 0..(bytes / (RECORD + 8)).max(1) {
        builder.append(WALL_MS, None, Some(&[b'v'; RECORD]), &[]);
    }
    let records = builder.build().expect("a batch");
    let data = PartitionProduceData { index: 0, records: Some(records.into()) };
    let topic =
        TopicProduceData { name: "t".into(), partition_data: vec![data], ..TopicProduceData::default() };
    frame(9, ProduceRequest { acks, timeout_ms: 1000, topic_data: vec![topic], ..ProduceRequest::default() })
}

pub(crate) fn fetch(max_bytes: i32) -> Bytes {
    let partition = FetchPartition {
        partition: 0,
        fetch_offset: 0,
        partition_max_bytes: max_bytes,
        ..FetchPartition::default()
    };
    let topic = FetchTopic { topic: "t".into(), partitions: vec![partition], ..FetchTopic::default() };
    let topics = vec![topic];
    frame(12, FetchRequest { max_wait_ms: 0, min_bytes: 1, max_bytes, topics, ..FetchRequest::default() })
}
