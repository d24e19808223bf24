//! The admin client and the producer of each identity, which all its requests share.
//!
//! A caller's session first describes the cluster. That proves its credentials, and none of its requests runs before.

use std::collections::{BTreeMap, BTreeSet};

use klamm_client::ClusterConfig;
use klamm_client::admin::{Admin, AdminCall, AdminCommand, AdminError, AdminOutcome, AdminReply, CallId};
use klamm_client::producer::{
    Producer, ProducerCommand, ProducerConfig, ProducerOutcome, ProducerRecord, RecordId, SendError,
};
use klamm_common::security::sasl::{Credentials, LoginError};
use klamm_service::access::{Inspector, Operation};
use klamm_service::{Client, ClientId, ClientSpec, Cx, ExchangeId, Input, Str, Timestamp, earliest};
use klamm_wire::Uuid;

use crate::config::Config;
use crate::error::{Code, Error};

const FIRST_CALL: CallId = CallId(0);
/// A caller's clients are closed after this time without a request.
const IDLE_MS: i64 = 60_000;
/// The topics that a session remembers.
const TOPICS_MAX: usize = 1_000;
const HAS_CLUSTER: &str = "the host has a default cluster";

/// A topic as one identity sees it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Topic {
    pub(crate) id: Uuid,
    pub(crate) partitions: i32,
    pub(crate) replicas: i16,
    operations: i32,
    pub(crate) described_at: Timestamp,
}

impl Topic {
    pub(crate) fn allows(&self, operation: Operation) -> bool {
        self.operations >> operation as u32 & 1 == 1
    }
}

/// The outcome of a record. An error says whether the record may be written all the same.
pub(crate) type Delivery = Result<(), (SendError, bool)>;

/// Something that a job has waited for.
#[derive(Clone, Debug)]
pub(crate) enum Outcome {
    /// With the topics that the reply describes.
    Admin(CallId, Result<AdminReply, AdminError>, BTreeMap<Str, Topic>),
    /// The job's number for a record.
    Record(u64, Delivery),
    Verified,
    /// The session is closed.
    Refused(Error),
}

#[derive(Clone, Debug)]
struct Session {
    spec: ClientSpec,
    /// `None` for the server's own.
    credentials: Option<Credentials>,
    admin: Client<Inspector>,
    /// The last one gets new records.
    producers: Vec<Client<Producer>>,
    /// The id and the number of partitions of each topic that it has written to.
    written: BTreeMap<Str, (Uuid, i32)>,
    topics: BTreeMap<Str, Topic>,
    jobs: BTreeSet<ExchangeId>,
    is_verified: bool,
    opened_at: Timestamp,
    used_at: Timestamp,
}

#[derive(Clone, Debug)]
pub(crate) struct Sessions {
    /// The id of the server's own session.
    pub(crate) own: ClientId,
    sessions: BTreeMap<ClientId, Session>,
    /// For each call and each record: its job, and the job's number for it.
    owners: BTreeMap<u64, (ExchangeId, u64)>,
    last_id: u64,
}

impl Session {
    fn open(cx: &mut Cx<'_, ()>, config: &Config, credentials: Option<Credentials>) -> Self {
        let spec =
            credentials.clone().map_or_else(ClientSpec::default, |it| ClientSpec::default().as_caller(it));
        let create = |cluster, rng| Inspector::new(Admin::new(cluster, config.statement_timeout_ms, rng));
        let mut admin = Client::open(cx, spec.clone(), create).expect(HAS_CLUSTER);
        if credentials.is_some() {
            admin.command(cx, AdminCommand::Call(FIRST_CALL, AdminCall::DescribeCluster));
        }
        Self {
            spec,
            is_verified: credentials.is_none(),
            credentials,
            admin,
            producers: Vec::new(),
            written: BTreeMap::new(),
            topics: BTreeMap::new(),
            jobs: BTreeSet::new(),
            opened_at: cx.now.monotonic,
            used_at: cx.now.monotonic,
        }
    }

    fn add_producer(&mut self, cx: &mut Cx<'_, ()>, config: &Config) {
        let producer = Client::open(cx, self.spec.clone(), |cluster, rng| {
            let settings = ProducerConfig {
                delivery_timeout_ms: config.statement_timeout_ms.max(cluster.request_timeout_ms),
                cluster: ClusterConfig { allow_auto_create_topics: false, ..cluster },
                linger_ms: 0,
                batch_size: 256 << 10,
                max_block_ms: config.statement_timeout_ms,
                compression: config.thread.producer.compression,
                max_request_size: config.thread.producer.max_request_size,
                ..ProducerConfig::default()
            };
            Producer::new(settings, rng)
        });
        self.producers.push(producer.expect(HAS_CLUSTER));
        self.written.clear();
    }

    fn learn(&mut self, now: Timestamp, reply: &Result<AdminReply, AdminError>) -> BTreeMap<Str, Topic> {
        let Ok(AdminReply::Topics(described)) = reply else { return BTreeMap::new() };
        let mut found = BTreeMap::new();
        for (name, result) in described {
            self.topics.remove(name);
            let Ok(topic) = result else { continue };
            let topic = Topic {
                id: topic.topic_id,
                partitions: topic.partitions.len() as i32,
                replicas: topic.partitions.values().next().map_or(0, |it| it.replicas.len() as i16),
                operations: self.admin.machine().operations(name),
                described_at: now,
            };
            found.insert(name.clone(), topic);
        }
        if self.topics.len() + found.len() > TOPICS_MAX {
            self.topics.clear();
        }
        self.topics.extend(found.iter().take(TOPICS_MAX).map(|(name, topic)| (name.clone(), *topic)));
        found
    }

    fn closes_at(&self) -> Option<Timestamp> {
        (self.credentials.is_some() && self.jobs.is_empty()).then(|| self.used_at.after_ms(IDLE_MS))
    }

    fn close(self, cx: &mut Cx<'_, ()>) {
        self.admin.close(cx);
        self.producers.into_iter().for_each(|producer| producer.close(cx));
    }
}

impl Sessions {
    pub(crate) fn new(cx: &mut Cx<'_, ()>, config: &Config) -> Self {
        let session = Session::open(cx, config, None);
        let own = session.admin.id();
        Self { own, sessions: [(own, session)].into(), owners: BTreeMap::new(), last_id: 0 }
    }

    /// Adds a job to the session of these credentials.
    pub(crate) fn attach(
        &mut self,
        cx: &mut Cx<'_, ()>,
        config: &Config,
        job: ExchangeId,
        credentials: Option<Credentials>,
    ) -> Result<ClientId, Error> {
        let is_young = |it: &Session| {
            it.credentials.is_none() || cx.now.monotonic < it.opened_at.after_ms(config.client_age_ms.into())
        };
        let found = self.sessions.iter().find(|(_, it)| it.credentials == credentials && is_young(it));
        let id = match found {
            Some((id, _)) => *id,
            None => {
                self.make_room(cx, config)?;
                let session = Session::open(cx, config, credentials);
                let id = session.admin.id();
                self.sessions.insert(id, session);
                id
            }
        };
        self.session(id).jobs.insert(job);
        Ok(id)
    }

    pub(crate) fn detach(&mut self, now: Timestamp, id: ClientId, job: ExchangeId) {
        if let Some(session) = self.sessions.get_mut(&id) {
            session.jobs.remove(&job);
            session.used_at = now;
        }
    }

    pub(crate) fn is_verified(&self, id: ClientId) -> bool {
        self.sessions.get(&id).is_some_and(|session| session.is_verified)
    }

    /// The identity of a session, for a client of its own.
    pub(crate) fn spec(&self, id: ClientId) -> &ClientSpec {
        &self.sessions[&id].spec
    }

    /// A topic as it was last described.
    pub(crate) fn known_topic(&self, id: ClientId, name: &str) -> Option<&Topic> {
        self.sessions[&id].topics.get(name)
    }

    pub(crate) fn call(
        &mut self,
        cx: &mut Cx<'_, ()>,
        id: ClientId,
        job: ExchangeId,
        call: AdminCall,
    ) -> CallId {
        let call_id = CallId(self.register(job, 0));
        self.session(id).admin.command(cx, AdminCommand::Call(call_id, call));
        call_id
    }

    /// A producer routes by the partitions that it knows, so a topic that has changed since gets a new one.
    pub(crate) fn prepare(
        &mut self,
        cx: &mut Cx<'_, ()>,
        config: &Config,
        id: ClientId,
        name: &Str,
        topic: &Topic,
    ) {
        let (session, shape) = (self.session(id), (topic.id, topic.partitions));
        if session.written.len() >= TOPICS_MAX
            || session.written.get(name).is_some_and(|known| *known != shape)
        {
            session.add_producer(cx, config);
        }
        session.written.insert(name.clone(), shape);
    }

    /// Writes a record, which ends with an [`Outcome::Record`] for the owner.
    pub(crate) fn send(
        &mut self,
        cx: &mut Cx<'_, ()>,
        config: &Config,
        id: ClientId,
        owner: Option<(ExchangeId, u64)>,
        record: ProducerRecord,
    ) {
        let record_id = RecordId(owner.map_or(0, |(job, number)| self.register(job, number)));
        let session = self.session(id);
        if session.producers.is_empty() {
            let written = std::mem::take(&mut session.written);
            session.add_producer(cx, config);
            session.written = written;
        }
        let producer = session.producers.last_mut().expect("one was added");
        producer.command(cx, ProducerCommand::Send(record_id, record));
    }

    pub(crate) fn drive(&mut self, cx: &mut Cx<'_, ()>, input: &mut Input<()>) {
        for session in self.sessions.values_mut() {
            session.admin.drive(cx, input);
            session.producers.iter_mut().for_each(|producer| producer.drive(cx, input));
        }
    }

    /// Takes the outcomes of all clients, and closes the sessions whose time has come.
    pub(crate) fn advance(&mut self, cx: &mut Cx<'_, ()>) -> Vec<(ExchangeId, Outcome)> {
        let (mut outcomes, mut closed) = (Vec::new(), Vec::new());
        for (id, session) in &mut self.sessions {
            take_records(cx, session, &mut self.owners, &mut outcomes);
            let refusal = take_replies(cx, session, &mut self.owners, &mut outcomes);
            if let Some(error) = &refusal {
                outcomes.extend(session.jobs.iter().map(|job| (*job, Outcome::Refused(error.clone()))));
            }
            let is_idle = session.closes_at().is_some_and(|at| at <= cx.now.monotonic);
            if is_idle || refusal.is_some() && session.credentials.is_some() {
                closed.push(*id);
            }
        }
        for session in closed.iter().filter_map(|id| self.sessions.remove(id)) {
            self.owners.retain(|_, (job, _)| !session.jobs.contains(job));
            session.close(cx);
        }
        outcomes
    }

    pub(crate) fn next_deadline(&self) -> Option<Timestamp> {
        earliest(self.sessions.values().flat_map(|session| {
            let producers = session.producers.iter().map(Client::next_deadline);
            producers.chain([session.admin.next_deadline(), session.closes_at()])
        }))
    }

    fn session(&mut self, id: ClientId) -> &mut Session {
        self.sessions.get_mut(&id).expect("a session outlives its jobs")
    }

    fn register(&mut self, job: ExchangeId, number: u64) -> u64 {
        self.last_id += 1;
        self.owners.insert(self.last_id, (job, number));
        self.last_id
    }

    fn make_room(&mut self, cx: &mut Cx<'_, ()>, config: &Config) -> Result<(), Error> {
        if self.sessions.len() <= config.callers_max {
            return Ok(());
        }
        let idle = self.sessions.iter().filter_map(|(id, session)| Some((session.closes_at()?, *id)));
        let oldest = idle.min().and_then(|(_, id)| self.sessions.remove(&id));
        let why = "too many callers have requests in progress (klamm.sql.max.clients); try again";
        oldest.map(|session| session.close(cx)).ok_or_else(|| Code::TOO_MANY.because(why))
    }
}

type Owners = BTreeMap<u64, (ExchangeId, u64)>;

/// Returns why the session's credentials cannot be used, if they cannot.
fn take_replies(
    cx: &mut Cx<'_, ()>,
    session: &mut Session,
    owners: &mut Owners,
    outcomes: &mut Vec<(ExchangeId, Outcome)>,
) -> Option<Error> {
    let mut refusal = session.admin.take_refusal().map(|reason| match reason {
        LoginError::Refused(_) | LoginError::Mechanism(_) if session.credentials.is_some() => {
            Code::UNAUTHORIZED.because(format_args!("Kafka rejected your credentials: {reason}"))
        }
        _ => Code::SERVER.because(format_args!("the server cannot authenticate with Kafka: {reason}")),
    });
    let mut has_replies = false;
    while let Some(AdminOutcome::Done(call, result)) = session.admin.outcome() {
        has_replies = true;
        let topics = session.learn(cx.now.monotonic, &result);
        match (owners.remove(&call.0), result) {
            (Some((job, _)), result) => outcomes.push((job, Outcome::Admin(call, result, topics))),
            (None, Err(error)) if call == FIRST_CALL => refusal = refusal.or(Some(error.into())),
            (None, _) => {
                session.is_verified = true;
                outcomes.extend(session.jobs.iter().map(|job| (*job, Outcome::Verified)));
            }
        }
    }
    if has_replies && !session.admin.machine().is_busy() {
        session.admin.with(cx, |admin, _, _| admin.forget());
    }
    refusal
}

fn take_records(
    cx: &mut Cx<'_, ()>,
    session: &mut Session,
    owners: &mut Owners,
    outcomes: &mut Vec<(ExchangeId, Outcome)>,
) {
    for producer in &mut session.producers {
        while let Some(outcome) = producer.outcome() {
            let (record, result) = match outcome {
                ProducerOutcome::Delivered { record, .. } => (record, Ok(())),
                ProducerOutcome::Failed { record, reason, maybe_written } => {
                    (record, Err((reason, maybe_written)))
                }
                _ => continue,
            };
            outcomes
                .extend(owners.remove(&record.0).map(|(job, number)| (job, Outcome::Record(number, result))));
        }
    }
    while session.producers.len() > 1 && session.producers[0].machine().outstanding() == 0 {
        session.producers.remove(0).close(cx);
    }
}
