//! `klamm cluster status`: is all well, and if not, where.

use std::collections::BTreeMap;
use std::time::Duration;

use klamm_client::admin::{ClusterDescription, QuorumDescription, QuorumReplica};
use klamm_client::operations::quorum::replacement;
use klamm_wire::Str;
use serde_json::{Value, json};

use super::no_quorum::Reachability;
use super::{offline, risks};
use crate::connection::{AdminSession, ClusterOptions, split};
use crate::context::Context;
use crate::exit::{Exit, Failure, Outcome};
use crate::health::{Ills, Load, Member, lag, members, quorum_warnings, sum};
use crate::render::{print_json, print_line, print_table};

/// How long to wait for an election while a majority of the voters may be running.
const ELECTION_WAIT: Duration = Duration::from_secs(10);
/// How much longer to wait otherwise: the controllers may only be hidden from this host.
const LAST_WAIT: Duration = Duration::from_millis(500);

pub(super) fn run(context: &Context, options: &ClusterOptions) -> Outcome {
    let mut admin = AdminSession::open(options)?;
    let cluster = admin.describe_cluster()?;
    let (topics, failure) =
        split("cannot describe all topics", admin.describe_topics(None)?, |name: &Str| name.to_string());
    let mut quorum = admin.describe_quorum_soon()?;
    let mut controllers = Reachability::default();
    if quorum.is_none() {
        // The broker holds the request until there is a controller, and with it all later ones on that connection.
        let mut blocked = std::mem::replace(&mut admin, AdminSession::quiet(options, "klamm-admin")?);
        controllers = Reachability::probe(&mut admin, &cluster.brokers);
        let wait = if controllers.lacks_majority() { LAST_WAIT } else { ELECTION_WAIT };
        quorum = blocked.describe_quorum_within(wait)?;
    }
    let (loads, ills) = sum(&topics);
    let offline = offline::find(&mut admin, options, &topics, quorum.is_some());
    let warnings = match &quorum {
        Some(quorum) => {
            [quorum_warnings(quorum), risks::find(&mut admin, &cluster.brokers, quorum, &topics)].concat()
        }
        None => controllers.warnings(),
    };
    if context.is_json() {
        let mut all = as_json(&cluster, quorum.as_ref(), &loads, &ills);
        all["offline"] = offline::as_json(&offline);
        all["warnings"] = json!(warnings);
        if quorum.is_none() {
            all["controllers"] = controllers.as_json();
        }
        print_json(&all);
    } else {
        print(context, &cluster, quorum.as_ref().ok_or(&controllers), &loads, &ills);
        offline::print(context, &offline);
        if !warnings.is_empty() {
            print_line("");
        }
        warnings.iter().for_each(|warning| print_line(&format!("Warning: {warning}")));
    }
    if quorum.is_none() {
        return Err(Failure::new(
            Exit::Unreachable,
            "the cluster's metadata cannot change",
            controllers.summary(),
        )
        .next("start the missing controllers, or see \"The quorum is lost\" in docs/operate/runbook.md"));
    }
    failure.map_or(Ok(()), Err)
}

fn print(
    context: &Context,
    cluster: &ClusterDescription,
    quorum: Result<&QuorumDescription, &Reachability>,
    loads: &BTreeMap<i32, Load>,
    ills: &Ills,
) {
    print_line(&format!("Cluster {}", cluster.cluster_id));
    match quorum {
        Ok(quorum) => print_line(&format!(
            "Quorum   led by node {} in epoch {}, committed to offset {}",
            quorum.leader, quorum.leader_epoch, quorum.high_watermark
        )),
        Err(controllers) => print_line(&format!("Quorum   {}", controllers.summary())),
    }
    let age = if quorum.is_ok() { "" } else { " (last known state)" };
    print_line(&format!("Topics   {}{age}", ills.words()));
    print_line("");
    let rows = members(cluster, quorum.ok(), loads).into_iter().map(|member| {
        let Member { id, broker, load, role, lag } = member;
        let state = match broker {
            Some(broker) if broker.is_fenced => "fenced",
            Some(_) if quorum.is_err_and(|nodes| nodes.is_unreachable(id)) => "unreachable",
            Some(_) => "serving",
            None => "controller",
        };
        vec![
            id.to_string(),
            broker.map_or("-".into(), |broker| format!("{}:{}", broker.host, broker.port)),
            broker.and_then(|broker| broker.rack.as_deref()).unwrap_or("-").to_owned(),
            state.to_owned(),
            load.leads.to_string(),
            format!("{}/{}", load.in_sync, load.replicas),
            role.unwrap_or("-").to_owned(),
            lag.map_or("-".into(), |lag| lag.to_string()),
        ]
    });
    let headers = ["NODE", "ADDRESS", "RACK", "STATE", "LEADS", "IN SYNC", "QUORUM", "LAG"];
    print_table(context, &headers, rows.collect());
}

fn as_json(
    cluster: &ClusterDescription,
    quorum: Option<&QuorumDescription>,
    loads: &BTreeMap<i32, Load>,
    ills: &Ills,
) -> Value {
    let broker = |broker: &klamm_client::admin::ClusterBroker| {
        let load = loads.get(&broker.id).copied().unwrap_or_default();
        json!({
            "id": broker.id,
            "host": &*broker.host,
            "port": broker.port,
            "rack": broker.rack.as_deref(),
            "fenced": broker.is_fenced,
            "leads": load.leads,
            "replicas": load.replicas,
            "in_sync": load.in_sync,
        })
    };
    json!({
        "cluster_id": &*cluster.cluster_id,
        "brokers": cluster.brokers.iter().map(broker).collect::<Value>(),
        "quorum": quorum.map(quorum_as_json),
        "partitions": ills.partitions,
        "without_leader": ills.without_leader,
        "under_replicated": ills.under_replicated,
        "not_preferred": ills.not_preferred,
    })
}

/// The quorum for scripts.
pub(super) fn quorum_as_json(quorum: &QuorumDescription) -> Value {
    let replica = |replica: &QuorumReplica| {
        json!({
            "id": replica.id,
            "directory_id": replica.directory_id.to_base64(),
            "log_end_offset": replica.log_end_offset,
            "lag": lag(quorum, replica),
            "last_fetch_ms": replica.last_fetch_ms,
            "last_caught_up_ms": replica.last_caught_up_ms,
        })
    };
    let voter = |voter: &QuorumReplica| {
        let mut entry = replica(voter);
        entry["disk_replaced"] = json!(replacement(quorum, voter.id).is_some());
        entry
    };
    json!({
        "leader": quorum.leader,
        "epoch": quorum.leader_epoch,
        "high_watermark": quorum.high_watermark,
        "voters": quorum.voters.iter().map(voter).collect::<Value>(),
        "observers": quorum.observers.iter().map(replica).collect::<Value>(),
    })
}
