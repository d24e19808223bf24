//! A compacted topic that is read continuously, and written one batch at a time. In standalone mode it is a queue in memory.

use std::collections::VecDeque;

use bytes::Bytes;
use klamm_client::consumer::RequestId;
use klamm_connect_api::{Cx, Input};
use klamm_service::state_topic::{
    ClusterAccess, Interrupted, StateEvent, StateRecord, StateTopic, Ticket, WriterConfig,
};
use klamm_service::{Event, Timestamp, earliest};
use klamm_wire::Str;
use serde_json::Value;

/// The open transaction of a crashed leader blocks the readers until a new leader fences it, or for this long.
const TRANSACTION_TIMEOUT_MS: u32 = 30_000;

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

    fn into_record(self) -> StateRecord {
        StateRecord { partition: None, key: Some(self.key.into()), value: self.value }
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

#[derive(Clone, Debug, Default)]
pub(crate) struct Topic {
    /// `None` in standalone mode, and before the setup is complete.
    remote: Option<StateTopic>,
    catch_ups: Vec<(Ticket, RequestId)>,
    events: VecDeque<TopicEvent>,
    is_loaded: bool,
    /// Whether a write is durable, and [`TopicEvent::Written`] waits for the reader.
    is_reading_back: bool,
    /// Numbers requests, and the offsets in memory.
    last_id: u64,
}

impl Topic {
    /// A topic that is neither loaded nor writable.
    pub(crate) fn new() -> Self {
        Self::default()
    }

    pub(crate) fn open_in_memory(&mut self) {
        self.events.push_back(TopicEvent::Loaded);
    }

    /// Each new producer first writes `barrier` and reads past it, so that the writes of its predecessors have been read.
    pub(crate) fn open(
        &mut self,
        cx: &mut Cx<'_>,
        access: &ClusterAccess,
        name: &Str,
        transactional_id: Option<Str>,
        barrier: Option<Entry>,
    ) {
        let mut writer = WriterConfig::new(access.clone());
        writer.barrier = barrier.map(Entry::into_record);
        writer.producer.transactional_id = transactional_id;
        writer.producer.transaction_timeout_ms = TRANSACTION_TIMEOUT_MS;

        self.remote.insert(StateTopic::open(cx, access, name.clone())).enable_writes(writer);
    }

    pub(crate) fn is_loaded(&self) -> bool {
        self.is_loaded
    }

    /// Whether a write can start. This producer's earlier writes, and all before them, have then been read.
    pub(crate) fn is_writable(&self) -> bool {
        self.is_loaded && self.events.is_empty() && self.remote.as_ref().is_none_or(StateTopic::is_writable)
    }

    /// Opens the producer unless it is open or has just failed. A transactional one fences the previous leader.
    pub(crate) fn claim(&mut self, cx: &mut Cx<'_>) {
        self.remote.iter_mut().for_each(|remote| remote.claim(cx));
    }

    /// Closes the producer. A write that is running fails.
    pub(crate) fn release(&mut self, cx: &mut Cx<'_>) {
        let Some(interrupted) = self.remote.as_mut().and_then(|remote| remote.release(cx)) else { return };
        self.is_reading_back = false;
        self.events.push_back(TopicEvent::Written(match interrupted {
            Interrupted::Committed => Ok(()),
            Interrupted::Unsent | Interrupted::InFlight => Err("the worker is no longer the leader".into()),
        }));
    }

    pub(crate) fn write(&mut self, _: &mut Cx<'_>, entries: Vec<Entry>) {
        if let Some(remote) = &mut self.remote {
            return remote.write(entries.into_iter().map(Entry::into_record).collect());
        }

        for entry in entries {
            self.last_id += 1;
            self.events.push_back(TopicEvent::Record(self.last_id.cast_signed(), entry));
        }
        self.events.push_back(TopicEvent::Written(Ok(())));
    }

    /// [`TopicEvent::CaughtUp`] answers.
    pub(crate) fn catch_up(&mut self, cx: &mut Cx<'_>) -> RequestId {
        self.last_id += 1;
        let id = RequestId(self.last_id);
        match &mut self.remote {
            Some(remote) => self.catch_ups.push((remote.catch_up(cx), id)),
            None => self.events.push_back(TopicEvent::CaughtUp(id)),
        }
        id
    }

    /// The offset that the reader has reached in a partition.
    pub(crate) fn position(&self, partition: i32) -> Option<i64> {
        self.remote.as_ref()?.position(partition)
    }

    pub(crate) fn drive(&mut self, cx: &mut Cx<'_>, input: &mut Input) {
        let Some(remote) = &mut self.remote else { return };
        remote.drive(cx, input);
        self.collect(cx);
    }

    pub(crate) fn event(&mut self, cx: &mut Cx<'_>) -> Option<TopicEvent> {
        if self.events.is_empty() {
            self.collect(cx);
        }
        let event = self.events.pop_front()?;
        self.is_loaded |= matches!(event, TopicEvent::Loaded);
        Some(event)
    }

    pub(crate) fn next_deadline(&self) -> Option<Timestamp> {
        let events = (!self.events.is_empty()).then(Timestamp::default);
        earliest([events, self.remote.as_ref().and_then(StateTopic::next_deadline)])
    }

    fn collect(&mut self, cx: &mut Cx<'_>) {
        let Some(remote) = &mut self.remote else { return };
        while let Some(event) = remote.event(cx) {
            let warning = |name, reason: String| {
                Event::warn(name).with("topic", remote.name().clone()).with("reason", reason)
            };
            match event {
                StateEvent::Records(records) => self.events.extend(records.into_iter().map(|record| {
                    let key = String::from_utf8_lossy(record.key.as_deref().unwrap_or_default()).into_owned();
                    TopicEvent::Record(record.offset + 1, Entry { key, value: record.value })
                })),
                StateEvent::Loaded => self.events.push_back(TopicEvent::Loaded),
                StateEvent::Advanced => {}
                StateEvent::Replaced => self.events.push_back(TopicEvent::Replaced),
                StateEvent::Unreadable(error) => {
                    cx.observe(warning("cannot read an internal topic", error.to_string()))
                }
                StateEvent::Committed(_) => self.is_reading_back = true,
                StateEvent::ReadBack => {
                    self.is_reading_back = false;
                    self.events.push_back(TopicEvent::Written(Ok(())));
                }
                StateEvent::WriteFailed(failure) => {
                    let reason = failure.error.to_string();
                    cx.observe(warning("cannot write to an internal topic", reason.clone()));
                    if std::mem::take(&mut self.is_reading_back) {
                        self.events.push_back(TopicEvent::Written(Ok(())));
                    } else if failure.was_writing {
                        self.events.push_back(TopicEvent::Written(Err(reason)));
                    }
                }
            }
        }

        let reached = self.catch_ups.extract_if(.., |(ticket, _)| remote.has_reached(ticket));
        self.events.extend(reached.map(|(_, id)| TopicEvent::CaughtUp(id)));
    }
}
