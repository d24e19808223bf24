//! Rolling restarts.
//!
//! A restart is recorded in the state before its Pod is deleted, and the record stays until the node is in sync and leads
//! again. So one node restarts at a time, even if an operator crashes or a request of a former one arrives late. No check is
//! ever skipped after a time: a node that does not recover stops the rollout.

use std::collections::BTreeSet;

use klamm_client::admin::{AdminCall, ElectionType};
use klamm_common::types::TopicPartition;
use klamm_service::http::Method;
use klamm_wire::ErrorCode;

use super::Cluster;
use super::listeners::HTTP_PORT;
use super::node::{self, Node};
use super::services::format_address;
use super::state::{Phase, Restart};
use super::survey::{self, Survey};
use crate::access::Access;
use crate::balancer::Balancer;
use crate::config::Flaw;
use crate::json::Json as _;
use crate::kubernetes::Object;
use crate::kubernetes::api::{ApiRequest, HttpRequest};
use crate::pass::{Flow, Pass, attempt, wait};

const REASON: &str = "RollingRestart";

/// Replaces a Pod in which no process runs. That needs no check, so a broken node never blocks its own repair.
pub(super) fn replace_stuck_pods(pass: &mut Pass, cluster: &Cluster) -> Flow {
    for node in &cluster.nodes {
        if let Some(pod) = &node.pod
            && (node::has_ended(pod) || node.is_outdated && node.trouble().is_some())
        {
            return delete(pass, pod, "which cannot start");
        }
    }
    Ok(())
}

/// While no broker serves, nothing can be checked or lost: replaces an outdated Pod that waits for the quorum.
pub(super) fn replace_unready_pods(pass: &mut Pass, cluster: &Cluster) -> Flow {
    for node in cluster.nodes.iter().filter(|node| node.is_outdated && !node.is_ready()) {
        if let Some(pod) = &node.pod
            && waits_for_controller(pass, pod)?
        {
            return delete(pass, pod, "which cannot join the cluster");
        }
    }
    Ok(())
}

/// Whether an unready node says that it waits for the controller. Otherwise it may be recovering its logs, and is left alone.
fn waits_for_controller(pass: &Pass, pod: &Object) -> Flow<bool> {
    let Some(address) = pod["status"]["podIP"].as_str() else { return Ok(false) };
    let request =
        HttpRequest::new(Method::GET, format!("http://{}/readyz", format_address(address, HTTP_PORT)));
    Ok(attempt(pass.http(request, ""))?
        .is_ok_and(|it| it.status == 503 && it.body.text().contains("the controller has")))
}

fn delete(pass: &mut Pass, pod: &Object, why: &str) -> Flow {
    pass.conclude(ApiRequest::Delete(pod.clone()), REASON, format!("Restarting {}, {why}.", pod.name()))
}

/// Deletes the Pod of a restart that this pass has recorded. It withdraws a restart that another pass has left undone.
pub(super) fn execute(pass: &mut Pass, cluster: &Cluster) -> Flow {
    let Some(restart) = &cluster.state.restart else { return Ok(()) };
    let pod = cluster.node(restart.node).and_then(|node| node.pod.as_ref());
    let Some(pod) = pod.filter(|pod| pod.uid() == restart.pod_uid && !pod.is_terminating()) else {
        return Ok(());
    };
    if restart.pass == pass.id && survey::is_fresh(pass)? {
        return delete(pass, pod, "which is safe to stop");
    }
    // A deletion names the Pod's version, so this change makes one that is still under way fail.
    if pod.annotation("klamm/restart-withdrawn") != pass.id {
        pass.write(pod.annotated("klamm/restart-withdrawn", pass.id.as_str()))?;
    }
    cluster.conclude(pass, REASON, format!("Checking {} again.", pod.name()), |state| state.restart = None)
}

/// Finishes the restart in progress, or records the next one. Returns once no Pod is outdated.
pub(super) fn roll(pass: &mut Pass, cluster: &Cluster, access: &Access) -> Flow {
    let mut outdated: Vec<&Node> = cluster.nodes.iter().filter(|node| node.is_outdated).collect();
    if outdated.is_empty() && cluster.state.restart.is_none() {
        return Ok(());
    }
    let survey = Survey::take(pass, access)?;
    let mut obstacle = None;
    if let Some(restart) = &cluster.state.restart {
        obstacle = Some(finish(pass, cluster, access, &survey, restart)?);
        // These restarts take away nothing that works, and the previous node may need them.
        outdated.retain(|node| node.id == restart.node || !node.is_ready());
    }
    let leader = survey.liveness.quorum().leader;
    outdated.sort_by_key(|node| (node.is_ready(), node.id == leader, !node.member.is_controller, node.id));
    for node in outdated {
        // The leader goes last, unless its own replicas are what the others wait for.
        if node.id == leader && obstacle.is_some() && node.is_ready() && survey.lagging_replicas(leader) == 0
        {
            continue;
        }
        match check(pass, cluster, &survey, node)? {
            Some(why) => obstacle = obstacle.or(Some(format!("Waiting to restart {}: {why}.", node.name))),
            None => return record(pass, cluster, node),
        }
    }
    wait(REASON, obstacle.unwrap_or_default())
}

/// Ends the pass by clearing the record if the node is back. Otherwise returns what it lacks.
fn finish(
    pass: &mut Pass,
    cluster: &Cluster,
    access: &Access,
    survey: &Survey,
    restart: &Restart,
) -> Flow<String> {
    let id = restart.node;
    if let Some(node) = cluster.node(id).filter(|node| node.member.phase != Phase::Removed) {
        let (name, lagging) = (&node.name, survey.lagging_replicas(id));
        if let Some(trouble) = node.trouble() {
            return Ok(format!("Waiting for {name}: {trouble}"));
        }
        let is_hasty = pass.config.has(Flaw::RestartUnchecked);
        let is_back =
            survey.liveness.is_current(id) && (!node.member.is_broker || survey.unfenced.contains(&id));
        if !is_hasty && (!node.is_ready() || !is_back) {
            return Ok(format!("Waiting for {name} to start."));
        }
        if !is_hasty && lagging > 0 {
            return Ok(format!("Waiting for the replicas of {name} to catch up."));
        }
        let unled = survey
            .partitions()
            .filter(|(_, _, it)| it.replicas.first() == Some(&id) && it.leader != Some(id));
        let unled: BTreeSet<_> =
            unled.map(|(topic, partition, _)| TopicPartition { topic: topic.clone(), partition }).collect();
        if !is_hasty && !unled.is_empty() {
            let call = AdminCall::ElectLeaders(ElectionType::Preferred, Some(unled));
            access.change(pass, call, "elect the preferred leaders", &[ErrorCode::ELECTION_NOT_NEEDED])?;
        }
    }
    cluster.conclude(pass, REASON, format!("Node {id} has restarted."), |state| state.restart = None)
}

/// Why a node must not be restarted now.
fn check(pass: &Pass, cluster: &Cluster, survey: &Survey, node: &Node) -> Flow<Option<String>> {
    let voters = &survey.liveness.quorum().voters;
    let loses_vote = voters.iter().any(|it| it.id == node.id)
        && node.member.volumes.get(&node.member.metadata_volume) == Some(&false);
    if loses_vote && voters.len() < 3 && cluster.nodes.len() > 1 {
        return Ok(Some(
            "its metadata log is ephemeral, and the quorum cannot recover with fewer than three voters"
                .into(),
        ));
    }
    if let Some(pod) = node.pod.as_ref().filter(|_| !node.is_ready()) {
        if !waits_for_controller(pass, pod)? {
            return Ok(Some("it is still starting, and may be recovering its logs".into()));
        }
    } else if !survey.reassignments.is_empty() || is_balancing(pass, cluster)? {
        return Ok(Some("replicas are being reassigned".into()));
    }
    Ok(survey.obstacle(node.id).filter(|_| !pass.config.has(Flaw::RestartUnchecked)))
}

/// A balancer that does not respond starts no reassignment either.
pub(super) fn is_balancing(pass: &Pass, cluster: &Cluster) -> Flow<bool> {
    let executing =
        Balancer::of(pass, &cluster.owner.resource).and_then(|it| it.is_executing(pass, "before a restart"));
    Ok(attempt(executing)?.unwrap_or(false))
}

/// Writes the record. The next step of this pass finds it in [`execute`].
fn record(pass: &Pass, cluster: &Cluster, node: &Node) -> Flow {
    let pod_uid = node.pod.as_ref().map_or("", Object::uid).to_owned();
    let mut state = cluster.state.clone();
    state.restart = Some(Restart { node: node.id, pod_uid, pass: pass.id.clone() });
    pass.write(state.object(pass, &cluster.owner))
}
