//! Plans for reassignments: draining a broker, and balancing replicas and preferred leaders.
//!
//! Load is the number of replicas, not their size. A plan keeps every replication factor and never makes the spread of a
//! partition over racks worse. Brokers without a rack count as one rack. Equal input gives an equal plan.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;
use core::cmp::Reverse;

use klamm_common::types::{BrokerId, TopicPartition};
use klamm_wire::Str;

/// The replicas of partitions, each with the preferred leader first.
pub type Assignment = BTreeMap<TopicPartition, Vec<BrokerId>>;

/// What a plan starts from.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Layout {
    /// The rack of every broker that has one.
    pub racks: BTreeMap<BrokerId, Str>,
    /// The brokers that may receive replicas.
    pub eligible: BTreeSet<BrokerId>,
    /// All partitions. For one that is being reassigned, this is its target.
    pub partitions: Assignment,
}

/// A broker cannot be drained, because every eligible broker already has a replica of these partitions.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TooFewBrokers(pub Vec<TopicPartition>);

impl Layout {
    /// The new replicas of every partition that has a replica on `broker`. Only that replica moves: to the rack with the
    /// fewest replicas of the partition, and there to the broker with the fewest replicas.
    ///
    /// # Errors
    /// Some partitions would have to lose a replica.
    pub fn drain(&self, broker: BrokerId) -> Result<Assignment, TooFewBrokers> {
        let mut plan = Plan::new(self);
        let mut stuck = Vec::new();
        for (index, (name, replicas)) in self.partitions.iter().enumerate() {
            let Some(slot) = replicas.iter().position(|id| *id == broker) else { continue };
            let rank = |to: &BrokerId| {
                let same_rack = usize::from(self.racks.get(to) == self.racks.get(&broker));
                (plan.in_rack(index, *to) - same_rack, plan.load(*to), plan.topic_load(index, *to))
            };
            let Some(to) = plan.candidates(index).min_by_key(rank) else {
                stuck.push(name.clone());
                continue;
            };
            plan.replace(index, slot, to);
            if slot == 0 {
                let eligible =
                    plan.replicas[index].iter().enumerate().filter(|(_, id)| self.eligible.contains(id));
                // The partition itself is already counted for the replica in the first slot.
                let least = eligible.min_by_key(|(at, id)| plan.leads(**id) - usize::from(*at == 0));
                plan.prefer(index, least.map_or(0, |(at, _)| at));
            }
        }
        if stuck.is_empty() { Ok(plan.changes()) } else { Err(TooFewBrokers(stuck)) }
    }

    /// The new replicas of the partitions that have to change so that the eligible brokers hold and lead about equally many.
    ///
    /// Partitions are first spread over the racks. Without racks, the replica counts then differ by at most one, and no plan
    /// achieves that with fewer copies. Replicas on brokers that are not eligible stay where they are.
    pub fn balance(&self) -> Assignment {
        let mut plan = Plan::new(self);
        if self.eligible.is_empty() {
            return Assignment::new();
        }
        let count = self.partitions.len();
        for index in 0..count {
            while plan.spread_over_racks(index) {}
        }
        for bounds in self.phases(&plan.loads) {
            // Moves that also even out their own topic come first.
            for topic_gap in [Some(2), Some(1), None] {
                sweep(count, |index| plan.move_replica(index, bounds, topic_gap));
            }
        }
        for bounds in self.phases(&plan.leaders) {
            sweep(count, |index| plan.move_leader(index, bounds));
        }
        plan.changes()
    }

    /// Bounds from strict to loose, so that a broker does not receive something that it has to give away again. The last
    /// phase is for clusters whose racks put the average out of reach.
    fn phases(&self, counts: &BTreeMap<BrokerId, usize>) -> [Bounds; 4] {
        let total: usize = self.eligible.iter().filter_map(|id| counts.get(id)).sum();
        let (floor, ceiling) = (total / self.eligible.len(), total.div_ceil(self.eligible.len()));
        [(ceiling, floor), (ceiling, ceiling), (floor, floor), (0, usize::MAX)]
            .map(|(from_above, to_below)| Bounds { from_above, to_below })
    }
}

/// Visits all partitions until none changes. This ends because every change lowers the sum of the squared counts.
fn sweep(count: usize, mut change: impl FnMut(usize) -> bool) {
    while (0..count).filter(|index| change(*index)).count() > 0 {}
}

/// Which brokers give and which receive in one phase of balancing.
#[derive(Clone, Copy)]
struct Bounds {
    from_above: usize,
    to_below: usize,
}

impl Bounds {
    fn allow(self, from: usize, to: usize) -> bool {
        from > self.from_above && to < self.to_below && from >= to + 2
    }
}

/// A layout with the changes made so far. Partitions are addressed by their position in the layout.
struct Plan<'a> {
    layout: &'a Layout,
    replicas: Vec<Vec<BrokerId>>,
    /// A number for each partition's topic.
    topics: Vec<usize>,
    loads: BTreeMap<BrokerId, usize>,
    topic_loads: BTreeMap<(usize, BrokerId), usize>,
    leaders: BTreeMap<BrokerId, usize>,
}

impl<'a> Plan<'a> {
    fn new(layout: &'a Layout) -> Self {
        let mut plan = Self {
            layout,
            replicas: layout.partitions.values().cloned().collect(),
            topics: Vec::new(),
            loads: BTreeMap::new(),
            topic_loads: BTreeMap::new(),
            leaders: BTreeMap::new(),
        };
        let (mut topic, mut previous) = (0, None);
        for (name, replicas) in &layout.partitions {
            topic += usize::from(previous.replace(&name.topic) != Some(&name.topic));
            plan.topics.push(topic);
            for (slot, id) in replicas.iter().enumerate() {
                *plan.loads.entry(*id).or_default() += 1;
                *plan.topic_loads.entry((topic, *id)).or_default() += 1;
                *plan.leaders.entry(*id).or_default() += usize::from(slot == 0);
            }
        }
        plan
    }

    fn load(&self, id: BrokerId) -> usize {
        self.loads.get(&id).copied().unwrap_or(0)
    }

    fn leads(&self, id: BrokerId) -> usize {
        self.leaders.get(&id).copied().unwrap_or(0)
    }

    fn topic_load(&self, index: usize, id: BrokerId) -> usize {
        self.topic_loads.get(&(self.topics[index], id)).copied().unwrap_or(0)
    }

    /// The number of the partition's replicas in the rack of this broker.
    fn in_rack(&self, index: usize, id: BrokerId) -> usize {
        let racks = &self.layout.racks;
        self.replicas[index].iter().filter(|replica| racks.get(replica) == racks.get(&id)).count()
    }

    /// The eligible brokers without a replica of the partition.
    fn candidates(&self, index: usize) -> impl Iterator<Item = BrokerId> {
        self.layout.eligible.iter().copied().filter(move |id| !self.replicas[index].contains(id))
    }

    /// Every possible move of one of the partition's replicas: its slot, its broker, and the destination.
    fn moves(&self, index: usize) -> impl Iterator<Item = (usize, BrokerId, BrokerId)> {
        let movable =
            self.replicas[index].iter().enumerate().filter(|(_, id)| self.layout.eligible.contains(id));
        movable.flat_map(move |(slot, from)| self.candidates(index).map(move |to| (slot, *from, to)))
    }

    /// Of these moves, makes the one from the fullest broker to the emptiest. Returns whether there was one.
    fn make_best(&mut self, index: usize, is_wanted: impl Fn(&Self, BrokerId, BrokerId) -> bool) -> bool {
        let wanted = self.moves(index).filter(|(_, from, to)| is_wanted(self, *from, *to));
        let best = wanted.min_by_key(|(_, from, to)| (self.load(*to), Reverse(self.load(*from))));
        best.map(|(slot, _, to)| self.replace(index, slot, to)).is_some()
    }

    fn spread_over_racks(&mut self, index: usize) -> bool {
        self.make_best(index, |plan, from, to| plan.in_rack(index, from) >= plan.in_rack(index, to) + 2)
    }

    fn move_replica(&mut self, index: usize, bounds: Bounds, topic_gap: Option<usize>) -> bool {
        self.make_best(index, |plan, from, to| {
            let racks = &plan.layout.racks;
            bounds.allow(plan.load(from), plan.load(to))
                && topic_gap
                    .is_none_or(|gap| plan.topic_load(index, from) >= plan.topic_load(index, to) + gap)
                && (racks.get(&from) == racks.get(&to) || plan.in_rack(index, to) < plan.in_rack(index, from))
        })
    }

    fn move_leader(&mut self, index: usize, bounds: Bounds) -> bool {
        let (replicas, eligible) = (&self.replicas[index], &self.layout.eligible);
        let Some(from) = replicas.first().filter(|id| eligible.contains(id)) else { return false };
        let is_wanted =
            |to: &BrokerId| eligible.contains(to) && bounds.allow(self.leads(*from), self.leads(*to));
        let best = replicas
            .iter()
            .enumerate()
            .filter(|(_, to)| is_wanted(to))
            .min_by_key(|(_, to)| self.leads(**to));
        best.map(|(slot, _)| slot).map(|slot| self.prefer(index, slot)).is_some()
    }

    fn replace(&mut self, index: usize, slot: usize, to: BrokerId) {
        let from = core::mem::replace(&mut self.replicas[index][slot], to);
        let topic = self.topics[index];
        transfer(&mut self.loads, from, to);
        transfer(&mut self.topic_loads, (topic, from), (topic, to));
        if slot == 0 {
            transfer(&mut self.leaders, from, to);
        }
    }

    /// Makes the replica in this slot the preferred leader.
    fn prefer(&mut self, index: usize, slot: usize) {
        let replicas = &mut self.replicas[index];
        transfer(&mut self.leaders, replicas[0], replicas[slot]);
        replicas.swap(0, slot);
    }

    fn changes(self) -> Assignment {
        let all = self.layout.partitions.iter().zip(self.replicas);
        all.filter(|((_, before), after)| *before != after)
            .map(|((name, _), after)| (name.clone(), after))
            .collect()
    }
}

fn transfer<K: Ord>(counts: &mut BTreeMap<K, usize>, from: K, to: K) {
    *counts.get_mut(&from).expect("the source was counted") -= 1;
    *counts.entry(to).or_default() += 1;
}
