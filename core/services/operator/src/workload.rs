//! What the Pods of nodes, balancers and Connect workers share.

use serde_json::{Value, json};

use crate::apply::{MANAGED_BY, Owner};
use crate::config::Config;
use crate::json::{Json as _, digest};
use crate::kubernetes::{Kind, Object};

/// The fields of `template.pod` that are copied to the Pod, and its `metadata`.
pub(crate) const POD_FIELDS: &str = "metadata imagePullSecrets securityContext terminationGracePeriodSeconds affinity \
    tolerations topologySpreadConstraints priorityClassName schedulerName hostAliases dnsPolicy dnsConfig hostUsers volumes";
pub(crate) const CONTAINER_FIELDS: &str = "env securityContext volumeMounts";
/// Where a Pod has the Secret of its own name.
pub(crate) const SECRETS: &str = "/etc/klamm/secrets";
pub(crate) const REVISION: &str = "klamm/revision";
/// The user of the image.
const USER: u32 = 1000;

/// A Pod with one container of the image.
pub(crate) struct Workload<'a> {
    /// The name of the container, and the suffix of the label `strimzi.io/name`.
    pub(crate) component: &'a str,
    /// The part of the resource with `image`, `livenessProbe` and `readinessProbe`.
    pub(crate) spec: &'a Value,
    pub(crate) resources: &'a Value,
    pub(crate) pod_template: &'a Value,
    pub(crate) container_template: &'a Value,
    pub(crate) arguments: &'a [&'a str],
    /// The name and the number of the port with `/healthz`, `/readyz` and `/metrics`.
    pub(crate) http: (&'a str, u16),
    pub(crate) secret: &'a str,
    pub(crate) env: Vec<Value>,
    /// Further volumes, each with the path of its mount.
    pub(crate) volumes: Vec<(Value, String)>,
}

impl Workload<'_> {
    /// The `metadata` and the `spec` of the Pod.
    pub(crate) fn pod(mut self, config: &Config, owner: &Owner) -> Value {
        self.volumes
            .push((json!({"name": "secrets", "secret": {"secretName": self.secret}}), SECRETS.into()));
        self.volumes.push((json!({"name": "tmp", "emptyDir": {}}), "/tmp".into()));
        let mut spec = json!({
            "containers": [self.container(config)],
            "automountServiceAccountToken": false,
            // The variables of a Service named `kafka` would be read as settings.
            "enableServiceLinks": false,
            "securityContext": {
                "runAsNonRoot": true,
                "runAsUser": USER,
                "runAsGroup": USER,
                "fsGroup": USER,
                "fsGroupChangePolicy": "OnRootMismatch",
                "seccompProfile": {"type": "RuntimeDefault"},
            },
        });
        for field in POD_FIELDS.split_whitespace().filter(|field| *field != "metadata") {
            spec.set(field, self.pod_template[field].clone());
        }
        let volumes = self.volumes.into_iter().map(|(volume, _)| volume);
        spec.set(
            "volumes",
            Value::from_iter(volumes.chain(self.pod_template["volumes"].items().iter().cloned())),
        );
        let mut metadata = metadata(self.pod_template);
        metadata["labels"].add_all(&owner.selector(self.component));
        metadata["labels"].set(MANAGED_BY.0, MANAGED_BY.1);
        json!({"metadata": metadata, "spec": spec})
    }

    fn container(&self, config: &Config) -> Value {
        let probe = |path: &str, period: u32, failures: u32, field: &str| {
            let mut probe = json!({
                "httpGet": {"path": path, "port": self.http.1},
                "periodSeconds": period,
                "timeoutSeconds": 5,
                "failureThreshold": failures,
            });
            probe.add_all(&self.spec[field]);
            probe
        };
        let template = self.container_template;
        let mounts =
            self.volumes.iter().map(|(volume, path)| json!({"name": volume["name"], "mountPath": path}));
        let mut container = json!({
            "name": self.component,
            "image": self.spec["image"].as_str().unwrap_or(&config.image),
            "command": (["klamm"].iter().chain(self.arguments).collect::<Vec<_>>()),
            // The operator's variables come last, so that they apply and can refer to the user's.
            "env": ([template["env"].items(), &self.env].concat()),
            "ports": [{"name": self.http.0, "containerPort": self.http.1}],
            "volumeMounts": (mounts.chain(template["volumeMounts"].items().iter().cloned()).collect::<Value>()),
            "livenessProbe": probe("/healthz", 10, 6, "livenessProbe"),
            "readinessProbe": probe("/readyz", 2, 3, "readinessProbe"),
            "terminationMessagePolicy": "FallbackToLogsOnError",
            "securityContext": {
                "allowPrivilegeEscalation": false,
                "readOnlyRootFilesystem": true,
                "capabilities": {"drop": ["ALL"]},
            },
        });
        container.set("imagePullPolicy", config.image_pull_policy.clone());
        container.set("resources", self.resources.clone());
        container.set("securityContext", template["securityContext"].clone());
        container
    }
}

/// The labels and annotations of a template.
pub(crate) fn metadata(template: &Value) -> Value {
    let mut metadata = json!({});
    metadata.set("labels", template["metadata"]["labels"].clone());
    metadata.set("annotations", template["metadata"]["annotations"].clone());
    metadata
}

/// A Deployment whose Pods are replaced when the data of their Secret changes.
pub(crate) fn deployment(
    owner: &Owner,
    component: &str,
    replicas: u32,
    mut pod: Value,
    secret: &Value,
) -> Object {
    pod["metadata"]["annotations"].set(REVISION, digest(&[&secret["data"].to_string()]));
    let spec = json!({"replicas": replicas, "selector": {"matchLabels": owner.selector(component)}, "template": pod});
    owner.object(Kind::Deployment, &owner.name(component), json!({"spec": spec}))
}

/// Whether all Pods of a Deployment are current and ready.
pub(crate) fn is_rolled_out(deployment: &Object) -> bool {
    let (status, wanted) = (&deployment["status"], deployment["spec"]["replicas"].as_u64());
    let counts =
        ["replicas", "updatedReplicas", "readyReplicas"].map(|field| status[field].as_u64().or(Some(0)));
    status["observedGeneration"] == deployment["metadata"]["generation"] && counts == [wanted; 3]
}

/// The JSON of a Service with named ports.
pub(crate) fn service(selector: Value, ports: impl IntoIterator<Item = (String, u16)>) -> Value {
    let ports: Value = ports.into_iter().map(|(name, port)| json!({"name": name, "port": port})).collect();
    json!({"spec": {"type": "ClusterIP", "selector": selector, "ports": ports}})
}

/// A NetworkPolicy for the Pods of a component. Each rule is a port, and the peers that may use it; none means all.
pub(crate) fn network_policy(owner: &Owner, component: &str, name: &str, rules: Vec<(u16, Value)>) -> Object {
    let rule = |(port, peers): (u16, Value)| {
        let mut rule = json!({"ports": [{"port": port}]});
        rule.set("from", peers);
        rule
    };
    let spec = json!({
        "podSelector": {"matchLabels": owner.selector(component)},
        "policyTypes": ["Ingress"],
        "ingress": (rules.into_iter().map(rule).collect::<Value>()),
    });
    owner.object(Kind::NetworkPolicy, name, json!({"spec": spec}))
}

/// A variable with the value of a field of the Pod.
pub(crate) fn field_variable(name: &str, field: &str) -> Value {
    json!({"name": name, "valueFrom": {"fieldRef": {"fieldPath": field}}})
}
