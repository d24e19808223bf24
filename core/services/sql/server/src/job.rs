//! What a job can wait for.
//!
//! A job is straight-line code that runs again from the top whenever something that it waits for has happened. [`Waits`]
//! remembers each request by its content, so a repeated call returns the first one's reply, or [`Stop::Pending`] until then.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;

use klamm_client::admin::{AdminCall, AdminError, AdminReply, CallId};
use klamm_client::producer::ProducerRecord;
use klamm_schema_client::{Choice, Registry, Writer};
use klamm_service::access::{Kind, Resource};
use klamm_service::http::header::{ACCEPT, AUTHORIZATION, CONTENT_TYPE};
use klamm_service::http::{HeaderValue, Method, StatusCode};
use klamm_service::state_topic::Ticket;
use klamm_service::{
    Body, Caller, ClientId, Collected, Cx, ExchangeId, RequestHead, Str, Timestamp, earliest,
};
use klamm_streams_runtime::Answer;
use klamm_wire::ErrorCode;
use serde_json::Value;

use crate::error::{Code, Error, Step, Stop, fail};
use crate::kafka::{Delivery, Operation, Topic};
use crate::node::Node;

pub(crate) const JSON: &str = "application/json";
/// The wait for a missing topic grows by this with each retry, which makes about a second in all.
const TOPIC_RETRY_MS: i64 = 40;
const TOPIC_RETRIES: u32 = 8;

#[derive(Clone, Debug)]
struct AdminWait {
    session: ClientId,
    call: AdminCall,
    id: CallId,
    reply: Option<(Result<AdminReply, AdminError>, BTreeMap<Str, Topic>)>,
}

/// A request to another service.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Request {
    pub(crate) method: Method,
    pub(crate) url: String,
    pub(crate) authorization: Option<HeaderValue>,
    pub(crate) body: Option<Value>,
    pub(crate) timeout: Duration,
}

/// The status and the JSON body of a response, or why there is none.
type HttpReply = Result<(StatusCode, Value), String>;

#[derive(Clone, Debug)]
pub(crate) struct Waits {
    /// The job's exchange.
    pub(crate) id: ExchangeId,
    pub(crate) session: ClientId,
    pub(crate) caller: Caller,
    /// The permissions that it has used.
    pub(crate) granted: BTreeSet<(Operation, Resource)>,
    /// The caller's credentials, for other servers.
    pub(crate) authorization: Option<HeaderValue>,
    /// When the job fails if it is still waiting.
    pub(crate) deadline: Option<Timestamp>,
    pub(crate) wake_at: Option<Timestamp>,
    /// Whether it runs again when the command topic or a persistent query has made progress.
    pub(crate) is_listening: bool,
    /// The outcomes of its records, each with its number.
    pub(crate) records: VecDeque<(u64, Delivery)>,
    pub(crate) answers: VecDeque<(usize, Answer)>,
    /// A client of its own, whose cache does not outlive a change of the registry's subjects.
    pub(crate) registry: Option<Registry>,
    catch_up: Option<Ticket>,
    retries: u32,
    retry_at: Option<Timestamp>,
    admin: Vec<AdminWait>,
    http: Vec<(Request, ExchangeId, Option<HttpReply>)>,
}

impl Waits {
    pub(crate) fn new(
        id: ExchangeId,
        session: ClientId,
        caller: Caller,
        authorization: Option<HeaderValue>,
    ) -> Self {
        Self {
            id,
            session,
            caller,
            granted: BTreeSet::new(),
            authorization,
            deadline: None,
            wake_at: None,
            is_listening: false,
            records: VecDeque::new(),
            answers: VecDeque::new(),
            registry: None,
            catch_up: None,
            retries: 0,
            retry_at: None,
            admin: Vec::new(),
            http: Vec::new(),
        }
    }

    pub(crate) fn next_deadline(&self) -> Option<Timestamp> {
        earliest([self.deadline, self.wake_at])
    }

    /// Forgets all replies, so that the next calls ask again.
    pub(crate) fn forget(&mut self) {
        self.admin.clear();
        self.http.clear();
        (self.registry, self.retries, self.retry_at) = (None, 0, None);
    }

    pub(crate) fn on_admin(
        &mut self,
        id: CallId,
        result: Result<AdminReply, AdminError>,
        topics: BTreeMap<Str, Topic>,
    ) {
        if let Some(wait) = self.admin.iter_mut().find(|wait| wait.id == id) {
            wait.reply = Some((result, topics));
        }
    }

    pub(crate) fn on_http(&mut self, exchange: ExchangeId, collected: Collected) {
        let Some((_, _, reply)) = self.http.iter_mut().find(|(_, id, _)| *id == exchange) else { return };
        *reply = match collected {
            Collected::Response(head, body) => {
                Some(Ok((head.status, serde_json::from_slice(&body).unwrap_or_default())))
            }
            Collected::Closed(reason) => Some(Err(reason.to_string())),
            _ => None,
        };
    }
}

/// Everything that a job uses while it runs.
pub(crate) struct Io<'a, 'c> {
    pub(crate) cx: &'a mut Cx<'c, ()>,
    pub(crate) node: &'a mut Node,
    pub(crate) waits: &'a mut Waits,
}

impl Io<'_, '_> {
    pub(crate) fn now(&self) -> Timestamp {
        self.cx.now.monotonic
    }

    /// Gives the job the time of one statement, from now.
    pub(crate) fn restart_clock(&mut self) {
        self.waits.deadline = Some(self.now().after_ms(self.node.config.statement_timeout_ms.into()));
    }

    pub(crate) fn wake_at(&mut self, at: Timestamp) {
        self.waits.wake_at = earliest([self.waits.wake_at, Some(at)]);
    }

    pub(crate) fn sleep_until(&mut self, at: Timestamp) -> Step {
        if at <= self.now() {
            return Ok(());
        }
        self.wake_at(at);
        Err(Stop::Pending)
    }

    /// Waits for a condition on the command topic or the persistent queries.
    pub(crate) fn until(&mut self, condition: bool) -> Step {
        self.waits.is_listening |= !condition;
        if condition { Ok(()) } else { Err(Stop::Pending) }
    }

    /// Waits until the catalogue has the statements that were acknowledged before the job's first call of this.
    pub(crate) fn catch_up(&mut self) -> Step {
        let ticket = self.waits.catch_up.get_or_insert_with(|| self.node.log.catch_up(self.cx));
        let has_caught_up = self.node.log.has_caught_up(ticket);
        self.until(has_caught_up)
    }

    /// An admin call with the caller's permissions.
    pub(crate) fn admin(&mut self, call: AdminCall) -> Step<AdminReply> {
        Ok(self.call(self.waits.session, call)?.0.clone())
    }

    /// An admin call with the server's permissions.
    pub(crate) fn own_admin(&mut self, call: AdminCall) -> Step<AdminReply> {
        Ok(self.call(self.node.sessions.own, call)?.0.clone())
    }

    /// Those of the topics that exist. It fails if the caller may not describe one.
    pub(crate) fn topics(
        &mut self,
        names: impl IntoIterator<Item = impl AsRef<str>>,
    ) -> Step<BTreeMap<Str, Topic>> {
        let names: Vec<Str> = names.into_iter().map(|name| name.as_ref().into()).collect();
        if names.is_empty() {
            return Ok(BTreeMap::new());
        }
        let (reply, topics) = self.call(self.waits.session, AdminCall::DescribeTopics(Some(names)))?;
        if let AdminReply::Topics(results) = reply {
            for (name, result) in results {
                match result {
                    Err(error) if error.code != ErrorCode::UNKNOWN_TOPIC_OR_PARTITION => {
                        return Err(Error::of_broker(format_args!("describe the topic {name}"), error).into());
                    }
                    _ => {}
                }
            }
        }
        Ok(topics.clone())
    }

    /// The same for topics that should exist. A new one takes a moment to reach every broker, so this asks a few times.
    pub(crate) fn expected_topics(&mut self, names: &BTreeSet<&str>) -> Step<BTreeMap<Str, Topic>> {
        let found = self.topics(names)?;
        if found.len() == names.len() || self.waits.retries == TOPIC_RETRIES {
            return Ok(found);
        }
        let wait_ms = i64::from(self.waits.retries) * TOPIC_RETRY_MS;
        let at = *self.waits.retry_at.get_or_insert(self.cx.now.monotonic.after_ms(wait_ms));
        self.sleep_until(at)?;
        (self.waits.retry_at, self.waits.retries) = (None, self.waits.retries + 1);
        let call = AdminCall::DescribeTopics(Some(names.iter().map(|name| Str::from(*name)).collect()));
        self.waits.admin.retain(|wait| wait.call != call);
        self.topics(names)
    }

    /// A topic that must exist.
    pub(crate) fn topic(&mut self, name: &str) -> Step<Topic> {
        match self.expected_topics(&[name].into())?.get(name) {
            Some(topic) => Ok(*topic),
            None => fail(Code::STATEMENT, format_args!("the topic {name} does not exist")),
        }
    }

    /// A topic that has just been created. A broker that does not know it lags behind, which is no reason to undo anything.
    pub(crate) fn created_topic(&mut self, name: &str) -> Step<Topic> {
        match self.expected_topics(&[name].into())?.get(name) {
            Some(topic) => Ok(*topic),
            None => fail(
                Code::NOT_READY,
                format_args!("a broker does not know the new topic {name} yet; try again"),
            ),
        }
    }

    /// Fails unless the caller's ACLs allow the operation on the topic.
    pub(crate) fn authorize(&mut self, operation: Operation, name: &str) -> Step {
        if self.actor().is_some() {
            return self.require(operation, Kind::TOPIC.named(name));
        }
        let cache_ms = self.node.config.authorization_cache_ms.into();
        let is_valid = |it: &Topic| it.allows(operation) && self.now() < it.described_at.after_ms(cache_ms);
        if self.is_trusted() || self.node.sessions.known_topic(self.waits.session, name).is_some_and(is_valid)
        {
            return Ok(());
        }
        match self.topic(name)?.allows(operation) {
            true => Ok(()),
            false => fail(
                Code::FORBIDDEN,
                format_args!(
                    "authorization failed: you need the {operation:?} permission on the topic {name}"
                ),
            ),
        }
    }

    /// The same, but the permission to describe is enough for a topic that has been deleted.
    pub(crate) fn authorize_if_exists(&mut self, operation: Operation, name: &str) -> Step {
        match self.is_trusted() || self.topics([name])?.is_empty() {
            true => Ok(()),
            false => self.authorize(operation, name),
        }
    }

    /// For what affects all users. A caller that may write to the command topic could do anything in any case.
    pub(crate) fn authorize_administration(&mut self) -> Step {
        match self.actor() {
            Some(_) => self.require(Operation::Alter, crate::permissions::server()),
            None => self.authorize(Operation::Write, &self.node.config.command_topic()),
        }
    }

    /// Whether the job has the server's own permissions.
    pub(crate) fn is_trusted(&self) -> bool {
        self.waits.session == self.node.sessions.own
    }

    /// Writes a record as the caller. [`Waits::records`] gets its outcome.
    pub(crate) fn send(&mut self, topic: &Topic, number: u64, record: ProducerRecord) {
        let (Node { sessions, config, .. }, waits) = (&mut *self.node, &self.waits);
        sessions.prepare(self.cx, config, waits.session, &record.topic, topic);
        sessions.send(self.cx, config, waits.session, Some((waits.id, number)), record);
    }

    pub(crate) fn http(&mut self, request: Request) -> Step<HttpReply> {
        if let Some((_, _, reply)) = self.waits.http.iter().find(|(known, ..)| *known == request) {
            return reply.clone().ok_or(Stop::Pending);
        }
        let Ok(uri) = request.url.parse() else { return Ok(Err("the URL is invalid".into())) };
        let json = HeaderValue::from_static(JSON);
        let mut head = RequestHead::new(request.method.clone(), uri).header(ACCEPT, json.clone());
        head.timeout = request.timeout;
        self.actor().into_iter().for_each(|actor| head.sign_for(actor));
        head.headers.extend(request.body.as_ref().map(|_| (CONTENT_TYPE, json)));
        head.headers.extend(request.authorization.clone().map(|value| (AUTHORIZATION, value)));
        let body = request.body.as_ref().map(Value::to_string).unwrap_or_default();
        let exchange = self.cx.request(head, Body::Full(body.into()));
        self.node.requests.insert(exchange, self.waits.id);
        self.waits.http.push((request, exchange, None));
        Err(Stop::Pending)
    }

    /// Calls the job's client of the schema registry, if the server has one.
    pub(crate) fn with_registry<T>(
        &mut self,
        call: impl FnOnce(&mut Cx<'_, ()>, Option<&mut Registry>) -> T,
    ) -> T {
        if self.waits.registry.is_none() {
            self.waits.registry = self.node.config.registry_for(self.actor()).map(Registry::new);
        }
        call(self.cx, self.waits.registry.as_mut())
    }

    /// The id and the definition of a schema. `None` if the registry does not have it.
    pub(crate) fn schema(&mut self, subject: &str, choice: &Choice) -> Step<Option<Writer>> {
        self.node.config.registry()?;
        let found =
            self.with_registry(|cx, registry| registry.map(|it| it.writer(cx, subject, choice, None)));
        match found.transpose() {
            Err(error) if error.is_not_found() => Ok(None),
            found => Ok(found?),
        }
    }

    /// A request to the first instance of the schema registry that responds, past the client's cache.
    pub(crate) fn registry_request(&mut self, method: &Method, path: &str) -> Step<(StatusCode, Value)> {
        let (settings, mut reason) = (self.node.config.registry()?.clone(), String::new());
        for url in &settings.urls {
            let (method, authorization) = (method.clone(), settings.authorization.clone());
            let url = format!("{url}{path}");
            match self.http(Request { method, url, authorization, body: None, timeout: settings.timeout })? {
                Ok((status, _)) if status.is_server_error() => reason = format!("HTTP status {status}"),
                Ok(response) => return Ok(response),
                Err(error) => reason = error,
            }
        }
        Err(klamm_schema_client::Error::Unavailable(reason).into())
    }

    pub(crate) fn respond(&mut self, status: StatusCode, json: &Value) {
        self.cx.respond(self.waits.id, status, JSON, json.to_string());
    }

    fn call(&mut self, session: ClientId, call: AdminCall) -> Step<(&AdminReply, &BTreeMap<Str, Topic>)> {
        let Some(index) = self.waits.admin.iter().position(|it| it.session == session && it.call == call)
        else {
            let id = self.node.sessions.call(self.cx, session, self.waits.id, call.clone());
            self.waits.admin.push(AdminWait { session, call, id, reply: None });
            return Err(Stop::Pending);
        };
        match &self.waits.admin[index].reply {
            Some((Ok(reply), topics)) => Ok((reply, topics)),
            Some((Err(error), _)) => Err(Error::from(*error).into()),
            None => Err(Stop::Pending),
        }
    }
}

/// Runs all steps before it waits for any, so that their requests are concurrent.
pub(crate) fn all<T>(steps: impl IntoIterator<Item = Step<T>>) -> Step<Vec<T>> {
    steps.into_iter().collect::<Vec<_>>().into_iter().collect()
}
