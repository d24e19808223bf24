//! How a member is moved towards its target: it gives up first, then it takes what is free. The states are those of
//! `group/consumer/reconcile.rs`, with tasks for partitions.
//!
//! Source: KIP-1071. Kafka: `streams.CurrentAssignmentBuilder`.

use super::{Current, Member, Role, State, StreamsGroup, Task, Tasks};
use crate::sorted::{SortedMap, SortedSet};
use klamm_wire::Str;

/// Where a member is to get to, and what stands in its way.
pub(super) struct Goal<'a> {
    /// The assignment epoch.
    pub(super) epoch: i32,
    pub(super) target: &'a Tasks,
    /// What the member says it has; `None` if it does not say.
    pub(super) owned: Option<&'a Tasks>,
    /// What is active with others.
    active: SortedSet<&'a Task>,
    /// Nobody waits until a member has given up what it has to.
    takes_at_once: bool,
    /// What other members of the same process have, in whatever role: they share a disk.
    beside: SortedSet<&'a Task>,
}

impl<'a> Goal<'a> {
    pub(super) fn new(
        group: &'a StreamsGroup,
        id: &Str,
        target: &'a Tasks,
        owned: Option<&'a Tasks>,
        takes_at_once: bool,
    ) -> Self {
        let process = &group.members[id].facts.process_id;
        let mut goal = Self {
            epoch: group.assignment_epoch,
            target,
            owned,
            active: SortedSet::new(),
            takes_at_once,
            beside: SortedSet::new(),
        };
        for (_, Member { facts, current }) in group.members.iter().filter(|(other, _)| *other != id) {
            goal.active.extend(current.active());
            if facts.process_id == *process {
                let held = [&current.assigned, &current.revoking].into_iter();
                goal.beside.extend(held.flat_map(|held| held.0.iter().flatten()));
            }
        }
        goal
    }

    /// The member after this heartbeat. Its epoch never goes back, and nothing is active with two members.
    pub(super) fn reconcile(&self, current: &Current) -> Current {
        let next = match current.state {
            State::Stable if current.epoch == self.epoch => current.clone(),
            State::Unrevoked if self.may_own(&current.revoking) => current.clone(),
            _ => self.advance(current),
        };
        assert!(
            next.epoch == current.epoch || next.epoch == self.epoch,
            "a member is either at its old epoch or at the epoch of the group"
        );
        if next.state != State::Unrevoked {
            assert!(next.revoking.is_empty(), "a member that is not revoking must not have tasks to revoke");
        }
        next
    }

    /// Whether the member may still have any of these: who does not say may.
    fn may_own(&self, tasks: &Tasks) -> bool {
        !self.takes_at_once && self.owned.is_none_or(|owned| owned.meets(tasks))
    }

    fn is_free(&self, role: Role, task: &Task) -> bool {
        !self.beside.contains(task) && (role != Role::Active || !self.active.contains(task))
    }

    fn advance(&self, current: &Current) -> Current {
        let (mut assigned, mut revoking) = (Tasks::default(), Tasks::default());
        for role in Role::ALL {
            let (before, target) = (current.assigned.of(role), self.target.of(role));
            *assigned.of_mut(role) = before.intersection(target).cloned().collect();
            *revoking.of_mut(role) = before.difference(target).cloned().collect();
        }
        if !revoking.is_empty() && self.may_own(&revoking) {
            return self.moved(current, current.epoch, State::Unrevoked, assigned, revoking);
        }
        let mut unreleased = false;
        for role in Role::ALL {
            for task in self.target.of(role).difference(current.assigned.of(role)) {
                if self.is_free(role, task) {
                    assigned.of_mut(role).insert(task.clone());
                } else {
                    unreleased = true;
                }
            }
        }
        let state = if unreleased { State::Unreleased } else { State::Stable };
        self.moved(current, self.epoch, state, assigned, Tasks::default())
    }

    /// The member in another place. It remembers the epoch it was in before, and since when it has what is active.
    fn moved(&self, before: &Current, epoch: i32, state: State, assigned: Tasks, revoking: Tasks) -> Current {
        let previous_epoch = if epoch == before.epoch { before.previous_epoch } else { before.epoch };
        let mut next = Current { epoch, previous_epoch, state, assigned, revoking, since: SortedMap::new() };
        let since = |task: &Task| (task.clone(), before.since.get(task).copied().unwrap_or(self.epoch));
        next.since = next.active().map(since).collect();
        next
    }
}
