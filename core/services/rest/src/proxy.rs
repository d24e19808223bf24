//! The service: it dispatches inputs, and runs the handlers of requests until they have responded.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bytes::Bytes;
use klamm_service::http::header::{ALLOW, ORIGIN};
use klamm_service::http::{HeaderValue, Method};
use klamm_service::{
    Body, ClientId, Cx, ExchangeId, Halt, HttpInput, Input, Metrics, RequestHead, Route, Service, Timestamp,
    earliest,
};

use crate::config::{Config, Flaw};
use crate::consumer::{Consumers, task_of};
use crate::error::{Code, Error, Step, Stop, isolated};
use crate::produce::{Jobs, Results};
use crate::request::{Calls, JSON, Request, Response, Work};
use crate::routes::{self, Action, Found};
use crate::schemas::Schemas;
use crate::session::Session;
use crate::timers::Timers;

/// The limit on a body without records.
const PLAIN_BODY_BYTES_MAX: usize = 1 << 20;
/// How long consumer instances have to commit and to leave their groups at a shutdown.
const STOP_TIMEOUT_MS: i64 = 3_000;

/// Something that has Kafka clients or a deadline.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Part {
    Session(ClientId),
    Instance(ClientId),
    Owners,
    Request(ExchangeId),
}

/// One task of a REST proxy. Its host needs a default cluster.
#[derive(Clone, Debug)]
pub struct Proxy {
    pub(crate) config: Arc<Config>,
    pub(crate) requests: BTreeMap<ExchangeId, Box<Request>>,
    pub(crate) sessions: BTreeMap<ClientId, Session>,
    pub(crate) consumers: Consumers,
    pub(crate) schemas: Schemas,
    pub(crate) jobs: Jobs,
    pub(crate) clients: BTreeMap<ClientId, Part>,
    pub(crate) timers: Timers<Part>,
    /// Parts that may have outcomes or a new deadline. Empty between inputs.
    pub(crate) dirty: BTreeSet<Part>,
    /// Requests whose handlers should run. Empty between inputs.
    pub(crate) ready: BTreeSet<ExchangeId>,
    pub(crate) is_draining: bool,
    buffered_bytes: usize,
    stops_at: Option<Timestamp>,
}

impl Proxy {
    /// A task that connects to Kafka when it gets its first request.
    ///
    /// # Panics
    /// If the producer's settings contradict each other.
    pub fn new(config: Config) -> Self {
        config.producer.check().expect("the producer's settings are consistent");
        Self {
            requests: BTreeMap::new(),
            sessions: BTreeMap::new(),
            consumers: Consumers::new(&config),
            schemas: Schemas::new(&config),
            jobs: Jobs::default(),
            clients: BTreeMap::new(),
            timers: Timers::new(),
            dirty: BTreeSet::new(),
            ready: BTreeSet::new(),
            is_draining: false,
            buffered_bytes: 0,
            stops_at: None,
            config: Arc::new(config),
        }
    }

    /// Responds to a request, unless it has ended.
    pub(crate) fn finish(&mut self, cx: &mut Cx<'_, ()>, id: ExchangeId, result: Result<Response, Error>) {
        let Some(request) = self.requests.remove(&id) else { return };
        let response = result.unwrap_or_else(|error| Response::error(request.endpoint.media_type(), &error));
        if request.is_responding {
            if !response.body.is_empty() {
                cx.write(id, response.body);
            }
            cx.end(id);
        } else {
            cx.respond_with(id, response.head, Body::Full(response.body));
        }
        self.forget(cx, &request);
    }

    fn forget(&mut self, cx: &mut Cx<'_, ()>, request: &Request) {
        self.buffered_bytes -= request.charged_bytes;
        self.timers.set(Part::Request(request.id), None);
        self.forget_records(request);
        self.forget_consumer_request(cx, request);
        self.detach(cx.now.monotonic, request.session, request.id);
    }

    fn drive(&mut self, cx: &mut Cx<'_, ()>, part: Part, input: &mut Input<()>) {
        match part {
            Part::Session(id) => {
                self.sessions.get_mut(&id).into_iter().for_each(|session| session.drive(cx, input))
            }
            Part::Instance(_) | Part::Owners => self.consumers.drive(cx, part, input),
            Part::Request(_) => {}
        }
        self.dirty.insert(part);
    }

    /// Does all work that needs no further input. Outcomes come first, so that a handler sees the current state.
    fn settle(&mut self, cx: &mut Cx<'_, ()>) {
        loop {
            match self.dirty.pop_first() {
                Some(Part::Session(id)) => self.tend_session(cx, id),
                Some(Part::Instance(id)) => self.tend_instance(cx, id),
                Some(Part::Owners) => self.tend_owners(cx),
                Some(Part::Request(id)) => _ = self.ready.insert(id),
                None => match self.ready.pop_first() {
                    Some(id) => self.advance(cx, id),
                    None => return,
                },
            }
        }
    }

    fn on_http(&mut self, cx: &mut Cx<'_, ()>, id: ExchangeId, part: HttpInput) {
        if let HttpInput::Request(head) = part {
            return self.on_request(cx, id, head);
        }
        let Some(request) = self.requests.get_mut(&id) else { return self.on_peer_input(cx, id, part) };
        match part {
            HttpInput::Data(data) => return self.on_data(cx, id, &data),
            HttpInput::End => request.has_ended = true,
            HttpInput::Writable => {
                if let Work::Stream(stream) = &mut request.work {
                    stream.on_writable();
                }
            }
            HttpInput::Closed(_) => {
                let request = self.requests.remove(&id).expect("it was just found");
                return self.forget(cx, &request);
            }
            _ => {}
        }
        self.ready.insert(id);
    }

    fn on_request(&mut self, cx: &mut Cx<'_, ()>, id: ExchangeId, head: Box<RequestHead>) {
        let ((endpoint, parameters), session) = match self.admit(cx, id, &head) {
            Ok(admitted) => admitted,
            Err(response) => return cx.respond_with(id, response.head, Body::Full(response.body)),
        };
        let request = Request {
            id,
            head,
            endpoint,
            parameters,
            config: Arc::clone(&self.config),
            body: Vec::new(),
            has_ended: false,
            is_paused: false,
            charged_bytes: 0,
            held_bytes: 0,
            is_responding: false,
            may_write: None,
            arrived: cx.now.monotonic,
            session,
            cluster_id: Default::default(),
            is_https: cx.instance.url.as_ref().is_some_and(|url| url.starts_with("https:")),
            instance: None,
            calls: Calls::default(),
            results: Results::default(),
            work: Work::New,
        };
        self.requests.insert(id, Box::new(request));
        self.ready.insert(id);
    }

    /// The endpoint and the session of a request, or its immediate response.
    fn admit(
        &mut self,
        cx: &mut Cx<'_, ()>,
        id: ExchangeId,
        head: &RequestHead,
    ) -> Result<(Found, ClientId), Response> {
        let found = routes::find(head).map_err(|error| rejection(head, &error))?;
        let is_enabled = if found.0.is_v3() { self.config.has_v3 } else { self.config.has_v2 };
        if !is_enabled && !matches!(found.0.path, "/" | "/openapi.json") {
            return Err(rejection(head, &Code::NOT_FOUND.because("this version of the API is disabled")));
        }
        if let Some(response) = self.consumers.answer_probe(head, &found.1) {
            return Err(response);
        }
        let session = self.attach(cx, id, &head.caller).map_err(|error| rejection(head, &error))?;
        Ok((found, session))
    }

    fn on_data(&mut self, cx: &mut Cx<'_, ()>, id: ExchangeId, data: &Bytes) {
        let request = self.requests.get_mut(&id).expect("the caller has found it");
        let limit = match request.endpoint.action {
            Action::ProduceStream => usize::MAX,
            Action::ProduceV2 | Action::ProduceBatch => self.config.body_bytes_max,
            _ => PLAIN_BODY_BYTES_MAX,
        };
        if request.body.len() + data.len() > limit {
            let error =
                Code::TOO_LARGE.because(format_args!("the request body exceeds the limit of {limit} bytes"));
            return self.finish(cx, id, Err(error));
        }
        if self.buffered_bytes + data.len() > self.config.buffered_bytes_max {
            let error = Code::OVERLOADED
                .because("the proxy's memory for requests is full (klamm.rest.max.buffered.bytes)");
            match &mut request.work {
                Work::Stream(stream) => stream.stop_reading(error),
                _ => return self.finish(cx, id, Err(error)),
            }
        } else {
            if request.body.is_empty() && limit != usize::MAX {
                // Saves the copies of a growing vector. The declared length is not trusted further.
                let declared = request.head.content_length().unwrap_or(0);
                request.body.reserve(declared.min(PLAIN_BODY_BYTES_MAX as u64) as usize);
            }
            request.body.extend_from_slice(data);
        }
        self.ready.insert(id);
    }

    fn advance(&mut self, cx: &mut Cx<'_, ()>, id: ExchangeId) {
        let Some(mut request) = self.requests.remove(&id) else { return };
        let step = self.step(cx, &mut request);
        let bytes = request.body.len() + request.held_bytes;
        self.buffered_bytes =
            self.buffered_bytes + bytes - std::mem::replace(&mut request.charged_bytes, bytes);
        let result = match step {
            Ok(response) => Some(Ok(response)),
            Err(Stop::Failed(error)) => Some(Err(error)),
            Err(Stop::Pending) => None,
            Err(Stop::Call(call)) => {
                request.calls.is_waiting = true;
                self.session(request.session).call(cx, id, *call);
                None
            }
        };
        self.requests.insert(id, request);
        if let Some(result) = result {
            self.finish(cx, id, result);
        }
    }

    fn step(&mut self, cx: &mut Cx<'_, ()>, request: &mut Request) -> Step<Response> {
        let Some(cluster_id) = &self.sessions[&request.session].cluster_id else {
            // A caller that Kafka has not accepted yet must not use the memory for bodies.
            request.set_paused(cx, true);
            return Err(Stop::Pending);
        };
        request.cluster_id = cluster_id.clone();
        let action = request.endpoint.action;
        if !matches!(action, Action::ProduceStream) {
            request.set_paused(cx, false);
            if !request.has_ended || request.calls.is_waiting {
                return Err(Stop::Pending);
            }
        }
        if matches!(request.work, Work::New) {
            check(request)?;
        }
        request.calls.next.set(0);
        if matches!(action, Action::ProduceV2 | Action::ProduceBatch | Action::ProduceStream)
            && matches!(request.work, Work::New)
        {
            self.inspect_topic(cx, request)?;
        }
        match action {
            Action::Admin(handler) => Ok(request.respond(&isolated(|| handler(request))??)),
            Action::ChangeTopic(handler) => {
                let body = isolated(|| handler(request))??;
                (0..cx.instance.tasks)
                    .filter(|task| *task != cx.instance.task)
                    .for_each(|task| cx.message(task, ""));
                self.on_topic_changed();
                Ok(request.respond(&body))
            }
            Action::ProduceV2 | Action::ProduceBatch => self.produce_batch(cx, request),
            Action::ProduceStream => self.produce_stream(cx, request),
            Action::CreateConsumer => self.create_instance(cx, request),
            Action::Consumer(operation) => self.use_instance(cx, request, operation),
        }
    }

    /// Replaces the producers. One that knows a deleted topic would create it again with its next metadata request.
    fn on_topic_changed(&mut self) {
        for id in self.sessions.keys().copied().collect::<Vec<_>>() {
            self.retire(id);
        }
    }
}

impl Service for Proxy {
    type Call = ();
    type Reply = ();

    fn handle(&mut self, cx: &mut Cx<'_, ()>, mut input: Input<()>) {
        self.dirty.extend(self.schemas.drive(cx, &mut input));
        if let Input::Kafka(client, _) = &input
            && let Some(part) = self.clients.get(client)
        {
            self.drive(cx, *part, &mut input);
        }
        match input {
            Input::Http(id, part) => self.on_http(cx, id, part),
            // The only message between tasks.
            Input::Message(..) => self.on_topic_changed(),
            Input::Drain => {
                self.is_draining = true;
                self.ready.extend(self.requests.keys());
                self.dirty.extend(self.consumers.instance_ids().into_iter().map(Part::Instance));
            }
            Input::Stop if self.config.has_flaw(Flaw::InstancesAbandoned) => return cx.halt(Halt::Done),
            Input::Stop => {
                self.stops_at = Some(cx.now.monotonic.after_ms(STOP_TIMEOUT_MS));
                self.consumers.instance_ids().into_iter().for_each(|id| self.close_instance(cx, id));
            }
            _ => {}
        }
        while let Some(part) = self.timers.pop_due(cx.now.monotonic) {
            self.drive(cx, part, &mut Input::Wake);
        }
        self.settle(cx);
        if self.stops_at.is_some_and(|at| at <= cx.now.monotonic || self.consumers.are_closed()) {
            cx.halt(Halt::Done);
        }
    }

    fn next_deadline(&self) -> Option<Timestamp> {
        earliest([self.timers.next(), self.stops_at])
    }

    fn access(&self, request: &RequestHead) -> Option<klamm_service::access::RouteAccess> {
        Some(routes::declared(request))
    }

    fn metrics(&self, into: &mut Metrics) {
        let help = "Identities with open Kafka clients";
        into.gauge("klamm_rest_clients", help, &[], self.sessions.len() as f64);
        let help = "Memory of the requests without a response";
        into.gauge("klamm_rest_buffered_bytes", help, &[], self.buffered_bytes as f64);
        if !self.config.has_flaw(Flaw::RecordsNotCounted) {
            self.jobs.metrics(into);
        }
        self.consumers.metrics(into);
    }

    /// The consumer instances of a group are in one task: the name of a new one is in the body, which is not read yet.
    fn route(request: &RequestHead, tasks: usize) -> Route {
        match request.segments().as_deref() {
            Some([first, group, ..]) if first == "consumers" => Route::task(task_of(group, tasks)),
            Some([first, _, _, _, _, last])
                if first == "v3" && last == "records" && request.method == Method::POST =>
            {
                Route::any().stream()
            }
            _ => Route::any(),
        }
    }
}

/// The checks that all endpoints have in common.
fn check(request: &Request) -> Result<(), Error> {
    if let Some(wanted) = request.optional("cluster_id").filter(|wanted| **wanted != request.cluster_id) {
        let own = &request.cluster_id;
        return Err(Code::NOT_FOUND.because(format_args!("the cluster's id is {own}, not {wanted}")));
    }
    if request.endpoint.method == "GET" {
        return Ok(());
    }
    if request.endpoint.method == "POST" && request.head.headers.contains_key(ORIGIN) {
        request.check_is_json()?;
    }
    request.optional("topic_name").map_or(Ok(()), |topic| request.check_not_reserved(topic))
}

fn rejection(head: &RequestHead, error: &Error) -> Response {
    let mut response = Response::error(JSON, error);
    if error.code == Code::METHOD {
        let allowed = HeaderValue::try_from(routes::allowed_methods(head)).expect("methods are ASCII");
        response.head.headers.insert(ALLOW, allowed);
    }
    response
}
