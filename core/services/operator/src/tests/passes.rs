use std::collections::BTreeMap;
use std::sync::Arc;

use klamm_service::{Now, Rng, Timestamp};
use serde_json::{Value, json};

use crate::config::Config;
use crate::json::Json as _;
use crate::kubernetes::api::{ApiRequest, HttpResponse};
use crate::kubernetes::{CLUSTER_LABEL, Key, Kind, Object};
use crate::outcome::Outcome;
use crate::pass::{Pass, Request, Response};
use crate::reconcile::{Next, advance};

const DAY_MS: i64 = 86_400_000;
const POD: &str = "c-p-0";

/// An API server without faults, and one response for all other HTTP requests. No broker is reachable.
#[derive(Default)]
struct World {
    objects: BTreeMap<Key, Object>,
    counter: u64,
    wall_ms: i64,
    response: (u16, Value),
    /// The URLs of the other HTTP requests.
    requested: Vec<String>,
}

impl World {
    fn with_cluster() -> Self {
        let mut world = Self::default();
        let storage = json!({"type": "persistent-claim", "size": "1Gi"});
        world.add(Kind::Kafka, "c", json!({"kafka": {"listeners": []}, "cruiseControl": {}}));
        world.add(
            Kind::KafkaNodePool,
            "p",
            json!({"replicas": 1, "roles": ["broker", "controller"], "storage": storage}),
        );
        world.reconcile(Kind::KafkaNodePool, "p");
        assert!(matches!(world.reconcile(Kind::Kafka, "c"), Outcome::Progressing("PodsNotReady", _)));
        world
    }

    fn add(&mut self, kind: Kind, name: &str, spec: Value) {
        let metadata =
            json!({"namespace": "n", "name": name, "generation": 1, "labels": {CLUSTER_LABEL: "c"}});
        self.store(&Object::new(kind, json!({"metadata": metadata, "spec": spec})).unwrap());
    }

    fn store(&mut self, object: &Object) -> Value {
        self.counter += 1;
        let object = object.edited(|json| {
            json["metadata"].set("resourceVersion", self.counter.to_string());
            json["metadata"].members().entry("uid").or_insert(self.counter.to_string().into());
        });
        self.objects.insert(object.key().clone(), object.clone());
        Value::clone(&object)
    }

    fn get(&self, kind: Kind, name: &str) -> Option<Object> {
        self.objects.get(&kind.named("n", name)).cloned()
    }

    fn edit(&mut self, kind: Kind, name: &str, edit: impl FnOnce(&mut Value)) {
        self.store(&self.get(kind, name).unwrap().edited(edit));
    }

    fn serve(&mut self, request: &ApiRequest) -> (u16, Value) {
        match request {
            ApiRequest::Get(key) => match self.objects.get(key) {
                Some(object) => (200, Value::clone(object)),
                None => (404, json!({"details": {"name": key.name}})),
            },
            ApiRequest::List(kind, ..) => {
                let items =
                    self.objects.values().filter(|it| it.key().kind == *kind).map(|it| Value::clone(it));
                (200, json!({"items": items.collect::<Value>()}))
            }
            ApiRequest::Create(object) | ApiRequest::Update(object) | ApiRequest::UpdateStatus(object) => {
                (200, self.store(object))
            }
            ApiRequest::Delete(object) => (200, Value::clone(&self.objects.remove(object.key()).unwrap())),
        }
    }

    fn reconcile(&mut self, kind: Kind, name: &str) -> Outcome {
        let (config, now) =
            (Arc::new(Config::new("", "image")), Now { monotonic: Timestamp(0), wall_ms: self.wall_ms });
        let mut pass = Pass::new(kind.named("n", name), config, now, Rng::new(self.counter));
        let http =
            |(status, body)| Ok(Response::Http(HttpResponse { status, headers: Default::default(), body }));
        for _ in 0..1_000 {
            let step = match advance(&mut pass) {
                Next::Step(step) => *step,
                Next::End(outcome, _) => return outcome,
            };
            self.counter += 1;
            let result = match &step.request {
                Request::Api(request) => http(self.serve(request)),
                Request::Http(request) => {
                    self.requested.push(request.url.clone());
                    http(self.response.clone())
                }
                Request::Call(_) => Ok(Response::Call(self.counter.to_string().as_str().into())),
                Request::Kafka(..) | Request::Sleep(_) => Err("unreachable".into()),
            };
            pass.absorb(step, result);
        }
        panic!("the pass does not end");
    }
}

#[test]
fn a_node_that_recovers_its_logs_is_left_alone_and_one_that_waits_for_the_quorum_is_not() {
    let mut world = World::with_cluster();
    world.edit(Kind::Pod, POD, |pod| pod["status"] = json!({"phase": "Running", "podIP": "127.0.0.1"}));
    world.edit(Kind::Kafka, "c", |kafka| kafka["spec"]["kafka"]["image"] = "newer".into());
    for (reason, stays) in [
        ("12 logs are still being opened", true),
        ("the controller has not registered this broker yet", false),
    ] {
        (world.response, world.wall_ms) =
            ((503, format!("not ready: {reason}").into()), world.wall_ms + 100 * DAY_MS);
        world.reconcile(Kind::Kafka, "c");
        assert_eq!(world.get(Kind::Pod, POD).is_some(), stays, "{reason}");
    }
}

#[test]
fn a_ready_node_is_never_restarted_without_a_check() {
    let mut world = World::with_cluster();
    world.edit(Kind::Pod, POD, |pod| {
        pod["status"] = json!({"conditions": [{"type": "Ready", "status": "True"}]})
    });
    world.edit(Kind::Kafka, "c", |kafka| kafka["spec"]["kafka"]["image"] = "newer".into());
    world.wall_ms = 100 * DAY_MS;
    assert!(matches!(world.reconcile(Kind::Kafka, "c"), Outcome::Failed("KafkaError", _)));
    assert!(world.get(Kind::Pod, POD).is_some());
}

#[test]
fn a_ca_is_renewed_with_its_key_and_is_trusted_before_it_issues() {
    let mut world = World::with_cluster();
    let values = |world: &World| {
        [("c-cluster-ca", "ca.key"), ("c-cluster-ca-cert", "ca.crt"), (POD, "node.crt")]
            .map(|(name, key)| world.get(Kind::Secret, name).unwrap().secret(key))
    };
    let first = values(&world);
    let changes = |world: &mut World, day: i64| {
        world.wall_ms = day * DAY_MS;
        world.reconcile(Kind::Kafka, "c");
        let current = values(world);
        [0, 1, 2].map(|index| current[index] != first[index])
    };
    assert_eq!(changes(&mut world, 334), [false, false, false]);
    assert_eq!(changes(&mut world, 336), [false, true, false]);
    world.objects.remove(&Kind::Pod.named("n", POD));
    assert_eq!(changes(&mut world, 336), [false, true, true]);
}

#[test]
fn a_user_cannot_overwrite_a_secret_of_the_cluster() {
    let mut world = World::with_cluster();
    world.edit(Kind::Kafka, "c", |kafka| {
        kafka["spec"]["entityOperator"] = json!({"userOperator": {}});
        kafka["status"]["kafkaMetadataVersion"] = "4.3-IV0".into();
    });
    world.add(Kind::KafkaUser, "c-cluster-ca", json!({"authentication": {"type": "tls"}}));
    assert!(matches!(world.reconcile(Kind::KafkaUser, "c-cluster-ca"), Outcome::Failed("NameConflict", _)));
}

#[test]
fn a_missing_pool_removes_no_node() {
    let mut world = World::with_cluster();
    world.objects.retain(|key, _| !matches!(key.kind, Kind::KafkaNodePool | Kind::Pod));
    assert!(matches!(world.reconcile(Kind::Kafka, "c"), Outcome::Failed("InvalidResource", _)));
    assert!(
        world.get(Kind::Pod, POD).is_some() && world.get(Kind::PersistentVolumeClaim, "data-c-p-0").is_some()
    );
}

#[test]
fn a_rebalance_runs_only_after_its_approval_and_can_be_stopped() {
    let mut world = World::with_cluster();
    world.edit(Kind::Deployment, "c-cruise-control", |it| it["status"]["readyReplicas"] = 1.into());
    world.add(
        Kind::KafkaRebalance,
        "r",
        json!({"mode": "add-brokers", "brokers": [1, 2], "excludedTopics": "a&dryrun=false"}),
    );
    let mut step = |order: Option<&str>, executor: &str| {
        world.edit(Kind::KafkaRebalance, "r", |it| {
            it["metadata"]["annotations"].set("strimzi.io/rebalance", order)
        });
        world.response = (200, json!({"summary": {}, "ExecutorState": {"state": executor}}));
        let (Outcome::Running(state) | Outcome::Settled(state)) = world.reconcile(Kind::KafkaRebalance, "r")
        else {
            panic!()
        };
        let changes =
            world.requested.drain(..).filter(|url| url.contains("&dryrun=false") || url.contains("/stop_"));
        (state, changes.count())
    };
    let (idle, busy) = ("NO_TASK_IN_PROGRESS", "INTER_BROKER_REPLICA_MOVEMENT_TASK_IN_PROGRESS");
    assert_eq!([step(None, idle), step(None, idle), step(None, idle)].map(|it| it.1), [0; 3]);
    assert_eq!(step(Some("approve"), busy), ("ProposalReady", 0));
    assert_eq!(step(None, idle), ("Rebalancing", 1));
    assert_eq!(step(None, busy), ("Rebalancing", 0));
    assert_eq!(step(Some("stop"), busy), ("Stopped", 1));
    assert_eq!(step(Some("refresh"), idle), ("PendingProposal", 0));
    assert_eq!([step(None, idle), step(None, idle)], [("ProposalReady", 0); 2]);
}
