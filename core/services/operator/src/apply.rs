//! The objects that belong to a resource, and the finalizers and annotations of the resource itself.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Value, json};

use crate::json::{Json as _, digest};
use crate::kubernetes::{CLUSTER_LABEL, Key, Kind, Object};
use crate::outcome::Outcome;
use crate::pass::{Flow, Pass, fail, invalid};

pub(crate) const KIND_LABEL: &str = "strimzi.io/kind";
pub(crate) const MANAGED_BY: (&str, &str) = ("app.kubernetes.io/managed-by", "klamm-operator");
const PAUSED: &str = "strimzi.io/pause-reconciliation";
/// The digest of what the operator has last written. It reveals fields that are no longer wanted.
const APPLIED: &str = "klamm/applied";

/// A resource as the owner of objects.
#[derive(Clone, Debug)]
pub(crate) struct Owner {
    pub(crate) resource: Object,
    kind: String,
    /// The value of [`CLUSTER_LABEL`].
    pub(crate) cluster: String,
}

impl Owner {
    pub(crate) fn new(resource: &Object) -> Self {
        let kind = resource.key().kind;
        let cluster = if kind == Kind::KafkaUser { resource.label(CLUSTER_LABEL) } else { resource.name() };
        Self { resource: resource.clone(), kind: kind.to_string(), cluster: cluster.to_owned() }
    }

    pub(crate) fn key(&self, kind: Kind, name: impl Into<String>) -> Key {
        kind.named(self.resource.namespace(), name)
    }

    /// `CLUSTER-SUFFIX`.
    pub(crate) fn name(&self, suffix: &str) -> String {
        format!("{}-{suffix}", self.cluster)
    }

    /// The DNS name of a Service.
    pub(crate) fn host(&self, service: &str) -> String {
        format!("{service}.{}.svc", self.resource.namespace())
    }

    /// The labels of the Pods of one component, such as `kafka`.
    pub(crate) fn selector(&self, component: &str) -> Value {
        json!({CLUSTER_LABEL: self.cluster, KIND_LABEL: self.kind, "strimzi.io/name": self.name(component)})
    }

    pub(crate) fn list(&self, pass: &Pass, kind: Kind) -> Flow<Vec<Object>> {
        pass.list(kind, &[(CLUSTER_LABEL, &self.cluster), (KIND_LABEL, &self.kind)])
    }

    /// An object that Kubernetes deletes with the resource. `json` may have labels and annotations.
    pub(crate) fn object(&self, kind: Kind, name: &str, json: Value) -> Object {
        self.object_if(true, kind, name, json)
    }

    /// The same if `is_dependent`, and otherwise an object that outlives the resource.
    pub(crate) fn object_if(&self, is_dependent: bool, kind: Kind, name: &str, mut json: Value) -> Object {
        let reference = json!({
            "apiVersion": self.resource["apiVersion"],
            "kind": self.kind,
            "name": self.resource.name(),
            "uid": self.resource.uid(),
            "controller": true,
        });
        let metadata = &mut json["metadata"];
        metadata.set("name", name);
        metadata.set("namespace", self.resource.namespace());
        metadata.set("ownerReferences", Vec::from_iter(is_dependent.then_some(reference)));
        metadata["labels"].add_all(&json!({
            CLUSTER_LABEL: self.cluster,
            KIND_LABEL: self.kind,
            MANAGED_BY.0: MANAGED_BY.1,
        }));
        Object::new(kind, json).expect("it has a name")
    }

    /// Whether the object depends on this resource, and not on an earlier one with its name.
    pub(crate) fn owns(&self, object: &Object) -> bool {
        object["metadata"]["ownerReferences"].items().iter().any(|it| it["uid"] == self.resource.uid())
    }

    /// Deletes the dependent objects of a kind that are not wanted. Never used for objects with data.
    pub(crate) fn prune(&self, pass: &Pass, kind: Kind, is_wanted: impl Fn(&str) -> bool) -> Flow {
        let listed = self.list(pass, kind)?;
        let unwanted = |it: &&Object| self.owns(it) && !it.is_terminating() && !is_wanted(it.name());
        listed.iter().filter(unwanted).try_for_each(|object| pass.delete(object))
    }
}

/// The JSON of a Secret.
pub(crate) fn secret<'a>(data: impl IntoIterator<Item = (&'a str, &'a [u8])>) -> Value {
    let data: Value = data.into_iter().map(|(key, value)| (key, STANDARD.encode(value))).collect();
    json!({"data": data})
}

/// Creates an object, or updates it if it differs. It keeps the labels and annotations of others.
pub(crate) fn ensure(pass: &mut Pass, wanted: &Object) -> Flow {
    // The API server normalises some values, so the result is not compared again.
    let stage = format!("ensure {}", wanted.key());
    let wanted = wanted.annotated(APPLIED, digest(&[&wanted.to_string()]));
    let read = pass.get(wanted.key())?;
    let version = pass.once(&stage, |_| Ok(read.as_ref().map_or("", Object::version)))?;
    match read {
        None => pass.write(wanted),
        Some(live) if version != live.version() || live.includes(&wanted) => Ok(()),
        Some(live) => {
            check_labels(&live, &wanted)?;
            pass.write(live.edited(|json| merge(json, &wanted)))
        }
    }
}

/// Refuses to overwrite an object that was made for something else.
pub(crate) fn check_labels(live: &Object, wanted: &Object) -> Flow {
    match [CLUSTER_LABEL, KIND_LABEL].into_iter().find(|label| live.label(label) != wanted.label(label)) {
        None => Ok(()),
        Some(label) => fail(
            "NameConflict",
            format!(
                "{} exists without the label {label}={}. Delete it, or rename this resource.",
                live.key(),
                wanted.label(label)
            ),
        ),
    }
}

fn merge(live: &mut Value, wanted: &Object) {
    for (key, value) in wanted.entries().filter(|(key, _)| *key != "metadata") {
        live.set(key, value.clone());
    }
    let (metadata, wanted) = (&mut live["metadata"], &wanted["metadata"]);
    metadata["labels"].add_all(&wanted["labels"]);
    metadata["annotations"].add_all(&wanted["annotations"]);
    metadata.set("ownerReferences", wanted["ownerReferences"].clone());
}

/// The value of a key in a Secret that a resource names.
pub(crate) fn secret_value(pass: &Pass, name: &str, key: &str) -> Flow<String> {
    let secret = pass.get(&Kind::Secret.named(&pass.key.namespace, name))?;
    match secret.and_then(|secret| secret.secret(key)).filter(|value| !value.is_empty()) {
        Some(value) => Ok(value),
        None => fail(
            "MissingSecret",
            format!("The Secret {name} does not exist, or has no text under the key {key}."),
        ),
    }
}

pub(crate) fn is_paused(resource: &Object) -> bool {
    resource.is_annotated(PAUSED)
}

pub(crate) fn check_paused(resource: &Object) -> Flow {
    if is_paused(resource) { Err(Outcome::Settled("ReconciliationPaused").into()) } else { Ok(()) }
}

/// The Kafka or KafkaConnect that a resource names in its label. `None` if it is gone or going.
pub(crate) fn parent(pass: &Pass, resource: &Object, kind: Kind) -> Flow<Option<Object>> {
    let found = match resource.label(CLUSTER_LABEL) {
        "" => None,
        name => pass.get(&kind.named(resource.namespace(), name))?,
    };
    Ok(found.filter(|parent| !parent.is_terminating()))
}

/// The same, for a resource that cannot do without.
pub(crate) fn required_parent(pass: &Pass, resource: &Object, kind: Kind) -> Flow<Object> {
    match (parent(pass, resource, kind)?, resource.label(CLUSTER_LABEL)) {
        (Some(parent), _) => Ok(parent),
        (None, "") => invalid(format!("The label {CLUSTER_LABEL} must name a {kind} in this namespace.")),
        (None, name) => {
            fail("ClusterNotFound", format!("The {kind} {name} does not exist in this namespace."))
        }
    }
}

pub(crate) fn add_finalizer(pass: &Pass, resource: &Object, name: &str) -> Flow {
    if resource.has_finalizer(name) {
        return Ok(());
    }
    let finalizers = [resource["metadata"]["finalizers"].items(), &[name.into()]].concat();
    pass.write(resource.edited(|json| json["metadata"].set("finalizers", finalizers)))
}

/// Runs `clean_up` for a resource that is being deleted, and then releases it.
pub(crate) fn finalize(
    pass: &mut Pass,
    resource: &Object,
    name: &str,
    clean_up: impl FnOnce(&mut Pass) -> Flow,
) -> Flow<Outcome> {
    if resource.has_finalizer(name) {
        clean_up(pass)?;
        let others = resource["metadata"]["finalizers"].items().iter().filter(|it| *it != name);
        pass.write(
            resource.edited(|json| json["metadata"].set("finalizers", Value::from_iter(others.cloned()))),
        )?;
    }
    Ok(Outcome::Gone)
}

pub(crate) fn remove_annotation(pass: &Pass, object: &Object, key: &str) -> Flow {
    if object["metadata"]["annotations"][key].is_null() {
        return Ok(());
    }
    pass.write(object.edited(|json| _ = json["metadata"]["annotations"].members().remove(key)))
}
