//! One request: the host's own endpoints, the limits, authentication, and the way to a task and back.

use std::io;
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
use hyper::http::request::Parts;
use hyper::{Method, Request, Response, StatusCode, Version};
use klamm_net_client::Platform as _;
use klamm_service::{CloseReason, ExchangeId, HttpInput, RequestHead, isolate};
use tokio::sync::mpsc::error::SendError;
use tokio::sync::{OwnedSemaphorePermit, oneshot};

use super::Server;
use super::browsers::Refusal;
use super::connection::Connection;
use super::websocket::Handshake;
use crate::authentication::Denied;
use crate::body::{Receiving, Sending, aborted};
use crate::budget::Charge;
use crate::exchanges::{Answer, Arrival};
use crate::lock;
use crate::supervisor::{Current, HOLD, Intake};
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
        let mut serving = Serving { id: self.next_id(), connection, slot: None, charge: None, task: None };
        serving.connection.note(serving.id, false);
        let mut response = self.dispatch(&mut serving, request).await.ok_or_else(aborted)?;
        self.response_headers.apply(response.headers_mut());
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
            let serving = Serving { id, connection, slot: None, charge: None, task: None };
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
            // The process is alive, and a restart of it would not help.
            "/healthz" if is_read && self.is_down() => {
                return Some(text(StatusCode::OK, "ok, but the service is restarting\n"));
            }
            "/readyz" if is_read && self.is_down() => {
                return Some(text(StatusCode::SERVICE_UNAVAILABLE, "not ready: the service is restarting\n"));
            }
            "/healthz" if is_read => return Some(text(StatusCode::OK, "ok\n")),
            "/readyz" if is_read && self.is_ready() => return Some(text(StatusCode::OK, "ready\n")),
            "/readyz" if is_read => return Some(text(StatusCode::SERVICE_UNAVAILABLE, "not ready\n")),
            _ => {}
        }
        if let Some(host) = parts.uri.authority().and_then(|host| HeaderValue::from_str(host.as_str()).ok()) {
            parts.headers.insert(HOST, host);
        }
        if let Err(refusal) =
            self.guard.check(serving.connection.host_check, &parts.method, &mut parts.headers)
        {
            self.audit_denial(&serving.connection, &parts, "the header Host or Origin is not allowed");
            return Some(refused(refusal));
        }
        let Ok(slot) = self.slots.clone().try_acquire_owned() else {
            self.note_overload("klamm.max.concurrent.requests is reached");
            return Some(unavailable("too many concurrent requests; try again"));
        };
        serving.slot = Some(slot);
        let subject = serving.connection.subject.get();
        let caller = match self.authenticator.authenticate(target.path(), &parts.headers, subject).await {
            Ok(caller) => caller,
            Err(denied) => return Some(self.deny(&serving.connection, &parts, denied)),
        };
        let is_for_metrics = is_read && target.path() == "/metrics";
        if let Entry::Occupied(mut values) = parts.headers.entry(AUTHORIZATION) {
            values.iter_mut().for_each(|value| value.set_sensitive(true));
        }
        let mut head = Box::new(RequestHead::new(parts.method, target.clone().into()));
        (head.headers, head.caller) = (parts.headers, caller);
        head.caller.address = Some(serving.connection.peer);
        if !is_for_metrics || self.authenticator.leaves_metrics_to_gate() {
            let response = self.deliver(serving, head, body).await?;
            if !is_for_metrics || response.status() != StatusCode::NO_CONTENT {
                return Some(response);
            }
        }
        let metrics = self.metrics().await.to_string();
        Some(respond(StatusCode::OK, "text/plain; version=0.0.4; charset=utf-8", metrics))
    }

    async fn deliver(
        &self,
        serving: &mut Serving,
        mut head: Box<RequestHead>,
        mut body: Receiving,
    ) -> Option<Response<Sending>> {
        let route = match isolate(|| (self.route)(&head, self.tasks)) {
            Ok(route) => route,
            Err(panic) => {
                self.shared.note_panic("the routing of a request", &panic);
                return Some(rejection(
                    StatusCode::INTERNAL_SERVER_ERROR,
                    "internal error; see the log of the service",
                ));
            }
        };
        let limits = (!route.is_stream).then_some(self.limits);
        if limits.is_some_and(|limits| body.declared_bytes() > limits.body_bytes) {
            return Some(too_large());
        }

        let task = route.task.unwrap_or_else(|| self.last_task.fetch_add(1, Ordering::Relaxed) as usize)
            % self.tasks;
        let id = ExchangeId(INCOMING | serving.id);
        let charge = serving.charge.insert(Arc::new(Charge::new(self.budget.clone()))).clone();
        // A task that ends returns the requests that its service has not seen.
        loop {
            let inbox = match self.inbox(task, serving.task.take()).await {
                Ok(inbox) => serving.task.insert(inbox),
                Err(why) => return Some(unavailable(why)),
            };

            let (responder, answer) = oneshot::channel();
            let arrival = Box::new(Arrival { id, head, body, limits, charge: charge.clone(), responder });
            if let Err(SendError(Mail::Request(arrival))) = inbox.0.send(Mail::Request(arrival)) {
                arrival.give_back();
            }
            (head, body) = match answer.await.ok()? {
                Answer::Response(response) => return Some(response),
                Answer::Returned(head, body) => (head, body),
            };
        }
    }

    /// The inbox of a task, other than one that has `ended`. It waits for a restart that is near.
    async fn inbox(&self, task: usize, ended: Option<Inbox>) -> Result<Inbox, &'static str> {
        const RESTARTING: &str = "the service has failed and is restarting; try again";
        let has_ended = |inbox: &Inbox| ended.as_ref().is_some_and(|ended| ended.0.same_channel(&inbox.0));
        let decide = |current: &Current| match current.intake {
            Intake::Open if !has_ended(&current.inboxes[task]) => Some(Ok(current.inboxes[task].clone())),
            Intake::Open | Intake::Held => None,
            Intake::Down => Some(Err(RESTARTING)),
            Intake::Closed => Some(Err("the service is shutting down; try again")),
        };
        if let Some(decided) = decide(&self.shared.current.borrow()) {
            return decided;
        }

        // The delay and the start take `HOLD` each at most. The third is for the old tasks to end.
        let mut current = self.shared.current.subscribe();
        let waited =
            tokio::time::timeout(3 * HOLD, current.wait_for(|current| decide(current).is_some())).await;
        waited.ok().and_then(Result::ok).and_then(|current| decide(&current)).unwrap_or(Err(RESTARTING))
    }

    pub(super) fn is_ready(&self) -> bool {
        !self.is_down() && !self.shared.ready.borrow().contains(&false)
    }

    fn is_down(&self) -> bool {
        self.shared.health.borrow().is_down
    }

    fn audit_denial(&self, connection: &Connection, request: &Parts, reason: &str) {
        let Some(log) = &self.shared.audit else { return };
        let mut caller = klamm_service::Caller::default();
        (caller.proof, caller.address) =
            (crate::authentication::parse(&request.headers), Some(connection.peer));

        log.record(klamm_audit::Entry {
            action: format!("{} {}", request.method, request.uri.path()).into(),
            outcome: klamm_audit::Outcome::Denied,
            reason: reason.into(),
            ..klamm_service::access::entry_of(&self.shared.name, &caller)
        });
    }

    fn deny(&self, connection: &Connection, request: &Parts, denied: Denied) -> Response<Sending> {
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
        if request.headers.contains_key(AUTHORIZATION) {
            self.audit_denial(connection, request, reason);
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

pub(crate) fn over_budget() -> Response<Sending> {
    unavailable("the requests in progress have reached klamm.max.request.memory.size; try again")
}

fn refused(refusal: Refusal) -> Response<Sending> {
    match refusal {
        Refusal::UnknownHost => rejection(
            StatusCode::MISDIRECTED_REQUEST,
            "unknown host name: use localhost or an IP address, or add the name to klamm.allowed.hosts",
        ),
        Refusal::ForeignOrigin => {
            rejection(StatusCode::FORBIDDEN, "the origin of this web page is not in klamm.allowed.origins")
        }
    }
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
    /// Its memory stays charged until the response is sent.
    charge: Option<Arc<Charge>>,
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
