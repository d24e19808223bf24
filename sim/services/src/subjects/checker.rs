//! Keeps every state that a context can have, and requires that one of them explains each response.

use std::collections::{BTreeMap, BTreeSet};

use klamm_service::{CloseReason, Event, ExchangeId, Halt, HttpEffect, HttpInput};
use klamm_sim_host::routes::Routes;
use klamm_sim_host::waivers::{CACHED_SCHEMA, EXPIRED_TOMBSTONE, STALE_READ};
use klamm_sim_host::{CheckCode, Checker, Ending, Observation, Origin, Stage};

use super::CLIENTS;
use super::model::Model;
use super::operation::{Answer, Kind, Operation};
use super::tombstones::Tombstones;
use crate::registry::is_misleading;
use crate::support::{ERROR, event, field};

pub(super) const MODEL: CheckCode =
    CheckCode::new("MODEL", "a response of the registry differs from that of its model");
/// The event of a client, with the fields `status`, `warnings` and `body`.
pub(super) const ANSWERED: &str = "has a response";

/// Each client must get responses to this many writes after the faults.
const FINAL_WRITES: u32 = 8;
/// The same write is rarely executed twice, and each further time multiplies the possible states.
const REPETITIONS_MAX: usize = 2;

/// A possible state, with the writes that may still take effect.
type Candidate = (Model, Vec<Operation>);

#[derive(Debug)]
struct Context {
    candidates: BTreeSet<Candidate>,
    /// For stale reads.
    earlier: BTreeSet<Model>,
}

impl Default for Context {
    fn default() -> Self {
        Self { candidates: [Candidate::default()].into(), earlier: BTreeSet::new() }
    }
}

impl Context {
    fn on_unknown_outcome(&mut self, write: Operation) {
        let add = |(model, mut pending): Candidate| {
            if pending.iter().filter(|other| **other == write).count() < REPETITIONS_MAX {
                pending.push(write);
            }
            (model, pending)
        };
        self.candidates = std::mem::take(&mut self.candidates).into_iter().map(add).collect();
    }

    /// Adds the states after any of the pending writes, in any order.
    fn expand(&mut self) {
        let mut open: Vec<Candidate> = self.candidates.iter().cloned().collect();
        while let Some((model, pending)) = open.pop() {
            for index in 0..pending.len() {
                let (mut next, mut rest) = (model.clone(), pending.clone());
                let _ = next.apply(&rest.remove(index));
                if next != model && self.candidates.insert((next.clone(), rest.clone())) {
                    open.push((next, rest));
                }
            }
            self.earlier.insert(model);
        }
    }

    /// The candidates that give this answer, after the operation.
    fn explaining(&self, operation: &Operation, answer: &Answer) -> BTreeSet<Candidate> {
        let apply =
            |(mut model, pending): Candidate| (model.apply(operation) == *answer).then_some((model, pending));
        self.candidates.iter().cloned().filter_map(apply).collect()
    }

    /// Whether an earlier state gives this answer without being changed.
    fn once_answered(&self, operation: &Operation, answer: &Answer) -> bool {
        self.earlier.iter().any(|earlier| {
            let mut model = earlier.clone();
            model.apply(operation) == *answer && model == *earlier
        })
    }
}

#[derive(Debug)]
pub(super) struct SubjectsChecker {
    routes: Routes,
    tombstones: Tombstones,
    contexts: BTreeMap<u64, Context>,
    /// The writes that a client or a forwarding instance has sent, until their outcome.
    writes: BTreeMap<(Origin, ExchangeId), Operation>,
    /// The request of each client, and whether a deposed broker has misled an instance since it was sent.
    current: BTreeMap<Origin, (Operation, bool)>,
    final_writes: [u32; CLIENTS as usize],
}

impl SubjectsChecker {
    pub(super) fn new(stage: &mut Stage) -> Self {
        let (contexts, writes, current, final_writes) = Default::default();
        Self {
            routes: Routes::declare(stage, klamm_registry::routes()),
            tombstones: Tombstones::default(),
            contexts,
            writes,
            current,
            final_writes,
        }
    }

    fn on_end(&mut self, origin: &Origin, id: ExchangeId, is_known: bool) {
        if let Some(write) = self.writes.remove(&(origin.clone(), id)).filter(|_| !is_known) {
            self.contexts.entry(write.context).or_default().on_unknown_outcome(write);
        }
    }

    fn on_answer(&mut self, stage: &mut Stage, origin: &Origin, event: &Event) {
        let (operation, is_misled) = self.current[origin];
        let answer = operation.answer(field(event, "status"), event.text("body").unwrap_or_default());
        self.final_writes[(operation.context % CLIENTS) as usize] +=
            u32::from(operation.is_write() && stage.is_healed());
        stage.compared(MODEL, 1);

        let context = self.contexts.entry(operation.context).or_default();
        context.expand();
        let explaining = context.explaining(&operation, &answer);
        let is_cached = matches!(operation.kind, Kind::Id | Kind::IdText) && answer.is_ok();
        let may_be_stale = is_misled || field(event, "warnings") > 0;
        let is_old = (is_cached || may_be_stale) && context.once_answered(&operation, &answer);

        if explaining.is_empty()
            && !stage.waives(if is_cached { &CACHED_SCHEMA } else { &STALE_READ }, is_old)
        {
            if stage.waives(&EXPIRED_TOMBSTONE, self.tombstones.is_missed(&operation.name(None))) {
                return;
            }
            let possible: BTreeSet<String> = context
                .candidates
                .iter()
                .map(|(model, _)| describe(&model.clone().apply(&operation)))
                .collect();
            let ((method, path, _), possible) = (operation.request(), Vec::from_iter(possible).join(" or "));
            stage.violate(
                MODEL,
                format!("{method} {path}"),
                format!("the response is {}, not {possible}", describe(&answer)),
            );
        } else if is_old {
            // A response that may be stale rules out no state.
            context.candidates.extend(explaining);
        } else {
            context.candidates = explaining;
        }
    }
}

fn describe(answer: &Answer) -> String {
    answer.as_ref().map_or_else(|code| format!("error {code}"), ToString::to_string)
}

impl Checker for SubjectsChecker {
    fn observe(&mut self, stage: &mut Stage, origin: &Origin, observation: Observation<'_>) {
        self.tombstones.observe(stage, origin, observation);
        match observation {
            Observation::HttpSent(id, HttpEffect::Request(head, _)) => {
                let operation = Operation::of(&head.uri).expect("an instance forwards the query too");
                self.writes.extend(operation.is_write().then(|| ((origin.clone(), id), operation)));
                if origin.process.starts_with("client") {
                    self.routes.count(stage, head);
                    self.current.insert(origin.clone(), (operation, false));
                }
            }
            Observation::HttpReceived(id, HttpInput::End | HttpInput::Closed(CloseReason::NotSent(_))) => {
                self.on_end(origin, id, true)
            }
            Observation::HttpReceived(id, HttpInput::Closed(_))
            | Observation::HttpSent(id, HttpEffect::Abort) => self.on_end(origin, id, false),
            Observation::HttpReceived(id, HttpInput::Response(head)) if head.status.is_server_error() => {
                self.on_end(origin, id, false)
            }
            Observation::Ended(Ending::Halted(Halt::Failed(reason))) => {
                stage.violate(ERROR, origin, &**reason)
            }
            _ if is_misleading(stage, observation) => {
                self.current.values_mut().for_each(|(_, is_misled)| *is_misled = true)
            }
            _ => {
                if let Some(event) = event(stage, origin, observation).filter(|event| event.name == ANSWERED)
                {
                    self.on_answer(stage, origin, event);
                }
            }
        }
    }

    fn unfinished(&mut self, _: &mut Stage) -> Option<String> {
        let client = self.final_writes.iter().position(|count| *count < FINAL_WRITES)?;
        Some(format!(
            "client-{client} has had responses to only {} writes since the faults",
            self.final_writes[client]
        ))
    }
}
