//! What the groups coordinated here want of share coordinators: that states begin, and that they are forgotten.

use alloc::vec::Vec;

use klamm_wire::{ErrorCode, Str};

use crate::edge::Effects;
use crate::group::{Command, StateChange, Wanted};
use crate::node::shares::persister::{Asker, Question, Told};
use crate::node::{Node, Sender};
use crate::sorted::SortedSet;
use crate::time::Now;
use crate::types::{Offset, SharePartitionKey, TopicIdPartition};

/// What a group coordinated here has asked a share coordinator for.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) struct StateRequest {
    group: Str,
    partition: TopicIdPartition,
    /// That its state is forgotten; else that it begins.
    forgets: bool,
}

impl StateRequest {
    fn of(key: &SharePartitionKey, question: &Question) -> Self {
        let forgets = matches!(question, Question::Forget);
        Self { group: key.group.clone(), partition: key.partition, forgets }
    }
}

impl Node {
    /// Asks for what is wanted and committed, and not asked for yet.
    pub(crate) fn request_share_states(&mut self, now: Now) {
        if !self.agenda.take(Sender::ShareStates) {
            return;
        }
        let mut wanted: Vec<(Str, Wanted, Offset)> = Vec::new();
        for (_, hosted) in self.groups.shards.serving_mut() {
            for (group, shares) in &hosted.committed().shares {
                wanted.extend(shares.wanted().map(|wanted| {
                    let start_offset = match wanted {
                        Wanted::Begin(partition, _) => shares.start_offset(partition),
                        Wanted::Forget(_) => -1,
                    };
                    (group.clone(), wanted, start_offset)
                }));
            }
        }
        let state_request = |group: &Str, wanted: &Wanted| match wanted {
            Wanted::Begin(partition, _) => {
                StateRequest { group: group.clone(), partition: *partition, forgets: false }
            }
            Wanted::Forget(partition) => {
                StateRequest { group: group.clone(), partition: *partition, forgets: true }
            }
        };
        let open: SortedSet<_> =
            wanted.iter().map(|(group, wanted, _)| state_request(group, wanted)).collect();
        // An answer counts when what follows from it is committed; until then nothing is asked again.
        self.shares.asked.retain(|asked| open.contains(asked));
        for (group, wanted, start_offset) in wanted {
            let state_request = state_request(&group, &wanted);
            let partition = state_request.partition;
            let question = match wanted {
                Wanted::Begin(_, state_epoch) => Question::Begin { state_epoch, start_offset },
                Wanted::Forget(_) => Question::Forget,
            };
            if self.shares.asked.insert(state_request) {
                self.ask_share_coordinator(
                    now,
                    SharePartitionKey { group, partition },
                    question,
                    Asker::Group,
                );
            }
        }
    }

    /// A share coordinator has answered a group.
    pub(super) fn on_group_state(
        &mut self,
        now: Now,
        fx: &mut Effects,
        key: &SharePartitionKey,
        question: &Question,
        told: Result<Told, ErrorCode>,
    ) {
        let change = match (question, told) {
            (Question::Begin { .. }, Ok(_)) => StateChange::Begun([key.partition].into()),
            (_, Ok(_)) => StateChange::Forgotten(key.partition),
            // Asked again when the group changes next.
            (_, Err(_)) => return self.forget_share_state_request(key, question),
        };
        let shard = self.group_shard(&key.group);
        let command = Command::ShareStates(key.group.clone(), change);
        let submitted = shard.and_then(|shard| self.submit(now, fx, shard, None, command));
        if submitted.is_err() {
            self.forget_share_state_request(key, question);
        }
    }

    /// The question is not open any more: whoever coordinates the group asks again.
    pub(super) fn forget_share_state_request(&mut self, key: &SharePartitionKey, question: &Question) {
        self.shares.asked.remove(&StateRequest::of(key, question));
    }

    /// Whether a group still wants what it has asked for. What is to begin may have to be forgotten by now, and must not begin
    /// after that.
    pub(super) fn is_share_state_request_open(&self, key: &SharePartitionKey, question: &Question) -> bool {
        self.shares.asked.contains(&StateRequest::of(key, question))
    }

    /// Groups are coordinated here from now on: whatever they have asked for before, here or elsewhere, is asked again.
    pub(crate) fn renew_share_state_requests(&mut self) {
        self.shares.asked.clear();
        self.agenda.send(Sender::ShareStates);
    }
}
