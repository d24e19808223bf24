//! The ACLs of one resource, and the brokers with their settings.

use std::collections::BTreeSet;

use klamm_service::Rng;
use klamm_service::http::Method;
use serde_json::{Value, json};

use super::Layout;
use super::setting::Setting;
use crate::lifecycle::Meanwhile::Anything;
use crate::lifecycle::pattern::{any, listing, unordered};
use crate::lifecycle::{Object, Step, pick};

/// The fields in which the ACLs differ, each with its two values.
const FIELDS: [(&str, [&str; 2]); 5] = [
    ("resource_type", ["TOPIC", "GROUP"]),
    ("pattern_type", ["LITERAL", "PREFIXED"]),
    ("operation", ["READ", "DESCRIBE"]),
    ("permission", ["ALLOW", "DENY"]),
    ("principal", ["User:a", "User:b"]),
];

/// The values of [`FIELDS`].
type Acl = [&'static str; FIELDS.len()];

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Acls {
    layout: Layout,
    all: BTreeSet<Acl>,
}

impl Acls {
    pub(super) fn new(layout: Layout) -> Self {
        Self { layout, all: BTreeSet::new() }
    }
}

fn acl_json(name: &str, acl: &Acl) -> Value {
    FIELDS
        .iter()
        .zip(acl)
        .map(|((key, _), value)| (*key, *value))
        .chain([("resource_name", name), ("host", "*")])
        .collect()
}

impl Object for Acls {
    type Operation = ();

    fn choose(&self, _: &mut Rng) {}

    fn apply(&mut self, name: &str, (): (), rng: &mut Rng) -> Step {
        let path = format!("{}/acls", self.layout.path);
        let [first, second] = [(); 2].map(|()| FIELDS.map(|(_, values)| pick(rng, &values)));

        let filter = first.map(|value| Some(value).filter(|_| rng.below(4) == 0));
        let is_selected = |acl: &Acl| {
            filter.iter().zip(acl).all(|(wanted, value)| wanted.is_none_or(|wanted| wanted == *value))
        };
        let parameter = |(key, value): (&str, Option<&str>)| {
            format!("&{key}={}", value.unwrap_or(if key == "principal" { "" } else { "ANY" }))
        };
        let query: String = FIELDS.map(|(key, _)| key).into_iter().zip(filter).map(parameter).collect();
        let search = format!("{path}?resource_name={name}{query}");
        let selected = json!({"data": unordered(self.all.iter().filter(|acl| is_selected(acl)).map(|acl| acl_json(name, acl)))});

        match rng.below(5) {
            0 => {
                self.all.insert(first);
                Step::write(Method::POST, path, acl_json(name, &first), 201)
            }
            1 => {
                self.all.extend([first, second]);
                Step::write(
                    Method::POST,
                    format!("{path}:batch"),
                    json!({"data": [acl_json(name, &first), acl_json(name, &second)]}),
                    204,
                )
            }
            2 => {
                self.all.retain(|acl| !is_selected(acl));
                Step::write(Method::DELETE, search, Value::Null, 200).returning(selected)
            }
            _ => Step::read(search, selected),
        }
    }
}

#[derive(Clone, Copy, Debug)]
pub(super) enum Operation {
    Describe,
    /// Of the cluster with 0, and of its first broker with 1.
    Change(usize),
    Read(usize),
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Brokers {
    layout: Layout,
    /// Each is known once this model has set it.
    settings: [Option<Setting>; 2],
}

impl Brokers {
    pub(super) fn new(layout: Layout) -> Self {
        Self { layout, settings: [None; 2] }
    }

    fn describe(&self, rng: &mut Rng) -> Step {
        let Layout { id, path, brokers } = &self.layout;
        let (broker, cluster) = (pick(rng, brokers), json!({"kind": "KafkaCluster", "cluster_id": id}));
        match rng.below(8) {
            0 => Step::read("/", any()),
            1 => Step::read(
                "/openapi.json",
                json!({"paths": {"/brokers": {"get": {"summary": "List broker ids"}}}}),
            ),
            2 => Step::read("/v3/clusters", json!({"data": [cluster]})),
            3 => Step::read(path, cluster),
            4 => Step::read("/v3/clusters/other", any()).requiring(false, 404),
            5 => Step::read("/brokers", json!({"brokers": unordered(brokers.iter().map(|id| json!(id)))})),
            6 => Step::read(
                format!("{path}/brokers"),
                json!({"data": listing(json!({"broker_id": broker}), true)}),
            ),
            _ => Step::read(format!("{path}/brokers/{broker}"), json!({"broker_id": broker})),
        }
    }
}

impl Object for Brokers {
    type Operation = Operation;

    fn choose(&self, rng: &mut Rng) -> Operation {
        let scope = pick(rng, &[0, 1]);
        let read =
            if self.settings[scope].is_some() { Operation::Read(scope) } else { Operation::Change(scope) };
        pick(rng, &[Operation::Describe, Operation::Change(scope), read])
    }

    /// A broker has no routes until it is online again, so any response may precede the expected one.
    fn apply(&mut self, _: &str, operation: Operation, rng: &mut Rng) -> Step {
        let (Operation::Change(scope) | Operation::Read(scope)) = operation else {
            return self.describe(rng).meanwhile(Anything);
        };
        let (cluster, broker) = (&self.layout.path, self.layout.brokers[0]);
        let (path, source) = match scope {
            0 => (format!("{cluster}/broker-configs"), "DYNAMIC_DEFAULT_BROKER_CONFIG"),
            _ => (format!("{cluster}/brokers/{broker}/configs"), "DYNAMIC_BROKER_CONFIG"),
        };
        let unknown = Setting { key: "log.message.timestamp.before.max.ms", source, value: None };
        let mut setting = self.settings[scope].unwrap_or(unknown);

        let step = match (operation, rng.below(3), scope) {
            (Operation::Change(_), ..) => setting.change(&path, rng),
            (_, 0, _) => setting.read(&path).requiring(scope == 1 || setting.value.is_some(), 404),
            (_, 1, 1) => setting.listed(format!("{cluster}/brokers/-/configs"), json!({"broker_id": broker})),
            _ => setting.listed(path, any()),
        };
        if self.settings[scope].is_some() || setting != unknown {
            self.settings[scope] = Some(setting);
        }
        step.meanwhile(Anything)
    }
}
