//! Exactly-once: every topic has what the tasks write when they process the committed input in the committed order.
//!
//! Each task is replayed on the records that the run has really written to its input topics, and its caches are flushed where
//! the run has committed. The replay has no restarts, so anything that a restart loses or repeats is a difference.

use std::collections::{BTreeMap, BTreeSet};

use klamm_service::Str;
use klamm_streams_core::{Plan, Subtopology, TaskConfig};
use klamm_streams_runtime::TaskId;

use super::Problem;
use super::executor::{Executor, Written, tasks_of};
use super::expect::{first_difference, times};
use super::history::{History, Position};
use super::logs::{Entry, Logs};

/// Replays all tasks, and returns their output.
pub(super) fn replay(
    plan: &Plan,
    config: &TaskConfig,
    logs: &Logs,
    history: &History,
) -> Result<Vec<Written>, Problem> {
    let failed = |sentence| Problem::new("replay", sentence);
    let mut executor = Executor::new(plan, config, logs).map_err(failed)?;
    for subtopology in &plan.subtopologies {
        for task in tasks_of(subtopology, &logs.partition_counts()) {
            let transactions = history.transactions(task);
            check_input(subtopology, task, logs, &transactions.concat())?;
            for transaction in transactions {
                for (topic, offset) in transaction {
                    let entry = &logs.partition(topic, task.partition)[offset];
                    executor.process(task, topic, *offset, entry).map_err(failed)?;
                }
                executor.flush(task).map_err(failed)?;
            }
        }
    }
    Ok(executor.into_written())
}

/// The task has processed exactly the committed records of each of its partitions, in their order.
fn check_input(
    subtopology: &Subtopology,
    task: TaskId,
    logs: &Logs,
    processed: &[Position],
) -> Result<(), Problem> {
    for input in &subtopology.inputs {
        let mut offsets =
            processed.iter().filter(|(topic, _)| *topic == input.topic).map(|(_, offset)| offset);
        let problem = |sentence| Problem::new(format!("{}-{}", input.topic, task.partition), sentence);
        for offset in logs.partition(&input.topic, task.partition).keys() {
            if offsets.next() != Some(offset) {
                return Err(problem(format!(
                    "task {task} did not process offset {offset} once and in order"
                )));
            }
        }
        if let Some(offset) = offsets.next() {
            return Err(problem(format!(
                "task {task} processed offset {offset}, which is not a committed record"
            )));
        }
    }
    Ok(())
}

/// The topic has these records and no others, and those of each task are in its order.
pub(super) fn check_topic(topic: &Str, written: &[&Written], logs: &Logs) -> Result<(), Problem> {
    let expected = written.iter().map(|written| &written.entry);
    if let Some((entry, expected, actual)) = first_difference(expected, logs.entries(topic), usize::eq) {
        let (actual, expected) = (times(actual), times(expected));
        let sentence = format!(
            "the run wrote {entry} {actual}; a replay of its input without faults wrote it {expected}"
        );
        return Err(Problem::new(format!("topic {topic}"), sentence));
    }
    let mut rests = BTreeMap::new();
    for Written { task, partition, entry, .. } in written {
        let Some(partition) = *partition else { continue };
        let rest =
            rests.entry((task, partition)).or_insert_with(|| logs.partition(topic, partition).values());
        if !rest.any(|logged| logged == entry) {
            let sentence = format!("task {task} wrote {entry} out of order, or to another partition");
            return Err(Problem::new(format!("{topic}-{partition}"), sentence));
        }
    }
    Ok(())
}

/// The same for a changelog that the brokers compact: each partition has the same last record for each key.
pub(super) fn check_compacted(topic: &Str, written: &[&Written], logs: &Logs) -> Result<(), Problem> {
    for (partition, log) in logs.topic(topic) {
        let own = written.iter().filter(|written| written.partition == Some(partition));
        let (expected, actual) =
            (last_entries(own.map(|written| &written.entry)), last_entries(log.values()));
        if let Some(entry) = expected.symmetric_difference(&actual).next() {
            let only =
                if actual.contains(entry) { "the run" } else { "a replay of its input without faults" };
            let sentence = format!("{entry} is the last record of its key only in {only}");
            return Err(Problem::new(format!("{topic}-{partition}"), sentence));
        }
    }
    Ok(())
}

fn last_entries<'a>(entries: impl Iterator<Item = &'a Entry>) -> BTreeSet<&'a Entry> {
    let last: BTreeMap<_, _> = entries.map(|entry| (&entry.key, entry)).collect();
    last.into_values().filter(|entry| entry.value.is_some()).collect()
}
