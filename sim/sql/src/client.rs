//! An HTTP client that sends the requests of a script in rounds.

use std::collections::BTreeMap;
use std::fmt::Debug;
use std::time::Duration;

use klamm_service::http::{Method, StatusCode};
use klamm_service::{
    Body, Collected, Collector, Cx, Event, ExchangeId, Halt, Input, RequestHead, Service, Timestamp,
};
use klamm_sim_host::{Process, url};
use serde_json::{Value, json};

use crate::servers;
use crate::shared::Shared;

const BODY_BYTES_MAX: usize = 1 << 20;

/// Statements, a pull query or the path of a GET request, for one server.
#[derive(Clone, Debug)]
pub(crate) struct Request {
    pub(crate) server: u32,
    pub(crate) sql: String,
}

/// What a script may use to choose its requests.
pub(crate) struct Choices<'a, 'b> {
    cx: &'a mut Cx<'b, ()>,
    pub(crate) servers: u32,
}

impl Choices<'_, '_> {
    pub(crate) fn below(&mut self, bound: u64) -> u64 {
        self.cx.rng.below(bound)
    }

    pub(crate) fn any_server(&mut self, sql: impl Into<String>) -> Request {
        Request { server: self.below(self.servers.into()) as u32, sql: sql.into() }
    }
}

/// `H` is what the clients of a run share with its checker.
pub(crate) trait Script<H>: Clone + Debug + Send + 'static {
    /// The requests of the next round, which are sent at once.
    fn round(&mut self, choices: &mut Choices<'_, '_>, history: &mut H) -> Vec<Request>;

    /// Takes the JSON values of a successful response. Any other outcome leaves open whether the request had an effect.
    fn on_success(&mut self, request: Request, values: Vec<Value>, history: &mut H);
}

/// What the clients of a run have in common.
#[derive(Clone, Debug)]
pub(crate) struct Clients<H> {
    pub(crate) servers: u32,
    pub(crate) history: Shared<H>,
}

impl<H: Clone + Debug + Send + 'static> Clients<H> {
    /// A client that waits up to `pause_ms` between two rounds.
    pub(crate) fn process<S: Script<H>>(&self, name: &str, pause_ms: u32, script: S) -> Process {
        let client = Client {
            common: self.clone(),
            script,
            pause_ms,
            collector: Collector::new(BODY_BYTES_MAX),
            pending: BTreeMap::new(),
            round_at: Timestamp::default(),
        };
        Process::new(name, move |_| client.clone()).without_faults()
    }
}

#[derive(Clone, Debug)]
struct Client<S, H> {
    common: Clients<H>,
    script: S,
    pause_ms: u32,
    collector: Collector,
    pending: BTreeMap<ExchangeId, Request>,
    round_at: Timestamp,
}

impl<S: Script<H>, H> Client<S, H> {
    fn send(&mut self, cx: &mut Cx<'_, ()>, request: Request) {
        let (method, path, body) = match request.sql.as_str() {
            path if path.starts_with('/') => (Method::GET, path, String::new()),
            sql if sql.starts_with("SELECT") => {
                (Method::POST, "/query-stream", json!({"sql": sql}).to_string())
            }
            sql => (Method::POST, "/ksql", json!({"ksql": sql}).to_string()),
        };
        let target = format!("{}{path}", url(&servers::name(request.server)));
        let mut head = RequestHead::new(method, target.parse().expect("a URL"));
        // Some requests are given up before the server does so.
        head.timeout = Duration::from_millis(500 + cx.rng.below(2_500));
        self.pending.insert(cx.request(head, Body::Full(body.into())), request);
    }

    fn on_outcome(&mut self, cx: &mut Cx<'_, ()>, request: Request, outcome: Collected) {
        let Collected::Response(head, body) = outcome else { return };
        let values = serde_json::Deserializer::from_slice(&body).into_iter().collect();
        let event = match (head.status, values) {
            (StatusCode::OK, Ok(values)) => {
                self.script.on_success(request.clone(), values, &mut self.common.history.lock());
                Event::debug("request succeeded")
            }
            (StatusCode::BAD_REQUEST | StatusCode::SERVICE_UNAVAILABLE, _) => Event::debug("request failed"),
            _ => Event::error("unexpected response"),
        };
        let event = event
            .with("server", request.server)
            .with("sql", request.sql)
            .with("status", i64::from(head.status.as_u16()));
        cx.observe(event.with("body", String::from_utf8_lossy(&body).into_owned()));
    }

    fn pause(&mut self, cx: &mut Cx<'_, ()>) {
        let pause_ms = u64::from(self.pause_ms);
        self.round_at = cx.now.monotonic.after_ms((pause_ms / 2 + cx.rng.below(pause_ms / 2)).cast_signed());
    }
}

impl<S: Script<H>, H: Clone + Debug + Send + 'static> Service for Client<S, H> {
    type Call = ();
    type Reply = ();

    fn handle(&mut self, cx: &mut Cx<'_, ()>, input: Input<()>) {
        match input {
            Input::Stop => cx.halt(Halt::Done),
            Input::Http(id, part) => {
                let Some(outcome) = self.collector.collect(cx, id, part) else { return };
                let request = self.pending.remove(&id).expect("each request has one outcome");
                self.on_outcome(cx, request, outcome);
                self.pause(cx);
            }
            _ if self.next_deadline().is_some_and(|at| at <= cx.now.monotonic) => {
                let mut choices = Choices { cx, servers: self.common.servers };
                let requests = self.script.round(&mut choices, &mut self.common.history.lock());
                requests.into_iter().for_each(|request| self.send(cx, request));
                self.pause(cx);
            }
            _ => {}
        }
    }

    fn next_deadline(&self) -> Option<Timestamp> {
        self.pending.is_empty().then_some(self.round_at)
    }
}
