//! The grants of a run, and the test whether one of them covers a violation.

use core::cell::RefCell;
use core::ops::RangeBounds;

use klamm_core::types::TopicPartition;

use super::scope::Span;
use super::{DAMAGED_LOG, DAMAGED_METADATA, Resource, Scope, Subject, Waiver, WaiverCounts};
use crate::checkers::{Check, Violation};
use crate::clock::Time;
use crate::ledger::Ledger;

/// Waivers that apply to every subject, whether it names them or not.
const IMPLIED: [&Waiver; 2] = [&DAMAGED_LOG, &DAMAGED_METADATA];

#[derive(Clone, Debug)]
struct Grant {
    waiver: &'static Waiver,
    scope: Scope,
    time: Span,
}

/// The waivers that causes have granted, and how often each has dismissed a violation.
#[derive(Clone, Debug, Default)]
pub(crate) struct Grants {
    all: Vec<Grant>,
    /// In a cell, because the checks of the final audit only read the ledger.
    counts: RefCell<WaiverCounts>,
}

impl Ledger {
    /// A cause has happened: the waiver holds in this scope, for this time.
    pub fn grant(&mut self, waiver: &'static Waiver, scope: Scope, time: impl RangeBounds<Time>) {
        self.grants.all.push(Grant { waiver, scope, time: Span::of_time(&time) });
    }

    /// Records a violation, unless a waiver dismisses it. Returns whether it was recorded.
    pub fn raise(&mut self, violation: Violation, subject: &Subject) -> bool {
        let violation = self.unless_waived(violation, subject);
        let is_recorded = violation.is_some();
        self.violations.extend(violation);
        is_recorded
    }

    /// Raises a violation whose object is a partition. Only damage dismisses it.
    pub(crate) fn raise_in(
        &mut self,
        check: Check,
        now: Time,
        name: &TopicPartition,
        sentence: impl Into<String>,
    ) {
        self.raise(
            Violation::new(check, now, name.to_string(), sentence),
            &Subject::of(Scope::partition(name)),
        );
    }

    /// Raises a violation in the metadata. Only damage dismisses it.
    pub(crate) fn raise_in_metadata(
        &mut self,
        check: Check,
        now: Time,
        object: impl Into<String>,
        sentence: impl Into<String>,
    ) {
        self.raise(Violation::new(check, now, object, sentence), &Subject::of(Scope::metadata()));
    }

    /// Returns the violation, unless a waiver dismisses it. For checkers that return their findings.
    #[must_use]
    pub fn unless_waived(&self, violation: Violation, subject: &Subject) -> Option<Violation> {
        self.waive(violation.check, violation.time, subject).is_none().then_some(violation)
    }

    /// The waiver that dismisses a violation of `check` at `now`, if there is one. The dismissal is counted.
    pub fn waive(&self, check: Check, now: Time, subject: &Subject) -> Option<&'static Waiver> {
        let waiver = self.waiver_for(check, now, subject)?;
        self.grants.counts.borrow_mut().add(waiver.name, 1);
        Some(waiver)
    }

    /// The waiver that would dismiss such a violation; nothing is counted. The latest grant comes first. Damage comes before
    /// a cause in the observation itself, because it can make a leader look deposed, for example.
    pub(crate) fn waiver_for(&self, check: Check, now: Time, subject: &Subject) -> Option<&'static Waiver> {
        let now = Span::of_time(&(now..=now));
        let covers = |grant: &Grant| {
            subject.scopes.iter().any(|(scope, time)| {
                grant.time.overlaps(time.unwrap_or(now))
                    && grant.scope.offsets.overlaps(scope.offsets)
                    && self.depends_on(&scope.resource, &grant.scope.resource)
            })
        };
        let latest_of = |waivers: &[&Waiver]| {
            let applies = |waiver: &Waiver| {
                waivers.iter().any(|named| named.name == waiver.name) && waiver.checks.contains(&check)
            };
            let mut grants = self.grants.all.iter().rev();
            grants.find(|grant| applies(grant.waiver) && covers(grant)).map(|grant| grant.waiver)
        };
        latest_of(&subject.waivers)
            .or_else(|| latest_of(&IMPLIED))
            .or_else(|| subject.granted.iter().copied().find(|waiver| waiver.checks.contains(&check)))
    }

    /// Whether a cause that has touched one resource affects the subject.
    fn depends_on(&self, subject: &Resource, touched: &Resource) -> bool {
        match (subject, touched) {
            (Resource::Node(_) | Resource::Named(_), _) => subject == touched,
            (_, Resource::Metadata) => true,
            (Resource::Topic(topic), Resource::Partition(log)) => log.topic == *topic,
            (Resource::Group(group), Resource::Partition(log)) => self.losses.stores_group(log, group),
            (Resource::TransactionalId(id), Resource::Partition(log)) => {
                self.losses.stores_transactions(log, id)
            }
            _ => subject == touched,
        }
    }

    pub(crate) fn waived_mut(&mut self) -> &mut WaiverCounts {
        self.grants.counts.get_mut()
    }

    /// How many violations each waiver has dismissed.
    pub fn waived(&self) -> WaiverCounts {
        self.grants.counts.borrow().clone()
    }
}
