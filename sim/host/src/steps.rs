//! The steps of a process: the report counts them, and aimed faults are injected between them.

use klamm_client::ClientEffect;
use klamm_service::{Body, Effect, HttpEffect, Level};
use klamm_sim::checkers::Check;
use klamm_sim::workload::{ProcessFault, Stage};
use klamm_wire::ApiKey;

use crate::bystander::{self, BYSTANDER};
use crate::process::Call;
use crate::state::{Crash, Host};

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

/// The response to a request whose panic the service has caught. That must not hide the bug from the simulator.
fn isolated_panic(effect: &Effect<Call>) -> Option<&str> {
    let Effect::Http(_, HttpEffect::Response(head, Body::Full(body))) = effect else { return None };
    str::from_utf8(body).ok().filter(|text| head.status == 500 && text.contains("internal error: "))
}

impl Host {
    /// Counts the steps among the effects of one input, and injects an aimed fault at one of them.
    pub(crate) fn on_steps(&mut self, stage: &mut Stage, process: usize, effects: &[Effect<Call>]) {
        for effect in effects {
            if let Effect::Kafka(_, ClientEffect::Send(_, request)) = effect
                && bystander::is_changed_by(stage, &request.body)
            {
                let sentence = format!("it sends {} for another team's topic", request.body.api_key().name());
                stage.violate(BYSTANDER, &self.slots[process].origin, sentence);
            }

            if let Some(text) = isolated_panic(effect) {
                stage.fail(
                    Check::Crash,
                    format!("process {}", self.slots[process].origin),
                    format!("panics in a request: {text}"),
                );
            }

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
            self.pause(stage, process, aim.lasts_ms);
        }
    }
}
