//! Runs the operator against a model of the Kubernetes API server and simulated brokers.
//!
//! | part | what it is |
//! |---|---|
//! | operators, balancer, brokers, producer | the real code |
//! | `store`, `server` | the API server: versions, conflicts, finalizers, stale lists, and late or missing events |
//! | `kubelet` | Pods start and stop the simulated nodes; garbage collection; Deployments |
//! | `user` | a random sequence of changes to the resources |
//!
//! A simulated node keeps its configuration and its disk whatever its Pod says, and has no TLS. So images, settings, claims and
//! certificates are judged as objects, and restarts, voters, replicas, topics and users on the real cluster.

#![forbid(unsafe_code)]

mod checker;
mod kubelet;
mod process;
mod server;
mod store;
mod user;

use klamm_balancer::Balancer;
use klamm_core::config::Config;
use klamm_operator::Flaw;
use klamm_service::DEFAULT_CLUSTER;
use klamm_sim::random::Stream;
use klamm_sim::workload::Activity;
use klamm_sim_host::{
    Bug, CheckCode, Cluster, Draw, External, Process, Source, Stage, Topic, Workload, host,
};

use checker::OperatorChecker;
use process::{Credentials, Hosted};
use server::{Server, Ticker};
use store::{Shared, Store};

/// The topic with the load.
const ORDERS: &str = "orders";
/// How long the user, the faults of the API server and the crashes after writes go on after the other faults.
const CHANGES_MS: u64 = 6_000;

/// The events of the user's last change can be lost too.
const LAST_EVENTS_MS: u64 = 1_000;

const STOP: CheckCode = CheckCode::new(
    "STOP",
    "a planned restart took a partition below min.insync.replicas, or the quorum below a majority",
);
const DRAIN: CheckCode = CheckCode::new(
    "DRAIN",
    "a broker was removed while it had replicas, or drained although too few would remain",
);
const DELETE: CheckCode =
    CheckCode::new("DELETE", "a topic, a volume or a record was deleted without an order");
const IDENTITY: CheckCode =
    CheckCode::new("IDENTITY", "a node was given another cluster id than its volume has");
const LEASE: CheckCode = CheckCode::new("LEASE", "an operator took a Lease that had not expired");

const BUGS: [Bug; 6] = [
    Bug::new("restart-unchecked", "a rollout neither waits for the previous node nor makes the safety check"),
    Bug::new("removed-undrained", "a broker is removed without waiting for its replicas to move"),
    Bug::new("missing-means-deleted", "a KafkaTopic that is missing from a list counts as deleted"),
    Bug::new("volumes-ignored", "a recreated Kafka gets a new cluster id"),
    Bug::new("lease-taken-early", "an operator takes a Lease without waiting for it to expire"),
    Bug::new("events-only", "a resource is reconciled only after a watch event"),
];
/// In the order of [`BUGS`].
const FLAWS: [Flaw; 6] = [
    Flaw::RestartUnchecked,
    Flaw::RemovedUndrained,
    Flaw::MissingMeansDeleted,
    Flaw::VolumesIgnored,
    Flaw::LeaseTakenEarly,
    Flaw::EventsOnly,
];

/// The workload `operator`.
#[derive(Clone, Copy, Debug, Default)]
pub struct OperatorWorkload;

impl Workload for OperatorWorkload {
    fn name(&self) -> &str {
        "operator"
    }

    fn description(&self) -> &str {
        "two Kubernetes operators restart and scale a cluster under load, while its resources change at random"
    }

    fn checks(&self) -> &[CheckCode] {
        &[STOP, DRAIN, DELETE, IDENTITY, LEASE]
    }

    fn bugs(&self) -> &[Bug] {
        &BUGS
    }

    fn clusters(&self, draw: &mut Draw) -> Vec<Cluster> {
        vec![Cluster::new(DEFAULT_CLUSTER).elastic().topic(Topic::new(ORDERS, draw.partitions(2, 4)))]
    }

    fn configure(&self, _: &mut Stream, config: &mut Config) {
        // The balancer tells log directories apart by their names.
        config.log_dir_names = (0..config.log_dirs).map(|index| format!("/data-{index}").into()).collect();
    }

    fn start(&self, stage: &mut Stage) -> Box<dyn Activity> {
        let flaw = BUGS.iter().zip(FLAWS).find(|(bug, _)| stage.has_bug(bug.name)).map(|(_, flaw)| flaw);
        let calm_at = stage.faults_end().after_ms(CHANGES_MS);
        let store = Shared::new(Store::new(stage.random("api server", 0), calm_at.after_ms(LAST_EVENTS_MS)));
        let (etcd, credentials) = (External::new(store.clone()), External::new(Credentials::default()));
        let mut processes = vec![
            Process::new("kubelet", |_| Ticker::default()).without_faults(),
            Process::with_model("api", &etcd, |_| Server::default()).listening(),
            Process::new("balancer", |cx| Balancer::new(cx, process::balancer_config())).listening(),
            Source::new(ORDERS, stage.draw().records(10, 50)).endless().process(stage),
        ];
        for name in ["operator-0", "operator-1"] {
            processes.push(Process::with_model(name, &credentials, move |cx| {
                Hosted::new(cx, name, flaw, calm_at)
            }));
        }
        let checker = OperatorChecker::new(stage, store, calm_at);
        host(stage, processes, checker)
    }
}
