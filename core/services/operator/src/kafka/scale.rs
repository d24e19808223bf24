//! Fills new brokers, and drains and removes the nodes that are leaving.

use klamm_client::admin::{AdminCall, ConfigChange, ConfigResource, ConfigResourceType};
use klamm_common::types::TopicPartition;
use klamm_wire::ErrorCode;
use serde_json::{Value, json};

use super::node::Node;
use super::state::{IDENTITY, Phase};
use super::survey::Survey;
use super::{Cluster, roll, voters};
use crate::access::Access;
use crate::balancer::{Balancer, Plan};
use crate::config::Flaw;
use crate::json::joined;
use crate::kubernetes::Kind;
use crate::kubernetes::api::ApiRequest;
use crate::pass::{Flow, Pass, fail, invalid, wait};

const DOWN: &str = "ScalingDown";
const UP: &str = "ScalingUp";
/// The settings that need this many brokers to create a topic.
const FACTORS: [&str; 4] = [
    "default.replication.factor",
    "offsets.topic.replication.factor",
    "transaction.state.log.replication.factor",
    "share.coordinator.state.topic.replication.factor",
];

fn brokers_in(cluster: &Cluster, phases: &[Phase]) -> Vec<i32> {
    cluster
        .nodes
        .iter()
        .filter(|it| it.member.is_broker && phases.contains(&it.member.phase))
        .map(|it| it.id)
        .collect()
}

/// Sets `status.autoRebalance`.
pub(super) fn report(pass: &mut Pass, cluster: &Cluster) {
    let modes = [
        ("remove-brokers", "RebalanceOnScaleDown", brokers_in(cluster, &[Phase::Leaving])),
        ("add-brokers", "RebalanceOnScaleUp", brokers_in(cluster, &[Phase::Joining, Phase::Filling])),
    ];
    let wanted = &cluster.spec.auto_rebalance;
    let active: Vec<_> =
        modes.iter().filter(|(mode, _, ids)| wanted.contains_key(*mode) && !ids.is_empty()).collect();
    let modes: Value = active.iter().map(|(mode, _, ids)| json!({"mode": mode, "brokers": ids})).collect();
    let status = json!({"state": active.first().map_or("Idle", |(_, state, _)| *state), "modes": modes});
    pass.status["autoRebalance"] = if wanted.is_empty() { Value::Null } else { status };
}

/// Returns once every node is active.
pub(super) fn scale(pass: &mut Pass, cluster: &Cluster, access: &Access) -> Flow {
    if let Some(node) = cluster.nodes.iter().find(|node| node.member.phase == Phase::Removed) {
        return clean_up(pass, cluster, access, node);
    }
    if cluster.state.restart.is_some() {
        return Ok(());
    }
    uncordon(pass, cluster, access)?;
    match cluster.nodes.iter().find(|node| node.member.phase == Phase::Leaving) {
        Some(node) => retire(pass, cluster, access, node),
        None => fill(pass, cluster),
    }
}

/// Lets the brokers that stay get replicas again, after a cancelled scale-down or under a reused id.
fn uncordon(pass: &mut Pass, cluster: &Cluster, access: &Access) -> Flow {
    let is_due =
        |node: &&Node| cluster.state.cordoned.contains(&node.id) && node.member.stays() && node.is_ready();
    let due: Vec<&Node> = cluster.nodes.iter().filter(is_due).collect();
    if due.is_empty() {
        return Ok(());
    }
    if cluster.spec.balancer.is_some() {
        Balancer::of(pass, &cluster.owner.resource)?.wait_until_idle(pass)?;
    }
    for node in due.iter().filter(|node| node.member.is_broker) {
        let resource = ConfigResource { kind: ConfigResourceType::Broker, name: node.id.to_string().into() };
        let call =
            AdminCall::AlterConfigs(resource, vec![ConfigChange::Unset("cordoned.log.dirs".into())], false);
        // A version that does not know the key has cordoned nothing.
        access.change(pass, call, &format!("uncordon broker {}", node.id), &[ErrorCode::INVALID_CONFIG])?;
    }
    let message = format!("The nodes {} are not cordoned.", joined(due.iter().map(|node| node.id)));
    cluster.conclude(pass, UP, message, |state| {
        state.cordoned.retain(|id| due.iter().all(|node| node.id != *id))
    })
}

/// Takes the next step towards the removal of a node.
fn retire(pass: &mut Pass, cluster: &Cluster, access: &Access, node: &Node) -> Flow {
    let (survey, leaving) = (Survey::take(pass, access)?, brokers_in(cluster, &[Phase::Leaving]));
    if !leaving.is_empty() {
        check_replication(cluster, &survey, &leaving)?;
    }
    let is_hasty = pass.config.has(Flaw::RemovedUndrained) && cluster.state.cordoned.contains(&node.id);
    if !is_hasty && leaving.iter().any(|id| survey.replicas_on(*id) > 0) {
        return drain(pass, cluster, &leaving);
    }
    if node.member.is_broker && roll::is_balancing(pass, cluster)? {
        return wait(
            DOWN,
            format!("Waiting to remove {}: the balancer may still give it replicas.", node.name),
        );
    }
    if node.member.is_controller {
        // Its successors get their votes first.
        voters::wait_for_all(pass, cluster, access)?;
        voters::remove(pass, access, &survey, node.id)?;
    }
    if let Some(obstacle) = survey.obstacle(node.id) {
        return wait(DOWN, format!("Waiting to remove {}: {obstacle}.", node.name));
    }
    cluster.conclude(pass, DOWN, format!("Removing {}.", node.name), |state| {
        state.set_phase(&[node.id], Phase::Removed)
    })
}

fn check_replication(cluster: &Cluster, survey: &Survey, leaving: &[i32]) -> Flow {
    let remaining = cluster.spec.brokers();
    let partitions = survey.partitions().map(|(topic, partition, it)| {
        let name = TopicPartition { topic: topic.clone(), partition };
        let factor = survey
            .reassignments
            .get(&name)
            .map_or(it.replicas.len(), |it| it.replicas.len().saturating_sub(it.removing.len()));
        (factor, topic)
    });
    let topic =
        partitions.max().map(|(factor, topic)| (factor, format!("the topic {topic} has {factor} replicas")));
    let setting = |key: &&str| {
        let factor: usize = cluster.spec.config.get(*key)?.parse().ok()?;
        Some((factor, format!("{key} is {factor}")))
    };
    match topic.into_iter().chain(FACTORS.iter().filter_map(setting)).find(|(factor, _)| *factor > remaining)
    {
        Some((_, why)) => fail(
            "ScaleDownRejected",
            format!(
                "Cannot remove the brokers {}: {why}, but only {remaining} would remain. Nothing was moved.",
                joined(leaving)
            ),
        ),
        None => Ok(()),
    }
}

fn drain(pass: &mut Pass, cluster: &Cluster, leaving: &[i32]) -> Flow {
    let ids = joined(leaving);
    if !cluster.spec.auto_rebalance.contains_key("remove-brokers") {
        let advice = "Move them with a KafkaRebalance, or add the mode remove-brokers to spec.cruiseControl.autoRebalance";
        return fail("ScaleDownBlocked", format!("The brokers {ids} still have replicas. {advice}."));
    }
    if !leaving.iter().all(|id| cluster.state.cordoned.contains(id)) {
        return cluster.conclude(pass, DOWN, format!("Cordoning the brokers {ids}."), |state| {
            state.cordoned.extend(leaving)
        });
    }
    start(pass, cluster, ("remove-brokers", "remove_broker"), &ids)?;
    wait(DOWN, format!("Moving the replicas off the brokers {ids}."))
}

fn fill(pass: &mut Pass, cluster: &Cluster) -> Flow {
    let (joining, new) =
        (brokers_in(cluster, &[Phase::Joining]), brokers_in(cluster, &[Phase::Joining, Phase::Filling]));
    if new.is_empty() {
        return Ok(());
    }
    if cluster.spec.auto_rebalance.contains_key("add-brokers") {
        if !joining.is_empty() {
            start(pass, cluster, ("add-brokers", "add_broker"), &joined(&joining))?;
            let message = format!("Moving replicas to the brokers {}.", joined(&joining));
            return cluster.conclude(pass, UP, message, |state| state.set_phase(&joining, Phase::Filling));
        }
        Balancer::of(pass, &cluster.owner.resource)?.wait_until_idle(pass)?;
    }
    cluster.conclude(pass, UP, format!("Added the brokers {}.", joined(&new)), |state| {
        state.set_phase(&new, Phase::Active)
    })
}

/// Starts the rebalance of a mode, with the options of its template, once the brokers that stay are ready.
fn start(pass: &Pass, cluster: &Cluster, (mode, endpoint): (&str, &'static str), ids: &str) -> Flow {
    if cluster.nodes.iter().any(|node| node.member.is_broker && node.member.stays() && !node.is_ready()) {
        return cluster.wait_for_pods();
    }
    let template = match cluster.spec.auto_rebalance[mode].as_str() {
        "" => Value::Null,
        name => match pass.get(&cluster.owner.key(Kind::KafkaRebalance, name))? {
            Some(template) => template["spec"].clone(),
            None => {
                return invalid(format!(
                    "The KafkaRebalance {name}, the template for {mode}, does not exist."
                ));
            }
        },
    };
    let balancer = Balancer::of(pass, &cluster.owner.resource)?;
    balancer.wait_until_idle(pass)?;
    balancer.plan(pass, &Plan::new(endpoint, &template).with("brokerid", ids), true).map(drop)
}

/// Stops a node that has no replicas and no vote, and then deletes its objects.
fn clean_up(pass: &mut Pass, cluster: &Cluster, access: &Access, node: &Node) -> Flow {
    let (owner, id, name) = (&cluster.owner, node.id, &node.name);
    match &node.pod {
        Some(pod) if pod.is_terminating() => return wait(DOWN, format!("Stopping {name}.")),
        Some(pod) => {
            return pass.conclude(ApiRequest::Delete(pod.clone()), DOWN, format!("Stopping {name}."));
        }
        None => {}
    }
    if node.member.is_broker {
        let survey = Survey::take(pass, access)?;
        if survey.replicas_on(id) > 0 {
            let message = format!("Starting {name} again, because it got a replica before it stopped.");
            return cluster.conclude(pass, DOWN, message, |state| state.set_phase(&[id], Phase::Leaving));
        }
        if let Some(obstacle) = survey.obstacle(id) {
            return wait(DOWN, format!("Waiting to unregister broker {id}: {obstacle}."));
        }
        let unknown = [ErrorCode::BROKER_ID_NOT_REGISTERED];
        access.change(pass, AdminCall::UnregisterBroker(id), &format!("unregister broker {id}"), &unknown)?;
    }
    let identity = cluster.state.identity(id);
    for volume in &cluster.spec.pools[&node.member.pool].volumes {
        match pass.known(&owner.key(Kind::PersistentVolumeClaim, format!("{}-{name}", volume.name))) {
            Some(claim) if claim.annotation(IDENTITY) != identity => {
                pass.write(claim.annotated(IDENTITY, identity.as_str()))?
            }
            Some(claim) if volume.spec["deleteClaim"] == true && !claim.is_terminating() => {
                pass.delete(&claim)?
            }
            _ => {}
        }
    }
    for kind in [Kind::ConfigMap, Kind::Secret] {
        pass.known(&owner.key(kind, name)).map_or(Ok(()), |object| pass.delete(&object))?;
    }
    cluster.conclude(pass, DOWN, format!("Removed {name}."), |state| {
        state.nodes.remove(&id);
        // A KafkaRebalance may have cordoned it, and that setting outlasts the broker.
        state.cordoned.insert(id);
    })
}
