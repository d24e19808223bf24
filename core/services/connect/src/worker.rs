//! The service that runs on each thread of a worker.

use std::sync::Arc;

use klamm_connect_api::{Call, Catalog, Cx, Input, Reply};
use klamm_connect_tasks::{Report, Runner, State};
use klamm_service::{Effect, Halt, Metrics, RequestHead, Route, Service, Timestamp, Value, earliest};

use crate::config::WorkerConfig;
use crate::coordinator::Coordinator;
use crate::message::{COORDINATOR, Message};
use crate::secrets::Secrets;

/// One thread of a Kafka Connect worker. With several threads, the first one only coordinates.
#[derive(Clone, Debug)]
pub struct Worker {
    coordinator: Option<Box<Coordinator>>,
    runner: Runner,
    /// Of all configurations that this thread has run.
    secrets: Secrets,
}

impl Worker {
    /// Creates the part of a worker that runs on the host task of `cx`.
    pub fn new(cx: &mut Cx<'_>, config: &WorkerConfig, catalog: &Catalog) -> Self {
        let coordinator =
            (cx.instance.task == COORDINATOR).then(|| Box::new(Coordinator::new(cx, config, catalog)));
        let mut settings = config.runner.clone();
        settings.cluster = config.cluster.clone();
        settings.reserves_state = config.is_authenticated;
        let runner = Runner::new(Arc::new(settings), catalog.clone());
        Self { coordinator, runner, secrets: Secrets::default() }
    }

    fn scrub_report(&self, report: Report) -> Report {
        match report {
            Report::State(run, State::Failed(trace)) => {
                Report::State(run, State::Failed(self.secrets.scrub(&trace)))
            }
            Report::State(run, State::Panicked(trace)) => {
                Report::State(run, State::Panicked(self.secrets.scrub(&trace)))
            }
            Report::Done(run, Err((status, message))) => {
                Report::Done(run, Err((status, self.secrets.scrub(&message))))
            }
            report => report,
        }
    }

    fn scrub_events(&self, effects: &mut [Effect<Call>]) {
        for effect in effects {
            let Effect::Observe(event) = effect else { continue };
            for (_, value) in &mut event.fields {
                if let Value::Text(text) = value {
                    *text = self.secrets.scrub(text).into();
                }
            }
        }
    }
}

impl Service for Worker {
    type Call = Call;
    type Reply = Reply;

    fn handle(&mut self, cx: &mut Cx<'_>, mut input: Input) {
        let first_effect = cx.effects.len();
        let mut report = None;
        if let Input::Message(_, bytes) = &input {
            match Message::decode(bytes) {
                Some(Message::Order(order, secrets)) => {
                    self.secrets.add(secrets);
                    self.runner.order(cx, order);
                }
                Some(Message::Report(received)) => report = Some(received),
                Some(Message::Halt) => return cx.halt(Halt::Done),
                None => {}
            }
            input = Input::Wake;
        }
        self.runner.drive(cx, &mut input);
        if !self.secrets.is_empty() {
            self.scrub_events(&mut cx.effects[first_effect..]);
        }
        while let Some(report) = self.runner.report() {
            Message::Report(self.scrub_report(report)).send(cx, COORDINATOR);
        }
        if let Some(coordinator) = &mut self.coordinator {
            coordinator.handle(cx, input, report);
        }
    }

    fn next_deadline(&self) -> Option<Timestamp> {
        earliest([self.runner.next_deadline(), self.coordinator.as_ref().and_then(|it| it.next_deadline())])
    }

    fn is_ready(&self) -> bool {
        self.coordinator.as_ref().is_none_or(|coordinator| coordinator.is_ready())
    }

    fn access(&self, request: &RequestHead) -> Option<klamm_service::access::RouteAccess> {
        Some(crate::rest::declared(request))
    }

    fn metrics(&self, into: &mut Metrics) {
        self.runner.metrics(into);
        if let Some(coordinator) = &self.coordinator {
            coordinator.metrics(into);
        }
    }

    fn route(_request: &RequestHead, _tasks: usize) -> Route {
        Route::task(COORDINATOR)
    }
}
