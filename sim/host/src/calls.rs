//! Calls to external systems, and the ways in which they fail.

use klamm_service::{CallError, CallId};
use klamm_sim::workload::Stage;

use crate::checker::Origin;
use crate::process::Call;
use crate::state::{Delivery, Host, TaskRef, Timer, asserting};

/// The time of a call and of its reply, each, in nanoseconds.
const LATENCY: (u64, u64) = (200_000, 30_000_000);

impl Host {
    pub(crate) fn call(&mut self, stage: &mut Stage, at: TaskRef, id: CallId, call: Call) {
        let Some(task) = self.task(at) else { return };
        task.calls.insert(id);
        let (slot, now) = (&mut self.slots[at.process], stage.now());
        let random = &mut slot.random;
        let soon = now.after_nanos(random.scaled(LATENCY.0, LATENCY.1));
        let later = soon.after_ms(random.scaled(1, 2_000));
        let unknown = || CallError::Unknown("the connection was lost".into());
        let fails = !call.is_local && now < slot.calls_fail_until && random.chance(700_000);
        let (executed, failure) = match fails.then(|| random.below(4)) {
            None => (Some(soon), None),
            Some(0) => (None, Some((soon, CallError::NotSent("the connection was refused".into())))),
            Some(1) => (None, Some((later, unknown()))),
            Some(2) => (Some(soon), Some((later, unknown()))),
            Some(_) => (Some(later), Some((soon, unknown()))),
        };
        if let Some(executed) = executed {
            let timer =
                Timer::Execute { at, caller: slot.origin.clone(), id, call, replies: failure.is_none() };
            self.set_timer(stage, executed, timer);
        }
        if let Some((time, error)) = failure {
            self.post(stage, time, at.process, Delivery::Reply(at.task, id, Err(error)));
        }
    }

    pub(crate) fn execute(
        &mut self,
        stage: &mut Stage,
        (at, id): (TaskRef, CallId),
        caller: &Origin,
        call: Call,
        replies: bool,
    ) {
        let is_awaited = self.slots[at.process].origin == *caller
            && self.task(at).is_some_and(|task| task.calls.contains(&id));
        let random = &mut self.slots[at.process].random;
        // A call that was cancelled, or whose process has died, may not have left that process.
        if replies && !is_awaited && random.chance(500_000) {
            return;
        }
        let replied = stage.now().after_nanos(random.scaled(LATENCY.0, LATENCY.1));
        stage.hash(&(stage.now(), at, id));
        match replies && is_awaited {
            true => stage.trace_detail(at.process, || format!("has its call executed: {}", call.text)),
            false => {
                stage.trace(at.process, || format!("has its call executed, but gets no reply: {}", call.text))
            }
        }
        let result = asserting(stage, "model", |_| (call.execute)(caller));
        if let Some(result) = result.filter(|_| replies && is_awaited) {
            self.post(stage, replied, at.process, Delivery::Reply(at.task, id, result));
        }
    }
}
