//! Counts the clients' requests and comparisons, and demands their progress.

use std::collections::BTreeMap;

use klamm_service::{HttpEffect, Str};
use klamm_sim_host::conversation::Conversation;
use klamm_sim_host::routes::Routes;
use klamm_sim_host::waivers::{DISTURBED_OBJECT, LAGGING_READ};
use klamm_sim_host::{CheckCode, Observation, Origin, Process, Stage, Time};

use super::Object;
use super::client::{Client, DISTURBED, EXPECTED, OUTDATED, Objects, WRONG};

pub(crate) const RESPONSE: CheckCode =
    CheckCode::new("RESPONSE", "a response of an HTTP API differs from that of its model");

/// Each client must get this many expected responses after the faults.
const FINAL_RESPONSES: u32 = 20;
/// Without faults, every server catches up within this time. It includes the longest timeout of a connection.
const CATCH_UP_MS: u64 = 40_000;
const PAUSE_MS: u32 = 150;

#[derive(Debug, Default)]
struct Progress {
    final_responses: u32,
    last_expected: Time,
    /// Of its latest response.
    difference: String,
}

#[derive(Debug)]
pub(crate) struct Judge {
    routes: Routes,
    servers: Vec<String>,
    objects: Objects,
    clients: BTreeMap<Str, Progress>,
}

impl Judge {
    pub(crate) fn new(routes: Routes, servers: Vec<String>) -> Self {
        Self { routes, servers, objects: Objects::default(), clients: BTreeMap::new() }
    }

    /// A client. The names of its objects begin with its own.
    pub(crate) fn client(&mut self, name: &str, first: impl Object) -> Process {
        self.clients.insert(name.into(), Progress::default());
        Client::new(name, first, self.servers.clone(), self.objects.clone()).process(name, PAUSE_MS)
    }

    /// A fault has made the state of the objects unknown whose names are in this text.
    #[cfg(feature = "rest")]
    pub(crate) fn disturb(&self, text: &str) {
        for (name, is_disturbed) in self.objects.lock().iter_mut() {
            *is_disturbed |= text.contains(name);
        }
    }

    pub(crate) fn observe(&mut self, stage: &mut Stage, origin: &Origin, observation: Observation<'_>) {
        let Some(progress) = self.clients.get_mut(&origin.process) else { return };
        let event = match observation {
            Observation::HttpSent(_, HttpEffect::Request(head, _)) => return self.routes.count(stage, head),
            Observation::Event(event) => event,
            _ => return,
        };

        progress.difference = event.text("difference").unwrap_or("the last one was correct").into();
        let may_lag = stage.now() < progress.last_expected.max(stage.faults_end()).after_ms(CATCH_UP_MS);
        match event.name {
            EXPECTED => {
                stage.compared(RESPONSE, 1);
                progress.final_responses += u32::from(stage.is_healed());
                progress.last_expected = stage.now();
            }
            OUTDATED if stage.waives(&LAGGING_READ, may_lag) => {}
            DISTURBED if stage.waives(&DISTURBED_OBJECT, true) => {}
            OUTDATED | DISTURBED | WRONG => stage.violate(RESPONSE, origin, &progress.difference),
            _ => {}
        }
    }

    pub(crate) fn unfinished(&self) -> Option<String> {
        let (name, progress) =
            self.clients.iter().find(|(_, progress)| progress.final_responses < FINAL_RESPONSES)?;
        Some(format!(
            "{name} has had {} expected responses since the faults; {}",
            progress.final_responses, progress.difference
        ))
    }
}
