//! HTTP: requests from clients, and requests to other workers.

use bytes::Bytes;
use klamm_connect_api::Cx;
use klamm_service::http::header::CONTENT_TYPE;
use klamm_service::http::{HeaderName, HeaderValue, Method};
use klamm_service::{Body, CloseReason, Collected, ExchangeId, HttpInput, RequestHead};
use klamm_wire::Str;
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use serde_json::json;

use super::Coordinator;
use super::jobs::{Chore, Interrupt, Job, Origin, Stage, Step, wait_until};
use crate::rest::{Change, Command, Request, Response};
use crate::signature::{self, Rejection};

/// In the leader's response to a write: the offset in the config topic from which the write is visible.
pub(super) const CONFIG_OFFSET: HeaderName = HeaderName::from_static("klamm-config-offset");
const RETRY_MS: i64 = 250;
const TIMEOUT: std::time::Duration = std::time::Duration::from_secs(90);

impl Coordinator {
    pub(super) fn on_http(&mut self, cx: &mut Cx<'_>, id: ExchangeId, part: HttpInput) {
        let stage = match self.jobs.collector.collect(cx, id, part) {
            Some(Collected::Request(head, body)) => return self.on_request(cx, id, head, body),
            Some(Collected::Response(head, body)) => {
                let offset =
                    head.headers.get(CONFIG_OFFSET).and_then(|value| value.to_str().ok()?.parse().ok());
                Stage::Done(Response { head, body }, offset.unwrap_or(0))
            }
            Some(Collected::Closed(CloseReason::NotSent(_))) => {
                Stage::NotBefore(cx.now.monotonic.after_ms(RETRY_MS))
            }
            Some(Collected::Closed(reason)) => {
                self.jobs.on_disconnected(id);
                let message = format!(
                    "The request was forwarded to another worker, and may have taken effect: {reason}"
                );
                Stage::Done(Response::error(500, message), 0)
            }
            _ => return,
        };
        let mut jobs = self.jobs.all.values_mut();
        if let Some(job) =
            jobs.find(|job| matches!(job.stage, Stage::Forwarded(exchange, _) if exchange == id))
        {
            job.stage = stage;
        }
    }

    /// Continues on the leader, and forwards the job from any other worker.
    pub(super) fn lead(&mut self, cx: &mut Cx<'_>, job: &mut Job) -> Step<()> {
        if self.group.is_leader() {
            return wait_until(self.group.is_synced(&self.configs));
        }
        let url = self.group.leader_url().cloned().ok_or(Interrupt::Wait)?;
        self.forward(cx, job, url)
    }

    pub(super) fn forward<T>(&mut self, cx: &mut Cx<'_>, job: &mut Job, url: Str) -> Step<T> {
        let (mut head, body) = match &job.origin {
            Origin::Client(_, head, body) => (forwarded(head, &url)?, body.clone()),
            // A leader without a listener runs all connectors, and fences without being asked.
            Origin::Chore(Chore::PublishTasks(_) | Chore::Fence(_)) if !url.is_empty() => {
                self.signed(&job.command, &url)?
            }
            Origin::Chore(_) => return Err(Response::empty(204).into()),
        };
        head.timeout = TIMEOUT;
        head.is_signed |= matches!(job.origin, Origin::Chore(_));
        job.stage = Stage::Forwarded(cx.request(head, Body::Full(body)), url);
        Err(Interrupt::Wait)
    }

    fn on_request(&mut self, cx: &mut Cx<'_>, id: ExchangeId, head: Box<RequestHead>, body: Bytes) {
        let request = Request { head: &head, body: &body, verify: &|| self.verify(&head, &body) };
        match request
            .command()
            .and_then(|command| super::permissions::check_creation(cx, id, &head, &command).map(|()| command))
        {
            Ok(command) => self.jobs.add(cx.now.monotonic, command, Origin::Client(id, head, body)),
            Err(response) => response.send(cx, id),
        }
    }

    fn verify(&self, head: &RequestHead, body: &[u8]) -> Result<(), Response> {
        let Some(distributed) = &self.config.distributed else {
            return Err(Response::error(404, "HTTP 404 Not Found"));
        };
        if !self.config.is_authenticated && (!distributed.is_sessioned || self.group.is_unsessioned) {
            return Ok(());
        }
        let (key, allowed) = (self.configs.session_key.as_ref(), &distributed.verification_algorithms);
        signature::verify(head, body, key, allowed).map_err(|rejection| match rejection {
            Rejection::Unsigned => Response::error(400, "Internal request missing required signature"),
            Rejection::Algorithm => {
                Response::error(400, "inter.worker.verification.algorithms does not allow this signature")
            }
            Rejection::NoKey => Response::error(503, "The worker has not read a session key yet"),
            Rejection::Invalid => Response::error(403, "Internal request contained invalid signature."),
        })
    }

    fn signed(&self, command: &Command, url: &str) -> Step<(RequestHead, Bytes)> {
        let (method, name, action, body) = match command {
            Command::Change(name, Change::Tasks(tasks)) => {
                (Method::POST, name, "tasks", json!(tasks).to_string())
            }
            Command::Fence(name) => (Method::PUT, name, "fence", String::new()),
            _ => unreachable!("no other chore is forwarded"),
        };
        let (base, name) = (url.trim_end_matches('/'), utf8_percent_encode(name, NON_ALPHANUMERIC));
        let prefix = if self.config.is_authenticated { "/internal" } else { "" };
        let uri =
            format!("{base}{prefix}/connectors/{name}/{action}").parse().map_err(|_| unreachable_worker())?;
        let head =
            RequestHead::new(method, uri).header(CONTENT_TYPE, HeaderValue::from_static("application/json"));
        let distributed = self.config.distributed.as_ref().expect("only a group has followers");
        let head = match &self.configs.session_key {
            Some(key) => signature::sign(head, body.as_bytes(), key, &distributed.signature_algorithm),
            None => wait_until(self.group.is_unsessioned).map(|()| head)?,
        };
        Ok((head, body.into()))
    }
}

/// As in Kafka, the parameter `forward` limits a request to two hops: to the leader, and from there to an owner.
fn forwarded(head: &RequestHead, url: &str) -> Result<RequestHead, Response> {
    let may_continue = match head.query("forward").next() {
        None => true,
        Some(value) if value == "true" => false,
        Some(_) => {
            return Err(Response::error(
                409,
                "The request has not reached its worker, because the workers are rebalancing. Try again.",
            ));
        }
    };
    let others = head
        .uri
        .query()
        .unwrap_or_default()
        .split('&')
        .filter(|it| !it.is_empty() && !it.starts_with("forward="));
    let query: String = others.flat_map(|parameter| [parameter, "&"]).collect();
    let mut head = head.clone();
    head.uri = format!("{}?{query}forward={may_continue}", head.uri.path())
        .parse()
        .map_err(|_| unreachable_worker())?;
    let mut forwarded =
        head.forward_to(url).ok().filter(|_| !url.is_empty()).ok_or_else(unreachable_worker)?;
    forwarded.forward_as(&head.caller);
    Ok(forwarded)
}

fn unreachable_worker() -> Response {
    Response::error(
        500,
        "The worker that must handle the request has no valid URL: check its listeners and rest.advertised.host.name",
    )
}
