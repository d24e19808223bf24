//! Compares the audit log with the refusals that users got, and with the changes that were stored.

use std::collections::{BTreeMap, BTreeSet};

use klamm_service::Str;
use klamm_service::access::audit::{Entry, Outcome};
use klamm_sim_host::{CheckCode, Origin, Stage};

use super::probe::{Action, Probe};

pub(super) const AUDIT: CheckCode =
    CheckCode::new("AUDIT", "a change or a denial is not in the audit log under its user's name");

#[derive(Debug, Default)]
pub(super) struct AuditCheck {
    /// Refusals less entries of denials, by process and principal.
    denials: BTreeMap<(Origin, Str), i64>,
    /// The markers of changes without an entry, by the process that has received them and by principal.
    changes: BTreeSet<(Origin, Str, Str)>,
}

fn principal(probe: Probe) -> Str {
    format!("User:{}", probe.name()).into()
}

impl AuditCheck {
    pub(super) fn on_request(&mut self, origin: &Origin, probe: Probe) {
        if matches!(probe.action, Action::RegisterSchema | Action::PutConnector) {
            self.changes.insert((origin.clone(), principal(probe), probe.marker().into()));
        }
    }

    pub(super) fn on_refusal(&mut self, origin: &Origin, probe: Probe) {
        *self.denials.entry((origin.clone(), principal(probe))).or_default() += 1;
    }

    pub(super) fn on_entry(&mut self, stage: &mut Stage, origin: &Origin, entry: Entry) {
        stage.compared(AUDIT, 1);
        *self.denials.entry((origin.clone(), entry.principal.clone())).or_default() -=
            i64::from(entry.outcome == Outcome::Denied);
        self.changes.remove(&(origin.clone(), entry.principal, entry.detail));
    }

    /// A request that is still in progress, or was when its process was killed, has no entry.
    pub(super) fn on_unfinished(&mut self, origin: &Origin, probe: Probe) {
        self.changes.remove(&(origin.clone(), principal(probe), probe.marker().into()));
    }

    pub(super) fn check(&self, stage: &mut Stage, stored: &str) {
        if let Some(((origin, principal), count)) = self.denials.iter().find(|(_, count)| **count > 0) {
            stage.violate(AUDIT, origin, format!("{count} refusals of {principal} have no entry"));
        }
        if let Some((origin, principal, marker)) =
            self.changes.iter().find(|(.., marker)| stored.contains(&**marker))
        {
            stage.violate(
                AUDIT,
                origin,
                format!("the change {marker} of {principal} was stored, and has no entry"),
            );
        }
    }
}
