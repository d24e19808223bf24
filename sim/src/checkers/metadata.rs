//! META: topics whose creation was confirmed are there, those whose removal was confirmed are not.

use super::{Check, Violation};
use crate::clients::auditor::Audit;
use crate::describe::plain;
use crate::ledger::{Existence, Ledger};
use crate::waivers::{LATE_TOPIC_CREATION, Scope, Subject};

/// Whether what a broker says differs from what was confirmed: it is wrong, or behind.
pub(crate) fn contradicts(ledger: &Ledger, audit: &Audit) -> bool {
    let stands = |(violation, subject): &(Violation, Subject)| {
        ledger.waiver_for(violation.check, ledger.expiry.now, subject).is_none()
    };
    differences(ledger, audit).iter().any(stands)
        || audit.topics.keys().any(|name| !ledger.topics.contains_key(name))
}

/// Compares confirmed changes with what the last reader was told.
pub fn check(ledger: &Ledger, audit: &Audit, found: &mut Vec<Violation>) {
    let differences = differences(ledger, audit).into_iter();
    found.extend(differences.filter_map(|(violation, subject)| ledger.unless_waived(violation, &subject)));
}

fn differences(ledger: &Ledger, audit: &Audit) -> Vec<(Violation, Subject)> {
    let mut found = Vec::new();
    for (name, facts) in &ledger.topics {
        let there = audit.topics.get(name);
        let sentence = match (facts.existence, there) {
            (Existence::There, None) => "its creation was confirmed, but it does not exist".to_owned(),
            (Existence::Gone, Some(_)) => "its deletion was confirmed, but it still exists".to_owned(),
            (Existence::There, Some((id, _))) if facts.id.is_some_and(|told| told != *id) => {
                format!("its id changed from {} to {id}", plain(&facts.id))
            }
            (Existence::There, Some((_, partitions)))
                if !(facts.partitions.0..=facts.partitions.1).contains(partitions) =>
            {
                let (confirmed, asked) = facts.partitions;
                format!("it has {partitions} partitions; {confirmed} were confirmed and {asked} requested")
            }
            _ => continue,
        };
        let is_new = facts.existence == Existence::Gone && facts.id != there.map(|(id, _)| *id);
        let subject = Subject::of(Scope::metadata())
            .granted_if(is_new && facts.creation_given_up, &LATE_TOPIC_CREATION);
        found.push((Violation::new(Check::Meta, audit.time, format!("topic {name}"), sentence), subject));
    }
    found
}
