//! A topic with its partitions, replicas and one setting.

use klamm_service::Rng;
use klamm_service::http::Method;
use serde_json::{Value, json};

use super::Layout;
use super::setting::{Setting, draw_value};
use crate::lifecycle::Meanwhile::Anything;
use crate::lifecycle::pattern::{any, listing};
use crate::lifecycle::{Object, Step, pick};

const NO_TOPIC: u16 = 40403;
const NO_PARTITION: u16 = 40402;
const REFUSED: u16 = 40002;

#[derive(Clone, Copy, Debug)]
pub(super) enum Operation {
    Create,
    Grow,
    Delete,
    Configure,
    List,
    Describe,
    Partition,
}

/// Each partition has a replica on every broker of `layout`, so the model knows its placement.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Topic {
    layout: Layout,
    /// 0 while it does not exist.
    partitions: u64,
    setting: Setting,
}

impl Topic {
    pub(super) fn new(layout: Layout) -> Self {
        Self {
            layout,
            partitions: 0,
            setting: Setting { key: "retention.ms", source: "DYNAMIC_TOPIC_CONFIG", value: None },
        }
    }

    fn json(&self, name: &str) -> Value {
        let factor = self.layout.brokers.len();
        json!({"topic_name": name, "cluster_id": self.layout.id, "partitions_count": self.partitions, "replication_factor": factor})
    }

    fn create(&mut self, name: &str, rng: &mut Rng) -> Step {
        let (value, only_validates) =
            (Some(draw_value(rng)).filter(|_| rng.below(2) == 0), rng.below(5) == 0);
        let new =
            Self { partitions: 1 + rng.below(2), setting: Setting { value, ..self.setting }, ..self.clone() };
        let body = json!({
            "topic_name": name,
            "partitions_count": new.partitions,
            "replication_factor": self.layout.brokers.len(),
            "configs": [{"name": self.setting.key, "value": value.map(|value| value.to_string())}],
            "validate_only": only_validates,
        });

        let step = Step::write(Method::POST, format!("{}/topics", self.layout.path), body, 201)
            .returning(new.json(name))
            .requiring(self.partitions == 0, REFUSED);
        if !only_validates {
            *self = new;
        }
        step
    }

    fn list(&self, name: &str, rng: &mut Rng) -> Step {
        let (cluster, exists, own) = (&self.layout.path, self.partitions > 0, json!({"topic_name": name}));
        match rng.below(5) {
            0 => Step::read("/topics", listing(json!(name), exists)),
            1 => Step::read(
                format!("{cluster}/topics"),
                json!({"data": listing(if exists { self.json(name) } else { own }, exists)}),
            ),
            2 => self.setting.listed(format!("{cluster}/topics/-/configs"), own),
            3 => Step::read(
                format!("{cluster}/topics/-/partitions/-/reassignment"),
                json!({"data": listing(own, false)}),
            ),
            _ => {
                let path =
                    format!("{cluster}/brokers/{}/partition-replicas", pick(rng, &self.layout.brokers));
                Step::read(path, json!({"data": listing(own, exists)})).meanwhile(Anything)
            }
        }
    }

    fn describe(&self, name: &str, path: &str, rng: &mut Rng) -> Step {
        let partitions = |key: &str| Value::from_iter((0..self.partitions).map(|index| json!({key: index})));
        match rng.below(8) {
            0 => Step::read(path, self.json(name)),
            1 => Step::read(
                format!("/topics/{name}"),
                json!({"name": name, "partitions": partitions("partition")}),
            ),
            2 => Step::read(format!("/topics/{name}/partitions"), partitions("partition")),
            3 => Step::read(format!("{path}/partitions"), json!({"data": partitions("partition_id")})),
            4 => Step::read(format!("{path}/partitions/-/reassignment"), json!({"data": []})),
            5 => self.setting.read(&format!("{path}/configs")),
            _ => self.setting.listed(format!("{path}/configs"), json!({"topic_name": name})),
        }
    }

    fn partition(&self, name: &str, path: &str, rng: &mut Rng) -> Step {
        let (index, broker) = (rng.below(3), pick(rng, &self.layout.brokers));
        let (v2, v3) = (format!("/topics/{name}/partitions/{index}"), format!("{path}/partitions/{index}"));
        let replica = json!({"topic_name": name, "partition_id": index, "broker_id": broker});
        let step = match rng.below(6) {
            0 => Step::read(
                v2,
                json!({"partition": index, "replicas": listing(json!({"broker": broker}), true)}),
            ),
            1 => Step::read(format!("{v2}/offsets"), json!({"beginning_offset": 0, "end_offset": 0})),
            2 => Step::read(v3, json!({"topic_name": name, "partition_id": index})),
            3 => Step::read(format!("{v3}/replicas"), json!({"data": listing(replica, true)})),
            4 => Step::read(format!("{v3}/replicas/{broker}"), replica),
            _ => Step::read(format!("{v3}/reassignment"), any()).requiring(false, 404),
        };
        step.requiring(index < self.partitions, NO_PARTITION)
    }
}

impl Object for Topic {
    type Operation = Operation;

    fn choose(&self, rng: &mut Rng) -> Operation {
        use Operation::*;
        if self.partitions == 0 && rng.below(2) == 0 {
            return Create;
        }
        pick(
            rng,
            &[
                Create, Grow, Delete, Configure, Configure, Configure, List, List, Describe, Describe,
                Describe, Partition, Partition,
            ],
        )
    }

    fn apply(&mut self, name: &str, operation: Operation, rng: &mut Rng) -> Step {
        let (path, before) = (format!("{}/topics/{name}", self.layout.path), self.partitions);
        let step = match operation {
            Operation::Create => return self.create(name, rng),
            Operation::List => return self.list(name, rng),
            Operation::Grow => {
                self.partitions = 1 + rng.below(3);
                let step =
                    Step::write(Method::PATCH, path, json!({"partitions_count": self.partitions}), 200);
                step.returning(self.json(name)).requiring(self.partitions > before, REFUSED)
            }
            Operation::Delete => {
                *self = Self::new(self.layout.clone());
                Step::write(Method::DELETE, path, Value::Null, 204)
            }
            Operation::Configure => self.setting.change(&format!("{path}/configs"), rng),
            Operation::Describe => self.describe(name, &path, rng),
            Operation::Partition => self.partition(name, &path, rng),
        };
        step.requiring(before > 0, NO_TOPIC)
    }
}
