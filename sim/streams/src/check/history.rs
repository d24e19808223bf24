//! The order in which each task has processed its input, counting only committed transactions.
//!
//! A transaction *claims* the records that it has processed when the group coordinator accepts its offsets. It may still be
//! aborted, and its owner may never learn the outcome. But then the next owner of the task processes those records again. Once
//! all input is committed, the committed claims are therefore those that no later claim repeats.

use std::collections::{BTreeMap, BTreeSet};

use klamm_service::Str;
use klamm_sim_host::Time;
use klamm_streams_runtime::TaskId;
use klamm_wire::messages::{TxnOffsetCommitRequest, TxnOffsetCommitResponse};

/// An input record of a task: its topic and its offset.
pub(crate) type Position = (Str, i64);

/// The records that the tasks of one thread have processed and not claimed yet.
pub(crate) type Unclaimed = BTreeMap<TaskId, Vec<Position>>;

#[derive(Debug, Default)]
pub(crate) struct History {
    /// With the time at which the offsets were sent.
    claims: BTreeMap<TaskId, Vec<(Time, Vec<Position>)>>,
}

impl History {
    /// Takes the records below the offsets of a request, if it has succeeded.
    pub(crate) fn claim(
        &mut self,
        unclaimed: &mut Unclaimed,
        sent: Time,
        request: &TxnOffsetCommitRequest,
        response: &TxnOffsetCommitResponse,
    ) {
        let mut results = response.topics.iter().flat_map(|topic| &topic.partitions);
        if !results.all(|partition| partition.error_code.is_none()) {
            return;
        }
        for (task, positions) in unclaimed {
            let is_below = |(name, offset): &mut Position| {
                let topics = request.topics.iter().filter(|topic| topic.name == *name);
                let mut partitions = topics.flat_map(|topic| &topic.partitions);
                partitions.any(|it| it.partition_index == task.partition && it.committed_offset > *offset)
            };
            let claimed: Vec<Position> = positions.extract_if(.., is_below).collect();
            if !claimed.is_empty() {
                self.add(*task, sent, claimed);
            }
        }
    }

    /// The input of each committed transaction of a task, in order.
    pub(crate) fn transactions(&self, task: TaskId) -> Vec<&[Position]> {
        let (mut later, mut committed) = (BTreeSet::new(), Vec::new());
        for (_, positions) in self.claims.get(&task).into_iter().flatten().rev() {
            if !positions.iter().any(|position| later.contains(position)) {
                committed.push(positions.as_slice());
            }
            later.extend(positions);
        }
        committed.reverse();
        committed
    }

    /// A paused process sees a response late, so the order of the requests counts.
    fn add(&mut self, task: TaskId, sent: Time, positions: Vec<Position>) {
        let claims = self.claims.entry(task).or_default();
        claims.insert(claims.partition_point(|(time, _)| *time <= sent), (sent, positions));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_claim_that_a_later_one_repeats_was_aborted_even_if_it_is_seen_last() {
        let (task, mut history) = (TaskId { subtopology: 0, partition: 0 }, History::default());
        let claim = |positions: &[(&str, i64)]| -> Vec<Position> {
            positions.iter().map(|(topic, offset)| ((*topic).into(), *offset)).collect()
        };
        let (first, aborted) = (claim(&[("a", 0)]), claim(&[("a", 1), ("b", 0)]));
        let (second, third) = (claim(&[("b", 0)]), claim(&[("b", 1), ("a", 1)]));
        for (ms, positions) in [(1, &first), (3, &second), (4, &third), (2, &aborted)] {
            history.add(task, Time::default().after_ms(ms), positions.clone());
        }
        assert_eq!(history.transactions(task), [&first[..], &second, &third]);
    }
}
