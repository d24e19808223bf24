//! The configuration and the Pod of a node.

use serde_json::{Value, json};

use super::listeners::{Authentication, CONTROLLER_PORT, HTTP_PORT, Listener};
use super::node::{self, log_directory, mount_path};
use super::pool::{POOL_LABEL, Pool};
use super::services::{self, BROKER_LABEL, HOST_IP, POD_LABEL, format_address};
use super::spec::Spec;
use super::state::{IDENTITY, Member, State};
use crate::access::{OPERATOR, REPLICATION_PORT};
use crate::apply::Owner;
use crate::balancer;
use crate::certificates::ORGANIZATION;
use crate::fields::{Properties, set};
use crate::json::{Json as _, joined};
use crate::kubernetes::{Kind, Object};
use crate::pass::{Flow, Pass};
use crate::workload::{SECRETS, Workload, field_variable};

pub(super) const CONTROLLER_LISTENER: &str = "CONTROLPLANE-9090";
const REPLICATION_LISTENER: &str = "REPLICATION-9091";
const CONFIG_DIRECTORY: &str = "/etc/klamm/config";
/// Keys of a node's ConfigMap.
pub(super) const CONFIG_FILE: &str = "server.properties";
pub(super) const RACK: &str = "rack";

pub(super) struct Manifest<'a> {
    pub(super) owner: &'a Owner,
    pub(super) spec: &'a Spec,
    pub(super) id: i32,
    pub(super) member: &'a Member,
    pub(super) pool: &'a Pool,
    pub(super) name: String,
}

impl Manifest<'_> {
    /// The node's `server.properties`, without the quorum's bootstrap servers, whose change needs no restart.
    pub(super) fn properties(&self, cluster_id: &str) -> Properties {
        let mut properties = Properties::from([("klamm.console.enable".into(), "false".into())]);
        properties.extend(self.spec.config.clone());
        let roles = [("broker", self.member.is_broker), ("controller", self.member.is_controller)];
        let own = self.own_listeners().into_iter().map(|(name, port)| (name.to_owned(), port));
        let listeners = own.chain(self.listeners().map(|it| (it.id(), it.port)));
        let protocols = [CONTROLLER_LISTENER, REPLICATION_LISTENER].map(|name| format!("{name}:SSL"));
        let protocols =
            protocols.into_iter().chain(self.listeners().map(|it| format!("{}:{}", it.id(), it.protocol())));
        set(
            &mut properties,
            [
                ("cluster.id", cluster_id),
                ("node.id", &self.id.to_string()),
                ("process.roles", &joined(roles.iter().filter(|(_, has)| *has).map(|(role, _)| role))),
                ("metadata.log.dir", &log_directory(&self.member.metadata_volume, self.id)),
                ("listeners", &joined(listeners.map(|(name, port)| format!("{name}://:{port}")))),
                ("listener.security.protocol.map", &joined(protocols)),
                ("controller.listener.names", CONTROLLER_LISTENER),
                ("inter.broker.listener.name", REPLICATION_LISTENER),
                ("klamm.http.listener", &format!(":{HTTP_PORT}")),
                ("ssl.keystore.type", "PEM"),
                ("ssl.keystore.location", &format!("{SECRETS}/node.pem")),
                ("ssl.truststore.type", "PEM"),
                ("ssl.truststore.location", &format!("{SECRETS}/cluster-ca.crt")),
            ],
        );
        for (name, _) in self.own_listeners() {
            properties
                .insert(format!("listener.name.{}.ssl.client.auth", name.to_lowercase()), "required".into());
        }
        self.listeners().for_each(|listener| secure(&mut properties, listener));
        if let Some(others) = &self.spec.super_users {
            let own = [self.owner.name("kafka"), self.owner.name(balancer::COMPONENT), OPERATOR.into()];
            let own = own.map(|name| format!("CN={name},O={ORGANIZATION}"));
            let users: Vec<String> = own.iter().chain(others).map(|name| format!("User:{name}")).collect();
            let authorizer = klamm_common::security::acl::STANDARD_AUTHORIZER;
            set(&mut properties, [("authorizer.class.name", authorizer), ("super.users", &users.join(";"))]);
        }
        properties
    }

    /// The Pod, without what [`complete`] adds.
    pub(super) fn pod(&self, pass: &Pass) -> Flow<Value> {
        let (kafka, name) = (&self.owner.resource["spec"]["kafka"], &self.name);
        let config = (json!({"name": "config", "configMap": {"name": name}}), CONFIG_DIRECTORY.to_owned());
        let volumes = self.pool.volumes.iter().map(|volume| {
            let mut json = json!({"name": volume.name});
            match volume.is_persistent() {
                true => {
                    json.set("persistentVolumeClaim", json!({"claimName": format!("{}-{name}", volume.name)}))
                }
                false => json.set(
                    "emptyDir",
                    Value::from_iter(volume.spec["sizeLimit"].as_str().map(|it| ("sizeLimit", it))),
                ),
            }
            (json, mount_path(&volume.name))
        });
        let workload = Workload {
            component: "kafka",
            spec: kafka,
            resources: &self.pool.resource["spec"]["resources"],
            pod_template: self.template("pod"),
            container_template: self.template("kafkaContainer"),
            arguments: &[
                "serve",
                "--config",
                &format!("{CONFIG_DIRECTORY}/{CONFIG_FILE}"),
                "--config-from-env",
            ],
            http: ("tcp-prometheus", HTTP_PORT),
            secret: name,
            env: self.variables(pass)?,
            volumes: volumes.chain([config]).collect(),
        };
        let mut pod = workload.pod(&pass.config, self.owner);
        pod["spec"].add_all(&json!({"hostname": name, "subdomain": self.owner.name("kafka-brokers")}));
        pod["metadata"]["annotations"].set("strimzi.io/kafka-version", kafka["version"].clone());
        pod["metadata"]["labels"].add_all(&json!({
            POD_LABEL: name,
            POOL_LABEL: self.member.pool,
            BROKER_LABEL: self.member.is_broker.to_string(),
            "strimzi.io/controller-role": self.member.is_controller.to_string(),
        }));
        Ok(pod)
    }

    /// A part of the pool's template, or else of the Kafka's.
    pub(super) fn template(&self, part: &str) -> &Value {
        let own = &self.pool.resource["spec"]["template"][part];
        if own.is_null() { &self.owner.resource["spec"]["kafka"]["template"][part] } else { own }
    }

    /// The settings that only the kubelet can complete, and those that the image would override.
    fn variables(&self, pass: &Pass) -> Flow<Vec<Value>> {
        let host = node::host(self.owner, self.id, self.member);
        let own = self.own_listeners().into_iter().map(|(name, port)| format!("{name}://{host}:{port}"));
        let mut advertised: Vec<String> = own.collect();
        for listener in self.listeners() {
            let (host, port) = services::advertised(pass, self.owner, listener, self.id, self.member)?;
            let host = host.unwrap_or_else(|| format!("$({HOST_IP})"));
            advertised.push(format!("{}://{}", listener.id(), format_address(&host, port)));
        }
        let directories = joined(self.pool.volumes.iter().map(|volume| log_directory(&volume.name, self.id)));
        let mut variables = vec![
            field_variable(HOST_IP, "status.hostIP"),
            json!({"name": "KAFKA_ADVERTISED_LISTENERS", "value": advertised.join(",")}),
            json!({"name": "KAFKA_LOG_DIRS", "value": directories}),
        ];
        if self.topology_key().is_some() {
            // The container waits for this key, which the operator adds once the Pod is scheduled.
            let source = json!({"configMapKeyRef": {"name": self.name, "key": RACK}});
            variables.push(json!({"name": "KAFKA_BROKER_RACK", "valueFrom": source}));
        } else if let Some(name) = self.rack()["envVarName"].as_str() {
            variables.push(json!({"name": "KAFKA_BROKER_RACK", "value": format!("$({name})")}));
        }
        Ok(variables)
    }

    /// The label of Kubernetes nodes that names their rack.
    pub(super) fn topology_key(&self) -> Option<&str> {
        self.rack()["topologyKey"].as_str().filter(|_| self.rack()["type"] != "environment-variable")
    }

    fn rack(&self) -> &Value {
        if self.member.is_broker { &self.owner.resource["spec"]["kafka"]["rack"] } else { &Value::Null }
    }

    pub(super) fn listeners(&self) -> impl Iterator<Item = &Listener> {
        self.spec.listeners.iter().filter(|_| self.member.is_broker)
    }

    fn own_listeners(&self) -> Vec<(&'static str, u16)> {
        let controller = self.member.is_controller.then_some((CONTROLLER_LISTENER, CONTROLLER_PORT));
        controller
            .into_iter()
            .chain(self.member.is_broker.then_some((REPLICATION_LISTENER, REPLICATION_PORT)))
            .collect()
    }
}

/// The file in a node's Secret with the user's own certificate for a listener.
pub(super) fn keystore_file(listener: &Listener) -> String {
    format!("listener-{}.pem", listener.name)
}

fn secure(properties: &mut Properties, listener: &Listener) {
    let mut set = |key: &str, value: &str| {
        properties.insert(format!("listener.name.{}.{key}", listener.id().to_lowercase()), value.to_owned());
    };
    if !listener.configuration()["brokerCertChainAndKey"].is_null() {
        set("ssl.keystore.location", &format!("{SECRETS}/{}", keystore_file(listener)));
    }
    match listener.authentication {
        Authentication::None => {}
        Authentication::Certificate => {
            set("ssl.client.auth", "required");
            set("ssl.truststore.location", &format!("{SECRETS}/clients-ca.crt"));
        }
        Authentication::Scram => set("sasl.enabled.mechanisms", "SCRAM-SHA-512"),
    }
}

pub(super) fn controller_address(owner: &Owner, id: i32, member: &Member) -> String {
    format!("{}:{CONTROLLER_PORT}", node::host(owner, id, member))
}

/// The Pod to create now: with the node's identity, and the way to format its volumes if they are empty.
pub(super) fn complete(owner: &Owner, state: &State, id: i32, mut pod: Value) -> Object {
    let voter = |(id, directory): (&i32, &String)| {
        Some(format!("{id}@{}:{directory}", controller_address(owner, *id, state.nodes.get(id)?)))
    };
    let voters: Option<Vec<String>> = state.initial_controllers.iter().map(voter).collect();
    let arguments = match voters.filter(|_| state.initial_controllers.contains_key(&id)) {
        Some(voters) => format!("--initial-controllers {}", voters.join(",")),
        None => "--no-initial-controllers".into(),
    };
    if let Some(Value::Array(variables)) = pod.pointer_mut("/spec/containers/0/env") {
        variables.push(json!({"name": "STORAGE_FORMAT_ARGS", "value": arguments}));
    }
    pod["metadata"]["annotations"].set(IDENTITY, state.identity(id));
    owner.object(Kind::Pod, &node::name(owner, id, &state.nodes[&id]), pod)
}
