//! The admin client: one call, one reply, whichever and however many brokers it takes.
//!
//! A call becomes one or more [`ask::Ask`]s, each for one request. An ask is routed (to any broker, the controller,
//! leaders, a group's coordinator, every broker), retried while that can help and the call's time is not over, and
//! its answer is merged into the reply.

mod acls;
mod ask;
mod call;
mod cluster;
mod configs;
mod delegation;
mod groups;
mod lost_answers;
mod offsets;
mod partitions;
mod protocols;
mod quorum;
mod quotas;
mod shares;
mod topics;
mod transactions;
mod users;

use alloc::collections::{BTreeMap, VecDeque};
use alloc::vec::Vec;

use klamm_wire::messages::{Request, Response};
use klamm_wire::{ApiKey, ErrorCode, Str};

use super::cluster::{CONTROLLERS, Cluster, Coordinated, Note};
use super::{ClientEffect, ClientInput, ClientMachine, ClusterConfig, ErrorClass, Lane, Metadata, NodeRef};
use klamm_common::rng::Rng;
use klamm_common::time::{Now, Timestamp};
use klamm_common::types::BrokerId;

use ask::{Absorbed, Ask, Route};
pub use call::{
    AdminCall, AdminReply, ApiError, BrokerApis, ByName, ByPartition, ClusterBroker, ClusterDescription,
    ConfigChange, ConfigEntry, ConfigResource, ConfigResourceType, ConfigSource, CreatedTopic,
    DescribedPartition, DescribedTopic, ElectionType, FeatureDescription, FeatureDirection, FeatureUpdate,
    GroupCoordinator, GroupDescription, GroupListing, GroupMember, ListedOffset, LogDir, LogDirReplica,
    NewTopic, NewVoter, QuorumDescription, QuorumListener, QuorumReplica, Reassignment, ShareOffset,
};
pub use delegation::{DelegationToken, NewToken};
pub use quotas::{QuotaFilter, QuotaMatch, QuotasByEntity};
pub use transactions::{
    HangingTransaction, ProducerState, TransactionDescription, TransactionFilter, TransactionListing,
};
pub use users::UserChange;

/// The caller's name for a call; given back with its outcome.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct CallId(pub u64);

/// What the owner can ask for.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum AdminCommand {
    /// Ends in exactly one [`AdminOutcome::Done`].
    Call(CallId, AdminCall),
    /// End a call now, with what is known by then: whoever has not answered is left out. Nothing happens if it has ended.
    Conclude(CallId),
    /// Close all connections; ends with [`AdminOutcome::Closed`]. Calls that wait are given up.
    Close,
}

/// What the owner is told.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum AdminOutcome {
    /// A call has ended. Errors that concern single topics, groups or partitions stand in the reply.
    Done(CallId, Result<AdminReply, AdminError>),
    /// The admin client has ended.
    Closed,
}

/// Why a whole call failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum AdminError {
    /// Not done within the call's time; the last error, `NONE` if no broker could be reached.
    TimedOut(ErrorCode),
    /// The broker does not offer the API, or not in a version that can say this.
    Unsupported(ApiKey),
    /// The broker refuses the request as a whole.
    Refused(ErrorCode),
    /// The admin client was closed.
    Closed,
}

impl core::fmt::Display for AdminError {
    fn fmt(&self, f: &mut core::fmt::Formatter<'_>) -> core::fmt::Result {
        match self {
            Self::TimedOut(ErrorCode::NONE) => write!(f, "timed out: no broker is reachable"),
            Self::TimedOut(code) => write!(f, "timed out (last error: {code})"),
            Self::Unsupported(key) => {
                write!(f, "the broker does not support the required version of {}", key.name())
            }
            Self::Refused(code) => write!(f, "the broker rejected the request: {code}"),
            Self::Closed => write!(f, "the admin client is closed"),
        }
    }
}

type Effects = Vec<ClientEffect<AdminOutcome>>;

/// How often in a row metadata may lack a broker that alone can answer, before it counts as gone.
const ABSENCES_MAX: u32 = 5;

/// One request that is part of a call.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Pending {
    call: CallId,
    /// [`Running::serial`] of that call.
    serial: u64,
    ask: Ask,
    failures: u32,
    retry_at: Timestamp,
    /// It was sent before, and nobody knows whether it was executed.
    is_doubtful: bool,
}

/// A call that is being worked on.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Running {
    /// Distinguishes it from an ended call with the same id, whose responses may still arrive.
    serial: u64,
    deadline: Timestamp,
    /// Asks waiting or in flight.
    open: usize,
    reply: AdminReply,
    last_error: ErrorCode,
}

/// An admin client. Deterministic: the same inputs and the same seed give the same effects.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Admin {
    timeout_ms: u32,
    cluster: Cluster<Pending>,
    running: BTreeMap<CallId, Running>,
    waiting: VecDeque<Pending>,
    /// When those that were due have been tried last.
    tried_at: Timestamp,
    next_serial: u64,
    /// See [`Admin::for_replicas_of`].
    replicas_of: Option<BrokerId>,
    closed: bool,
}

impl Admin {
    /// An admin client whose calls end after `default.api.timeout.ms` = `timeout_ms`. `rng` decides about jitter.
    pub fn new(config: ClusterConfig, timeout_ms: u32, rng: Rng) -> Self {
        let config = ClusterConfig { allow_auto_create_topics: false, ..config };
        Self {
            timeout_ms,
            cluster: Cluster::new(config, rng),
            running: BTreeMap::new(),
            waiting: VecDeque::new(),
            tried_at: Timestamp::default(),
            next_serial: 0,
            replicas_of: None,
            closed: false,
        }
    }

    /// Makes [`AdminCall::ListOffsets`] read the replicas of this broker, whether or not they lead.
    #[doc(hidden)]
    #[must_use]
    pub fn for_replicas_of(mut self, broker: BrokerId) -> Self {
        self.replicas_of = Some(broker);
        self
    }

    /// What is known of the cluster.
    pub fn metadata(&self) -> &Metadata {
        &self.cluster.metadata
    }

    /// A snapshot of the metrics.
    pub fn metrics(&self) -> crate::metrics::AdminMetrics {
        crate::metrics::AdminMetrics { network: self.cluster.metrics(), calls_running: self.running.len() }
    }

    fn on_command(&mut self, now: Now, command: AdminCommand, fx: &mut Effects) {
        match command {
            AdminCommand::Call(id, call) => {
                if self.closed {
                    fx.push(ClientEffect::Outcome(AdminOutcome::Done(id, Err(AdminError::Closed))));
                    return;
                }
                let asks = match (&call, self.replicas_of) {
                    (AdminCall::ListOffsets(timestamps), Some(broker)) => {
                        alloc::vec![Ask::ListReplicaOffsets(broker, timestamps.clone())]
                    }
                    _ => Ask::for_call(&call),
                };
                let serial = self.next_serial;
                self.next_serial += 1;
                let running = Running {
                    serial,
                    deadline: now.monotonic.after_ms(i64::from(self.timeout_ms)),
                    open: asks.len(),
                    reply: AdminReply::empty(&call),
                    last_error: ErrorCode::NONE,
                };
                let double = self.running.insert(id, running);
                assert!(double.is_none(), "two calls at a time need two names");
                for ask in asks {
                    let retry_at = Timestamp::default();
                    let pending =
                        Pending { call: id, serial, ask, failures: 0, retry_at, is_doubtful: false };
                    self.waiting.push_back(pending);
                }
                self.maybe_finish(id, fx);
            }
            AdminCommand::Conclude(id) => {
                self.waiting.retain(|pending| pending.call != id);
                if let Some(running) = self.running.remove(&id) {
                    fx.push(ClientEffect::Outcome(AdminOutcome::Done(id, Ok(running.reply))));
                }
            }
            AdminCommand::Close => {
                self.waiting.clear();
                for (id, _) in core::mem::take(&mut self.running) {
                    fx.push(ClientEffect::Outcome(AdminOutcome::Done(id, Err(AdminError::Closed))));
                }
                self.cluster.close(fx);
                self.closed = true;
                fx.push(ClientEffect::Outcome(AdminOutcome::Closed));
            }
        }
    }

    /// Whether the call of an ask has not ended. Any of its asks can end it, while others wait or are in flight.
    fn is_running(&self, pending: &Pending) -> bool {
        self.running.get(&pending.call).is_some_and(|running| running.serial == pending.serial)
    }

    /// Ends a call whose last ask is done.
    fn maybe_finish(&mut self, id: CallId, fx: &mut Effects) {
        if self.running.get(&id).is_some_and(|running| running.open == 0) {
            let done = self.running.remove(&id).expect("just found");
            fx.push(ClientEffect::Outcome(AdminOutcome::Done(id, Ok(done.reply))));
        }
    }

    fn fail(&mut self, id: CallId, error: AdminError, fx: &mut Effects) {
        self.waiting.retain(|pending| pending.call != id);
        if self.running.remove(&id).is_some() {
            fx.push(ClientEffect::Outcome(AdminOutcome::Done(id, Err(error))));
        }
    }

    /// An ask cannot be routed. If it concerns one of several items, the error becomes the result of that item.
    fn refuse(&mut self, pending: &Pending, code: ErrorCode, fx: &mut Effects) {
        let Some(reply) = pending.ask.refusal(code) else {
            return self.fail(pending.call, AdminError::Refused(code), fx);
        };
        let running = self.running.get_mut(&pending.call).expect("only asks of running calls are routed");
        running.reply.merge(reply);
        running.open -= 1;
        self.maybe_finish(pending.call, fx);
    }

    fn expire(&mut self, now: Now, fx: &mut Effects) {
        let late = |running: &Running| running.deadline <= now.monotonic;
        let expired: Vec<CallId> =
            self.running.iter().filter(|(_, running)| late(running)).map(|(id, _)| *id).collect();
        for id in expired {
            let code = self.running[&id].last_error;
            self.fail(id, AdminError::TimedOut(code), fx);
        }
    }

    fn on_note(&mut self, now: Now, note: Note<Pending>, fx: &mut Effects) {
        match note {
            Note::MetadataUpdated => {}
            Note::Lost { tag } => {
                if let Some(key) = tag.ask.route().coordinated() {
                    self.cluster.forget_coordinator(now, &key);
                }
                // Perhaps another broker leads by now.
                let ask = tag.ask.for_other_leaders().unwrap_or_else(|| tag.ask.clone());
                self.retry(now, Pending { ask, is_doubtful: true, ..tag }, ErrorCode::NETWORK_EXCEPTION);
            }
            Note::Answered { tag, body, .. } => self.on_answered(now, tag, body, fx),
        }
    }

    fn on_answered(&mut self, now: Now, pending: Pending, body: Response, fx: &mut Effects) {
        if !self.is_running(&pending) {
            return;
        }
        let running = self.running.get_mut(&pending.call).expect("it is running");
        let absorbed = pending.ask.absorb(body);
        let Absorbed { reply, again, refused } =
            if pending.is_doubtful { pending.ask.reconsider(absorbed) } else { absorbed };
        if let Some(mut reply) = reply {
            if let Route::Group(group) = pending.ask.route() {
                let found = self.cluster.known_coordinator(&Coordinated::Group(group.clone()));
                let coordinator =
                    |(id, node): (_, NodeRef)| GroupCoordinator { id, host: node.host, port: node.port };
                reply.set_coordinator(&group, found.map(coordinator));
            }
            if let Route::Transaction(id) = pending.ask.route() {
                let found = self.cluster.known_coordinator(&Coordinated::Transaction(id.clone()));
                reply.set_transaction_coordinator(&id, found.map(|(broker, _)| broker));
            }
            running.reply.merge(reply);
        }
        let call = pending.call;
        if let Some(code) = refused {
            return self.fail(call, AdminError::Refused(code), fx);
        }
        match again {
            Some((ask, code)) => self.retry(now, Pending { ask, ..pending }, code),
            None => {
                running.open -= 1;
                self.maybe_finish(call, fx);
            }
        }
    }

    /// Another attempt; `NONE` means that there is more to ask for, at once.
    fn retry(&mut self, now: Now, mut pending: Pending, code: ErrorCode) {
        if !self.is_running(&pending) {
            return;
        }
        let running = self.running.get_mut(&pending.call).expect("it is running");
        if code != ErrorCode::NONE {
            running.last_error = code;
            pending.failures += 1;
            pending.retry_at = self.cluster.retry_at(now, pending.failures);
            self.cluster.refresh_metadata();
            if let (Some(key), ErrorClass::FindCoordinator) =
                (pending.ask.route().coordinated(), ErrorClass::of(code))
            {
                self.cluster.forget_coordinator(now, &key);
            }
        }
        self.waiting.push_back(pending);
    }

    fn maybe_send(&mut self, now: Now, fx: &mut Effects) {
        self.tried_at = now.monotonic;
        for pending in core::mem::take(&mut self.waiting) {
            if pending.retry_at <= now.monotonic {
                self.route(now, pending, fx);
            } else if self.is_running(&pending) {
                self.waiting.push_back(pending);
            }
        }
        assert!(
            self.waiting.iter().all(|pending| self.is_running(pending)),
            "an ended call must leave no ask"
        );
    }

    /// Sends an ask if its broker is known and ready, cuts it up if it concerns several, or lets it wait.
    fn route(&mut self, now: Now, pending: Pending, fx: &mut Effects) {
        if !self.is_running(&pending) {
            return;
        }
        if self.cluster.metadata.refused != ErrorCode::NONE {
            return self.fail(pending.call, AdminError::Refused(self.cluster.metadata.refused), fx);
        }
        let route = self.way_of(&pending.ask);
        let node = match &route {
            Route::Any => self.cluster.any_broker(now, fx),
            Route::Controller => {
                let node = self.cluster.metadata.controller.and_then(|id| self.cluster.broker(id));
                match self.known_or_refresh(node) {
                    // Every broker passes on what is for the controller.
                    Some(lost)
                        if self.cluster.is_out_of_reach(now, &lost) && !self.cluster.asks_controllers() =>
                    {
                        self.cluster.any_broker(now, fx)
                    }
                    node => node,
                }
            }
            Route::Broker(id) => {
                let node = self.cluster.broker(*id);
                match (node, pending.ask.without_broker()) {
                    (Some(node), _) => Some(node),
                    (None, Ok(rest)) => return self.go_on_without(now, pending, rest, fx),
                    (None, Err(())) if self.cluster.metadata.brokers.is_empty() => {
                        self.known_or_refresh(None)
                    }
                    // Nobody else can answer. One that has just come may not be known everywhere.
                    (None, Err(())) if pending.failures < ABSENCES_MAX => {
                        return self.retry(now, pending, ErrorCode::BROKER_NOT_AVAILABLE);
                    }
                    (None, Err(())) => {
                        let gone = AdminError::Refused(ErrorCode::BROKER_NOT_AVAILABLE);
                        return self.fail(pending.call, gone, fx);
                    }
                }
            }
            Route::Node(node) if self.cluster.is_out_of_reach(now, node) => {
                let ask = pending.ask.for_other_leaders().unwrap_or_else(|| pending.ask.clone());
                return self.retry(now, Pending { ask, ..pending }, ErrorCode::NETWORK_EXCEPTION);
            }
            Route::Node(node) => Some(node.clone()),
            Route::Group(_) | Route::Transaction(_) => {
                let key = route.coordinated().expect("it has a coordinator");
                match self.cluster.coordinator(&key, Lane::Data) {
                    Ok(node) => node,
                    Err(code) => return self.refuse(&pending, code, fx),
                }
            }
            Route::Leader(name) => {
                self.cluster.add_topic(&name.topic);
                let node = self.cluster.leader(&name.topic, name.partition);
                let topic = self.cluster.metadata.topics.get(&name.topic);
                let missing = topic.map(|topic| topic.missing_leader(name.partition));
                if let (None, Some(code)) = (&node, missing)
                    && code != ErrorCode::LEADER_NOT_AVAILABLE
                {
                    return self.refuse(&pending, code, fx);
                }
                self.known_or_refresh(node)
            }
            Route::EveryBroker | Route::Leaders => return self.cut_up(now, pending, fx),
        };
        let Some(node) = node.filter(|node| self.cluster.is_ready(now, node, fx)) else {
            self.waiting.push_back(pending);
            return;
        };
        let key = pending.ask.api_key();
        let version = self.cluster.version(&node, key, pending.ask.highest_version());
        let timeout_ms = i32::try_from(self.timeout_ms).unwrap_or(i32::MAX);
        let body =
            version.and_then(|version| Some((version, self.build(&pending.ask, version, timeout_ms)?)));
        match (body, pending.ask.fallback()) {
            (Some((version, body)), _) => self.cluster.send(now, &node, pending, version, body, fx),
            (None, Some(ask)) => self.waiting.push_back(Pending { ask, ..pending }),
            (None, None) => self.fail(pending.call, AdminError::Unsupported(key), fx),
        }
    }

    /// The broker that an ask was cut out for has left the cluster.
    fn go_on_without(&mut self, now: Now, pending: Pending, rest: Option<Ask>, fx: &mut Effects) {
        if let Some(ask) = rest {
            return self.retry(now, Pending { ask, ..pending }, ErrorCode::BROKER_NOT_AVAILABLE);
        }
        let running = self.running.get_mut(&pending.call).expect("asks of ended calls are dropped");
        running.open -= 1;
        self.maybe_finish(pending.call, fx);
    }

    fn build(&self, ask: &Ask, version: i16, timeout_ms: i32) -> Option<Request> {
        let mut request = ask.build(version, timeout_ms)?;
        if let Request::DescribeCluster(request) = &mut request
            && self.cluster.asks_controllers()
        {
            (request.endpoint_type, request.include_fenced_brokers) = (CONTROLLERS, false);
        }
        Some(request)
    }

    /// Controllers do not pass anything on: the active one is asked, or the one whose own settings are meant.
    fn way_of(&self, ask: &Ask) -> Route {
        match ask.route() {
            Route::Broker(id) if matches!(ask, Ask::DescribeConfigs(_) | Ask::DescribeApis(_)) => {
                Route::Broker(id)
            }
            Route::EveryBroker if matches!(ask, Ask::DescribeApis(_)) => Route::EveryBroker,
            _ if self.cluster.asks_controllers() => Route::Controller,
            route => route,
        }
    }

    fn known_or_refresh(&mut self, node: Option<NodeRef>) -> Option<NodeRef> {
        if node.is_none() {
            self.cluster.refresh_metadata();
        }
        node
    }

    /// Replaces an ask by one per broker that is concerned, once these are known.
    fn cut_up(&mut self, now: Now, pending: Pending, fx: &mut Effects) {
        let pieces = match pending.ask.route() {
            Route::EveryBroker => {
                let brokers: Vec<_> = self.cluster.metadata.brokers.keys().copied().collect();
                pending.ask.for_brokers(&brokers)
            }
            _ => {
                for topic in pending.ask.topics() {
                    self.cluster.add_topic(&topic);
                }
                pending.ask.for_leaders(|topic: &Str, partition| {
                    let known = self.cluster.metadata.topics.get(topic)?;
                    Some(match self.cluster.leader(topic, partition) {
                        Some(leader) => Ok(leader),
                        None => Err(known.missing_leader(partition)),
                    })
                })
            }
        };
        let Some(pieces) = pieces else {
            self.cluster.refresh_metadata();
            self.waiting.push_back(pending);
            return;
        };
        let running = self.running.get_mut(&pending.call).expect("asks of ended calls are dropped");
        running.open += pieces.asks.len();
        running.open -= 1;
        if let Some(reply) = pieces.hopeless {
            running.reply.merge(reply);
        }
        if let Some((ask, code)) = pieces.later {
            running.open += 1;
            self.retry(now, Pending { ask, ..pending.clone() }, code);
        }
        for ask in pieces.asks {
            self.route(now, Pending { ask, ..pending.clone() }, fx);
        }
        self.maybe_finish(pending.call, fx);
    }

    /// An ask that is due was tried, and waits for its broker: for a connection, which comes as an input, or until it may be opened again.
    /// Who that broker is comes with metadata, of which the cluster takes care.
    fn next_ask_deadline(&self) -> Option<Timestamp> {
        let next = |pending: &Pending| {
            if pending.retry_at > self.tried_at {
                return Some(pending.retry_at);
            }
            let node = match self.way_of(&pending.ask) {
                Route::Any => return self.cluster.next_attempt(pending.retry_at),
                Route::Node(node) => Some(node),
                Route::Broker(id) => self.cluster.broker(id),
                Route::Controller => self.cluster.metadata.controller.and_then(|id| self.cluster.broker(id)),
                Route::Leader(name) => self.cluster.leader(&name.topic, name.partition),
                route @ (Route::Group(_) | Route::Transaction(_)) => {
                    self.cluster.known_coordinator(&route.coordinated()?).map(|(_, node)| node)
                }
                Route::Leaders | Route::EveryBroker => None,
            };
            self.cluster.can_send_at(&node?, pending.retry_at, usize::MAX)
        };
        self.waiting.iter().filter_map(next).min()
    }
}

impl ClientMachine for Admin {
    type Command = AdminCommand;
    type Outcome = AdminOutcome;

    fn handle(&mut self, now: Now, input: ClientInput<AdminCommand>, fx: &mut Effects) {
        let (mut notes, command) = self.cluster.on_input(now, input, fx);
        if let Some(command) = command {
            self.on_command(now, command, fx);
        }
        if self.closed {
            return;
        }
        notes.append(&mut self.cluster.settle(now, fx));
        for note in notes {
            self.on_note(now, note, fx);
        }
        self.expire(now, fx);
        self.maybe_send(now, fx);
    }

    fn next_deadline(&self) -> Option<Timestamp> {
        if self.closed {
            return None;
        }
        let calls = self.running.values().map(|running| running.deadline).min();
        [self.cluster.next_deadline(), calls, self.next_ask_deadline()].into_iter().flatten().min()
    }
}
