//! One reconciliation of one resource, as a state machine that makes one request per step.
//!
//! A reconciler is a function of its [`Pass`], which holds the responses so far. When it needs one that is missing, `?` returns
//! the request. The operator sends it, adds the response and calls the function again. So a reconciler reads as sequential code,
//! has no hidden state, and can be abandoned between any two requests.
//!
//! A write changes what later steps of the pass read. An action that must not be followed by another one on the same evidence
//! uses [`Pass::conclude`].

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use klamm_client::admin::{AdminCall, AdminReply};
use klamm_service::{ClusterProperties, Now, Rng, Secret};
use serde_json::{Value, json};

use crate::call::Call;
use crate::config::Config;
use crate::kubernetes::api::{ApiRequest, HttpRequest, HttpResponse, items};
use crate::kubernetes::{Key, Kind, Object};
use crate::outcome::Outcome;

#[derive(Clone, Debug)]
pub(crate) enum Request {
    Api(ApiRequest),
    Http(HttpRequest),
    /// A call for the cluster of this Kafka resource.
    Kafka(Key, Arc<ClusterProperties>, AdminCall),
    Call(Call),
    Sleep(u32),
}

#[derive(Clone, Debug)]
pub(crate) enum Response {
    Http(HttpResponse),
    Kafka(AdminReply),
    Call(Secret),
    /// A sleep has ended, or the objects of the pass have been updated.
    Done,
}

/// A request, and the name under which the pass keeps its response.
#[derive(Clone, Debug)]
pub(crate) struct Step {
    pub(crate) label: String,
    pub(crate) request: Request,
}

/// Why a reconciler has returned early.
#[derive(Debug)]
pub(crate) enum Stop {
    Step(Box<Step>),
    End(Outcome),
    /// An end that [`attempt`] does not catch.
    Final(Outcome),
}

impl From<Outcome> for Stop {
    fn from(outcome: Outcome) -> Self {
        Self::End(outcome)
    }
}

pub(crate) type Flow<T = ()> = Result<T, Stop>;

/// Ends the pass with [`Outcome::Progressing`].
pub(crate) fn wait<T>(reason: &'static str, message: impl Into<String>) -> Flow<T> {
    Err(Outcome::Progressing(reason, message.into()).into())
}

/// Ends the pass with [`Outcome::Failed`].
pub(crate) fn fail<T>(reason: &'static str, message: impl Into<String>) -> Flow<T> {
    Err(Outcome::Failed(reason, message.into()).into())
}

/// Ends the pass because the resource is invalid.
pub(crate) fn invalid<T>(message: impl Into<String>) -> Flow<T> {
    Err(Outcome::invalid(message).into())
}

/// Lets the caller handle an early end. Requests and conflicts still return.
pub(crate) fn attempt<T>(flow: Flow<T>) -> Flow<Result<T, Outcome>> {
    match flow {
        Err(Stop::End(outcome)) if outcome != Outcome::Conflict => Ok(Err(outcome)),
        other => other.map(Ok),
    }
}

#[derive(Clone, Debug)]
pub(crate) struct Pass {
    pub(crate) key: Key,
    pub(crate) config: Arc<Config>,
    /// The time of the current step.
    pub(crate) now: Now,
    /// Distinguishes this pass from those of any operator.
    pub(crate) id: String,
    pub(crate) rng: Rng,
    /// For a KafkaTopic: an older resource that names the same topic.
    pub(crate) rival: Option<String>,
    /// For a KafkaTopic: whether any other resource that is not being deleted names the same topic.
    pub(crate) is_topic_shared: bool,
    /// For [`Flaw::MissingMeansDeleted`](crate::Flaw::MissingMeansDeleted): the cluster of a topic that has left the view.
    pub(crate) missing_from: Option<String>,
    /// The fields of the status to change; null removes one.
    pub(crate) status: Value,
    /// Reasons and messages of `Warning` conditions.
    pub(crate) warnings: BTreeSet<(&'static str, String)>,
    /// Set once only the status remains to be written.
    pub(crate) outcome: Option<Outcome>,
    /// What has been read and written; `None` is known to be absent.
    objects: BTreeMap<Key, Option<Object>>,
    responses: BTreeMap<String, Result<Response, Outcome>>,
    results: BTreeMap<String, Value>,
}

impl Pass {
    pub(crate) fn new(key: Key, config: Arc<Config>, now: Now, mut rng: Rng) -> Self {
        Self {
            key,
            config,
            now,
            id: format!("{:016x}", rng.bits()),
            rng,
            rival: None,
            is_topic_shared: false,
            missing_from: None,
            status: json!({}),
            warnings: BTreeSet::new(),
            outcome: None,
            objects: BTreeMap::new(),
            responses: BTreeMap::new(),
            results: BTreeMap::new(),
        }
    }

    /// The response with this label. The first time, it returns the request instead.
    pub(crate) fn request(&self, label: String, request: impl FnOnce() -> Request) -> Flow<&Response> {
        match self.responses.get(&label) {
            Some(Ok(response)) => Ok(response),
            Some(Err(outcome)) => Err(outcome.clone().into()),
            None => Err(Stop::Step(Box::new(Step { label, request: request() }))),
        }
    }

    /// Runs a stage until it has finished, and from then on returns its result.
    pub(crate) fn once<T: Into<Value>>(
        &mut self,
        stage: &str,
        run: impl FnOnce(&mut Self) -> Flow<T>,
    ) -> Flow<Value> {
        if let Some(result) = self.results.get(stage) {
            return Ok(result.clone());
        }
        let result = run(self)?.into();
        self.results.insert(stage.to_owned(), result.clone());
        Ok(result)
    }

    pub(crate) fn get(&self, key: &Key) -> Flow<Option<Object>> {
        if !self.objects.contains_key(key) {
            self.api(ApiRequest::Get(key.clone()), "")?;
        }
        Ok(self.known(key))
    }

    /// An object that this pass has read or written.
    pub(crate) fn known(&self, key: &Key) -> Option<Object> {
        self.objects.get(key).cloned().flatten()
    }

    /// The objects of a kind with these labels, in the namespace of the resource.
    pub(crate) fn list(&self, kind: Kind, labels: &[(&str, &str)]) -> Flow<Vec<Object>> {
        let selector = crate::json::joined(labels.iter().map(|(key, value)| format!("{key}={value}")));
        self.api(ApiRequest::List(kind, self.key.namespace.clone(), selector.clone()), &selector)?;
        let of_kind =
            self.objects.range(kind.named(&self.key.namespace, "")..).take_while(|(key, _)| key.kind == kind);
        let matches = |object: &&Object| labels.iter().all(|(key, value)| object.label(key) == *value);
        Ok(of_kind.filter_map(|(_, object)| object.as_ref()).filter(matches).cloned().collect())
    }

    /// Creates an object, or updates it if it has a version.
    pub(crate) fn write(&self, object: Object) -> Flow {
        let version = object.version().to_owned();
        self.api(write_request(object), &version)
    }

    pub(crate) fn delete(&self, object: &Object) -> Flow {
        self.api(ApiRequest::Delete(object.clone()), object.version())
    }

    pub(crate) fn api(&self, request: ApiRequest, detail: &str) -> Flow {
        self.request(format!("{request} {detail}"), || Request::Api(request)).map(drop)
    }

    /// Makes a request the last one of the reconciler, which then ends with [`Outcome::Progressing`].
    pub(crate) fn conclude<T>(
        &mut self,
        request: ApiRequest,
        reason: &'static str,
        message: String,
    ) -> Flow<T> {
        self.outcome = Some(Outcome::Progressing(reason, message));
        Err(Stop::Step(Box::new(Step { label: String::new(), request: Request::Api(request) })))
    }

    /// Sends a request once for each `detail`.
    pub(crate) fn http(&self, request: HttpRequest, detail: &str) -> Flow<HttpResponse> {
        match self
            .request(format!("{} {} {detail}", request.method, request.url), || Request::Http(request))?
        {
            Response::Http(response) => Ok(response.clone()),
            other => unreachable!("{other:?} does not answer an HTTP request"),
        }
    }

    pub(crate) fn call(&self, label: String, call: Call) -> Flow<Secret> {
        match self.request(label, || Request::Call(call))? {
            Response::Call(reply) => Ok(reply.clone()),
            other => unreachable!("{other:?} does not answer a call"),
        }
    }

    pub(crate) fn sleep(&self, label: String, duration_ms: u32) -> Flow {
        self.request(label, || Request::Sleep(duration_ms)).map(drop)
    }

    pub(crate) fn warn(&mut self, reason: &'static str, message: impl Into<String>) {
        self.warnings.insert((reason, message.into()));
    }

    /// Takes the result of the last step.
    pub(crate) fn absorb(&mut self, step: Step, result: Result<Response, String>) {
        let result = match (&step.request, result) {
            (Request::Api(request), Ok(Response::Http(response))) => self.absorb_objects(request, response),
            (_, Ok(response)) => Ok(response),
            (request, Err(reason)) => Err(failure(request, &reason)),
        };
        match result {
            Err(outcome) if step.label.is_empty() => self.outcome = Some(outcome),
            result => _ = self.responses.insert(step.label, result),
        }
    }

    fn absorb_objects(&mut self, request: &ApiRequest, response: HttpResponse) -> Result<Response, Outcome> {
        let failed = |reason: &str| failure(&Request::Api(request.clone()), reason);
        let malformed = || failed("the response is malformed");
        // A 404 without these details comes from a proxy, or means that the whole kind is not served.
        let is_absent = |key: &Key| response.status == 404 && response.body["details"]["name"] == key.name;
        let (key, object) = match request {
            ApiRequest::Get(key) if is_absent(key) => (key, None),
            ApiRequest::Delete(object) if is_absent(object.key()) => (object.key(), None),
            ApiRequest::Update(object) | ApiRequest::UpdateStatus(object) if is_absent(object.key()) => {
                return Err(Outcome::Conflict);
            }
            _ if response.status == 409 => return Err(Outcome::Conflict),
            _ if !response.is_success() => return Err(failed(&response.error())),
            ApiRequest::List(kind, ..) => {
                for object in items(*kind, response.body).ok_or_else(malformed)? {
                    self.objects.entry(object.key().clone()).or_insert(Some(object));
                }
                return Ok(Response::Done);
            }
            ApiRequest::Get(key) => (key, Some(Object::new(key.kind, response.body).ok_or_else(malformed)?)),
            ApiRequest::Delete(object) => (object.key(), None),
            ApiRequest::Create(object) | ApiRequest::Update(object) | ApiRequest::UpdateStatus(object) => {
                (object.key(), Some(Object::new(object.key().kind, response.body).ok_or_else(malformed)?))
            }
        };
        self.objects.insert(key.clone(), object);
        Ok(Response::Done)
    }
}

pub(crate) fn write_request(object: Object) -> ApiRequest {
    if object.version().is_empty() { ApiRequest::Create(object) } else { ApiRequest::Update(object) }
}

fn failure(request: &Request, reason: &str) -> Outcome {
    match request {
        Request::Api(request) => Outcome::Failed("KubernetesError", format!("Cannot {request}: {reason}")),
        Request::Http(request) => {
            Outcome::Failed("HttpError", format!("{} {} has failed: {reason}", request.method, request.url))
        }
        Request::Kafka(..) => {
            Outcome::Failed("KafkaError", format!("A request to the brokers has failed: {reason}"))
        }
        Request::Call(_) | Request::Sleep(_) => Outcome::Failed(
            "CredentialError",
            format!("Cannot create a key, certificate or password: {reason}"),
        ),
    }
}
