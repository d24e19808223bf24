//! A service with one path for each feature of the host.

use std::collections::BTreeMap;
use std::time::Duration;

use klamm_host::{Builder, Host, Settings};
use klamm_service::http::StatusCode;
use klamm_service::*;

pub(crate) const CHUNK_BYTES: usize = 64 << 10;

#[derive(Clone, Debug)]
pub(crate) struct Sample {
    collector: Collector,
    roles: BTreeMap<ExchangeId, Role>,
    calls: BTreeMap<CallId, ExchangeId>,
    /// What `/state` reports.
    counts: BTreeMap<&'static str, u64>,
    timer: Option<(Timestamp, ExchangeId)>,
    is_ready: bool,
    ignores_stop: bool,
}

#[derive(Clone, Copy, Debug, PartialEq)]
enum Role {
    /// Waits for `Drain`.
    Poll,
    /// Gets an endless response.
    Endless,
    /// Its body is not read until `/resume`.
    Paused,
    /// Parts are copied to this exchange, with backpressure. An echo is its own peer.
    Pipe(ExchangeId),
}

pub(crate) fn settings(properties: &[(&str, &str)]) -> Settings {
    let pairs = [("listeners", "http://127.0.0.1:0")].into_iter().chain(properties.iter().copied());
    Settings::from_properties(pairs, None).unwrap().0
}

pub(crate) fn builder(settings: Settings) -> Builder<Sample> {
    let create = |_: &mut Cx<'_, String>| Sample {
        collector: Collector::new(1 << 20),
        roles: BTreeMap::new(),
        calls: BTreeMap::new(),
        counts: BTreeMap::new(),
        timer: None,
        is_ready: true,
        ignores_stop: false,
    };
    Host::builder("sample", settings, create).calls(|call| async move {
        match &*call {
            "panic" => panic!("the executor has a bug"),
            "refuse" => Err(CallError::Refused("no".into())),
            _ => Ok(call.to_uppercase()),
        }
    })
}

pub(crate) async fn start(properties: &[(&str, &str)]) -> Host {
    let mut host = builder(settings(properties)).start().await.unwrap();
    host.ready().await.unwrap();
    host
}

impl Service for Sample {
    type Call = String;
    type Reply = String;

    fn handle(&mut self, cx: &mut Cx<'_, String>, input: Input<String>) {
        match input {
            Input::Http(id, HttpInput::Request(head)) if head.uri.path().starts_with("/stream/") => {
                self.on_stream(cx, id, &head);
            }
            Input::Http(id, part) if self.roles.contains_key(&id) => self.on_part(cx, id, part),
            Input::Http(id, part) => {
                if let Some(Collected::Request(head, body)) = self.collector.collect(cx, id, part) {
                    self.on_request(cx, id, &head, body);
                }
            }
            Input::Reply(call, result) => {
                let id = self.calls.remove(&call).expect("a cancelled call has no reply");
                cx.respond_text(id, StatusCode::OK, result.unwrap_or_else(|error| error.to_string()));
            }
            Input::Message(..) => self.count("messages", 1),
            Input::Wake => {
                if let Some((_, id)) = self.timer.take_if(|(at, _)| *at <= cx.now.monotonic) {
                    cx.respond_text(id, StatusCode::OK, "woken");
                }
            }
            // The polls end a little later, so that `Stop` has to wait for them.
            Input::Drain => {
                let poll = self.roles.iter().find(|(_, role)| **role == Role::Poll);
                self.timer = poll.map(|(id, _)| (cx.now.monotonic.after_ms(20), *id));
            }
            Input::Stop if !self.ignores_stop => cx.halt(Halt::Done),
            _ => {}
        }
    }

    fn next_deadline(&self) -> Option<Timestamp> {
        self.timer.map(|(at, _)| at)
    }

    fn is_ready(&self) -> bool {
        self.is_ready
    }

    fn metrics(&self, into: &mut Metrics) {
        into.gauge("sample_open", "Open exchanges.", &[], self.roles.len() as f64);
    }

    fn route(request: &RequestHead, _: usize) -> Route {
        assert_ne!(request.uri.path(), "/panic-in-route");
        let route =
            request.query("task").next().map_or(Route::any(), |task| Route::task(task.parse().unwrap()));
        if request.uri.path().starts_with("/stream/") { route.stream() } else { route }
    }
}

impl Sample {
    fn count(&mut self, name: &'static str, more: u64) {
        *self.counts.entry(name).or_default() += more;
    }

    fn on_request(&mut self, cx: &mut Cx<'_, String>, id: ExchangeId, head: &RequestHead, body: Bytes) {
        let segments = head.segments().unwrap();
        let mut text = String::new();
        match segments.iter().map(|segment| &**segment).collect::<Vec<_>>()[..] {
            ["echo"] => return cx.respond(id, StatusCode::OK, "application/octet-stream", body),
            ["state", name] => text = self.counts.get(name).unwrap_or(&0).to_string(),
            ["task"] => text = cx.instance.task.to_string(),
            ["message", task] => cx.message(task.parse().unwrap(), "hello"),
            ["caller", ..] => {
                let Caller { principal, roles, proof, .. } = &head.caller;
                let proof = match proof {
                    Some(Proof::Password(name, password)) => format!("{name}:{}", password.text().unwrap()),
                    Some(Proof::Token(_)) => "token".into(),
                    Some(_) => "certificate".into(),
                    None => "none".into(),
                };
                assert!(!format!("{head:?}").contains("Basic"), "debug output hides credentials");
                let principal = principal.as_ref().map_or("-".into(), ToString::to_string);
                text = format!("{principal} [{}] {proof}", roles.join(","));
            }
            ["call", call] => {
                let cancelled = cx.call("cancelled".into());
                cx.cancel(cancelled);
                self.calls.insert(cx.call(call.into()), id);
                return;
            }
            ["poll"] => {
                self.count("polls", 1);
                self.roles.insert(id, Role::Poll);
                return;
            }
            ["resume"] => self.roles.keys().for_each(|id| cx.http(*id, HttpEffect::Resume)),
            ["increment"] => {
                let count = cx.store.get(b"count").unwrap().map_or(0, |count| count[0]) + 1;
                cx.store.put(b"count", &[count]).unwrap();
                if head.query("commit").next().is_some() {
                    cx.store.commit().unwrap();
                }
                text = count.to_string();
            }
            ["large"] => text = "a".repeat(32 << 20),
            ["unready"] => self.is_ready = false,
            ["ignore-stop"] => self.ignores_stop = true,
            ["panic"] => panic!("the service has a bug"),
            ["write-first"] => cx.write(id, "too early"),
            ["fail"] => {
                cx.respond_text(id, StatusCode::OK, "last words");
                return cx.fail("the disk is full");
            }
            _ => return cx.respond_text(id, StatusCode::NOT_FOUND, "not found"),
        }
        cx.respond_text(id, StatusCode::OK, text);
    }

    fn on_stream(&mut self, cx: &mut Cx<'_, String>, id: ExchangeId, head: &RequestHead) {
        let role = match head.uri.path() {
            "/stream/paused" => {
                cx.http(id, HttpEffect::Pause);
                Role::Paused
            }
            "/stream/forward" => {
                let url = head.query("to").next().unwrap().parse().unwrap();
                let mut request = RequestHead::new(head.method.clone(), url);
                request.headers = head.headers.clone();
                if let Some(millis) = head.query("timeout").next() {
                    request.timeout = Duration::from_millis(millis.parse().unwrap());
                }
                let other = cx.request(request, Body::Streamed);
                self.roles.insert(other, Role::Pipe(id));
                Role::Pipe(other)
            }
            path => {
                cx.respond_with(id, ResponseHead::new(StatusCode::OK), Body::Streamed);
                match path {
                    "/stream/echo" => Role::Pipe(id),
                    "/stream/endless" => {
                        cx.write(id, vec![0; CHUNK_BYTES]);
                        Role::Endless
                    }
                    _ => {
                        cx.write(id, "a part");
                        return cx.http(id, HttpEffect::Abort);
                    }
                }
            }
        };
        self.roles.insert(id, role);
    }

    fn on_part(&mut self, cx: &mut Cx<'_, String>, id: ExchangeId, part: HttpInput) {
        match (self.roles[&id], part) {
            (role, HttpInput::Closed(reason)) => {
                self.roles.remove(&id);
                self.count("closed", 1);
                if let (
                    Role::Pipe(other),
                    CloseReason::NotSent(_) | CloseReason::TimedOut | CloseReason::Lost(_),
                ) = (role, &reason)
                    && other.0 > id.0
                {
                    cx.respond_text(other, StatusCode::BAD_GATEWAY, reason.to_string());
                }
            }
            (Role::Endless, HttpInput::Writable) => {
                self.count("chunks", 1);
                cx.write(id, vec![0; CHUNK_BYTES]);
            }
            (Role::Paused, HttpInput::Data(chunk)) => self.count("received", chunk.len() as u64),
            (Role::Paused, HttpInput::End) => {
                cx.respond_text(id, StatusCode::OK, self.counts["received"].to_string())
            }
            (Role::Pipe(other), HttpInput::Response(head)) => cx.respond_with(other, *head, Body::Streamed),
            (Role::Pipe(other), HttpInput::Data(chunk)) => {
                cx.http(id, HttpEffect::Pause);
                cx.write(other, chunk);
            }
            (Role::Pipe(other), HttpInput::Writable) => cx.http(other, HttpEffect::Resume),
            (Role::Pipe(other), HttpInput::End) => cx.end(other),
            _ => {}
        }
    }
}
