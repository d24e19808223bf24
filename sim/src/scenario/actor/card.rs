//! An actor as it is shown.

use super::{Actor, Task};
use crate::clients::Card;
use crate::ledger::{Ledger, PartitionId};
use crate::scenario::story::ClientKind;

impl Actor {
    pub(super) fn shown(&self, ledger: &Ledger) -> Card {
        let name = |partition: PartitionId| ledger.partitions[partition].name.to_string();
        let leaders = self.cluster.believed_leaders().map(|(partition, node)| (name(partition), node));
        Card {
            name: self.name.clone(),
            kind: self.kind_in_words(&name),
            task: self.task.as_ref().map_or(String::new(), |task| in_words(task, &name)),
            heard: self.heard.clone(),
            leaders: leaders.collect(),
        }
    }

    fn kind_in_words(&self, name: &dyn Fn(PartitionId) -> String) -> String {
        match &self.kind {
            ClientKind::Producer { partition, acks, is_idempotent } => {
                let acks = if *acks < 0 { "all".to_owned() } else { acks.to_string() };
                let idempotent = if *is_idempotent { ", idempotent" } else { "" };
                format!("producer to {}, acks={acks}{idempotent}", name(*partition))
            }
            ClientKind::Consumer { partition, is_committed, .. } => {
                let isolation = if *is_committed { ", read_committed" } else { "" };
                format!("consumer of {}{isolation}, at offset {}", name(*partition), self.position)
            }
            ClientKind::Transactor { id, .. } => format!("transactional producer {id:?}"),
            ClientKind::Member { group, .. } => {
                let owned: Vec<String> = self.owned.iter().map(|partition| name(*partition)).collect();
                let owned = if owned.is_empty() { "nothing".to_owned() } else { owned.join(" ") };
                format!("member of {group}, owns {owned}")
            }
            ClientKind::Worker { partition, group } => {
                format!("processes {} for {group}", name(*partition))
            }
            ClientKind::Admin => "admin client".to_owned(),
        }
    }
}

/// What a task comes to, seen by somebody who waits for its answer.
fn in_words(task: &Task, name: &dyn Fn(PartitionId) -> String) -> String {
    match task {
        Task::Nothing => String::new(),
        Task::Init { .. } => "requests a producer id".to_owned(),
        Task::Add(partition) => format!("adds {} to its transaction", name(*partition)),
        Task::Produce(batch) => {
            let records =
                if batch.count == 1 { "a record".to_owned() } else { format!("{} records", batch.count) };
            match batch.times_sent {
                0 | 1 => format!("sends {records} to {}", name(batch.partition)),
                times => format!("sends {records} to {} (attempt {times})", name(batch.partition)),
            }
        }
        Task::End(true) => "commits its transaction".to_owned(),
        Task::End(false) => "aborts its transaction".to_owned(),
        Task::AddGroup(..) => "adds its group to the transaction".to_owned(),
        Task::TransactionalOffset(partition, offset, _) | Task::CommitOffset(partition, offset) => {
            format!("commits offset {offset} of {}", name(*partition))
        }
        Task::Read { .. } => "reads".to_owned(),
        Task::FindOffset(partition, _) | Task::Resume(partition) => {
            format!("fetches the committed offset of {}", name(*partition))
        }
        Task::Join | Task::Sync(_) => "joins its group".to_owned(),
        Task::Beat(Some(0)) => "joins its group".to_owned(),
        Task::Beat(Some(_)) => "leaves its group".to_owned(),
        Task::Take { partition, .. } => format!("fetches records of {}", name(*partition)),
        Task::Decide(..) => "acknowledges its records".to_owned(),
        Task::Flush => "flushes its records".to_owned(),
        Task::Carry(partition, to) => format!("moves {partition} to {to}"),
        Task::Upgrade(feature, version) => format!("upgrades {feature} to {version}"),
        Task::Vote(node, true) => format!("adds n{node} as a voter"),
        Task::Vote(node, false) => format!("removes n{node} as a voter"),
        Task::Rule(rule) => format!("adds an ACL for {}", rule.principal),
        Task::Forget(user) => format!("removes all ACLs of {user}"),
        Task::User(name, true) => format!("creates the user {name}"),
        Task::User(name, false) => format!("removes the user {name}"),
        Task::Token(_) => "requests a delegation token".to_owned(),
        Task::Limit(client, per_second) => format!("limits {client} to {per_second} bytes per second"),
        Task::Beat(None) | Task::Heartbeat => "sends a heartbeat".to_owned(),
        Task::Leave => "leaves its group".to_owned(),
        Task::Create { topic, .. } => format!("creates {topic}"),
        Task::Alter { topic, key, value } => format!("sets {key}={value} of {topic}"),
        Task::Elect(partition) => format!("requests a leader election for {partition}"),
        Task::Delete(partition, offset) => format!("deletes {} below {offset}", name(*partition)),
        Task::Move(partition, _) => format!("reassigns {partition}"),
    }
}
