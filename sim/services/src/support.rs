//! What several workloads need.

use klamm_client::flaw::ClientFlaw;
use klamm_service::{Bytes, Cx, Event, Level};
pub(crate) use klamm_sim_host::conversation::within;
use klamm_sim_host::{CheckCode, Observation, Origin, Stage, Time};

pub(crate) const ERROR: CheckCode =
    CheckCode::new("ERROR", "a client reported an error that no fault explains");

/// Reports an outcome that a correct client never has here.
pub(crate) fn unexpected(cx: &mut Cx<'_, ()>, error: impl std::fmt::Display) {
    cx.observe(Event::error("unexpected error").with("reason", error.to_string()));
}

/// The event of an observation. One from [`unexpected`] is a violation.
pub(crate) fn event<'a>(
    stage: &mut Stage,
    origin: &Origin,
    observation: Observation<'a>,
) -> Option<&'a Event> {
    let Observation::Event(event) = observation else { return None };
    if event.level == Level::Error {
        stage.violate(ERROR, origin, event.text("reason").unwrap_or(event.name));
    }
    Some(event)
}

/// A field that the event always has.
pub(crate) fn field(event: &Event, key: &str) -> i64 {
    event.integer(key).unwrap_or_else(|| panic!("the event '{event}' has no field {key}"))
}

/// The client's bug that the run injects. Workloads list them under the client's own names.
pub(crate) fn client_flaw(stage: &Stage) -> Option<ClientFlaw> {
    ClientFlaw::ALL.iter().copied().find(|flaw| stage.has_bug(flaw.slug()))
}

/// The first process starts at once, and the others while it works.
pub(crate) fn start_time(stage: &mut Stage, index: u32) -> Time {
    let latest = if index == 0 { 0 } else { 4_000 };
    Time::default().after_ms(stage.draw().between(0, latest).into())
}

/// A key or value that is a decimal number.
pub(crate) fn number(bytes: Option<&Bytes>) -> Option<i64> {
    str::from_utf8(bytes?).ok()?.parse().ok()
}

/// An authorizer that stores ACLs, and allows everything on resources without any.
#[cfg(any(feature = "connect", feature = "rest"))]
pub(crate) fn open_authorizer() -> klamm_core::security::acl::Authorizer {
    use klamm_core::security::{Principal, acl::Authorizer};

    Authorizer {
        super_users: [Principal::anonymous(), Principal::user("node")].into(),
        allow_if_no_acl: true,
    }
}
