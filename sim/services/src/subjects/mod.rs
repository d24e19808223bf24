//! Generated requests take the registry's subjects, versions, levels and modes through their whole lives, in all three formats.
//! Each response is compared with a model.
//!
//! A client has a context to itself, and so its own ids: its requests have one order, apart from those with an unknown outcome.

mod checker;
mod model;
mod operation;
mod schemas;
mod tombstones;

use klamm_core::config::Config;
use klamm_registry::{CompatibilityLevel, RegistryConfig, RegistryFlaw};
use klamm_service::http::header::WARNING;
use klamm_service::{Cx, Event, RequestHead, ResponseHead};
use klamm_sim::random::Stream;
use klamm_sim::workload::Activity;
use klamm_sim_host::conversation::{Conversation, head};
use klamm_sim_host::{Bug, CheckCode, Cluster, Draw, Stage, Workload, host};

use crate::registry::{self, ALWAYS_TRANSITIVE, Registries, instance_name};
use crate::support::ERROR;
use checker::{ANSWERED, MODEL, SubjectsChecker};
use operation::Operation;

const CLIENTS: u64 = 3;
/// A client moves to a new context after this many writes with an unknown outcome, because each multiplies the possible states.
const UNKNOWN_WRITES_MAX: u32 = 4;

const ID_REUSED: Bug =
    Bug::new("deleted-id-reused", "the id of a permanently deleted schema is issued again");

pub(crate) struct Subjects;

impl Workload for Subjects {
    fn name(&self) -> &str {
        "subjects"
    }

    fn description(&self) -> &str {
        "generated requests to schema registries, whose responses are compared with a model"
    }

    fn checks(&self) -> &[CheckCode] {
        &[MODEL, ERROR]
    }

    fn bugs(&self) -> &[Bug] {
        &[ID_REUSED, ALWAYS_TRANSITIVE]
    }

    fn clusters(&self, draw: &mut Draw) -> Vec<Cluster> {
        Registries.clusters(draw)
    }

    fn configure(&self, random: &mut Stream, config: &mut Config) {
        Registries.configure(random, config);
    }

    fn start(&self, stage: &mut Stage) -> Box<dyn Activity> {
        let mut config = RegistryConfig::default();
        config.flaw = stage.has_bug(ID_REUSED.name).then_some(RegistryFlaw::DeletedIdReused);
        if stage.has_bug(ALWAYS_TRANSITIVE.name) {
            config.compatibility = CompatibilityLevel::BackwardTransitive;
        }

        let mut processes = registry::instances(stage, config);
        let (instances, pause_ms) = (processes.len() as u64, *stage.draw().random.pick(&[30, 100]));
        for context in 0..CLIENTS {
            let client = Client { instances, operation: Operation::new(context, 0), unknown_writes: 0 };
            processes.push(client.process(&format!("client-{context}"), pause_ms));
        }
        let checker = SubjectsChecker::new(stage);
        host(stage, processes, checker)
    }
}

#[derive(Clone, Debug)]
struct Client {
    instances: u64,
    operation: Operation,
    unknown_writes: u32,
}

impl Conversation for Client {
    fn request(&mut self, cx: &mut Cx<'_, ()>) -> Option<(RequestHead, String)> {
        let mut context = self.operation.context;
        if self.unknown_writes == UNKNOWN_WRITES_MAX {
            (context, self.unknown_writes) = (context + CLIENTS, 0);
        }

        self.operation = Operation::new(context, cx.rng.below(1 << 32));
        let (method, path, body) = self.operation.request();
        Some((head(method, &instance_name(cx.rng.below(self.instances) as u32), &path), body))
    }

    fn on_response(&mut self, cx: &mut Cx<'_, ()>, response: Option<(&ResponseHead, &str)>) {
        let Some((head, body)) = response.filter(|(head, _)| !head.status.is_server_error()) else {
            self.unknown_writes += u32::from(self.operation.is_write());
            return;
        };
        let event = Event::info(ANSWERED).with("status", i64::from(head.status.as_u16()));
        cx.observe(event.with("warnings", head.headers.get_all(WARNING).iter().count()).with("body", body));
    }
}
