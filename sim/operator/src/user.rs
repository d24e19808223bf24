//! A user who creates the resources, changes them at random, and in the end leaves them valid.

use std::collections::{BTreeMap, BTreeSet};

use klamm_sim::random::Stream;
use klamm_sim_host::{Stage, Time};
use serde_json::{Value, json};

use crate::ORDERS;
use crate::kubelet::BROKEN_IMAGE;
use crate::store::Store;

pub(crate) const CLUSTER: &str = "my";
/// The replication factor of the load.
pub(crate) const BROKERS_MIN: usize = 3;
/// The number of changes in the time of the user is about this.
const CHANGES: u64 = 8;

/// The machines with the same roles.
#[derive(Debug)]
pub(crate) struct Pool {
    pub(crate) ids: Vec<i32>,
    pub(crate) replicas: usize,
    pub(crate) is_broker: bool,
    pub(crate) is_controller: bool,
}

#[derive(Debug)]
pub(crate) struct User {
    pub(crate) kafka: Value,
    pub(crate) pools: BTreeMap<&'static str, Pool>,
    /// The partitions and the `retention.ms` of each topic.
    pub(crate) topics: BTreeMap<String, (usize, i64)>,
    pub(crate) users: BTreeSet<String>,
    /// The resources that were deleted, and for each whether the operator had to delete what it stood for.
    pub(crate) deleted: BTreeMap<String, bool>,
    random: Stream,
    count: u32,
    /// `None` once it has finished.
    next_at: Option<Time>,
    calm_at: Time,
}

fn resource(name: &str, spec: Value) -> Value {
    json!({"metadata": {"name": name, "labels": {"strimzi.io/cluster": CLUSTER}}, "spec": spec})
}

/// Creates a resource, or replaces its `spec`.
fn apply(store: &mut Store, kind: &str, resource: Value) {
    let name = crate::store::text(&resource["metadata"]["name"]).to_owned();
    store.edit(kind, &name, |object| object["spec"] = resource["spec"].clone());
    store.create(kind, resource);
}

impl User {
    pub(crate) fn new(stage: &Stage, calm_at: Time) -> Self {
        let mut pools = BTreeMap::new();
        for config in stage.machines(0).iter().map(|machine| machine.config()) {
            let (is_broker, is_controller) = (config.roles.broker, config.roles.controller);
            let name = if !is_controller {
                "broker"
            } else if is_broker {
                "dual"
            } else {
                "controller"
            };
            let pool =
                pools.entry(name).or_insert(Pool { ids: Vec::new(), replicas: 0, is_broker, is_controller });
            pool.ids.push(config.node_id);
            pool.replicas += 1;
        }
        let kafka = json!({
            "kafka": {"image": "klamm:1", "listeners": [{"name": "plain", "port": 9092, "type": "internal", "tls": false}]},
            "entityOperator": {"topicOperator": {}, "userOperator": {}},
            "cruiseControl": {"autoRebalance": [{"mode": "add-brokers"}, {"mode": "remove-brokers"}]},
        });
        Self {
            kafka,
            pools,
            topics: BTreeMap::new(),
            users: BTreeSet::new(),
            deleted: BTreeMap::new(),
            random: stage.random("user", 0),
            count: 0,
            next_at: Some(Time::default()),
            calm_at,
        }
    }

    pub(crate) fn has_finished(&self) -> bool {
        self.next_at.is_none()
    }

    pub(crate) fn tick(&mut self, stage: &mut Stage, store: &mut Store) {
        let now = stage.now();
        if self.next_at.take_if(|at| *at <= now).is_none() {
            return;
        }
        let done = if self.count == 0 {
            // The operator may create the topic before the cluster's own admin client does.
            let partitions = stage.clusters()[0].topics[0].partitions;
            let spec = json!({"partitions": partitions, "replicas": 3, "config": {"min.insync.replicas": 2}});
            store.create("kafkatopics", resource(ORDERS, spec));
            "creates the cluster".into()
        } else if now < self.calm_at {
            self.change(store)
        } else {
            self.repair()
        };
        stage.trace(0, || format!("the user {done}"));
        self.count += 1;
        self.write(store);
        if now < self.calm_at {
            let gap_ms = self.random.between(0, 2 * self.calm_at.as_ms() / CHANGES);
            self.next_at = Some(now.after_ms(gap_ms).min(self.calm_at));
        }
    }

    fn change(&mut self, store: &mut Store) -> String {
        let (kafka, count) = (&mut self.kafka["kafka"], self.count);
        match self.random.weighted(&[3, 2, 1, 1, 5, 5, 2, 1, 1]) {
            0 => kafka["config"]["num.io.threads"] = count.into(),
            1 => kafka["image"] = format!("klamm:{count}").into(),
            2 => kafka["image"] = BROKEN_IMAGE.into(),
            3 => {
                kafka["authorization"] =
                    if kafka["authorization"].is_null() { json!({"type": "custom"}) } else { Value::Null }
            }
            4 => return self.scale(store),
            5 => return self.change_topic(store),
            6 => return self.change_user(store),
            7 => {
                let renew = |secret: &mut Value| {
                    secret["metadata"]["annotations"]["strimzi.io/force-renew"] = "true".into()
                };
                store.edit("secrets", &format!("{CLUSTER}-cluster-ca-cert"), renew);
                return "renews the CA".into();
            }
            _ => {
                store.delete(&("kafkas".into(), CLUSTER.into()), &Value::Null);
                return "deletes the Kafka, and creates it again".into();
            }
        }
        format!("sets {kafka}")
    }

    fn scale(&mut self, store: &Store) -> String {
        // The machines have replicas and votes from the start, so the operator must know each before a pool shrinks.
        if store.all("persistentvolumeclaims").len() < self.pools.values().map(|pool| pool.ids.len()).sum() {
            return "waits for the cluster".into();
        }
        let index = self.random.index(self.pools.len());
        let (name, pool) = self.pools.iter_mut().nth(index).expect("it is below their number");
        pool.replicas = pool.ids.len().saturating_sub(self.random.weighted(&[3, 5, 1]));
        format!("scales the pool {name} to {}", pool.replicas)
    }

    fn change_topic(&mut self, store: &mut Store) -> String {
        let Some(name) = self.topics.keys().nth(self.random.index(self.topics.len() + 1)).cloned() else {
            self.topics.insert(format!("topic-{}", self.count), (1, 600_000));
            return format!("creates topic-{}", self.count);
        };
        if self.random.chance(500_000) {
            self.topics.remove(&name);
            return self.delete(store, "kafkatopics", name);
        }
        self.topics.entry(name.clone()).and_modify(|(partitions, retention)| {
            (*partitions, *retention) = (*partitions + 1, *retention + 1)
        });
        format!("changes {name}")
    }

    fn change_user(&mut self, store: &mut Store) -> String {
        match self.users.pop_first() {
            Some(name) => self.delete(store, "kafkausers", name),
            None => {
                self.users.insert(format!("user-{}", self.count));
                format!("creates user-{}", self.count)
            }
        }
    }

    fn delete(&mut self, store: &mut Store, kind: &str, name: String) -> String {
        let (_, object) = store.delete(&(kind.into(), name.clone()), &Value::Null);
        let was_managed = !object["status"]["topicId"].is_null() || !object["status"]["username"].is_null();
        self.deleted.insert(name.clone(), was_managed);
        format!("deletes {name}")
    }

    fn repair(&mut self) -> String {
        let kafka = &mut self.kafka["kafka"];
        kafka["authorization"] = Value::Null;
        // So each run has a complete rollout.
        kafka["image"] = "klamm:final".into();
        let count = |select: fn(&Pool) -> bool| {
            self.pools.values().filter(|it| select(it)).map(|it| it.replicas).sum::<usize>()
        };
        if count(|pool| pool.is_broker) < BROKERS_MIN || count(|pool| pool.is_controller) == 0 {
            self.pools.values_mut().for_each(|pool| pool.replicas = pool.ids.len());
        }
        "makes the resources valid, and upgrades".into()
    }

    fn write(&self, store: &mut Store) {
        for (name, pool) in &self.pools {
            let roles = [("broker", pool.is_broker), ("controller", pool.is_controller)];
            let roles: Vec<&str> = roles.into_iter().filter(|(_, has)| *has).map(|(role, _)| role).collect();
            let storage = json!({"type": "persistent-claim", "size": "1Gi"});
            let mut object =
                resource(name, json!({"replicas": pool.replicas, "roles": roles, "storage": storage}));
            object["metadata"]["annotations"] =
                json!({"strimzi.io/next-node-ids": format!("{:?}", pool.ids)});
            apply(store, "kafkanodepools", object);
        }
        let mut kafka = self.kafka.clone();
        kafka["kafka"].as_object_mut().expect("it is one").retain(|_, value| !value.is_null());
        apply(store, "kafkas", resource(CLUSTER, kafka));
        for (name, (partitions, retention)) in &self.topics {
            let spec = json!({"partitions": partitions, "replicas": 3, "config": {"retention.ms": retention, "min.insync.replicas": 2}});
            apply(store, "kafkatopics", resource(name, spec));
        }
        for name in &self.users {
            apply(store, "kafkausers", resource(name, json!({"authentication": {"type": "scram-sha-512"}})));
        }
    }
}
