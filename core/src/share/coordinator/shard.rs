//! One shard of the share coordinator: the states whose keys hash to one partition of `__share_group_state`.

use alloc::vec;
use alloc::vec::Vec;
use core::ops::Bound;

use bytes::Bytes;
use klamm_wire::{ErrorCode, Uuid};

use super::Summary;
use super::answers::{Read, ShareAnswer};
use super::records::{Record, Update};
use super::state::{NOT_BEGUN, ShareState, combine, in_order};
use crate::connection::Ticket;
use crate::coordinator::{Decision, ReplicatedState};
use crate::cx::Cx;
use crate::flaw::Flaw;
use crate::share::partition::{StateBatch, Write};
use crate::sorted::SortedMap;
use crate::types::{LeaderEpoch, Offset, SharePartitionKey};

/// What is asked of a shard.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Command {
    /// A group begins anew in a partition, or begins at all: in this state epoch, at this offset.
    Begin(SharePartitionKey, i32, Offset),
    /// A leader takes over.
    Read(SharePartitionKey, LeaderEpoch),
    /// A leader says what has changed, in this state epoch and leader epoch.
    Write(SharePartitionKey, i32, LeaderEpoch, Write),
    /// A group ends.
    Forget(SharePartitionKey),
    Summarize(SharePartitionKey),
    /// A topic is gone, and with it what groups have done in it.
    TopicDeleted(Uuid),
    /// States that nobody changes keep the log from being pruned, which ends here: those that lie far back are said again.
    Repeat(Offset),
}

/// The replicated state: what the records of the partition add up to.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct ShareShard {
    states: SortedMap<SharePartitionKey, ShareState>,
    /// Where the newest snapshot of each state lies. Nothing before it says anything about that state.
    snapshots: SortedMap<SharePartitionKey, Offset>,
}

type Decided = Decision<Record, ShareAnswer>;

/// So many snapshots make a batch of some kilobytes.
const REPEATED_AT_ONCE: usize = 100;

fn decided(ticket: Option<Ticket>, record: Option<Record>, answer: ShareAnswer) -> Decided {
    let records = record.into_iter().collect();
    Decision {
        records,
        answers: vec![(ticket.expect("a command that is answered comes with a ticket"), answer)],
    }
}

impl ShareShard {
    /// Begins a state. Without an offset only where there is none: the same may be asked twice, and the second time comes
    /// when the group has gone on. In Kafka it would begin anew then.
    ///
    /// Kafka: `ShareCoordinatorShard.initializeState`.
    fn begin(
        &self,
        cx: &Cx<'_>,
        ticket: Option<Ticket>,
        key: SharePartitionKey,
        state_epoch: i32,
        start: Offset,
    ) -> Decided {
        let known = self.states.get(&key);
        let answer = |error| ShareAnswer::Begun(key.partition, error);
        let record = match known {
            Some(_) if start < 0 => None,
            Some(known) if known.state_epoch > state_epoch => {
                return decided(ticket, None, answer(ErrorCode::FENCED_STATE_EPOCH));
            }
            Some(known) if known.state_epoch == state_epoch && known.start_offset != NOT_BEGUN => None,
            _ => Some(ShareState {
                snapshot_epoch: known.map_or(0, |known| known.snapshot_epoch.saturating_add(1)),
                state_epoch,
                leader_epoch: known.map_or(0, |known| known.leader_epoch),
                start_offset: start.max(NOT_BEGUN),
                done: if start >= 0 { 0 } else { -1 },
                batches: Vec::new(),
                updates: 0,
                created_ms: cx.now.wall_ms,
            }),
        };
        let answer = answer(ErrorCode::NONE);
        decided(ticket, record.map(|state| Record::Snapshot(key, Some(state))), answer)
    }

    /// What is read is not changed any more by leaders of earlier epochs.
    ///
    /// Kafka: `readStateAndMaybeUpdateLeaderEpoch`.
    fn read(
        &self,
        cx: &Cx<'_>,
        ticket: Option<Ticket>,
        key: SharePartitionKey,
        leader_epoch: LeaderEpoch,
    ) -> Decided {
        let partition = key.partition;
        let Some(state) = self.states.get(&key) else {
            // A group is begun before anybody reads. This state is lost, or the group gone: in both cases it begins anew.
            let state = ShareState {
                snapshot_epoch: 0,
                state_epoch: 0,
                leader_epoch: leader_epoch.max(0),
                start_offset: NOT_BEGUN,
                done: -1,
                batches: Vec::new(),
                updates: 0,
                created_ms: cx.now.wall_ms,
            };
            let read = Read { state_epoch: 0, start_offset: NOT_BEGUN, batches: Vec::new() };
            let record = Record::Snapshot(key, Some(state));
            return decided(ticket, Some(record), ShareAnswer::Read(partition, Ok(read)));
        };
        if state.leader_epoch > leader_epoch && leader_epoch >= 0 {
            return decided(ticket, None, ShareAnswer::Read(partition, Err(ErrorCode::FENCED_LEADER_EPOCH)));
        }
        let read = Read {
            state_epoch: state.state_epoch,
            start_offset: state.start_offset,
            batches: state.batches.clone(),
        };
        let record = (state.leader_epoch < leader_epoch).then(|| {
            let (start_offset, done) = (state.start_offset, state.done);
            self.change(cx, key, state, leader_epoch, &Write { start_offset, done, batches: Vec::new() })
        });
        decided(ticket, record, ShareAnswer::Read(partition, Ok(read)))
    }

    fn write(
        &self,
        cx: &Cx<'_>,
        ticket: Option<Ticket>,
        (key, state_epoch, leader_epoch): (SharePartitionKey, i32, LeaderEpoch),
        mut write: Write,
    ) -> Decided {
        let partition = key.partition;
        let state = self.states.get(&key);
        let refusal = match state {
            // Whoever writes has read, so that there was a state, which somebody has deleted.
            None => Some(ErrorCode::FENCED_STATE_EPOCH),
            Some(state)
                if state.leader_epoch > leader_epoch && !cx.config.has_flaw(Flaw::ShareLeaderUnfenced) =>
            {
                Some(ErrorCode::FENCED_LEADER_EPOCH)
            }
            Some(state) if state.state_epoch != state_epoch => Some(ErrorCode::FENCED_STATE_EPOCH),
            Some(_) => None,
        };
        let (Some(state), None) = (state, refusal) else {
            let error = refusal.expect("a write without a state is refused with an error");
            return decided(ticket, None, ShareAnswer::Written(partition, error));
        };
        write.batches = in_order(write.batches);
        let record = self.change(cx, key, state, leader_epoch, &write);
        decided(ticket, Some(record), ShareAnswer::Written(partition, ErrorCode::NONE))
    }

    /// An update, or a snapshot where there have been many updates.
    fn change(
        &self,
        cx: &Cx<'_>,
        key: SharePartitionKey,
        state: &ShareState,
        leader_epoch: LeaderEpoch,
        write: &Write,
    ) -> Record {
        let mut next = state.clone();
        next.merge(leader_epoch, write.start_offset, write.done, &write.batches);
        if state.updates >= cx.config.share_updates_per_snapshot {
            crate::probe::took_effect("share.coordinator.snapshot.update.records.per.snapshot");
            return Record::Snapshot(key, Some(next.anew(cx)));
        }
        // As it is after the merge, so that who takes the last word for the truth comes to the same.
        let said = write.batches.iter().flat_map(|said| {
            let within = next.batches.iter().filter(|it| it.first <= said.last && it.last >= said.first);
            within.map(|it| StateBatch {
                first: it.first.max(said.first),
                last: it.last.min(said.last),
                ..*it
            })
        });
        let batches = said.collect();
        Record::Update(
            key,
            Update {
                snapshot_epoch: next.snapshot_epoch,
                leader_epoch: next.leader_epoch,
                start_offset: next.start_offset,
                done: next.done,
                batches,
            },
        )
    }

    /// The first offset of the log that a state still needs; `None` if there are no states.
    ///
    /// Kafka: `ShareCoordinatorOffsetsManager`.
    pub(crate) fn needed_from(&self) -> Option<Offset> {
        self.snapshots.values().min().copied()
    }

    /// Snapshots of the states that lie far back in a log that ends here, some at once. Those that are needed take at most a third
    /// of a log then; a log in which nothing happens stays as it is.
    ///
    /// Kafka takes them by time, and not at all if nothing has happened (`snapshotColdPartitions`).
    fn repeat(&self, cx: &Cx<'_>, end: Offset) -> Decided {
        let needed: i64 = self.states.values().map(|state| 1 + i64::from(state.updates)).sum();
        let far_back = end - 2 * needed - i64::from(cx.config.share_updates_per_snapshot);
        let far = self.snapshots.iter().filter(|(_, offset)| **offset < far_back).take(REPEATED_AT_ONCE);
        let again = far.map(|(key, _)| Record::Snapshot(key.clone(), Some(self.states[key].anew(cx))));
        Decision { records: again.collect(), answers: Vec::new() }
    }

    /// How far groups are: the start offset, and how many records above are done. Those behind `after`, in order.
    pub(crate) fn places_after<'a>(
        &'a self,
        after: Option<&'a SharePartitionKey>,
    ) -> impl Iterator<Item = (&'a SharePartitionKey, Offset, i32)> {
        let from = after.map_or(Bound::Unbounded, Bound::Excluded);
        let states = self.states.range((from, Bound::Unbounded));
        states.map(|(key, state)| (key, state.start_offset, state.done))
    }

    fn summary(&self, key: &SharePartitionKey) -> Option<Summary> {
        self.states.get(key).map(ShareState::summary)
    }

    /// Checks what must hold after a state has changed.
    fn check(state: &ShareState) {
        let mut next = state.start_offset.max(0);
        for batch in &state.batches {
            assert!(
                batch.first >= next && batch.last >= batch.first,
                "state batches must be in order and not begin below the start offset"
            );
            next = batch.last + 1;
        }
    }
}

impl ReplicatedState for ShareShard {
    /// The leader of a shard knows nothing but the records.
    type Soft = ();
    type Command = Command;
    type Record = Record;
    type Answer = ShareAnswer;

    fn decide(
        &self,
        _: &mut (),
        cx: &mut Cx<'_>,
        ticket: Option<Ticket>,
        command: Command,
    ) -> Result<Decided, ErrorCode> {
        Ok(match command {
            Command::Begin(key, state_epoch, start) => self.begin(cx, ticket, key, state_epoch, start),
            Command::Read(key, leader_epoch) => self.read(cx, ticket, key, leader_epoch),
            Command::Write(key, state_epoch, leader_epoch, write) => {
                self.write(cx, ticket, (key, state_epoch, leader_epoch), write)
            }
            Command::Forget(key) => {
                let answer = ShareAnswer::Forgotten(key.partition, ErrorCode::NONE);
                let record = self.states.contains_key(&key).then_some(Record::Snapshot(key, None));
                decided(ticket, record, answer)
            }
            Command::Summarize(key) => {
                let summary = ShareAnswer::Summary(key.partition, Ok(self.summary(&key)));
                decided(ticket, None, summary)
            }
            Command::TopicDeleted(topic_id) => {
                let gone = self.states.keys().filter(|key| key.partition.topic_id == topic_id);
                let records = gone.map(|key| Record::Snapshot(key.clone(), None)).collect();
                Decision { records, answers: Vec::new() }
            }
            Command::Repeat(end) => self.repeat(cx, end),
        })
    }

    fn apply(&mut self, offset: Offset, record: &Record) {
        match record {
            Record::Snapshot(key, Some(state)) => {
                let mut state = state.clone();
                state.batches = combine(&state.batches, &[], state.start_offset);
                Self::check(&state);
                self.states.insert(key.clone(), state);
                self.snapshots.insert(key.clone(), offset);
            }
            Record::Snapshot(key, None) => {
                self.states.remove(key);
                self.snapshots.remove(key);
            }
            Record::Update(key, update) => {
                // An update without its snapshot says nothing.
                let Some(state) = self.states.get_mut(key) else { return };
                state.merge(update.leader_epoch, update.start_offset, update.done, &update.batches);
                state.updates += 1;
                Self::check(state);
            }
        }
    }

    fn encode(record: &Record) -> (Option<Bytes>, Option<Bytes>) {
        let (key, value) = record.encode();
        (Some(key), value)
    }

    fn decode(key: Option<&Bytes>, value: Option<&Bytes>) -> Option<Record> {
        Record::decode(key, value)
    }
}
