//! A worker confirms the restart of a running connector or task only after that has stopped.

use std::collections::BTreeMap;

use klamm_service::{HttpEffect, HttpInput};
use klamm_sim_host::{CheckCode, Observation, Origin, Stage};

pub(super) const RESTART: CheckCode = CheckCode::new("RESTART", "a confirmed restart has had no effect");

/// Connectors and tasks are named by the path that restarts them.
#[derive(Debug, Default)]
pub(super) struct Restarts {
    /// The worker of each one whose latest status is `RUNNING`.
    running: BTreeMap<String, Origin>,
    /// The request of each client, until the status changes.
    requested: BTreeMap<Origin, String>,
}

impl Restarts {
    pub(super) fn observe(&mut self, stage: &mut Stage, origin: &Origin, observation: Observation<'_>) {
        match observation {
            Observation::Event(event) if event.name == "status changed" => {
                let task = event.integer("task").map(|task| format!("/tasks/{task}")).unwrap_or_default();
                let path =
                    format!("/connectors/{}{task}/restart", event.text("connector").unwrap_or_default());
                self.requested.retain(|_, requested| *requested != path);
                self.running.remove(&path);
                if event.text("state") == Some("running") {
                    self.running.insert(path, origin.clone());
                }
            }
            Observation::Ended(_) => self.running.retain(|_, worker| worker != origin),
            Observation::HttpSent(_, HttpEffect::Request(head, _))
                if !origin.process.starts_with("worker") =>
            {
                stage.compared(RESTART, usize::from(self.running.contains_key(head.uri.path())));
                self.requested.insert(origin.clone(), head.uri.path().to_owned());
            }
            Observation::HttpReceived(_, HttpInput::Response(head)) if head.status == 204 => {
                if let Some(path) = self.requested.remove(origin)
                    && let Some(worker) = self.running.get(&path)
                {
                    stage.violate(
                        RESTART,
                        worker,
                        format!("POST {path} has succeeded, but no status has changed"),
                    );
                }
            }
            _ => {}
        }
    }
}
