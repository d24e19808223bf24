//! The assignor of share groups: a pure function.
//!
//! Every partition has somebody, and everybody has something: first each partition goes to one member, as evenly as the
//! consumer protocol does it and moving as few as it can; then whoever has nothing is put where fewest are.
//!
//! Source: KIP-932. Kafka: `SimpleAssignor`, which counts on the same and differs in who moves.

use alloc::vec::Vec;

use klamm_wire::Uuid;

use crate::group::consumer::{Assignment, Candidate, uniform};
use crate::sorted::SortedMap;

/// The name that descriptions have.
pub(super) const NAME: &str = "simple";

/// An assignment per candidate, in their order. `topics` says how many partitions there are.
pub(super) fn assign(topics: &SortedMap<Uuid, i32>, candidates: &[Candidate<'_>]) -> Vec<Assignment> {
    let mut given = uniform(topics, candidates);
    let mut members: SortedMap<(Uuid, i32), usize> = SortedMap::new();
    for (topic, partitions) in given.iter().flatten() {
        partitions.iter().for_each(|partition| *members.entry((*topic, *partition)).or_default() += 1);
    }
    for (candidate, given) in candidates.iter().zip(&mut given) {
        if !given.is_empty() {
            continue;
        }
        let had = |(topic, partition): &(Uuid, i32)| {
            let before = candidate.before.and_then(|before| before.get(topic));
            before.is_some_and(|partitions| partitions.contains(partition))
        };
        let may_have = members.iter_mut().filter(|((topic, _), _)| candidate.topics.contains(topic));
        let Some((place, count)) = may_have.min_by_key(|(place, count)| (**count, !had(place))) else {
            continue;
        };
        *count += 1;
        given.entry(place.0).or_default().insert(place.1);
    }
    given
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::sorted::SortedSet;
    use klamm_wire::Str;

    const TOPIC: Uuid = Uuid([7; 16]);

    fn spread(
        partitions: i32,
        members: &[Str],
        before: &SortedMap<Str, Assignment>,
    ) -> SortedMap<Str, Assignment> {
        let candidates: Vec<Candidate<'_>> = members
            .iter()
            .map(|id| Candidate {
                id,
                instance_id: None,
                topics: SortedSet::from([TOPIC]),
                before: before.get(id),
            })
            .collect();
        let given = assign(&SortedMap::from([(TOPIC, partitions)]), &candidates);
        members.iter().cloned().zip(given).collect()
    }

    /// Goal: whatever the numbers, nobody idles, no partition is alone, and loads differ by one at most; and nothing
    /// moves when nothing has changed.
    #[test]
    fn every_partition_has_somebody_and_everybody_something() {
        for (partitions, count) in (1..7).flat_map(|p| (1..9).map(move |m| (p, m))) {
            let members: Vec<Str> = (0..count).map(|index| alloc::format!("m{index}").into()).collect();
            let given = spread(partitions, &members, &SortedMap::new());
            let loads: Vec<usize> =
                given.values().map(|it| it.values().map(SortedSet::len).sum::<usize>()).collect();
            assert!(loads.iter().all(|load| *load > 0));
            let sharing = (0..partitions).map(|partition| {
                given.values().filter(|it| it.values().any(|it| it.contains(&partition))).count()
            });
            let sharing: Vec<usize> = sharing.collect();
            assert!(sharing.iter().all(|members| *members > 0));
            for counts in [loads, sharing] {
                assert!(counts.iter().max().unwrap() - counts.iter().min().unwrap() <= 1, "{counts:?}");
            }
            assert_eq!(spread(partitions, &members, &given), given);
        }
    }
}
