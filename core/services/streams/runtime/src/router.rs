//! Takes a query to its state: in this thread, in another thread of the process, or in another instance.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use klamm_client::group::streams::Endpoint;
use klamm_service::http::header::{AUTHORIZATION, CONTENT_TYPE};
use klamm_service::http::{HeaderValue, Method, StatusCode};
use klamm_service::{Body, Collected, Collector, Cx, ExchangeId, Input, RequestHead, Timestamp};
use serde::{Deserialize, Serialize};

use crate::query::{Answer, Query, QueryError, QueryId};
use crate::thread::StreamThread;

const PATH: &str = "/v1/query";
/// The parameter of a request that is not forwarded.
const LOCAL: &str = "local";
const JSON: &str = "application/json";
const REQUEST_BYTES: usize = 1 << 20;
const RESPONSE_BYTES: usize = 64 << 20;
const TIMEOUT: Duration = Duration::from_secs(15);
const FORWARD_TIMEOUT: Duration = Duration::from_secs(5);

#[derive(Clone)]
enum Asker {
    Program(Arc<dyn Fn(Answer) + Send + Sync>),
    Http(ExchangeId),
    /// Another thread, with its id for the query.
    Thread(usize, u64),
}

impl fmt::Debug for Asker {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Asker")
    }
}

#[derive(Serialize, Deserialize)]
enum Message {
    Query(u64, Query),
    Answer(u64, Answer),
}

/// A place where the state may be.
#[derive(Clone, Debug)]
enum Place {
    Thread(usize),
    /// The instances that the group names when this step is reached.
    Owners,
    Instance(Endpoint),
}

#[derive(Clone, Debug)]
struct Job {
    query: Query,
    asker: Asker,
    /// The caller's credentials, for another instance.
    authorization: Option<HeaderValue>,
    /// The next one is the last.
    places: Vec<Place>,
    error: QueryError,
    deadline: Timestamp,
}

#[derive(Clone, Debug)]
pub(crate) struct Router {
    requests: Collector,
    responses: Collector,
    /// In the order of their deadlines.
    jobs: BTreeMap<u64, Job>,
    forwarded: BTreeMap<ExchangeId, u64>,
    last_id: u64,
}

impl Router {
    pub(crate) fn new() -> Self {
        Self {
            requests: Collector::new(REQUEST_BYTES),
            responses: Collector::new(RESPONSE_BYTES),
            jobs: BTreeMap::new(),
            forwarded: BTreeMap::new(),
            last_id: 0,
        }
    }

    pub(crate) fn ask(
        &mut self,
        cx: &mut Cx<'_, ()>,
        thread: &mut StreamThread,
        query: Query,
        reply: impl Fn(Answer) + Send + Sync + 'static,
    ) {
        let job = Job::new(cx, query, Asker::Program(Arc::new(reply)), true);
        self.start(cx, thread, job);
    }

    pub(crate) fn handle(&mut self, cx: &mut Cx<'_, ()>, thread: &mut StreamThread, input: Input<()>) {
        match input {
            Input::Http(exchange, part) if self.forwarded.contains_key(&exchange) => {
                if let Some(collected) = self.responses.collect(cx, exchange, part) {
                    let id = self.forwarded.remove(&exchange).expect("it was found");
                    self.on_answer(cx, thread, id, remote_answer(collected));
                }
            }
            Input::Http(exchange, part) => {
                if let Some(Collected::Request(head, body)) = self.requests.collect(cx, exchange, part) {
                    self.on_request(cx, thread, exchange, &head, &body);
                }
            }
            Input::Message(from, message) => match serde_json::from_slice(&message) {
                Ok(Message::Query(id, query)) => {
                    let job =
                        Job { places: Vec::new(), ..Job::new(cx, query, Asker::Thread(from, id), false) };
                    self.start(cx, thread, job);
                }
                Ok(Message::Answer(id, answer)) => self.on_answer(cx, thread, id, answer),
                Err(_) => {}
            },
            // Another thread may halt before it answers, and an open request would delay the shutdown.
            Input::Drain => {
                for job in std::mem::take(&mut self.jobs).into_values() {
                    job.reply(cx, Err(QueryError::Unavailable("the instance is stopping".into())));
                }
            }
            _ => {}
        }
        while let Some((QueryId(id), answer)) = thread.answer() {
            self.on_answer(cx, thread, id, answer);
        }
        while let Some(first) =
            self.jobs.first_entry().filter(|first| first.get().deadline <= cx.now.monotonic)
        {
            first.remove().reply(cx, Err(QueryError::Unavailable("the query has timed out".into())));
        }
    }

    pub(crate) fn next_deadline(&self) -> Option<Timestamp> {
        self.jobs.values().next().map(|job| job.deadline)
    }

    fn on_request(
        &mut self,
        cx: &mut Cx<'_, ()>,
        thread: &mut StreamThread,
        exchange: ExchangeId,
        head: &RequestHead,
        body: &[u8],
    ) {
        if head.uri.path() != PATH || head.method != Method::POST {
            return cx.respond_text(
                exchange,
                StatusCode::NOT_FOUND,
                format!("Send queries with POST {PATH}.\n"),
            );
        }
        match serde_json::from_slice(body) {
            Ok(query) => {
                let may_forward = !head.query(LOCAL).any(|value| value == "true");
                let job = Job::new(cx, query, Asker::Http(exchange), may_forward);
                self.start(
                    cx,
                    thread,
                    Job { authorization: head.headers.get(AUTHORIZATION).cloned(), ..job },
                );
            }
            Err(error) => respond(cx, exchange, &Err(QueryError::Invalid(error.to_string()))),
        }
    }

    fn start(&mut self, cx: &mut Cx<'_, ()>, thread: &mut StreamThread, job: Job) {
        self.last_id += 1;
        thread.query(cx, QueryId(self.last_id), job.query.clone());
        self.jobs.insert(self.last_id, job);
    }

    /// Replies, or asks at the next place.
    fn on_answer(&mut self, cx: &mut Cx<'_, ()>, thread: &StreamThread, id: u64, answer: Answer) {
        let Some(mut job) = self.jobs.remove(&id) else { return };
        match answer {
            Ok(_) | Err(QueryError::Invalid(_)) => return job.reply(cx, answer),
            Err(QueryError::NotOwner) => {}
            Err(error) => job.error = error,
        }
        loop {
            match job.places.pop() {
                None => return job.reply(cx, Err(job.error.clone())),
                Some(Place::Thread(index)) => break send(cx, index, &Message::Query(id, job.query.clone())),
                Some(Place::Owners) => {
                    let Ok(owners) = thread.owners(&job.query) else { continue };
                    let standbys = owners.standbys.into_iter().filter(|_| job.query.allows_stale);
                    job.places.extend(standbys.chain(owners.active).map(Place::Instance));
                }
                Some(Place::Instance(endpoint)) => {
                    let Some(exchange) = job.forward(cx, &endpoint) else { continue };
                    self.forwarded.insert(exchange, id);
                    break;
                }
            }
        }
        self.jobs.insert(id, job);
    }
}

impl Job {
    /// Only an instance with a listener assumes that the others have one.
    fn new(cx: &Cx<'_, ()>, query: Query, asker: Asker, may_forward: bool) -> Self {
        let owners = (may_forward && cx.instance.url.is_some()).then_some(Place::Owners);
        let threads = (0..cx.instance.tasks).filter(|index| *index != cx.instance.task).map(Place::Thread);
        let (places, deadline) =
            (owners.into_iter().chain(threads).collect(), cx.now.monotonic.after(TIMEOUT));
        Self { query, asker, authorization: None, places, error: QueryError::NotOwner, deadline }
    }

    fn forward(&self, cx: &mut Cx<'_, ()>, endpoint: &Endpoint) -> Option<ExchangeId> {
        let (scheme, _) = cx.instance.url.as_ref()?.split_once("://")?;
        let Endpoint { host, port } = endpoint;
        let host = if host.contains(':') && !host.starts_with('[') { &format!("[{host}]") } else { &**host };
        let uri = format!("{scheme}://{host}:{port}{PATH}?{LOCAL}=true").parse().ok()?;
        let mut head =
            RequestHead::new(Method::POST, uri).header(CONTENT_TYPE, HeaderValue::from_static(JSON));
        head.headers.extend(self.authorization.clone().map(|value| (AUTHORIZATION, value)));
        head.timeout = FORWARD_TIMEOUT;
        Some(cx.request(head, Body::Full(to_json(&self.query).into())))
    }

    fn reply(&self, cx: &mut Cx<'_, ()>, answer: Answer) {
        match &self.asker {
            Asker::Program(reply) => reply(answer),
            Asker::Http(exchange) => respond(cx, *exchange, &answer),
            Asker::Thread(index, id) => send(cx, *index, &Message::Answer(*id, answer)),
        }
    }
}

fn respond(cx: &mut Cx<'_, ()>, exchange: ExchangeId, answer: &Answer) {
    match answer {
        Ok(entries) => cx.respond(exchange, StatusCode::OK, JSON, to_json(entries)),
        Err(error @ QueryError::Invalid(_)) => {
            cx.respond(exchange, StatusCode::BAD_REQUEST, JSON, to_json(error))
        }
        Err(error) => cx.respond(exchange, StatusCode::SERVICE_UNAVAILABLE, JSON, to_json(error)),
    }
}

fn remote_answer(collected: Collected) -> Answer {
    let failed =
        |reason: &dyn fmt::Display| QueryError::Unavailable(format!("its owner has not answered: {reason}"));
    match collected {
        Collected::Response(head, body) if head.status.is_success() => {
            serde_json::from_slice(&body).map_err(|error| failed(&error))
        }
        Collected::Response(head, body) => {
            Err(serde_json::from_slice(&body).unwrap_or_else(|_| failed(&head.status)))
        }
        Collected::Closed(reason) => Err(failed(&reason)),
        _ => Err(QueryError::NotOwner),
    }
}

fn send(cx: &mut Cx<'_, ()>, thread: usize, message: &Message) {
    cx.message(thread, to_json(message));
}

fn to_json(value: &impl Serialize) -> Vec<u8> {
    serde_json::to_vec(value).expect("queries and answers have a JSON form")
}
