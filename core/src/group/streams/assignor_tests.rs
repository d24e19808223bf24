//! Who gets which task.

use alloc::format;
use alloc::vec::Vec;

use klamm_wire::Str;

use super::assignor::{Candidate, assign};
use super::topology::Work;
use super::{Role, Task, Tasks};
use crate::rng::Rng;
use crate::sorted::{SortedMap, SortedSet};

/// Two subtopologies, the second one with state.
fn work(tasks: i32) -> SortedMap<Str, Work> {
    let work = |is_stateful| Work { tasks, is_stateful };
    SortedMap::from([("0".into(), work(false)), ("1".into(), work(true))])
}

fn run(work: &SortedMap<Str, Work>, standbys: usize, processes: &[Str], before: &[Tasks]) -> Vec<Tasks> {
    let candidates = processes
        .iter()
        .enumerate()
        .map(|(index, process_id)| Candidate { process_id, before: before.get(index) });
    assign(work, standbys, &candidates.collect::<Vec<_>>())
}

fn all(given: &[Tasks], role: Role) -> Vec<&Task> {
    given.iter().flat_map(|tasks| tasks.of(role)).collect()
}

/// Checks what holds for every assignment.
fn check(work: &SortedMap<Str, Work>, standbys: usize, processes: &[Str], given: &[Tasks]) {
    let active = all(given, Role::Active);
    let total: i32 = work.values().map(|work| work.tasks).sum();
    assert_eq!(active.len(), usize::try_from(total).unwrap(), "every task is active once");
    assert_eq!(active.iter().collect::<SortedSet<_>>().len(), active.len());
    let count = processes.iter().collect::<SortedSet<_>>().len();
    let mut copies: SortedMap<&Task, usize> = SortedMap::new();
    for task in all(given, Role::Standby) {
        *copies.entry(task).or_default() += 1;
    }
    for (id, work) in work.iter().filter(|(_, work)| work.is_stateful) {
        for partition in 0..work.tasks {
            let copies = copies.get(&(id.clone(), partition)).copied().unwrap_or(0);
            assert_eq!(copies, standbys.min(count - 1), "copies of {id}_{partition}");
        }
    }
    for process in processes {
        let mine = given.iter().zip(processes).filter(|(_, other)| *other == process);
        let tasks: Vec<&Task> = mine.flat_map(|(tasks, _)| tasks.0.iter().flatten()).collect();
        assert_eq!(tasks.iter().collect::<SortedSet<_>>().len(), tasks.len(), "{process} has a task once");
    }
}

/// Goal: whoever comes and goes, every task is active once, copies are elsewhere, and loads are even; who stays keeps what it
/// may. Method: random groups that change.
#[test]
fn tasks_are_spread_evenly_and_stay() {
    let mut rng = Rng::new(7);
    for _ in 0..200 {
        let work = work(i32::try_from(rng.below(9) + 1).unwrap());
        let standbys = usize::try_from(rng.below(3)).unwrap();
        let mut processes: Vec<Str> =
            (0..=rng.below(5)).map(|_| format!("p{}", rng.below(4)).into()).collect();
        let mut given = Vec::new();
        for _ in 0..4 {
            given = run(&work, standbys, &processes, &given);
            check(&work, standbys, &processes, &given);
            // Copies may move, work does not.
            let again = run(&work, standbys, &processes, &given);
            let active =
                |given: &[Tasks]| given.iter().map(|it| it.of(Role::Active).clone()).collect::<Vec<_>>();
            assert_eq!(active(&again), active(&given), "nothing moves without a reason");
            if rng.below(2) == 0 && processes.len() > 1 {
                let gone = usize::try_from(rng.below(processes.len() as u64)).unwrap();
                processes.remove(gone);
                given.remove(gone);
            } else {
                processes.push(format!("p{}", rng.below(4)).into());
            }
        }
    }
}

/// Goal: a member that comes takes its share, and the others keep the rest of what they had.
#[test]
fn only_the_share_of_who_comes_is_moved() {
    let (work, processes) = (work(4), ["a", "b"].map(Str::from));
    let alone = run(&work, 0, &processes[..1], &[]);
    let two = run(&work, 0, &processes, &alone);
    assert_eq!(two.iter().map(|tasks| tasks.of(Role::Active).len()).collect::<Vec<_>>(), [4, 4]);
    assert!(two[0].is_subset(&alone[0]));
}

/// Goal: who has a copy of the state goes on with the task when its member is gone.
#[test]
fn a_standby_takes_over() {
    let work = SortedMap::from([(Str::from("0"), Work { tasks: 3, is_stateful: true })]);
    let processes = ["a", "b", "c"].map(Str::from);
    let given = run(&work, 1, &processes, &[]);
    let left = run(&work, 1, &processes[1..], &given[1..]);
    let lost = given[0].of(Role::Active).first().expect("one each");
    let copy =
        given.iter().position(|tasks| tasks.of(Role::Standby).contains(lost)).expect("there is a copy");
    assert!(left[copy - 1].of(Role::Active).contains(lost));
}

fn tasks(role: Role, partitions: &[i32]) -> Tasks {
    let mut tasks = Tasks::default();
    tasks.of_mut(role).extend(partitions.iter().map(|partition| (Str::from("0"), *partition)));
    tasks
}

/// Goal: nobody keeps more than its share. Whoever has its share leaves the count, and what is left is shared by the others.
#[test]
fn a_member_keeps_its_share_and_no_more() {
    let work = SortedMap::from([(Str::from("0"), Work { tasks: 7, is_stateful: false })]);
    let before = [&[0, 1, 2][..], &[3, 4, 5], &[6]].map(|partitions| tasks(Role::Active, partitions));
    let given = run(&work, 0, &["a", "b", "c"].map(Str::from), &before);
    let expected = [&[0, 1, 2][..], &[3, 4], &[5, 6]].map(|partitions| tasks(Role::Active, partitions));
    assert_eq!(given, expected);
}

/// Goal: the same for copies: work and copies together are what a member has to do.
#[test]
fn copies_are_part_of_a_share() {
    let work = SortedMap::from([(Str::from("0"), Work { tasks: 3, is_stateful: true })]);
    let both = |active: &[i32], standby: &[i32]| {
        let mut both = tasks(Role::Active, active);
        *both.of_mut(Role::Standby) = tasks(Role::Standby, standby).of(Role::Standby).clone();
        both
    };
    let before = [both(&[0, 1], &[2]), both(&[2], &[0, 1])];
    let given = run(&work, 1, &["a", "b", "c"].map(Str::from), &before);
    assert_eq!(given, [both(&[0], &[2]), both(&[2], &[1]), both(&[1], &[0])]);
}

/// Goal: a process with many members has no more to do for that than it can: the next task goes where members have least.
#[test]
fn processes_are_loaded_by_their_members() {
    let work = SortedMap::from([(Str::from("0"), Work { tasks: 2, is_stateful: false })]);
    let given = run(&work, 0, &["a", "a", "b"].map(Str::from), &[]);
    assert_eq!(given, [&[0][..], &[], &[1]].map(|partitions| tasks(Role::Active, partitions)));
}
