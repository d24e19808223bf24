//! An operator that uses the REST API of any worker. It keeps comparing the connectors with what it wants, because a request that
//! has timed out may still take effect, and restarts what has failed.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use klamm_connect_api::Config;
use klamm_service::http::header::{CONTENT_TYPE, HeaderValue};
use klamm_service::http::{Method, StatusCode};
use klamm_service::{Body, Cx, Event, ExchangeId, Halt, HttpInput, Input, RequestHead, Service, Timestamp};
use klamm_sim_host::{Process, url};
use serde_json::Value;

use super::workers::{WORKERS, worker_name};
use crate::support::within;

/// The event after each look at the connectors. Its field `difference` is absent if all wishes have been fulfilled.
pub(crate) const COMPARED: &str = "has compared the connectors";
/// The event for a connector or task that has failed, with the field `trace`.
pub(crate) const FOUND_FAILED: &str = "has found a failure";
/// The event for a request that was answered with 400, with the fields `path` and `reason`.
pub(super) const REFUSED: &str = "a request was refused";
pub(super) const REQUEST_TIMEOUT_MS: u64 = 1_000;
const OVERVIEW: &str = "/connectors?expand=status&expand=info";

/// What the operator wants of a connector from some time on.
#[derive(Clone, Debug)]
pub(crate) struct Wish {
    /// From the start of the run.
    pub(crate) at_ms: u32,
    /// With `name`.
    pub(crate) config: Config,
    /// `RUNNING`, `PAUSED` or `STOPPED`.
    pub(crate) state: &'static str,
    /// Whether its tasks are restarted, once.
    pub(crate) restarts: bool,
}

impl Wish {
    /// A connector that runs from the start.
    pub(crate) fn new(config: Config) -> Self {
        Self { at_ms: 0, config, state: "RUNNING", restarts: false }
    }
}

/// The process `operator`.
pub(crate) fn operator(mut wishes: Vec<Wish>) -> Process {
    wishes.sort_by_key(|wish| wish.at_ms);
    let create = move |cx: &mut Cx<'_, ()>| Operator {
        start: cx.now.monotonic,
        later: wishes.iter().cloned().collect(),
        wanted: BTreeMap::new(),
        exchange: None,
        look_at: Some(cx.now.monotonic),
    };
    Process::new("operator", create).without_faults()
}

#[derive(Clone, Debug)]
struct Operator {
    start: Timestamp,
    later: VecDeque<Wish>,
    wanted: BTreeMap<String, Wish>,
    exchange: Option<Exchange>,
    look_at: Option<Timestamp>,
}

#[derive(Clone, Debug)]
struct Exchange {
    id: ExchangeId,
    path: String,
    status: Option<StatusCode>,
    body: Vec<u8>,
}

/// A difference from a wish, and the request that removes it.
struct Difference {
    text: String,
    request: Option<(Method, String, String)>,
}

impl Operator {
    fn send(&mut self, cx: &mut Cx<'_, ()>, method: Method, path: String, body: String) {
        let worker = worker_name(cx.rng.below(WORKERS.into()) as u32);
        let mut head = RequestHead::new(method, format!("{}{path}", url(&worker)).parse().expect("a URL"));
        head.timeout = Duration::from_millis(REQUEST_TIMEOUT_MS);
        let id = cx.request(
            head.header(CONTENT_TYPE, HeaderValue::from_static("application/json")),
            Body::Full(body.into()),
        );
        self.exchange = Some(Exchange { id, path, status: None, body: Vec::new() });
    }

    fn on_response(&mut self, cx: &mut Cx<'_, ()>, exchange: Exchange) {
        if exchange.status == Some(StatusCode::BAD_REQUEST) {
            let reason = String::from_utf8_lossy(&exchange.body).into_owned();
            cx.observe(Event::error(REFUSED).with("path", &*exchange.path).with("reason", reason));
        }
        if exchange.path != OVERVIEW || exchange.status != Some(StatusCode::OK) {
            self.look_at = Some(within(cx, 100));
            return;
        }
        let overview: Value =
            serde_json::from_slice(&exchange.body).expect("the REST API responds with JSON");
        while let Some(wish) =
            self.later.pop_front_if(|it| self.start.after_ms(it.at_ms.into()) <= cx.now.monotonic)
        {
            self.wanted.insert(wish.config["name"].clone(), wish);
        }
        let mut differences: Vec<_> =
            self.wanted.iter().filter_map(|(name, wish)| compare(cx, name, wish, &overview[name])).collect();
        let first = differences
            .first()
            .map(|it| it.text.as_str())
            .or(self.later.front().map(|_| "a change is to come"));
        cx.observe(
            first.into_iter().fold(Event::debug(COMPARED), |event, text| event.with("difference", text)),
        );
        differences.retain(|difference| difference.request.is_some());
        if differences.is_empty() {
            self.look_at = Some(within(cx, 500));
            return;
        }
        let chosen = differences.swap_remove(cx.rng.below(differences.len() as u64) as usize);
        let (method, path, body) = chosen.request.expect("the others are removed");
        self.wanted
            .iter_mut()
            .filter(|(name, _)| path == restart_path(name, false))
            .for_each(|(_, it)| it.restarts = false);
        self.send(cx, method, path, body);
    }
}

fn restart_path(name: &str, only_failed: bool) -> String {
    format!("/connectors/{name}/restart?includeTasks=true&onlyFailed={only_failed}")
}

fn compare(cx: &mut Cx<'_, ()>, name: &str, wish: &Wish, found: &Value) -> Option<Difference> {
    let differs =
        |text: &str, request| Some(Difference { text: format!("the connector {name} {text}"), request });
    let config = serde_json::to_value(&wish.config).expect("a map of strings");
    let mut shown = found["info"]["config"].clone();
    for (key, secret) in shown.as_object_mut().into_iter().flatten().filter(|(_, value)| *value == "[hidden]")
    {
        *secret = config[key].clone();
    }
    if shown != config {
        return differs(
            "lacks its configuration",
            Some((Method::PUT, format!("/connectors/{name}/config"), config.to_string())),
        );
    }
    let (connector, tasks) = (&found["status"]["connector"], found["status"]["tasks"].as_array());
    let units = || [connector].into_iter().chain(tasks.into_iter().flatten());
    if let Some(failed) = units().find(|unit| unit["state"] == "FAILED") {
        cx.observe(Event::info(FOUND_FAILED).with("trace", failed["trace"].as_str().unwrap_or_default()));
        return differs("has a failure", Some((Method::POST, restart_path(name, true), String::new())));
    }
    let state = connector["state"].as_str().unwrap_or_default();
    if state != wish.state && ["RUNNING", "PAUSED", "STOPPED"].contains(&state) {
        let verb = match wish.state {
            "PAUSED" => "pause",
            "STOPPED" => "stop",
            _ => "resume",
        };
        return differs(
            &format!("is {state}"),
            Some((Method::PUT, format!("/connectors/{name}/{verb}"), String::new())),
        );
    }
    if wish.restarts {
        return differs("is to be restarted", Some((Method::POST, restart_path(name, false), String::new())));
    }
    let other = units().find(|unit| unit["state"] != wish.state)?;
    differs(&format!("has the status {other}"), None)
}

impl Service for Operator {
    type Call = ();
    type Reply = ();

    fn handle(&mut self, cx: &mut Cx<'_, ()>, input: Input<()>) {
        match (input, &mut self.exchange) {
            (Input::Stop, _) => return cx.halt(Halt::Done),
            (Input::Http(id, part), Some(exchange)) if exchange.id == id => match part {
                HttpInput::Response(head) => exchange.status = Some(head.status),
                HttpInput::Data(data) => exchange.body.extend_from_slice(&data),
                HttpInput::Closed(_) => (self.exchange, self.look_at) = (None, Some(within(cx, 100))),
                HttpInput::End => {
                    let exchange = self.exchange.take().expect("it has just matched");
                    self.on_response(cx, exchange);
                }
                _ => {}
            },
            _ => {}
        }
        if self.look_at.take_if(|at| *at <= cx.now.monotonic).is_some() {
            self.send(cx, Method::GET, OVERVIEW.into(), String::new());
        }
    }

    fn next_deadline(&self) -> Option<Timestamp> {
        self.look_at
    }
}
