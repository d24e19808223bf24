//! The orderly end of a worker, after a signal or a fatal error. Each step has a time limit.

use klamm_connect_api::Cx;
use klamm_service::{Halt, Timestamp};

use super::Coordinator;
use crate::message::{COORDINATOR, Message};

const STEP_TIMEOUT_MS: i64 = 1_000;

#[derive(Clone, Copy, Debug)]
enum Step {
    StoppingUnits,
    WritingStatuses(Timestamp),
    LeavingGroup(Timestamp),
}

#[derive(Clone, Debug)]
pub(super) struct Shutdown {
    reason: Halt,
    step: Step,
}

impl Shutdown {
    pub(super) fn new(reason: Halt) -> Self {
        Self { reason, step: Step::StoppingUnits }
    }

    pub(super) fn next_deadline(&self) -> Option<Timestamp> {
        match self.step {
            Step::StoppingUnits => None,
            Step::WritingStatuses(until) | Step::LeavingGroup(until) => Some(until),
        }
    }
}

impl Coordinator {
    pub(super) fn stop(&mut self, reason: Halt) {
        self.shutdown.get_or_insert_with(|| Shutdown::new(reason));
        self.touch_all();
    }

    pub(super) fn advance_shutdown(&mut self, cx: &mut Cx<'_>) {
        let (Some(Shutdown { reason, step }), now) = (&mut self.shutdown, cx.now.monotonic) else { return };
        if matches!(step, Step::StoppingUnits) && self.slots.is_empty() {
            *step = Step::WritingStatuses(now.after_ms(STEP_TIMEOUT_MS));
        }
        if matches!(*step, Step::WritingStatuses(until) if until <= now || self.outbox.is_empty()) {
            *step = Step::LeavingGroup(now.after_ms(STEP_TIMEOUT_MS));
        }
        if matches!(*step, Step::LeavingGroup(until) if self.group.leave(cx) || until <= now) {
            (COORDINATOR + 1..cx.instance.tasks).for_each(|thread| Message::Halt.send(cx, thread));
            cx.halt(reason.clone());
        }
    }
}
