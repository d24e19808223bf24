//! What a share group wants of the share coordinator: that it begins the state of partitions, and forgets it.

use alloc::vec::Vec;

use klamm_wire::messages::delete_groups_response::DeletableGroupResult;
use klamm_wire::messages::delete_share_group_offsets_request::DeleteShareGroupOffsetsRequestTopic;
use klamm_wire::messages::delete_share_group_offsets_response::DeleteShareGroupOffsetsResponseTopic;
use klamm_wire::messages::{DeleteShareGroupOffsetsRequest, DeleteShareGroupOffsetsResponse};
use klamm_wire::{ErrorCode, Str, Uuid};

use super::heartbeat::ShareTurn;
use super::records::Change;
use super::{ShareGroup, States, Topics};
use crate::connection::Ticket;
use crate::coordinator::Decision;
use crate::cx::Cx;
use crate::group::GroupAnswer;
use crate::group::records::Record;
use crate::group::shard::{GroupShard, Soft};
use crate::sorted::SortedSet;
use crate::types::{Offset, TopicIdPartition};

/// What the share coordinator is to do for a group.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) enum Wanted {
    /// Begin the state of a partition, in this group epoch.
    Begin(TopicIdPartition, i32),
    /// Forget the state of a partition.
    Forget(TopicIdPartition),
}

/// What the share coordinator has done for a group.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum StateChange {
    /// The state of these partitions is there.
    Begun(Vec<TopicIdPartition>),
    /// The state of a partition is gone.
    Forgotten(TopicIdPartition),
    /// A topic is gone, and share coordinators forget by themselves what groups have done in it.
    TopicDeleted(Uuid),
}

/// A DeleteShareGroupOffsets that was refused as a whole.
pub(crate) fn delete_share_offsets_refusal(error: ErrorCode) -> DeleteShareGroupOffsetsResponse {
    DeleteShareGroupOffsetsResponse {
        error_code: error,
        error_message: Some(error.name().into()),
        ..DeleteShareGroupOffsetsResponse::default()
    }
}

impl ShareGroup {
    /// Topics that it has states in, or is to have.
    pub(crate) fn state_topics(&self) -> impl Iterator<Item = Uuid> + '_ {
        let States { initializing, initialized, deleting } = &self.states;
        initializing.keys().chain(initialized.keys()).chain(deleting.keys()).copied()
    }

    /// Where it begins in a partition that has no state yet; -1 if its settings say. Who reads a topic misses nothing of a
    /// partition that is added to it, however soon records come there (KAFKA-20742).
    pub(crate) fn start_offset(&self, partition: TopicIdPartition) -> Offset {
        let was_added = self.states.initialized.contains_key(&partition.topic_id);
        // Where nobody is, an administrator has just said where to begin.
        if was_added && !self.members.is_empty() { 0 } else { -1 }
    }

    /// What the share coordinator has yet to do.
    pub(crate) fn wanted(&self) -> impl Iterator<Item = Wanted> + '_ {
        let begin = self.states.initializing.iter().flat_map(|(topic_id, (_, partitions))| {
            partitions.iter().map(|partition| {
                Wanted::Begin(TopicIdPartition { topic_id: *topic_id, partition: *partition }, self.epoch)
            })
        });
        let forget = self.states.deleting.keys().flat_map(|topic_id| {
            let known = self.states.initialized.get(topic_id).map(|(_, partitions)| partitions);
            known.into_iter().flatten().map(|partition| {
                Wanted::Forget(TopicIdPartition { topic_id: *topic_id, partition: *partition })
            })
        });
        begin.chain(forget)
    }
}

impl ShareTurn<'_, '_> {
    /// Whatever is subscribed to and has no state is to have one.
    pub(super) fn want_states(&mut self) {
        let subscribed = self.group.subscribed(self.image());
        let mut states = self.group.states.clone();
        for (topic, (name, mut partitions)) in subscribed {
            let done = states.initialized.get(&topic).map(|(_, partitions)| partitions);
            partitions.retain(|partition| done.is_none_or(|done| !done.contains(partition)));
            if !partitions.is_empty() && !states.deleting.contains_key(&topic) {
                states.initializing.entry(topic).or_insert_with(|| (name, SortedSet::new())).1 = partitions;
            }
        }
        if states != self.group.states {
            self.change(Change::States(Some(states)));
        }
    }
}

fn move_to(topics: &mut Topics, name: &Str, id: TopicIdPartition) {
    let (_, partitions) = topics.entry(id.topic_id).or_insert_with(|| (name.clone(), SortedSet::new()));
    partitions.insert(id.partition);
}

impl GroupShard {
    /// The share coordinator has answered.
    pub(crate) fn change_states(
        &self,
        soft: &mut Soft,
        cx: &mut Cx<'_>,
        id: &Str,
        change: StateChange,
    ) -> Decision<Record, GroupAnswer> {
        let mut out = Decision { records: Vec::new(), answers: Vec::new() };
        let Some(group) = self.shares.get(id) else { return out };
        let mut states = group.states.clone();
        match change {
            StateChange::Begun(partitions) => {
                for partition in partitions {
                    let Some((name, left)) = states.initializing.get_mut(&partition.topic_id) else {
                        continue;
                    };
                    if left.remove(&partition.partition) {
                        move_to(&mut states.initialized, name, partition);
                    }
                }
                states.initializing.retain(|_, (_, left)| !left.is_empty());
            }
            StateChange::Forgotten(partition) if states.deleting.contains_key(&partition.topic_id) => {
                if let Some((_, left)) = states.initialized.get_mut(&partition.topic_id) {
                    left.remove(&partition.partition);
                }
                states.initialized.retain(|_, (_, left)| !left.is_empty());
                states.deleting.retain(|topic, _| states.initialized.contains_key(topic));
            }
            // It was in the way of a new beginning.
            StateChange::Forgotten(_) => {}
            StateChange::TopicDeleted(topic) => {
                states.initializing.remove(&topic);
                states.initialized.remove(&topic);
                states.deleting.remove(&topic);
            }
        }
        let is_forgotten = states.deleting.is_empty();
        if states != group.states {
            let mut turn = ShareTurn::new(self.shard, id, Some(group), cx);
            turn.change(Change::States(Some(states)));
            if !turn.group.members.is_empty() {
                turn.want_states();
                turn.maybe_begin_epoch(false);
                turn.maybe_assign();
            }
            // What does not fit is decided again with the next answer.
            out.records = turn.finish().unwrap_or_default();
        }
        if is_forgotten && let Some(tickets) = soft.deleting_shares.remove(id) {
            let error_code = if group.members.is_empty() {
                // Whatever was just decided is part of what goes.
                out.records = group.tombstones(id);
                soft.topics_seen.remove(id);
                ErrorCode::NONE
            } else {
                ErrorCode::NON_EMPTY_GROUP
            };
            let answer = |ticket| {
                (ticket, GroupAnswer::Deleted(DeletableGroupResult { group_id: id.clone(), error_code }))
            };
            out.answers.extend(tickets.into_iter().map(answer));
        }
        out
    }

    /// Begins an epoch for a group that goes on somewhere else: whoever leads the partitions now changes nothing any more.
    ///
    /// Kafka: `GroupMetadataManager.completeAlterShareGroupOffsets`.
    pub(crate) fn alter_share_offsets(
        &self,
        soft: &Soft,
        cx: &mut Cx<'_>,
        ticket: Ticket,
        id: &Str,
        partitions: Vec<(TopicIdPartition, Str)>,
    ) -> Decision<Record, GroupAnswer> {
        // A group that nobody was in yet is made for it: so it is told where to begin.
        let new = ShareGroup::default();
        let is_unknown = !self.shares.contains_key(id) && !self.is_other_than_share(soft, id);
        let found = if is_unknown { Ok(&new) } else { self.empty_group(id) };
        let decided = found.and_then(|group| {
            if partitions.iter().any(|(partition, _)| group.states.deleting.contains_key(&partition.topic_id))
            {
                // It has to be forgotten first. Whoever asks again is heard.
                return Err(ErrorCode::COORDINATOR_LOAD_IN_PROGRESS);
            }
            let mut turn = ShareTurn::new(self.shard, id, Some(group), cx);
            turn.maybe_begin_epoch(true);
            let mut states = group.states.clone();
            for (partition, name) in partitions {
                let done = states.initialized.get(&partition.topic_id);
                if !done.is_some_and(|(_, done)| done.contains(&partition.partition)) {
                    move_to(&mut states.initializing, &name, partition);
                }
            }
            if states != group.states {
                turn.change(Change::States(Some(states)));
            }
            let epoch = turn.group.epoch;
            let records = turn.finish().map_err(|refusal| refusal.error)?;
            Ok((records, epoch))
        });
        let (records, epoch) = match decided {
            Ok((records, epoch)) => (records, Ok(epoch)),
            Err(error) => (Vec::new(), Err(error)),
        };
        Decision { records, answers: alloc::vec![(ticket, GroupAnswer::ShareEpoch(epoch))] }
    }

    /// # Errors
    /// `GROUP_ID_NOT_FOUND`; `NON_EMPTY_GROUP`: stop its members first.
    fn empty_group(&self, id: &Str) -> Result<&ShareGroup, ErrorCode> {
        let group = self.shares.get(id).ok_or(ErrorCode::GROUP_ID_NOT_FOUND)?;
        if group.members.is_empty() { Ok(group) } else { Err(ErrorCode::NON_EMPTY_GROUP) }
    }

    /// Decides to forget what a group has done in some topics.
    pub(crate) fn delete_share_offsets(
        &self,
        cx: &mut Cx<'_>,
        ticket: Ticket,
        request: &DeleteShareGroupOffsetsRequest,
    ) -> Decision<Record, GroupAnswer> {
        let id = &request.group_id;
        let decided = self.empty_group(id).and_then(|group| {
            let mut states = group.states.clone();
            let mut responses = Vec::new();
            for DeleteShareGroupOffsetsRequestTopic { topic_name } in &request.topics {
                let known = states.initialized.iter().find(|(_, (name, _))| name == topic_name);
                let topic_id = known.map(|(topic_id, _)| *topic_id);
                let error_code = match topic_id {
                    Some(topic_id) => {
                        states.deleting.insert(topic_id, topic_name.clone());
                        // What was asked to begin may have begun.
                        if let Some((_, left)) = states.initializing.remove(&topic_id) {
                            states.initialized.entry(topic_id).and_modify(|(_, known)| known.extend(left));
                        }
                        ErrorCode::NONE
                    }
                    None => ErrorCode::UNKNOWN_TOPIC_OR_PARTITION,
                };
                responses.push(DeleteShareGroupOffsetsResponseTopic {
                    topic_name: topic_name.clone(),
                    topic_id: topic_id.unwrap_or_default(),
                    error_code,
                    error_message: error_code.is_error().then(|| error_code.name().into()),
                });
            }
            let mut turn = ShareTurn::new(self.shard, id, Some(group), cx);
            if states != group.states {
                turn.change(Change::States(Some(states)));
            }
            let records = turn.finish().map_err(|refusal| refusal.error)?;
            Ok((records, DeleteShareGroupOffsetsResponse { responses, ..Default::default() }))
        });
        let (records, response) =
            decided.unwrap_or_else(|error| (Vec::new(), delete_share_offsets_refusal(error)));
        Decision { records, answers: alloc::vec![(ticket, response.into())] }
    }

    /// DeleteGroups for a share group: answered when the share coordinator has forgotten all of it.
    pub(crate) fn delete_shares(
        &self,
        soft: &mut Soft,
        ticket: Ticket,
        id: &Str,
        group: &ShareGroup,
    ) -> Decision<Record, GroupAnswer> {
        let answered = |records, error_code| {
            let answer = GroupAnswer::Deleted(DeletableGroupResult { group_id: id.clone(), error_code });
            Decision { records, answers: alloc::vec![(ticket, answer)] }
        };
        if !group.members.is_empty() {
            return answered(Vec::new(), ErrorCode::NON_EMPTY_GROUP);
        }
        let States { initializing, initialized, deleting } = &group.states;
        if initializing.is_empty() && initialized.is_empty() && deleting.is_empty() {
            soft.topics_seen.remove(id);
            return answered(group.tombstones(id), ErrorCode::NONE);
        }
        let mut states = group.states.clone();
        // What was asked to begin may have begun.
        for (topic, (name, partitions)) in core::mem::take(&mut states.initializing) {
            let known = states.initialized.entry(topic).or_insert_with(|| (name, SortedSet::new()));
            known.1.extend(partitions);
        }
        states.deleting =
            states.initialized.iter().map(|(topic, (name, _))| (*topic, name.clone())).collect();
        soft.deleting_shares.entry(id.clone()).or_default().push(ticket);
        let change = Change::States(Some(states));
        let records = alloc::vec![Record::Shares { group: id.clone(), change }];
        Decision { records, answers: Vec::new() }
    }
}
