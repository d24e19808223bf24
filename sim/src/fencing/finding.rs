//! Violations of fencing, in words and with what a waiver has to cover.

use klamm_wire::ApiKey;

use super::facts::View;
use super::keys::{Claim, Key, name_of};
use super::learn::log_of;
use crate::checkers::{Check, Violation};
use crate::ledger::Ledger;
use crate::waivers::{HEARTBEAT_WHILE_LOADING, Scope, Subject};

/// A wrong epoch that had an effect.
pub(super) struct Finding<'a> {
    pub(super) api: ApiKey,
    pub(super) claim: &'a Claim,
    pub(super) floor: i64,
    /// What the node did, to be followed by the request.
    pub(super) outcome: String,
    pub(super) is_probe: bool,
}

impl Finding<'_> {
    pub(super) fn sentence(&self, view: &View<'_>) -> String {
        let Self { api, claim, floor, outcome, is_probe } = self;
        let reason = match (&claim.key, *floor) {
            (Key::Instance(..), _) => "another member holds the instance id".to_owned(),
            (_, i64::MAX) => "the member has left the group or has expired".to_owned(),
            (_, floor) if claim.epoch < floor => format!("every epoch below {floor} is stale"),
            _ => "that epoch was never issued".to_owned(),
        };
        let probe = if *is_probe { " (a probe, sent to a copy of the node)" } else { "" };
        format!("n{} {outcome} {} with {claim}{probe}; {reason}", view.node, api.name())
    }

    /// Returns whether the violation was recorded.
    pub(super) fn raise(&self, view: &View<'_>, is_loading: bool, ledger: &mut Ledger) -> bool {
        let key = &self.claim.key;
        let subject = subject(view, key)
            .granted_if(is_loading && self.api == ApiKey::Heartbeat, &HEARTBEAT_WHILE_LOADING);
        ledger.raise(
            Violation::new(Check::Fen, view.now, key.object(view.image), self.sentence(view)),
            &subject,
        )
    }
}

/// What the knowledge of a key's epoch depends on.
pub(super) fn subject(view: &View<'_>, key: &Key) -> Subject {
    Subject::of(match (key, log_of(view, key)) {
        (_, Some(log)) => Scope::partition(&name_of(view.image, log)),
        (Key::FetchSession(..) | Key::ShareSession(..), None) => Scope::node(view.node),
        (_, None) => Scope::metadata(),
    })
}
