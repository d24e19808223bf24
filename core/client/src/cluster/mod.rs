//! What every client knows and needs of a cluster: connections, versions, metadata, coordinators.
//!
//! A machine embeds one [`Cluster`], forwards what happens to connections, and gets back [`Note`]s. When it wants
//! to send, it asks [`Cluster::is_ready`], which connects and negotiates as a side effect, and tries again at
//! the next input: there is no queue of unsent requests that could outlive its reason.

mod connection;
mod coordinator;
mod groups;
mod login;
mod metadata;
mod throttle;

use alloc::boxed::Box;
use alloc::vec;
use alloc::vec::Vec;

use klamm_wire::messages::{Request, Response};
use klamm_wire::{ApiKey, Str};

use super::metrics::ConnectionMetrics;
use super::{ClientEffect, ClientInput, ClientRequest, Lane, NodeRef};
use klamm_common::Backoff;
use klamm_common::flaw::Flaw;
use klamm_common::rng::Rng;
use klamm_common::security::sasl::{Credentials, SaltedPasswords};
use klamm_common::sorted::{SortedMap, SortedSet};
use klamm_common::time::{Now, Timestamp};
use klamm_common::types::BrokerId;

use connection::Connection;
pub(crate) use coordinator::Coordinated;
use coordinator::Coordinators;
use metadata::MetadataRefresh;
pub use metadata::{BrokerMetadata, Metadata, PartitionMetadata, TopicMetadata};
pub(crate) use metadata::{CONTROLLERS, CurrentLeader};

/// The feature that says which protocol of transactions is spoken.
const TRANSACTION_VERSION: &str = "transaction.version";

/// How a client reaches its cluster. Names and defaults are Kafka's.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ClusterConfig {
    /// `bootstrap.servers`: asked first, and again when no known broker can be reached.
    pub bootstrap: Vec<(Str, u16)>,
    /// `bootstrap` names controllers, as `bootstrap.controllers` does (KIP-919): the nodes of the cluster are its
    /// controllers then, and what is asked goes to the active one.
    pub asks_controllers: bool,
    /// `client.id`.
    pub client_id: Str,
    /// `request.timeout.ms`: a connection whose oldest request waits longer is dropped.
    pub request_timeout_ms: u32,
    /// `retry.backoff.ms`.
    pub retry_backoff_ms: u32,
    /// `retry.backoff.max.ms`.
    pub retry_backoff_max_ms: u32,
    /// `reconnect.backoff.ms`.
    pub reconnect_backoff_ms: u32,
    /// `reconnect.backoff.max.ms`.
    pub reconnect_backoff_max_ms: u32,
    /// `socket.connection.setup.timeout.ms`, negotiation of versions included.
    pub connection_setup_timeout_ms: u32,
    /// `socket.connection.setup.timeout.max.ms`: every failure in a row doubles the time for the next attempt, up to
    /// this. 0: it stays as it is.
    pub connection_setup_timeout_max_ms: u32,
    /// `metadata.max.age.ms`: metadata is asked for again after this time, without any error.
    pub metadata_max_age_ms: u32,
    /// `allow.auto.create.topics`: whether asking for a topic may create it.
    pub allow_auto_create_topics: bool,
    /// Who the client is, where brokers speak SASL: `sasl.mechanism` and `sasl.jaas.config`.
    pub credentials: Option<Credentials>,
    /// A deliberate mistake of the client; only builds with the feature `flaws` act on it.
    pub flaw: Option<Flaw>,
}

impl Default for ClusterConfig {
    fn default() -> Self {
        Self {
            bootstrap: vec![("127.0.0.1".into(), 9092)],
            asks_controllers: false,
            client_id: "klamm".into(),
            request_timeout_ms: 30_000,
            retry_backoff_ms: 100,
            retry_backoff_max_ms: 1_000,
            reconnect_backoff_ms: 50,
            reconnect_backoff_max_ms: 1_000,
            connection_setup_timeout_ms: 10_000,
            connection_setup_timeout_max_ms: 0,
            metadata_max_age_ms: 300_000,
            allow_auto_create_topics: true,
            credentials: None,
            flaw: None,
        }
    }
}

impl ClusterConfig {
    pub(crate) fn has_flaw(&self, flaw: Flaw) -> bool {
        klamm_common::flaw::is_on(self.flaw, flaw)
    }

    /// The waits between attempts of one request.
    pub(crate) fn retry(&self) -> Backoff {
        Backoff::new(self.retry_backoff_ms, self.retry_backoff_max_ms)
    }

    /// How long a connection may take to be ready after so many failures in a row.
    ///
    /// Source: KIP-601.
    fn setup_timeout_ms(&self, failures: u32) -> u32 {
        let first_ms = self.connection_setup_timeout_ms;
        let doubled = first_ms.saturating_mul(1 << failures.min(16));
        doubled.min(self.connection_setup_timeout_max_ms.max(first_ms))
    }

    fn reconnect(&self) -> Backoff {
        Backoff::new(self.reconnect_backoff_ms, self.reconnect_backoff_max_ms)
    }
}

/// Something the embedding machine has to know. `T` is what it tagged its request with.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Note<T> {
    /// A request was answered.
    Answered {
        /// The machine's name for the request.
        tag: T,
        /// Version of the body.
        api_version: i16,
        /// What the broker said.
        body: Response,
    },
    /// A request will not be answered: whether the broker has executed it is unknown.
    Lost {
        /// The machine's name for the request.
        tag: T,
    },
    /// Metadata was replaced.
    MetadataUpdated,
}

/// What a request was for.
#[derive(Clone, Debug, PartialEq, Eq)]
enum Purpose<T> {
    Versions,
    Login,
    Metadata,
    FindCoordinator(Coordinated),
    Machine(T),
}

/// Connections and metadata of one client.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Cluster<T> {
    config: ClusterConfig,
    rng: Rng,
    connections: SortedMap<NodeRef, Connection<Purpose<T>>>,
    /// What the machine knows of topics and brokers.
    pub(crate) metadata: Metadata,
    refresh: MetadataRefresh,
    coordinators: Coordinators,
    salted: SaltedPasswords,
    /// The level of `transaction.version` that the cluster has agreed on, and the epoch of that news.
    transaction_version: (i64, i16),
    next_correlation_id: i32,
    /// Which candidate to try first when a connection to any broker is needed.
    rotation: usize,
    counters: ConnectionMetrics,
}

impl<T: Clone> Cluster<T> {
    pub(crate) fn new(config: ClusterConfig, rng: Rng) -> Self {
        Self {
            config,
            rng,
            connections: SortedMap::new(),
            metadata: Metadata::default(),
            refresh: MetadataRefresh::default(),
            coordinators: Coordinators::default(),
            salted: SaltedPasswords::default(),
            transaction_version: (-1, 0),
            next_correlation_id: 0,
            rotation: 0,
            counters: ConnectionMetrics::default(),
        }
    }

    pub(crate) fn metrics(&self) -> ConnectionMetrics {
        ConnectionMetrics {
            connections: self.connections.values().filter(|connection| connection.is_up()).count(),
            requests_in_flight: self.connections.values().map(|connection| connection.in_flight.len()).sum(),
            ..self.counters
        }
    }

    /// Both at once, for choices among what is known.
    pub(crate) fn metadata_and_rng(&mut self) -> (&Metadata, &mut Rng) {
        (&self.metadata, &mut self.rng)
    }

    /// When to try again after `failures` in a row.
    pub(crate) fn retry_at(&mut self, now: Now, failures: u32) -> Timestamp {
        now.monotonic.after_ms(self.config.retry().delay_ms(failures, &mut self.rng))
    }

    /// The data connection of a broker that metadata knows.
    pub(crate) fn broker(&self, id: BrokerId) -> Option<NodeRef> {
        let broker = self.metadata.brokers.get(&id)?;
        Some(NodeRef::data(broker.host.clone(), broker.port))
    }

    /// The data connection of the leader of a partition, if one is known.
    pub(crate) fn leader(&self, topic: &Str, partition: i32) -> Option<NodeRef> {
        let leader = self.metadata.topics.get(topic)?.partitions.get(&partition)?.leader?;
        self.broker(leader)
    }

    /// An answer says where a broker is found.
    pub(crate) fn learn_broker(&mut self, id: BrokerId, host: &Str, port: i32, rack: Option<&Str>) {
        self.metadata.learn_broker(id, host, port, rack);
    }

    /// An answer says who leads a partition. Whether that is news that can be acted upon at once.
    pub(crate) fn learn_leader(&mut self, topic: &Str, partition: i32, leader: CurrentLeader) -> bool {
        self.metadata.learn_leader(topic, partition, leader)
    }

    /// Whether requests can be sent to `node` now. If not, begins whatever is missing for it.
    pub(crate) fn is_ready<O>(&mut self, now: Now, node: &NodeRef, fx: &mut Vec<ClientEffect<O>>) -> bool {
        self.is_connected(now, node, fx) && self.connections[node].throttled_until <= now.monotonic
    }

    /// As [`Cluster::is_ready`], but ignores a throttle.
    pub(crate) fn is_connected<O>(
        &mut self,
        now: Now,
        node: &NodeRef,
        fx: &mut Vec<ClientEffect<O>>,
    ) -> bool {
        let connection = self.connections.entry(node.clone()).or_default();
        if connection.is_ready() {
            return true;
        }
        if connection.is_idle() && connection.retry_at <= now.monotonic {
            let wait = i64::from(self.config.setup_timeout_ms(connection.failures));
            connection.connect(now.monotonic.after_ms(wait));
            self.counters.connection_attempts += 1;
            fx.push(ClientEffect::Connect(node.clone()));
        }
        false
    }

    /// A broker that can be asked now, whichever is least busy; begins to connect to one if there is none.
    pub(crate) fn any_broker<O>(&mut self, now: Now, fx: &mut Vec<ClientEffect<O>>) -> Option<NodeRef> {
        let ready = self
            .connections
            .iter()
            .filter(|(node, connection)| node.lane == Lane::Data && connection.is_ready())
            .filter(|(_, connection)| connection.throttled_until <= now.monotonic)
            .min_by_key(|(_, connection)| connection.in_flight.len());
        if let Some((node, _)) = ready {
            return Some(node.clone());
        }
        let on_its_way = |(node, c): (&NodeRef, &Connection<_>)| node.lane == Lane::Data && !c.is_idle();
        if self.connections.iter().any(on_its_way) {
            return None;
        }
        let candidates = self.candidates();
        for step in 0..candidates.len() {
            let node = &candidates[(self.rotation + step) % candidates.len()];
            let connection = self.connections.entry(node.clone()).or_default();
            if connection.retry_at <= now.monotonic {
                self.rotation = (self.rotation + step + 1) % candidates.len();
                let ready = self.is_ready(now, node, fx);
                assert!(!ready, "an idle connection needs time to become ready");
                return None;
            }
        }
        None
    }

    /// All addresses worth trying: what metadata knows, then the bootstrap servers.
    fn candidates(&self) -> Vec<NodeRef> {
        let brokers = self.metadata.brokers.values().map(|b| NodeRef::data(b.host.clone(), b.port));
        let bootstrap = self.config.bootstrap.iter().map(|(host, port)| NodeRef::data(host.clone(), *port));
        let mut all: Vec<NodeRef> = Vec::new();
        for node in brokers.chain(bootstrap) {
            if !all.contains(&node) {
                all.push(node);
            }
        }
        all
    }

    /// Whether a broker could not be reached, or was lost, and it is too early to try again.
    pub(crate) fn is_out_of_reach(&self, now: Now, node: &NodeRef) -> bool {
        let connection = self.connections.get(node).filter(|connection| connection.is_idle());
        connection.is_some_and(|connection| connection.failures > 0 && connection.retry_at > now.monotonic)
    }

    /// The highest version of an API that the broker at the other end, this build and the caller know.
    /// `None` if there is no common one or the connection is not ready.
    pub(crate) fn version(&self, node: &NodeRef, key: ApiKey, highest: i16) -> Option<i16> {
        let (low, high) = *self.connections.get(node).filter(|c| c.is_ready())?.versions.get(&key)?;
        let ours = key.valid_versions();
        let version = high.min(*ours.end()).min(highest);
        (version >= low.max(*ours.start())).then_some(version)
    }

    /// Which protocol of transactions the cluster has agreed on (the feature `transaction.version`): from 2 on every
    /// transaction has an epoch of its own (KIP-890). 0 until a broker has answered.
    pub(crate) fn transaction_version(&self) -> i16 {
        self.transaction_version.1
    }

    /// Requests of this connection that wait for an answer.
    pub(crate) fn in_flight(&self, node: &NodeRef) -> usize {
        self.connections.get(node).map_or(0, |connection| connection.in_flight.len())
    }

    /// Sends a request that is answered within `request.timeout.ms`.
    pub(crate) fn send<O>(
        &mut self,
        now: Now,
        node: &NodeRef,
        tag: T,
        api_version: i16,
        body: Request,
        fx: &mut Vec<ClientEffect<O>>,
    ) {
        let timeout_ms = self.config.request_timeout_ms;
        self.send_within(now, node, tag, api_version, body, timeout_ms, fx);
    }

    /// Sends a request that may be parked by the broker for up to `timeout_ms`.
    #[expect(clippy::too_many_arguments, reason = "a request is this many things")]
    pub(crate) fn send_within<O>(
        &mut self,
        now: Now,
        node: &NodeRef,
        tag: T,
        api_version: i16,
        body: Request,
        timeout_ms: u32,
        fx: &mut Vec<ClientEffect<O>>,
    ) {
        self.transmit(now, node, Some(Purpose::Machine(tag)), api_version, body, timeout_ms, fx);
    }

    /// Sends a request that the broker never answers.
    pub(crate) fn send_unanswered<O>(
        &mut self,
        now: Now,
        node: &NodeRef,
        api_version: i16,
        body: Request,
        fx: &mut Vec<ClientEffect<O>>,
    ) {
        self.transmit(now, node, None, api_version, body, 0, fx);
    }

    #[expect(clippy::too_many_arguments, reason = "a request is this many things")]
    fn transmit<O>(
        &mut self,
        now: Now,
        node: &NodeRef,
        purpose: Option<Purpose<T>>,
        api_version: i16,
        body: Request,
        timeout_ms: u32,
        fx: &mut Vec<ClientEffect<O>>,
    ) {
        let connection = self.connections.get_mut(node).expect("requests go to known connections");
        assert!(connection.is_up(), "requests go to connections that are up: {node}");
        let correlation_id = self.next_correlation_id;
        self.next_correlation_id = correlation_id.checked_add(1).unwrap_or(0);
        self.counters.requests += 1;
        let answered = purpose.is_some();
        if let Some(purpose) = purpose {
            let deadline = now.monotonic.after_ms(i64::from(timeout_ms));
            connection.push(correlation_id, body.api_key(), api_version, purpose, deadline);
        }
        let client_id = self.config.client_id.clone();
        let request = ClientRequest { correlation_id, api_version, client_id, body, answered };
        fx.push(ClientEffect::Send(node.clone(), Box::new(request)));
    }

    /// Takes what happens to connections. What the owner wants is handed back, for the machine to do.
    pub(crate) fn on_input<C, O>(
        &mut self,
        now: Now,
        input: ClientInput<C>,
        fx: &mut Vec<ClientEffect<O>>,
    ) -> (Vec<Note<T>>, Option<C>) {
        let notes = match input {
            ClientInput::Connected(node) => {
                self.on_connected(now, &node, fx);
                Vec::new()
            }
            ClientInput::Disconnected(node) => self.on_disconnected(now, &node),
            ClientInput::Response(node, correlation_id, body) => {
                self.on_response(now, &node, correlation_id, body, fx)
            }
            ClientInput::Token(token) => {
                self.config
                    .credentials
                    .iter_mut()
                    .for_each(|credentials| credentials.password = token.clone());
                Vec::new()
            }
            ClientInput::Command(command) => return (Vec::new(), Some(command)),
            ClientInput::Wake => Vec::new(),
        };
        (notes, None)
    }

    /// A connection is up: versions are negotiated before anything else.
    fn on_connected<O>(&mut self, now: Now, node: &NodeRef, fx: &mut Vec<ClientEffect<O>>) {
        let Some(connection) = self.connections.get_mut(node).filter(|c| c.is_connecting()) else {
            return; // given up meanwhile
        };
        connection.negotiate();
        self.ask_versions(now, node, connection::HIGHEST_API_VERSIONS, fx);
    }

    fn ask_versions<O>(&mut self, now: Now, node: &NodeRef, api_version: i16, fx: &mut Vec<ClientEffect<O>>) {
        let timeout_ms = self.config.connection_setup_timeout_ms;
        let body = connection::api_versions_request();
        self.transmit(now, node, Some(Purpose::Versions), api_version, body, timeout_ms, fx);
    }

    /// A connection is gone, and what was in flight on it is lost.
    fn on_disconnected(&mut self, now: Now, node: &NodeRef) -> Vec<Note<T>> {
        let Some(connection) = self.connections.get_mut(node).filter(|c| !c.is_idle()) else {
            return Vec::new();
        };
        self.counters.connection_failures += 1;
        let failures = connection.failures + 1;
        let retry_at = now.monotonic.after_ms(self.config.reconnect().delay_ms(failures, &mut self.rng));
        let lost = connection.fail(retry_at);
        // Perhaps the broker is gone, its partitions are led by another, and its groups are looked after elsewhere.
        self.refresh.want();
        self.coordinators.forget_at(node, retry_at);
        let notes = lost.into_iter().filter_map(|purpose| self.lose(now, purpose));
        notes.collect()
    }

    fn lose(&mut self, now: Now, purpose: Purpose<T>) -> Option<Note<T>> {
        match purpose {
            Purpose::Versions | Purpose::Login => None,
            Purpose::Metadata => {
                let failures = self.refresh.failures + 1;
                let retry_at = self.retry_at(now, failures);
                self.refresh.on_failed(retry_at);
                None
            }
            Purpose::FindCoordinator(key) => {
                let retry_at = self.retry_at(now, self.coordinators.failures(&key) + 1);
                self.coordinators.on_failed(&key, retry_at);
                None
            }
            Purpose::Machine(tag) => Some(Note::Lost { tag }),
        }
    }

    /// A request was answered.
    fn on_response<O>(
        &mut self,
        now: Now,
        node: &NodeRef,
        correlation_id: i32,
        body: Response,
        fx: &mut Vec<ClientEffect<O>>,
    ) -> Vec<Note<T>> {
        let Some(connection) = self.connections.get_mut(node).filter(|c| c.is_up()) else {
            return Vec::new(); // a response that crossed our disconnect
        };
        let Some(answered) = connection.take(correlation_id, body.api_key()) else {
            // Responses come in the order of requests; a broker that breaks this cannot be understood.
            return self.abandon(now, node, fx);
        };
        self.counters.responses += 1;
        let wait_ms = throttle::wait_ms(&body, answered.api_version);
        if wait_ms > 0 {
            self.counters.throttle_time_ms += u64::from(wait_ms);
            connection.throttle(now.monotonic, wait_ms);
        }
        match (answered.purpose, body) {
            (Purpose::Versions, Response::ApiVersions(response)) => {
                if response.finalized_features_epoch > self.transaction_version.0 {
                    let features = response.finalized_features.iter();
                    let level =
                        features.filter(|f| &*f.name == TRANSACTION_VERSION).map(|f| f.max_version_level);
                    self.transaction_version = (response.finalized_features_epoch, level.max().unwrap_or(0));
                }
                match connection.on_versions(answered.api_version, &response) {
                    connection::Negotiation::Done if self.config.credentials.is_some() => {
                        self.begin_login(now, node, fx);
                    }
                    connection::Negotiation::Done => connection.be_ready(),
                    connection::Negotiation::Again(version) => self.ask_versions(now, node, version, fx),
                    connection::Negotiation::Impossible => return self.abandon(now, node, fx),
                }
                Vec::new()
            }
            (Purpose::Login, body) => self.on_login_answered(now, node, body, fx),
            (Purpose::Metadata, Response::Metadata(response)) => {
                self.on_metadata_answered(now);
                match self.refresh.asked_all {
                    true => self.metadata.update_all(&response, self.refresh.topics()),
                    false => self.metadata.update(&response, self.refresh.topics()),
                }
                if self.refresh.topics().iter().any(|topic| self.metadata.usable_topic(topic).is_none()) {
                    // It may be created any moment, or is just being created.
                    let backoff_ms =
                        i64::from(self.config.retry_backoff_max_ms.max(self.config.retry_backoff_ms));
                    self.refresh.expire_at(now.monotonic.after_ms(backoff_ms));
                }
                vec![Note::MetadataUpdated]
            }
            (Purpose::Metadata, Response::DescribeCluster(response)) => {
                self.on_metadata_answered(now);
                self.metadata.update_controllers(&response);
                vec![Note::MetadataUpdated]
            }
            (Purpose::FindCoordinator(key), Response::FindCoordinator(response)) => {
                let retry_at = self.retry_at(now, self.coordinators.failures(&key) + 1);
                self.coordinators.on_answered(&key, &response, retry_at);
                Vec::new()
            }
            (Purpose::Machine(tag), body) => {
                vec![Note::Answered { tag, api_version: answered.api_version, body }]
            }
            (_, body) => unreachable!("{:?} answers another API, which was excluded", body.api_key()),
        }
    }

    fn on_metadata_answered(&mut self, now: Now) {
        let age_ms = i64::from(self.config.metadata_max_age_ms);
        let backoff_ms = i64::from(self.config.retry_backoff_ms);
        self.refresh.on_answered(now.monotonic.after_ms(backoff_ms), now.monotonic.after_ms(age_ms));
    }

    /// Whether the nodes of this cluster are its controllers.
    pub(crate) fn asks_controllers(&self) -> bool {
        self.config.asks_controllers
    }

    /// Closes a connection whose other end is silent or incomprehensible.
    fn abandon<O>(&mut self, now: Now, node: &NodeRef, fx: &mut Vec<ClientEffect<O>>) -> Vec<Note<T>> {
        fx.push(ClientEffect::Disconnect(node.clone()));
        self.on_disconnected(now, node)
    }

    /// Drops connections that have been silent for too long and keeps metadata fresh. To be called after every
    /// input.
    pub(crate) fn settle<O>(&mut self, now: Now, fx: &mut Vec<ClientEffect<O>>) -> Vec<Note<T>> {
        let late = |c: &Connection<Purpose<T>>| c.next_deadline().is_some_and(|at| at <= now.monotonic);
        let silent: Vec<NodeRef> =
            self.connections.iter().filter(|(_, c)| late(c)).map(|(node, _)| node.clone()).collect();
        let mut notes = Vec::new();
        for node in silent {
            notes.append(&mut self.abandon(now, &node, fx));
        }
        self.renew_logins(now, fx);
        self.maybe_refresh_metadata(now, fx);
        self.maybe_find_coordinators(now, fx);
        notes
    }

    fn maybe_refresh_metadata<O>(&mut self, now: Now, fx: &mut Vec<ClientEffect<O>>) {
        if !self.refresh.is_due(now.monotonic) {
            return;
        }
        let Some(node) = self.any_broker(now, fx) else { return };
        let asks_controllers = self.config.asks_controllers;
        let key = if asks_controllers { ApiKey::DescribeCluster } else { ApiKey::Metadata };
        let Some(version) = self.version(&node, key, i16::MAX) else {
            // Nobody who could know, such as a controller. It is no other one a moment later.
            let retry_at = self.retry_at(now, self.refresh.failures + 1);
            self.refresh.in_flight = true;
            return self.refresh.on_failed(retry_at);
        };
        let body = if asks_controllers {
            self.refresh.request_controllers()
        } else {
            self.refresh.request(version, self.config.allow_auto_create_topics)
        };
        self.refresh.in_flight = true;
        let timeout_ms = self.config.request_timeout_ms;
        self.transmit(now, &node, Some(Purpose::Metadata), version, body, timeout_ms, fx);
    }

    fn maybe_find_coordinators<O>(&mut self, now: Now, fx: &mut Vec<ClientEffect<O>>) {
        for key in self.coordinators.wanted(now.monotonic) {
            let Some(node) = self.any_broker(now, fx) else { return };
            let Some(version) = self.version(&node, ApiKey::FindCoordinator, i16::MAX) else { return };
            let body = self.coordinators.request(&key, version);
            let timeout_ms = self.config.request_timeout_ms;
            self.transmit(now, &node, Some(Purpose::FindCoordinator(key)), version, body, timeout_ms, fx);
        }
    }

    /// Says what metadata has to hold; asks for it if something new is wanted.
    pub(crate) fn set_topics(&mut self, topics: SortedSet<Str>) {
        self.refresh.set_topics(topics);
    }

    /// Sets whether metadata lists all topics of the cluster. Such requests never create a topic.
    pub(crate) fn set_all_topics(&mut self, all_topics: bool) {
        self.refresh.set_all_topics(all_topics);
    }

    /// Whether the metadata lists all topics of the cluster.
    pub(crate) fn has_all_topics(&self) -> bool {
        self.refresh.has_all
    }

    /// Adds a topic to what metadata has to hold.
    pub(crate) fn add_topic(&mut self, topic: &Str) {
        self.refresh.add_topic(topic);
    }

    /// Asks for metadata anew, as soon as the backoff allows.
    pub(crate) fn refresh_metadata(&mut self) {
        self.refresh.want();
    }

    /// The connection to the coordinator of a group or a transactional id; begins to look for it if it is not known.
    ///
    /// # Errors
    /// There is no coordinator and never will be: what `FindCoordinator` answered.
    pub(crate) fn coordinator(
        &mut self,
        key: &Coordinated,
        lane: Lane,
    ) -> Result<Option<NodeRef>, klamm_wire::ErrorCode> {
        Ok(self.coordinators.find(key)?.map(|node| node.on(lane)))
    }

    /// The coordinator as far as it is known, with its id.
    pub(crate) fn known_coordinator(&self, key: &Coordinated) -> Option<(BrokerId, NodeRef)> {
        self.coordinators.known(key)
    }

    /// Forgets a coordinator after it said that it is none.
    pub(crate) fn forget_coordinator(&mut self, now: Now, key: &Coordinated) {
        let retry_at = self.retry_at(now, 1);
        self.coordinators.forget(key, retry_at);
    }

    /// Closes every connection.
    pub(crate) fn close<O>(&mut self, fx: &mut Vec<ClientEffect<O>>) {
        for (node, connection) in core::mem::take(&mut self.connections) {
            if !connection.is_idle() {
                fx.push(ClientEffect::Disconnect(node));
            }
        }
        self.refresh = MetadataRefresh::default();
        self.coordinators = Coordinators::default();
    }

    /// When [`Cluster::settle`] has something to do without an input.
    pub(crate) fn next_deadline(&self) -> Option<Timestamp> {
        let silent = self.connections.values().filter_map(Connection::next_deadline).min();
        let renewal = self.connections.values().filter_map(Connection::next_renewal).min();
        let refresh = self.refresh.next_deadline().and_then(|at| self.next_attempt(at));
        let coordinators = self.coordinators.next_deadline().and_then(|at| self.next_attempt(at));
        [silent, renewal, refresh, coordinators].into_iter().flatten().min()
    }

    /// When something that is due at `at` can go to any broker, as far as time decides; `None` while a connection is
    /// awaited, which comes as an input. The counterpart of [`Cluster::any_broker`].
    pub(crate) fn next_attempt(&self, at: Timestamp) -> Option<Timestamp> {
        let connections = self.connections.iter().filter(|(node, _)| node.lane == Lane::Data);
        let mut connections = connections.map(|(_, connection)| connection);
        let ready = connections.clone().filter(|connection| connection.is_ready());
        if let Some(free_at) = ready.map(|connection| connection.throttled_until).min() {
            return Some(at.max(free_at));
        }
        if connections.any(|connection| !connection.is_idle()) {
            return None;
        }
        let retry_at = |node: &NodeRef| self.connections.get(node).map_or(at, |known| known.retry_at);
        let first = self.candidates().iter().map(retry_at).min();
        Some(at.max(first.unwrap_or(at)))
    }

    /// When something that is due at `at` can go to `node` as far as time decides; `None` while an answer or a
    /// connection is awaited, which comes as an input.
    pub(crate) fn can_send_at(
        &self,
        node: &NodeRef,
        at: Timestamp,
        max_in_flight: usize,
    ) -> Option<Timestamp> {
        match self.connections.get(node) {
            None => Some(at),
            Some(connection) if connection.is_idle() => Some(at.max(connection.retry_at)),
            Some(connection) if connection.is_ready() && connection.in_flight.len() < max_in_flight => {
                Some(at.max(connection.throttled_until))
            }
            Some(_) => None,
        }
    }
}
