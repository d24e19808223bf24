//! Commits translated offsets in the target cluster, for groups that have no members there.
//!
//! An offset only moves forwards, so a group that has failed over keeps its progress. The exception is a group that has moved back
//! in the source, and still has the offset in the target that this task gave it.

use std::collections::{BTreeMap, BTreeSet};

use klamm_client::admin::{AdminCall, AdminReply, ByPartition};
use klamm_client::consumer::CommittedOffset;
use klamm_common::types::{Offset, TopicPartition};
use klamm_connect_api::{Cx, Input};
use klamm_service::{DefinedCluster, Event, Timestamp, earliest};
use klamm_wire::{ErrorCode, Str};

use crate::admin::{Admins, Reply, reason, warn};
use crate::flow::{Flow, Side};
use crate::formats::Checkpoint;
use crate::schedule::Schedule;

/// The newest checkpoints, by group and by partition of the target.
pub(super) type Checkpoints = BTreeMap<Str, BTreeMap<TopicPartition, Checkpoint>>;

const STEP: &str = "cannot commit the translated offsets of a group";

#[derive(Clone, Debug)]
enum Step {
    Describe(Str),
    List(Str),
    Commit(Str, Vec<Checkpoint>),
}

#[derive(Clone, Debug)]
pub(super) struct GroupSync {
    admins: Admins<Step>,
    schedule: Schedule,
    /// The last checkpoints that are known to have been committed.
    synced: Checkpoints,
}

impl GroupSync {
    pub(super) fn new(cx: &Cx<'_>, flow: &Flow, target: &DefinedCluster) -> Self {
        let schedule = Schedule::delayed(cx.now, flow.interval_ms("sync.group.offsets"));
        Self { admins: Admins::new(flow, target, target), schedule, synced: Checkpoints::new() }
    }

    pub(super) fn handle(&mut self, cx: &mut Cx<'_>, input: &mut Input, checkpoints: &Checkpoints) {
        self.admins.drive(cx, input);
        if self.schedule.starts(cx.now) {
            self.schedule.succeeded(cx.now);
            let busy: BTreeSet<Str> = self.admins.running().map(|step| step.group().clone()).collect();
            for group in checkpoints.keys().filter(|group| !busy.contains(*group)).cloned() {
                self.admins.call(
                    cx,
                    Side::Target,
                    Step::Describe(group.clone()),
                    AdminCall::DescribeGroups(vec![group]),
                );
            }
        }
        while let Some((step, reply)) = self.admins.reply() {
            self.on_reply(cx, step, reply, checkpoints);
        }
    }

    pub(super) fn next_deadline(&self) -> Option<Timestamp> {
        earliest([self.admins.next_deadline(), self.schedule.due_at])
    }

    fn on_reply(&mut self, cx: &mut Cx<'_>, step: Step, reply: Reply, checkpoints: &Checkpoints) {
        match (step, reply) {
            (Step::Describe(group), Ok(AdminReply::GroupDescriptions(mut found))) => {
                match found.remove(&group) {
                    Some(Ok(description)) if !description.members.is_empty() => {}
                    Some(Err(error)) if error.code != ErrorCode::GROUP_ID_NOT_FOUND => {
                        warn(cx, STEP, &group, error)
                    }
                    _ => self.admins.call(
                        cx,
                        Side::Target,
                        Step::List(group.clone()),
                        AdminCall::ListGroupOffsets(group),
                    ),
                }
            }
            (Step::List(group), Ok(AdminReply::GroupOffsets(offsets))) => {
                let changes = self.changes(checkpoints[&group].values(), &offsets);
                if !changes.is_empty() {
                    let offsets = changes.iter().map(|it| (it.partition.clone(), it.downstream)).collect();
                    let call = AdminCall::AlterGroupOffsets(group.clone(), offsets);
                    self.admins.call(cx, Side::Target, Step::Commit(group, changes), call);
                }
            }
            (Step::Commit(group, changes), Ok(AdminReply::Partitions(results))) => {
                let is_committed =
                    |checkpoint: &Checkpoint| results.get(&checkpoint.partition) == Some(&Ok(()));
                changes.into_iter().filter(is_committed).for_each(|checkpoint| self.note(checkpoint));
                match results.values().find_map(|result| result.err()) {
                    // A consumer has joined meanwhile.
                    Some(ErrorCode::UNKNOWN_MEMBER_ID) => {}
                    Some(code) => warn(cx, STEP, &group, code),
                    None => cx.observe(Event::debug("committed translated offsets").with("group", group)),
                }
            }
            (step, reply) => warn(cx, STEP, step.group(), reason(&reply)),
        }
    }

    /// The checkpoints to commit, for a group that has these offsets in the target.
    fn changes<'a>(
        &mut self,
        checkpoints: impl Iterator<Item = &'a Checkpoint>,
        offsets: &ByPartition<CommittedOffset>,
    ) -> Vec<Checkpoint> {
        let mut changes = Vec::new();
        for checkpoint in checkpoints {
            let current = match offsets.get(&checkpoint.partition) {
                Some(Ok(committed)) => committed.offset,
                Some(Err(_)) => continue,
                None => -1,
            };
            let synced = self.synced.get(&checkpoint.group).and_then(|it| it.get(&checkpoint.partition));
            if current == checkpoint.downstream {
                self.note(checkpoint.clone());
            } else if is_due(checkpoint, current, synced) {
                changes.push(checkpoint.clone());
            }
        }
        changes
    }

    fn note(&mut self, checkpoint: Checkpoint) {
        self.synced
            .entry(checkpoint.group.clone())
            .or_default()
            .insert(checkpoint.partition.clone(), checkpoint);
    }
}

impl Step {
    fn group(&self) -> &Str {
        let (Self::Describe(group) | Self::List(group) | Self::Commit(group, _)) = self;
        group
    }
}

/// Whether a checkpoint replaces the `current` offset in the target.
fn is_due(checkpoint: &Checkpoint, current: Offset, synced: Option<&Checkpoint>) -> bool {
    current < checkpoint.downstream
        || synced.is_some_and(|synced| synced.downstream == current && checkpoint.upstream < synced.upstream)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_offset_moves_back_only_with_the_source_and_only_if_it_is_untouched() {
        let at = |upstream, downstream| {
            let partition = TopicPartition { topic: "t".into(), partition: 0 };
            Checkpoint { group: "g".into(), partition, upstream, downstream, metadata: "".into() }
        };
        assert!(is_due(&at(0, 0), -1, None) && is_due(&at(9, 7), 6, None));
        assert!(is_due(&at(3, 2), 7, Some(&at(9, 7))));
        assert!(!is_due(&at(3, 2), 8, Some(&at(9, 7))), "the group has consumed in the target");
        assert!(!is_due(&at(9, 6), 7, Some(&at(9, 7))) && !is_due(&at(3, 2), 7, None));
    }
}
