//! What Kubernetes does with objects: it runs Pods on the simulated machines, rolls out Deployments, and collects garbage.

use std::collections::BTreeMap;

use klamm_sim_host::{Stage, Time};
use serde_json::{Value, json};

use crate::store::{Store, is_terminating, text};

/// An image that never starts.
pub(crate) const BROKEN_IMAGE: &str = "klamm:broken";
/// A node that has not stopped after this time is killed.
const GRACE_MS: u64 = 3_000;
/// The first few restarts take this long, as if the image had to be pulled.
const SLOW_START_MS: u64 = 3_000;
const SLOW_STARTS: u32 = 3;

/// The node id in the name of a Pod or a claim.
pub(crate) fn node_id(name: &str) -> i32 {
    name.rsplit('-').next().and_then(|id| id.parse().ok()).expect("the name ends with a node id")
}

pub(crate) fn machine(stage: &Stage, id: i32) -> usize {
    stage
        .machines(0)
        .iter()
        .position(|it| it.config().node_id == id)
        .expect("the pools name the ids of the machines")
}

#[derive(Debug, Default)]
pub(crate) struct Kubelet {
    /// The machines that must be down, and since when. All run at first, so their first Pod finds them started.
    stopped: BTreeMap<usize, Time>,
    starts: u32,
}

impl Kubelet {
    pub(crate) fn tick(&mut self, stage: &mut Stage, store: &mut Store) {
        for (name, pod) in store.all("pods") {
            self.sync(stage, store, &name, &pod);
        }
        for (&machine, since) in &self.stopped {
            match since.after_ms(GRACE_MS) <= stage.now() {
                true => stage.kill_node(0, machine),
                false => stage.stop_node(0, machine),
            }
        }
        for (name, deployment) in store.all("deployments") {
            let generation = &deployment["metadata"]["generation"];
            if deployment["status"]["observedGeneration"] != *generation {
                let status = json!({"observedGeneration": generation, "replicas": 1, "updatedReplicas": 1, "readyReplicas": 1});
                store.edit("deployments", &name, |it| it["status"] = status);
            }
        }
        // A few at a time, so that a recreated resource meets the objects of its predecessor.
        for name in store.orphans().iter().take(2) {
            store.delete(name, &Value::Null);
        }
    }

    fn sync(&mut self, stage: &mut Stage, store: &mut Store, name: &str, pod: &Value) {
        let machine = machine(stage, node_id(name));
        let is_broken = text(&pod["spec"]["containers"][0]["image"]) == BROKEN_IMAGE
            || store.get("configmaps", name).is_none();
        let is_new = pod["status"].is_null() || !pod["status"]["containerStatuses"].is_null();
        if is_terminating(pod) || is_new && is_broken {
            self.stopped.entry(machine).or_insert(stage.now());
        } else if let Some(since) = self.stopped.get(&machine)
            && (self.starts >= SLOW_STARTS || since.after_ms(SLOW_START_MS) <= stage.now())
        {
            self.stopped.remove(&machine);
            self.starts += 1;
            stage.start_node(0, machine);
        }
        let (is_running, is_ready) =
            (stage.machines(0)[machine].is_running(), stage.machines(0)[machine].is_ready());
        let status = match is_new && is_broken {
            true => {
                json!({"containerStatuses": [{"name": "kafka", "state": {"waiting": {"reason": "CrashLoopBackOff"}}}]})
            }
            false => {
                json!({"conditions": [{"type": "Ready", "status": if is_ready { "True" } else { "False" }}]})
            }
        };
        if is_terminating(pod) && !is_running {
            store.remove_pod(name);
        } else if pod["status"] != status {
            store.edit("pods", name, |pod| pod["status"] = status);
        }
    }

    /// Whether the machine is down or shutting down, for example because its first Pod cannot start.
    pub(crate) fn has_stopped(&self, machine: usize) -> bool {
        self.stopped.contains_key(&machine)
    }

    /// The end of the faults starts all machines. A removed broker must not get the time to register again.
    pub(crate) fn kill_stopped(&self, stage: &mut Stage) {
        self.stopped.keys().for_each(|machine| stage.kill_node(0, *machine));
    }

    /// Starts the removed nodes again, for the final audit.
    pub(crate) fn release(&mut self, stage: &mut Stage) {
        std::mem::take(&mut self.stopped).into_keys().for_each(|machine| stage.start_node(0, machine));
    }
}
