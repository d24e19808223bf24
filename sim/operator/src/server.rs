//! The HTTP side of the API server. It reaches the store by calls, so a write may be executed late, or without a response.

use std::collections::BTreeMap;
use std::fmt;

use klamm_service::http::{Method, StatusCode};
use klamm_service::{
    Body, Bytes, CallError, CallId, Collected, Collector, Cx, Event, ExchangeId, Halt, Input, RequestHead,
    ResponseHead, Service, Timestamp,
};
use klamm_sim_host::{Model, Origin};
use serde_json::Value;

use crate::store::Shared;

/// The event with which the kubelet and the user get their turn.
pub(crate) const TICK: &str = "tick";
const TICK_MS: i64 = 40;
/// How often the watches get their events.
const WATCH_MS: i64 = 100;

#[derive(Clone, Debug, Default)]
pub(crate) struct Ticker(Timestamp);

impl Service for Ticker {
    type Call = ();
    type Reply = ();

    fn handle(&mut self, cx: &mut Cx<'_, ()>, _: Input<()>) {
        self.0 = cx.now.monotonic.after_ms(TICK_MS);
        cx.observe(Event::debug(TICK));
    }

    fn next_deadline(&self) -> Option<Timestamp> {
        Some(self.0)
    }
}

/// JSON text. Traces and digests show only its length.
#[derive(Clone)]
pub(crate) struct Text(Bytes);

impl fmt::Debug for Text {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} bytes", self.0.len())
    }
}

#[derive(Clone, Debug)]
pub(crate) struct Watch {
    kind: String,
    selector: String,
    version: usize,
    ends_at: Timestamp,
}

#[derive(Clone, Debug)]
pub(crate) enum Call {
    /// `path` begins with the kind.
    Request {
        method: Method,
        path: Vec<String>,
        selector: String,
        may_be_stale: bool,
        body: Text,
    },
    Poll(BTreeMap<ExchangeId, Watch>),
}

#[derive(Clone, Debug)]
pub(crate) enum Reply {
    Response(u16, Text),
    /// For each watch, its lines and its new version.
    Events(Vec<(ExchangeId, Text, usize)>),
}

impl Model for Shared {
    type Call = Call;
    type Reply = Reply;

    fn execute(&mut self, _: &Origin, call: Call) -> Result<Reply, CallError> {
        let mut store = self.lock();
        let (method, path, selector, may_be_stale, body) = match call {
            Call::Request { method, path, selector, may_be_stale, body } => {
                (method, path, selector, may_be_stale, body)
            }
            Call::Poll(watches) => {
                let events = watches.into_iter().map(|(id, watch)| {
                    let (lines, version) = store.events(&watch.kind, &watch.selector, watch.version);
                    (id, Text(lines.into()), version)
                });
                return Ok(Reply::Events(events.collect()));
            }
        };
        let body: Value = serde_json::from_slice(&body.0).unwrap_or_default();
        let name = (path[0].clone(), path.get(1).cloned().unwrap_or_default());
        store.is_serving = true;
        let (status, body) = match (method, path.len()) {
            (Method::GET, 1) => store.list(&name.0, &selector, may_be_stale),
            (Method::GET, 2) => store.read(&name),
            (Method::POST, 1) => store.create(&name.0, body),
            (Method::PUT, 2 | 3) => store.update(&name, body, path.len() == 3),
            (Method::DELETE, 2) => store.delete(&name, &body["preconditions"]),
            (method, _) => panic!("the model has no {method} for {path:?}"),
        };
        store.is_serving = false;
        // Kubernetes ends each body with a newline.
        Ok(Reply::Response(status, Text(format!("{body}\n").into())))
    }
}

#[derive(Clone, Debug)]
pub(crate) struct Server {
    collector: Collector,
    requests: BTreeMap<CallId, ExchangeId>,
    watches: BTreeMap<ExchangeId, Watch>,
    /// `None` while a poll is running.
    poll_at: Option<Timestamp>,
}

impl Default for Server {
    fn default() -> Self {
        let collector = Collector::new(1 << 20);
        Self { collector, requests: BTreeMap::new(), watches: BTreeMap::new(), poll_at: Some(Timestamp(0)) }
    }
}

impl Server {
    fn on_request(&mut self, cx: &mut Cx<'_, Call>, id: ExchangeId, head: &RequestHead, body: Bytes) {
        assert!(head.headers.contains_key("authorization"), "{} {} has no token", head.method, head.uri);
        let segments = head.segments().expect("paths are text");
        let path: Vec<String> =
            segments.iter().skip_while(|it| *it != "namespaces").skip(2).map(|it| it.to_string()).collect();
        let query = |name| head.query(name).next().unwrap_or_default().into_owned();
        let (selector, version) = (query("labelSelector"), query("resourceVersion"));
        if query("watch") == "true" {
            let ends_at = cx
                .now
                .monotonic
                .after_ms(query("timeoutSeconds").parse::<i64>().expect("a watch ends") * 1000);
            let version = version.parse().expect("a watch continues a list");
            self.watches.insert(id, Watch { kind: path[0].clone(), selector, version, ends_at });
            return cx.respond_with(id, ResponseHead::new(StatusCode::OK), Body::Streamed);
        }
        let call = Call::Request {
            method: head.method.clone(),
            path,
            selector,
            may_be_stale: version == "0",
            body: Text(body),
        };
        self.requests.insert(cx.call(call), id);
    }

    fn on_reply(&mut self, cx: &mut Cx<'_, Call>, call: CallId, reply: Result<Reply, CallError>) {
        match (self.requests.remove(&call), reply) {
            (Some(id), Ok(Reply::Response(status, body))) => {
                cx.respond(
                    id,
                    StatusCode::from_u16(status).expect("it is valid"),
                    "application/json",
                    body.0,
                );
            }
            (Some(id), _) => cx.respond_text(id, StatusCode::GATEWAY_TIMEOUT, "the store did not respond"),
            (None, reply) => {
                self.poll_at = Some(cx.now.monotonic.after_ms(WATCH_MS));
                let Ok(Reply::Events(events)) = reply else { return };
                for (id, lines, version) in events {
                    let Some(watch) = self.watches.get_mut(&id) else { continue };
                    watch.version = version;
                    if !lines.0.is_empty() {
                        cx.write(id, lines.0);
                    }
                }
            }
        }
    }

    fn end_watches(&mut self, cx: &mut Cx<'_, Call>, until: Timestamp) {
        self.watches.extract_if(.., |_, watch| watch.ends_at <= until).for_each(|(id, _)| cx.end(id));
    }
}

impl Service for Server {
    type Call = Call;
    type Reply = Reply;

    fn handle(&mut self, cx: &mut Cx<'_, Call>, input: Input<Reply>) {
        match input {
            Input::Http(id, part) => match self.collector.collect(cx, id, part) {
                Some(Collected::Request(head, body)) => self.on_request(cx, id, &head, body),
                Some(_) => _ = self.watches.remove(&id),
                None => {}
            },
            Input::Reply(call, reply) => self.on_reply(cx, call, reply),
            Input::Drain => self.end_watches(cx, Timestamp(u64::MAX)),
            Input::Stop => cx.halt(Halt::Done),
            _ => {}
        }
        let now = cx.now.monotonic;
        if self.poll_at.take_if(|at| *at <= now).is_some() {
            self.end_watches(cx, now);
            cx.call(Call::Poll(self.watches.clone()));
        }
    }

    fn next_deadline(&self) -> Option<Timestamp> {
        self.poll_at
    }
}
