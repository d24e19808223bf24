//! A compacted topic that is read continuously, and written one batch at a time. In standalone mode it is a queue in memory.

use std::collections::{BTreeMap, VecDeque};

use bytes::Bytes;
use klamm_client::consumer::RequestId;
use klamm_client::producer::{
    Producer, ProducerCommand, ProducerConfig, ProducerOutcome, ProducerRecord, RecordId,
};
use klamm_client::reader::{ReaderCommand, ReaderConfig, ReaderOutcome, TopicReader};
use klamm_connect_api::{Cx, Input};
use klamm_service::{Client, ClientSpec, Event, Timestamp, earliest};
use klamm_wire::Str;
use serde_json::Value;

/// The open transaction of a crashed leader blocks the readers until a new leader fences it, or for this long.
const TRANSACTION_TIMEOUT_MS: u32 = 30_000;
const RETRY_MS: i64 = 500;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Entry {
    pub(crate) key: String,
    pub(crate) value: Option<Bytes>,
}

impl Entry {
    pub(crate) fn new(key: String, value: Option<Value>) -> Self {
        Self { key, value: value.map(|value| value.to_string().into()) }
    }

    /// The value, which is null for a tombstone; `None` if it is not JSON.
    pub(crate) fn json(&self) -> Option<Value> {
        self.value.as_ref().map_or(Some(Value::Null), |bytes| serde_json::from_slice(bytes).ok())
    }
}

#[derive(Clone, Debug)]
pub(crate) enum TopicEvent {
    /// A record, with the offset after it.
    Record(i64, Entry),
    Loaded,
    CaughtUp(RequestId),
    /// The write has been read back, or has failed and may be written all the same.
    Written(Result<(), String>),
    /// The topic was deleted and created again.
    Replaced,
}

/// | from | to | when |
/// |---|---|---|
/// | closed | fencing | [`Topic::claim`] with a transactional id |
/// | closed, fencing | idle | the producer can write |
/// | idle | writing | [`Topic::write`], or the barrier of a new producer |
/// | writing | reading back | all records are acknowledged, or their transaction is committed |
/// | reading back | idle | the reader has passed those records |
/// | any | closed | a failure, or [`Topic::release`] |
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Writer {
    Closed {
        retry_at: Option<Timestamp>,
    },
    Fencing,
    Idle,
    Writing {
        unacknowledged: usize,
    },
    /// With a catch-up in place of an offset that the broker has not reported.
    ReadingBack(Option<RequestId>),
}

#[derive(Clone, Debug)]
struct Remote {
    cluster: ClientSpec,
    name: Str,
    transactional_id: Option<Str>,
    barrier: Option<Entry>,
    reader: Client<TopicReader>,
    producer: Option<Client<Producer>>,
}

#[derive(Clone, Debug)]
pub(crate) struct Topic {
    remote: Option<Remote>,
    writer: Writer,
    /// By partition: the offset after the last record of the current write. The end offset that a broker reports is no substitute,
    /// because a deposed leader reports an old one.
    written: BTreeMap<i32, Option<i64>>,
    events: VecDeque<TopicEvent>,
    is_loaded: bool,
    /// Numbers requests, records, and the offsets in memory.
    last_id: u64,
}

impl Topic {
    /// A topic that is neither loaded nor writable.
    pub(crate) fn new() -> Self {
        let writer = Writer::Closed { retry_at: None };
        Self {
            remote: None,
            writer,
            written: BTreeMap::new(),
            events: VecDeque::new(),
            is_loaded: false,
            last_id: 0,
        }
    }

    pub(crate) fn open_in_memory(&mut self) {
        self.writer = Writer::Idle;
        self.events.push_back(TopicEvent::Loaded);
    }

    /// Each new producer first writes `barrier` and reads it back, so that the writes of its predecessors have been read.
    pub(crate) fn open(
        &mut self,
        cx: &mut Cx<'_>,
        cluster: &ClientSpec,
        name: &Str,
        transactional_id: Option<Str>,
        barrier: Option<Entry>,
    ) {
        let create = |cluster, rng| TopicReader::new(ReaderConfig::new(cluster, name.clone()), rng);
        let reader = Client::open(cx, cluster.clone(), create).expect("the setup has used this cluster");
        self.remote = Some(Remote {
            cluster: cluster.clone(),
            name: name.clone(),
            transactional_id,
            barrier,
            reader,
            producer: None,
        });
    }

    pub(crate) fn is_loaded(&self) -> bool {
        self.is_loaded
    }

    /// Whether a write can start. This producer's earlier writes, and all before them, have then been read.
    pub(crate) fn is_writable(&self) -> bool {
        self.writer == Writer::Idle && self.is_loaded && self.events.is_empty()
    }

    /// Opens the producer unless it is open or has just failed. A transactional one fences the previous leader.
    pub(crate) fn claim(&mut self, cx: &mut Cx<'_>) {
        let (Writer::Closed { retry_at: None }, Some(remote)) = (self.writer, &mut self.remote) else {
            return;
        };
        let transactional_id = remote.transactional_id.clone();
        let producer = Client::open(cx, remote.cluster.clone(), |mut cluster, rng| {
            cluster.allow_auto_create_topics = false;
            let default = ProducerConfig::default();
            let delivery_timeout_ms = default.delivery_timeout_ms.max(cluster.request_timeout_ms);
            let transaction_timeout_ms = TRANSACTION_TIMEOUT_MS;
            let config = ProducerConfig { cluster, transactional_id, delivery_timeout_ms, ..default };
            Producer::new(ProducerConfig { linger_ms: 0, transaction_timeout_ms, ..config }, rng)
        });
        let producer = remote.producer.insert(producer.expect("the setup has used this cluster"));
        if remote.transactional_id.is_some() {
            producer.command(cx, ProducerCommand::InitTransactions);
            self.writer = Writer::Fencing;
        } else {
            self.write_barrier(cx);
        }
    }

    fn write_barrier(&mut self, cx: &mut Cx<'_>) {
        self.writer = Writer::Idle;
        if let Some(barrier) = self.remote.as_ref().and_then(|remote| remote.barrier.clone()) {
            self.write(cx, vec![barrier]);
        }
    }

    /// Closes the producer. A write that is running fails.
    pub(crate) fn release(&mut self, cx: &mut Cx<'_>) {
        self.close_writer(cx, "the worker is no longer the leader".into(), None);
    }

    pub(crate) fn write(&mut self, cx: &mut Cx<'_>, entries: Vec<Entry>) {
        assert!(
            self.writer == Writer::Idle && !entries.is_empty(),
            "a write needs an idle writer and a record"
        );
        let Some(Remote { name, transactional_id, producer: Some(producer), .. }) = &mut self.remote else {
            for entry in entries {
                self.last_id += 1;
                self.events.push_back(TopicEvent::Record(self.last_id.cast_signed(), entry));
            }
            return self.events.push_back(TopicEvent::Written(Ok(())));
        };
        self.written.clear();
        self.writer = Writer::Writing { unacknowledged: entries.len() };
        if transactional_id.is_some() {
            producer.command(cx, ProducerCommand::BeginTransaction);
        }
        for Entry { key, value } in entries {
            self.last_id += 1;
            let record =
                ProducerRecord { topic: name.clone(), key: Some(key.into()), value, ..Default::default() };
            producer.command(cx, ProducerCommand::Send(RecordId(self.last_id), record));
        }
    }

    /// [`TopicEvent::CaughtUp`] answers.
    pub(crate) fn catch_up(&mut self, cx: &mut Cx<'_>) -> RequestId {
        self.last_id += 1;
        let id = RequestId(self.last_id);
        match &mut self.remote {
            Some(remote) => remote.reader.command(cx, ReaderCommand::CatchUp(id)),
            None => self.events.push_back(TopicEvent::CaughtUp(id)),
        }
        id
    }

    /// The offset that the reader has reached in a partition.
    pub(crate) fn position(&self, partition: i32) -> Option<i64> {
        self.remote.as_ref()?.reader.machine().position(partition)
    }

    pub(crate) fn drive(&mut self, cx: &mut Cx<'_>, input: &mut Input) {
        if let Writer::Closed { retry_at } = &mut self.writer {
            retry_at.take_if(|at| *at <= cx.now.monotonic);
        }
        let Some(remote) = &mut self.remote else { return };
        remote.reader.drive(cx, input);
        if let Some(producer) = &mut remote.producer {
            producer.drive(cx, input);
        }
    }

    pub(crate) fn event(&mut self, cx: &mut Cx<'_>) -> Option<TopicEvent> {
        while let Some(outcome) = self.remote.as_mut().and_then(|it| it.producer.as_mut()?.outcome()) {
            self.on_produced(cx, outcome);
        }
        while let Some(outcome) = self.remote.as_mut().and_then(|it| it.reader.outcome()) {
            self.on_read(cx, outcome);
        }
        let is_read = |(partition, end): (&i32, &Option<i64>)| self.position(*partition) >= *end;
        if self.writer == Writer::ReadingBack(None) && self.written.iter().all(is_read) {
            self.writer = Writer::Idle;
            self.events.push_back(TopicEvent::Written(Ok(())));
        }
        let event = self.events.pop_front()?;
        self.is_loaded |= matches!(event, TopicEvent::Loaded);
        Some(event)
    }

    pub(crate) fn next_deadline(&self) -> Option<Timestamp> {
        let remote = self.remote.as_ref();
        earliest([
            (!self.events.is_empty()).then(Timestamp::default),
            if let Writer::Closed { retry_at } = self.writer { retry_at } else { None },
            remote.and_then(|it| it.reader.next_deadline()),
            remote.and_then(|it| it.producer.as_ref()?.next_deadline()),
        ])
    }

    fn on_read(&mut self, cx: &mut Cx<'_>, outcome: ReaderOutcome) {
        match outcome {
            ReaderOutcome::Records(records) => self.events.extend(records.into_iter().map(|record| {
                let key = String::from_utf8_lossy(record.key.as_deref().unwrap_or_default()).into_owned();
                TopicEvent::Record(record.offset + 1, Entry { key, value: record.value })
            })),
            ReaderOutcome::Loaded => self.events.push_back(TopicEvent::Loaded),
            ReaderOutcome::CaughtUp(id) if self.writer == Writer::ReadingBack(Some(id)) => {
                self.writer = Writer::ReadingBack(None);
            }
            ReaderOutcome::CaughtUp(id) => self.events.push_back(TopicEvent::CaughtUp(id)),
            ReaderOutcome::Reset => {
                self.written.clear();
                self.events.push_back(TopicEvent::Replaced);
            }
            ReaderOutcome::Unavailable(code) => {
                self.warn(cx, "cannot read an internal topic", code.to_string())
            }
            ReaderOutcome::Error(error) => self.warn(cx, "cannot read an internal topic", error.to_string()),
            _ => {}
        }
    }

    fn on_produced(&mut self, cx: &mut Cx<'_>, outcome: ProducerOutcome) {
        match (outcome, &mut self.writer) {
            (ProducerOutcome::Initialized, _) => self.write_barrier(cx),
            (ProducerOutcome::Delivered { partition, offset, .. }, Writer::Writing { unacknowledged }) => {
                self.written.insert(partition.partition, offset.map(|offset| offset + 1));
                *unacknowledged -= 1;
                if *unacknowledged == 0 {
                    self.commit(cx);
                }
            }
            (ProducerOutcome::TransactionEnded { committed: true }, _) => self.read_back(cx),
            (ProducerOutcome::TransactionEnded { .. }, _) => {
                self.fail(cx, "the transaction was aborted".into())
            }
            (ProducerOutcome::Failed { reason, .. }, _) => self.fail(cx, reason.to_string()),
            (ProducerOutcome::TransactionFailed { error, .. }, _) => self.fail(cx, error.to_string()),
            _ => {}
        }
    }

    fn commit(&mut self, cx: &mut Cx<'_>) {
        match &mut self.remote {
            Some(Remote { transactional_id: Some(_), producer: Some(producer), .. }) => {
                producer.command(cx, ProducerCommand::EndTransaction { commits: true });
            }
            _ => self.read_back(cx),
        }
    }

    fn read_back(&mut self, cx: &mut Cx<'_>) {
        let lacks_offset = self.written.values().any(Option::is_none);
        self.writer = Writer::ReadingBack(lacks_offset.then(|| self.catch_up(cx)));
    }

    fn fail(&mut self, cx: &mut Cx<'_>, reason: String) {
        self.warn(cx, "cannot write to an internal topic", reason.clone());
        self.close_writer(cx, reason, Some(cx.now.monotonic.after_ms(RETRY_MS)));
    }

    fn close_writer(&mut self, cx: &mut Cx<'_>, reason: String, retry_at: Option<Timestamp>) {
        let Some(producer) = self.remote.as_mut().and_then(|remote| remote.producer.take()) else { return };
        producer.close(cx);
        match std::mem::replace(&mut self.writer, Writer::Closed { retry_at }) {
            Writer::Writing { .. } => self.events.push_back(TopicEvent::Written(Err(reason))),
            Writer::ReadingBack(_) => self.events.push_back(TopicEvent::Written(Ok(()))),
            _ => {}
        }
    }

    fn warn(&self, cx: &mut Cx<'_>, name: &'static str, reason: String) {
        let topic = self.remote.as_ref().map(|remote| remote.name.clone()).unwrap_or_default();
        cx.observe(Event::warn(name).with("topic", topic).with("reason", reason));
    }
}
