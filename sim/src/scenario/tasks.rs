//! What the verbs of a script come to for the clients that do them.

use klamm_core::types::{OFFSETS_TOPIC, TopicPartition};
use klamm_wire::Str;

use super::actor::Task;
use super::stage::{Stage, broker_id, leader};
use super::story::{ClientKind, Protocol, Step, Verb};
use super::transactions::actor_at;
use crate::checkers::Violation;
use crate::ledger::{Existence, TopicFacts};
use crate::world::World;

/// In a heartbeat of a group whose coordinator assigns: the member joins, and leaves.
const JOINS: i32 = 0;
const LEAVES: i32 = -1;

impl Stage<'_> {
    /// What a verb comes to.
    pub(super) fn tasks(
        &mut self,
        world: &mut World,
        step: &Step,
        client: usize,
        verb: &Verb,
    ) -> Result<(Task, Option<Task>), Violation> {
        let now = world.now();
        let one = match verb {
            Verb::Send { labels, to, .. } => return self.send(world, step, client, labels, *to),
            Verb::Retry { .. } => match actor_at(world, client).again() {
                Some(task) => task,
                None => return Err(self.broken(world, step, "the producer has no batch to retry")),
            },
            Verb::Begin => {
                let actor = actor_at(world, client);
                if actor.needs_identity() {
                    Task::Init { begins: true }
                } else {
                    actor.begin();
                    Task::Nothing
                }
            }
            Verb::Restart => Task::Init { begins: false },
            Verb::End { commit } => Task::End(*commit),
            Verb::SendOffset { partition, offset } => {
                let offsets = TopicPartition { topic: OFFSETS_TOPIC.into(), partition: 0 };
                let Some(node) = leader(world, &offsets) else {
                    return Err(self.broken(world, step, "the group has no coordinator"));
                };
                let is_old =
                    matches!(self.scenario.clients[client].kind, ClientKind::Transactor { is_old: true, .. });
                if is_old {
                    Task::AddGroup(*partition, *offset, node)
                } else {
                    Task::TransactionalOffset(*partition, *offset, node)
                }
            }
            Verb::Take { labels, partition, ms } => Task::Take {
                partition: *partition,
                want: if ms.is_some() { usize::MAX } else { labels.len() },
                until: ms.map(|ms| now.after_ms(ms)),
            },
            Verb::Decide { labels, decision } => {
                let ids: Option<Vec<_>> =
                    labels.iter().map(|label| self.labels.get(label).copied()).collect();
                match ids.filter(|ids| actor_at(world, client).has_taken(ids)) {
                    Some(ids) => Task::Decide(ids, *decision),
                    None => {
                        return Err(self.broken(
                            world,
                            step,
                            "the member has not acquired all of these records",
                        ));
                    }
                }
            }
            Verb::Read { labels, .. } => Task::Read { want: labels.len(), until: None },
            Verb::ReadNothing { ms, .. } => Task::Read { want: usize::MAX, until: Some(now.after_ms(*ms)) },
            Verb::ReadOn { ms } => Task::Read { want: usize::MAX, until: Some(now.after_ms(*ms)) },
            Verb::Resume => match actor_at(world, client).partition() {
                Some(partition) => Task::Resume(partition),
                None => Task::Nothing,
            },
            Verb::CommitRead => match actor_at(world, client).partition() {
                Some(partition) => Task::CommitOffset(
                    partition,
                    world.client(client).actor().map_or(0, |it| it.read_to(&world.ledger)),
                ),
                None => Task::Nothing,
            },
            Verb::StartOver => {
                actor_at(world, client).start_over();
                Task::Nothing
            }
            Verb::CommitOffset { partition, offset } => Task::CommitOffset(*partition, *offset),
            Verb::FindOffset { partition, stable, .. } => Task::FindOffset(*partition, *stable),
            Verb::Join | Verb::Heartbeat | Verb::Leave if !self.is_classic(client) => {
                Task::Beat(match verb {
                    Verb::Join => Some(JOINS),
                    Verb::Leave => Some(LEAVES),
                    _ => None,
                })
            }
            Verb::Join => Task::Join,
            Verb::Heartbeat => Task::Heartbeat,
            Verb::Leave => Task::Leave,
            Verb::Alter { topic, key, value } => {
                self.note_setting(world, topic, key, value);
                Task::Alter { topic: topic.clone(), key: key.clone(), value: value.clone() }
            }
            Verb::Create { topic, .. } => {
                note_creation(world, topic);
                Task::Create {
                    topic: topic.clone(),
                    assignments: vec![self.some_brokers()],
                    settings: Vec::new(),
                }
            }
            Verb::Elect { partition } => Task::Elect(partition.clone()),
            Verb::Delete { partition, offset } => Task::Delete(*partition, *offset),
            Verb::Move { partition, to } => {
                if let Some(moved) = world.ledger.find_partition(partition) {
                    // Never more than there are.
                    let facts = &mut world.ledger.partitions[moved];
                    facts.min_isr = facts.min_isr.min(to.len());
                }
                Task::Move(partition.clone(), to.iter().map(|node| broker_id(*node)).collect())
            }
            Verb::Carry { partition, to, .. } => Task::Carry(partition.clone(), to.clone()),
            Verb::Upgrade { feature, version } => Task::Upgrade(feature.clone(), *version),
            Verb::Vote { node, votes, .. } => Task::Vote(*node, *votes),
            Verb::Rule(rule) => Task::Rule(rule.clone()),
            Verb::User { name, exists } => Task::User(name.clone(), *exists),
            Verb::Token { ms } => Task::Token(*ms),
            Verb::Forget(user) => Task::Forget(user.as_str().into()),
            Verb::Limit { client, per_second } => {
                Task::Limit(actor_at(world, *client).client_id(), *per_second)
            }
            Verb::Owns(_) | Verb::Hear | Verb::LetGo => Task::Nothing,
        };
        Ok((one, None))
    }

    /// Whether a member of a group is assigned its share by another member.
    fn is_classic(&self, client: usize) -> bool {
        let kind = self.scenario.clients.get(client).map(|client| &client.kind);
        matches!(kind, Some(ClientKind::Member { protocol: Protocol::Classic, .. }))
    }

    fn send(
        &mut self,
        world: &mut World,
        step: &Step,
        client: usize,
        labels: &[String],
        to: Option<usize>,
    ) -> Result<(Task, Option<Task>), Violation> {
        let partition = match &self.scenario.clients[client].kind {
            ClientKind::Producer { partition, .. } => *partition,
            _ => to.expect("the parser asks for it"),
        };
        if let Some(label) = labels.iter().find(|label| self.labels.contains_key(*label)) {
            return Err(self.broken(world, step, format!("a record named {label:?} was already sent")));
        }
        let now = world.now();
        let actor = actor_at(world, client);
        if actor.is_transactor() && actor.open_transaction().is_none() {
            return Err(self.broken(world, step, "the producer has no open transaction"));
        }
        let ids = actor.draw_records(labels.len());
        if actor.is_program() {
            actor.queue(&ids);
            world.label_records(labels.iter().zip(&ids));
            self.labels.extend(labels.iter().cloned().zip(ids));
            return Ok((Task::Flush, None));
        }
        // The ledger and its clients are apart: the actor is taken out while it notes what it sends.
        let mut actor = actor.clone();
        let batch = actor.seal(now, partition, &ids, &mut world.ledger);
        let has_to_add = actor.has_to_add(partition);
        *actor_at(world, client) = actor;
        world.label_records(labels.iter().zip(&ids));
        self.labels.extend(labels.iter().cloned().zip(ids));
        Ok(if has_to_add { (Task::Add(partition), Some(batch)) } else { (batch, None) })
    }

    /// Where a topic goes that the script creates: on every broker.
    fn some_brokers(&self) -> Vec<i32> {
        self.brokers().into_iter().map(broker_id).collect()
    }

    /// From now on no more is promised than a topic's settings say.
    fn note_setting(&self, world: &mut World, topic: &str, key: &str, value: &str) {
        for facts in world.ledger.partitions.iter_mut().filter(|facts| *facts.name.topic == *topic) {
            match (key, value.parse::<usize>()) {
                ("min.insync.replicas", Ok(count)) => facts.min_isr = facts.min_isr.min(count),
                ("unclean.leader.election.enable", _) => facts.wants_unclean |= value == "true",
                ("retention.ms" | "retention.bytes", _) => facts.may_expire = true,
                _ => {}
            }
        }
    }
}

/// A topic may be there from now on, or come later.
fn note_creation(world: &mut World, topic: &Str) {
    let facts =
        TopicFacts { id: None, existence: Existence::Unsure, partitions: (1, 1), creation_given_up: true };
    world.ledger.topics.entry(topic.clone()).or_insert(facts);
}
