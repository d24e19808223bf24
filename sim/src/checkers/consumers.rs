//! GRP, for groups of the consumer protocol (KIP-848), whose members are in epochs of their own:
//!
//! - a partition is one member's in a member epoch;
//! - nobody is given a partition that another member holds and is certain of, or has been told to give up and is not done with;
//! - what a member commits that has lost the partition is refused;
//! - the epochs of a group that has committed offsets do not begin anew.

use klamm_core::sorted::SortedMap;
use klamm_wire::Str;

use super::groups::{Membership, stale_commit};
use super::{Check, Violation};
use crate::clock::Time;
use crate::ledger::{Ledger, PartitionId};
use crate::waivers::{DEPOSED_LEADER, LOST_GROUP_STATE, RECREATED_GROUP, Scope, Subject};

/// What is known of a group, from the answers that members got.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ConsumerFacts {
    /// The newest member epoch that anybody was told, and when.
    newest: (i32, Time),
    /// Whose a partition is in an epoch: the instance of a static member, the member id of another one.
    owners: SortedMap<(i32, PartitionId), Str>,
    /// Who was told of a partition in the newest epoch, and when.
    told: SortedMap<PartitionId, (Membership, Time)>,
    /// Who believes that a partition is its own.
    holders: SortedMap<PartitionId, Holder>,
    /// What was asked before may be answered by an earlier group of the name.
    begun: Time,
}

#[derive(Clone, Debug, PartialEq, Eq)]
struct Holder {
    identity: Str,
    /// When it was told. What others asked for before may have been answered before, and arrive late.
    told_at: Time,
    /// Before this time nobody takes the partition away from it; `None` if a request that was lost may give it up.
    certain_until: Option<Time>,
    /// It was told to give it up, and is not done with it.
    gives_up: bool,
}

impl ConsumerFacts {
    /// What was told so far to others than this member may be about an earlier group of the name, and so may what this one was
    /// told of partitions that it has not got now. Who believes to own something still does.
    pub(crate) fn begin_anew(&mut self, now: Time, member: Option<&Str>) {
        self.begun = now;
        let holders = &self.holders;
        let is_held = |partition: &PartitionId| {
            holders.get(partition).is_some_and(|holder| Some(&holder.identity) == member)
        };
        self.owners.retain(|(_, partition), owner| Some(&*owner) == member && is_held(partition));
        self.told.retain(|partition, (told, _)| Some(told.identity()) == member && is_held(partition));
        let newest = self.told.values().map(|(told, at)| (told.generation, *at));
        self.newest = newest.max().unwrap_or_default();
    }

    /// Records a heartbeat response. An outdated one does not replace what other members know.
    fn record(&mut self, now: Time, member: &Membership, given: &Given<'_>) {
        let (epoch, identity) = (member.generation, member.identity());
        let is_of_earlier = given.sent < self.begun;
        if epoch > self.newest.0 && !is_of_earlier {
            self.newest = (epoch, now);
        }
        self.holders.retain(|partition, holder| {
            if holder.identity != *identity {
                return true;
            }
            holder.gives_up = given.giving_up.contains(partition);
            if holder.gives_up {
                holder.certain_until = given.certain_until;
            }
            holder.gives_up || given.partitions.contains(partition)
        });
        for partition in given.partitions {
            if !given.is_of_lost && !is_of_earlier {
                self.owners.insert((epoch, *partition), identity.clone());
                if self.told.get(partition).is_none_or(|(told, _)| told.generation <= epoch) {
                    self.told.insert(*partition, (member.clone(), now));
                }
            }
            let is_held = self.holders.get(partition).is_some_and(|holder| holder.identity != *identity);
            if (given.is_outdated || given.is_of_lost) && is_held {
                continue;
            }
            let certain_until = given.certain_until;
            let holder = Holder { identity: identity.clone(), told_at: now, certain_until, gives_up: false };
            self.holders.insert(*partition, holder);
        }
    }
}

/// What was known when a commit was sent.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Moment {
    moment: u32,
    at: Time,
}

impl Moment {
    /// Whether what a group had committed was legally lost since.
    pub(crate) fn is_before_loss(self, group: &str, ledger: &Ledger) -> bool {
        self.moment < ledger.offsets_lost(group)
    }
}

/// Now, as far as commits are concerned.
pub(crate) fn moment(ledger: &Ledger, now: Time) -> Moment {
    Moment { moment: ledger.moment, at: now }
}

/// What the answer to a heartbeat says.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Given<'a> {
    /// Everything that is the member's from now on.
    pub(crate) partitions: &'a [PartitionId],
    /// What it has had, and still has to bring to an end.
    pub(crate) giving_up: &'a [PartitionId],
    /// When the heartbeat was sent.
    pub(crate) sent: Time,
    /// It was to join.
    pub(crate) joined: bool,
    /// Before this time the member keeps what it has, whatever happens elsewhere.
    pub(crate) certain_until: Option<Time>,
    /// Who says so has a successor and has not heard of it, or has yet to read the group. Another coordinator may have gone on to later
    /// epochs, and given the partitions to others.
    pub(crate) is_outdated: bool,
    /// The member was told what it has before that was legally lost, and its epoch has come again since.
    pub(crate) is_of_lost: bool,
}

/// A member's heartbeat was answered.
pub(crate) fn given(ledger: &mut Ledger, now: Time, member: &Membership, given: &Given<'_>) {
    let (epoch, identity) = (member.generation, member.identity());
    let keeps = ledger.keeps_group(&member.group);
    let facts = ledger.consumers.entry(member.group.clone()).or_default();
    let other_owner =
        |partition: &PartitionId| facts.owners.get(&(epoch, *partition)).filter(|owner| *owner != identity);
    let goes_back = given.joined && given.sent > facts.newest.1 && epoch < facts.newest.0;
    // Without a commit nothing keeps a group that has become empty, and the next one begins to count anew.
    let is_recreated =
        !keeps && (goes_back || given.partitions.iter().any(|partition| other_owner(partition).is_some()));
    let subject = || Subject::of(Scope::group(&member.group)).granted_if(is_recreated, &RECREATED_GROUP);
    let mut found = Vec::new();
    if goes_back {
        let sentence = format!("{identity} joined in epoch {epoch}, long after epoch {}", facts.newest.0);
        found.push((None, sentence, subject().granted_if(given.is_outdated, &DEPOSED_LEADER)));
    }
    for partition in given.partitions {
        let subject = || subject().granted_if(given.is_of_lost, &LOST_GROUP_STATE);
        if let Some(other) = other_owner(partition) {
            let sentence = format!("assigned to both {other} and {identity} in epoch {epoch}");
            found.push((
                Some(*partition),
                sentence,
                subject().granted_if(given.sent < facts.begun, &RECREATED_GROUP),
            ));
        }
        if let Some(other) = facts.holders.get(partition).filter(|holder| holder.identity != *identity)
            && other.certain_until.is_some_and(|until| now < until)
            && given.sent > other.told_at
        {
            let sentence =
                format!("assigned to {identity} in epoch {epoch} before {} revoked it", other.identity);
            found.push((
                Some(*partition),
                sentence,
                subject().granted_if(given.is_outdated, &DEPOSED_LEADER),
            ));
        }
    }
    if is_recreated {
        *facts = ConsumerFacts { begun: given.sent, ..ConsumerFacts::default() };
    }
    facts.record(now, member, given);
    for (partition, sentence, subject) in found {
        let name =
            partition.map_or(String::new(), |partition| format!(", {}", ledger.partitions[partition].name));
        ledger.raise(
            Violation::new(Check::Grp, now, format!("group {}{name}", member.group), sentence),
            &subject,
        );
    }
}

/// A member lets go of everything that it has.
pub(crate) fn let_go(ledger: &mut Ledger, member: &Membership) {
    if let Some(facts) = ledger.consumers.get_mut(&member.group) {
        facts.holders.retain(|_, holder| holder.identity != *member.identity());
    }
}

/// A member has given up what it was told to.
pub(crate) fn gave_up(ledger: &mut Ledger, member: &Membership) {
    if let Some(facts) = ledger.consumers.get_mut(&member.group) {
        facts.holders.retain(|_, holder| holder.identity != *member.identity() || !holder.gives_up);
    }
}

/// A heartbeat of a member, or its wish to join, was lost, or is executed long after it was given up. It says that the member owns
/// less than it does. Nothing in the protocol tells it from one that begins anew.
pub(crate) fn doubt(ledger: &mut Ledger, group: &Str, identity: &Str) {
    let facts = ledger.consumers.get_mut(group);
    for holder in facts.into_iter().flat_map(|facts| facts.holders.values_mut()) {
        if holder.identity == *identity {
            holder.certain_until = None;
        }
    }
}

/// Whether each of these partitions is somebody's.
pub(crate) fn is_complete(ledger: &Ledger, group: &Str, partitions: &[PartitionId]) -> bool {
    let facts = ledger.consumers.get(group);
    let is_held = |facts: &ConsumerFacts, partition| {
        facts.holders.get(partition).is_some_and(|holder| !holder.gives_up)
    };
    facts.is_some_and(|facts| partitions.iter().all(|partition| is_held(facts, partition)))
}

/// A member's commit was taken. Whether it is the newest that is known.
pub(crate) fn committed(
    ledger: &mut Ledger,
    now: Time,
    member: &Membership,
    known: &Moment,
    partition: PartitionId,
) -> bool {
    let facts = ledger.consumers.get(&member.group);
    let Some((told, at)) = facts.and_then(|facts| facts.told.get(&partition)) else { return true };
    let is_other = told.identity() != member.identity();
    let has_lost = is_other && told.generation > member.generation;
    let is_replaced = !is_other && told.member_id != member.member_id && told.generation >= member.generation;
    if !has_lost && !is_replaced {
        return true;
    }
    if *at < known.at {
        let object = format!("group {}, {}", member.group, ledger.partitions[partition].name);
        let sentence = format!(
            "an offset commit from {} in epoch {} was accepted, although the partition belonged to {} in epoch {}",
            member.member_id, member.generation, told.member_id, told.generation
        );
        ledger.raise(
            Violation::new(Check::Grp, now, object, sentence),
            &stale_commit(ledger, &member.group, known.at),
        );
    }
    false
}
