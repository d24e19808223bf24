//! The listeners for clients.

use std::collections::BTreeSet;

use serde_json::Value;

use crate::access::REPLICATION_PORT;
use crate::fields;
use crate::json::Json as _;
use crate::pass::{Flow, Pass, invalid};

pub(super) const CONTROLLER_PORT: u16 = 9090;
pub(super) const HTTP_PORT: u16 = 9404;

#[derive(Clone, Debug)]
pub(super) struct Listener {
    pub(super) name: String,
    pub(super) port: u16,
    /// The type of its Services. `None` for an internal listener, which has none of its own.
    pub(super) service_type: Option<&'static str>,
    pub(super) is_tls: bool,
    pub(super) authentication: Authentication,
    pub(super) spec: Value,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Authentication {
    None,
    Certificate,
    Scram,
}

impl Listener {
    /// The listeners of a supported type.
    pub(super) fn read_all(pass: &mut Pass, specs: &[Value]) -> Flow<Vec<Self>> {
        let (mut names, mut ports) = (BTreeSet::new(), BTreeSet::new());
        let mut listeners = Vec::new();
        for spec in specs {
            let name = spec["name"].text();
            let is_free = |port: &u16| *port > REPLICATION_PORT && *port != HTTP_PORT;
            let Some(port) = spec["port"].integer().filter(is_free) else {
                return invalid(format!(
                    "The port of the listener {name} must be from 9092 to 65535, and not {HTTP_PORT}."
                ));
            };
            if !names.insert(name) || !ports.insert(port) {
                return invalid(format!("The listener {name} has the name or the port of another one."));
            }
            listeners.extend(Self::read(pass, spec, port)?);
        }
        Ok(listeners)
    }

    fn read(pass: &mut Pass, spec: &Value, port: u16) -> Flow<Option<Self>> {
        let (name, is_tls) = (spec["name"].text(), spec["tls"] == true);
        let authentication = match spec["authentication"]["type"].as_str() {
            None => Authentication::None,
            Some("scram-sha-512") => Authentication::Scram,
            Some("tls") if is_tls => Authentication::Certificate,
            Some("tls") => {
                return invalid(format!("The listener {name} needs tls: true for the authentication tls."));
            }
            Some(other) => {
                return fields::refuse(&[format!("the authentication {other} of the listener {name}")])
                    .map(|()| None);
            }
        };
        if !is_tls && !spec["configuration"]["brokerCertChainAndKey"].is_null() {
            return invalid(format!("The listener {name} needs tls: true for brokerCertChainAndKey."));
        }
        let service_type = match spec["type"].text() {
            "internal" => None,
            "cluster-ip" => Some("ClusterIP"),
            "nodeport" => Some("NodePort"),
            "loadbalancer" => Some("LoadBalancer"),
            other => {
                pass.warn(
                    "UnsupportedField",
                    format!("The listener {name} is left out: the type {other} is not supported."),
                );
                return Ok(None);
            }
        };
        if service_type != Some("LoadBalancer")
            && !spec["configuration"]["loadBalancerSourceRanges"].is_null()
        {
            return invalid(format!(
                "The listener {name} needs the type loadbalancer for loadBalancerSourceRanges."
            ));
        }
        let hosts =
            spec["configuration"]["brokers"].items().iter().filter_map(|it| it["advertisedHost"].as_str());
        let is_host = |host: &str| host.chars().all(|it| it.is_ascii_alphanumeric() || ".-:".contains(it));
        if let Some(host) = hosts.into_iter().find(|host| host.is_empty() || !is_host(host)) {
            return invalid(format!("The listener {name} has the invalid advertisedHost {host:?}."));
        }
        Ok(Some(Self { name: name.into(), port, service_type, is_tls, authentication, spec: spec.clone() }))
    }

    /// Its name in the brokers' configuration.
    pub(super) fn id(&self) -> String {
        format!("{}-{}", self.name.to_uppercase(), self.port)
    }

    pub(super) fn protocol(&self) -> &'static str {
        match (self.authentication == Authentication::Scram, self.is_tls) {
            (false, false) => "PLAINTEXT",
            (false, true) => "SSL",
            (true, false) => "SASL_PLAINTEXT",
            (true, true) => "SASL_SSL",
        }
    }

    /// The name of its port in a Service, as Strimzi chooses it.
    pub(super) fn port_name(&self) -> String {
        match (self.name.as_str(), self.port, self.service_type) {
            ("plain", 9092, None) => "tcp-clients".into(),
            ("tls", 9093, None) => "tcp-clientstls".into(),
            (name, ..) => format!("tcp-{name}"),
        }
    }

    pub(super) fn configuration(&self) -> &Value {
        &self.spec["configuration"]
    }

    /// The overrides for one broker.
    pub(super) fn broker(&self, id: i32) -> &Value {
        self.configuration()["brokers"].items().iter().find(|it| it["broker"] == id).unwrap_or(&Value::Null)
    }
}
