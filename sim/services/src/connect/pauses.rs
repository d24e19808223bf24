//! A task handles no records while its worker reports it as paused.

use std::collections::BTreeMap;

use klamm_service::Event;
use klamm_sim_host::{CheckCode, Origin, Stage, Time};

use super::classes::WORKS;

pub(super) const PAUSE: CheckCode =
    CheckCode::new("PAUSE", "a task has handled records while it was reported as paused");

/// A task that resumes works before its report reaches the worker's first thread. That takes far less than this time, unless the
/// whole process is suspended meanwhile, so a violation takes two such intervals.
const REPORT_MS: u64 = 50;

/// The paused tasks of each worker, with the times at which they have worked.
#[derive(Debug, Default)]
pub(super) struct Pauses(BTreeMap<(Origin, String), Vec<Time>>);

impl Pauses {
    pub(super) fn on_event(&mut self, stage: &mut Stage, origin: &Origin, event: &Event) {
        if let ("status changed", Some(connector), Some(task)) =
            (event.name, event.text("connector"), event.integer("task"))
        {
            let key = (origin.clone(), format!("{connector}-{task}"));
            self.0.remove(&key);
            if event.text("state") == Some("paused") {
                stage.compared(PAUSE, 1);
                self.0.insert(key, Vec::new());
            }
        }

        let Some(task) = event.text("task").filter(|_| event.name == WORKS) else { return };
        let Some(times) = self.0.get_mut(&(origin.clone(), task.to_owned())) else { return };
        if times.last().is_none_or(|last| last.after_ms(REPORT_MS) < stage.now()) {
            times.push(stage.now());
        }
        if times.len() > 2 {
            stage.violate(
                PAUSE,
                origin,
                format!("the paused task {task} has been handling records since {}", times[0]),
            );
        }
    }
}
