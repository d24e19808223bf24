//! List and watch of one kind: a list, then the events since its version, and a new list whenever the watch ends.
//!
//! The list may come from a stale cache of the API server, and events may be missed, so the result is only a hint.

use klamm_service::http::Method;
use klamm_service::{Cx, Event, ExchangeId, HttpEffect, HttpInput, Timestamp};
use serde_json::Value;

use super::api::{Api, HttpResponse, encoded, items};
use super::{Kind, Object};
use crate::call::Call;
use crate::config::Timing;
use crate::json::Json as _;

/// The limit for a list, and for one event.
pub(crate) const BODY_BYTES_MAX: usize = 256 << 20;

/// What a watch has learnt.
#[derive(Debug)]
pub(crate) enum Change {
    Listed(Vec<Object>),
    Changed(Object),
    Deleted(Object),
}

#[derive(Clone, Debug)]
pub(crate) struct Watch {
    pub(crate) kind: Kind,
    /// Empty for all namespaces.
    pub(crate) namespace: String,
    pub(crate) has_listed: bool,
    selector: String,
    timing: Timing,
    exchange: Option<Exchange>,
    /// When to list again, or to give up the exchange.
    deadline: Timestamp,
    /// The last failure that was logged.
    failure: String,
}

#[derive(Clone, Debug)]
struct Exchange {
    id: ExchangeId,
    is_list: bool,
    status: u16,
    buffer: Vec<u8>,
}

impl Watch {
    pub(crate) fn new(kind: Kind, namespace: &str, selector: &str, timing: Timing) -> Self {
        Self {
            kind,
            namespace: namespace.to_owned(),
            has_listed: false,
            selector: selector.to_owned(),
            timing,
            exchange: None,
            deadline: Timestamp(0),
            failure: String::new(),
        }
    }

    pub(crate) fn deadline(&self) -> Timestamp {
        self.deadline
    }

    pub(crate) fn owns(&self, id: ExchangeId) -> bool {
        self.exchange.as_ref().is_some_and(|exchange| exchange.id == id)
    }

    pub(crate) fn maybe_list(&mut self, cx: &mut Cx<'_, Call>, api: &Api) {
        if self.deadline <= cx.now.monotonic {
            self.abort(cx);
            self.send(cx, api, true, "resourceVersion=0");
        }
    }

    pub(crate) fn on_http(&mut self, cx: &mut Cx<'_, Call>, api: &Api, part: HttpInput) -> Vec<Change> {
        let Some(exchange) = &mut self.exchange else { return Vec::new() };
        match part {
            HttpInput::Response(head) => exchange.status = head.status.as_u16(),
            HttpInput::Data(chunk) if exchange.buffer.len() + chunk.len() > BODY_BYTES_MAX => {
                self.abort(cx);
                self.fail(cx, "the response exceeds the size limit".into());
            }
            HttpInput::Data(chunk) => {
                exchange.buffer.extend_from_slice(&chunk);
                if !exchange.is_list && exchange.status == 200 && chunk.contains(&b'\n') {
                    return take_events(self.kind, &mut exchange.buffer);
                }
            }
            HttpInput::End => return self.on_end(cx, api).into_iter().collect(),
            HttpInput::Closed(reason) => self.fail(cx, reason.to_string()),
            _ => {}
        }
        Vec::new()
    }

    fn on_end(&mut self, cx: &mut Cx<'_, Call>, api: &Api) -> Option<Change> {
        let Exchange { is_list, status, buffer, .. } = self.exchange.take()?;
        self.deadline = cx.now.monotonic.after_ms(self.timing.poll_ms.into());
        let body: Value = serde_json::from_slice(&buffer).unwrap_or_default();
        if status != 200 {
            let advice = match status {
                404 => "; install Strimzi's CRDs with the version v1",
                401 | 403 => "; check the operator's credentials and its RBAC rules",
                _ => "",
            };
            let error = HttpResponse { status, headers: Default::default(), body }.error();
            self.fail(cx, format!("{error}{advice}"));
            return None;
        }
        if !is_list {
            return None;
        }
        let version = body["metadata"]["resourceVersion"].text().to_owned();
        let Some(objects) = items(self.kind, body) else {
            self.fail(cx, "the response is not a list".into());
            return None;
        };
        self.has_listed = true;
        self.failure.clear();
        let seconds = self.timing.watch_ms.div_ceil(1000);
        let query = format!("watch=true&timeoutSeconds={seconds}&resourceVersion={}", encoded(&version));
        self.send(cx, api, false, &query);
        Some(Change::Listed(objects))
    }

    fn send(&mut self, cx: &mut Cx<'_, Call>, api: &Api, is_list: bool, query: &str) {
        let query = format!("?{query}&labelSelector={}", encoded(&self.selector));
        let request = api.collection(Method::GET, self.kind, &self.namespace, &query);
        let lasts_ms = if is_list { self.timing.request_ms } else { self.timing.watch_ms };
        self.deadline = cx.now.monotonic.after_ms(i64::from(lasts_ms) + i64::from(self.timing.request_ms));
        match request.send(cx, self.timing.request_ms) {
            Ok(id) => self.exchange = Some(Exchange { id, is_list, status: 0, buffer: Vec::new() }),
            Err(reason) => self.fail(cx, reason),
        }
    }

    fn abort(&mut self, cx: &mut Cx<'_, Call>) {
        if let Some(exchange) = self.exchange.take() {
            cx.http(exchange.id, HttpEffect::Abort);
        }
    }

    fn fail(&mut self, cx: &mut Cx<'_, Call>, reason: String) {
        self.exchange = None;
        self.deadline = cx.now.monotonic.after_ms(2 * i64::from(self.timing.poll_ms));
        if reason != self.failure {
            let event = Event::warn("cannot watch").with("kind", self.kind.to_string());
            cx.observe(event.with("reason", reason.as_str()));
            self.failure = reason;
        }
    }
}

/// Removes the complete lines. After an event of the type `ERROR` the server ends the watch.
pub(crate) fn take_events(kind: Kind, buffer: &mut Vec<u8>) -> Vec<Change> {
    let end = buffer.iter().rposition(|byte| *byte == b'\n').map_or(0, |index| index + 1);
    let event = |line: &[u8]| {
        let mut event: Value = serde_json::from_slice(line).ok()?;
        let object = Object::new(kind, event.members().remove("object")?)?;
        match event["type"].text() {
            "ADDED" | "MODIFIED" => Some(Change::Changed(object)),
            "DELETED" => Some(Change::Deleted(object)),
            _ => None,
        }
    };
    let changes = buffer[..end].split(|byte| *byte == b'\n').filter_map(event).collect();
    buffer.drain(..end);
    changes
}
