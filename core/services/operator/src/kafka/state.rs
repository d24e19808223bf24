//! What the operator must remember about a cluster. It is kept in a ConfigMap, and each change is conditional on its version.
//!
//! Every claim and Pod has a copy of its node's part, from which a recreated resource recovers the state.
//!
//! | from | to | when |
//! |---|---|---|
//! | | `Joining` or `Active` | a pool has too few nodes |
//! | `Joining` | `Filling`, then `Active` | the balancer has begun, and has finished, moving replicas to it |
//! | any but `Removed` | `Leaving` | a pool has too many nodes |
//! | `Leaving` | `Joining` or `Active` | the pool has grown again |
//! | `Leaving` | `Removed` | it has no replicas and no vote |
//! | `Removed` | `Leaving` | it got a replica before its Pod stopped |
//! | `Removed` | | its objects are gone |

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use serde_json::json;

use super::pool::Pool;
use super::spec::{NAME_MAX, Spec};
use crate::apply::Owner;
use crate::config::Flaw;
use crate::json::Json as _;
use crate::kubernetes::{Key, Kind, Object};
use crate::outcome::Outcome;
use crate::pass::{Flow, Pass, fail, invalid, wait};

/// The annotation with an [`Identity`].
pub(super) const IDENTITY: &str = "klamm/node";
const SUFFIX: &str = "kafka-state";
const FILE: &str = "state.json";

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct State {
    pub(super) cluster_id: String,
    /// The first voters with their directory ids, until the quorum has formed. Later, an empty disk must never be formatted
    /// with them: it would vote without the log that its directory id stands for.
    pub(super) initial_controllers: BTreeMap<i32, String>,
    pub(super) nodes: BTreeMap<i32, Member>,
    pub(super) restart: Option<Restart>,
    /// The ids that the balancer may have cordoned, also those of removed brokers.
    pub(super) cordoned: BTreeSet<i32>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Member {
    pub(super) pool: String,
    pub(super) is_broker: bool,
    pub(super) is_controller: bool,
    /// Whether each volume is persistent, by name.
    pub(super) volumes: BTreeMap<String, bool>,
    pub(super) metadata_volume: String,
    pub(super) phase: Phase,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Phase {
    Joining,
    Filling,
    Active,
    Leaving,
    Removed,
}

/// The one Pod that may be deleted for a restart. It stays until its successor is in sync.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Restart {
    pub(super) node: i32,
    pub(super) pod_uid: String,
    /// The pass that has made the safety check.
    pub(super) pass: String,
}

/// A node's part of the state.
#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Identity {
    pub(super) cluster_id: String,
    initial_controllers: BTreeMap<i32, String>,
    pub(super) id: i32,
    member: Member,
}

impl Identity {
    pub(super) fn of(object: &Object) -> Option<Self> {
        serde_json::from_str(object.annotation(IDENTITY)).ok()
    }
}

impl Member {
    fn new(pool: &Pool, phase: Phase) -> Self {
        Self {
            pool: pool.resource.name().to_owned(),
            is_broker: pool.is_broker,
            is_controller: pool.is_controller,
            volumes: pool
                .volumes
                .iter()
                .map(|volume| (volume.name.clone(), volume.is_persistent()))
                .collect(),
            metadata_volume: pool.volumes[pool.metadata_volume].name.clone(),
            phase,
        }
    }

    pub(super) fn stays(&self) -> bool {
        !matches!(self.phase, Phase::Leaving | Phase::Removed)
    }
}

fn key(kafka: &Object) -> Key {
    Kind::ConfigMap.named(kafka.namespace(), format!("{}-{SUFFIX}", kafka.name()))
}

impl State {
    /// `None` if the cluster has none yet.
    pub(super) fn read(pass: &Pass, kafka: &Object) -> Flow<Option<Self>> {
        let Some(object) = pass.get(&key(kafka))? else { return Ok(None) };
        serde_json::from_str(object["data"][FILE].text()).map(Some).or_else(|error| {
            fail(
                "InvalidState",
                format!("{} is damaged: {error}. Delete it, and it is recovered.", object.key()),
            )
        })
    }

    /// Waits while a node restarts, so that no reassignment races its safety check.
    pub(crate) fn check_no_restart(pass: &Pass, kafka: &Object) -> Flow {
        match Self::read(pass, kafka)?.and_then(|state| state.restart) {
            Some(restart) => {
                wait("RollingRestart", format!("Waiting for the restart of node {}.", restart.node))
            }
            None => Ok(()),
        }
    }

    /// The ConfigMap with this state, in the version that the pass has read.
    pub(super) fn object(&self, pass: &Pass, owner: &Owner) -> Object {
        let text = serde_json::to_string(self).expect("its keys are numbers and text");
        let version = pass.known(&key(&owner.resource)).map(|live| live.version().to_owned());
        let object = owner.object(Kind::ConfigMap, &owner.name(SUFFIX), json!({"data": {FILE: text}}));
        object.edited(|json| json["metadata"].set("resourceVersion", version))
    }

    /// The annotation for the objects of a node.
    pub(super) fn identity(&self, id: i32) -> String {
        let mut member = self.nodes[&id].clone();
        if member.phase != Phase::Removed {
            member.phase = Phase::Active;
        }
        let (cluster_id, initial_controllers) = (self.cluster_id.clone(), self.initial_controllers.clone());
        serde_json::to_string(&Identity { cluster_id, initial_controllers, id, member })
            .expect("its keys are numbers and text")
    }

    pub(super) fn set_phase(&mut self, ids: &[i32], phase: Phase) {
        self.nodes.iter_mut().filter(|(id, _)| ids.contains(id)).for_each(|(_, member)| member.phase = phase);
    }

    /// Rejects the changes of a pool that would lose data.
    pub(super) fn check_pool(&self, pool: &Pool) -> Flow {
        let wanted = Member::new(pool, Phase::Active);
        for member in self.nodes.values().filter(|member| member.pool == wanted.pool) {
            let change =
                if (member.is_broker, member.is_controller) != (wanted.is_broker, wanted.is_controller) {
                    "its roles"
                } else if member
                    .volumes
                    .iter()
                    .any(|(name, is_persistent)| wanted.volumes.get(name) != Some(is_persistent))
                {
                    "the type of a volume, or remove one"
                } else if member.metadata_volume != wanted.metadata_volume {
                    "the volume with the metadata log"
                } else {
                    continue;
                };
            return invalid(format!(
                "The KafkaNodePool {} cannot change {change}. Undo that, add a new pool, and scale this one to 0.",
                wanted.pool
            ));
        }
        Ok(())
    }

    /// Adds and retires nodes until the pool has its number of replicas.
    fn resize(&mut self, pool: &Pool, joining: Phase) {
        let name = pool.resource.name();
        let ids = |state: &Self, select: &dyn Fn(&Member) -> bool| -> Vec<i32> {
            state.nodes.iter().filter(|(_, it)| it.pool == name && select(it)).map(|(id, _)| *id).collect()
        };
        for member in self.nodes.values_mut().filter(|member| member.pool == name) {
            *member = Member::new(pool, member.phase);
        }
        let mut staying = ids(self, &Member::stays);
        if staying.len() >= pool.replicas {
            staying.sort_by_key(|id| (!pool.remove_ids.contains(id), std::cmp::Reverse(*id)));
            return self.set_phase(&staying[..staying.len() - pool.replicas], Phase::Leaving);
        }
        let mut candidates = ids(self, &|member| member.phase == Phase::Leaving);
        // A node that is being removed frees its id soon.
        if ids(self, &|member| member.phase == Phase::Removed).is_empty() {
            let mut used: BTreeSet<i32> = self.nodes.keys().copied().collect();
            candidates.extend(
                pool.next_ids.iter().copied().chain(0..).filter(|id| used.insert(*id)).take(pool.replicas),
            );
        }
        let member = Member::new(pool, if pool.is_broker { joining } else { Phase::Active });
        self.nodes.extend(
            candidates.into_iter().take(pool.replicas - staying.len()).map(|id| (id, member.clone())),
        );
    }
}

/// Brings the state in line with the pools.
pub(super) fn update(pass: &mut Pass, owner: &Owner, spec: &Spec) -> Flow {
    let stored = State::read(pass, &owner.resource)?;
    let mut state = match stored.clone() {
        Some(state) => state,
        None => recover(pass, owner)?,
    };
    if let Some((id, member)) = state.nodes.iter().find(|(_, member)| !spec.pools.contains_key(&member.pool))
    {
        return invalid(format!(
            "Node {id} belongs to the KafkaNodePool {}, which is missing. Create it again; to remove its nodes, scale it to 0.",
            member.pool
        ));
    }
    let is_new = state.nodes.is_empty();
    let is_filled =
        !is_new && state.initial_controllers.is_empty() && spec.auto_rebalance.contains_key("add-brokers");
    for pool in spec.pools.values() {
        state.check_pool(pool)?;
        state.resize(pool, if is_filled { Phase::Joining } else { Phase::Active });
    }
    let mut names = state.nodes.iter().map(|(id, member)| super::node::name(owner, *id, member));
    if let Some(name) = names.find(|name| name.len() > NAME_MAX) {
        return invalid(format!("The name of the Pod {name} has more than {NAME_MAX} characters."));
    }
    if state.cluster_id.is_empty() {
        state.cluster_id = pass.rng.uuid().to_base64();
    }
    if is_new || state.initial_controllers.is_empty() && is_erased(pass, owner, &state) {
        let controllers = state.nodes.iter().filter(|(_, member)| member.is_controller && member.stays());
        state.initial_controllers = controllers.map(|(id, _)| (*id, pass.rng.uuid().to_base64())).collect();
    }
    let is_owned = pass.known(&key(&owner.resource)).is_some_and(|object| owner.owns(&object));
    if is_owned && stored.as_ref() == Some(&state) { Ok(()) } else { pass.write(state.object(pass, owner)) }
}

/// Whether nothing of the cluster is left: it has only ephemeral volumes, and no Pod.
fn is_erased(pass: &Pass, owner: &Owner, state: &State) -> bool {
    state.nodes.iter().all(|(id, member)| {
        let pod = owner.key(Kind::Pod, super::node::name(owner, *id, member));
        !member.volumes.values().any(|is_persistent| *is_persistent) && pass.known(&pod).is_none()
    })
}

/// The state that the claims and Pods of an earlier resource describe; an empty one if there are none.
fn recover(pass: &Pass, owner: &Owner) -> Flow<State> {
    let mut state = State::default();
    if pass.config.has(Flaw::VolumesIgnored) {
        return Ok(state);
    }
    let pods = owner.list(pass, Kind::Pod)?.into_iter().filter(|pod| Identity::of(pod).is_some());
    let mut is_formed = false;
    // The claims come last, because their annotations are kept current.
    for object in pods.chain(owner.list(pass, Kind::PersistentVolumeClaim)?) {
        if object.is_terminating() {
            return wait("ForeignObject", format!("Waiting for the deletion of {}.", object.key()));
        }
        let refused =
            |why: &str| Outcome::Failed("ForeignVolume", format!("{} {why}, and is not used.", object.key()));
        let identity = Identity::of(&object).ok_or_else(|| refused("was not created by this operator"))?;
        if !state.cluster_id.is_empty() && state.cluster_id != identity.cluster_id {
            return Err(refused("has another cluster id than the other volumes").into());
        }
        is_formed |= identity.initial_controllers.is_empty();
        (state.cluster_id, state.initial_controllers) = (identity.cluster_id, identity.initial_controllers);
        if identity.member.phase != Phase::Removed {
            state.nodes.insert(identity.id, identity.member);
        }
        // Whether the node was being drained is not known.
        state.cordoned.insert(identity.id);
    }
    if is_formed {
        state.initial_controllers.clear();
    }
    Ok(state)
}
