//! No partition or task has two owners, unless one of them has been told, or can know, that it may have lost it.

use std::collections::{BTreeMap, BTreeSet};

use klamm_service::{Cx, Event};
use klamm_sim_host::{CheckCode, Observation, Origin, Session, Stage};

use crate::support::field;

pub(crate) const OWNER: CheckCode = CheckCode::new(
    "OWNER",
    "two members own the same partition or task, and neither can know that it has lost it",
);
pub(crate) const REVOKE: CheckCode = CheckCode::new(
    "REVOKE",
    "a client released a partition or task before its owner had confirmed the revocation",
);

/// The rebalance timeout of all members. It exceeds the session timeout plus the revocation timeout, so that a member with a
/// valid session is never removed for being late.
pub(crate) const REBALANCE_TIMEOUT_MS: u32 = 14_000;
pub(crate) const REVOCATION_TIMEOUT_MS: u32 = 3_000;

/// What happens to a partition or task, as its owner sees it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Step {
    Assigned,
    Revoking,
    Confirmed,
    Revoked,
    Lost,
    /// The owner closes its client.
    Left,
}

const STEPS: [(Step, &str); 6] = [
    (Step::Assigned, "is assigned"),
    (Step::Revoking, "is asked to release"),
    (Step::Confirmed, "confirms the revocation of"),
    (Step::Revoked, "has released"),
    (Step::Lost, "has lost"),
    (Step::Left, "leaves with"),
];

impl Step {
    pub(crate) fn event(self, partition: i32) -> Event {
        let (_, name) = STEPS.iter().find(|(step, _)| *step == self).expect("all steps have names");
        Event::info(name).with("partition", partition)
    }

    pub(crate) fn report(self, cx: &mut Cx<'_, ()>, partitions: impl IntoIterator<Item = i32>) {
        partitions.into_iter().for_each(|partition| cx.observe(self.event(partition)));
    }

    pub(crate) fn of(event: &Event) -> Option<Self> {
        STEPS.iter().find(|(_, name)| *name == event.name).map(|(step, _)| *step)
    }
}

#[derive(Debug, Default)]
struct Member {
    owned: BTreeSet<i64>,
    /// Revocations that the owner has not confirmed.
    unconfirmed: BTreeSet<i64>,
    session: Session,
}

/// The members of one group, one for each running process.
#[derive(Debug, Default)]
pub(crate) struct Ownership {
    members: BTreeMap<Origin, Member>,
}

impl Ownership {
    pub(crate) fn observe(&mut self, stage: &mut Stage, origin: &Origin, observation: Observation<'_>) {
        if matches!(observation, Observation::Ended(_)) {
            self.members.remove(origin);
            return;
        }
        let member = self.members.entry(origin.clone()).or_default();
        member.session.observe(stage, observation);
        let Observation::Event(event) = observation else { return };
        let Some(partition) = event.integer("partition") else { return };
        match Step::of(event) {
            Some(Step::Assigned) => _ = member.owned.insert(partition),
            Some(Step::Revoking) => _ = member.unconfirmed.insert(partition),
            Some(Step::Confirmed) => _ = member.unconfirmed.remove(&partition),
            Some(step) => {
                stage.compared(REVOKE, 1);
                member.owned.remove(&partition);
                if member.unconfirmed.remove(&partition) && step == Step::Revoked {
                    let sentence =
                        format!("the client of {origin} released it while its owner was still at work");
                    stage.violate(REVOKE, format!("partition {partition}"), sentence);
                }
            }
            None => {}
        }
        self.check(stage, field(event, "partition"));
    }

    fn check(&self, stage: &mut Stage, partition: i64) {
        stage.compared(OWNER, 1);
        let now = stage.now();
        let mut sure = self.owners(partition).filter(|(_, member)| member.session.is_valid(now));
        if let (Some((first, _)), Some((second, _))) = (sure.next(), sure.next()) {
            let sentence = format!("{first} and {second} both own it, and both have a valid session");
            stage.violate(OWNER, format!("partition {partition}"), sentence);
        }
    }

    fn owners(&self, partition: i64) -> impl Iterator<Item = (&Origin, &Member)> {
        self.members.iter().filter(move |(_, member)| member.owned.contains(&partition))
    }

    /// A partition that does not have exactly one owner, in words.
    pub(crate) fn unsettled(&self, partitions: u32) -> Option<String> {
        (0..partitions.into()).find_map(|partition| {
            let owners = self.owners(partition).count();
            (owners != 1).then(|| format!("partition {partition} has {owners} owners"))
        })
    }
}
