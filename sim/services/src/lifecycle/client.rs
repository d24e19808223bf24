//! The client of one object at a time.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard};

use klamm_service::http::header::CONTENT_TYPE;
use klamm_service::http::{HeaderValue, Method};
use klamm_service::{Cx, Event, RequestHead, ResponseHead, Rng};
use klamm_sim_host::conversation::{Conversation, head};
use serde_json::Value;

use super::{Meanwhile, Object, Step};

/// The events for a response. All but the first have the field `difference`.
pub(super) const EXPECTED: &str = "has the expected response";
pub(super) const OUTDATED: &str = "has a response from an earlier state";
pub(super) const PENDING: &str = "waits for another response";
pub(super) const WRONG: &str = "has a wrong response";
pub(super) const DISTURBED: &str = "has an unexpected response for a disturbed object";

/// Enough of a body to recognise it in a report.
const SHOWN_BYTES: usize = 500;

/// The objects in use, each with whether a fault has made its state unknown.
#[derive(Clone, Debug, Default)]
pub(super) struct Objects(Arc<Mutex<BTreeMap<String, bool>>>);

impl Objects {
    pub(super) fn lock(&self) -> MutexGuard<'_, BTreeMap<String, bool>> {
        self.0.lock().expect("a run has one thread, and ends at a panic")
    }
}

#[derive(Clone, Debug)]
pub(super) struct Client<O: Object> {
    owner: String,
    servers: Vec<String>,
    objects: Objects,
    generation: u32,
    /// The last one is the current state.
    states: Vec<O>,
    /// With the seed of its arguments. `None` during a cleanup.
    operation: Option<(O::Operation, u64)>,
    cleanup: Option<String>,
}

impl<O: Object> Client<O> {
    pub(super) fn new(owner: &str, first: O, servers: Vec<String>, objects: Objects) -> Self {
        Self {
            owner: owner.into(),
            servers,
            objects,
            generation: 0,
            states: vec![first],
            operation: None,
            cleanup: None,
        }
    }

    /// No name is a part of another.
    fn name(&self) -> String {
        format!("{}-{:03}", self.owner, self.generation)
    }

    fn current(&self) -> &O {
        self.states.last().expect("the first state stays")
    }

    /// The step from a state, and the state after it.
    fn step(&self, state: &O, (operation, seed): (O::Operation, u64)) -> (Step, O) {
        let mut next = state.clone();
        let step = next.apply(&self.name(), operation, &mut Rng::new(seed));
        if step.succeeds() { (step, next) } else { (step, state.clone()) }
    }

    fn abandon(&mut self) {
        self.objects.lock().remove(&self.name());
        (self.cleanup, self.operation) = (O::cleanup(&self.name()), None);
        self.generation += 1;
        self.states.truncate(1);
    }

    /// The event for a response that is not the expected one.
    fn classify(
        &self,
        operation: (O::Operation, u64),
        step: &Step,
        status: u16,
        body: &Value,
    ) -> &'static str {
        let explains = |state: &O| self.step(state, operation).0.accepts(status, body);
        let says = |word| body["message"].as_str().is_some_and(|text| text.contains(word));
        let is_rebalancing = status == 409 && says("rebalanc");
        // The controller places no replica on a broker that has not registered or is shutting down.
        let lacks_brokers = status == 400 && says("INVALID_REPLICATION_FACTOR");
        match step.meanwhile {
            _ if self.objects.lock()[&self.name()] => DISTURBED,
            _ if is_rebalancing || lacks_brokers => PENDING,
            Meanwhile::Anything => PENDING,
            Meanwhile::Earlier if self.states.iter().any(explains) => OUTDATED,
            #[cfg(feature = "rest")]
            Meanwhile::Absent if status == step.status && body.as_array().is_some_and(Vec::is_empty) => {
                PENDING
            }
            _ if explains(&self.states[0]) => OUTDATED,
            _ => WRONG,
        }
    }
}

impl<O: Object> Conversation for Client<O> {
    fn request(&mut self, cx: &mut Cx<'_, ()>) -> Option<(RequestHead, String)> {
        let server = self.servers[cx.rng.below(self.servers.len() as u64) as usize].clone();
        if let Some(path) = &self.cleanup {
            return Some((head(Method::DELETE, &server, path), String::new()));
        }

        self.objects.lock().entry(self.name()).or_default();
        let operation = self.operation.unwrap_or_else(|| (self.current().choose(cx.rng), cx.rng.bits()));
        self.operation = Some(operation);

        let (Step { method, path, body, .. }, _) = self.step(self.current(), operation);
        let head =
            head(method, &server, &path).header(CONTENT_TYPE, HeaderValue::from_static("application/json"));
        Some((head, if body.is_null() { String::new() } else { body.to_string() }))
    }

    fn on_response(&mut self, cx: &mut Cx<'_, ()>, response: Option<(&ResponseHead, &str)>) {
        let (status, text) = response.map_or((0, "no response"), |(head, text)| (head.status.as_u16(), text));
        let is_known = (200..500).contains(&status);
        let Some(operation) = self.operation else {
            self.cleanup.take_if(|_| is_known);
            return;
        };

        let (step, mut next) = self.step(self.current(), operation);
        let body: Value = serde_json::from_str(text).unwrap_or_default();
        if step.accepts(status, &body) {
            if step.succeeds() {
                next.learn(operation.0, &body);
            }
            if next != *self.current() {
                self.states.push(next);
            }
            self.operation = None;
            return cx.observe(
                Event::info(EXPECTED).with("request", format!("{} {} {}", step.method, step.path, step.body)),
            );
        }

        let name = if is_known { self.classify(operation, &step, status, &body) } else { PENDING };
        let shown = &text[..text.floor_char_boundary(SHOWN_BYTES)];
        let difference = format!(
            "{} {} must return {} {}, and has returned {status} {shown}",
            step.method, step.path, step.status, step.expected
        );
        cx.observe(Event::info(name).with("difference", difference));
        if name == DISTURBED || (!is_known && step.is_write) {
            self.abandon();
        }
    }
}
