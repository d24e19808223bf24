//! The objects of the API server, in one namespace.
//!
//! As in Kubernetes, a read is linearizable unless it asks for `resourceVersion=0`, and a write is conditional on its version.

use std::cell::{RefCell, RefMut};
use std::collections::BTreeMap;
use std::rc::Rc;

use klamm_sim::random::Stream;
use klamm_sim_host::Time;
use serde_json::{Value, json};

pub(crate) const NAMESPACE: &str = "kafka";

/// The plural of a kind, and a name.
pub(crate) type Name = (String, String);
/// A status code and a body.
pub(crate) type Response = (u16, Value);

/// One version of an object.
#[derive(Clone, Debug)]
pub(crate) struct Change {
    pub(crate) name: Name,
    pub(crate) object: Rc<Value>,
    pub(crate) is_deleted: bool,
    /// The operator has caused it.
    pub(crate) is_requested: bool,
    pub(crate) at: Time,
}

#[derive(Clone, Debug)]
pub(crate) struct Shared(Rc<RefCell<Store>>);

impl Shared {
    pub(crate) fn new(store: Store) -> Self {
        Self(Rc::new(RefCell::new(store)))
    }

    pub(crate) fn lock(&self) -> RefMut<'_, Store> {
        self.0.borrow_mut()
    }
}

#[derive(Debug)]
pub(crate) struct Store {
    /// The time of the last tick.
    pub(crate) now: Time,
    /// The version of a change is its index plus one.
    pub(crate) log: Vec<Change>,
    /// Whether a request of an operator is being executed.
    pub(crate) is_serving: bool,
    objects: BTreeMap<Name, Rc<Value>>,
    random: Stream,
    calm_at: Time,
    /// In parts per million.
    fault_chance: u32,
}

pub(crate) fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

pub(crate) fn items(value: &Value) -> &[Value] {
    value.as_array().map_or(&[], Vec::as_slice)
}

pub(crate) fn is_terminating(object: &Value) -> bool {
    !object["metadata"]["deletionTimestamp"].is_null()
}

fn matches(object: &Value, selector: &str) -> bool {
    selector
        .split(',')
        .filter_map(|it| it.split_once('='))
        .all(|(key, value)| object["metadata"]["labels"][key] == value)
}

fn not_found(name: &Name) -> Response {
    (404, json!({"message": "not found", "details": {"name": name.1}}))
}

fn conflict() -> Response {
    (409, json!({"message": "the object has been modified"}))
}

impl Store {
    pub(crate) fn new(mut random: Stream, calm_at: Time) -> Self {
        let fault_chance = *random.pick(&[100_000, 300_000, 600_000]);
        Self {
            now: Time::default(),
            log: Vec::new(),
            is_serving: false,
            objects: BTreeMap::new(),
            random,
            calm_at,
            fault_chance,
        }
    }

    pub(crate) fn get(&self, kind: &str, name: &str) -> Option<Rc<Value>> {
        self.objects.get(&(kind.into(), name.into())).cloned()
    }

    pub(crate) fn all(&self, kind: &str) -> Vec<(String, Rc<Value>)> {
        let of_kind =
            self.objects.range((kind.into(), String::new())..).take_while(|(name, _)| name.0 == kind);
        of_kind.map(|(name, object)| (name.1.clone(), object.clone())).collect()
    }

    pub(crate) fn read(&self, name: &Name) -> Response {
        self.objects.get(name).map_or_else(|| not_found(name), |object| (200, Value::clone(object)))
    }

    /// With `may_be_stale`, it sometimes shows an earlier version of the store.
    pub(crate) fn list(&mut self, kind: &str, selector: &str, may_be_stale: bool) -> Response {
        let (mut version, mut objects) = (self.log.len(), BTreeMap::from_iter(self.all(kind)));
        if may_be_stale && self.fails(1) {
            // Often it is from before the first object, like that of an API server that has not caught up.
            (version, objects) =
                (self.random.index(2 * version + 1).saturating_sub(version), BTreeMap::new());
            for change in self.log[..version].iter().filter(|change| change.name.0 == kind) {
                objects.insert(change.name.1.clone(), change.object.clone());
                objects.retain(|name, _| !change.is_deleted || *name != change.name.1);
            }
        }
        let items: Vec<&Value> =
            objects.values().map(|it| &**it).filter(|it| matches(it, selector)).collect();
        (200, json!({"metadata": {"resourceVersion": version.to_string()}, "items": items}))
    }

    /// The lines of a watch after a version, and the version that it has then reached. It sometimes lags, or omits an event.
    pub(crate) fn events(&mut self, kind: &str, selector: &str, after: usize) -> (String, usize) {
        let mut lines = String::new();
        if after >= self.log.len() || self.fails(1) {
            return (lines, after);
        }
        let changes =
            self.log[after..].iter().filter(|it| it.name.0 == kind && matches(&it.object, selector));
        for change in changes.cloned().collect::<Vec<_>>() {
            if !self.fails(1) {
                let kind = if change.is_deleted { "DELETED" } else { "MODIFIED" };
                lines += &format!("{{\"type\":\"{kind}\",\"object\":{}}}\n", change.object);
            }
        }
        (lines, self.log.len())
    }

    pub(crate) fn create(&mut self, kind: &str, mut object: Value) -> Response {
        let name = (kind.to_owned(), text(&object["metadata"]["name"]).to_owned());
        if self.objects.contains_key(&name) {
            return conflict();
        }
        let metadata = &mut object["metadata"];
        (metadata["namespace"], metadata["generation"]) = (NAMESPACE.into(), 1.into());
        metadata["uid"] = format!("uid-{}", self.log.len()).into();
        metadata["creationTimestamp"] = format!("{:09}", self.now.as_ms()).into();
        (201, self.commit(name, object, false))
    }

    /// Replaces the status, or everything else.
    pub(crate) fn update(&mut self, name: &Name, mut object: Value, is_status: bool) -> Response {
        if self.fails(10) {
            // Another controller has written the object in the meantime.
            let count = self.log.len();
            self.edit(&name.0, &name.1, |object| object["metadata"]["managedFields"] = json!([count]));
        }
        let Some(current) = self.objects.get(name) else { return not_found(name) };
        if object["metadata"]["resourceVersion"] != current["metadata"]["resourceVersion"] {
            return conflict();
        }
        let status = if is_status { object["status"].take() } else { current["status"].clone() };
        if is_status {
            object = Value::clone(current);
        }
        object["status"] = status;
        for field in ["uid", "generation", "creationTimestamp", "deletionTimestamp"] {
            object["metadata"][field] = current["metadata"][field].clone();
        }
        (200, self.replace(name, object))
    }

    /// Changes an object unconditionally, if it exists.
    pub(crate) fn edit(&mut self, kind: &str, name: &str, edit: impl FnOnce(&mut Value)) {
        let Some(mut object) = self.get(kind, name).as_deref().cloned() else { return };
        edit(&mut object);
        self.replace(&(kind.into(), name.into()), object);
    }

    /// A Pod stays until the kubelet removes it, and any other object until it has no finalizer.
    pub(crate) fn delete(&mut self, name: &Name, preconditions: &Value) -> Response {
        let Some(mut object) = self.objects.get(name).map(|it| Value::clone(it)) else {
            return not_found(name);
        };
        if preconditions
            .as_object()
            .into_iter()
            .flatten()
            .any(|(key, value)| object["metadata"][key] != *value)
        {
            return conflict();
        }
        object["metadata"]["deletionTimestamp"] = "now".into();
        (200, self.replace(name, object))
    }

    pub(crate) fn remove_pod(&mut self, name: &str) {
        if let Some(pod) = self.get("pods", name) {
            self.commit(("pods".into(), name.into()), Value::clone(&pod), true);
        }
    }

    /// The objects that depend on a Kafka or a user that is gone.
    pub(crate) fn orphans(&self) -> Vec<Name> {
        let is_gone = |owner: &Value| {
            let kind = format!("{}s", text(&owner["kind"]).to_lowercase());
            self.get(&kind, text(&owner["name"])).is_none_or(|it| it["metadata"]["uid"] != owner["uid"])
        };
        let is_orphan = |object: &Value| {
            !is_terminating(object) && items(&object["metadata"]["ownerReferences"]).iter().any(is_gone)
        };
        self.objects.iter().filter(|(_, object)| is_orphan(object)).map(|(name, _)| name.clone()).collect()
    }

    fn replace(&mut self, name: &Name, mut object: Value) -> Value {
        let current = &self.objects[name];
        if object == **current {
            return object;
        }
        if object["spec"] != current["spec"] {
            object["metadata"]["generation"] =
                (current["metadata"]["generation"].as_u64().unwrap_or(0) + 1).into();
        }
        let is_deleted = is_terminating(&object)
            && name.0 != "pods"
            && items(&object["metadata"]["finalizers"]).is_empty();
        self.commit(name.clone(), object, is_deleted)
    }

    fn commit(&mut self, name: Name, mut object: Value, is_deleted: bool) -> Value {
        object["metadata"]["resourceVersion"] = (self.log.len() + 1).to_string().into();
        let shared = Rc::new(object.clone());
        match is_deleted {
            true => self.objects.remove(&name),
            false => self.objects.insert(name.clone(), shared.clone()),
        };
        self.log.push(Change {
            name,
            object: shared,
            is_deleted,
            is_requested: self.is_serving,
            at: self.now,
        });
        object
    }

    /// Whether a fault occurs that is `rarity` times less likely than a stale list.
    fn fails(&mut self, rarity: u32) -> bool {
        self.now < self.calm_at && self.random.chance(self.fault_chance / rarity)
    }
}
