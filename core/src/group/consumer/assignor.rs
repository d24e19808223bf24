//! The server's assignors: who should consume what. Pure functions.
//!
//! `uniform` spreads partitions evenly and moves as few as it can; `range` gives each member a range of every topic, so
//! that topics with equal numbers of partitions are joined by the same members. Neither looks at racks, as in
//! Kafka 4.3.
//!
//! Source: KIP-848. Kafka: `UniformAssignor`, `RangeAssignor`.

use alloc::vec;
use alloc::vec::Vec;

use klamm_wire::{Str, Uuid};

use super::Assignment;
use crate::sorted::{SortedMap, SortedSet};

/// A member to be given partitions.
#[derive(Clone, Debug)]
pub(crate) struct Candidate<'a> {
    pub(crate) id: &'a Str,
    pub(crate) instance_id: Option<&'a Str>,
    /// Topics that it subscribes to and that exist.
    pub(crate) topics: SortedSet<Uuid>,
    /// Its target so far.
    pub(crate) before: Option<&'a Assignment>,
}

/// Gives every partition of `topics` to one of those who subscribe to it: an assignment per candidate, in their
/// order. `topics` says how many partitions there are; a topic that nobody subscribes to is given to nobody.
pub(super) fn assign(
    name: &str,
    topics: &SortedMap<Uuid, i32>,
    candidates: &[Candidate<'_>],
) -> Vec<Assignment> {
    match name {
        "range" => range(topics, candidates),
        _ => uniform(topics, candidates),
    }
}

/// Who subscribes to a topic, by index.
fn subscribers(topic: Uuid, candidates: &[Candidate<'_>]) -> Vec<usize> {
    (0..candidates.len()).filter(|index| candidates[*index].topics.contains(&topic)).collect()
}

fn range(topics: &SortedMap<Uuid, i32>, candidates: &[Candidate<'_>]) -> Vec<Assignment> {
    let mut given = vec![Assignment::new(); candidates.len()];
    for (topic, partitions) in topics {
        let mut members = subscribers(*topic, candidates);
        // Static members first, by instance: they keep their ranges when they are started again.
        members.sort_by_key(|index| {
            let Candidate { id, instance_id, .. } = &candidates[*index];
            (instance_id.is_none(), *instance_id, *id)
        });
        let Ok(count) = i32::try_from(members.len()) else { continue };
        let mut next = 0;
        for (place, member) in (0..count).zip(members) {
            let length = partitions / count + i32::from(place < partitions % count);
            if length > 0 {
                given[member].insert(*topic, (next..next + length).collect());
            }
            next += length;
        }
    }
    given
}

/// What is spread by [`uniform`].
struct Spread {
    /// How many partitions each candidate has.
    loads: Vec<usize>,
    /// Who has each partition of a topic.
    owners: SortedMap<Uuid, Vec<Option<usize>>>,
}

impl Spread {
    /// Everybody keeps what it had, as far as it still may.
    fn kept(topics: &SortedMap<Uuid, i32>, candidates: &[Candidate<'_>]) -> Self {
        let nobody = |partitions: &i32| vec![None; usize::try_from(*partitions).unwrap_or(0)];
        let owners = topics.iter().map(|(topic, partitions)| (*topic, nobody(partitions)));
        let mut spread = Self { loads: vec![0; candidates.len()], owners: owners.collect() };
        for (member, candidate) in candidates.iter().enumerate() {
            for (topic, partitions) in candidate.before.into_iter().flatten() {
                let Some(owners) = spread.owners.get_mut(topic) else { continue };
                if !candidate.topics.contains(topic) {
                    continue;
                }
                for partition in partitions {
                    let place = usize::try_from(*partition).ok().and_then(|index| owners.get_mut(index));
                    if let Some(owner) = place.filter(|owner| owner.is_none()) {
                        *owner = Some(member);
                        spread.loads[member] += 1;
                    }
                }
            }
        }
        spread
    }

    fn least_loaded(&self, members: &[usize]) -> Option<usize> {
        members.iter().copied().min_by_key(|member| self.loads[*member])
    }

    /// Gives what nobody has to those who have least.
    fn hand_out(&mut self, topic: Uuid, members: &[usize]) {
        let mut owners = self.owners.remove(&topic).expect("every subscribed topic was added before");
        for owner in owners.iter_mut().filter(|owner| owner.is_none()) {
            let Some(member) = self.least_loaded(members) else { break };
            *owner = Some(member);
            self.loads[member] += 1;
        }
        self.owners.insert(topic, owners);
    }

    /// Moves partitions of one topic while that makes loads more even; whether any was moved.
    fn balance(&mut self, topic: Uuid, members: &[usize]) -> bool {
        let mut owners = self.owners.remove(&topic).expect("every subscribed topic was added before");
        let mut any = false;
        loop {
            let loaded = owners.iter().enumerate().filter_map(|(index, owner)| Some((index, (*owner)?)));
            let most = loaded.max_by_key(|(_, owner)| self.loads[*owner]);
            let Some(((index, from), to)) = most.zip(self.least_loaded(members)) else { break };
            // Each move makes the sum of the squares of all loads smaller, so this ends.
            if self.loads[from] < self.loads[to] + 2 {
                break;
            }
            owners[index] = Some(to);
            self.loads[from] -= 1;
            self.loads[to] += 1;
            any = true;
        }
        self.owners.insert(topic, owners);
        any
    }
}

/// Even in this sense: no partition could be moved to another subscriber of its topic and make two loads more equal.
/// Where all subscribe to the same topics, that means that any two have equally many, give or take one.
pub(crate) fn uniform(topics: &SortedMap<Uuid, i32>, candidates: &[Candidate<'_>]) -> Vec<Assignment> {
    let mut spread = Spread::kept(topics, candidates);
    let mut by_choice: Vec<(Uuid, Vec<usize>)> =
        topics.keys().map(|topic| (*topic, subscribers(*topic, candidates))).collect();
    // Who has little choice is served first.
    by_choice.sort_by_key(|(topic, members)| (members.len(), *topic));
    for (topic, members) in &by_choice {
        spread.hand_out(*topic, members);
    }
    loop {
        let mut any = false;
        for (topic, members) in &by_choice {
            any |= spread.balance(*topic, members);
        }
        if !any {
            break;
        }
    }
    let mut given = vec![Assignment::new(); candidates.len()];
    for (topic, owners) in spread.owners {
        for (partition, owner) in (0..).zip(owners) {
            if let Some(owner) = owner {
                given[owner].entry(topic).or_default().insert(partition);
            }
        }
    }
    given
}
