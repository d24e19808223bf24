//! The TLS settings of all listeners of a node, and those with which it connects to other nodes.

use std::collections::BTreeMap;
use std::sync::Arc;

use klamm_core::config::{Config, StoreTexts};
use klamm_core::edge::ListenerKind;
use klamm_net_client::tls::{ClientTls, ListenerTls, Peers};
use klamm_wire::Str;

use super::preflight::has_other_controllers;

/// All listeners of a node that speak TLS, by name.
pub(crate) type NodeTls = BTreeMap<Str, Arc<ListenerTls>>;

/// What a node reaches others with.
#[derive(Clone, Debug, Default)]
pub(crate) struct PeerTls {
    all: NodeTls,
    brokers: Option<Arc<ListenerTls>>,
    controllers: Option<Arc<ListenerTls>>,
    /// The listeners on which other nodes connect to this one.
    internal: BTreeMap<Str, Peers>,
}

impl PeerTls {
    /// Brokers find each other by one listener, and controllers by another one.
    pub(crate) fn new(config: &Config, tls: &NodeTls) -> Self {
        let find = |name: Option<&Str>| name.and_then(|name| tls.get(name)).cloned();
        let peers = if has_other_controllers(config) { Peers::Known } else { Peers::Possible };
        let of_brokers = config.inter_broker_listener_name().filter(|_| config.roles.broker);
        let of_controllers = config.controller_listeners.first().filter(|_| config.roles.controller).cloned();
        Self {
            internal: of_brokers.into_iter().chain(of_controllers).map(|name| (name, peers)).collect(),
            all: tls.clone(),
            brokers: find(config.inter_broker_listener_name().as_ref()),
            controllers: find(config.controller_listeners.first()),
        }
    }

    /// A listener of this name, if it speaks TLS.
    pub(crate) fn listener(&self, name: &str) -> Option<Arc<ListenerTls>> {
        self.all.get(name).cloned()
    }

    /// Validates changed stores without using them. The error is for the client that asks for the change.
    pub(crate) fn check_changes(&self, changes: &[(Str, StoreTexts)]) -> Result<(), Str> {
        for (name, stores) in changes {
            let Some(listener) = self.all.get(name) else { continue };
            let peers = self.internal.get(name).copied().unwrap_or(Peers::None);
            let checked = listener.check_change(stores, peers);
            checked.map_err(|error| format!("Cannot change the stores of listener {name}: {error}"))?;
        }
        Ok(())
    }

    /// For a listener of this kind; `None` if it speaks plainly.
    pub(crate) fn of(&self, kind: ListenerKind) -> Option<ClientTls> {
        let tls = match kind {
            ListenerKind::Broker => &self.brokers,
            ListenerKind::Controller => &self.controllers,
        };
        tls.as_ref().map(|tls| tls.connects())
    }
}
