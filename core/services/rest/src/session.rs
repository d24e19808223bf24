//! The Kafka clients of one identity, which all its requests share.
//!
//! A session first describes the cluster. That proves its credentials, and no handler runs before.

use std::collections::{BTreeSet, VecDeque};

use bytes::Bytes;
use klamm_client::ClusterConfig;
use klamm_client::admin::{Admin, AdminCall, AdminCommand, AdminError, AdminOutcome, AdminReply, CallId};
use klamm_client::producer::{
    BorrowedRecord, ExtendedProducer, ProducerConfig, ProducerEvent, ProducerRecord, RecordId, SendError,
    TopicHandle,
};
use klamm_common::security::sasl::{Credentials, LoginError};
use klamm_service::access::{Inspector, Operation};
use klamm_service::{Caller, Client, ClientId, ClientSpec, Cx, ExchangeId, Input, Timestamp, earliest};
use klamm_wire::Str;

use crate::config::{Config, KafkaIdentity};
use crate::error::{Code, Error};
use crate::proxy::{Part, Proxy};

/// No exchange has this id.
const FIRST_CALL: CallId = CallId(0);
/// A producer never forgets a topic, so one that knows more gets no new requests.
const TOPICS_MAX: usize = 1_000;
/// A session is not replaced for its metadata more often than this.
const METADATA_AGE_MS: i64 = 1_000;
/// How long the permission to write to a topic opens the registry to a caller.
const WRITABLE_MS: i64 = 10_000;
pub(crate) const HAS_CLUSTER: &str = "the host has a default cluster";

#[derive(Clone, Debug)]
pub(crate) struct Session {
    /// `None` for the proxy's own.
    credentials: Option<Credentials>,
    admin: Client<Inspector>,
    /// The topics that its caller may write to, each until a time.
    writable: std::collections::BTreeMap<Str, Timestamp>,
    producer: Client<ExtendedProducer>,
    pub(crate) cluster_id: Option<Str>,
    requests: BTreeSet<ExchangeId>,
    /// Records that wait for room in the producer's buffer. Their requests account for their memory.
    backlog: VecDeque<(RecordId, ProducerRecord)>,
    opened_at: Timestamp,
    used_at: Timestamp,
    /// It gets no new requests.
    is_retired: bool,
}

impl Session {
    fn open(cx: &mut Cx<'_, ()>, config: &Config, credentials: Option<Credentials>) -> Self {
        let spec = client_spec(credentials.clone());
        let admin = Client::open(cx, spec.clone(), |cluster, rng| {
            Inspector::new(Admin::new(cluster, config.api_timeout_ms, rng))
        });
        let producer = Client::open(cx, spec, |host, rng| {
            let cluster = reach(host, &config.producer.cluster);
            ExtendedProducer::new(ProducerConfig { cluster, ..config.producer.clone() }, rng)
        });
        let mut admin = admin.expect(HAS_CLUSTER);
        admin.command(cx, AdminCommand::Call(FIRST_CALL, AdminCall::DescribeCluster));
        Self {
            credentials,
            admin,
            producer: producer.expect(HAS_CLUSTER),
            cluster_id: None,
            writable: Default::default(),
            requests: BTreeSet::new(),
            backlog: VecDeque::new(),
            opened_at: cx.now.monotonic,
            used_at: cx.now.monotonic,
            is_retired: false,
        }
    }

    pub(crate) fn drive(&mut self, cx: &mut Cx<'_, ()>, input: &mut Input<()>) {
        self.admin.drive(cx, input);
        self.producer.drive(cx, input);
    }

    pub(crate) fn call(&mut self, cx: &mut Cx<'_, ()>, request: ExchangeId, call: AdminCall) {
        self.admin.command(cx, AdminCommand::Call(CallId(request.0), call));
    }

    pub(crate) fn topic(&mut self, cx: &mut Cx<'_, ()>, name: &Str) -> TopicHandle {
        self.producer.with(cx, |producer, _, _| producer.topic(name))
    }

    /// Gives a record to the producer, or queues it behind others that wait for room.
    pub(crate) fn send(
        &mut self,
        cx: &mut Cx<'_, ()>,
        (name, handle): (&Str, TopicHandle),
        id: RecordId,
        record: &BorrowedRecord<'_>,
    ) -> Result<(), SendError> {
        if self.backlog.is_empty() {
            match self.producer.with(cx, |producer, now, _| producer.append(now, handle, id, record)) {
                Err(SendError::BufferFull) => {}
                result => return result.map(drop),
            }
        }
        let owned = ProducerRecord {
            topic: name.clone(),
            partition: record.partition,
            timestamp_ms: record.timestamp_ms,
            key: record.key.map(Bytes::copy_from_slice),
            value: record.value.map(Bytes::copy_from_slice),
            headers: record.headers.to_vec(),
        };
        self.backlog.push_back((id, owned));
        Ok(())
    }

    /// Drops the queued records of a request that has ended.
    pub(crate) fn drop_queued(&mut self, is_dropped: impl Fn(RecordId) -> bool) {
        self.backlog.retain(|(id, _)| !is_dropped(*id));
    }

    /// Whether the partition may have been added since the producer read the topic's metadata.
    pub(crate) fn may_have_missed(&self, now: Timestamp, topic: &Str, partition: i32) -> bool {
        let known = self.producer.machine().metadata().usable_topic(topic);
        known.is_some_and(|it| partition >= it.partition_count())
            && self.opened_at.after_ms(METADATA_AGE_MS) <= now
    }

    /// Returns the records that the producer has rejected.
    fn send_backlog(&mut self, cx: &mut Cx<'_, ()>) -> Vec<(RecordId, SendError)> {
        let mut rejected = Vec::new();
        while let Some((id, record)) = self.backlog.front() {
            let result = self.producer.with(cx, |producer, now, _| {
                let topic = producer.topic(&record.topic);
                producer.append(now, topic, *id, &record.into())
            });
            match result {
                Err(SendError::BufferFull) => break,
                result => rejected.extend(result.err().map(|reason| (*id, reason))),
            }
            self.backlog.pop_front();
        }
        rejected
    }

    fn accepts(&self, now: Timestamp, config: &Config) -> bool {
        !self.is_retired
            && now < self.opened_at.after_ms(config.session_age_ms.into())
            && self.producer.machine().metadata().topics.len() < TOPICS_MAX
    }

    fn closes_at(&self, config: &Config) -> Option<Timestamp> {
        let is_obsolete = || self.is_retired && self.producer.machine().outstanding() == 0;
        let wait_ms = || if is_obsolete() { 0 } else { config.session_idle_ms.into() };
        self.requests.is_empty().then(|| self.used_at.after_ms(wait_ms()))
    }
}

impl Proxy {
    /// Adds a request to the session of its caller.
    pub(crate) fn attach(
        &mut self,
        cx: &mut Cx<'_, ()>,
        request: ExchangeId,
        caller: &Caller,
    ) -> Result<ClientId, Error> {
        let credentials = credentials(&self.config, caller)?;
        let mut current = None;
        for (id, session) in self.sessions.iter_mut().filter(|(_, it)| it.credentials == credentials) {
            if session.accepts(cx.now.monotonic, &self.config) {
                current = Some(*id);
            } else if !std::mem::replace(&mut session.is_retired, true) {
                self.dirty.insert(Part::Session(*id));
            }
        }
        let id = match current {
            Some(id) => id,
            None => self.open_session(cx, credentials)?,
        };
        self.session(id).requests.insert(request);
        Ok(id)
    }

    /// Finds out whether the caller may write to the topic, before the proxy's own account at the registry is used for it.
    pub(crate) fn inspect_topic(
        &mut self,
        cx: &mut Cx<'_, ()>,
        request: &mut crate::request::Request,
    ) -> crate::error::Step<()> {
        let session = self.sessions.get_mut(&request.session).expect("a session outlives its requests");
        if request.may_write.is_some()
            || self.config.registry.is_none()
            || session.credentials.is_none()
            || request.head.caller.actor.is_some()
        {
            return Ok(());
        }
        let (now, topic) = (cx.now.monotonic, request.topic()?.clone());
        if request.calls.is_waiting {
            request.set_paused(cx, true);
            return Err(crate::error::Stop::Pending);
        }

        if session.writable.get(&topic).is_none_or(|until| *until <= now) {
            let reply = request.call(AdminCall::DescribeTopics(Some(vec![topic.clone()])))?;
            // Brokers report no operations on a topic that the producer has yet to create, only that the caller may describe it.
            let is_new = matches!(reply, AdminReply::Topics(topics)
     if matches!(topics.get(&topic), Some(Err(error)) if error.code == klamm_wire::ErrorCode::UNKNOWN_TOPIC_OR_PARTITION));
            session.writable.retain(|_, until| now < *until);
            if is_new || session.admin.machine().operations(&topic) >> Operation::Write.code() & 1 == 1 {
                session.writable.insert(topic.clone(), now.after_ms(WRITABLE_MS));
            }
        }
        request.calls.replies.clear();
        request.calls.next.set(0);
        request.may_write = Some(session.writable.contains_key(&topic));
        Ok(())
    }

    pub(crate) fn detach(&mut self, now: Timestamp, id: ClientId, request: ExchangeId) {
        if let Some(session) = self.sessions.get_mut(&id) {
            session.requests.remove(&request);
            session.used_at = now;
            self.dirty.insert(Part::Session(id));
        }
    }

    /// The session of a request, to change it.
    pub(crate) fn session(&mut self, id: ClientId) -> &mut Session {
        self.dirty.insert(Part::Session(id));
        self.sessions.get_mut(&id).expect("a session outlives its requests")
    }

    pub(crate) fn retire(&mut self, id: ClientId) {
        self.session(id).is_retired = true;
    }

    /// Takes the outcomes of a session's clients, and closes it when its time has come.
    pub(crate) fn tend_session(&mut self, cx: &mut Cx<'_, ()>, id: ClientId) {
        let Some(session) = self.sessions.get_mut(&id) else { return };
        let refusal = session.admin.take_refusal().or(session.producer.take_refusal());
        let refusal = refusal.map(|reason| refused(session.credentials.is_some(), &reason));
        let (mut calls, mut reports) = (Vec::new(), Vec::new());
        while let Some(outcome) = session.admin.outcome() {
            if let AdminOutcome::Done(call, result) = outcome {
                calls.push((call, result));
            }
        }
        while let Some(event) = session.producer.outcome() {
            if let ProducerEvent::Batch(report) = event {
                reports.push(report);
            }
        }
        for (record, reason) in session.send_backlog(cx) {
            self.on_rejected(record, reason);
        }
        reports.iter().for_each(|report| self.on_report(report));
        for (call, result) in calls {
            self.on_call_done(cx, id, call, result);
        }
        let Some(session) = self.sessions.get(&id) else { return };
        let closes_at = session.closes_at(&self.config);
        if refusal.is_some() || closes_at.is_some_and(|at| at <= cx.now.monotonic) {
            return self.close_session(cx, id, refusal);
        }
        let deadline = earliest([session.admin.next_deadline(), session.producer.next_deadline(), closes_at]);
        self.timers.set(Part::Session(id), deadline);
    }

    fn on_call_done(
        &mut self,
        cx: &mut Cx<'_, ()>,
        id: ClientId,
        call: CallId,
        result: Result<AdminReply, AdminError>,
    ) {
        match (call, result) {
            (FIRST_CALL, Ok(AdminReply::Cluster(cluster))) => {
                let session = self.sessions.get_mut(&id).expect("its first call has just ended");
                session.cluster_id = Some(cluster.cluster_id);
                self.ready.extend(&session.requests);
            }
            (FIRST_CALL, result) => self.close_session(cx, id, result.err().map(Error::of_admin)),
            (CallId(request), Err(error)) => {
                self.finish(cx, ExchangeId(request), Err(Error::of_admin(error)))
            }
            (CallId(request), Ok(reply)) => {
                if let Some(request) = self.requests.get_mut(&ExchangeId(request)) {
                    request.calls.replies.push(reply);
                    request.calls.is_waiting = false;
                    self.ready.insert(request.id);
                }
            }
        }
    }

    fn open_session(
        &mut self,
        cx: &mut Cx<'_, ()>,
        credentials: Option<Credentials>,
    ) -> Result<ClientId, Error> {
        if self.sessions.len() >= self.config.sessions_max {
            let idle = self.sessions.iter().filter(|(_, session)| session.requests.is_empty());
            let oldest = idle.min_by_key(|(_, session)| session.used_at).map(|(id, _)| *id);
            let why = "too many callers have requests in progress (klamm.rest.max.clients)";
            self.close_session(cx, oldest.ok_or_else(|| Code::OVERLOADED.because(why))?, None);
        }
        let session = Session::open(cx, &self.config, credentials);
        let id = session.admin.id();
        self.clients.extend([id, session.producer.id()].map(|client| (client, Part::Session(id))));
        self.sessions.insert(id, session);
        Ok(id)
    }

    fn close_session(&mut self, cx: &mut Cx<'_, ()>, id: ClientId, error: Option<Error>) {
        let Some(session) = self.sessions.remove(&id) else { return };
        let error = error.unwrap_or_else(|| Code::RETRIABLE.because("the Kafka client was closed"));
        for request in session.requests {
            self.finish(cx, request, Err(error.clone()));
        }
        self.timers.set(Part::Session(id), None);
        self.clients.remove(&id);
        self.clients.remove(&session.producer.id());
        session.admin.close(cx);
        session.producer.close(cx);
    }
}

/// The credentials for Kafka; `None` for the proxy's own.
pub(crate) fn credentials(config: &Config, caller: &Caller) -> Result<Option<Credentials>, Error> {
    let KafkaIdentity::Caller(mechanism) = config.identity else { return Ok(None) };
    let why = "send your Kafka credentials: a password with Basic authentication, or a bearer token";
    caller.credentials(mechanism).map(Some).ok_or_else(|| Code::AUTHENTICATION.because(why))
}

pub(crate) fn client_spec(credentials: Option<Credentials>) -> ClientSpec {
    credentials.map_or_else(ClientSpec::default, |credentials| ClientSpec::default().as_caller(credentials))
}

/// The settings of a client, with the host's bootstrap servers and credentials.
pub(crate) fn reach(host: ClusterConfig, settings: &ClusterConfig) -> ClusterConfig {
    ClusterConfig { bootstrap: host.bootstrap, credentials: host.credentials, ..settings.clone() }
}

pub(crate) fn refused(is_caller: bool, reason: &LoginError) -> Error {
    match reason {
        LoginError::Refused(_) | LoginError::Mechanism(_) if is_caller => {
            Code::AUTHENTICATION.because(format_args!("Kafka rejected your credentials: {reason}"))
        }
        _ => Code::KAFKA.because(format_args!("the proxy cannot authenticate with Kafka: {reason}")),
    }
}
