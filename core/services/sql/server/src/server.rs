//! The service: it passes inputs to its parts, and runs the jobs that can make progress.

use std::collections::BTreeMap;

use klamm_common::security::sasl::Credentials;
use klamm_service::access::{Need, OwnAuthorization, RouteAccess};
use klamm_service::http::header::{
    ACCESS_CONTROL_ALLOW_HEADERS, ACCESS_CONTROL_ALLOW_METHODS, ACCESS_CONTROL_ALLOW_ORIGIN, AUTHORIZATION,
    VARY,
};
use klamm_service::http::{HeaderValue, Method, StatusCode};
use klamm_service::{
    Body, Bytes, Caller, Collected, Collector, Cx, Effect, Event, ExchangeId, Halt, HttpEffect, HttpInput,
    Input, Metrics, RequestHead, ResponseHead, Route, Service, StoreError, Timestamp, earliest,
};
use klamm_sql::Catalog;

use crate::config::Config;
use crate::error::{Code, Error};
use crate::housekeeping::{Housekeeping, TOPIC_EXISTS};
use crate::job::{Io, JSON, Waits};
use crate::kafka::Outcome;
use crate::node::Node;
use crate::peers;
use crate::request::{self, Path};
use crate::work::Work;

/// No exchange has this id.
const HOUSEKEEPING: ExchangeId = ExchangeId(0);

#[derive(Clone, Debug)]
struct Job {
    work: Work,
    waits: Waits,
}

/// One task of a SQL server.
#[derive(Clone, Debug)]
pub struct Server {
    node: Node,
    jobs: BTreeMap<ExchangeId, Job>,
    bodies: Collector,
    /// The requests of web pages at other addresses, until their responses begin.
    origins: BTreeMap<ExchangeId, HeaderValue>,
    own: OwnAuthorization,
    /// The version of the ACLs that the jobs were last checked against.
    acl_version: u64,
}

impl Server {
    /// A task that prepares the command topic, reads it, and then serves. It halts if the configuration is invalid.
    pub fn new(cx: &mut Cx<'_, ()>, config: Config) -> Self {
        if let Err(reason) = config.check() {
            cx.fail(reason);
        }
        let (bodies, node) = (Collector::new(config.body_bytes_max), Node::new(cx, config));
        let mut server = Self {
            node,
            jobs: BTreeMap::new(),
            bodies,
            origins: BTreeMap::new(),
            own: OwnAuthorization::new(cx),
            acl_version: 0,
        };
        if cx.instance.task == 0 {
            let work = Work::Housekeeping(Box::<Housekeeping>::default());
            server
                .add_job(cx, HOUSEKEEPING, work, None, (Caller::default(), None))
                .expect("the server's own session exists");
        }
        server
    }

    /// The streams, tables and queries, as far as it has read the command topic.
    pub fn catalog(&self) -> &Catalog {
        &self.node.log.state.catalog
    }

    fn add_job(
        &mut self,
        cx: &mut Cx<'_, ()>,
        id: ExchangeId,
        work: Work,
        credentials: Option<Credentials>,
        (caller, authorization): (Caller, Option<HeaderValue>),
    ) -> Result<(), Error> {
        let node = &mut self.node;
        let mut waits =
            Waits::new(id, node.sessions.attach(cx, &node.config, id, credentials)?, caller, authorization);
        waits.deadline = Some(cx.now.monotonic.after_ms(node.config.statement_timeout_ms.into()));
        self.jobs.insert(id, Job { work, waits });
        node.ready.insert(id);
        Ok(())
    }

    fn on_http(&mut self, cx: &mut Cx<'_, ()>, id: ExchangeId, part: HttpInput) {
        if matches!(part, HttpInput::Closed(_)) {
            self.origins.remove(&id);
        }
        if let Some(job) = self.jobs.get_mut(&id) {
            return self.node.ready.extend(job.work.on_part(part).then_some(id));
        }
        let (head, body) = match part {
            HttpInput::Request(head) if is_streamed(&head) => (head, Bytes::new()),
            part => match self.bodies.collect(cx, id, part) {
                Some(Collected::Request(head, body)) => (head, body),
                Some(collected) => return self.on_response(id, collected),
                None => return,
            },
        };
        if let Err(error) = self.on_request(cx, id, head, body) {
            cx.respond(id, error.status(), JSON, error.to_json().to_string());
        }
    }

    fn on_response(&mut self, exchange: ExchangeId, collected: Collected) {
        if let Some(job) = self.node.requests.remove(&exchange).and_then(|id| self.jobs.get_mut(&id)) {
            job.waits.on_http(exchange, collected);
            self.node.ready.insert(job.waits.id);
        }
    }

    fn on_request(
        &mut self,
        cx: &mut Cx<'_, ()>,
        id: ExchangeId,
        head: Box<RequestHead>,
        body: Bytes,
    ) -> Result<(), Error> {
        let config = &self.node.config;
        self.origins.extend(request::foreign_origin(&head, config)?.map(|origin| (id, origin)));
        if head.method == Method::OPTIONS {
            let allowed = ResponseHead::new(StatusCode::NO_CONTENT)
                .header(ACCESS_CONTROL_ALLOW_METHODS, HeaderValue::from_static("GET, POST"))
                .header(
                    ACCESS_CONTROL_ALLOW_HEADERS,
                    HeaderValue::from_static("Accept, Authorization, Content-Type"),
                );
            cx.respond_with(id, allowed, Body::Full(Bytes::new()));
            return Ok(());
        }
        let (path, mut credentials) = (Path::of(&head)?, None);
        if !path.is_public() {
            self.node.check_serving()?;
            let why = "send your Kafka credentials: a password with Basic authentication, or a bearer token";
            let of_caller =
                |mechanism| head.caller.credentials(mechanism).ok_or_else(|| Code::UNAUTHORIZED.because(why));
            // The host has checked that the sender is a server.
            let is_from_server = head.caller.actor.is_some() && !path.access().uses_kafka;
            credentials = config.caller_mechanism.filter(|_| !is_from_server).map(of_caller).transpose()?;
            if path == Path::State {
                credentials = credentials.map(|of_caller| peers::credentials(cx, &head).unwrap_or(of_caller));
            }
        }
        let caller = (head.caller.clone(), head.headers.get(AUTHORIZATION).cloned());
        self.add_job(cx, id, Work::new(id, path, head, body)?, credentials, caller)
    }

    /// Ends the queries and the streams of inserts whose callers have lost a permission.
    fn recheck(&mut self, cx: &mut Cx<'_, ()>) {
        let version = cx.acls.as_ref().map_or(0, |acls| acls.version);
        if std::mem::replace(&mut self.acl_version, version) == version {
            return;
        }

        for id in self.jobs.keys().copied().collect::<Vec<_>>() {
            self.with_job(cx, id, |work, io| {
                let lost = io.lost_permission().filter(|_| matches!(work, Work::Query(_) | Work::Inserts(_)));
                lost.is_some_and(|error| work.fail(io, error))
            });
        }
    }

    fn drive(&mut self, cx: &mut Cx<'_, ()>, input: &mut Input<()>) {
        let Node { log, sessions, queries, router, ready, .. } = &mut self.node;
        log.drive(cx, input);
        sessions.drive(cx, input);
        router.drive(cx, queries, input);
        queries.drive(cx, input);
        for (id, job) in &mut self.jobs {
            job.work.drive(cx, input);
            if job.waits.registry.as_mut().is_some_and(|registry| registry.drive(cx, input)) {
                ready.insert(*id);
            }
        }
    }

    /// Takes what the parts have to tell, and runs jobs until none is ready.
    fn settle(&mut self, cx: &mut Cx<'_, ()>) {
        let is_due = |at: Option<Timestamp>| at.is_some_and(|at| at <= cx.now.monotonic);
        let due = self
            .jobs
            .iter()
            .filter(|(_, job)| is_due(job.waits.next_deadline()) || is_due(job.work.work_at()));
        self.node.ready.extend(due.map(|(id, _)| *id));
        self.take_answers(cx);
        if let Err(error) = self.advance_queries(cx) {
            self.on_store_error(cx, &error);
        }
        loop {
            for (id, outcome) in self.node.sessions.advance(cx) {
                self.on_outcome(cx, id, outcome);
            }
            if std::mem::take(&mut self.node.has_news) {
                let listening = self.jobs.iter().filter(|(_, job)| job.waits.is_listening);
                self.node.ready.extend(listening.map(|(id, _)| *id));
            }
            if self.node.ready.is_empty() {
                return;
            }
            while let Some(id) = self.node.ready.pop_first() {
                self.with_job(cx, id, |work, io| {
                    (io.waits.wake_at, io.waits.is_listening) = (None, false);
                    work.run(io)
                });
            }
            self.take_answers(cx);
        }
    }

    fn advance_queries(&mut self, cx: &mut Cx<'_, ()>) -> Result<(), StoreError> {
        let node = &mut self.node;
        node.has_news |= node.log.advance(cx, &node.config);
        match (&node.log.fault, node.log.is_loaded) {
            (Some(fault), false) => cx.fail(fault),
            (_, true) => node.queries.follow(cx, &node.config, &node.log.state)?,
            (None, false) => {}
        }
        self.take_answers(cx);
        let node = &mut self.node;
        node.has_news |= node.queries.advance(cx, &node.config, &node.log.state.settings)?;
        while let Some(entry) = node.queries.take_log_entry() {
            node.log_entry(cx, entry.into());
        }
        Ok(())
    }

    fn on_store_error(&mut self, cx: &mut Cx<'_, ()>, error: &StoreError) {
        if !matches!(error, StoreError::Corrupt(_)) {
            return cx.fail(format_args!("cannot use the state directory: {error}"));
        }
        cx.observe(Event::warn("rebuilding the local store").with("reason", error.to_string()));
        if let Err(error) = self.node.queries.reset_store(cx) {
            cx.fail(format_args!("cannot rebuild the state directory: {error}"));
        }
    }

    fn take_answers(&mut self, cx: &mut Cx<'_, ()>) {
        let Node { router, queries, reads, ready, .. } = &mut self.node;
        router.advance(cx, queries);
        while let Some((read, answer)) = router.answer() {
            if let Some((id, number)) = reads.remove(&read)
                && let Some(job) = self.jobs.get_mut(&id)
            {
                job.waits.answers.push_back((number, answer));
                ready.insert(id);
            }
        }
    }

    fn on_outcome(&mut self, cx: &mut Cx<'_, ()>, id: ExchangeId, outcome: Outcome) {
        let Some(job) = self.jobs.get_mut(&id) else { return };
        match outcome {
            Outcome::Admin(call, result, topics) => job.waits.on_admin(call, result, topics),
            Outcome::Record(number, result) => job.waits.records.push_back((number, result)),
            Outcome::Verified => {}
            Outcome::Refused(error) => return self.with_job(cx, id, |work, io| work.fail(io, error)),
        }
        self.node.ready.insert(id);
    }

    /// Calls a job, and removes it if the call says that it has ended.
    fn with_job(
        &mut self,
        cx: &mut Cx<'_, ()>,
        id: ExchangeId,
        call: impl FnOnce(&mut Work, &mut Io<'_, '_>) -> bool,
    ) {
        let (node, Some(Job { work, waits })) = (&mut self.node, self.jobs.get_mut(&id)) else { return };
        if call(work, &mut Io { cx, node, waits }) {
            node.end_turn(id);
            node.log.awaited.remove(&id);
            node.sessions.detach(cx.now.monotonic, waits.session, id);
            self.jobs.remove(&id);
        }
    }

    /// Lets the web pages that may send requests read their responses.
    fn allow_origins(&mut self, effects: &mut [Effect<()>]) {
        for effect in effects {
            if let Effect::Http(id, HttpEffect::Response(head, _)) = effect
                && let Some(origin) = self.origins.remove(id)
            {
                head.headers.extend([
                    (ACCESS_CONTROL_ALLOW_ORIGIN, origin),
                    (VARY, HeaderValue::from_static("Origin")),
                ]);
            }
        }
    }
}

impl Service for Server {
    type Call = ();
    type Reply = ();

    fn handle(&mut self, cx: &mut Cx<'_, ()>, mut input: Input<()>) {
        let first_effect = cx.effects.len();
        self.own.observe(self.node.sessions.own, &input);
        self.recheck(cx);
        // A push query has one of these for each row.
        if let Input::Http(id, HttpInput::Writable) = input
            && let Some(job) = self.jobs.get_mut(&id)
        {
            if !job.work.on_part(HttpInput::Writable) {
                return;
            }
            self.node.ready.insert(id);
            input = Input::Wake;
        }
        self.drive(cx, &mut input);
        match input {
            Input::Http(id, part) => self.on_http(cx, id, part),
            Input::Message(_, message) if message == TOPIC_EXISTS => {
                self.node.log.open(cx, &self.node.config)
            }
            Input::Drain => {
                self.node.is_draining = true;
                self.node.ready.extend(self.jobs.keys());
            }
            Input::Stop => self.node.queries.stop(cx),
            _ => {}
        }
        self.settle(cx);
        if self.node.config.caller_mechanism.is_some() {
            peers::prove(cx, &self.own, first_effect);
        }
        if !self.origins.is_empty() {
            self.allow_origins(&mut cx.effects[first_effect..]);
        }
        self.node.is_ready |= cx.instance.task > 0 && self.node.log.is_loaded;
        if self.node.queries.has_stopped() {
            cx.halt(Halt::Done);
        }
    }

    fn next_deadline(&self) -> Option<Timestamp> {
        let Node { log, sessions, queries, router, .. } = &self.node;
        let parts =
            [log.next_deadline(), sessions.next_deadline(), queries.next_deadline(), router.next_deadline()];
        let of_job = |job: &Job| [job.waits.next_deadline(), job.work.work_at(), job.work.client_deadline()];
        earliest(self.jobs.values().flat_map(of_job).chain(parts))
    }

    fn access(&self, request: &RequestHead) -> Option<RouteAccess> {
        // Browsers send no credentials with a preflight request.
        let other = if request.method == Method::OPTIONS { Need::Nothing } else { Need::Authentication };
        Some(Path::of(request).map_or(other.into(), |path| path.access()))
    }

    fn is_ready(&self) -> bool {
        self.node.is_ready
    }

    fn metrics(&self, into: &mut Metrics) {
        let node = &self.node;
        node.queries.metrics(into);
        if self.jobs.contains_key(&HOUSEKEEPING) {
            let mut gauge = |name, help, value: usize| into.gauge(name, help, &[], value as f64);
            gauge(
                "klamm_sql_persistent_queries",
                "Queries in the catalogue.",
                self.catalog().queries().count(),
            );
            gauge("klamm_sql_push_queries", "Push queries that run now.", node.transients.len());
            gauge("klamm_sql_pull_queries", "Pull queries on tables that run now.", node.pull_queries);
            gauge(
                "klamm_sql_degraded",
                "1 if the command topic cannot be used.",
                node.log.fault.is_some().into(),
            );
        }
    }

    fn route(request: &RequestHead, _tasks: usize) -> Route {
        if is_streamed(request) { Route::task(0).stream() } else { Route::task(0) }
    }
}

fn is_streamed(head: &RequestHead) -> bool {
    Path::of(head) == Ok(Path::Inserts)
}
