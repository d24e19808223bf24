//! Takes a query to its state: in this thread, in another thread of the process, or in another instance.

use std::collections::{BTreeMap, VecDeque};
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use klamm_client::group::streams::Endpoint;
use klamm_service::http::header::{AUTHORIZATION, CONTENT_TYPE};
use klamm_service::http::{HeaderValue, Method, StatusCode};
use klamm_service::{Body, Collected, Collector, Cx, ExchangeId, Input, RequestHead, Str, Timestamp};
use serde::{Deserialize, Serialize};

use crate::query::{Answer, Query, QueryError, QueryId};
use crate::thread::StreamThread;

/// The parameter of a request that is not forwarded.
const LOCAL: &str = "local";
const JSON: &str = "application/json";
const RESPONSE_BYTES: usize = 64 << 20;
const TIMEOUT: Duration = Duration::from_secs(15);
const FORWARD_TIMEOUT: Duration = Duration::from_secs(5);
/// How long the owner's own queries avoid an instance that has not responded.
const AVOIDANCE: Duration = Duration::from_millis(500);

/// The stream threads of one task of a service.
pub trait Threads {
    /// The thread with this `application.id`.
    fn thread(&mut self, application: &str) -> Option<&mut StreamThread>;

    /// The next [`StreamThread::answer`] of any thread.
    fn next_answer(&mut self) -> Option<(QueryId, Answer)>;
}

impl Threads for StreamThread {
    fn thread(&mut self, _: &str) -> Option<&mut StreamThread> {
        Some(self)
    }

    fn next_answer(&mut self) -> Option<(QueryId, Answer)> {
        self.answer()
    }
}

#[derive(Clone)]
enum Asker {
    /// The service that has the router.
    Owner,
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
    Query(u64, Str, Box<Query>),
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
    /// Empty in a service with one application.
    application: Str,
    query: Query,
    asker: Asker,
    /// The caller's credentials, for another instance.
    authorization: Option<HeaderValue>,
    /// The next one is the last.
    places: Vec<Place>,
    error: QueryError,
    deadline: Timestamp,
}

/// Answers queries from whichever thread or instance has the state. Each task of the service needs one.
///
/// For every input, call [`QueryRouter::drive`] and, after all other work, [`QueryRouter::advance`].
#[derive(Clone, Debug)]
pub struct QueryRouter {
    path: &'static str,
    responses: Collector,
    /// In the order of their deadlines.
    jobs: BTreeMap<u64, Job>,
    forwarded: BTreeMap<ExchangeId, (u64, String)>,
    /// The URLs of the instances that have not responded, each with the time of the next attempt.
    silent: BTreeMap<String, Timestamp>,
    answers: VecDeque<(QueryId, Answer)>,
    last_id: u64,
}

impl QueryRouter {
    /// The parameter of a forwarded request that has the `application.id`.
    pub const APPLICATION: &str = "application";

    /// A router that posts to this path of other instances, which must pass those requests to [`QueryRouter::serve`].
    pub fn new(path: &'static str) -> Self {
        Self {
            path,
            responses: Collector::new(RESPONSE_BYTES),
            jobs: BTreeMap::new(),
            forwarded: BTreeMap::new(),
            silent: BTreeMap::new(),
            answers: VecDeque::new(),
            last_id: 0,
        }
    }

    /// Starts a query, which has exactly one [`QueryRouter::answer`]. `authorization` is sent to other instances.
    pub fn ask<C>(
        &mut self,
        cx: &mut Cx<'_, C>,
        threads: &mut impl Threads,
        application: Str,
        query: Query,
        authorization: Option<HeaderValue>,
    ) -> QueryId {
        let job = Job { application, authorization, ..Job::new(cx, query, Asker::Owner, true) };
        QueryId(self.start(cx, threads, job))
    }

    /// The next answer to [`QueryRouter::ask`].
    pub fn answer(&mut self) -> Option<(QueryId, Answer)> {
        self.answers.pop_front()
    }

    pub(crate) fn ask_program<C>(
        &mut self,
        cx: &mut Cx<'_, C>,
        thread: &mut StreamThread,
        query: Query,
        reply: impl Fn(Answer) + Send + Sync + 'static,
    ) {
        let job = Job::new(cx, query, Asker::Program(Arc::new(reply)), true);
        self.start(cx, thread, job);
    }

    /// Responds to a request whose body is a [`Query`].
    pub fn serve<C>(
        &mut self,
        cx: &mut Cx<'_, C>,
        threads: &mut impl Threads,
        exchange: ExchangeId,
        head: &RequestHead,
        body: &[u8],
    ) {
        let query = match serde_json::from_slice(body) {
            Ok(query) => query,
            Err(error) => return respond(cx, exchange, &Err(QueryError::Invalid(error.to_string()))),
        };
        let may_forward = !head.query(LOCAL).any(|value| value == "true");
        let job = Job {
            application: head.query(Self::APPLICATION).next().as_deref().unwrap_or_default().into(),
            authorization: head.headers.get(AUTHORIZATION).cloned(),
            ..Job::new(cx, query, Asker::Http(exchange), may_forward)
        };
        self.start(cx, threads, job);
    }

    /// Takes its share of an input, which [`Input::Wake`] then replaces.
    pub fn drive<C, R>(&mut self, cx: &mut Cx<'_, C>, threads: &mut impl Threads, input: &mut Input<R>) {
        match std::mem::replace(input, Input::Wake) {
            Input::Http(exchange, part) if self.forwarded.contains_key(&exchange) => {
                if let Some(collected) = self.responses.collect(cx, exchange, part) {
                    let (id, url) = self.forwarded.remove(&exchange).expect("it was found");
                    match collected {
                        Collected::Closed(_) => self.silent.insert(url, cx.now.monotonic.after(AVOIDANCE)),
                        _ => self.silent.remove(&url),
                    };
                    self.on_answer(cx, threads, id, remote_answer(collected));
                }
            }
            Input::Message(from, message) => match serde_json::from_slice(&message) {
                Ok(Message::Query(id, application, query)) => {
                    let job = Job::new(cx, *query, Asker::Thread(from, id), false);
                    self.start(cx, threads, Job { application, places: Vec::new(), ..job });
                }
                Ok(Message::Answer(id, answer)) => self.on_answer(cx, threads, id, answer),
                Err(_) => *input = Input::Message(from, message),
            },
            // Another thread may halt before it answers, and an open request would delay the shutdown.
            Input::Drain => {
                for (id, job) in std::mem::take(&mut self.jobs) {
                    self.reply(cx, id, &job, Err(QueryError::Unavailable("the instance is stopping".into())));
                }
                *input = Input::Drain;
            }
            other => *input = other,
        }
    }

    /// Passes on the answers of the threads, and ends the queries whose time is over.
    pub fn advance<C>(&mut self, cx: &mut Cx<'_, C>, threads: &mut impl Threads) {
        while let Some((QueryId(id), answer)) = threads.next_answer() {
            self.on_answer(cx, threads, id, answer);
        }
        while let Some(first) =
            self.jobs.first_entry().filter(|first| first.get().deadline <= cx.now.monotonic)
        {
            let (id, job) = first.remove_entry();
            self.reply(cx, id, &job, Err(QueryError::Unavailable("the query has timed out".into())));
        }
    }

    /// When [`QueryRouter::advance`] has work without an input.
    pub fn next_deadline(&self) -> Option<Timestamp> {
        self.jobs.values().next().map(|job| job.deadline)
    }

    fn start<C>(&mut self, cx: &mut Cx<'_, C>, threads: &mut impl Threads, job: Job) -> u64 {
        self.last_id += 1;
        let id = self.last_id;
        let thread = threads.thread(&job.application);
        let is_asked = thread.map(|thread| thread.query(cx, QueryId(id), job.query.clone())).is_some();
        self.jobs.insert(id, job);
        if !is_asked {
            self.on_answer(cx, threads, id, Err(QueryError::NotOwner));
        }
        id
    }

    /// Replies, or asks at the next place.
    fn on_answer<C>(&mut self, cx: &mut Cx<'_, C>, threads: &mut impl Threads, id: u64, answer: Answer) {
        let Some(mut job) = self.jobs.remove(&id) else { return };
        match answer {
            Ok(_) | Err(QueryError::Invalid(_)) => return self.reply(cx, id, &job, answer),
            Err(QueryError::NotOwner) => {}
            Err(error) => job.error = error,
        }
        loop {
            match job.places.pop() {
                None => return self.reply(cx, id, &job, Err(job.error.clone())),
                Some(Place::Thread(index)) => {
                    break send(
                        cx,
                        index,
                        &Message::Query(id, job.application.clone(), job.query.clone().into()),
                    );
                }
                Some(Place::Owners) => {
                    let owners = threads.thread(&job.application).map(|thread| thread.owners(&job.query));
                    let Some(Ok(owners)) = owners else { continue };
                    let standbys = owners.standbys.into_iter().filter(|_| job.query.allows_stale);
                    job.places.extend(standbys.chain(owners.active).map(Place::Instance));
                }
                Some(Place::Instance(endpoint)) => {
                    let url = url_of(cx.instance.url.as_deref().unwrap_or_default(), &endpoint);
                    if matches!(job.asker, Asker::Owner) && self.avoids(cx.now.monotonic, &url) {
                        continue;
                    }
                    let Some(exchange) = job.forward(cx, &url, self.path) else { continue };
                    self.forwarded.insert(exchange, (id, url));
                    break;
                }
            }
        }
        self.jobs.insert(id, job);
    }

    /// Only one query at a time waits for an instance that has not responded.
    fn avoids(&mut self, now: Timestamp, url: &str) -> bool {
        let Some(attempt_at) = self.silent.get_mut(url) else { return false };
        let is_early = now < *attempt_at;
        if !is_early {
            *attempt_at = now.after(FORWARD_TIMEOUT);
        }
        is_early
    }

    fn reply<C>(&mut self, cx: &mut Cx<'_, C>, id: u64, job: &Job, answer: Answer) {
        match &job.asker {
            Asker::Owner => self.answers.push_back((QueryId(id), answer)),
            Asker::Program(reply) => reply(answer),
            Asker::Http(exchange) => respond(cx, *exchange, &answer),
            Asker::Thread(index, id) => send(cx, *index, &Message::Answer(*id, answer)),
        }
    }
}

impl Job {
    /// Only an instance with a listener assumes that the others have one.
    fn new<C>(cx: &Cx<'_, C>, query: Query, asker: Asker, may_forward: bool) -> Self {
        let owners = (may_forward && cx.instance.url.is_some()).then_some(Place::Owners);
        let threads = (0..cx.instance.tasks).filter(|index| *index != cx.instance.task).map(Place::Thread);
        Self {
            application: Str::default(),
            query,
            asker,
            authorization: None,
            places: owners.into_iter().chain(threads).collect(),
            error: QueryError::NotOwner,
            deadline: cx.now.monotonic.after(TIMEOUT),
        }
    }

    fn forward<C>(&self, cx: &mut Cx<'_, C>, url: &str, path: &str) -> Option<ExchangeId> {
        let mut uri = format!("{url}{path}?{LOCAL}=true");
        if !self.application.is_empty() {
            uri = format!("{uri}&{}={}", QueryRouter::APPLICATION, self.application);
        }
        let mut head = RequestHead::new(Method::POST, uri.parse().ok()?)
            .header(CONTENT_TYPE, HeaderValue::from_static(JSON));
        head.headers.extend(self.authorization.clone().map(|value| (AUTHORIZATION, value)));
        head.timeout = FORWARD_TIMEOUT;
        Some(cx.request(head, Body::Full(to_json(&self.query).into())))
    }
}

/// The URL of another instance. It has the same scheme as `own_url`.
pub fn url_of(own_url: &str, Endpoint { host, port }: &Endpoint) -> String {
    let scheme = own_url.split_once("://").map_or("http", |(scheme, _)| scheme);
    match host.contains(':') && !host.starts_with('[') {
        true => format!("{scheme}://[{host}]:{port}"),
        false => format!("{scheme}://{host}:{port}"),
    }
}

fn respond<C>(cx: &mut Cx<'_, C>, exchange: ExchangeId, answer: &Answer) {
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

fn send<C>(cx: &mut Cx<'_, C>, thread: usize, message: &Message) {
    cx.message(thread, to_json(message));
}

fn to_json(value: &impl Serialize) -> Vec<u8> {
    serde_json::to_vec(value).expect("queries and answers have a JSON form")
}
