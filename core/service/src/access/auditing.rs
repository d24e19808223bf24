//! An entry of the audit log is an event, which the host writes to the log and the simulator checks.

use http::StatusCode;
use klamm_access::Actor;
use klamm_access::audit::{Entry, Outcome};
use klamm_wire::Str;

use crate::{Caller, Cx, Effect, Event, ExchangeId, Proof};

const AUDIT: &str = "audit";
/// From a service to its gate, which completes it.
const PART: &str = "audited part of a request";

impl<C> Cx<'_, C> {
    /// Writes to the audit log, if there is one.
    #[doc(hidden)]
    pub fn audit(&mut self, entry: Entry) {
        self.observe(event(AUDIT, entry));
    }

    /// Names the resource of a request whose path does not have it.
    #[doc(hidden)]
    pub fn audit_resource(&mut self, id: ExchangeId, resource: &klamm_access::Resource) {
        self.observe(Event::debug(PART).with("exchange", id.0).with("resource", resource.to_string()));
    }
}

/// The exchange and the resource of [`Cx::audit_resource`].
pub(super) fn resource_in<C>(effect: &Effect<C>) -> Option<(ExchangeId, Str)> {
    let Effect::Observe(event @ Event { name: PART, .. }) = effect else { return None };
    let crate::Value::Integer(id) = event.field("exchange")? else { return None };
    Some((ExchangeId(u64::try_from(*id).ok()?), event.text("resource")?.into()))
}

/// The entry that an event carries.
pub fn entry_in(event: &Event) -> Option<Entry> {
    let text = |key| Str::from(event.text(key).unwrap_or_default());
    (event.name == AUDIT).then(|| Entry {
        service: text("service"),
        principal: text("principal"),
        address: text("address"),
        via: text("via"),
        action: text("action"),
        resource: text("resource"),
        detail: text("detail"),
        outcome: Outcome::ALL
            .into_iter()
            .find(|outcome| event.text("result") == Some(outcome.name()))
            .unwrap_or_default(),
        reason: text("reason"),
    })
}

/// An entry with the caller's name and address. The name in credentials that are not verified yet is the claimed one.
pub fn entry_of(service: &str, caller: &Caller) -> Entry {
    let name = match (&caller.principal, &caller.proof) {
        (Some(principal), _) => principal.name.clone(),
        (None, Some(Proof::Password(name, _))) => name.clone(),
        (None, Some(Proof::Token(token))) => token
            .text()
            .and_then(|token| klamm_common::security::groups::text_claim(token, "sub"))
            .unwrap_or_default(),
        _ => "ANONYMOUS".into(),
    };
    entry_for(service, &Actor { address: caller.address, ..Actor::user(name) })
}

pub(super) fn entry_for(service: &str, actor: &Actor) -> Entry {
    Entry {
        service: service.into(),
        principal: actor.principal().to_string().into(),
        address: actor.address.map(|address| address.to_canonical().to_string().into()).unwrap_or_default(),
        ..Entry::default()
    }
}

/// The outcome that a status stands for.
pub fn outcome_of(status: StatusCode) -> Outcome {
    match status.as_u16() {
        ..400 => Outcome::Success,
        401 | 403 => Outcome::Denied,
        400..500 => Outcome::Failure,
        _ => Outcome::Unknown,
    }
}

fn event(name: &'static str, entry: Entry) -> Event {
    Event::debug(name)
        .with("service", entry.service)
        .with("principal", entry.principal)
        .with("address", entry.address)
        .with("via", entry.via)
        .with("action", entry.action)
        .with("resource", entry.resource)
        .with("detail", entry.detail)
        .with("result", entry.outcome.name())
        .with("reason", entry.reason)
}
