//! Leader election by a Lease, with the rules of client-go.
//!
//! Clocks are never compared. A candidate takes over once the Lease has not changed for its duration, and the holder stops two
//! thirds of that duration after it has sent its last successful renewal.

use std::sync::Arc;

use klamm_service::{Cx, Event, ExchangeId, Timestamp};
use serde_json::json;

use super::api::{Api, ApiRequest, HttpResponse};
use super::{Key, Kind, Object};
use crate::call::Call;
use crate::config::{Config, Flaw};
use crate::json::{Json as _, format_time};

#[derive(Clone, Debug)]
pub(crate) struct Election {
    key: Key,
    identity: String,
    config: Arc<Config>,
    /// The Lease, and since when it has had this version.
    seen: Option<(Object, Timestamp)>,
    /// The request in flight, and for a write when it was sent.
    exchange: Option<(ExchangeId, Option<Timestamp>)>,
    /// When to read the Lease again, or to give up the request.
    deadline: Timestamp,
    leads_until: Option<Timestamp>,
    is_failing: bool,
}

impl Election {
    /// `None` if the configuration has no Lease.
    pub(crate) fn new(cx: &mut Cx<'_, Call>, config: &Arc<Config>) -> Option<Self> {
        let (namespace, name) = config.lease.as_ref()?;
        Some(Self {
            key: Kind::Lease.named(namespace, name),
            identity: format!("{}_{:016x}", config.identity, cx.rng.bits()),
            config: config.clone(),
            seen: None,
            exchange: None,
            deadline: Timestamp(0),
            leads_until: None,
            is_failing: false,
        })
    }

    pub(crate) fn leads(&self, now: Timestamp) -> bool {
        self.leads_until.is_some_and(|until| now < until)
    }

    pub(crate) fn deadline(&self) -> Timestamp {
        self.deadline
    }

    pub(crate) fn exchange(&self) -> Option<ExchangeId> {
        self.exchange.map(|(id, _)| id)
    }

    /// Reads the Lease. The caller has aborted the request in flight.
    pub(crate) fn poll(&mut self, cx: &mut Cx<'_, Call>, api: &Api) {
        self.send(cx, api, &ApiRequest::Get(self.key.clone()));
    }

    /// Gives up the Lease, so that a successor need not wait. Returns whether a request was sent.
    pub(crate) fn release(&mut self, cx: &mut Cx<'_, Call>, api: &Api) -> bool {
        let is_holder = self.leads_until.take().is_some();
        let Some((lease, _)) = self.seen.take().filter(|_| is_holder) else { return false };
        self.send(cx, api, &ApiRequest::Update(lease.edited(|json| json["spec"].set("holderIdentity", ""))));
        true
    }

    pub(crate) fn on_response(
        &mut self,
        cx: &mut Cx<'_, Call>,
        api: &Api,
        result: Result<HttpResponse, String>,
    ) {
        let written_at = self.exchange.take().and_then(|(_, written_at)| written_at);
        self.deadline = cx.now.monotonic.after_ms(self.duration_ms() / 6);
        let lease = match result {
            Ok(response) if response.is_success() => Object::new(Kind::Lease, response.body),
            Ok(response) if response.status == 404 && written_at.is_none() => None,
            Ok(response) if response.status == 409 => return,
            Ok(response) => return self.fail(cx, response.error()),
            Err(reason) => return self.fail(cx, reason),
        };
        self.is_failing = false;
        if self.seen.as_ref().map(|(seen, _)| seen.version()) != lease.as_ref().map(Object::version) {
            self.seen = lease.map(|lease| (lease, cx.now.monotonic));
        }
        match written_at {
            Some(at) => self.leads_until = Some(at.after_ms(self.duration_ms() * 2 / 3)),
            None => self.maybe_acquire(cx, api),
        }
    }

    fn maybe_acquire(&mut self, cx: &mut Cx<'_, Call>, api: &Api) {
        let now = format_time(cx.now.wall_ms, 6);
        let mut spec = json!({
            "holderIdentity": self.identity,
            "leaseDurationSeconds": self.duration_ms() / 1000,
            "renewTime": now,
        });
        let Some((lease, since)) = &self.seen else {
            spec.set("acquireTime", now);
            let metadata = json!({"namespace": self.key.namespace, "name": self.key.name});
            let lease = Object::new(Kind::Lease, json!({"metadata": metadata, "spec": spec}));
            return self.send(cx, api, &ApiRequest::Create(lease.expect("it has a name")));
        };
        let holder = lease["spec"]["holderIdentity"].text();
        if holder != self.identity {
            self.leads_until = None;
            let seconds: u32 = lease["spec"]["leaseDurationSeconds"].integer().unwrap_or(0);
            let has_expired = since.after_ms(i64::from(seconds) * 1000) <= cx.now.monotonic;
            if !holder.is_empty() && !has_expired && !self.config.has(Flaw::LeaseTakenEarly) {
                return;
            }
            spec.set("acquireTime", now);
            spec.set(
                "leaseTransitions",
                lease["spec"]["leaseTransitions"].integer::<i32>().map_or(1, |it| it.saturating_add(1)),
            );
        }
        let renewed = lease.edited(|json| json["spec"].add_all(&spec));
        self.send(cx, api, &ApiRequest::Update(renewed));
    }

    fn send(&mut self, cx: &mut Cx<'_, Call>, api: &Api, request: &ApiRequest) {
        let written_at = (!matches!(request, ApiRequest::Get(_))).then_some(cx.now.monotonic);
        self.deadline = cx.now.monotonic.after_ms(self.duration_ms() / 3);
        self.exchange = None;
        match api.request(request).send(cx, self.config.timing.lease_ms) {
            Ok(id) => self.exchange = Some((id, written_at)),
            Err(reason) => self.fail(cx, reason),
        }
    }

    fn fail(&mut self, cx: &mut Cx<'_, Call>, reason: String) {
        if !std::mem::replace(&mut self.is_failing, true) {
            cx.observe(
                Event::warn("cannot use the lease")
                    .with("lease", self.key.to_string())
                    .with("reason", reason),
            );
        }
    }

    fn duration_ms(&self) -> i64 {
        self.config.timing.lease_ms.into()
    }
}
