//! The service: it routes inputs to the instance and to the requests that wait.

mod election;
mod forwarding;
mod instance;
mod log;
mod pending;
mod setup;
mod writer;

use std::collections::BTreeMap;

use bytes::Bytes;
use klamm_service::{
    Collected, Collector, Cx, ExchangeId, Halt, HttpEffect, HttpInput, Input, Metrics, RequestHead, Service,
    Timestamp, earliest,
};

use crate::api::{self, Access, Listing, Response};
use crate::config::RegistryConfig;
use instance::Instance;
use pending::Pending;

/// The largest schema fits, even if each of its bytes is escaped.
const BODY_BYTES_MAX: usize = 8 << 20;
/// How long a shutdown waits for the group coordinator.
const LEAVE_MS: i64 = 2_000;

/// One instance of the schema registry. A process runs exactly one task of it, because writes are forwarded by URL.
#[derive(Clone, Debug)]
pub struct Registry {
    instance: Instance,
    collector: Collector,
    /// In the order of their arrival.
    pending: BTreeMap<ExchangeId, Pending>,
    /// The responses that wait until their client has taken a chunk.
    listings: BTreeMap<ExchangeId, Listing>,
    /// No request has a deadline before.
    wake_at: Option<Timestamp>,
    halt_at: Option<Timestamp>,
}

impl Registry {
    /// An instance that uses the host's default cluster.
    ///
    /// # Panics
    /// If the host has no default cluster.
    pub fn new(cx: &mut Cx<'_, ()>, config: RegistryConfig) -> Self {
        let (instance, collector) = (Instance::new(cx, config), Collector::new(BODY_BYTES_MAX));
        Self {
            instance,
            collector,
            pending: BTreeMap::new(),
            listings: BTreeMap::new(),
            wake_at: None,
            halt_at: None,
        }
    }

    fn on_http(&mut self, cx: &mut Cx<'_, ()>, id: ExchangeId, part: HttpInput) {
        if let Some(listing) = self.listings.remove(&id).filter(|_| part == HttpInput::Writable) {
            let (chunk, rest) = listing.next_chunk();
            cx.http(id, HttpEffect::Data(chunk));
            match rest {
                Some(rest) => _ = self.listings.insert(id, rest),
                None => cx.http(id, HttpEffect::End),
            }
            return;
        }

        match self.collector.collect(cx, id, part) {
            Some(Collected::Request(head, body)) => self.on_request(cx, id, head, body),
            Some(Collected::Response(head, body)) => {
                if let Some(origin) = self.origin_of(id) {
                    self.update(cx, origin, |it, cx, instance| {
                        it.on_leader_response(cx, instance, &head, body)
                    });
                }
            }
            Some(Collected::Closed(reason)) => match self.origin_of(id) {
                Some(origin) => {
                    self.update(cx, origin, |it, cx, _| it.on_forwarding_failed(cx.now.monotonic, &reason))
                }
                None => {
                    let exchange = self.pending.remove(&id).and_then(|pending| pending.exchange());
                    exchange.into_iter().for_each(|exchange| self.collector.abort(cx, exchange));
                }
            },
            _ => {}
        }
    }

    fn on_request(&mut self, cx: &mut Cx<'_, ()>, id: ExchangeId, mut head: Box<RequestHead>, body: Bytes) {
        let media_type = Response::media_type(&head.headers);
        if let Some(permissions) = &self.instance.config.permissions
            && let Err(error) = forwarding::restore_caller(&mut head, permissions)
        {
            return Response::from(error).send(cx, id, media_type);
        }
        let (endpoint, request) = match api::route(head, body) {
            Ok(routed) => routed,
            Err(response) => return response.send(cx, id, media_type),
        };
        let is_constant = endpoint.access == Access::Constant;
        if is_constant || (endpoint.access == Access::Immutable && self.instance.log.is_loaded()) {
            let (response, _) = self.instance.execute(endpoint, &request, false);
            if is_constant || response.head.status.is_success() {
                return response.send(cx, id, media_type);
            }
        }
        self.pending.insert(id, Pending::new(cx, &mut self.instance, endpoint, request));
        self.update(cx, id, Pending::advance);
    }

    /// The request that was forwarded in this exchange.
    fn origin_of(&self, exchange: ExchangeId) -> Option<ExchangeId> {
        self.pending.iter().find(|(_, pending)| pending.exchange() == Some(exchange)).map(|(id, _)| *id)
    }

    /// Lets a request take a step. Then sends its response, or notes its deadline.
    fn update(
        &mut self,
        cx: &mut Cx<'_, ()>,
        id: ExchangeId,
        step: impl FnOnce(&mut Pending, &mut Cx<'_, ()>, &mut Instance) -> Option<Response>,
    ) {
        let pending = self.pending.get_mut(&id).expect("the request waits");
        let exchange = pending.exchange();
        let response = step(pending, cx, &mut self.instance);
        if let Some(exchange) = exchange.filter(|_| response.is_some() || pending.exchange() != exchange) {
            self.collector.abort(cx, exchange);
        }
        match response {
            Some(response) => {
                self.listings.extend(response.rest.clone().map(|rest| (id, *rest)));
                pending.respond(cx, id, &self.instance, response);
                self.pending.remove(&id);
            }
            None => self.wake_at = earliest([self.wake_at, Some(pending.next_deadline(cx.now.monotonic))]),
        }
    }

    fn update_all(
        &mut self,
        cx: &mut Cx<'_, ()>,
        step: impl Fn(&mut Pending, &mut Cx<'_, ()>, &mut Instance) -> Option<Response>,
    ) {
        self.wake_at = None;
        for id in self.pending.keys().copied().collect::<Vec<_>>() {
            self.update(cx, id, &step);
        }
    }
}

impl Service for Registry {
    type Call = ();
    type Reply = ();

    fn handle(&mut self, cx: &mut Cx<'_, ()>, mut input: Input<()>) {
        let now = cx.now.monotonic;
        if input == Input::Stop {
            self.update_all(cx, |pending, _, instance| Some(pending.timed_out(instance).into()));
            self.instance.stop(cx);
            self.halt_at = Some(now.after_ms(LEAVE_MS));
        }
        let changes = self.instance.drive(cx, &mut input);
        let has_changed = changes.has_progressed || changes.written.is_some();
        if let Some(written) = changes.written
            && let Some((id, _)) = self.pending.iter().find(|(_, pending)| pending.is_writing())
        {
            self.update(cx, *id, |pending, _, _| pending.on_written(now, written));
        }
        if has_changed || self.wake_at.is_some_and(|at| at <= now) {
            self.update_all(cx, Pending::advance);
        }
        if let Input::Http(id, part) = input {
            self.on_http(cx, id, part);
        }
        if self.halt_at.is_some_and(|at| at <= now || self.instance.election.has_left()) {
            cx.halt(Halt::Done);
        }
    }

    fn next_deadline(&self) -> Option<Timestamp> {
        earliest([self.instance.next_deadline(), self.wake_at, self.halt_at])
    }

    fn access(&self, request: &RequestHead) -> Option<klamm_service::access::RouteAccess> {
        Some(api::declared(request))
    }

    fn is_ready(&self) -> bool {
        self.instance.log.is_loaded()
    }

    fn metrics(&self, into: &mut Metrics) {
        let Instance { log, writer, .. } = &self.instance;
        let gauges = [
            ("klamm_registry_leader", "1 on the instance that writes.", usize::from(writer.is_on())),
            ("klamm_registry_schemas", "Schema ids, including soft-deleted ones.", log.state.schema_count()),
            ("klamm_registry_subjects", "Subjects, including soft-deleted ones.", log.state.subject_count()),
            (
                "klamm_registry_waiting_requests",
                "Requests that wait for Kafka or the leader.",
                self.pending.len(),
            ),
        ];
        gauges.into_iter().for_each(|(name, help, value)| into.gauge(name, help, &[], value as f64));
        into.counter(
            "klamm_registry_skipped_records_total",
            "Unreadable records in the topic.",
            &[],
            log.skipped,
        );
    }
}
