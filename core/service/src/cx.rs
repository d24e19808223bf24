//! The context of one input, and the state that a host keeps for it between inputs.

use std::collections::BTreeMap;

use bytes::Bytes;
use http::StatusCode;
use klamm_client::ClusterConfig;
use klamm_common::rng::Rng;
use klamm_common::time::Now;
use klamm_wire::Str;

use crate::client::{ClientSpec, DEFAULT_CLUSTER};
use crate::edge::{CallId, ClientId, Effect, ExchangeId, Halt};
use crate::event::Event;
use crate::exchange::{Body, HttpEffect, RequestHead, ResponseHead};
use crate::store::Store;

/// The place of a task: its process, and the clusters that it can reach.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Instance {
    /// The index of this task, below `tasks`.
    pub task: usize,
    /// The number of tasks in this process.
    pub tasks: usize,
    /// The URL under which other instances reach this process, such as `http://10.0.0.1:8081`. `None` without a listener.
    pub url: Option<Str>,
    /// The Kafka clusters by name, each with the service's own credentials.
    pub clusters: BTreeMap<Str, ClusterConfig>,
}

impl Default for Instance {
    /// The only task of a process that has no listener and no cluster.
    fn default() -> Self {
        Self { task: 0, tasks: 1, url: None, clusters: BTreeMap::new() }
    }
}

impl Instance {
    /// The only task of a process, with this as its [`DEFAULT_CLUSTER`].
    pub fn new(cluster: ClusterConfig) -> Self {
        Self { clusters: BTreeMap::from([(DEFAULT_CLUSTER.into(), cluster)]), ..Self::default() }
    }
}

/// What a host keeps for one task, apart from the service and its store. A unit test can use it as a host.
#[derive(Clone, Debug)]
pub struct Environment<C> {
    instance: Instance,
    rng: Rng,
    last_id: u64,
    effects: Vec<Effect<C>>,
}

impl<C> Environment<C> {
    /// The environment of a task that starts. Each task and each restart needs a different `rng`.
    pub fn new(instance: Instance, rng: Rng) -> Self {
        Self { instance, rng, last_id: 0, effects: Vec::new() }
    }

    /// The context for one input, or for the creation of the service.
    pub fn cx<'a>(&'a mut self, now: Now, store: &'a mut dyn Store) -> Cx<'a, C> {
        let Self { instance, rng, last_id, effects } = self;
        Cx { now, rng, store, instance, effects, acls: None, last_id }
    }

    /// The id for an incoming request.
    pub fn next_exchange(&mut self) -> ExchangeId {
        self.last_id += 1;
        ExchangeId(self.last_id)
    }

    /// Removes the effects that were requested so far, oldest first.
    pub fn take_effects(&mut self) -> Vec<Effect<C>> {
        std::mem::take(&mut self.effects)
    }

    /// The place of the task.
    pub fn instance(&self) -> &Instance {
        &self.instance
    }
}

/// What a service may use while it handles one input. `C` is its call type.
pub struct Cx<'a, C> {
    /// Both clocks. They do not advance during an input.
    pub now: Now,
    /// The only source of randomness. It has a 64-bit seed: do not derive keys from it.
    pub rng: &'a mut Rng,
    /// The local store of this task.
    pub store: &'a mut dyn Store,
    /// The place of this task.
    pub instance: &'a Instance,
    /// The effects for the host to perform. The methods below append to it.
    pub effects: &'a mut Vec<Effect<C>>,
    /// The cluster's ACLs, if they govern this service.
    #[doc(hidden)]
    pub acls: Option<crate::access::AclView>,
    last_id: &'a mut u64,
}

impl<C> Cx<'_, C> {
    /// Sends a complete response, which finishes the exchange.
    ///
    /// # Panics
    /// If `content_type` is not a valid header value.
    pub fn respond(
        &mut self,
        id: ExchangeId,
        status: StatusCode,
        content_type: &'static str,
        body: impl Into<Bytes>,
    ) {
        self.respond_with(id, ResponseHead::new(status).content_type(content_type), Body::Full(body.into()));
    }

    /// Sends a complete response in plain text.
    pub fn respond_text(&mut self, id: ExchangeId, status: StatusCode, text: impl Into<String>) {
        self.respond(id, status, "text/plain; charset=utf-8", text.into());
    }

    /// Sends a response with any headers. After [`Body::Streamed`], continue with [`Cx::write`] and [`Cx::end`].
    pub fn respond_with(&mut self, id: ExchangeId, head: ResponseHead, body: Body) {
        self.http(id, HttpEffect::Response(Box::new(head), body));
    }

    /// Sends a request to the absolute URL in `head`.
    pub fn request(&mut self, head: RequestHead, body: Body) -> ExchangeId {
        let id = ExchangeId(self.next_id());
        self.http(id, HttpEffect::Request(Box::new(head), body));
        id
    }

    /// Sends one chunk of a streamed body. [`HttpInput::Writable`](crate::HttpInput::Writable) answers it.
    pub fn write(&mut self, id: ExchangeId, chunk: impl Into<Bytes>) {
        self.http(id, HttpEffect::Data(chunk.into()));
    }

    /// Ends a streamed body.
    pub fn end(&mut self, id: ExchangeId) {
        self.http(id, HttpEffect::End);
    }

    /// Requests any effect on an exchange.
    pub fn http(&mut self, id: ExchangeId, effect: HttpEffect) {
        self.effects.push(Effect::Http(id, effect));
    }

    /// Starts a call.
    pub fn call(&mut self, call: C) -> CallId {
        let id = CallId(self.next_id());
        self.effects.push(Effect::Call(id, call));
        id
    }

    /// Gives up a call. It may still take effect.
    pub fn cancel(&mut self, id: CallId) {
        self.effects.push(Effect::Cancel(id));
    }

    /// Sends a message to a task of this process. Messages are queued without a limit, so use them for control, not for records.
    ///
    /// # Panics
    /// If there is no such task.
    pub fn message(&mut self, task: usize, message: impl Into<Bytes>) {
        assert!(task < self.instance.tasks, "a message is addressed to task {task}, which does not exist");
        self.effects.push(Effect::Message(task, message.into()));
    }

    /// Reports an event.
    pub fn observe(&mut self, event: Event) {
        self.effects.push(Effect::Observe(event));
    }

    /// Ends the task.
    pub fn halt(&mut self, reason: Halt) {
        self.effects.push(Effect::Halt(reason));
    }

    /// Ends the task with an error.
    pub fn fail(&mut self, reason: impl std::fmt::Display) {
        self.halt(Halt::Failed(reason.to_string().into()));
    }

    pub(crate) fn open_client(&mut self, spec: ClientSpec) -> ClientId {
        let id = ClientId(self.next_id());
        self.effects.push(Effect::OpenClient(id, spec));
        id
    }

    pub(crate) fn next_id(&mut self) -> u64 {
        *self.last_id += 1;
        *self.last_id
    }
}
