//! One request: the host's own endpoints, the limits, authentication, and the way to a task and back.

use std::io;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::task::{Context, Poll};
use std::time::Instant;

use bytes::Bytes;
use hyper::body::{Body, Frame, Incoming, SizeHint};
use hyper::header::{
    AUTHORIZATION, CONTENT_LENGTH, CONTENT_TYPE, Entry, HOST, HeaderValue, RETRY_AFTER, WWW_AUTHENTICATE,
};
use hyper::{Method, Request, Response, StatusCode, Version};
use klamm_net_client::Platform as _;
use klamm_net_client::http::{host_name, is_direct_host};
use klamm_service::{CloseReason, ExchangeId, HttpInput, RequestHead};
use tokio::sync::{OwnedSemaphorePermit, oneshot};

use super::Server;
use super::connection::Connection;
use super::websocket::Handshake;
use crate::authentication::Denied;
use crate::body::{Receiving, Sending, aborted};
use crate::exchanges::Arrival;
use crate::lock;
use crate::task::{Inbox, Mail};

/// Set in the ids of incoming exchanges. A task numbers its outgoing ones from 1.
const INCOMING: u64 = 1 << 63;

impl Server {
    /// An error aborts the connection, or the stream in HTTP/2.
    pub(super) async fn answer(
        self: Arc<Self>,
        connection: Arc<Connection>,
        mut request: Request<Incoming>,
    ) -> io::Result<Response<Tracked>> {
        let handshake = Handshake::of(&mut request);
        let (start, method, uri) = (Instant::now(), request.method().clone(), request.uri().clone());
        let mut serving = Serving { id: self.next_id(), connection, slot: None, task: None };
        serving.connection.note(serving.id, false);
        let mut response = self.dispatch(&mut serving, request).await.ok_or_else(aborted)?;
        let (status, elapsed) = (response.status(), start.elapsed());
        lock(&self.counters).count(&method, status, elapsed);
        tracing::debug!(
            service = &*self.shared.name,
            client = %serving.connection.peer,
            %method,
            path = uri.path(),
            status = status.as_u16(),
            duration_ms = elapsed.as_secs_f64() * 1e3,
            "HTTP request"
        );
        if !response.body().is_open() {
            serving.task = None;
        }
        // hyper omits the body of these responses only in HTTP/1.1.
        let is_bodiless = matches!(status, StatusCode::NO_CONTENT | StatusCode::NOT_MODIFIED);
        if method == Method::HEAD || is_bodiless {
            let length = std::mem::take(response.body_mut()).size_hint().exact();
            if let Some(length) = length.filter(|_| !is_bodiless) {
                response.headers_mut().insert(CONTENT_LENGTH, length.into());
            }
        }
        serving.connection.note(serving.id, true);
        if let Some(handshake) = handshake.filter(|_| Handshake::is_accepted(&response)) {
            let (id, connection) = (self.next_id(), serving.connection.clone());
            let messages = Tracked { body: response.into_body(), serving };
            let serving = Serving { id, connection, slot: None, task: None };
            let switching = handshake.complete(messages, self.limits.idle_timeout);
            return Ok(switching.map(|body| Tracked { body, serving }));
        }
        Ok(response.map(|body| Tracked { body, serving }))
    }

    /// `None` if the service has aborted the exchange, or has halted.
    async fn dispatch(&self, serving: &mut Serving, request: Request<Incoming>) -> Option<Response<Sending>> {
        let (mut parts, body) = request.into_parts();
        let body = Receiving::new(body, parts.version == Version::HTTP_2);
        let Some(target) = parts.uri.path_and_query().filter(|_| parts.uri.path().starts_with('/')) else {
            return Some(rejection(StatusCode::BAD_REQUEST, "the request target is not a path"));
        };
        let is_read = matches!(parts.method, Method::GET | Method::HEAD);
        match target.path() {
            "/healthz" if is_read => return Some(text(StatusCode::OK, "ok\n")),
            "/readyz" if is_read && self.is_ready() => return Some(text(StatusCode::OK, "ready\n")),
            "/readyz" if is_read => return Some(text(StatusCode::SERVICE_UNAVAILABLE, "not ready\n")),
            _ => {}
        }
        if let Some(host) = parts.uri.authority().and_then(|host| HeaderValue::from_str(host.as_str()).ok()) {
            parts.headers.insert(HOST, host);
        }
        if serving.connection.is_local && !parts.headers.get(HOST).is_none_or(|host| self.knows(host)) {
            let why = "unknown host name: use localhost or an IP address, or set advertised.listeners";
            return Some(rejection(StatusCode::MISDIRECTED_REQUEST, why));
        }
        let Ok(slot) = self.slots.clone().try_acquire_owned() else {
            self.note_overload("klamm.max.concurrent.requests is reached");
            return Some(unavailable("too many concurrent requests; try again"));
        };
        serving.slot = Some(slot);
        let subject = serving.connection.subject.get();
        let caller = match self.authenticator.authenticate(target.path(), &parts.headers, subject).await {
            Ok(caller) => caller,
            Err(denied) => return Some(self.deny(&serving.connection, denied)),
        };
        if is_read && target.path() == "/metrics" {
            let metrics = self.metrics().await.to_string();
            return Some(respond(StatusCode::OK, "text/plain; version=0.0.4; charset=utf-8", metrics));
        }
        if let Entry::Occupied(mut values) = parts.headers.entry(AUTHORIZATION) {
            values.iter_mut().for_each(|value| value.set_sensitive(true));
        }
        let mut head = Box::new(RequestHead::new(parts.method, target.clone().into()));
        (head.headers, head.caller) = (parts.headers, caller);
        head.caller.address = Some(serving.connection.peer);
        self.deliver(serving, head, body).await
    }

    async fn deliver(
        &self,
        serving: &mut Serving,
        head: Box<RequestHead>,
        body: Receiving,
    ) -> Option<Response<Sending>> {
        let inboxes = &self.shared.inboxes;
        let route = match catch_unwind(AssertUnwindSafe(|| (self.route)(&head, inboxes.len()))) {
            Ok(route) => route,
            Err(panic) => {
                inboxes[0].send(Mail::Panic(panic));
                return None;
            }
        };
        let limits = (!route.is_stream).then_some(self.limits);
        if limits.is_some_and(|limits| body.declared_bytes() > limits.body_bytes) {
            return Some(too_large());
        }
        let task = route.task.unwrap_or_else(|| self.last_task.fetch_add(1, Ordering::Relaxed) as usize);
        let inbox = &inboxes[task % inboxes.len()];
        let (id, (responder, response)) = (ExchangeId(INCOMING | serving.id), oneshot::channel());
        if !inbox.send(Mail::Request(Box::new(Arrival { id, head, body, limits, responder }))) {
            return Some(shutting_down());
        }
        serving.task = Some(inbox.clone());
        response.await.ok()
    }

    pub(super) fn is_ready(&self) -> bool {
        !self.shared.ready.borrow().contains(&false)
    }

    /// A web page whose name was made to resolve to this machine (DNS rebinding) must not reach a listener on the loopback interface.
    fn knows(&self, host: &HeaderValue) -> bool {
        let host = host.to_str().unwrap_or_default();
        is_direct_host(host) || self.names.iter().any(|known| known.eq_ignore_ascii_case(host_name(host)))
    }

    fn deny(&self, connection: &Connection, denied: Denied) -> Response<Sending> {
        let (mut response, reason) = match denied {
            Denied::Unauthenticated(reason) => (rejection(StatusCode::UNAUTHORIZED, "Unauthorized"), reason),
            Denied::Forbidden => {
                (rejection(StatusCode::FORBIDDEN, "Forbidden"), "the user has no required role")
            }
        };
        if response.status() == StatusCode::UNAUTHORIZED {
            response
                .headers_mut()
                .extend(self.authenticator.challenges().map(|value| (WWW_AUTHENTICATE, value)));
        }
        if let Some(suppressed) = self.denials.says(self.shared.platform.now().monotonic) {
            let (service, client) = (&*self.shared.name, connection.peer);
            tracing::warn!(service, %client, reason, suppressed, "HTTP authentication failed");
        }
        response
    }
}

/// An error in the JSON form that clients of the schema registry, the REST proxy and Connect parse. `message` needs no escapes.
pub(crate) fn rejection(status: StatusCode, message: &'static str) -> Response<Sending> {
    respond(
        status,
        "application/json",
        format!(r#"{{"error_code":{},"message":"{message}"}}"#, status.as_u16()),
    )
}

pub(crate) fn too_large() -> Response<Sending> {
    rejection(StatusCode::PAYLOAD_TOO_LARGE, "the request body exceeds klamm.max.request.body.size")
}

pub(crate) fn shutting_down() -> Response<Sending> {
    unavailable("the service is shutting down; try again")
}

fn unavailable(message: &'static str) -> Response<Sending> {
    let mut response = rejection(StatusCode::SERVICE_UNAVAILABLE, message);
    response.headers_mut().insert(RETRY_AFTER, HeaderValue::from_static("1"));
    response
}

fn text(status: StatusCode, body: &'static str) -> Response<Sending> {
    respond(status, "text/plain; charset=utf-8", body)
}

fn respond(status: StatusCode, content_type: &'static str, body: impl Into<Bytes>) -> Response<Sending> {
    let mut response = Response::new(Sending::full(body));
    *response.status_mut() = status;
    response.headers_mut().insert(CONTENT_TYPE, HeaderValue::from_static(content_type));
    response
}

/// A request from its head to the end of its response. hyper drops it early if the client disconnects.
struct Serving {
    id: u64,
    connection: Arc<Connection>,
    slot: Option<OwnedSemaphorePermit>,
    /// The task that may still work on the exchange.
    task: Option<Inbox>,
}

impl Drop for Serving {
    fn drop(&mut self) {
        self.connection.note_end(self.id);
        if let Some(inbox) = &self.task {
            let reason = CloseReason::Lost("the client does not read the response any more".into());
            inbox.part(ExchangeId(INCOMING | self.id), HttpInput::Closed(reason));
        }
    }
}

/// A response body that holds its request's slot, and notes when it waits for the client.
pub(super) struct Tracked {
    body: Sending,
    serving: Serving,
}

impl Body for Tracked {
    type Data = Bytes;
    type Error = io::Error;

    fn poll_frame(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<io::Result<Frame<Bytes>>>> {
        let frame = Pin::new(&mut self.body).poll_frame(cx);
        // After a frame, hyper asks for the next one as soon as the client has made room.
        self.serving.connection.note(self.serving.id, frame.is_ready());
        frame
    }

    fn is_end_stream(&self) -> bool {
        self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.body.size_hint()
    }
}
