//! The placement that the planner changes step by step. Brokers and partitions are indexes into the model.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use klamm_common::types::{BrokerId, TopicPartition};

use super::goal::Goal;
use super::request::{PlanError, Reason, Request, Scope};
use crate::model::{Broker, Model, Partition};

/// What is counted for each broker.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Measure {
    Replicas,
    Leaders,
    Disk,
    Inbound,
    Outbound,
    PotentialOutbound,
    LeaderInbound,
}

/// A value for each [`Measure`].
pub(super) type Load = [i64; 7];

/// Stands for no limit. Sums of it do not overflow.
pub(super) const UNLIMITED: i64 = i64::MAX >> 12;

#[derive(Debug)]
pub(super) struct Node {
    pub(super) id: BrokerId,
    pub(super) rack: usize,
    pub(super) load: Load,
    pub(super) held: BTreeSet<usize>,
    pub(super) led: BTreeSet<usize>,
    /// Those of `held` that the plan copies to it.
    pub(super) arrived: BTreeSet<usize>,
    /// It may receive replicas, and takes part in the means of soft goals.
    pub(super) accepts: bool,
    /// Soft goals may copy replicas to it.
    pub(super) is_destination: bool,
    pub(super) may_lead: bool,
    /// The bytes that can still arrive before any replica has left. This makes every order of the moves safe.
    pub(super) room: i64,
}

#[derive(Clone, Copy, Debug)]
pub(super) struct Slot {
    pub(super) node: usize,
    /// `None` if the model has this replica.
    pub(super) reason: Option<Reason>,
}

#[derive(Debug)]
pub(super) struct Part {
    pub(super) topic: usize,
    pub(super) slots: Vec<Slot>,
    /// The nodes of the model's replicas, in their order.
    pub(super) home: Vec<usize>,
    /// The preferred leader, to which leadership returns in a healthy cluster.
    pub(super) leader: usize,
    pub(super) home_leader: usize,
    pub(super) leader_reason: Option<Reason>,
    /// Why replicas were removed without a replacement.
    pub(super) shrink_reason: Option<Reason>,
    /// Only required moves change it.
    pub(super) is_pinned: bool,
    pub(super) size: i64,
    /// The load of each replica.
    pub(super) following: Load,
    /// What the leader has in addition.
    pub(super) leading: Load,
}

#[derive(Debug)]
pub(super) struct Topic {
    pub(super) parts: Range<usize>,
    /// The number of its replicas on each node that has had any.
    pub(super) counts: BTreeMap<usize, i64>,
}

/// Moves a replica, with its leadership if it has that, or only a leadership.
#[derive(Clone, Copy, Debug)]
pub(super) struct Step {
    pub(super) part: usize,
    pub(super) from: usize,
    pub(super) to: usize,
    pub(super) copies: bool,
}

#[derive(Debug)]
pub(super) struct Layout<'a> {
    pub(super) model: &'a Model,
    pub(super) request: &'a Request,
    pub(super) nodes: Vec<Node>,
    pub(super) parts: Vec<Part>,
    pub(super) topics: Vec<Topic>,
    pub(super) rack_goal: Option<Goal>,
}

impl<'a> Layout<'a> {
    pub(super) fn new(model: &'a Model, request: &'a Request) -> Result<Self, PlanError> {
        let nodes = model.brokers.iter().enumerate().map(|(index, it)| Node::new(model, request, index, it));
        let rack_goal = request.goals.iter().copied().filter(|goal| goal.is_about_racks()).min();
        let mut layout =
            Self { model, request, nodes: nodes.collect(), parts: Vec::new(), topics: Vec::new(), rack_goal };
        for partitions in model.partitions.chunk_by(|a, b| a.topic == b.topic) {
            let start = layout.parts.len();
            let is_excluded = request.excluded_topics.contains(&partitions[0].topic);
            let factor = request.replication_factors.get(&partitions[0].topic).copied();
            for partition in partitions {
                let part = layout.part(partition, factor, is_excluded)?;
                layout.parts.push(part);
            }
            layout.topics.push(Topic { parts: start..layout.parts.len(), counts: BTreeMap::new() });
        }
        layout.count();
        Ok(layout)
    }

    fn part(
        &self,
        partition: &Partition,
        factor: Option<usize>,
        is_excluded: bool,
    ) -> Result<Part, PlanError> {
        let position = |id| self.model.position(id).ok_or(PlanError::UnknownBroker(id));
        let home = partition.replicas.iter().map(|it| position(it.broker)).collect::<Result<Vec<_>, _>>()?;
        let first_online = partition.replicas.iter().position(|it| !it.is_offline).unwrap_or(0);
        let Some(&leader) = home.get(first_online) else {
            return Err(PlanError::Invalid(format!(
                "{}-{} has no replica",
                partition.topic, partition.index
            )));
        };
        let stays_offline =
            |index: usize| partition.replicas[index].is_offline && self.eviction(partition, index).is_none();
        let is_unhealthy = partition.leader.is_none() || (0..home.len()).any(stays_offline);
        let [size, bytes_in, bytes_out] =
            [partition.size, partition.bytes_in, partition.leader_bytes_out(factor.unwrap_or(home.len()))]
                .map(bounded);
        Ok(Part {
            topic: self.topics.len(),
            slots: home.iter().map(|&node| Slot { node, reason: None }).collect(),
            home,
            leader,
            home_leader: leader,
            leader_reason: None,
            shrink_reason: None,
            is_pinned: is_excluded || is_unhealthy || partition.is_reassigning,
            size,
            following: [1, 0, size, bytes_in, 0, bytes_out, 0],
            leading: [0, 1, 0, 0, bytes_out, 0, bytes_in],
        })
    }

    fn count(&mut self) {
        let mut lists = vec![(Vec::new(), Vec::new()); self.nodes.len()];
        for (index, part) in self.parts.iter().enumerate() {
            for &node in &part.home {
                add(&mut self.nodes[node].load, &part.following, 1);
                self.nodes[node].room -= part.size;
                *self.topics[part.topic].counts.entry(node).or_default() += 1;
                lists[node].0.push(index);
            }
            add(&mut self.nodes[part.leader].load, &part.leading, 1);
            lists[part.leader].1.push(index);
        }
        for (node, (held, led)) in self.nodes.iter_mut().zip(lists) {
            (node.held, node.led) = (held.into_iter().collect(), led.into_iter().collect());
        }
    }

    /// Why the request removes the replica with this index, if it does.
    pub(super) fn eviction(&self, partition: &Partition, index: usize) -> Option<Reason> {
        let (replica, request) = (&partition.replicas[index], self.request);
        if request.drain.contains(&replica.broker) {
            return Some(Reason::Drained(replica.broker));
        }
        let is_replaced = || match self.model.broker(replica.broker).is_some_and(|it| it.is_online) {
            true => request.replaces_failed_disks,
            false => request.replaces_dead_brokers,
        };
        (replica.is_offline && is_replaced()).then_some(Reason::Offline(replica.broker))
    }

    pub(super) fn name(&self, part: usize) -> TopicPartition {
        let partition = &self.model.partitions[part];
        TopicPartition { topic: partition.topic.clone(), partition: partition.index }
    }

    pub(super) fn topic_count(&self, part: usize, node: usize) -> i64 {
        self.topics[self.parts[part].topic].counts.get(&node).copied().unwrap_or(0)
    }

    /// The replicas of a partition in the rack of `node`, apart from the one on `except`.
    pub(super) fn rack_peers(&self, part: usize, node: usize, except: Option<usize>) -> usize {
        let (rack, mut peers) = (self.nodes[node].rack, 0);
        for slot in &self.parts[part].slots {
            peers += usize::from(self.nodes[slot.node].rack == rack && Some(slot.node) != except);
        }
        peers
    }

    /// Whether a node could get a replica of a partition, apart from racks and from the limits of goals.
    pub(super) fn can_hold(&self, index: usize, node: usize) -> bool {
        let part = &self.parts[index];
        let is_lost = |position: usize| self.model.partitions[index].replicas[position].is_offline;
        self.nodes[node].accepts
            && (self.request.is_destination(self.nodes[node].id) || part.home_position(node).is_some())
            && part.slot(node).is_none()
            && !part.home_position(node).is_some_and(is_lost)
    }

    pub(super) fn has_room(&self, part: usize, node: usize) -> bool {
        self.parts[part].cost(node) <= self.nodes[node].room.max(0)
    }

    /// Whether the replica on a node is in sync, or will be when it has been copied.
    pub(super) fn is_in_sync(&self, part: usize, node: usize) -> bool {
        let position = self.parts[part].home_position(node);
        position.is_none_or(|position| self.model.partitions[part].replicas[position].is_in_sync)
    }

    /// Whether a goal may take this step.
    pub(super) fn allows(&self, step: Step, is_hard: bool) -> bool {
        let Step { part: index, from, to, copies } = step;
        let part = &self.parts[index];
        if part.is_pinned {
            return false;
        }
        if !copies {
            return part.leader == from
                && self.nodes[to].may_lead
                && part.slot(to).is_some()
                && self.is_in_sync(index, to);
        }
        let Some(slot) = part.slot(from).filter(|_| self.can_hold(index, to)) else { return false };
        let is_in_scope = match slot.reason {
            _ if is_hard => true,
            Some(reason) if reason.is_required() => true,
            None if self.request.scope != Scope::Cluster => false,
            _ => self.nodes[to].is_destination || part.home_position(to).is_some(),
        };
        is_in_scope
            && self.has_room(index, to)
            && (part.leader != from || (self.nodes[to].may_lead && self.is_in_sync(index, to)))
            && (self.rack_goal.is_none()
                || self.rack_peers(index, to, Some(from)) <= self.rack_peers(index, from, Some(from)))
    }

    /// The amount of one measure that a step moves.
    pub(super) fn weight(&self, step: Step, measure: Measure) -> i64 {
        let (part, measure) = (&self.parts[step.part], measure as usize);
        let following = if step.copies { part.following[measure] } else { 0 };
        following + if part.leader == step.from { part.leading[measure] } else { 0 }
    }

    /// Takes a step. A replica or leadership that moves again keeps its first reason.
    pub(super) fn take(&mut self, step: Step, reason: Reason) {
        let Step { part: index, from, to, copies } = step;
        if copies {
            let position = self.parts[index].slots.iter().position(|slot| slot.node == from);
            let position = position.expect("a step starts at a replica");
            let first_reason = self.remove(index, position).reason;
            self.insert(index, position, to, first_reason.unwrap_or(reason));
        }
        let part = &mut self.parts[index];
        if part.leader == from {
            part.leader = to;
            part.leader_reason = part.leader_reason.or(Some(reason)).filter(|_| to != part.home_leader);
            add(&mut self.nodes[from].load, &part.leading, -1);
            add(&mut self.nodes[to].load, &part.leading, 1);
            self.nodes[from].led.remove(&index);
            self.nodes[to].led.insert(index);
        }
    }

    pub(super) fn insert(&mut self, index: usize, position: usize, node: usize, reason: Reason) {
        let part = &mut self.parts[index];
        let reason = part.home_position(node).is_none().then_some(reason);
        part.slots.insert(position, Slot { node, reason });
        self.nodes[node].held.insert(index);
        self.nodes[node].arrived.extend(reason.map(|_| index));
        self.account(index, node, 1);
    }

    /// Removes a replica. The caller moves its leadership.
    pub(super) fn remove(&mut self, index: usize, position: usize) -> Slot {
        let slot = self.parts[index].slots.remove(position);
        self.nodes[slot.node].held.remove(&index);
        self.nodes[slot.node].arrived.remove(&index);
        self.account(index, slot.node, -1);
        slot
    }

    fn account(&mut self, index: usize, node: usize, sign: i64) {
        let part = &self.parts[index];
        add(&mut self.nodes[node].load, &part.following, sign);
        self.nodes[node].room -= sign * part.cost(node);
        *self.topics[part.topic].counts.entry(node).or_default() += sign;
    }
}

impl Node {
    fn new(model: &Model, request: &Request, index: usize, broker: &Broker) -> Self {
        let shares_rack = |other: &Broker| broker.rack.is_some() && other.rack == broker.rack;
        let accepts = request.accepts(broker);
        Self {
            id: broker.id,
            rack: model.brokers.iter().position(shares_rack).unwrap_or(index),
            load: Load::default(),
            held: BTreeSet::new(),
            led: BTreeSet::new(),
            arrived: BTreeSet::new(),
            accepts,
            is_destination: request.fill.is_empty() || request.fill.contains(&broker.id),
            may_lead: accepts && !request.demote.contains(&broker.id),
            room: available(broker).unwrap_or(UNLIMITED),
        }
    }
}

impl Part {
    pub(super) fn slot(&self, node: usize) -> Option<&Slot> {
        self.slots.iter().find(|slot| slot.node == node)
    }

    pub(super) fn home_position(&self, node: usize) -> Option<usize> {
        self.home.iter().position(|home| *home == node)
    }

    /// The bytes that are copied for a replica on this node.
    pub(super) fn cost(&self, node: usize) -> i64 {
        if self.home.contains(&node) { 0 } else { self.size }
    }
}

/// The bytes that the replicas of a broker can use.
pub(super) fn available(broker: &Broker) -> Option<i64> {
    broker.disk_capacity()?;
    let working = broker.disks.iter().filter(|disk| !disk.is_offline);
    working.map(|disk| disk.available()).sum::<Option<u64>>().map(bounded)
}

pub(super) fn bounded(value: u64) -> i64 {
    i64::try_from(value).map_or(UNLIMITED, |value| value.min(UNLIMITED))
}

fn add(load: &mut Load, change: &Load, sign: i64) {
    for (value, change) in load.iter_mut().zip(change) {
        *value += sign * change;
    }
}
