//! What a Kafka resource and its pools ask for, validated.

use std::collections::BTreeMap;

use serde_json::Value;

use super::features;
use super::listeners::Listener;
use super::pool::{FINALIZER, Pool};
use crate::apply::Owner;
use crate::balancer;
use crate::certificates::{self, CLIENTS_CA, CLUSTER_CA, Lifetime};
use crate::fields::{self, Properties};
use crate::json::Json as _;
use crate::kubernetes::{CLUSTER_LABEL, Kind, Object};
use crate::outcome::Outcome;
use crate::pass::{Flow, Pass, attempt, fail, invalid, wait};
use crate::workload::{CONTAINER_FIELDS, POD_FIELDS};

/// The limit of Kubernetes for the name of a Service, and for a host name.
pub(super) const NAME_MAX: usize = 63;

const SUPPORTED: [(&str, &str); 21] = [
    ("spec.kafka", "version metadataVersion image config rack livenessProbe readinessProbe"),
    ("spec.kafka.listeners", "name port type tls networkPolicyPeers"),
    ("spec.kafka.listeners.authentication", "type"),
    (
        "spec.kafka.listeners.configuration",
        "brokerCertChainAndKey class externalTrafficPolicy loadBalancerSourceRanges useServiceDnsDomain",
    ),
    (
        "spec.kafka.listeners.configuration.bootstrap",
        "alternativeNames nodePort loadBalancerIP annotations labels",
    ),
    (
        "spec.kafka.listeners.configuration.brokers",
        "broker advertisedHost advertisedPort nodePort loadBalancerIP annotations labels",
    ),
    ("spec.kafka.authorization", "type superUsers"),
    ("spec.kafka.template", "persistentVolumeClaim"),
    ("spec.kafka.template.pod", POD_FIELDS),
    ("spec.kafka.template.kafkaContainer", CONTAINER_FIELDS),
    ("spec.kafka.template.podDisruptionBudget", "maxUnavailable"),
    ("spec.entityOperator", ""),
    ("spec.entityOperator.topicOperator", ""),
    ("spec.entityOperator.userOperator", ""),
    ("spec.clusterCa", certificates::FIELDS),
    ("spec.clientsCa", certificates::FIELDS),
    ("spec.cruiseControl", "image resources livenessProbe readinessProbe config"),
    ("spec.cruiseControl.autoRebalance", "mode template"),
    ("spec.cruiseControl.template", ""),
    ("spec.cruiseControl.template.pod", POD_FIELDS),
    ("spec.cruiseControl.template.cruiseControlContainer", CONTAINER_FIELDS),
];

/// The prefixes of the broker keys that the operator sets, and the exceptions.
const RESERVED: (&[&str], &[&str]) = (
    &[
        "advertised.",
        "authorizer.",
        "broker.id",
        "broker.rack",
        "cluster.id",
        "controller.listener.names",
        "controller.quorum.auto.join",
        "controller.quorum.bootstrap.servers",
        "controller.quorum.voters",
        "inter.broker.listener.name",
        "klamm.http.listener",
        "klamm.http.ssl.",
        "listener.",
        "log.dir",
        "metadata.log.dir",
        "node.id",
        "process.roles",
        "super.user",
        "zookeeper.",
    ],
    &["sasl.server.max.receive.size"],
);

#[derive(Clone, Debug)]
pub(super) struct Spec {
    pub(super) listeners: Vec<Listener>,
    pub(super) config: Properties,
    /// The additional super users; `None` without authorization.
    pub(super) super_users: Option<Vec<String>>,
    pub(super) metadata_version: Option<i16>,
    pub(super) pools: BTreeMap<String, Pool>,
    /// The configuration of the balancer, if there is one.
    pub(super) balancer: Option<Properties>,
    /// The modes of automatic rebalancing, each with the name of its template, which may be empty.
    pub(super) auto_rebalance: BTreeMap<String, String>,
}

impl Spec {
    pub(super) fn read(pass: &mut Pass, owner: &Owner) -> Flow<Self> {
        let spec = &owner.resource["spec"];
        let (kafka, cruise_control) = (&spec["kafka"], &spec["cruiseControl"]);
        fields::report(pass, fields::unsupported(spec, &SUPPORTED))?;
        for purpose in [CLUSTER_CA, CLIENTS_CA] {
            Lifetime::DEFAULT.with(&spec[purpose.field])?;
            if spec[purpose.field]["certificateExpirationPolicy"] == "replace-key" {
                fields::refuse(&[format!(
                    "spec.{}.certificateExpirationPolicy: replace-key",
                    purpose.field
                )])?;
            }
        }
        let metadata_version = match kafka["metadataVersion"].as_str() {
            Some(name) => Some(features::level(name)?),
            None => None,
        };
        let balancer = fields::user_properties(
            pass,
            &cruise_control["config"],
            "spec.cruiseControl.config",
            (&balancer::RESERVED, &[]),
        )?;
        let modes = cruise_control["autoRebalance"].items().iter();
        let spec = Self {
            listeners: Listener::read_all(pass, kafka["listeners"].items())?,
            config: fields::user_properties(pass, &kafka["config"], "spec.kafka.config", RESERVED)?,
            super_users: super_users(&kafka["authorization"])?,
            metadata_version,
            pools: read_pools(pass, owner)?,
            balancer: (!cruise_control.is_null()).then_some(balancer),
            auto_rebalance: modes
                .map(|it| (it["mode"].text().into(), it["template"]["name"].text().into()))
                .collect(),
        };
        spec.check_names(owner)?;
        spec.check_roles(owner)?;
        Ok(spec)
    }

    /// The number of brokers that the pools ask for.
    pub(super) fn brokers(&self) -> usize {
        self.pools.values().filter(|pool| pool.is_broker).map(|pool| pool.replicas).sum()
    }

    fn check_roles(&self, owner: &Owner) -> Flow {
        let has_controller = self.pools.values().any(|pool| pool.is_controller && pool.replicas > 0);
        if !has_controller || self.brokers() == 0 {
            return invalid(format!(
                "A cluster needs at least one controller and one broker, in KafkaNodePools with the label {CLUSTER_LABEL}={}.",
                owner.cluster
            ));
        }
        match self
            .pools
            .values()
            .find(|it| !it.resource.has_finalizer(FINALIZER) && !it.resource.is_terminating())
        {
            Some(pool) => wait("Creating", format!("Waiting for the finalizer of {}.", pool.resource.key())),
            None => Ok(()),
        }
    }

    fn check_names(&self, owner: &Owner) -> Flow {
        let names =
            [owner.name("kafka-bootstrap")].into_iter().chain(self.pools.keys().map(|pool| owner.name(pool)));
        let is_valid = |name: &String| {
            name.len() <= NAME_MAX && !name.contains('.') && name.starts_with(char::is_alphabetic)
        };
        match names.into_iter().find(|name| !is_valid(name)) {
            Some(name) => invalid(format!(
                "{name} is not a valid host name: it must begin with a letter, and have no dot and at most {NAME_MAX} characters."
            )),
            None => Ok(()),
        }
    }
}

fn read_pools(pass: &Pass, owner: &Owner) -> Flow<BTreeMap<String, Pool>> {
    let resources = pass.list(Kind::KafkaNodePool, &[(CLUSTER_LABEL, &owner.cluster)])?;
    let read = |resource: &Object| match attempt(Pool::read(resource))? {
        Ok(pool) => Ok((resource.name().to_owned(), pool)),
        Err(Outcome::Failed(reason, message)) => {
            fail(reason, format!("KafkaNodePool {}: {message}", resource.name()))
        }
        Err(other) => Err(other.into()),
    };
    resources.iter().map(read).collect()
}

fn super_users(authorization: &Value) -> Flow<Option<Vec<String>>> {
    match authorization["type"].as_str() {
        None => return Ok(None),
        Some("simple") => {}
        Some(other) => fields::refuse(&[format!("the authorization {other}")])?,
    }
    let names: Vec<String> =
        authorization["superUsers"].items().iter().map(|it| it.text().to_owned()).collect();
    match names.iter().find(|name| name.contains(';')) {
        Some(name) => invalid(format!("The super user {name:?} contains a semicolon.")),
        None => Ok(Some(names)),
    }
}
