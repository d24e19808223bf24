//! Whether any broker responds to a client, and why not.

use std::collections::{BTreeMap, BTreeSet};

use klamm_client::NodeRef;
use klamm_common::security::sasl::LoginError;
use klamm_common::time::Timestamp;
use klamm_wire::ApiKey;

use crate::client::Peers;
use crate::error::{Error, ErrorKind, Result};

/// The number of addresses that an error message lists.
const ADDRESSES_SHOWN: usize = 5;

#[derive(Default)]
pub(crate) struct Health {
    pub(crate) peers: Option<Peers>,
    /// Open connections that have served a request after their handshake.
    serving: BTreeSet<NodeRef>,
    /// Whether any connection has ever done so.
    has_served: bool,
    refusal: Option<Error>,
    /// When [`Health::check`] first saw the current outage, or last reported it.
    noticed_at: Option<Timestamp>,
}

impl Health {
    pub(crate) fn on_response(&mut self, node: &NodeRef, api: ApiKey) {
        let is_handshake =
            matches!(api, ApiKey::ApiVersions | ApiKey::SaslHandshake | ApiKey::SaslAuthenticate);
        if !is_handshake && !self.serving.contains(node) {
            self.serving.insert(node.clone());
            self.has_served = true;
            (self.refusal, self.noticed_at) = (None, None);
        }
    }

    pub(crate) fn on_closed(&mut self, node: &NodeRef) {
        self.serving.remove(node);
    }

    /// Returns the error unless another broker serves the client: new credentials reach the brokers one by one.
    pub(crate) fn on_refused(&mut self, node: &NodeRef, why: &LoginError) -> Option<Error> {
        let error = Error::new(ErrorKind::Authentication, format!("cannot authenticate to {node}: {why}"));
        self.refusal = Some(error.clone());
        self.serving.iter().all(|other| other == node).then_some(error)
    }

    pub(crate) fn has_served(&self) -> bool {
        self.has_served
    }

    /// Fails once for each `timeout_ms` in which no broker serves the client.
    pub(crate) fn check(&mut self, now: Timestamp, timeout_ms: u32) -> Result<()> {
        if !self.serving.is_empty() || now < self.noticed_at.get_or_insert(now).after_ms(timeout_ms.into()) {
            return Ok(());
        }
        self.noticed_at = None;
        self.outage().map_or(Ok(()), Err)
    }

    /// Why no broker serves the client; `None` if one does.
    pub(crate) fn outage(&self) -> Option<Error> {
        if !self.serving.is_empty() {
            return None;
        }
        if let Some(refusal) = &self.refusal {
            return Some(refusal.clone());
        }
        let peers = self.peers.as_ref().and_then(Peers::all).unwrap_or_default();
        let reasons: BTreeMap<String, String> = peers
            .into_iter()
            .map(|peer| (peer.node.to_string(), peer.failure.unwrap_or_else(|| "it does not respond".into())))
            .collect();
        let reasons: Vec<String> =
            reasons.iter().take(ADDRESSES_SHOWN).map(|(address, why)| format!("{address}: {why}")).collect();
        let message = format!(
            "no broker is reachable ({}); check bootstrap.servers and security.protocol",
            reasons.join("; ")
        );
        Some(Error::new(ErrorKind::Unreachable, message))
    }
}
