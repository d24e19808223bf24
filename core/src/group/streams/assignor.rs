//! The assignor of tasks: who had a task keeps it, as long as everybody has about as much to do; what is left goes to the
//! process with the least load, and there to the member with the fewest tasks. Standbys are kept by processes that do not work
//! on the task.
//!
//! Source: KIP-1071. Kafka: `StickyTaskAssignor`.

use alloc::vec;
use alloc::vec::Vec;

use klamm_wire::Str;

use super::topology::Work;
use super::{Role, Task, Tasks};
use crate::sorted::{SortedMap, SortedSet};

/// A member to be given tasks.
#[derive(Clone, Debug)]
pub(super) struct Candidate<'a> {
    pub(super) process_id: &'a Str,
    /// Its target so far.
    pub(super) before: Option<&'a Tasks>,
}

/// How many tasks a member may have before the others have theirs. Whoever has as many as that leaves the count.
struct Quota {
    tasks: usize,
    members: usize,
}

impl Quota {
    fn each(&self) -> usize {
        if self.members == 0 { 0 } else { self.tasks.div_ceil(self.members) }
    }

    /// A member has this many now.
    fn fill(&mut self, count: usize) {
        if self.members > 0 && count == self.each() {
            self.members -= 1;
            self.tasks -= count.min(self.tasks);
        }
    }
}

/// Members by process, and what has been given to whom.
struct Spread {
    /// The process of each member, by index.
    process_of: Vec<usize>,
    /// The members of each process.
    members: Vec<Vec<usize>>,
    /// What a process has, in whatever role.
    has: Vec<SortedSet<Task>>,
    counts: Vec<usize>,
    given: Vec<Tasks>,
    active: Quota,
    total: Quota,
}

/// Gives every task to one of the members, and as many standbys of stateful ones as there are processes for: tasks per
/// candidate, in their order.
pub(super) fn assign(
    subtopologies: &SortedMap<Str, Work>,
    standbys: usize,
    candidates: &[Candidate<'_>],
) -> Vec<Tasks> {
    if candidates.is_empty() {
        return Vec::new();
    }
    let tasks = |only_stateful: bool| -> Vec<Task> {
        let chosen = subtopologies.iter().filter(|(_, work)| !only_stateful || work.is_stateful);
        chosen.flat_map(|(id, work)| (0..work.tasks).map(|partition| (id.clone(), partition))).collect()
    };
    let (active, stateful) = (tasks(false), tasks(true));
    let mut spread = Spread::new(candidates, active.len(), active.len() + standbys * stateful.len());
    spread.assign_active(active, candidates);
    if standbys > 0 {
        spread.assign_standbys(stateful, standbys, candidates);
    }
    spread.given
}

fn had(candidates: &[Candidate<'_>], role: Role, task: &Task) -> Vec<usize> {
    let has =
        |candidate: &Candidate<'_>| candidate.before.is_some_and(|before| before.of(role).contains(task));
    (0..candidates.len()).filter(|index| has(&candidates[*index])).collect()
}

impl Spread {
    fn new(candidates: &[Candidate<'_>], active: usize, total: usize) -> Self {
        let ids: SortedSet<&Str> = candidates.iter().map(|candidate| candidate.process_id).collect();
        let place: SortedMap<&Str, usize> = ids.into_iter().zip(0..).collect();
        let process_of: Vec<usize> = candidates.iter().map(|candidate| place[candidate.process_id]).collect();
        let mut members = vec![Vec::new(); place.len()];
        for (member, process) in process_of.iter().enumerate() {
            members[*process].push(member);
        }
        Self {
            process_of,
            has: vec![SortedSet::new(); members.len()],
            members,
            counts: vec![0; candidates.len()],
            given: vec![Tasks::default(); candidates.len()],
            active: Quota { tasks: active, members: candidates.len() },
            total: Quota { tasks: total, members: candidates.len() },
        }
    }

    fn give(&mut self, member: usize, role: Role, task: Task) {
        self.has[self.process_of[member]].insert(task.clone());
        self.given[member].of_mut(role).insert(task);
        self.counts[member] += 1;
        let count = self.counts[member];
        if role == Role::Active {
            self.active.fill(count);
        }
        self.total.fill(count);
    }

    /// Tasks per member of a process, as a fraction: so many of so many.
    fn load(&self, process: usize) -> (usize, usize) {
        let members = &self.members[process];
        (members.iter().map(|member| self.counts[*member]).sum(), members.len())
    }

    /// The members by load, that of their process first.
    fn is_lighter(&self, a: usize, b: usize) -> bool {
        let ((a_tasks, a_members), (b_tasks, b_members)) =
            (self.load(self.process_of[a]), self.load(self.process_of[b]));
        (a_tasks * b_members, self.counts[a], a) < (b_tasks * a_members, self.counts[b], b)
    }

    fn lightest(&self, members: impl Iterator<Item = usize>) -> Option<usize> {
        members.reduce(|best, other| if self.is_lighter(other, best) { other } else { best })
    }

    fn assign_active(&mut self, mut tasks: Vec<Task>, candidates: &[Candidate<'_>]) {
        // What was given out in ranges stays in them if it is walked by partition.
        tasks.sort_by(|a, b| (a.1, &a.0).cmp(&(b.1, &b.0)));
        for role in [Role::Active, Role::Standby] {
            tasks.retain(|task| {
                let before = had(candidates, role, task).into_iter();
                let Some(member) = self.lightest(before) else { return true };
                if self.counts[member] >= self.active.each() {
                    return true;
                }
                self.give(member, Role::Active, task.clone());
                false
            });
        }
        tasks.sort();
        for task in tasks {
            let member =
                self.lightest(0..candidates.len()).expect("tasks are assigned only in a group with members");
            self.give(member, Role::Active, task);
        }
    }

    fn assign_standbys(&mut self, mut tasks: Vec<Task>, standbys: usize, candidates: &[Candidate<'_>]) {
        tasks.sort_by(|a, b| (b.1, &b.0).cmp(&(a.1, &a.0)));
        let mut left: Vec<Task> = Vec::new();
        for task in tasks {
            for place in 0..standbys {
                let mut before = had(candidates, Role::Active, &task);
                before.extend(had(candidates, Role::Standby, &task));
                let fits = |member: &usize| {
                    !self.has[self.process_of[*member]].contains(&task)
                        && self.counts[*member] < self.total.each()
                };
                let Some(member) = before.into_iter().find(fits) else {
                    left.extend(core::iter::repeat_n(task.clone(), standbys - place));
                    break;
                };
                self.give(member, Role::Standby, task.clone());
            }
        }
        left.sort_by(|a, b| b.cmp(a));
        for task in left {
            let without = (0..candidates.len()).filter(|it| !self.has[self.process_of[*it]].contains(&task));
            // With fewer processes than copies, some are not kept.
            let Some(member) = self.lightest(without) else { continue };
            self.give(member, Role::Standby, task);
        }
    }
}
