//! Runs the passes that are due: sends their requests, and gives them the responses.

use std::collections::BTreeMap;
use std::sync::Arc;

use klamm_client::admin;
use klamm_service::{
    Backoff, CallId, Collector, Cx, Event, ExchangeId, Input, Rng, Secret, Timestamp, earliest,
};

use crate::call::Call;
use crate::config::{Config, Flaw};
use crate::connections::Connections;
use crate::kubernetes::Key;
use crate::kubernetes::api::{Api, HttpRequest, HttpResponse};
use crate::kubernetes::watch::BODY_BYTES_MAX;
use crate::outcome::Outcome;
use crate::pass::{Pass, Request, Response, Step};
use crate::queue::Queue;
use crate::reconcile::{Next, advance};
use crate::view::View;

/// The wait after failures grows to this multiple of the poll interval.
const BACKOFF_POLLS_MAX: u32 = 16;

/// What a pass waits for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Ticket {
    Http(ExchangeId),
    Kafka(admin::CallId),
    Call(CallId),
    Sleep(u64),
}

#[derive(Clone, Debug)]
struct Waiting {
    pass: Pass,
    step: Step,
    /// The end of a sleep, or the timeout of a response's body.
    deadline: Option<Timestamp>,
}

#[derive(Clone, Debug)]
pub(crate) struct Runner {
    pub(crate) view: View,
    pub(crate) passes: u64,
    /// The number of consecutive failures of each resource whose last pass has failed.
    pub(crate) failures: BTreeMap<Key, u32>,
    /// For [`Flaw::MissingMeansDeleted`]: the topics that have left the view, with their clusters.
    pub(crate) missing_topics: BTreeMap<Key, String>,
    config: Arc<Config>,
    queue: Queue,
    waiting: BTreeMap<Ticket, Waiting>,
    collector: Collector,
    connections: Connections,
    last_sleep: u64,
}

impl Runner {
    pub(crate) fn new(config: Arc<Config>) -> Self {
        Self {
            view: View::default(),
            passes: 0,
            failures: BTreeMap::new(),
            missing_topics: BTreeMap::new(),
            config,
            queue: Queue::default(),
            waiting: BTreeMap::new(),
            collector: Collector::new(BODY_BYTES_MAX),
            connections: Connections::default(),
            last_sleep: 0,
        }
    }

    /// Plans a pass for this time at the latest.
    pub(crate) fn schedule(&mut self, key: &Key, at: Timestamp) {
        self.queue.push(key, self.view.get(key).map_or("", |summary| &summary.cluster), at);
    }

    pub(crate) fn handle(&mut self, cx: &mut Cx<'_, Call>, api: &Api, mut input: Input<Secret>) {
        for (id, result) in self.connections.drive(cx, &mut input, self.config.timing.request_ms) {
            self.resume(cx, api, Ticket::Kafka(id), result.map(Response::Kafka));
        }
        match input {
            Input::Http(id, part) => {
                if let Some(collected) = self.collector.collect(cx, id, part) {
                    self.resume(cx, api, Ticket::Http(id), HttpResponse::of(collected).map(Response::Http));
                }
            }
            Input::Reply(id, result) => {
                self.resume(
                    cx,
                    api,
                    Ticket::Call(id),
                    result.map(Response::Call).map_err(|it| it.to_string()),
                );
            }
            _ => {}
        }
        self.expire(cx, api);
        while let Some(key) = self.queue.pop(cx.now.monotonic) {
            let mut pass = Pass::new(key, self.config.clone(), cx.now, Rng::new(cx.rng.bits()));
            (pass.rival, pass.is_topic_shared) = self.view.rivals(&pass.key);
            pass.missing_from = self.missing_topics.remove(&pass.key);
            self.run(cx, api, pass);
        }
    }

    /// Abandons all passes. They begin again when [`Runner::handle`] is next called.
    pub(crate) fn suspend(&mut self, cx: &mut Cx<'_, Call>) {
        self.connections.close(cx);
        for (ticket, waiting) in std::mem::take(&mut self.waiting) {
            match ticket {
                Ticket::Http(id) => self.collector.abort(cx, id),
                Ticket::Call(id) => cx.cancel(id),
                Ticket::Kafka(_) | Ticket::Sleep(_) => {}
            }
            self.queue.finish(&waiting.pass.key);
            self.schedule(&waiting.pass.key, cx.now.monotonic);
        }
    }

    pub(crate) fn deadline(&self) -> Option<Timestamp> {
        let own = self.waiting.values().map(|waiting| waiting.deadline);
        earliest(own.chain([self.queue.deadline(), self.connections.deadline()]))
    }

    fn expire(&mut self, cx: &mut Cx<'_, Call>, api: &Api) {
        let is_due = |waiting: &Waiting| waiting.deadline.is_some_and(|at| at <= cx.now.monotonic);
        let due: Vec<Ticket> = self.waiting.iter().filter(|(_, it)| is_due(it)).map(|(it, _)| *it).collect();
        for ticket in due {
            let result = match ticket {
                Ticket::Http(id) => {
                    self.collector.abort(cx, id);
                    Err("the response did not arrive in time".into())
                }
                _ => Ok(Response::Done),
            };
            self.resume(cx, api, ticket, result);
        }
    }

    fn resume(&mut self, cx: &mut Cx<'_, Call>, api: &Api, ticket: Ticket, result: Result<Response, String>) {
        if let Some(Waiting { mut pass, step, .. }) = self.waiting.remove(&ticket) {
            pass.absorb(step, result);
            self.run(cx, api, pass);
        }
    }

    fn run(&mut self, cx: &mut Cx<'_, Call>, api: &Api, mut pass: Pass) {
        pass.now = cx.now;
        loop {
            let step = match advance(&mut pass) {
                Next::Step(step) => *step,
                Next::End(outcome, has_changed) => return self.finish(cx, &pass.key, &outcome, has_changed),
            };
            match self.send(cx, api, &step.request) {
                Ok((ticket, deadline)) => {
                    self.waiting.insert(ticket, Waiting { pass, step, deadline });
                    return;
                }
                Err(reason) => pass.absorb(step, Err(reason)),
            }
        }
    }

    fn send(
        &mut self,
        cx: &mut Cx<'_, Call>,
        api: &Api,
        request: &Request,
    ) -> Result<(Ticket, Option<Timestamp>), String> {
        let (now, timeout_ms) = (cx.now.monotonic, self.config.timing.request_ms);
        let mut http = |request: HttpRequest| {
            Ok((Ticket::Http(request.send(cx, timeout_ms)?), Some(now.after_ms(2 * i64::from(timeout_ms)))))
        };
        match request {
            Request::Api(request) => http(api.request(request)),
            Request::Http(request) => http(request.clone()),
            Request::Kafka(cluster, properties, call) => {
                Ok((Ticket::Kafka(self.connections.call(cx, cluster, properties, call.clone())), None))
            }
            Request::Call(call) => Ok((Ticket::Call(cx.call(call.clone())), None)),
            Request::Sleep(duration_ms) => {
                self.last_sleep += 1;
                Ok((Ticket::Sleep(self.last_sleep), Some(now.after_ms((*duration_ms).into()))))
            }
        }
    }

    fn finish(&mut self, cx: &mut Cx<'_, Call>, key: &Key, outcome: &Outcome, has_changed: bool) {
        self.passes += 1;
        let timing = self.config.timing;
        let failures = self.failures.remove(key).unwrap_or(0);
        let wait_ms = match outcome {
            Outcome::Gone => None,
            Outcome::Settled(_) if self.config.has(Flaw::EventsOnly) => None,
            // The spread keeps the resources that were listed together from staying together.
            Outcome::Settled(_) => {
                Some(u64::from(timing.resync_ms) - cx.rng.below(u64::from(timing.resync_ms / 4) + 1))
            }
            Outcome::Running(_) | Outcome::Progressing(..) => Some(timing.poll_ms.into()),
            Outcome::Conflict => Some((timing.poll_ms / 4).into()),
            Outcome::Failed(..) => {
                self.failures.insert(key.clone(), failures.saturating_add(1));
                let backoff = Backoff::new(timing.poll_ms, timing.poll_ms.saturating_mul(BACKOFF_POLLS_MAX));
                Some(backoff.delay_ms(failures.saturating_add(1), cx.rng).cast_unsigned())
            }
        };
        let planned = wait_ms.map(|wait_ms| cx.now.monotonic.after_ms(wait_ms.cast_signed()));
        if let Some(at) = earliest([self.queue.finish(key), planned]) {
            self.schedule(key, at);
        }
        if let Some(event) = event(outcome).filter(|_| has_changed) {
            cx.observe(event.with("resource", key.to_string()));
        }
    }
}

fn event(outcome: &Outcome) -> Option<Event> {
    let explained =
        |event: Event, reason: &str, message: &str| event.with("reason", reason).with("detail", message);
    match outcome {
        Outcome::Settled(state) | Outcome::Running(state) => {
            Some(Event::info("reconciled").with("state", *state))
        }
        Outcome::Progressing(reason, message) => Some(explained(Event::info("reconciling"), reason, message)),
        Outcome::Failed(reason, message) => Some(explained(Event::warn("cannot reconcile"), reason, message)),
        Outcome::Conflict | Outcome::Gone => None,
    }
}
