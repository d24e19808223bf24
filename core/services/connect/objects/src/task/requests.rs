//! The calls of a task: a bounded number at a time, and repeated with backoff until they have a result.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use klamm_connect_api::{Call, Cx, Error, Reply, TaskId};
use klamm_service::{Backoff, CallError, CallId, Event, Str, Timestamp};

use crate::calls::{self, Encoding, ObjectCall, ObjectReply, Request, Store, Version};
use crate::flaw::Flaw;
use crate::store::StoreConfig;

const REQUESTS_MAX: usize = 16;
/// Each takes a thread, and memory besides the task's buffer.
const ENCODINGS_MAX: usize = 2;

/// A topic and a partition.
pub(super) type Name = (Str, i32);

/// The result of a partition's call.
pub(super) struct Completion {
    pub(super) partition: Name,
    /// The object of a request.
    pub(super) key: Option<Str>,
    pub(super) reply: ObjectReply,
}

#[derive(Clone, Debug)]
struct Queue<T> {
    waiting: VecDeque<(Name, T)>,
    running: BTreeMap<CallId, (Name, T)>,
}

impl<T: Clone> Queue<T> {
    fn new() -> Self {
        Self { waiting: VecDeque::new(), running: BTreeMap::new() }
    }

    fn start(&mut self, cx: &mut Cx<'_>, limit: usize, call: impl Fn(T) -> ObjectCall) {
        while self.running.len() < limit
            && let Some(work) = self.waiting.pop_front()
        {
            self.running.insert(cx.call(Call::new(call(work.1.clone()))), work);
        }
    }

    fn cancel(&mut self, cx: &mut Cx<'_>, partitions: &BTreeSet<&Name>) {
        self.waiting.retain(|(name, _)| !partitions.contains(name));
        self.running
            .extract_if(.., |_, (name, _)| partitions.contains(name))
            .for_each(|(id, _)| cx.cancel(id));
    }
}

#[derive(Clone, Debug)]
pub(super) struct Requests {
    task: TaskId,
    config: StoreConfig,
    store: Option<Store>,
    opening: Option<CallId>,
    requests: Queue<Request>,
    encodings: Queue<Encoding>,
    backoff: Backoff,
    /// No request starts before this time.
    retry_at: Option<Timestamp>,
    flaw: Option<Flaw>,
    pub(super) failure_count: u64,
}

impl Requests {
    pub(super) fn new(task: TaskId, config: StoreConfig, backoff: Backoff, flaw: Option<Flaw>) -> Self {
        let (requests, encodings) = (Queue::new(), Queue::new());
        Self {
            task,
            config,
            store: None,
            opening: None,
            requests,
            encodings,
            backoff,
            retry_at: None,
            flaw,
            failure_count: 0,
        }
    }

    pub(super) fn push(&mut self, partition: &Name, request: Request) {
        self.requests.waiting.push_back((partition.clone(), request));
    }

    pub(super) fn encode(&mut self, partition: &Name, encoding: Encoding) {
        self.encodings.waiting.push_back((partition.clone(), encoding));
    }

    /// Drops the calls of these partitions. A write may still take effect.
    pub(super) fn cancel(&mut self, cx: &mut Cx<'_>, partitions: &[Name]) {
        let partitions = partitions.iter().collect();
        self.requests.cancel(cx, &partitions);
        self.encodings.cancel(cx, &partitions);
    }

    pub(super) fn next_deadline(&self) -> Option<Timestamp> {
        self.retry_at
    }

    /// Starts the calls that may start now.
    pub(super) fn start(&mut self, cx: &mut Cx<'_>) {
        self.encodings.start(cx, ENCODINGS_MAX, ObjectCall::Encode);
        self.retry_at.take_if(|at| *at <= cx.now.monotonic);
        match &self.store {
            _ if self.retry_at.is_some() || self.opening.is_some() => {}
            Some(store) => self.requests.start(cx, REQUESTS_MAX, |it| ObjectCall::Request(store.clone(), it)),
            None => self.opening = Some(cx.call(Call::new(ObjectCall::Open(Box::new(self.config.clone()))))),
        }
    }

    pub(super) fn on_reply(
        &mut self,
        cx: &mut Cx<'_>,
        id: CallId,
        reply: Result<Reply, CallError>,
    ) -> Result<Option<Completion>, Error> {
        let reply = calls::content(reply);
        if let Some((partition, _)) = self.encodings.running.remove(&id) {
            let reply = reply.map_err(|error| Error::new(calls::reason(&error)))?;
            return Ok(Some(Completion { partition, key: None, reply }));
        }
        if self.opening.take_if(|opening| *opening == id).is_some() {
            if let Some(ObjectReply::Opened(store)) = self.settle(cx, reply)? {
                self.store = Some(store);
            }
            return Ok(None);
        }
        let Some((partition, request)) = self.requests.running.remove(&id) else { return Ok(None) };
        let reply = match (reply, &request) {
            (Err(CallError::Unknown(_)), Request::Put { .. }) if Flaw::UnknownAsWritten.is_on(self.flaw) => {
                Ok(ObjectReply::Written(Version::default()))
            }
            (reply, _) => reply,
        };
        let Some(reply) = self.settle(cx, reply)? else {
            self.requests.waiting.push_back((partition, request));
            return Ok(None);
        };
        Ok(Some(Completion { partition, key: Some(request.key().clone()), reply }))
    }

    /// `None` if the call must be repeated.
    fn settle(
        &mut self,
        cx: &mut Cx<'_>,
        reply: Result<ObjectReply, CallError>,
    ) -> Result<Option<ObjectReply>, Error> {
        let error = match reply {
            Ok(reply) => {
                self.backoff.reset();
                return Ok(Some(reply));
            }
            Err(CallError::Refused(reason)) => return Err(Error::new(reason)),
            Err(error) => error,
        };
        self.failure_count += 1;
        if self.retry_at.is_none() {
            self.retry_at = Some(self.backoff.fail(cx.now.monotonic, cx.rng));
            let event = Event::warn("a request to the object store failed, and will be retried");
            let event = event.with("connector", self.task.connector.clone()).with("task", self.task.task);
            cx.observe(event.with("reason", calls::reason(&error)));
        }
        Ok(None)
    }
}
