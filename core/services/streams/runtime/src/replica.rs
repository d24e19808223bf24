//! The stores of a task, and how much of their changelogs they contain.

use std::fmt::Write as _;
use std::sync::Arc;

use klamm_client::consumer::CommittedOffset;
use klamm_client::partitioner::murmur2;
use klamm_common::types::{Offset, TopicPartition};
use klamm_service::{Cx, Str};
use klamm_streams_core::commit_metadata::{self, Marks};
use klamm_streams_core::{Subtopology, Task};

use crate::flaw::Flaw;
use crate::interrupt::{Interrupt, Result};
use crate::local::{Checkpoint, TaskId};
use crate::shared::Shared;

/// A mark in the metadata of a committed offset has the end of a changelog. Its name is this letter, the start of the topic's
/// id, and a hash of the store's format.
const MARK: char = '@';
const MARK_TOPIC_LEN: usize = 9;
/// Brokers accept 4,096 bytes of metadata by default.
const MARKS_MAX: usize = 64;

/// A partition from which stores are restored.
#[derive(Clone, Debug)]
pub(crate) struct Log {
    pub(crate) partition: TopicPartition,
    /// The store; in the global task, the input.
    pub(crate) index: usize,
    /// The state has the records below this offset.
    pub(crate) offset: Option<Offset>,
    /// Restoration is complete at this offset.
    pub(crate) end: Option<Offset>,
    /// The end as of the task's last commit.
    pub(crate) committed_end: Offset,
    mark: String,
}

#[derive(Clone, Debug)]
pub(crate) struct Replica {
    pub(crate) id: TaskId,
    pub(crate) task: Task,
    pub(crate) logs: Vec<Log>,
    /// Whether the local store is behind.
    pub(crate) is_unsaved: bool,
    pub(crate) layout: String,
}

impl Replica {
    /// Opens a task whose local state matches the checkpoint, or is empty if that is the default.
    pub(crate) fn open<C>(
        cx: &mut Cx<'_, C>,
        shared: &Shared,
        id: TaskId,
        plan: &Arc<Subtopology>,
        checkpoint: &Checkpoint,
    ) -> Result<Self> {
        let (partition, prefix) =
            (if id.is_global() { 0 } else { id.partition }, shared.config.state_prefix(id));
        let task = Task::open(plan, partition, shared.config.task.clone(), cx.store, &prefix)?;
        let mut logs = logs(shared, id, plan);
        for log in &mut logs {
            let TopicPartition { topic, partition } = &log.partition;
            let mut offsets = checkpoint.offsets.iter();
            log.offset = offsets.find(|it| it.0 == *topic && it.1 == *partition).map(|it| it.2);
        }
        Ok(Self { id, task, logs, is_unsaved: false, layout: layout(shared, id, plan) })
    }

    pub(crate) fn has_stores(&self) -> bool {
        !self.task.subtopology().stores.is_empty()
    }

    /// Whether the changes fill the task's memory, so that they must be saved before more are made.
    pub(crate) fn is_full(&self) -> bool {
        self.task.state().needs_persist()
    }

    /// Writes the state and its checkpoint, without committing the store. Kafka must have committed that state.
    pub(crate) fn save<C>(&mut self, cx: &mut Cx<'_, C>, shared: &Shared) -> Result {
        self.is_unsaved = false;
        if !self.has_stores() {
            return Ok(());
        }
        self.task.state_mut().persist(cx.store)?;
        let excess = i64::from(shared.config.has_flaw(Flaw::CheckpointAhead)) * 2;
        let offset =
            |log: &Log| Some((log.partition.topic.clone(), log.partition.partition, log.offset? + excess));
        let checkpoint = Checkpoint {
            layout: self.layout.clone(),
            offsets: self.logs.iter().filter_map(offset).collect(),
            saved_ms: cx.now.wall_ms,
        };
        Ok(shared.local.set_checkpoint(cx.store, self.id, &checkpoint)?)
    }

    /// The metadata to commit for an input. With it, the next owner notices a changelog leader that is behind.
    pub(crate) fn commit_metadata(&self, input: usize) -> Str {
        let metadata = self.task.commit_metadata(input);
        let Some((time, mut marks)) = commit_metadata::decode(&metadata) else { return metadata.into() };
        marks
            .extend(self.logs.iter().take(MARKS_MAX).filter_map(|log| Some((log.mark.clone(), log.offset?))));
        commit_metadata::encode(time, &marks).into()
    }

    /// Takes what [`Replica::commit_metadata`] has written.
    pub(crate) fn restore_metadata(
        &mut self,
        shared: &Shared,
        input: usize,
        committed: &CommittedOffset,
    ) -> Result {
        let Some((time, marks)) = commit_metadata::decode(&committed.metadata) else { return Ok(()) };
        let (own, operators): (Marks, Marks) =
            marks.into_iter().partition(|(name, _)| name.starts_with(MARK));
        if !shared.config.has_flaw(Flaw::StreamTimeForgotten) {
            self.task.restore_metadata(input, &commit_metadata::encode(time, &operators));
        }
        for log in &mut self.logs {
            let Some((name, end)) =
                own.iter().find(|(name, _)| name.starts_with(&log.mark[..MARK_TOPIC_LEN]))
            else {
                continue;
            };
            if *name != log.mark && !shared.config.allow_orphaned_state {
                return Err(Interrupt::Fatal(format!(
                    "this topology would misread existing state: the store {} has another kind or window size than the one that \
                     wrote {}. Undo the change, or reset the application with kafka-streams-application-reset",
                    self.task.subtopology().stores[log.index].spec.name,
                    log.partition.topic
                )));
            }
            log.committed_end = log.committed_end.max(*end);
        }
        Ok(())
    }
}

/// Differs if local state cannot be used: the stores have changed, or their topics were deleted and created again.
pub(crate) fn layout(shared: &Shared, id: TaskId, plan: &Subtopology) -> String {
    let mut layout = String::from("1");
    for store in &plan.stores {
        let has_topic = id.is_global() || store.changelog.is_some();
        let topic_id = if has_topic { shared.topics.id(&store.topic).to_base64() } else { String::new() };
        write!(layout, ";{}:{}:{}:{topic_id}", store.spec.name, store.fingerprint, store.spec.time_index)
            .expect("writing to a string cannot fail");
    }
    layout
}

fn logs(shared: &Shared, id: TaskId, plan: &Subtopology) -> Vec<Log> {
    let log = |index, topic: &Str, partition, mark| Log {
        partition: TopicPartition { topic: topic.clone(), partition },
        index,
        offset: None,
        end: None,
        committed_end: 0,
        mark,
    };
    if id.is_global() {
        let topics = plan.inputs.iter().map(|input| &input.topic).enumerate();
        let partitions =
            topics.flat_map(|it| (0..shared.topics.count(it.1)).map(move |partition| (it, partition)));
        return partitions
            .map(|((index, topic), partition)| log(index, topic, partition, String::new()))
            .collect();
    }
    let logged = plan.stores.iter().enumerate().filter(|(_, store)| store.changelog.is_some());
    let logs = logged.map(|(index, store)| {
        let topic_id = &shared.topics.id(&store.topic).to_base64()[..MARK_TOPIC_LEN - 1];
        let format = murmur2(store.fingerprint.as_bytes()) >> 8;
        log(index, &store.topic, id.partition, format!("{MARK}{topic_id}{format:x}"))
    });
    logs.collect()
}
