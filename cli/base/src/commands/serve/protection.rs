//! How the broker of this process is protected, and what follows for its audit log and its services.

use std::net::SocketAddr;

use klamm_cli_common::services::Security;
use klamm_core::config::{Config, SecurityProtocol};
use klamm_wire::Str;

use super::audit::Audit;
use super::own_client::OwnClient;
use super::secure::Secure;
use crate::client_properties::ClientProperties;
use crate::connection::ClusterOptions;
use crate::exit::{Exit, Failure};
use crate::properties::Properties;

pub(super) struct Protection {
    pub(super) audit: Audit,
    pub(super) validation: super::validation::Validation,
    pub(super) secure: Option<Secure>,
    own: Option<OwnClient>,
    /// Whether the first client listener uses PLAINTEXT.
    is_open: bool,
    /// The inter-broker listener, once it is bound.
    address: Option<(Str, u16)>,
}

impl Protection {
    /// A client with the node's own identity.
    pub(super) fn client(&self, brokers: &[(Str, u16)]) -> Option<ClusterOptions> {
        let properties = ClientProperties::read(
            None,
            &self.security().map(|security| security.client).unwrap_or_default(),
        )
        .ok()?;
        ClusterOptions::of(&joined(brokers)).with(properties).ok()
    }

    pub(super) fn new(given: &Properties, node: &Config, secure: Option<Secure>) -> Result<Self, Failure> {
        let own = OwnClient::of(given, node);
        let protocol = node.broker_listeners().next().map(|listener| node.security_protocol(&listener.name));
        let audit = Audit::read(given, own.as_ref(), node.roles.broker)?;
        Ok(Self {
            audit,
            validation: super::validation::Validation::read(given),
            secure,
            own,
            is_open: protocol == Some(SecurityProtocol::Plaintext),
            address: None,
        })
    }

    /// Whether services can reach the broker.
    pub(super) fn admits_services(&self) -> bool {
        self.is_open || self.security().is_some()
    }

    /// Notes the address of each listener of a single node, whose configuration is final now.
    pub(super) fn on_bound(&mut self, listeners: &[klamm_core::config::Listener], bound: &[SocketAddr]) {
        self.address = self.own.as_ref().map(|own| {
            let listener = &listeners[own.listener];
            (
                listener.advertised_host.clone(),
                if listener.advertised_port == 0 {
                    bound[own.listener].port()
                } else {
                    listener.advertised_port
                },
            )
        });
    }

    /// Connects the audit log, and returns the brokers for the services, with the settings of each service if they are secured.
    pub(super) async fn start(
        &self,
        plain: Vec<(Str, u16)>,
        services: Vec<&'static str>,
    ) -> Result<(Vec<(Str, u16)>, Vec<Security>), Failure> {
        let own = self.address.clone().map_or_else(|| plain.clone(), |address| vec![address]);
        let brokers = joined(&own);
        self.audit.connect(&brokers)?;

        let settings = match (self.security(), self.secure.clone()) {
            (None, _) => return Ok((plain, Vec::new())),
            (Some(node), None) => vec![node; services.len()],
            (Some(node), Some(secure)) => {
                let provisioned =
                    tokio::task::spawn_blocking(move || secure.provision(&brokers, &node, &services)).await;
                provisioned
                    .map_err(|error| Failure::new(Exit::Failure, "cannot create the users", error))??
            }
        };
        Ok((own, settings))
    }

    /// With `--secure`: saves the profile, and returns the option with which commands use it.
    pub(super) fn publish(&self, services: &[(&str, String)]) -> Result<Option<String>, Failure> {
        self.secure
            .as_ref()
            .map(|secure| secure.publish(&joined(self.address.as_slice()), services))
            .transpose()
    }

    pub(super) fn security(&self) -> Option<Security> {
        self.own.as_ref().filter(|_| !self.is_open)?.security()
    }
}

fn joined(addresses: &[(Str, u16)]) -> String {
    let address =
        |(host, port): &(Str, u16)| klamm_core::edge::Address { host: host.clone(), port: *port }.to_string();
    addresses.iter().map(address).collect::<Vec<_>>().join(",")
}
