//! The Kafka clients of one task, and the clusters that they reach.

use std::collections::{BTreeMap, VecDeque};
use std::convert::Infallible;
use std::sync::Arc;

use klamm_client::{ClientEffect, ClientInput, ClusterConfig};
use klamm_net_client::bearer::Bearer;
use klamm_net_client::client::connections::Connections;
use klamm_net_client::config::{ClientProperties, SettingsError};
use klamm_net_client::said::Said;
use klamm_net_client::tickets::Tickets;
use klamm_net_client::tls::{ClientTls, OverTls};
use klamm_net_client::{Platform, TokioPlatform};
use klamm_service::{ClientId, ClientSpec, Identity, Secret, Str};
use tokio::sync::mpsc;

use crate::task::{Inbox, Mail};

/// A Kafka cluster, with the service's own credentials for it.
#[derive(Clone, Debug)]
pub struct Cluster {
    pub(crate) config: ClusterConfig,
    tls: Option<ClientTls>,
    tickets: Option<Tickets>,
    bearer: Option<Arc<Bearer>>,
}

impl Cluster {
    /// A cluster without TLS and SASL, at these hosts and ports.
    pub fn plaintext(bootstrap: Vec<(Str, u16)>) -> Self {
        let config = ClusterConfig { bootstrap, ..ClusterConfig::default() };
        Self { config, tls: None, tickets: None, bearer: None }
    }

    /// A cluster with the security settings and timeouts in `properties`. With OAUTHBEARER this waits for the first token.
    ///
    /// # Errors
    /// A property is invalid, or a store or token that it names is not available.
    pub fn with_properties(
        bootstrap: Vec<(Str, u16)>,
        properties: &ClientProperties,
    ) -> Result<Self, SettingsError> {
        let Self { mut config, .. } = Self::plaintext(bootstrap);
        properties.cluster(&mut config)?;
        Ok(Self {
            config,
            tls: properties.tls()?,
            tickets: properties.tickets()?,
            bearer: properties.bearer()?,
        })
    }
}

pub(crate) struct Clients {
    platform: TokioPlatform,
    clusters: Arc<BTreeMap<Str, Cluster>>,
    open: BTreeMap<ClientId, ClientSpec>,
    connections: Connections<ClientId>,
    /// The service's newest token for each cluster.
    tokens: BTreeMap<Str, Secret>,
    /// Clients that have not seen the newest token.
    outdated: VecDeque<ClientId>,
    logged: Said,
}

impl Clients {
    /// Also starts the renewal of tokens, which ends with the inbox.
    pub(crate) fn new(
        platform: &TokioPlatform,
        clusters: Arc<BTreeMap<Str, Cluster>>,
        inbox: &Inbox,
    ) -> Self {
        for (name, cluster) in clusters.iter() {
            if let Some(bearer) = cluster.bearer.clone() {
                renew_tokens(platform, bearer, name.clone(), inbox.clone());
            }
        }
        Self {
            platform: platform.clone(),
            clusters,
            open: BTreeMap::new(),
            connections: Connections::default(),
            tokens: BTreeMap::new(),
            outdated: VecDeque::new(),
            logged: Said::default(),
        }
    }

    pub(crate) fn open(&mut self, id: ClientId, spec: ClientSpec) -> Result<(), &'static str> {
        if !self.clusters.contains_key(&spec.cluster) {
            return Err("it opened a client of a cluster that is not configured");
        }
        self.open.insert(id, spec);
        self.outdated.push_back(id);
        Ok(())
    }

    pub(crate) fn close(&mut self, id: ClientId) {
        self.open.remove(&id);
        self.connections.disconnect_all(id);
    }

    pub(crate) fn perform(
        &mut self,
        id: ClientId,
        effect: ClientEffect<Infallible>,
    ) -> Result<(), &'static str> {
        let spec = self.open.get(&id).ok_or("it used a Kafka client that is not open")?;
        let is_own = spec.identity == Identity::Service;
        match effect {
            ClientEffect::Connect(node) => {
                let cluster = &self.clusters[&spec.cluster];
                let tickets = cluster.tickets.clone().filter(|_| is_own);
                let platform = OverTls::new(self.platform.clone(), cluster.tls.clone()).with_tickets(tickets);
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

    pub(crate) fn on_token(&mut self, cluster: Str, token: Secret) {
        self.tokens.insert(cluster, token);
        self.outdated = self.open.keys().copied().collect();
    }

    /// The next token that a client with the service's identity has to learn.
    pub(crate) fn next_token(&mut self) -> Option<(ClientId, Secret)> {
        std::iter::from_fn(|| self.outdated.pop_front()).find_map(|id| {
            let spec = self.open.get(&id).filter(|spec| spec.identity == Identity::Service)?;
            Some((id, self.tokens.get(&spec.cluster)?.clone()))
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

    fn warn(&self, broker: &dyn std::fmt::Display, reason: &dyn std::fmt::Display) {
        if self.logged.is_news(self.platform.now().monotonic, format!("{broker} {reason}")) {
            tracing::warn!(%broker, %reason, "cannot use the connection to a broker; retrying");
        }
    }
}

fn renew_tokens<P: Platform>(platform: &P, bearer: Arc<Bearer>, cluster: Str, inbox: Inbox) {
    let ((sender, mut tokens), own) = (mpsc::channel(1), platform.clone());
    platform.spawn(async move { bearer.renew(own, sender).await });
    platform.spawn(async move {
        loop {
            tokio::select! {
                Some(token) = tokens.recv() => inbox.send(Mail::Token(cluster.clone(), token)),
                () = inbox.closed() => return,
            };
        }
    });
}
