//! What can be asked about a run while it is played, and what clients and records have to do with it.

use klamm_core::types::{Offset, TopicPartition};
use klamm_wire::Str;

use super::actor::Actor;
use super::stage::{Stage, leader};
use super::story::{Condition, Nodes, RecordIs, Seen};
use crate::clients::record::{RecordId, decode};
use crate::ledger::{Fate, PartitionId, Sent};
use crate::network::NodeId;
use crate::world::World;

/// Something that is asked about a run. The answer is a list of words.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Measure {
    Leader(TopicPartition),
    InSync(TopicPartition),
    Epoch(TopicPartition),
    /// In the order of the log.
    Records(TopicPartition, Option<Nodes>),
    End(TopicPartition, Option<Nodes>),
    HighWatermark(TopicPartition, Option<Nodes>),
    Offset(String, TopicPartition),
    Copies(String, TopicPartition),
    /// In the order in which they were read.
    ReadBy(usize),
    /// Records that are acknowledged, or those of them that are lost; or how many.
    Fates {
        lost: bool,
        is_counted: bool,
    },
    Heard(usize),
    Committed(Str, PartitionId),
    Owned(usize),
    Which(Vec<Choice>),
}

/// One of several sentences of which one is true.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Choice {
    pub(crate) name: String,
    pub(crate) condition: Condition,
    /// It may have been true before.
    pub(crate) is_once: bool,
}

/// A question to a run.
#[derive(Clone, Debug)]
pub(crate) struct Measurement {
    pub(crate) measure: Measure,
    /// At the end of the script if there is none.
    pub(crate) moment: Option<String>,
    /// What the run says.
    pub(crate) found: Option<Vec<String>>,
}

/// A question that is open, with what was true once.
#[derive(Clone, Debug)]
pub(super) struct Open {
    pub(super) asked: Measurement,
    once: Vec<bool>,
}

impl Open {
    pub(super) fn new(asked: Measurement) -> Self {
        let count = if let Measure::Which(choices) = &asked.measure { choices.len() } else { 0 };
        Self { asked, once: vec![false; count] }
    }
}

/// Something that somebody wants to reach by hand.
#[derive(Clone, Debug)]
pub(super) struct Goal {
    /// One after the other.
    pub(super) conditions: Vec<Condition>,
    /// So many of them have come true.
    pub(super) count: usize,
    /// It is reached, or was missed.
    pub(super) is_settled: bool,
}

impl Goal {
    fn next(&self) -> Option<&Condition> {
        self.conditions.get(self.count).filter(|_| !self.is_settled)
    }
}

impl Stage<'_> {
    /// Looks whether something has become true that is asked for, or wanted.
    pub(super) fn look(&mut self, world: &mut World) {
        let mut open = core::mem::take(&mut self.open);
        for Open { asked, once } in open.iter_mut().filter(|open| open.asked.found.is_none()) {
            let Measure::Which(choices) = &asked.measure else { continue };
            for (choice, once) in choices.iter().zip(once) {
                *once |= choice.is_once && self.is_so(world, &choice.condition);
            }
        }
        self.open = open;
        for at in 0..self.goals.len() {
            while let Some(condition) = self.goals[at].next()
                && self.is_so(world, condition)
            {
                self.goals[at].count += 1;
            }
            if !self.goals[at].is_settled && self.goals[at].next().is_none() {
                self.goals[at].is_settled = true;
                world.tell(|| "-- the goal is reached".to_owned());
                world.tape_reached(at);
            }
        }
    }

    /// Answers what is asked about this moment.
    pub(super) fn answer(&mut self, world: &World, moment: Option<&str>) {
        let mut open = core::mem::take(&mut self.open);
        for Open { asked, once } in &mut open {
            if asked.found.is_none() && asked.moment.as_deref() == moment {
                asked.found = Some(self.measured(world, &asked.measure, once));
            }
        }
        self.open = open;
    }

    fn measured(&self, world: &World, measure: &Measure, once: &[bool]) -> Vec<String> {
        let node = |partition: &TopicPartition, on: &Option<Nodes>| match on {
            Some(nodes) => self.nodes(world, nodes).first().copied(),
            None => leader(world, partition),
        };
        let view = |partition: &TopicPartition, on: &Option<Nodes>| {
            node(partition, on).and_then(|node| world.view(node, partition))
        };
        let label = |id: &RecordId| self.label(*id);
        let number = |number: i64| vec![number.to_string()];
        match measure {
            Measure::Leader(partition) => {
                leader(world, partition).map(|node| format!("n{node}")).into_iter().collect()
            }
            Measure::InSync(partition) => {
                let told =
                    world.ledger.in_sync.get(partition).map(|(_, isr)| isr.clone()).unwrap_or_default();
                told.iter().map(|id| format!("n{}", id - 1)).collect()
            }
            Measure::Epoch(partition) => {
                view(partition, &None).map(|view| view.epoch.to_string()).into_iter().collect()
            }
            Measure::Records(partition, on) => {
                let found =
                    node(partition, on).map(|node| records(world, partition, node)).unwrap_or_default();
                found.iter().map(|(_, id)| label(id)).collect()
            }
            Measure::End(partition, on) => view(partition, on).map_or(Vec::new(), |view| number(view.end)),
            Measure::HighWatermark(partition, on) => {
                view(partition, on).map_or(Vec::new(), |view| number(view.high_watermark))
            }
            Measure::Offset(record, partition) => {
                let offsets = self.offsets(world, record, partition);
                offsets.first().map(ToString::to_string).into_iter().collect()
            }
            Measure::Copies(record, partition) => {
                number(i64::try_from(self.offsets(world, record, partition).len()).unwrap_or(i64::MAX))
            }
            Measure::ReadBy(client) => actor(world, *client).all_read().map(label).collect(),
            Measure::Fates { lost, is_counted } => {
                let found: Vec<String> = acknowledged(world)
                    .filter(|id| !lost || is_lost(world, *id))
                    .map(|id| label(&id))
                    .collect();
                if *is_counted { vec![found.len().to_string()] } else { found }
            }
            Measure::Heard(client) => {
                let heard = actor(world, *client).last_heard();
                if heard.is_empty() || heard == "nothing" { Vec::new() } else { vec![heard.to_owned()] }
            }
            Measure::Committed(group, partition) => {
                committed(world, group, *partition).map(|offset| offset.to_string()).into_iter().collect()
            }
            Measure::Owned(client) => {
                let owned = actor(world, *client).owned();
                owned.iter().map(|partition| self.scenario.partitions[*partition].to_string()).collect()
            }
            Measure::Which(choices) => {
                let is_so = |(choice, once): &(&Choice, &bool)| {
                    if choice.is_once { **once } else { self.is_so(world, &choice.condition) }
                };
                choices.iter().zip(once).filter(is_so).map(|(choice, _)| choice.name.clone()).collect()
            }
        }
    }

    /// Where the leader's log has a record.
    fn offsets(&self, world: &World, record: &str, partition: &TopicPartition) -> Vec<Offset> {
        let Some(id) = self.labels.get(record) else { return Vec::new() };
        let found = leader(world, partition).map(|node| records(world, partition, node)).unwrap_or_default();
        found.into_iter().filter(|(_, found)| found == id).map(|(offset, _)| offset).collect()
    }

    pub(super) fn is_seen(&self, world: &World, seen: &Seen) -> bool {
        let read = |client: usize| actor(world, client).all_read();
        let place = |client: usize, record: &String| {
            let id = self.labels.get(record)?;
            read(client).position(|read| read == id)
        };
        match seen {
            Seen::HasRead(client, records) => records.iter().all(|record| place(*client, record).is_some()),
            Seen::HasReadTwice(client, record) => {
                let id = self.labels.get(record);
                id.is_some_and(|id| read(*client).filter(|read| *read == id).count() > 1)
            }
            Seen::HasReadBefore(client, first, second) => {
                let (first, second) = (place(*client, first), place(*client, second));
                first.is_some() && second.is_some() && first < second
            }
            Seen::Shares(one, other) => read(*one).any(|id| read(*other).any(|read| read == id)),
            Seen::HasHeard(client, code) => {
                actor(world, *client).last_heard() == code.map_or("nothing", |code| code.name())
            }
            Seen::HasCommitted(group, partition, offset) => {
                committed(world, group, *partition).is_some_and(|committed| committed >= *offset)
            }
            Seen::Record(Some(record), is) => {
                self.labels.get(record).is_some_and(|id| became(world, *id, *is))
            }
            Seen::Record(None, is) => sent(world).any(|(id, _)| became(world, id, *is)),
        }
    }
}

fn actor(world: &World, client: usize) -> &Actor {
    world.client(client).actor().expect("the parser asks for clients of the script")
}

/// The offset that was confirmed last for a group.
fn committed(world: &World, group: &Str, partition: PartitionId) -> Option<Offset> {
    let actors = (0..world.client_count()).filter_map(|client| world.client(client).actor());
    let of_group = actors.filter(|actor| actor.me.group == *group);
    of_group.filter_map(|actor| actor.commits.get(&partition)).max().map(|(_, offset)| *offset)
}

/// The same for all groups.
pub(crate) fn committed_offsets(
    world: &World,
    partition: PartitionId,
) -> std::collections::BTreeMap<&str, Offset> {
    let actors = (0..world.client_count()).filter_map(|client| world.client(client).actor());
    actors
        .filter_map(|actor| Some((&*actor.me.group, committed(world, &actor.me.group, partition)?)))
        .collect()
}

/// What a machine's log of a partition holds, as the running system sees it; markers are left out.
fn records(world: &World, partition: &TopicPartition, node: NodeId) -> Vec<(Offset, RecordId)> {
    let Some(log) = world.replicas.log_named(node, partition) else { return Vec::new() };
    let name = partition.to_string();
    let segments = world.machines[node].disk.segments(log.dir, &name);
    let batches = segments.filter_map(|bytes| decode(bytes.to_vec().into()).ok()).flatten();
    let batches = batches.filter(|batch| !batch.is_control());
    let records = batches.flat_map(|batch| batch.records);
    let known = records.filter_map(|record| {
        let id = record.value.as_deref().and_then(RecordId::parse);
        Some((record.offset, id.or_else(|| record.name.as_deref().and_then(RecordId::parse))?))
    });
    known.filter(|(offset, _)| (log.start..log.end).contains(offset)).collect()
}

/// Whether its producer was told so.
fn is_acknowledged(world: &World, id: RecordId) -> bool {
    let fate = world.ledger.find(id).map(|sent| sent.fate);
    let is_alone = matches!(fate, Some(Fate::Acknowledged(_) | Fate::AcknowledgedSomewhere | Fate::Excused));
    // What is sent in transactions is judged by their outcome, and noted there.
    is_alone || {
        let actors = (0..world.client_count()).filter_map(|client| world.client(client).actor());
        let mut transactions = actors.flat_map(|actor| &actor.transactions);
        transactions.any(|transaction| transaction.records.get(&id) == Some(&true))
    }
}

/// All records that were sent, by producer and number.
fn sent(world: &World) -> impl Iterator<Item = (RecordId, &Sent)> {
    world.ledger.producers.iter().zip(0..).flat_map(|(facts, producer)| {
        facts.sent.iter().zip(0..).map(move |(sent, number)| (RecordId { producer, number }, sent))
    })
}

/// In the order in which they were sent.
fn acknowledged(world: &World) -> impl Iterator<Item = RecordId> {
    let mut found: Vec<_> = sent(world).filter(|(id, _)| is_acknowledged(world, *id)).collect();
    found.sort_by_key(|(id, sent)| (sent.timestamp, *id));
    found.into_iter().map(|(id, _)| id)
}

/// Acknowledged, and somebody leads whose log has it not. What is compacted or deleted is not lost.
fn is_lost(world: &World, id: RecordId) -> bool {
    let Some(sent) = world.ledger.find(id) else { return false };
    let facts = &world.ledger.partitions[sent.partition];
    if facts.is_compacted || !is_acknowledged(world, id) {
        return false;
    }
    let is_deleted = matches!(sent.fate, Fate::Acknowledged(offset) if offset < facts.deleted_to);
    let Some(leader) = leader(world, &facts.name) else { return false };
    !is_deleted && !records(world, &facts.name, leader).iter().any(|(_, found)| *found == id)
}

fn became(world: &World, id: RecordId, is: RecordIs) -> bool {
    let copies = |partition: PartitionId| {
        let name = &world.ledger.partitions[partition].name;
        let found = leader(world, name).map(|node| records(world, name, node)).unwrap_or_default();
        found.iter().filter(|(_, found)| *found == id).count()
    };
    match is {
        RecordIs::Acknowledged => is_acknowledged(world, id),
        RecordIs::Lost => is_lost(world, id),
        RecordIs::In(partition) => copies(partition) > 0,
        RecordIs::TwiceIn(partition) => copies(partition) > 1,
    }
}
