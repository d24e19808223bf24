//! Kinds, names and objects.

use std::fmt;
use std::ops::Deref;
use std::sync::Arc;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde_json::Value;

use crate::json::Json as _;

/// The label that ties a resource to its Kafka or Connect cluster.
pub(crate) const CLUSTER_LABEL: &str = "strimzi.io/cluster";

/// The kinds that the operator uses, under their names in Kubernetes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Kind {
    Kafka,
    KafkaNodePool,
    KafkaTopic,
    KafkaUser,
    KafkaConnect,
    KafkaConnector,
    KafkaRebalance,
    Pod,
    Service,
    Secret,
    ConfigMap,
    PersistentVolumeClaim,
    Node,
    Deployment,
    PodDisruptionBudget,
    NetworkPolicy,
    Lease,
}

impl Kind {
    /// Strimzi's kinds, which the operator reconciles.
    pub(crate) const RESOURCES: [Self; 7] = [
        Self::Kafka,
        Self::KafkaNodePool,
        Self::KafkaTopic,
        Self::KafkaUser,
        Self::KafkaConnect,
        Self::KafkaConnector,
        Self::KafkaRebalance,
    ];

    pub(crate) fn api_version(self) -> &'static str {
        match self {
            _ if Self::RESOURCES.contains(&self) => "kafka.strimzi.io/v1",
            Self::Deployment => "apps/v1",
            Self::PodDisruptionBudget => "policy/v1",
            Self::NetworkPolicy => "networking.k8s.io/v1",
            Self::Lease => "coordination.k8s.io/v1",
            _ => "v1",
        }
    }

    pub(crate) fn plural(self) -> String {
        match self {
            Self::NetworkPolicy => "networkpolicies".into(),
            _ => format!("{self}s").to_lowercase(),
        }
    }

    pub(crate) fn named(self, namespace: &str, name: impl Into<String>) -> Key {
        Key { kind: self, namespace: namespace.to_owned(), name: name.into() }
    }
}

impl fmt::Display for Kind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(self, f)
    }
}

/// The name of an object. The namespace of a Node is empty.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Key {
    pub(crate) kind: Kind,
    pub(crate) namespace: String,
    pub(crate) name: String,
}

impl fmt::Display for Key {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}/{}", self.kind, self.namespace, self.name)
    }
}

/// An object with its name. Its JSON and the `metadata` in it are JSON objects.
#[derive(Clone)]
pub(crate) struct Object(Arc<(Key, Value)>);

impl Object {
    /// `None` if the JSON has no name. The items of a list lack their kind, which this adds.
    pub(crate) fn new(kind: Kind, mut json: Value) -> Option<Self> {
        let key = kind.named(json["metadata"]["namespace"].text(), json["metadata"]["name"].as_str()?);
        json.set("apiVersion", kind.api_version());
        json.set("kind", kind.to_string());
        Some(Self(Arc::new((key, json))))
    }

    pub(crate) fn key(&self) -> &Key {
        &self.0.0
    }

    pub(crate) fn name(&self) -> &str {
        &self.key().name
    }

    pub(crate) fn namespace(&self) -> &str {
        &self.key().namespace
    }

    pub(crate) fn uid(&self) -> &str {
        self["metadata"]["uid"].text()
    }

    pub(crate) fn version(&self) -> &str {
        self["metadata"]["resourceVersion"].text()
    }

    pub(crate) fn label(&self, key: &str) -> &str {
        self["metadata"]["labels"][key].text()
    }

    pub(crate) fn annotation(&self, key: &str) -> &str {
        self["metadata"]["annotations"][key].text()
    }

    pub(crate) fn is_annotated(&self, key: &str) -> bool {
        self.annotation(key).eq_ignore_ascii_case("true")
    }

    pub(crate) fn is_terminating(&self) -> bool {
        !self["metadata"]["deletionTimestamp"].is_null()
    }

    pub(crate) fn has_finalizer(&self, name: &str) -> bool {
        self["metadata"]["finalizers"].items().iter().any(|it| it == name)
    }

    /// Whether the condition of this type is true.
    pub(crate) fn is(&self, condition: &str) -> bool {
        self["status"]["conditions"]
            .items()
            .iter()
            .any(|it| it["type"] == condition && it["status"] == "True")
    }

    /// A value of a Secret. `None` if it is missing, or is not text.
    pub(crate) fn secret(&self, key: &str) -> Option<String> {
        String::from_utf8(self.secret_bytes(key)?).ok()
    }

    pub(crate) fn secret_bytes(&self, key: &str) -> Option<Vec<u8>> {
        STANDARD.decode(self["data"][key].as_str()?).ok()
    }

    /// A copy with changes, which keep the name.
    pub(crate) fn edited(&self, edit: impl FnOnce(&mut Value)) -> Self {
        let mut copy = (*self.0).clone();
        edit(&mut copy.1);
        Self(Arc::new(copy))
    }

    /// A copy with this annotation.
    pub(crate) fn annotated(&self, key: &str, value: impl Into<Value>) -> Self {
        self.edited(|json| json["metadata"]["annotations"].set(key, value))
    }
}

impl Deref for Object {
    type Target = Value;

    fn deref(&self) -> &Value {
        &self.0.1
    }
}

/// Shows only the name, because the object may be a Secret.
impl fmt::Debug for Object {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.key())
    }
}
