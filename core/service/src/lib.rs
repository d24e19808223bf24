//! A service is a state machine over Kafka clients, HTTP, typed calls and a local store.
//!
//! Everything from outside is an [`Input`], and everything done outside is an [`Effect`]. A *host* owns the sockets, the
//! clock and the store: `klamm-host` in production, the simulator in tests. Both run the same [`Service`].
//!
//! ```
//! use klamm_service::http::StatusCode;
//! use klamm_service::{Collected, Collector, Cx, Halt, Input, Service};
//!
//! #[derive(Clone, Debug)]
//! struct Echo(Collector);
//!
//! impl Service for Echo {
//!     type Call = ();
//!     type Reply = ();
//!
//!     fn handle(&mut self, cx: &mut Cx<'_, ()>, input: Input<()>) {
//!         match input {
//!             Input::Http(id, part) => {
//!                 if let Some(Collected::Request(_, body)) = self.0.collect(cx, id, part) {
//!                     cx.respond(id, StatusCode::OK, "application/octet-stream", body);
//!                 }
//!             }
//!             Input::Stop => cx.halt(Halt::Done),
//!             _ => {}
//!         }
//!     }
//! }
//! ```
//!
//! # Contract of a host
//!
//! ## Life cycle
//! - A process runs one or more *tasks*. Each is one value of the service with its own [`Environment`] and [`Store`].
//! - The host creates a task with a function `Fn(&mut Cx<'_, S::Call>) -> S`, again after each restart. Its effects count
//!   like any others. The first input is [`Input::Start`].
//! - The host performs the effects of an input in order, before it chooses the next input. `now.monotonic` never decreases.
//! - After each input the host reads [`Service::next_deadline`], and delivers [`Input::Wake`] once that time has come. It may
//!   deliver other inputs first, and `Wake` at any other time.
//! - A graceful shutdown begins with [`Input::Drain`]; no request arrives after it. [`Input::Stop`] follows when the task has
//!   no unfinished incoming exchange, or half of the shutdown timeout has passed. Other inputs continue until the task halts.
//! - After [`Effect::Halt`] the task gets no input, and later effects are dropped. Complete responses and Kafka requests from
//!   earlier effects are still sent. Its other exchanges, its connections and its calls are aborted. The first halt in a
//!   process starts the graceful shutdown of its other tasks.
//! - A process can be killed between any two inputs, without `Drain` or `Stop`, and any part of its last effects can be lost.
//!   A panic stops the process with an error.
//!
//! ## Kafka
//! - [`Effect::OpenClient`] names the cluster and the identity of a [`ClientId`] before its first [`Effect::Kafka`]. The host
//!   keys connections by `(ClientId, NodeRef)`, and follows the contract of a driver in [`klamm_client`] for each client.
//!   `Wake` is not delivered per client: [`Client`] derives it from [`Input::Wake`].
//! - The host provides the transport (TCP, TLS) of the named cluster. SASL runs inside the client machine. Only clients with
//!   [`Identity::Service`] get the host's renewed tokens and Kerberos tickets.
//! - [`Effect::CloseClient`] closes the client's connections after the requests sent before. No input for it follows.
//! - Each [`Effect::DefineCluster`] is answered by exactly one [`Input::Cluster`], unless it is released first. The host does not
//!   connect for it. Between a successful answer and [`Effect::ReleaseCluster`], the task may open clients of that cluster; they
//!   work until they are closed. A definition that has failed needs no release, and releasing an unknown one has no effect.
//!
//! ## HTTP
//! An *exchange* is one request and its response. Its id is unique within a task until that restarts.
//!
//! | | inputs | effects |
//! |---|---|---|
//! | incoming | `Request`, any number of `Data`, `End` | `Response`; if streamed, any number of `Data`, then `End` |
//! | outgoing | `Response`, any number of `Data`, `End` | `Request`; if streamed, any number of `Data`, then `End` |
//!
//! - The two directions are independent: a response may begin before its request has ended. An empty body still has its `End`.
//!   The host splits bodies anywhere, and delivers no empty `Data`.
//! - An exchange is *finished* by the end of its response (also if the request has not ended), by [`HttpEffect::Abort`], or by
//!   [`HttpInput::Closed`]. No input follows for a finished exchange, and effects on it are ignored. A response that the service
//!   has ended can still be lost on its way.
//! - Backpressure when writing: each [`HttpEffect::Data`] is answered by one [`HttpInput::Writable`] when the transport has taken
//!   it, unless the service has ended that body by then. The host queues whatever it is given, so the service bounds the number
//!   of its unanswered chunks.
//! - Backpressure when reading: between [`HttpEffect::Pause`] and [`HttpEffect::Resume`] the host delivers no `Data` and no `End`,
//!   and reads only a bounded amount ahead. `Response`, `Writable` and `Closed` still arrive.
//! - An effect that breaks the order in the table is a bug in the service, and the host stops the process with an error.
//! - The host authenticates a request, applies its limits and calls [`Service::route`] before the service sees the request.
//!   It owns the headers that describe a connection or the framing (`Connection`, `Content-Length`, `Host`, `Transfer-Encoding`
//!   and the like), and replaces those that a service sets.
//! - The host has no time limit for a response to an incoming request, so long polls work. It never repeats an outgoing request
//!   that may have been received, and follows no redirect.
//!
//! ## Calls and messages
//! - Each [`Effect::Call`] is answered by exactly one [`Input::Reply`], unless it is cancelled first. Calls run concurrently and
//!   complete in any order. A call that is cancelled or fails with [`CallError::Unknown`] may take effect, even later.
//! - [`Effect::Message`] reaches a task of the same process once, after its `Start`, in order per sender, unless that task has
//!   halted.
//!
//! ## Store
//! The store is synchronous, and is the only I/O that is not an effect. After a restart it has the contents of its last
//! [`Store::commit`], or is empty if the disk was lost. A halt does not commit.

#![forbid(unsafe_code)]

#[doc(hidden)]
pub mod access;
mod client;
mod collector;
pub mod config;
mod cx;
mod definition;
mod edge;
mod event;
mod exchange;
mod isolation;
mod metrics;
#[doc(hidden)]
pub mod routes;
#[doc(hidden)]
pub mod state_topic;
mod store;

use std::fmt::Debug;

pub use bytes::Bytes;
pub use http;
#[doc(hidden)]
pub use klamm_common::Backoff;
pub use klamm_common::rng::Rng;
pub use klamm_common::security::Principal;
pub use klamm_common::time::{Now, Timestamp};
pub use klamm_wire::{Secret, Str};

#[doc(hidden)]
pub use client::MissingCoordinator;
pub use client::{Client, ClientSpec, DEFAULT_CLUSTER, Identity, UnknownCluster};
pub use collector::{Collected, Collector};
pub use cx::{Cx, Environment, Instance};
pub use definition::{ClusterError, ClusterProperties, DefinedCluster, Definition};
pub use edge::{CallError, CallId, ClientId, ClusterId, Effect, ExchangeId, Halt, Input};
pub use event::{Event, Level, Value};
pub use exchange::{
    Body, Caller, CloseReason, HttpEffect, HttpInput, Proof, RequestHead, ResponseHead, Route,
};
#[doc(hidden)]
pub use isolation::{Panic, isolate};
pub use metrics::{Histogram, Metrics};
pub use store::{Direction, KeyRange, MemoryStore, Store, StoreError};

/// A deterministic state machine: the same inputs, store and seed give the same effects.
///
/// It is `Clone` so that the simulator can take snapshots. A clone shares no mutable state with its original.
pub trait Service: Clone + Debug + Send + 'static {
    /// Work for an external system, or a slow computation. `()` if there is none.
    type Call: Clone + Debug + Send + 'static;
    /// The result of a call.
    type Reply: Clone + Debug + Send + 'static;

    /// The only entry point. It must not block.
    fn handle(&mut self, cx: &mut Cx<'_, Self::Call>, input: Input<Self::Reply>);

    /// When to deliver [`Input::Wake`]: the [`earliest`] of the service's own deadlines and those of its clients.
    fn next_deadline(&self) -> Option<Timestamp> {
        None
    }

    /// Whether a load balancer should send requests. A process is ready when all its tasks are, and it is not shutting down.
    /// Requests are delivered either way.
    fn is_ready(&self) -> bool {
        true
    }

    /// Reports the current metrics. The host calls it between two inputs.
    fn metrics(&self, _into: &mut Metrics) {}

    /// What a request needs. With `authentication.method=CLUSTER`, the host refuses a request for which this is `None`.
    #[doc(hidden)]
    fn access(&self, _request: &RequestHead) -> Option<access::RouteAccess> {
        None
    }

    /// Chooses the task for an authenticated request, among `tasks` of them.
    fn route(_request: &RequestHead, _tasks: usize) -> Route {
        Route::any()
    }
}

/// The earliest of several deadlines.
pub fn earliest(deadlines: impl IntoIterator<Item = Option<Timestamp>>) -> Option<Timestamp> {
    deadlines.into_iter().flatten().min()
}
