//! GRP: in a generation a partition has one owner, and what a fenced member commits does not count.

use klamm_core::sorted::SortedMap;
use klamm_wire::Str;

use super::{Check, Violation};
use crate::clock::Time;
use crate::ledger::{Ledger, PartitionId};
use crate::waivers::{LOST_GROUP_STATE, RECREATED_GROUP, Scope, Subject};

/// What is known of a group, from the answers that members got.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct GroupFacts {
    /// The newest generation that a member was given an assignment of.
    newest: i32,
    /// Who owns a partition in a generation: the instance of a static member, the member id of another one.
    owners: SortedMap<(i32, PartitionId), Str>,
    /// The member id that an instance was given its assignment under, in the newest generation.
    ids: SortedMap<Str, (i32, Str)>,
    /// What was asked before may be answered by an earlier group of the name.
    begun: Time,
}

impl GroupFacts {
    /// What was told so far to others than this member may be about an earlier group of the name.
    pub(crate) fn begin_anew(&mut self, now: Time, member: Option<&Str>) {
        self.begun = now;
        self.owners.retain(|_, owner| Some(&*owner) == member);
        self.ids.retain(|instance, _| Some(instance) == member);
        self.newest = self.ids.values().map(|(generation, _)| *generation).max().unwrap_or_default();
    }
}

/// A member of a group.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Membership {
    pub(crate) group: Str,
    pub(crate) generation: i32,
    pub(crate) member_id: Str,
    pub(crate) instance: Option<Str>,
}

impl Membership {
    pub(crate) fn identity(&self) -> &Str {
        self.instance.as_ref().unwrap_or(&self.member_id)
    }
}

/// What was known when a commit was sent.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Known {
    newest: i32,
    /// The member id of the same instance.
    id: Option<Str>,
    at: Time,
}

/// What is known of a member's group.
pub(crate) fn known(ledger: &Ledger, member: &Membership) -> Known {
    let facts = ledger.groups.get(&member.group);
    let id = facts.and_then(|facts| facts.ids.get(member.identity()));
    let id = id.filter(|(generation, _)| *generation == member.generation).map(|(_, id)| id.clone());
    Known { newest: facts.map_or(-1, |facts| facts.newest), id, at: ledger.expiry.now }
}

/// Whether nothing newer than this generation is known.
pub(crate) fn is_newest(ledger: &Ledger, member: &Membership) -> bool {
    ledger.groups.get(&member.group).is_none_or(|facts| facts.newest <= member.generation)
}

/// A member was given its assignment, for which it has asked at `sent`.
pub(crate) fn assigned(
    ledger: &mut Ledger,
    (sent, now): (Time, Time),
    member: &Membership,
    partitions: &[PartitionId],
) {
    let generation = member.generation;
    // Without a commit nothing keeps a group that has become empty, and the next one begins to count anew.
    let keeps = ledger.keeps_group(&member.group);
    let facts = ledger.groups.entry(member.group.clone()).or_default();
    let other_owner = |partition: &PartitionId| {
        let owner = facts.owners.get(&(generation, *partition)).filter(|owner| *owner != member.identity());
        owner.map(|owner| (*partition, owner.clone()))
    };
    let found: Vec<(PartitionId, Str)> = partitions.iter().filter_map(other_owner).collect();
    let is_of_earlier = sent < facts.begun;
    if !is_of_earlier {
        if !keeps && (generation < facts.newest || !found.is_empty()) {
            *facts = GroupFacts { begun: sent, ..GroupFacts::default() };
        }
        facts.newest = facts.newest.max(member.generation);
        facts.ids.insert(member.identity().clone(), (generation, member.member_id.clone()));
        for partition in partitions {
            facts.owners.insert((generation, *partition), member.identity().clone());
        }
    }
    for (partition, other) in found {
        let name = &ledger.partitions[partition].name;
        let object = format!("group {}, {name}", member.group);
        let sentence =
            format!("assigned to both {other} and {} in generation {generation}", member.identity());
        let subject =
            Subject::of(Scope::group(&member.group)).granted_if(!keeps || is_of_earlier, &RECREATED_GROUP);
        ledger.raise(Violation::new(Check::Grp, now, object, sentence), &subject);
    }
}

/// A member's commit was taken.
pub(crate) fn committed(
    ledger: &mut Ledger,
    now: Time,
    member: &Membership,
    known: &Known,
    partition: PartitionId,
) {
    let generation = member.generation;
    let object = format!("group {}, {}", member.group, ledger.partitions[partition].name);
    if known.newest > generation {
        let newest = known.newest;
        let sentence = format!(
            "an offset commit from stale generation {generation} was accepted after generation {newest} had its assignments"
        );
        ledger.raise(
            Violation::new(Check::Grp, now, object, sentence),
            &stale_commit(ledger, &member.group, known.at),
        );
    } else if known.id.as_ref().is_some_and(|id| *id != member.member_id) {
        let sentence = format!(
            "an offset commit from {} was accepted after another member id had fenced it",
            member.member_id
        );
        ledger.raise(
            Violation::new(Check::Grp, now, object, sentence),
            &stale_commit(ledger, &member.group, known.at),
        );
    }
}

/// The subject of a violation in which a coordinator accepts a commit that was already stale when it was `sent`.
pub(super) fn stale_commit(ledger: &Ledger, group: &Str, sent: Time) -> Subject {
    Subject::of(Scope::group(group))
        .during(sent..)
        .waivable_by(&LOST_GROUP_STATE)
        // Before anything is committed, what is known may be about an earlier group of the name.
        .granted_if(!ledger.keeps_group(group), &RECREATED_GROUP)
}
