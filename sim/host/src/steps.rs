//! The steps of a process: the report counts them, and aimed faults are injected between them.

use klamm_client::ClientEffect;
use klamm_service::{Effect, HttpEffect, Level};
use klamm_sim::workload::{ProcessFault, Stage};
use klamm_wire::ApiKey;

use crate::process::Call;
use crate::state::{Crash, Host, Timer};

/// Requests that only set up a connection or wait for something.
const ROUTINE: [ApiKey; 6] = [
    ApiKey::ApiVersions,
    ApiKey::SaslHandshake,
    ApiKey::Metadata,
    ApiKey::FindCoordinator,
    ApiKey::Fetch,
    ApiKey::Heartbeat,
];

/// The operation that an effect performs, as the report names it.
fn operation(effect: &Effect<Call>) -> Option<&'static str> {
    match effect {
        Effect::Kafka(_, ClientEffect::Send(_, request)) => {
            Some(request.body.api_key()).filter(|api| !ROUTINE.contains(api)).map(|api| api.name())
        }
        Effect::Http(_, HttpEffect::Request(..)) => Some("HTTP request"),
        Effect::Call(_, call) if !call.is_local => Some("call of an external system"),
        _ => None,
    }
}

impl Host {
    /// Counts the steps among the effects of one input, and injects an aimed fault at one of them.
    pub(crate) fn on_steps(&mut self, stage: &mut Stage, process: usize, effects: &[Effect<Call>]) {
        for effect in effects {
            let step = match effect {
                Effect::Observe(event) if event.level != Level::Debug => Some(event.name),
                _ => operation(effect).inspect(|name| stage.count(name, 1)),
            };
            if let Some(step) = step {
                self.maybe_strike(stage, process, step);
            }
        }
    }

    fn maybe_strike(&mut self, stage: &mut Stage, process: usize, step: &'static str) {
        let slot = &mut self.slots[process];
        let times = slot.steps.entry(step).or_default();
        *times += 1;

        // The chance falls with each repetition, so that the one step of a rollout is not lost among commits.
        let Some(running) = slot.running.as_mut().filter(|_| !stage.is_healed()) else { return };
        let Some(aim) = running.aim.take_if(|_| slot.random.below(4 * *times) == 0) else { return };
        stage.trace(process, || format!("is hit by an aimed fault at the step '{step}'"));

        if aim.fault == ProcessFault::AimedCrash {
            running.crash.get_or_insert(Crash { down_ms: aim.lasts_ms, loses_store: false });
        } else {
            let until = stage.now().after_ms(aim.lasts_ms);
            running.paused_until = Some(until);
            self.set_timer(stage, until, Timer::Resume(process));
        }
    }
}
