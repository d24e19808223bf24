//! The Kafka clients of one task, and the clusters that they reach.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::convert::Infallible;
use std::sync::Arc;

use klamm_client::{ClientEffect, ClientInput, ClusterConfig};
use klamm_net_client::Platform;
use klamm_net_client::bearer::Bearer;
use klamm_net_client::client::connections::Connections;
use klamm_net_client::config::{ClientProperties, SettingsError};
use klamm_net_client::said::Said;
use klamm_net_client::tickets::Tickets;
use klamm_net_client::tls::{ClientTls, OverTls};
use klamm_service::{
    ClientId, ClientSpec, ClusterError, ClusterId, ClusterProperties, Identity, Secret, Str, isolate,
};
use tokio::sync::{mpsc, oneshot};

use crate::definitions;
use crate::task::{Inbox, Mail, Shared};

/// A Kafka cluster, with the service's own credentials for it.
#[derive(Clone, Debug)]
pub struct Cluster {
    pub(crate) config: ClusterConfig,
    /// For the clusters that are defined on top of this one.
    pub(crate) properties: ClientProperties,
    tls: Option<ClientTls>,
    tickets: Option<Tickets>,
    bearer: Option<Arc<Bearer>>,
}

impl Cluster {
    /// A cluster without TLS and SASL, at these hosts and ports.
    pub fn plaintext(bootstrap: Vec<(Str, u16)>) -> Self {
        let config = ClusterConfig { bootstrap, ..ClusterConfig::default() };
        Self { config, properties: ClientProperties::default(), tls: None, tickets: None, bearer: None }
    }

    /// A cluster with the security settings and timeouts in `properties`. With OAUTHBEARER this waits for the first token.
    ///
    /// # Errors
    /// A property is invalid, or a store or token that it names is not available.
    pub fn with_properties(
        bootstrap: Vec<(Str, u16)>,
        properties: &ClientProperties,
    ) -> Result<Self, SettingsError> {
        Self::configured(Self::plaintext(bootstrap).config, properties)
    }

    pub(crate) fn connector(
        &self,
        platform: &klamm_net_client::TokioPlatform,
    ) -> klamm_net_client::Connector {
        klamm_net_client::Connector::from_parts(
            platform.clone(),
            self.tls.clone(),
            self.tickets.clone(),
            self.bearer.clone(),
        )
    }

    pub(crate) fn configured(
        mut config: ClusterConfig,
        properties: &ClientProperties,
    ) -> Result<Self, SettingsError> {
        properties.cluster(&mut config)?;
        Ok(Self {
            config,
            properties: properties.clone(),
            tls: properties.tls()?,
            tickets: properties.tickets()?,
            bearer: properties.bearer()?,
        })
    }
}

/// A cluster of the host, or one that the task has defined.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum ClusterKey {
    Named(Str),
    Defined(ClusterId),
}

/// A cluster as one task uses it.
struct Entry {
    cluster: Cluster,
    /// The service's newest token.
    token: Option<Secret>,
    /// No new client may be opened, and the entry ends with its last client.
    is_released: bool,
    /// Dropping it ends the renewal of tokens.
    _renewal: Option<oneshot::Sender<Infallible>>,
}

struct Open {
    cluster: ClusterKey,
    /// Whether the client has the service's identity.
    is_own: bool,
}

pub(crate) struct Clients {
    shared: Arc<Shared>,
    inbox: Inbox,
    clusters: BTreeMap<ClusterKey, Entry>,
    /// The definitions whose answers the service awaits.
    defining: BTreeSet<ClusterId>,
    open: BTreeMap<ClientId, Open>,
    connections: Connections<ClientId>,
    /// Clients that have not seen the newest token.
    outdated: VecDeque<ClientId>,
    logged: Said,
}

impl Clients {
    /// Also starts the renewal of tokens.
    pub(crate) fn new(shared: Arc<Shared>, inbox: Inbox) -> Self {
        let named = shared.clusters.clone();
        let mut clients = Self {
            shared,
            inbox,
            clusters: BTreeMap::new(),
            defining: BTreeSet::new(),
            open: BTreeMap::new(),
            connections: Connections::default(),
            outdated: VecDeque::new(),
            logged: Said::default(),
        };
        for (name, cluster) in named.iter() {
            clients.add(ClusterKey::Named(name.clone()), cluster.clone());
        }
        clients
    }

    /// Reads the properties on a blocking thread. `Mail::Defined` has the result.
    pub(crate) fn define(&mut self, id: ClusterId, properties: ClusterProperties) {
        self.defining.insert(id);
        let (shared, inbox) = (self.shared.clone(), self.inbox.clone());
        self.shared.runtime.spawn_blocking(move || {
            let define = || definitions::define(&properties, &shared.clusters, &shared.allowed).map(Box::new);
            let result = isolate(define).unwrap_or_else(|panic| {
                shared.note_panic("the definition of a cluster", &panic);
                Err(ClusterError::Invalid(panic.to_string().into()))
            });
            inbox.send(Mail::Defined(id, result));
        });
    }

    /// The answer for the service, unless it has released the definition.
    pub(crate) fn on_defined(
        &mut self,
        id: ClusterId,
        result: Result<Box<Cluster>, ClusterError>,
    ) -> Option<Result<Box<ClusterConfig>, ClusterError>> {
        self.defining.remove(&id).then(|| {
            let cluster = result?;
            let config = Box::new(cluster.config.clone());
            self.add(ClusterKey::Defined(id), *cluster);
            Ok(config)
        })
    }

    pub(crate) fn release(&mut self, id: ClusterId) {
        self.defining.remove(&id);
        let key = ClusterKey::Defined(id);
        if let Some(entry) = self.clusters.get_mut(&key) {
            entry.is_released = true;
            self.maybe_forget(&key);
        }
    }

    pub(crate) fn open(&mut self, id: ClientId, spec: ClientSpec) -> Result<(), &'static str> {
        let cluster = spec.definition.map_or(ClusterKey::Named(spec.cluster), ClusterKey::Defined);
        if self.clusters.get(&cluster).is_none_or(|entry| entry.is_released) {
            return Err("it opened a client of a cluster that is not configured");
        }
        self.open.insert(id, Open { cluster, is_own: spec.identity == Identity::Service });
        self.outdated.push_back(id);
        Ok(())
    }

    pub(crate) fn close(&mut self, id: ClientId) {
        self.connections.disconnect_all(id);
        if let Some(open) = self.open.remove(&id) {
            self.maybe_forget(&open.cluster);
        }
    }

    pub(crate) fn perform(
        &mut self,
        id: ClientId,
        effect: ClientEffect<Infallible>,
    ) -> Result<(), &'static str> {
        let open = self.open.get(&id).ok_or("it used a Kafka client that is not open")?;
        let is_own = open.is_own;
        match effect {
            ClientEffect::Connect(node) => {
                let cluster = &self.clusters[&open.cluster].cluster;
                let tickets = cluster.tickets.clone().filter(|_| is_own);
                let platform =
                    OverTls::new(self.shared.platform.clone(), cluster.tls.clone()).with_tickets(tickets);
                self.connections.connect(&platform, id, node);
            }
            ClientEffect::Send(node, request) => self.connections.send(id, &node, &request),
            ClientEffect::Disconnect(node) => self.connections.disconnect(id, &node),
            ClientEffect::Refused(node, reason) if is_own => self.warn(&node, &reason),
            ClientEffect::Refused(broker, reason) => {
                tracing::debug!(%broker, %reason, "the broker rejected a caller's credentials");
            }
        }
        Ok(())
    }

    pub(crate) fn on_token(&mut self, cluster: &ClusterKey, token: Secret) {
        if let Some(entry) = self.clusters.get_mut(cluster) {
            entry.token = Some(token);
            self.outdated
                .extend(self.open.iter().filter(|(_, open)| open.cluster == *cluster).map(|(id, _)| id));
        }
    }

    /// The next token that a client with the service's identity has to learn.
    pub(crate) fn next_token(&mut self) -> Option<(ClientId, Secret)> {
        std::iter::from_fn(|| self.outdated.pop_front()).find_map(|id| {
            let open = self.open.get(&id).filter(|open| open.is_own)?;
            Some((id, self.clusters[&open.cluster].token.clone()?))
        })
    }

    /// The next input from a connection. Cancellation-safe.
    pub(crate) async fn next(&mut self) -> (ClientId, ClientInput<Infallible>) {
        let (id, input, failure) = self.connections.next().await;
        if let (ClientInput::Disconnected(node), Some(reason)) = (&input, failure) {
            self.warn(node, &reason);
        }
        (id, input)
    }

    /// Closes all connections, and waits until the requests on them are written.
    pub(crate) async fn shut_down(self) {
        self.connections.shut_down().await;
    }

    fn add(&mut self, key: ClusterKey, cluster: Cluster) {
        let renew = |bearer| renew_tokens(&self.shared.platform, bearer, key.clone(), self.inbox.clone());
        let _renewal = cluster.bearer.clone().map(renew);
        self.clusters.insert(key, Entry { cluster, token: None, is_released: false, _renewal });
    }

    fn maybe_forget(&mut self, key: &ClusterKey) {
        if self.clusters[key].is_released && self.open.values().all(|open| open.cluster != *key) {
            self.clusters.remove(key);
        }
    }

    fn warn(&self, broker: &dyn std::fmt::Display, reason: &dyn std::fmt::Display) {
        if self.logged.is_news(self.shared.platform.now().monotonic, format!("{broker} {reason}")) {
            tracing::warn!(%broker, %reason, "cannot use the connection to a broker; retrying");
        }
    }
}

/// Sends each new token to the task, until the result is dropped.
fn renew_tokens<P: Platform>(
    platform: &P,
    bearer: Arc<Bearer>,
    cluster: ClusterKey,
    inbox: Inbox,
) -> oneshot::Sender<Infallible> {
    let ((sender, mut tokens), own) = (mpsc::channel(1), platform.clone());
    let (renewal, mut ended) = oneshot::channel();
    platform.spawn(async move { bearer.renew(own, sender).await });
    platform.spawn(async move {
        loop {
            tokio::select! {
                Some(token) = tokens.recv() => inbox.send(Mail::Token(cluster.clone(), token)),
                _ = &mut ended => return,
            };
        }
    });
    renewal
}
