//! Gives the user and the kubelet their turns, and judges what the operators do.

use std::collections::{BTreeMap, BTreeSet};

use klamm_client::admin::QuorumDescription;
use klamm_client::operations::quorum::majority;
use klamm_common::security::sasl::Scram;
use klamm_core::image::{MetadataImage, PartitionState};
use klamm_service::{DEFAULT_CLUSTER, HttpEffect, RequestHead, Str};
use klamm_sim_host::waivers::PLACED_DURING_REMOVAL;
use klamm_sim_host::{Checker, Observation, Origin, Stage, Time, committed_records};
use klamm_wire::Uuid;
use klamm_wire::messages::{Request, Response};
use serde_json::Value;

use crate::kubelet::{Kubelet, machine, node_id};
use crate::process::LEASE_MS;
use crate::server::TICK;
use crate::store::{Change, Shared, Store, is_terminating, items, text};
use crate::user::{BROKERS_MIN, CLUSTER, User};
use crate::{DELETE, DRAIN, IDENTITY, LEASE, ORDERS, STOP};

/// The clocks of the processes drift, and the store knows the time only from tick to tick.
const LEASE_SLACK_MS: u64 = 100;

pub(crate) struct OperatorChecker {
    store: Shared,
    user: User,
    kubelet: Kubelet,
    /// How many changes of the store have been judged.
    judged: usize,
    /// The Pods whose deletion has been judged.
    deleted_pods: BTreeSet<String>,
    /// The nodes that a deletion has stopped and that are not ready yet, and their replicas that are not in sync yet. A stop is
    /// wrong only if one of these is missing: a fault may always strike just after a safety check.
    restarting: BTreeSet<i32>,
    recovering: BTreeSet<(i32, Str, i32)>,
    /// For each node that is being removed, the number of partitions of each topic when that began.
    leaving: BTreeMap<i32, BTreeMap<Uuid, usize>>,
    quorum: QuorumDescription,
    cluster_id: Option<String>,
    /// The holder of the Lease, and its last renewal.
    lease: (String, Time),
    acknowledged: BTreeSet<u64>,
}

fn partitions(image: &MetadataImage) -> impl Iterator<Item = (&Str, i32, &PartitionState)> {
    image
        .topics()
        .flat_map(|topic| topic.partitions.iter().map(move |(index, state)| (&topic.name, *index, state)))
}

/// The operator's record of a node.
fn phase(store: &Store, id: i32) -> Option<String> {
    let map = store.get("configmaps", &format!("{CLUSTER}-kafka-state"))?;
    let state: Value = serde_json::from_str(text(&map["data"]["state.json"])).ok()?;
    Some(text(&state["nodes"][id.to_string()]["phase"]).to_owned())
}

/// A scale-down below the replication factor is rejected before anything is moved.
fn judge_drain(stage: &mut Stage, operator: &Origin, head: &RequestHead) {
    let ids = head.query("brokerid").next().unwrap_or_default();
    let remaining = stage.brokers(0).count().saturating_sub(ids.split(',').count());
    let is_replicated =
        |image: &MetadataImage| partitions(image).any(|(_, _, state)| state.replicas.len() >= BROKERS_MIN);
    if remaining < BROKERS_MIN && stage.newest_image(0).is_some_and(is_replicated) {
        stage.violate(
            DRAIN,
            operator,
            format!("it drains the brokers {ids}, although at most {remaining} would remain"),
        );
    }
}

impl OperatorChecker {
    pub(crate) fn new(stage: &Stage, store: Shared, calm_at: Time) -> Self {
        Self {
            store,
            user: User::new(stage, calm_at),
            kubelet: Kubelet::default(),
            judged: 0,
            deleted_pods: BTreeSet::new(),
            restarting: BTreeSet::new(),
            recovering: BTreeSet::new(),
            leaving: BTreeMap::new(),
            quorum: QuorumDescription::default(),
            cluster_id: None,
            lease: Default::default(),
            acknowledged: BTreeSet::new(),
        }
    }

    fn tick(&mut self, stage: &mut Stage) {
        let shared = self.store.clone();
        let store = &mut *shared.lock();
        store.now = stage.now();
        self.note_recoveries(stage, store);
        self.judge_changes(stage, store);
        self.user.tick(stage, store);
        self.kubelet.tick(stage, store);
        self.judge_changes(stage, store);
    }

    fn note_recoveries(&mut self, stage: &Stage, store: &Store) {
        let pods = store.all("pods");
        let has_pod = |id: i32| pods.iter().any(|(name, pod)| node_id(name) == id && !is_terminating(pod));
        self.restarting.retain(|id| !has_pod(*id) || !stage.machines(0)[machine(stage, *id)].is_ready());
        let Some(image) = stage.newest_image(0) else { return };
        self.recovering.retain(|(id, topic, index)| {
            let state = image.topic(topic).and_then(|topic| topic.partitions.get(index));
            state.is_none_or(|it| {
                it.replicas.contains(id) && (self.restarting.contains(id) || !it.isr.contains(id))
            })
        });
    }

    fn note_removals(&mut self, stage: &Stage, store: &Store) {
        let Some(image) = stage.newest_image(0) else { return };
        for id in stage.brokers(0).map(|config| config.node_id) {
            if matches!(phase(store, id).as_deref(), Some("Leaving" | "Removed")) {
                self.leaving.entry(id).or_insert_with(|| {
                    image.topics().map(|topic| (topic.id, topic.partitions.len())).collect()
                });
            } else {
                self.leaving.remove(&id);
            }
        }
    }

    fn judge_changes(&mut self, stage: &mut Stage, store: &Store) {
        for change in &store.log[std::mem::replace(&mut self.judged, store.log.len())..] {
            let Change { name: (kind, name), object, .. } = change;
            match kind.as_str() {
                "pods"
                    if is_terminating(object)
                        && self.deleted_pods.insert(text(&object["metadata"]["uid"]).into()) =>
                {
                    self.judge_stop(stage, store, node_id(name), change.is_requested);
                }
                "persistentvolumeclaims" if is_terminating(object) => {
                    stage.violate(DELETE, name, "is deleted, although no pool has deleteClaim");
                }
                "configmaps" if name.ends_with("-kafka-state") => self.note_removals(stage, store),
                "persistentvolumeclaims" | "configmaps" => self.judge_identity(stage, name, object),
                "leases" => self.judge_lease(stage, text(&object["spec"]["holderIdentity"]), change),
                _ => {}
            }
        }
    }

    fn judge_stop(&mut self, stage: &mut Stage, store: &Store, id: i32, is_planned: bool) {
        let node = &stage.machines(0)[machine(stage, id)];
        let Some(image) = stage.newest_image(0) else { return };
        let mut wrong = None;
        let is_running = node.is_running() && !self.kubelet.has_stopped(machine(stage, id));
        if is_planned && is_running && !self.restarting.contains(&id) {
            let is_removed = phase(store, id).is_some_and(|phase| phase == "Removed");
            let is_new = |topic: &str, index: i32| {
                let before = self.leaving.get(&id).zip(image.topic(topic));
                before.is_some_and(|(counts, topic)| {
                    counts.get(&topic.id).is_none_or(|count| index as usize >= *count)
                })
            };
            let mut kept =
                partitions(image).filter(|(_, _, state)| is_removed && state.replicas.contains(&id));
            let kept =
                kept.find(|(topic, index, _)| !stage.waives(&PLACED_DURING_REMOVAL, is_new(topic, *index)));
            wrong = kept.map(|(topic, index, _)| {
                (DRAIN, format!("is removed while it has a replica of {topic}-{index}"))
            });
            wrong = wrong.or_else(|| Some((STOP, self.endangered(image, node.config(), id)?)));
        }
        self.restarting.insert(id);
        let own = partitions(image).filter(|(_, _, state)| state.replicas.contains(&id));
        self.recovering.extend(own.map(|(topic, index, _)| (id, topic.clone(), index)));
        stage.compared(if self.leaving.contains_key(&id) { DRAIN } else { STOP }, usize::from(is_planned));
        if let Some((check, sentence)) = wrong {
            stage.violate(check, format!("node {id}"), sentence);
        }
    }

    /// What the stop of a node would break because an earlier stop is not over.
    fn endangered(
        &self,
        image: &MetadataImage,
        config: &klamm_core::config::Config,
        id: i32,
    ) -> Option<String> {
        for (topic, index, state) in partitions(image).filter(|(_, _, state)| state.isr.contains(&id)) {
            let required =
                usize::try_from(image.topic_config(config, topic).min_insync_replicas).unwrap_or(1);
            let is_recovering = |other: &&i32| self.recovering.contains(&(**other, topic.clone(), index));
            let remaining = state.isr.iter().filter(|other| **other != id && !is_recovering(other)).count();
            if let Some(other) = state.replicas.iter().filter(|other| **other != id).find(is_recovering)
                && remaining < required.min(state.replicas.len())
            {
                return Some(format!(
                    "is stopped while node {other} recovers: {topic}-{index} keeps {remaining} of {required} in-sync replicas"
                ));
            }
        }
        let voters: Vec<i32> = self.quorum.voters.iter().map(|voter| voter.id).collect();
        let remaining =
            voters.iter().filter(|other| **other != id && !self.restarting.contains(other)).count();
        let is_lost = voters.len() >= 3 && voters.contains(&id) && remaining < majority(voters.len());
        is_lost.then(|| format!("is stopped while only {remaining} other voters of {voters:?} run"))
    }

    /// The first claim decides the cluster id, which every later configuration must have.
    fn judge_identity(&mut self, stage: &mut Stage, name: &str, object: &Value) {
        if let Ok(identity) =
            serde_json::from_str::<Value>(text(&object["metadata"]["annotations"]["klamm/node"]))
        {
            self.cluster_id.get_or_insert_with(|| text(&identity["clusterId"]).into());
        }
        let configured = text(&object["data"]["server.properties"])
            .lines()
            .find_map(|line| line.strip_prefix("cluster.id="));
        stage.compared(IDENTITY, usize::from(configured.is_some()));
        if let Some((configured, stored)) =
            configured.zip(self.cluster_id.as_ref()).filter(|(it, stored)| it != stored)
        {
            stage.violate(
                IDENTITY,
                name,
                format!("has the cluster id {configured}, but the volumes have {stored}"),
            );
        }
    }

    fn judge_lease(&mut self, stage: &mut Stage, holder: &str, change: &Change) {
        if !change.is_requested {
            return;
        }
        let (previous, renewed_at) = std::mem::replace(&mut self.lease, (holder.to_owned(), change.at));
        let is_taken = !holder.is_empty() && !previous.is_empty() && holder != previous;
        stage.compared(LEASE, usize::from(is_taken));
        if is_taken && change.at < renewed_at.after_ms(u64::from(LEASE_MS) - LEASE_SLACK_MS) {
            let age_ms = change.at.as_ms() - renewed_at.as_ms();
            stage.violate(
                LEASE,
                holder,
                format!("takes the Lease {age_ms} ms after {previous} has renewed it"),
            );
        }
    }

    /// A resource that is not ready in its current generation.
    fn unready_resource(store: &Store) -> Option<String> {
        let kinds = ["kafkas", "kafkanodepools", "kafkatopics", "kafkausers"];
        let (name, resource) = kinds.into_iter().flat_map(|kind| store.all(kind)).find(|(_, it)| {
            let is_ready = items(&it["status"]["conditions"])
                .iter()
                .any(|it| it["type"] == "Ready" && it["status"] == "True");
            !is_ready
                || is_terminating(it)
                || it["status"]["observedGeneration"] != it["metadata"]["generation"]
        })?;
        Some(format!("{name} is not reconciled: {}", resource["status"]["conditions"]))
    }

    /// How the Pods and the cluster's members differ from the pools.
    fn wrong_nodes(&self, store: &Store, image: &MetadataImage) -> Option<String> {
        let (kafka, pods) = (&self.user.kafka["kafka"], store.all("pods"));
        let (mut brokers, mut controllers) = (BTreeSet::new(), BTreeSet::new());
        for (name, pool) in &self.user.pools {
            let ids: Vec<i32> =
                pods.iter().map(|(pod, _)| node_id(pod)).filter(|id| pool.ids.contains(id)).collect();
            if ids.len() != pool.replicas {
                return Some(format!("the pool {name} has the Pods {ids:?}, not {}", pool.replicas));
            }
            brokers.extend(ids.iter().copied().filter(|_| pool.is_broker));
            controllers.extend(ids.iter().copied().filter(|_| pool.is_controller));
        }
        let setting = kafka["config"]["num.io.threads"]
            .as_u64()
            .map(|count| format!("num.io.threads={count}\n"))
            .unwrap_or_default();
        let is_current = |name: &str, pod: &Value| {
            let is_configured = store
                .get("configmaps", name)
                .is_some_and(|it| text(&it["data"]["server.properties"]).contains(&setting));
            is_configured && pod["spec"]["containers"][0]["image"] == kafka["image"]
        };
        if let Some((name, _)) = pods.iter().find(|(name, pod)| !is_current(name, pod)) {
            return Some(format!("{name} has an old image or configuration"));
        }
        let voters: BTreeSet<i32> = self.quorum.voters.iter().map(|voter| voter.id).collect();
        let used: BTreeSet<i32> = partitions(image)
            .flat_map(|(_, _, it)| it.replicas.clone())
            .chain(image.brokers.keys().copied())
            .collect();
        (voters != controllers || used != brokers).then(|| {
            format!("the voters are {voters:?} and the brokers {used:?}, not {controllers:?} and {brokers:?}")
        })
    }

    /// How the topics and the users of the cluster differ from the resources.
    fn wrong_entities(&self, stage: &Stage, image: &MetadataImage) -> Option<String> {
        let config = stage.machines(0)[0].config();
        let topic = self.user.topics.iter().find(|(name, wanted)| {
            image.topic(name).map(|it| (it.partitions.len(), image.topic_config(config, name).retention_ms))
                != Some(**wanted)
        });
        let has_password = |name: &str| image.credential(Scram::Sha512, name).is_some();
        let user = self.user.users.iter().find(|name| !has_password(name));
        let mut deleted =
            self.user.deleted.iter().filter(|(_, was_managed)| **was_managed).map(|(name, _)| name);
        let name = topic
            .map(|(name, _)| name)
            .or(user)
            .or(deleted.find(|name| image.topic(name).is_some() || has_password(name)))?;
        Some(format!("{name} differs from its resource"))
    }
}

impl Checker for OperatorChecker {
    fn on_healed(&mut self, stage: &mut Stage) {
        self.kubelet.kill_stopped(stage);
    }

    fn observe(&mut self, stage: &mut Stage, origin: &Origin, observation: Observation<'_>) {
        match observation {
            Observation::Event(event) if event.name == TICK => self.tick(stage),
            Observation::Event(event) if event.name == "acknowledged" => {
                self.acknowledged.extend(event.integer("number").map(i64::cast_unsigned));
            }
            Observation::HttpSent(_, HttpEffect::Request(head, _))
                if head.uri.path().ends_with("/remove_broker") =>
            {
                judge_drain(stage, origin, head)
            }
            Observation::Request(Request::DeleteTopics(request)) => {
                let mut names =
                    request.topics.iter().filter_map(|topic| topic.name.as_ref()).chain(&request.topic_names);
                if let Some(name) = names.find(|name| !self.user.deleted.contains_key(&***name)) {
                    stage.violate(DELETE, origin, format!("deletes the topic {name}, whose resource exists"));
                }
            }
            Observation::Response { response: Response::DescribeQuorum(response), .. } => {
                let age = |quorum: &QuorumDescription| (quorum.leader_epoch, quorum.high_watermark);
                if let Some(quorum) =
                    QuorumDescription::from_response(response).ok().filter(|it| age(it) >= age(&self.quorum))
                {
                    self.quorum = quorum;
                }
            }
            _ => {}
        }
    }

    fn unfinished(&mut self, stage: &mut Stage) -> Option<String> {
        let Some(image) = stage.newest_image(0).filter(|_| self.user.has_finished()) else {
            return Some("the user has not finished, or no node runs".into());
        };
        let store = self.store.lock();
        let wrong = Self::unready_resource(&store)
            .or_else(|| self.wrong_nodes(&store, image))
            .or_else(|| self.wrong_entities(stage, image));
        wrong.or_else(|| {
            committed_records(stage, DEFAULT_CLUSTER, ORDERS)
                .is_none()
                .then(|| "the log cannot be read".into())
        })
    }

    fn check(&mut self, stage: &mut Stage) {
        let records = committed_records(stage, DEFAULT_CLUSTER, ORDERS).unwrap_or_default();
        let stored: BTreeSet<u64> = records.iter().filter_map(|record| record.number()).collect();
        if let Some(number) = self.acknowledged.difference(&stored).next() {
            stage.violate(DELETE, ORDERS, format!("lacks the acknowledged record {number}"));
        }
        stage.compared(DELETE, self.acknowledged.len());
        self.kubelet.release(stage);
    }
}
