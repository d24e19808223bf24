//! Cruise Control's REST API. A request is authorized and parsed, and then waits for its user task.

mod access;
mod cluster_views;
mod endpoints;
mod error;
mod parameters;
mod state_views;
mod tasks;
mod text;

use std::collections::BTreeMap;

use bytes::Bytes;
use klamm_service::http::header::{
    CACHE_CONTROL, CONTENT_TYPE, SET_COOKIE, WWW_AUTHENTICATE, X_CONTENT_TYPE_OPTIONS,
};
use klamm_service::http::{HeaderName, HeaderValue, StatusCode};
use klamm_service::routes::BASIC_CHALLENGE;
use klamm_service::{
    Body, Collected, Collector, Cx, ExchangeId, Input, RequestHead, ResponseHead, Timestamp, earliest,
};
use serde_json::json;

use crate::engine::{Engine, JobId};
use crate::healing::Healer;
use access::Check;
pub(crate) use access::declared;
pub use endpoints::{endpoints, routes};
use error::Error;
use parameters::Parameters;
use tasks::{Answer, Asked, SESSION_COOKIE, TASK_HEADER, Tasks};

const BODY_BYTES_MAX: usize = 64 << 10;
/// The requests whose permissions are being checked, each with a connection to Kafka.
const CHECKS_MAX: usize = 64;
/// The version of Cruise Control whose API this is. Its client decides by it whether 202 means "ask again".
const COMPATIBLE_VERSION: &str = "2.5.146";

/// A request with a known endpoint.
#[derive(Clone, Debug)]
struct Incoming {
    head: Box<RequestHead>,
    body: Bytes,
    endpoint: &'static str,
    parameters: Parameters,
    is_json: bool,
}

#[derive(Clone, Debug)]
pub(crate) struct Api {
    collector: Collector,
    checks: BTreeMap<ExchangeId, (Check, Incoming)>,
    /// Each request's task, and when it is answered with 202.
    waiting: BTreeMap<ExchangeId, (JobId, Timestamp)>,
    tasks: Tasks,
}

impl Api {
    pub(crate) fn new() -> Self {
        Self {
            collector: Collector::new(BODY_BYTES_MAX),
            checks: BTreeMap::new(),
            waiting: BTreeMap::new(),
            tasks: Tasks::default(),
        }
    }

    pub(crate) fn next_deadline(&self) -> Option<Timestamp> {
        let checks = self.checks.values().map(|(check, _)| check.calls.next_deadline());
        earliest(checks.chain(self.waiting.values().map(|(_, until)| Some(*until))))
    }

    pub(crate) fn handle(
        &mut self,
        cx: &mut Cx<'_, ()>,
        engine: &mut Engine,
        healer: &mut Healer,
        mut input: Input<()>,
    ) {
        self.checks.values_mut().for_each(|(check, _)| check.calls.drive(cx, &mut input));
        let mut authorized = Vec::new();
        match input {
            Input::Http(id, part) => match self.collector.collect(cx, id, part) {
                Some(Collected::Request(head, body)) => {
                    authorized.extend(self.on_request(cx, engine, id, head, body))
                }
                Some(_) => {
                    self.waiting.remove(&id);
                    self.checks.remove(&id).into_iter().for_each(|(check, _)| check.calls.close(cx));
                }
                None => {}
            },
            Input::Drain => self.waiting.values_mut().for_each(|(_, until)| *until = cx.now.monotonic),
            _ => {}
        }
        authorized.extend(self.finish_checks(cx));
        for (id, incoming) in authorized {
            let is_json = incoming.is_json;
            if let Err(error) = self.accept(cx, engine, healer, id, incoming) {
                respond(cx, id, None, Answer::error(&error, is_json));
            }
        }
        self.tasks.collect(engine, healer);
        self.answer_waiting(cx);
        self.tasks.expire();
    }

    /// Returns the request if it is authorized without a check.
    fn on_request(
        &mut self,
        cx: &mut Cx<'_, ()>,
        engine: &Engine,
        id: ExchangeId,
        head: Box<RequestHead>,
        body: Bytes,
    ) -> Option<(ExchangeId, Incoming)> {
        let (mut parameters, mut is_json) = (Parameters::default(), false);
        let mut admit = || {
            parameters.extend(head.uri.query().unwrap_or_default().as_bytes())?;
            let content_type = head.headers.get(CONTENT_TYPE).map(HeaderValue::as_bytes).unwrap_or_default();
            // curl labels a JSON body as a form unless it is told otherwise.
            if content_type.starts_with(b"application/x-www-form-urlencoded")
                && !body.trim_ascii_start().starts_with(b"{")
            {
                parameters.extend(&body)?;
            }
            is_json = parameters.flag("json")?;
            let (endpoint, role) = endpoints::find(&engine.config, &head.method, head.uri.path())?;
            if self.checks.len() >= CHECKS_MAX {
                return Err(Error::new(
                    StatusCode::TOO_MANY_REQUESTS,
                    "too many requests wait for their authorization",
                ));
            }
            Ok((endpoint, access::authorize(cx, &engine.config, &head, role)?))
        };
        match admit() {
            Ok((endpoint, check)) => {
                let incoming = Incoming { head, body, endpoint, parameters, is_json };
                let Some(check) = check else { return Some((id, incoming)) };
                self.checks.insert(id, (check, incoming));
            }
            Err(error) => respond(cx, id, None, Answer::error(&error, is_json)),
        }
        None
    }

    /// Returns the requests that Kafka has authorized.
    fn finish_checks(&mut self, cx: &mut Cx<'_, ()>) -> Vec<(ExchangeId, Incoming)> {
        let decided: Vec<_> =
            self.checks.iter_mut().filter_map(|(id, (check, _))| Some((*id, check.poll()?))).collect();
        let mut authorized = Vec::new();
        for (id, decision) in decided {
            let (check, incoming) = self.checks.remove(&id).expect("it was just polled");
            check.calls.close(cx);
            match decision {
                Ok(()) => authorized.push((id, incoming)),
                Err(error) => respond(cx, id, None, Answer::error(&error, incoming.is_json)),
            }
        }
        authorized
    }

    fn accept(
        &mut self,
        cx: &mut Cx<'_, ()>,
        engine: &mut Engine,
        healer: &mut Healer,
        id: ExchangeId,
        incoming: Incoming,
    ) -> Result<(), Error> {
        let Incoming { head, body, endpoint, mut parameters, is_json } = incoming;
        let limits = engine.running().map_or(engine.config.limits, |plan| plan.limits);
        let is_verbose = parameters.flag("verbose")?;
        let question = endpoints::parse(&engine.config, limits, endpoint, &mut parameters, &body)?;
        parameters.finish()?;
        let url =
            format!("{} {}", head.method, head.uri.path_and_query().map_or("", |target| target.as_str()));
        let asked = Asked {
            question,
            url,
            body,
            client: access::identity(&engine.config, &head.caller),
            is_json,
            is_verbose,
        };
        let named = head.headers.get(TASK_HEADER).map(HeaderValue::as_bytes);
        let stored =
            engine.executions().find(|plan| Some(plan.id.as_bytes()) == named && *plan.request == *asked.url);
        let task = match (self.tasks.repeated(&head, &asked), stored) {
            (Some(task), _) => task,
            (None, Some(plan)) => {
                respond(
                    cx,
                    id,
                    Some(&plan.id),
                    Answer::new(StatusCode::OK, is_json, tasks::stored_response(plan)),
                );
                return Ok(());
            }
            (None, None) => self.tasks.begin(cx, engine, healer, asked)?,
        };
        self.waiting.insert(id, (task, cx.now.monotonic.after_ms(engine.config.block_time_ms.into())));
        Ok(())
    }

    fn answer_waiting(&mut self, cx: &mut Cx<'_, ()>) {
        self.waiting.retain(|exchange, (id, until)| {
            let task = self.tasks.get_mut(id).expect("tasks expire only after their requests are answered");
            let answer = match &task.answer {
                Some(answer) => answer.clone(),
                None if cx.now.monotonic < *until => return true,
                None => {
                    let step = json!({"step": "PENDING", "description": "Waiting for the cluster", "completionPercentage": 0.0});
                    let progress = json!({"progress": [{"operation": task.asked.url, "operationProgress": [step]}]});
                    Answer::new(StatusCode::ACCEPTED, task.asked.is_json, progress)
                }
            };
            task.is_delivered = task.answer.is_some();
            respond(cx, *exchange, Some(&id.0), answer);
            false
        });
    }
}

fn respond(cx: &mut Cx<'_, ()>, exchange: ExchangeId, task: Option<&str>, answer: Answer) {
    let mut head = ResponseHead::new(answer.status)
        .content_type(if answer.is_json { "application/json" } else { "text/plain; charset=utf-8" })
        .header(
            HeaderName::from_static("cruise-control-version"),
            HeaderValue::from_static(COMPATIBLE_VERSION),
        )
        .header(X_CONTENT_TYPE_OPTIONS, HeaderValue::from_static("nosniff"))
        .header(CACHE_CONTROL, HeaderValue::from_static("no-store"));
    let cookie = task
        .filter(|_| answer.status == StatusCode::ACCEPTED)
        .map(|id| format!("{SESSION_COOKIE}={id}; Path=/; HttpOnly"));
    let challenge = (answer.status == StatusCode::UNAUTHORIZED).then_some(BASIC_CHALLENGE);
    for (name, value) in [
        (HeaderName::from_static(TASK_HEADER), task),
        (SET_COOKIE, cookie.as_deref()),
        (WWW_AUTHENTICATE, challenge),
    ] {
        head.headers.extend(value.and_then(|value| Some((name, HeaderValue::from_str(value).ok()?))));
    }
    cx.respond_with(exchange, head, Body::Full(answer.body));
}
