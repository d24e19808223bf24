//! One node: its names, and what its Pod says about it.

use serde_json::Value;

use super::state::Member;
use crate::apply::Owner;
use crate::json::Json as _;
use crate::kubernetes::{Kind, Object};
use crate::pass::Pass;
use crate::workload::REVISION;

/// The reasons of a waiting container that only a change resolves.
const CANNOT_START: [&str; 8] = [
    "CrashLoopBackOff",
    "CreateContainerConfigError",
    "CreateContainerError",
    "ErrImageNeverPull",
    "ErrImagePull",
    "ImagePullBackOff",
    "InvalidImageName",
    "RunContainerError",
];

/// The name of the node's Pod, ConfigMap and Secret.
pub(super) fn name(owner: &Owner, id: i32, member: &Member) -> String {
    owner.name(&format!("{}-{id}", member.pool))
}

pub(super) fn host(owner: &Owner, id: i32, member: &Member) -> String {
    format!("{}.{}", name(owner, id, member), owner.host(&owner.name("kafka-brokers")))
}

pub(super) fn mount_path(volume: &str) -> String {
    format!("/var/lib/kafka/{volume}")
}

/// The log directory on a volume. It is not the root, which may contain `lost+found`.
pub(crate) fn log_directory(volume: &str, id: i32) -> String {
    format!("{}/kafka-log{id}", mount_path(volume))
}

#[derive(Clone, Debug)]
pub(super) struct Node {
    pub(super) id: i32,
    pub(super) name: String,
    pub(super) member: Member,
    pub(super) pod: Option<Object>,
    /// Whether the Pod needs a restart.
    pub(super) is_outdated: bool,
}

impl Node {
    /// `revisions` has the wanted revision of each Pod by its name.
    pub(super) fn new(pass: &Pass, owner: &Owner, id: i32, member: &Member, revisions: &Value) -> Self {
        let name = name(owner, id, member);
        let pod = pass.known(&owner.key(Kind::Pod, &name));
        let is_outdated = pod.as_ref().zip(revisions[&name].as_str()).is_some_and(|(pod, revision)| {
            let is_changed =
                pod.annotation(REVISION) != revision || pod.is_annotated("strimzi.io/manual-rolling-update");
            is_changed && !pod.is_terminating()
        });
        Self { id, name, member: member.clone(), pod, is_outdated }
    }

    pub(super) fn is_ready(&self) -> bool {
        self.pod.as_ref().is_some_and(|pod| pod.is("Ready") && !pod.is_terminating())
    }

    /// Why no process runs in the Pod, if none will without a change.
    pub(super) fn trouble(&self) -> Option<String> {
        let status = &self.pod.as_ref()?["status"];
        if let Some(condition) =
            status["conditions"].items().iter().find(|it| it["reason"] == "Unschedulable")
        {
            return Some(format!("Unschedulable: {}", condition["message"].text()));
        }
        let container = status["containerStatuses"].items().iter().find(|it| it["name"] == "kafka")?;
        let waiting = &container["state"]["waiting"];
        let message =
            container["lastState"]["terminated"]["message"].as_str().unwrap_or(waiting["message"].text());
        let reason = waiting["reason"].text();
        CANNOT_START.contains(&reason).then(|| format!("{reason}: {}", message.trim()))
    }
}

/// Whether the kubelet has given up a Pod, as after an eviction.
pub(super) fn has_ended(pod: &Object) -> bool {
    matches!(pod["status"]["phase"].text(), "Failed" | "Succeeded") && !pod.is_terminating()
}
