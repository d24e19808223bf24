//! Creates the connectors, and deletes the faulty one when the faults are over and it is quarantined. It restarts nothing.

use std::time::Duration;

use klamm_service::http::header::{CONTENT_TYPE, HeaderValue};
use klamm_service::http::{Method, StatusCode};
use klamm_service::{Body, Cx, Event, ExchangeId, Halt, HttpInput, Input, RequestHead, Service, Timestamp};
use klamm_sim_host::{Process, url};
use serde_json::{Value, json};

use super::class::CLASS;
use super::{FAULTY, HEALTHY};
use crate::connect::workers::worker_name;
use crate::support::within;

/// The event after each look at the connectors. Its field `awaited` is absent when nothing remains to be done.
pub(super) const LOOKED: &str = "has looked at the connectors";
/// The event for a quarantined connector, with the field `connector`.
pub(super) const FOUND_QUARANTINED: &str = "has found a quarantined connector";
const OVERVIEW: &str = "/connectors?expand=status";

/// The process `operator`. The times count from the start of the run.
pub(super) fn operator(workers: u32, create_ms: u32, delete_ms: u32) -> Process {
    let create = move |cx: &mut Cx<'_, ()>| Operator {
        workers,
        create_at: cx.now.monotonic.after_ms(create_ms.into()),
        delete_at: cx.now.monotonic.after_ms(delete_ms.into()),
        is_deleting: false,
        overview: None,
        look_at: cx.now.monotonic,
    };
    Process::new("operator", create).without_faults()
}

#[derive(Clone, Debug)]
struct Operator {
    workers: u32,
    create_at: Timestamp,
    delete_at: Timestamp,
    is_deleting: bool,
    /// The request for the overview, and its body so far.
    overview: Option<(ExchangeId, Vec<u8>)>,
    look_at: Timestamp,
}

impl Operator {
    fn send(&self, cx: &mut Cx<'_, ()>, method: Method, path: &str, body: String) -> ExchangeId {
        let worker = worker_name(cx.rng.below(self.workers.into()) as u32);
        let mut head = RequestHead::new(method, format!("{}{path}", url(&worker)).parse().expect("a URL"));
        head.timeout = Duration::from_millis(1_000);
        cx.request(
            head.header(CONTENT_TYPE, HeaderValue::from_static("application/json")),
            Body::Full(body.into()),
        )
    }

    /// A POST never changes an existing connector, so it does not end a quarantine.
    fn create(&self, cx: &mut Cx<'_, ()>, name: &str) {
        let body = json!({"name": name, "config": {"connector.class": CLASS}});
        self.send(cx, Method::POST, "/connectors", body.to_string());
    }

    fn on_overview(&mut self, cx: &mut Cx<'_, ()>, overview: &Value) {
        let mut awaited = None;
        for name in HEALTHY {
            let units = units(cx, overview, name);
            if units.is_empty() {
                self.create(cx, name);
            }
            if units.len() < 2 || units.iter().any(|unit| unit["state"] != "RUNNING") {
                awaited = Some(format!("the connector {name} has the statuses {}", json!(units)));
            }
        }

        let (units, now) = (units(cx, overview, FAULTY), cx.now.monotonic);
        self.is_deleting |= self.delete_at <= now && units.iter().any(|unit| is_quarantined(unit));
        match (self.is_deleting, units.is_empty()) {
            (true, false) => {
                _ = self.send(cx, Method::DELETE, &format!("/connectors/{FAULTY}"), String::new())
            }
            (false, true) if self.create_at <= now => self.create(cx, FAULTY),
            _ => {}
        }
        if !self.is_deleting || !units.is_empty() {
            awaited = Some(format!("the connector {FAULTY} has the statuses {}", json!(units)));
        }
        cx.observe(awaited.into_iter().fold(Event::debug(LOOKED), |event, text| event.with("awaited", text)));
    }
}

/// The statuses of a connector and its tasks. Reports a quarantine.
fn units<'a>(cx: &mut Cx<'_, ()>, overview: &'a Value, name: &str) -> Vec<&'a Value> {
    let status = &overview[name]["status"];
    let units: Vec<&Value> =
        status.get("connector").into_iter().chain(status["tasks"].as_array().into_iter().flatten()).collect();
    if units.iter().any(|unit| is_quarantined(unit)) {
        cx.observe(Event::debug(FOUND_QUARANTINED).with("connector", name));
    }
    units
}

fn is_quarantined(unit: &Value) -> bool {
    unit["trace"].as_str().is_some_and(|trace| trace.starts_with("Quarantined"))
}

impl Service for Operator {
    type Call = ();
    type Reply = ();

    fn handle(&mut self, cx: &mut Cx<'_, ()>, input: Input<()>) {
        match (input, &mut self.overview) {
            (Input::Stop, _) => return cx.halt(Halt::Done),
            (Input::Http(id, part), Some((asked, body))) if *asked == id => match part {
                HttpInput::Response(head) if head.status != StatusCode::OK => self.overview = None,
                HttpInput::Data(data) => body.extend_from_slice(&data),
                HttpInput::Closed(_) => self.overview = None,
                HttpInput::End => {
                    let overview = serde_json::from_slice(body).expect("the REST API responds with JSON");
                    self.overview = None;
                    self.on_overview(cx, &overview);
                }
                _ => {}
            },
            _ => {}
        }
        if self.overview.is_none() && self.look_at <= cx.now.monotonic {
            self.overview = Some((self.send(cx, Method::GET, OVERVIEW, String::new()), Vec::new()));
            self.look_at = within(cx, 400).after_ms(100);
        }
    }

    fn next_deadline(&self) -> Option<Timestamp> {
        self.overview.is_none().then_some(self.look_at)
    }
}
