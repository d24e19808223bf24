//! The KafkaNodePool resource. The pass of its Kafka manages the nodes; its own pass keeps its finalizer and its status.

use std::collections::BTreeSet;

use serde_json::Value;

use super::state::State;
use crate::apply::{add_finalizer, finalize, parent, required_parent};
use crate::fields;
use crate::json::{Json as _, joined};
use crate::kubernetes::{CLUSTER_LABEL, Kind, Object};
use crate::outcome::Outcome;
use crate::pass::{Flow, Pass, invalid, wait};
use crate::workload::{CONTAINER_FIELDS, POD_FIELDS};

/// Keeps a deleted pool until its nodes have been drained and removed.
pub(super) const FINALIZER: &str = "klamm/node-pool";
pub(super) const POOL_LABEL: &str = "strimzi.io/pool-name";
const REPLICAS_MAX: usize = 1_000;
const VOLUME_FIELDS: &str =
    "type id size class deleteClaim selector sizeLimit kraftMetadata volumeAttributesClass";
const SUPPORTED: [(&str, &str); 6] = [
    ("spec", "replicas roles resources"),
    ("spec.storage", VOLUME_FIELDS),
    ("spec.storage.volumes", VOLUME_FIELDS),
    ("spec.template", "persistentVolumeClaim"),
    ("spec.template.pod", POD_FIELDS),
    ("spec.template.kafkaContainer", CONTAINER_FIELDS),
];

#[derive(Clone, Debug)]
pub(super) struct Pool {
    pub(super) resource: Object,
    /// Zero while the pool is being deleted.
    pub(super) replicas: usize,
    pub(super) is_broker: bool,
    pub(super) is_controller: bool,
    pub(super) volumes: Vec<Volume>,
    /// The index of the volume with the metadata log.
    pub(super) metadata_volume: usize,
    /// The preferred ids of nodes to add, and of nodes to remove.
    pub(super) next_ids: Vec<i32>,
    pub(super) remove_ids: Vec<i32>,
}

#[derive(Clone, Debug)]
pub(super) struct Volume {
    /// `data`, or `data-ID` in a JBOD.
    pub(super) name: String,
    pub(super) spec: Value,
}

impl Volume {
    pub(super) fn is_persistent(&self) -> bool {
        self.spec["type"] == "persistent-claim"
    }
}

impl Pool {
    pub(super) fn read(resource: &Object) -> Flow<Self> {
        fields::refuse_security(fields::unsupported(&resource["spec"], &SUPPORTED))?;
        let spec = &resource["spec"];
        let Some(replicas) = spec["replicas"].integer().filter(|replicas| *replicas <= REPLICAS_MAX) else {
            return invalid(format!("spec.replicas must be from 0 to {REPLICAS_MAX}."));
        };
        let [is_broker, is_controller] =
            ["broker", "controller"].map(|role| spec["roles"].items().contains(&role.into()));
        if !is_broker && !is_controller {
            return invalid("spec.roles must contain broker, controller or both.");
        }
        let volumes = volumes(&spec["storage"])?;
        let marked: Vec<usize> =
            (0..volumes.len()).filter(|it| volumes[*it].spec["kraftMetadata"] == "shared").collect();
        if marked.len() > 1 {
            return invalid("spec.storage: only one volume can have kraftMetadata.");
        }
        let ids = |key: &str| match parse_ids(resource.annotation(key)) {
            Some(ids) => Ok(ids),
            None => {
                invalid(format!("The annotation {key} must be a list of ids and ranges, such as [3, 5-7]."))
            }
        };
        Ok(Self {
            resource: resource.clone(),
            replicas: if resource.is_terminating() { 0 } else { replicas },
            is_broker,
            is_controller,
            metadata_volume: marked.first().copied().unwrap_or(0),
            volumes,
            next_ids: ids("strimzi.io/next-node-ids")?,
            remove_ids: ids("strimzi.io/remove-node-ids")?,
        })
    }
}

/// The volumes in the order of their ids.
fn volumes(storage: &Value) -> Flow<Vec<Volume>> {
    let mut volumes = vec![Volume { name: "data".into(), spec: storage.clone() }];
    if storage["type"] == "jbod" {
        let listed = storage["volumes"].items();
        let ids: BTreeSet<u32> = listed.iter().filter_map(|volume| volume["id"].integer()).collect();
        if ids.is_empty() || ids.len() != listed.len() {
            return invalid(
                "spec.storage: a jbod needs at least one volume, and each needs an id of its own.",
            );
        }
        volumes =
            listed.iter().map(|it| Volume { name: format!("data-{}", it["id"]), spec: it.clone() }).collect();
        volumes.sort_by_key(|volume| volume.spec["id"].as_u64());
    }
    match volumes.iter().find(|it| it.is_persistent() && parse_quantity(it.spec["size"].text()).is_none()) {
        Some(volume) => {
            invalid(format!("spec.storage: the volume {} needs a size, such as 100Gi.", volume.name))
        }
        None => Ok(volumes),
    }
}

/// A positive number of bytes, as Kubernetes writes it.
pub(crate) fn parse_quantity(text: &str) -> Option<f64> {
    let units =
        ["k", "M", "G", "T", "P", "E"].into_iter().zip(1..).map(|(unit, power)| (unit, 1000f64.powi(power)));
    let binary = ["Ki", "Mi", "Gi", "Ti", "Pi", "Ei"]
        .into_iter()
        .zip(1..)
        .map(|(unit, power)| (unit, 1024f64.powi(power)));
    let mut units = units.chain(binary).chain([("m", 0.001), ("", 1.0)]);
    let (number, factor) = units.find_map(|(unit, factor)| Some((text.strip_suffix(unit)?, factor)))?;
    Some(number.parse::<f64>().ok()? * factor).filter(|bytes| bytes.is_finite() && *bytes > 0.0)
}

/// `[3, 5-7]`. A range gives only as many ids as a pool can have.
pub(crate) fn parse_ids(text: &str) -> Option<Vec<i32>> {
    let mut ids = Vec::new();
    let items = text.trim().trim_start_matches('[').trim_end_matches(']').split(',');
    for item in items.map(str::trim).filter(|item| !item.is_empty()) {
        let (first, last) = item.split_once('-').unwrap_or((item, item));
        let range = first.trim().parse::<i32>().ok()?..=last.trim().parse().ok()?;
        if range.is_empty() {
            return None;
        }
        ids.extend(range.take(REPLICAS_MAX - ids.len()));
    }
    Some(ids)
}

pub(crate) fn reconcile(pass: &mut Pass, resource: &Object) -> Flow<Outcome> {
    if resource.is_terminating() {
        return finalize(pass, resource, FINALIZER, |pass| {
            let Some(kafka) = parent(pass, resource, Kind::Kafka)? else { return Ok(()) };
            match &report_nodes(pass, resource, &kafka)?[..] {
                [] => Ok(()),
                ids => wait(
                    "Scaling",
                    format!("Waiting for the removal of the nodes {}: see the Kafka's status.", joined(ids)),
                ),
            }
        });
    }
    fields::report(pass, fields::unsupported(&resource["spec"], &SUPPORTED))?;
    let pool = Pool::read(resource)?;
    if !resource.label(CLUSTER_LABEL).is_empty() {
        add_finalizer(pass, resource, FINALIZER)?;
    }
    let kafka = required_parent(pass, resource, Kind::Kafka)?;
    let count = report_nodes(pass, resource, &kafka)?.len();
    if let Some(state) = State::read(pass, &kafka)? {
        state.check_pool(&pool)?;
    }
    match count == pool.replicas {
        true => Ok(Outcome::READY),
        false => wait(
            "Scaling",
            format!("The pool has {count} of {} nodes: see the Kafka's status.", pool.replicas),
        ),
    }
}

fn report_nodes(pass: &mut Pass, resource: &Object, kafka: &Object) -> Flow<Vec<i32>> {
    let Some(state) = State::read(pass, kafka)? else { return Ok(Vec::new()) };
    let ids: Vec<i32> =
        state.nodes.iter().filter(|(_, it)| it.pool == resource.name()).map(|(id, _)| *id).collect();
    pass.status.set("nodeIds", ids.clone());
    pass.status.set("replicas", ids.len());
    pass.status.set("clusterId", state.cluster_id);
    pass.status.set("roles", resource["spec"]["roles"].clone());
    pass.status
        .set("labelSelector", format!("{CLUSTER_LABEL}={},{POOL_LABEL}={}", kafka.name(), resource.name()));
    Ok(ids)
}
