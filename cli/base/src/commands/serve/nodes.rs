//! `klamm serve --nodes N`: a cluster in one process.

use klamm_core::config::Config;
use klamm_net::TokioPlatform;
use klamm_net::cluster::control::Control;
use klamm_net::cluster::{Cluster, ClusterConfig};

use super::services::Services;
use super::{pages, panel, signals, supervisor, told};
use crate::context::Context;
use crate::exit::{Exit, Failure, Outcome};
use crate::logging::say;

/// What a topic of a cluster has unless it says otherwise: it survives the loss of any one node, and goes on.
const REPLICAS: u16 = 3;

/// How soon nodes miss each other, in milliseconds: `broker.session.timeout.ms` and its like. They are in one process, with no network
/// between them that could be slow, and somebody who kills one wants to see what follows.
const SESSION_MS: i64 = 2_000;
const HEARTBEAT_MS: i64 = 500;
const QUORUM_MS: i64 = 1_000;

/// The configuration that all nodes share, with defaults that make use of several of them.
pub(super) fn shared(node: Config, nodes: u16) -> Config {
    let replicas = nodes.min(REPLICAS);
    let replication_factor = i16::try_from(replicas).expect("at most three");
    let is_given = |key: &str| node.given.contains_key(key);
    let mut shared = node.clone();
    if !is_given("default.replication.factor") {
        shared.default_replication_factor = replication_factor;
    }
    if !is_given("offsets.topic.replication.factor") {
        shared.offsets_topic_replication_factor = replication_factor;
    }
    if !is_given("min.insync.replicas") && replicas == REPLICAS {
        shared.topic.min_insync_replicas = i32::from(REPLICAS) - 1;
    }
    for (key, value, target) in [
        ("broker.session.timeout.ms", SESSION_MS, &mut shared.broker_session_timeout_ms),
        ("broker.heartbeat.interval.ms", HEARTBEAT_MS, &mut shared.broker_heartbeat_interval_ms),
        ("controller.quorum.fetch.timeout.ms", QUORUM_MS, &mut shared.quorum_fetch_timeout_ms),
        ("controller.quorum.election.timeout.ms", QUORUM_MS / 2, &mut shared.quorum_election_timeout_ms),
    ] {
        if !is_given(key) {
            *target = value;
        }
    }
    shared
}

/// Keys of a properties file that say where a node stands in its cluster: `--nodes` decides that.
pub(super) fn refuse_places(node: &Config) -> Result<(), Failure> {
    const PLACES: [&str; 13] = [
        "advertised.listeners",
        "broker.id",
        "cluster.id",
        "controller.listener.names",
        "controller.quorum.bootstrap.servers",
        "controller.quorum.voters",
        "inter.broker.listener.name",
        "listeners",
        "log.dir",
        "log.dirs",
        "metadata.log.dir",
        "node.id",
        "process.roles",
    ];
    match PLACES.into_iter().find(|key| node.given.contains_key(*key)) {
        None => Ok(()),
        Some(key) => {
            let why = format!("{key} cannot be set together with --nodes");
            Err(Failure::new(Exit::Usage, "cannot start", why).next("remove the key from the file"))
        }
    }
}

/// Runs a cluster until it is told to stop.
pub(super) async fn serve(config: ClusterConfig, mut services: Services, context: &Context) -> Outcome {
    let mut signals = signals::Signals::new()
        .map_err(|error| Failure::new(Exit::Failure, "cannot install signal handlers", error))?;
    let started = Cluster::start_with(TokioPlatform::current(), &config, pages(&config.node)).await;
    let cluster = started.map_err(|error| told(&error))?;
    let control = Control::listen(&config.directory, cluster.clone());
    if let Err(error) = &control {
        tracing::warn!(%error, "`klamm cluster kill` and related commands cannot reach this cluster");
    }
    tokio::select! {
        ready = cluster.ready() => if let Err((id, why)) = ready {
            let _ = cluster.shutdown().await;
            return Err(Failure::new(Exit::Failure, format!("cannot start node {id}"), why));
        },
        () = signals.next() => return stop(cluster, services, &mut signals).await,
    }
    if services.start(cluster.members.iter().map(|member| member.address), &mut signals).await {
        panel::cluster(&config, &cluster, &services.urls(), context);
        supervisor::notify("READY=1");
        signals.next().await;
    }
    stop(cluster, services, &mut signals).await
}

async fn stop(cluster: Cluster, services: Services, signals: &mut signals::Signals) -> Outcome {
    supervisor::notify("STOPPING=1");
    say("shutting down all nodes; press Ctrl-C again to stop immediately");
    tokio::select! {
        (services, stopped) = async { (services.stop().await, cluster.shutdown().await) } => stopped.map_err(|failed| {
            let why: Vec<String> = failed.iter().map(|(id, why)| format!("node {id}: {why}")).collect();
            Failure::new(Exit::Failure, "some nodes did not shut down cleanly", why.join("; "))
                .next("the next start recovers the logs")
        }).and(services),
        () = signals.next_urgent() => {
            let why = "the shutdown was interrupted";
            Err(Failure::new(Exit::Interrupted, "stopped immediately", why).next("the next start recovers the logs"))
        }
    }
}
