//! The guarantees of quarantine. A panic that ends a worker is a violation in every workload.

use klamm_service::{Event, Halt};
use klamm_sim_host::waivers::INTERRUPTED_PROBATION;
use klamm_sim_host::{CheckCode, Checker, Ending, Observation, Origin, Stage, Time};

use super::operator::{FOUND_QUARANTINED, LOOKED};
use super::{FAULTY, PROBATION_MS, STARTS_MAX};
use crate::connect::workers::ABORTS;
use crate::support::ERROR;

pub(super) const CRASH_LOOP: CheckCode =
    CheckCode::new("CRASHLOOP", "a connector has ended more workers than quarantine allows");
pub(super) const INNOCENT: CheckCode = CheckCode::new("INNOCENT", "a healthy connector is quarantined");

#[derive(Debug)]
pub(super) struct QuarantineChecker {
    /// Since the end of the faults. Before it, the status topic may be unavailable, and a start is then not counted.
    aborts: u32,
    /// When the faulty connector began its current start, if the offsets topic was offline then.
    stalled_at: Option<Time>,
    /// The worker on which its task has started last.
    worker: Option<Origin>,
    /// The aborts before the count was last reset: by such a start that has outlasted its probation, or by an orderly stop.
    forgotten: u32,
    /// What the operator still waits for.
    awaited: Option<String>,
}

impl Default for QuarantineChecker {
    fn default() -> Self {
        Self {
            aborts: 0,
            stalled_at: None,
            worker: None,
            forgotten: 0,
            awaited: Some("no worker has responded".into()),
        }
    }
}

impl QuarantineChecker {
    fn on_faulty_status(&mut self, stage: &Stage, origin: &Origin, event: &Event) {
        match (event.text("state"), event.integer("task")) {
            (Some("unassigned"), _) => self.stalled_at = are_offsets_offline(stage).then(|| stage.now()),
            (Some("running"), Some(_)) => self.worker = Some(origin.clone()),
            (Some("released"), Some(_)) if self.worker.take_if(|worker| worker == origin).is_some() => {
                self.forgotten = self.aborts
            }
            _ => {}
        }
    }
}

fn are_offsets_offline(stage: &Stage) -> bool {
    let topic = stage.newest_image(0).and_then(|image| image.topic("connect-offsets"));
    topic.is_some_and(|topic| topic.partitions.values().any(|partition| partition.leader.is_none()))
}

impl Checker for QuarantineChecker {
    fn observe(&mut self, stage: &mut Stage, origin: &Origin, observation: Observation<'_>) {
        match observation {
            Observation::Ended(Ending::Halted(Halt::Failed(reason))) if &**reason != ABORTS => {
                stage.violate(ERROR, origin, &**reason);
            }
            Observation::Ended(Ending::Halted(Halt::Failed(_))) if stage.now() >= stage.faults_end() => {
                self.aborts += 1;
                stage.compared(CRASH_LOOP, 1);
                if self
                    .stalled_at
                    .take()
                    .is_some_and(|time| time.after_ms(PROBATION_MS.into()) <= stage.now())
                {
                    self.forgotten = self.aborts;
                }

                // One start may have begun, without being counted, before the faults have ended.
                if self.aborts > STARTS_MAX + 1
                    && !stage.waives(&INTERRUPTED_PROBATION, self.aborts - self.forgotten <= STARTS_MAX)
                {
                    stage.violate(
                        CRASH_LOOP,
                        origin,
                        format!("it has ended {} workers without any fault", self.aborts),
                    );
                }
            }
            Observation::Event(event) if event.text("connector") == Some(FAULTY) => {
                self.on_faulty_status(stage, origin, event);
            }
            Observation::Event(event) if event.name == LOOKED => {
                stage.compared(INNOCENT, 1);
                self.awaited = event.text("awaited").map(str::to_owned)
            }
            Observation::Event(event) if event.name == FOUND_QUARANTINED => {
                if let Some(name) = event.text("connector").filter(|name| *name != FAULTY) {
                    stage.violate(INNOCENT, origin, format!("the connector {name} is quarantined"));
                }
            }
            _ => {}
        }
    }

    fn unfinished(&mut self, _: &mut Stage) -> Option<String> {
        self.awaited.clone()
    }
}
