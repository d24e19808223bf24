//! A client that sends each request to a random instance, and reports what it learns.
//!
//! All clients add versions to the same subjects, and read them back. Each also registers schemas in subjects of its own,
//! and deletes them permanently.

use std::time::Duration;

use klamm_service::http::header::WARNING;
use klamm_service::http::{Method, StatusCode};
use klamm_service::{
    Body, Collected, Collector, Cx, Event, Halt, Input, RequestHead, ResponseHead, Service, Timestamp,
};
use klamm_sim_host::url;
use serde_json::{Value, json};

use super::sample;
use crate::support::{unexpected, within};

pub(super) const SHARED: &str = "shared-";
/// Schemas in shared subjects have numbers below this one.
const SHARED_SCHEMAS: u64 = 540;

pub(crate) fn instance_name(index: u32) -> String {
    format!("registry-{index}")
}

/// A version that an instance has acknowledged.
#[derive(Clone, Debug)]
struct Acknowledged {
    instance: u32,
    subject: String,
    version: i64,
    id: i64,
}

#[derive(Clone, Debug)]
enum Step {
    Register(String, u64),
    ReadLatest(Acknowledged),
    ReadId(Acknowledged),
    /// A subject, and whether it is deleted permanently.
    Delete(String, bool),
}

#[derive(Clone, Debug)]
pub(super) struct HttpClient {
    index: u32,
    instances: u32,
    pause_ms: u32,
    collector: Collector,
    registrations: u64,
    next: Option<Step>,
    send_at: Option<Timestamp>,
    /// The step that waits for a response, and its instance.
    sent: Option<(Step, u32)>,
}

impl HttpClient {
    pub(super) fn new(index: u32, instances: u32, pause_ms: u32) -> Self {
        let (collector, send_at) = (Collector::new(1 << 16), Some(Timestamp::default()));
        Self { index, instances, pause_ms, collector, registrations: 0, next: None, send_at, sent: None }
    }

    fn new_registration(&mut self, cx: &mut Cx<'_, ()>) -> Step {
        self.registrations += 1;
        if cx.rng.below(4) > 0 {
            return Step::Register(format!("{SHARED}{}", cx.rng.below(2)), cx.rng.below(SHARED_SCHEMAS));
        }
        let number = u64::from(self.index + 1) * 1_000_000 + self.registrations;
        Step::Register(format!("own-{number}"), number)
    }

    fn send(&mut self, cx: &mut Cx<'_, ()>) {
        let step = self.next.take().unwrap_or_else(|| self.new_registration(cx));
        let (method, path, body) = match &step {
            Step::Register(subject, number) => {
                cx.observe(Event::debug("registering").with("subject", &**subject).with("schema", *number));
                let body = json!({"schema": sample::text(*number)}).to_string();
                (Method::POST, format!("subjects/{subject}/versions"), body)
            }
            Step::ReadLatest(it) => {
                (Method::GET, format!("subjects/{}/versions/latest", it.subject), String::new())
            }
            Step::ReadId(it) => (Method::GET, format!("schemas/ids/{}", it.id), String::new()),
            Step::Delete(subject, is_permanent) => {
                (Method::DELETE, format!("subjects/{subject}?permanent={is_permanent}"), String::new())
            }
        };
        let instance = cx.rng.below(self.instances.into()) as u32;
        let target = format!("{}/{path}", url(&instance_name(instance)));
        let mut head = RequestHead::new(method, target.parse().expect("a URL"));
        // Some clients give up before the registry does.
        head.timeout = Duration::from_millis(500 + cx.rng.below(6_000));
        cx.request(head, Body::Full(body.into()));
        self.sent = Some((step, instance));
    }

    /// Returns the step that follows from this one.
    fn on_response(
        cx: &mut Cx<'_, ()>,
        (step, instance): (Step, u32),
        head: &ResponseHead,
        body: &Value,
    ) -> Option<Step> {
        let field = |name: &str| body[name].as_i64().unwrap_or(-1);
        let missed = |write: &Acknowledged| {
            let event = Event::info("missed a write").with("subject", &*write.subject);
            let event = event.with("version", write.version).with("instance", instance_name(instance));
            event.with("writer", instance_name(write.instance))
        };
        match (step, head.status) {
            (_, StatusCode::INTERNAL_SERVER_ERROR) => {}
            (Step::Register(subject, number), StatusCode::CONFLICT) => {
                cx.observe(Event::debug("refused").with("subject", subject).with("schema", number));
            }
            (Step::Register(subject, number), StatusCode::OK) => {
                let write = Acknowledged { instance, subject, version: field("version"), id: field("id") };
                let event =
                    Event::info("registered").with("subject", &*write.subject).with("version", write.version);
                cx.observe(event.with("id", write.id).with("schema", number).with("instance", instance));
                return Some(match (write.subject.starts_with(SHARED), cx.rng.below(2)) {
                    (true, 0) => Step::ReadLatest(write),
                    (true, _) => Step::ReadId(write),
                    (false, _) => Step::Delete(write.subject, false),
                });
            }
            (Step::ReadLatest(write) | Step::ReadId(write), StatusCode::NOT_FOUND) => {
                cx.observe(missed(&write))
            }
            (Step::ReadLatest(write), StatusCode::OK) => {
                if field("version") < write.version {
                    cx.observe(missed(&write).with("warnings", head.headers.get_all(WARNING).iter().count()));
                }
                report_read(cx, field("id"), body);
            }
            (Step::ReadId(write), StatusCode::OK) => report_read(cx, write.id, body),
            (Step::Delete(subject, false), StatusCode::OK) => return Some(Step::Delete(subject, true)),
            (Step::Delete(_, true), StatusCode::OK) => {}
            // A repeated attempt of the registration was delayed, and has added a version.
            (Step::Delete(_, true), StatusCode::NOT_FOUND) if field("error_code") == 40405 => {}
            (Step::Delete(subject, _), StatusCode::NOT_FOUND) if field("error_code") == 40401 => {
                cx.observe(Event::info("missed a subject").with("subject", subject));
            }
            (step, status) => unexpected(cx, format!("{step:?} was answered with {status}: {body}")),
        }
        None
    }
}

fn report_read(cx: &mut Cx<'_, ()>, id: i64, body: &Value) {
    match sample::number(body) {
        Some(number) => cx.observe(Event::debug("read").with("id", id).with("schema", number)),
        None => unexpected(cx, format!("a response has an unknown schema: {body}")),
    }
}

impl Service for HttpClient {
    type Call = ();
    type Reply = ();

    fn handle(&mut self, cx: &mut Cx<'_, ()>, input: Input<()>) {
        match input {
            Input::Stop => return cx.halt(Halt::Done),
            Input::Http(id, part) => {
                let Some(collected) = self.collector.collect(cx, id, part) else { return };
                let sent = self.sent.take().expect("each request has one outcome");
                if let Collected::Response(head, body) = collected {
                    let body = serde_json::from_slice(&body).unwrap_or_default();
                    self.next = Self::on_response(cx, sent, &head, &body);
                }
                self.send_at = Some(within(cx, if self.next.is_some() { 0 } else { self.pause_ms }));
            }
            _ => {}
        }
        if self.send_at.take_if(|at| *at <= cx.now.monotonic).is_some() {
            self.send(cx);
        }
    }

    fn next_deadline(&self) -> Option<Timestamp> {
        self.send_at
    }
}
