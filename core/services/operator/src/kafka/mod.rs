//! The Kafka resource: the objects of a cluster, and the changes to its running nodes.
//!
//! A pass first *provisions*: it writes Secrets, Services, claims and missing Pods, which disturbs no running node. Then it
//! *operates*: it takes at most one step that does, such as a restart or a change of the voters.

mod features;
mod listeners;
mod manifest;
mod node;
pub(crate) mod pool;
mod provision;
mod roll;
mod scale;
mod services;
mod spec;
pub(crate) mod state;
mod survey;
mod voters;

use serde_json::{Value, json};

use crate::access::Access;
use crate::apply::{Owner, check_paused};
use crate::json::{Json as _, joined};
use crate::kubernetes::{Kind, Object};
use crate::outcome::Outcome;
use crate::pass::{Flow, Pass, attempt, wait};
use node::Node;
use spec::Spec;
use state::State;

pub(crate) use node::log_directory;
#[cfg(test)]
pub(crate) use pool::{parse_ids, parse_quantity};

/// A provisioned cluster.
struct Cluster {
    owner: Owner,
    spec: Spec,
    state: State,
    nodes: Vec<Node>,
}

pub(crate) fn reconcile(pass: &mut Pass, kafka: &Object) -> Flow<Outcome> {
    if kafka.is_terminating() {
        return Ok(Outcome::Gone);
    }
    let owner = Owner::new(kafka);
    pass.once("read", |pass| read(pass, &owner))?;
    let cluster = match attempt(provisioned(pass, &owner))? {
        Ok(cluster) => cluster,
        Err(outcome) => {
            provision::restore_pods(pass, &owner)?;
            return Ok(outcome);
        }
    };
    cluster.operate(pass)?;
    pass.status.set("kafkaVersion", kafka["spec"]["kafka"]["version"].clone());
    pass.status.set("operatorLastSuccessfulVersion", env!("CARGO_PKG_VERSION"));
    Ok(Outcome::READY)
}

/// Reads the objects of the cluster. The Pods come before the state, so that the state is at least as new as they are.
fn read(pass: &Pass, owner: &Owner) -> Flow {
    for kind in [Kind::Pod, Kind::ConfigMap, Kind::Secret, Kind::PersistentVolumeClaim, Kind::Service] {
        let is_foreign = |it: &Object| {
            let owners = it["metadata"]["ownerReferences"].items();
            owners.iter().any(|it| it["kind"] == "Kafka" || it["kind"] == "StrimziPodSet") && !owner.owns(it)
        };
        if let Some(object) = owner.list(pass, kind)?.into_iter().find(is_foreign) {
            return wait(
                "ForeignObject",
                format!("Waiting for the deletion of {}, which has another owner.", object.key()),
            );
        }
    }
    Ok(())
}

fn provisioned(pass: &mut Pass, owner: &Owner) -> Flow<Cluster> {
    check_paused(&owner.resource)?;
    let spec = Spec::read(pass, owner)?;
    pass.once("state", |pass| state::update(pass, owner, &spec))?;
    let state = State::read(pass, &owner.resource)?.unwrap_or_default();
    pass.status.set("clusterId", state.cluster_id.as_str());
    pass.status.set("kafkaNodePools", Value::from_iter(spec.pools.keys().map(|name| json!({"name": name}))));
    let revisions = pass.once("provision", |pass| provision::provision(pass, owner, &spec, &state))?;
    let nodes =
        state.nodes.iter().map(|(id, member)| Node::new(pass, owner, *id, member, &revisions)).collect();
    Ok(Cluster { owner: owner.clone(), spec, state, nodes })
}

impl Cluster {
    fn operate(&self, pass: &mut Pass) -> Flow {
        scale::report(pass, self);
        roll::replace_stuck_pods(pass, self)?;
        if !self.nodes.iter().any(|node| node.member.is_broker && node.is_ready()) {
            roll::replace_unready_pods(pass, self)?;
            return self.wait_for_pods();
        }
        let access = Access::new(pass, &self.owner.resource)?;
        roll::execute(pass, self)?;
        features::report(pass, &access)?;
        voters::note_formed(pass, self, &access)?;
        voters::add(pass, self, &access)?;
        // Scaling may wait for a node that only a restart repairs, so it does not block restarts. They wait for reassignments.
        let scaling = attempt(scale::scale(pass, self, &access))?;
        let rolling = attempt(roll::roll(pass, self, &access))?;
        scaling?;
        rolling?;
        self.wait_for_pods()?;
        voters::wait_for_all(pass, self, &access)?;
        features::raise(pass, self, &access)
    }

    fn wait_for_pods(&self) -> Flow {
        let unready: Vec<&Node> = self.nodes.iter().filter(|node| !node.is_ready()).collect();
        if unready.is_empty() {
            return Ok(());
        }
        let names = joined(unready.iter().map(|node| &node.name));
        let trouble = unready.iter().find_map(|node| Some((node, node.trouble()?)));
        match trouble {
            Some((node, trouble)) => {
                wait("PodsNotReady", format!("Waiting for {names}. {}: {trouble}", node.name))
            }
            None => wait("PodsNotReady", format!("Waiting for {names}.")),
        }
    }

    fn node(&self, id: i32) -> Option<&Node> {
        self.nodes.iter().find(|node| node.id == id)
    }

    /// Ends the pass with a change of the state.
    fn conclude<T>(
        &self,
        pass: &mut Pass,
        reason: &'static str,
        message: String,
        change: impl FnOnce(&mut State),
    ) -> Flow<T> {
        let mut state = self.state.clone();
        change(&mut state);
        let request = crate::pass::write_request(state.object(pass, &self.owner));
        pass.conclude(request, reason, message)
    }
}
