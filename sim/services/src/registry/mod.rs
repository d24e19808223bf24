//! Instances of the schema registry, and HTTP clients that register, read and delete schemas through all of them.

mod checker;
mod client;
mod sample;

use klamm_core::config::Config;
use klamm_registry::{CompatibilityLevel, Registry, RegistryConfig, RegistryFlaw};
use klamm_service::DEFAULT_CLUSTER;
use klamm_sim::random::Stream;
use klamm_sim::workload::Activity;
use klamm_sim_host::outages::{Aftermath, Outage};
use klamm_sim_host::{Bug, CheckCode, Cluster, Draw, Process, Stage, Time, Topic, Workload, host};
use klamm_wire::messages::Request;

use crate::support::{ERROR, start_time};
pub(crate) use checker::is_misleading;
use checker::{ID, LEVEL, MISSING, REFUSED, REISSUED, RegistryChecker, TOPIC, UNSEEN};
use client::HttpClient;
pub(crate) use client::instance_name;

pub(crate) const ALWAYS_TRANSITIVE: Bug =
    Bug::new("always-transitive", "the default level compares a schema with all versions");

macro_rules! bugs {
    ($($flaw:ident $name:literal $description:literal,)*) => {
        const BUGS: &[Bug] = &[$(Bug::new($name, $description),)* ALWAYS_TRANSITIVE];
        const FLAWS: &[RegistryFlaw] = &[$(RegistryFlaw::$flaw),*];
    };
}

bugs! {
    IdFromStaleRead "id-from-stale-read" "the leader issues ids before it has read the topic to its end",
    DeposedLeaderWrites "deposed-leader-writes" "a deposed leader keeps writing, and is not fenced",
    AcknowledgedBeforeCommit "acknowledged-before-commit" "a write is acknowledged before it is committed",
    DeletedIdReused "deleted-id-reused" "the id of a permanently deleted schema is issued again",
    CompatibilityCheckedOnce "compatibility-checked-once" "a registration that had to wait is not checked again",
    ReadWithoutCatchUp "read-without-catch-up" "an instance answers reads before it has caught up",
    ProducerNotReplaced "producer-not-replaced" "the leader does not replace a producer that has failed",
    CompactedBarrierAwaited "compacted-barrier-awaited" "the leader waits for a barrier record that compaction has removed",
}

/// The intervals of a cleaner that removes a tombstone within a short outage.
pub(crate) const EAGER_MS: i64 = 100;

pub(crate) struct Registries;

impl Workload for Registries {
    fn name(&self) -> &str {
        "registry"
    }

    fn description(&self) -> &str {
        "schema registries that elect a leader, and clients that register, read and delete schemas"
    }

    fn checks(&self) -> &[CheckCode] {
        &[ID, REISSUED, MISSING, LEVEL, REFUSED, UNSEEN, ERROR]
    }

    fn bugs(&self) -> &[Bug] {
        BUGS
    }

    /// Either the registry creates its topic, or that exists and is compacted many times in a run.
    fn clusters(&self, draw: &mut Draw) -> Vec<Cluster> {
        let cluster = Cluster::new(DEFAULT_CLUSTER);
        if draw.between(0, 2) == 0 {
            return vec![cluster];
        }
        let topic = Topic::new(TOPIC, 1)
            .config("cleanup.policy", "compact")
            .config("segment.ms", draw.between(300, 2_000))
            .config("max.compaction.lag.ms", *draw.random.pick(&[EAGER_MS, EAGER_MS, i64::MAX]))
            .config("min.cleanable.dirty.ratio", "0.1");
        vec![cluster.topic(topic)]
    }

    fn configure(&self, random: &mut Stream, config: &mut Config) {
        config.cleaner_backoff_ms = 500;
        // As a default, the retention also applies if the registry creates the topic first.
        if random.chance(250_000) {
            config.cleaner_backoff_ms = EAGER_MS;
            config.topic.delete_retention_ms = EAGER_MS;
        }
    }

    fn start(&self, stage: &mut Stage) -> Box<dyn Activity> {
        let mut config = RegistryConfig::default();
        config.flaw = BUGS.iter().zip(FLAWS).find(|(bug, _)| stage.has_bug(bug.name)).map(|(_, flaw)| *flaw);
        let is_transitive = stage.draw().between(0, 3) == 0;
        if is_transitive || stage.has_bug(ALWAYS_TRANSITIVE.name) {
            config.compatibility = CompatibilityLevel::FullTransitive;
        }
        let mut processes = instances(stage, config);
        if stage.brokers(0).all(|broker| broker.cleaner_backoff_ms == EAGER_MS) {
            let outage = reader_outage(stage.draw());
            processes = processes.into_iter().map(|process| process.with_outage(outage)).collect();
        }
        let instances = processes.len() as u32;
        let pause_ms = *stage.draw().random.pick(&[100, 300, 600]);
        for index in 0..stage.draw().records(3, 5) {
            let create = move |_: &mut klamm_service::Cx<'_, ()>| HttpClient::new(index, instances, pause_ms);
            processes.push(Process::new(format!("client-{index}"), create).without_faults());
        }
        host(stage, processes, RegistryChecker::new(instances, is_transitive))
    }
}

/// A new leader cannot read for a while, so compaction may remove its barrier first.
fn reader_outage(draw: &mut Draw) -> Outage {
    Outage {
        from: Time::default(),
        starts: |_, request| matches!(request, Request::Produce(_)),
        hits: |_, request| matches!(request, Request::Fetch(_)),
        lasts_ms: draw.between(1_000, 3_000).into(),
        aftermath: Aftermath::Recovery,
    }
}

/// Two or three instances, with timeouts that faults often outlast.
pub(crate) fn instances(stage: &mut Stage, mut config: RegistryConfig) -> Vec<Process> {
    config.session_timeout_ms = stage.draw().between(600, 2_000);
    config.rebalance_timeout_ms = 2_000;
    config.read_timeout_ms = stage.draw().between(100, 1_000);
    config.request_timeout_ms = stage.draw().between(1_500, 6_000);

    let mut processes = Vec::new();
    for index in 0..stage.draw().between(2, 3) {
        let mut config = config.clone();
        config.is_eligible = index < 2 || stage.draw().between(0, 1) == 0;
        let process = Process::new(instance_name(index), move |cx| Registry::new(cx, config.clone()));
        processes.push(process.listening().starting_at(start_time(stage, index)));
    }
    processes
}
