//! What the watches have shown of the resources. It decides when a pass starts, and may be stale or incomplete.

use std::collections::{BTreeMap, BTreeSet};

use crate::json::{Json as _, digest};
use crate::kubernetes::{CLUSTER_LABEL, Key, Kind, Object};
use crate::topic;

/// A namespace, a cluster and the name of a topic.
type TopicKey = (String, String, String);

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Summary {
    /// The name of the Kafka or Connect cluster that the resource is or belongs to.
    pub(crate) cluster: String,
    /// Changes with everything but the status.
    fingerprint: String,
    topic: Option<TopicKey>,
    created: String,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct View {
    resources: BTreeMap<Key, Summary>,
    /// The creation times and names of the managed resources that name each topic, and are not being deleted.
    claims: BTreeMap<TopicKey, BTreeSet<(String, String)>>,
}

impl View {
    /// Returns whether the resource is new, or has changed in more than its status.
    pub(crate) fn insert(&mut self, resource: &Object) -> bool {
        let (key, metadata) = (resource.key(), &resource["metadata"]);
        let is_cluster = matches!(key.kind, Kind::Kafka | Kind::KafkaConnect);
        let cluster = if is_cluster { resource.name() } else { resource.label(CLUSTER_LABEL) }.to_owned();
        let parts = ["uid", "generation", "labels", "annotations", "finalizers", "deletionTimestamp"];
        let parts = parts.map(|part| metadata[part].to_string());
        let topic = (key.kind == Kind::KafkaTopic)
            .then(|| (key.namespace.clone(), cluster.clone(), topic::name(resource).to_owned()));
        let (fingerprint, created) =
            (digest(&parts.each_ref().map(String::as_str)), metadata["creationTimestamp"].text());
        let previous = self.remove(key);
        if let Some(topic) =
            topic.clone().filter(|_| topic::is_managed(resource) && !resource.is_terminating())
        {
            self.claims.entry(topic).or_default().insert((created.to_owned(), key.name.clone()));
        }
        let summary = Summary { cluster, fingerprint, topic, created: created.to_owned() };
        let has_changed = previous.as_ref() != Some(&summary);
        self.resources.insert(key.clone(), summary);
        has_changed
    }

    pub(crate) fn remove(&mut self, key: &Key) -> Option<Summary> {
        let summary = self.resources.remove(key)?;
        if let Some(topic) = &summary.topic
            && let Some(claims) = self.claims.get_mut(topic)
        {
            claims.remove(&(summary.created.clone(), key.name.clone()));
            if claims.is_empty() {
                self.claims.remove(topic);
            }
        }
        Some(summary)
    }

    pub(crate) fn get(&self, key: &Key) -> Option<&Summary> {
        self.resources.get(key)
    }

    /// The resources of a kind in a namespace, or in all if that is empty.
    pub(crate) fn of_kind(&self, kind: Kind, namespace: &str) -> impl Iterator<Item = (&Key, &Summary)> {
        let is_meant =
            move |key: &Key| key.kind == kind && (namespace.is_empty() || key.namespace == namespace);
        self.resources.range(kind.named(namespace, "")..).take_while(move |(key, _)| is_meant(key))
    }

    /// Of the other resources that name the same topic: the oldest if it is older than this one, and whether there is any.
    pub(crate) fn rivals(&self, key: &Key) -> (Option<String>, bool) {
        let claims = self.resources.get(key).and_then(|it| self.claims.get(it.topic.as_ref()?));
        let mut names = claims.into_iter().flatten().map(|(_, name)| name);
        (names.clone().next().filter(|name| **name != key.name).cloned(), names.any(|name| *name != key.name))
    }
}
