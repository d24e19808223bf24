//! Follows each incoming request from its arrival to its end.
//!
//! **Invariants:** the service sees no part of a refused request. A request that it has seen is aborted, never refused, when its
//! caller loses access, because it may have had an effect. Each change and each denial is audited once.

mod admission;

use std::collections::{BTreeMap, VecDeque};

use http::header::AUTHORIZATION;
use http::{Method, StatusCode};
use klamm_access::audit::{Entry, Outcome};
use klamm_access::{Kind, Operation};

use super::auditing::{entry_of, outcome_of, resource_in};
use super::logins::{Key, Logins};
use super::refusal::Refusal;
use super::watch::Watch;
use super::{AccessConfig, AccessFlaw, AclView, Need, ON_BEHALF_OF, OwnAuthorization, RouteAccess};
use crate::{
    Body, Caller, CloseReason, Cx, Effect, ExchangeId, HttpEffect, HttpInput, Input, Metrics, RequestHead,
    Str, Timestamp, earliest,
};
use admission::Verdict;

#[derive(Clone, Debug)]
struct Exchange {
    /// Until the service gets it.
    head: Option<Box<RequestHead>>,
    /// As the host has seen it.
    sender: Caller,
    on_behalf_of: Option<http::HeaderValue>,
    access: Option<RouteAccess>,
    arrived_at: Timestamp,
    /// When its caller's access must be checked again.
    check_at: Option<Timestamp>,
    /// The credentials that it depends on.
    login: Option<Key>,
    is_paused: bool,
    /// Until it is written, or is known to be unnecessary.
    entry: Option<Entry>,
}

#[derive(Clone, Debug)]
pub(super) struct Gate {
    config: AccessConfig,
    /// Only if the cluster's ACLs govern the service.
    watch: Option<Watch>,
    logins: Logins,
    own: OwnAuthorization,
    exchanges: BTreeMap<ExchangeId, Exchange>,
    /// No exchange must be checked before.
    check_at: Option<Timestamp>,
    /// For the service.
    parts: VecDeque<(ExchangeId, HttpInput)>,
    denials: u64,
}

impl Gate {
    pub(super) fn new<C>(cx: &mut Cx<'_, C>, config: AccessConfig) -> Self {
        Self {
            watch: config.is_enforced.then(|| Watch::new(cx, &config)),
            logins: Logins::new(cx, &config),
            own: OwnAuthorization::new(cx),
            exchanges: BTreeMap::new(),
            check_at: None,
            parts: VecDeque::new(),
            denials: 0,
            config,
        }
    }

    pub(super) fn view(&self) -> Option<AclView> {
        self.watch.as_ref()?.view.clone()
    }

    pub(super) fn next_deadline(&self) -> Option<Timestamp> {
        earliest([
            self.watch.as_ref().and_then(Watch::next_deadline),
            self.logins.next_deadline(),
            self.check_at,
        ])
    }

    pub(super) fn metrics(&self, into: &mut Metrics) {
        into.counter(
            "klamm_access_denials_total",
            "Requests that failed authentication or authorization.",
            &[],
            self.denials,
        );
    }

    /// Takes the gate's share of an input, and returns the rest.
    pub(super) fn before<C, R>(
        &mut self,
        cx: &mut Cx<'_, C>,
        mut input: Input<R>,
        declared: &dyn Fn(&RequestHead) -> Option<RouteAccess>,
    ) -> Option<Input<R>> {
        let has_read = self.watch.as_mut().is_some_and(|watch| {
            self.own.observe(watch.admin.id(), &input);
            watch.drive(cx, &self.config, &mut input)
        });
        let verified = self.logins.drive(cx, &mut input);

        let input = match input {
            Input::Http(id, HttpInput::Request(head)) => {
                self.arrive(cx, id, head, declared);
                None
            }
            Input::Http(id, HttpInput::Closed(_)) => self.on_closed(cx, id).then_some(input),
            Input::Drain => {
                for (id, exchange) in
                    self.exchanges.extract_if(.., |_, exchange| exchange.head.is_some()).collect::<Vec<_>>()
                {
                    self.refuse(
                        cx,
                        id,
                        exchange,
                        &Refusal::Unavailable("the service is shutting down; try again".into()),
                    );
                }
                Some(input)
            }
            input => Some(input),
        };

        let now = cx.now.monotonic;
        if has_read || !verified.is_empty() || self.check_at.is_some_and(|at| at <= now) {
            let is_due = |exchange: &Exchange| {
                has_read
                    || exchange.check_at.is_some_and(|at| at <= now)
                    || exchange.login.is_some_and(|key| verified.contains(&key))
            };
            for (id, exchange) in
                self.exchanges.extract_if(.., |_, exchange| is_due(exchange)).collect::<Vec<_>>()
            {
                self.check(cx, id, exchange);
            }
            self.check_at = earliest(self.exchanges.values().map(|exchange| exchange.check_at));
        }
        // The body of an aborted request goes no further.
        input.filter(
            |input| !matches!(input, Input::Http(id, _) if self.parts.iter().any(|(closed, _)| closed == id)),
        )
    }

    /// The next request that was admitted, or the end of one that was aborted.
    pub(super) fn next_part<C, R>(&mut self, cx: &mut Cx<'_, C>) -> Option<Input<R>> {
        let (id, part) = self.parts.pop_front()?;
        if self.exchanges.get_mut(&id).is_some_and(|exchange| std::mem::take(&mut exchange.is_paused)) {
            cx.http(id, HttpEffect::Resume);
        }
        Some(Input::Http(id, part))
    }

    /// Looks at the service's effects from the index `first` on.
    pub(super) fn after<C>(&mut self, cx: &mut Cx<'_, C>, first: usize) {
        if let Some((watch, view)) = self.watch.as_mut().zip(cx.acls.as_mut())
            && std::mem::take(&mut view.wants_refresh)
        {
            watch.refresh(cx.now.monotonic);
        }

        let (mut entries, mut end) = (Vec::new(), cx.effects.len());
        for (index, effect) in cx.effects.iter_mut().enumerate().skip(first) {
            let entry = match effect {
                Effect::Http(_, HttpEffect::Request(head, _)) => {
                    self.sign(cx.instance.url.as_deref(), head);
                    None
                }
                Effect::Http(id, HttpEffect::Response(head, body)) => {
                    self.on_response(*id, head.status, body)
                }
                Effect::Http(id, HttpEffect::End | HttpEffect::Abort) => {
                    self.exchanges.remove(id).and_then(Exchange::unfinished)
                }
                Effect::Halt(_) => {
                    entries.extend(
                        std::mem::take(&mut self.exchanges).into_values().filter_map(Exchange::unfinished),
                    );
                    self.parts.clear();
                    end = index;
                    break;
                }
                effect => {
                    resource_in(effect).into_iter().for_each(|(id, resource)| self.on_resource(id, resource));
                    None
                }
            };
            entries.extend(entry);
        }

        // The host drops the effects after a halt.
        let from_halt = cx.effects.split_off(end);
        entries.into_iter().for_each(|entry| cx.audit(entry));
        cx.effects.extend(from_halt);
    }

    fn arrive<C>(
        &mut self,
        cx: &mut Cx<'_, C>,
        id: ExchangeId,
        head: Box<RequestHead>,
        declared: &dyn Fn(&RequestHead) -> Option<RouteAccess>,
    ) {
        let access = match is_for_metrics(&head) {
            true => {
                Some(Need::Permission(Operation::Describe, Kind::Service.named(&self.config.service)).into())
            }
            false => declared(&head),
        };

        let mut entry = entry_of(&self.config.service, &head.caller);
        entry.action = format!("{} {}", head.method, head.uri.path()).into();
        if let Some(access) = &access {
            entry.detail = head.uri.query().filter(|_| access.is_change).unwrap_or_default().into();
            if let Need::Permission(_, resource) = &access.need {
                entry.resource = resource.to_string().into();
            }
        }

        let exchange = Exchange {
            sender: head.caller.clone(),
            on_behalf_of: head.headers.get(ON_BEHALF_OF).cloned(),
            head: Some(head),
            access,
            arrived_at: cx.now.monotonic,
            check_at: None,
            login: None,
            is_paused: false,
            entry: Some(entry),
        };
        self.check(cx, id, exchange);
    }

    fn check<C>(&mut self, cx: &mut Cx<'_, C>, id: ExchangeId, mut exchange: Exchange) {
        exchange.check_at = None;
        match (self.decide(cx, &mut exchange), exchange.head.take()) {
            // The host adds the metrics.
            (Ok(Verdict::Allowed(_)), Some(head)) if is_for_metrics(&head) => {
                return cx.respond_text(id, StatusCode::NO_CONTENT, "");
            }
            (Ok(Verdict::Allowed(caller)), Some(mut head)) => {
                head.caller = *caller;
                self.parts.push_back((id, HttpInput::Request(head)));
            }
            (Ok(Verdict::Pending), head @ Some(_)) => {
                exchange.head = head;
                if !std::mem::replace(&mut exchange.is_paused, true) {
                    cx.http(id, HttpEffect::Pause);
                }
            }
            (Err(refusal), Some(_)) => return self.refuse(cx, id, exchange, &refusal),
            (Ok(Verdict::Allowed(_)), None) => {}
            (_, None) if AccessFlaw::RequestOutlivesAccess.is_on(self.config.flaw) => {}
            (verdict, None) => {
                let unverified =
                    || Refusal::Unavailable("the credentials could not be verified again in time".into());
                return self.abort(cx, id, exchange, &verdict.err().unwrap_or_else(unverified));
            }
        }
        self.check_at = earliest([self.check_at, exchange.check_at]);
        self.exchanges.insert(id, exchange);
    }

    fn refuse<C>(&mut self, cx: &mut Cx<'_, C>, id: ExchangeId, exchange: Exchange, refusal: &Refusal) {
        // Many clients send their credentials only after a challenge.
        if exchange.sender.proof.is_some() {
            self.audit_denial(cx, exchange.entry, refusal);
        }
        refusal.send(cx, id, self.config.is_enforced);
    }

    fn abort<C>(&mut self, cx: &mut Cx<'_, C>, id: ExchangeId, exchange: Exchange, refusal: &Refusal) {
        let entry = exchange.entry.clone();
        match exchange.unfinished() {
            Some(entry) => cx.audit(Entry { reason: refusal.reason().into(), ..entry }),
            None => self.audit_denial(cx, entry, refusal),
        }
        cx.http(id, HttpEffect::Abort);
        self.parts.push_back((id, HttpInput::Closed(CloseReason::Lost(refusal.reason().into()))));
    }

    fn audit_denial<C>(&mut self, cx: &mut Cx<'_, C>, entry: Option<Entry>, refusal: &Refusal) {
        if let Some(entry) = entry.filter(|_| !matches!(refusal, Refusal::Unavailable(_))) {
            self.denials += 1;
            cx.audit(Entry { outcome: Outcome::Denied, reason: refusal.reason().into(), ..entry });
        }
    }

    /// Returns whether the service knows the exchange.
    fn on_closed<C>(&mut self, cx: &mut Cx<'_, C>, id: ExchangeId) -> bool {
        let Some(exchange) = self.exchanges.remove(&id) else { return true };
        let is_known = exchange.head.is_none();
        if let Some(entry) = exchange.unfinished()
            && !AccessFlaw::AbandonedChangeUnaudited.is_on(self.config.flaw)
        {
            cx.audit(entry);
        }
        is_known
    }

    fn on_response(&mut self, id: ExchangeId, status: StatusCode, body: &Body) -> Option<Entry> {
        let (exchange, outcome) = (self.exchanges.get_mut(&id)?, outcome_of(status));
        let is_audited = exchange.is_audited_change() || outcome == Outcome::Denied;
        let entry = exchange.entry.take_if(|_| is_audited);
        self.denials += u64::from(outcome == Outcome::Denied);

        // Other messages may quote a configuration with its secrets.
        let mut reason = if status.is_success() { String::new() } else { status.to_string() };
        if let Body::Full(body) = body {
            self.exchanges.remove(&id);
            if outcome == Outcome::Denied
                && let Ok(json) = serde_json::from_slice::<serde_json::Value>(body)
            {
                reason = json["message"].as_str().map_or(reason, str::to_owned);
            }
        }
        entry.map(|entry| Entry { outcome, reason: reason.into(), ..entry })
    }

    fn on_resource(&mut self, id: ExchangeId, resource: Str) {
        if let Some(entry) = self.exchanges.get_mut(&id).and_then(|exchange| exchange.entry.as_mut()) {
            entry.resource = resource;
        }
    }

    fn sign(&self, own_url: Option<&str>, head: &mut RequestHead) {
        if self.config.is_enforced && head.is_signed && !head.headers.contains_key(AUTHORIZATION) {
            head.headers.extend(self.own.header(own_url, head).map(|value| (AUTHORIZATION, value)));
        }
        if AccessFlaw::RightsLent.is_on(self.config.flaw) {
            head.headers.remove(ON_BEHALF_OF);
        }
    }
}

impl Exchange {
    fn is_audited_change(&self) -> bool {
        self.access.as_ref().is_some_and(|access| access.is_change && !access.audits_itself)
    }

    /// The entry of a change that the service has begun, and whose result is unknown.
    fn unfinished(self) -> Option<Entry> {
        let is_begun = self.head.is_none() && self.is_audited_change();
        self.entry
            .filter(|_| is_begun)
            .map(|entry| Entry { reason: "the request ended without a response".into(), ..entry })
    }
}

fn is_for_metrics(head: &RequestHead) -> bool {
    head.uri.path() == "/metrics" && matches!(head.method, Method::GET | Method::HEAD)
}
