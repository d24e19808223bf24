//! What follows from an input and has to be done before `handle` returns.

use alloc::collections::VecDeque;
use alloc::vec::Vec;

use klamm_wire::messages::UpdateFeaturesRequest;
use klamm_wire::messages::create_topics_request::CreatableTopic;
use klamm_wire::{ErrorCode, Uuid};

use crate::connection::Ticket;
use crate::disk::DirIndex;
use crate::share::session::Member;
use crate::sorted::SortedSet;
use crate::types::TopicIdPartition;

/// Something one component wants of another, done after the call that wanted it has ended.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Task {
    /// A coordinator needs its topic.
    EnsureTopic(&'static str),
    /// The controller has done its part of a change of features; the quorum has to raise kraft.version.
    RaiseKraftVersion(Ticket, i16, UpdateFeaturesRequest),
    /// A member of a share group has lost its connection.
    ReleaseShares(Member),
    /// A share group goes on somewhere else, in this epoch, or does not.
    AlterShareOffsets(Ticket, Result<i32, ErrorCode>),
    /// A streams group needs topics of its own.
    CreateTopics(Vec<CreatableTopic>),
    /// The controller is to hear from this broker at once, with all metadata that has come.
    HurryLifecycle,
    /// A log directory has failed, and the node goes on with the others.
    LoseDirectory(DirIndex),
    /// A topic was created, and its partitions are known by now.
    TellOfTopic(Uuid),
    /// Somebody has changed the stores of this listener, or named them again.
    ExchangeStores(klamm_wire::Str),
    /// It is the turn of logs that wait to be opened.
    OpenQueued,
}

/// Who collects questions for other nodes, to send as few requests as possible.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) enum Sender {
    /// Markers that end transactions.
    Markers,
    /// Questions about transactions.
    Verification,
    /// States that share groups want to begin or to forget.
    ShareStates,
    /// Questions to share coordinators.
    Persister,
}

/// The next thing to do.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Next {
    /// The marks or the role of a partition may have changed: who waits there is looked at.
    Partition(TopicIdPartition),
    Task(Task),
}

/// What is still to be done. Partitions come first, then tasks in the order they were added; the senders go last, when nothing
/// else is left that could give them more to send.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct Agenda {
    partitions: SortedSet<TopicIdPartition>,
    tasks: VecDeque<Task>,
    senders: SortedSet<Sender>,
}

impl Agenda {
    /// The marks or the role of a partition may have changed.
    pub(crate) fn look_at(&mut self, partition: TopicIdPartition) {
        self.partitions.insert(partition);
    }

    pub(crate) fn add(&mut self, task: Task) {
        self.tasks.push_back(task);
    }

    /// Adds a task that is the same however often it is wanted.
    pub(crate) fn add_once(&mut self, task: Task) {
        if !self.tasks.contains(&task) {
            self.tasks.push_back(task);
        }
    }

    /// There may be something to send.
    pub(crate) fn send(&mut self, sender: Sender) {
        self.senders.insert(sender);
    }

    /// Whether there may be something to send; not any more after that.
    pub(crate) fn take(&mut self, sender: Sender) -> bool {
        self.senders.remove(&sender)
    }

    /// The next thing to do; `None` when only senders are left.
    pub(crate) fn next(&mut self) -> Option<Next> {
        let partition = self.partitions.pop_first().map(Next::Partition);
        partition.or_else(|| self.tasks.pop_front().map(Next::Task))
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.partitions.is_empty() && self.tasks.is_empty() && self.senders.is_empty()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Goal: partitions come before tasks, tasks keep their order, and senders keep the agenda from being empty.
    #[test]
    fn there_is_one_order_for_what_follows() {
        let partition = |partition| TopicIdPartition { topic_id: Uuid::ZERO, partition };
        let mut agenda = Agenda::default();
        agenda.add(Task::LoseDirectory(0));
        agenda.add_once(Task::HurryLifecycle);
        agenda.add_once(Task::HurryLifecycle);
        agenda.look_at(partition(2));
        agenda.look_at(partition(1));
        agenda.send(Sender::Markers);
        let expected = [
            Next::Partition(partition(1)),
            Next::Partition(partition(2)),
            Next::Task(Task::LoseDirectory(0)),
            Next::Task(Task::HurryLifecycle),
        ];
        let all: Vec<Next> = core::iter::from_fn(|| agenda.next()).collect();
        assert_eq!(all, expected);
        assert!(!agenda.is_empty());
        assert_eq!([agenda.take(Sender::Markers), agenda.take(Sender::Markers)], [true, false]);
        assert!(agenda.is_empty());
    }
}
