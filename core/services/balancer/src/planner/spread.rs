//! Brings the brokers into the bands of one rule.
//!
//! A broker outside its band works with one partner at a time. The partitions that can pass between the two are collected once, and
//! then serve for many steps, so the time grows with the size of the cluster and not with its square.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use super::chains;
use super::goal::Goal;
use super::layout::{Layout, Measure, Step};
use super::request::{Reason, Scope};
use super::rules::{Rules, may_copy};

/// The candidates on each side of the ideal one that are compared.
const NEIGHBOURS: usize = 4;
/// A partner is given up after this many rejected candidates in a row.
const REJECTIONS_MAX: usize = 24;
/// A soft goal gives up a broker after this many partners that had only rejected candidates.
const PARTNERS_MAX: usize = 8;
/// Partitions whose sizes differ by less are equally cheap.
const SIZE_GRAIN: i64 = 4 << 10;

/// The ways to move load, cheapest first.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Means {
    Leadership,
    LeadershipSwap,
    /// Another destination for a replica that is copied anyway.
    Redirect,
    Copy,
    Swap,
}

impl Means {
    fn copies(self) -> bool {
        !matches!(self, Self::Leadership | Self::LeadershipSwap)
    }
}

/// Two nodes, and the amount that should pass between them.
#[derive(Clone, Copy, Debug)]
pub(super) struct Pair {
    pub(super) giver: usize,
    pub(super) taker: usize,
    pub(super) quota: i64,
    pub(super) reason: Reason,
}

/// Candidates by weight or size. The second field mixes the topics among equal ones, and the third is the partition.
type Pool = BTreeSet<Candidate>;
type Candidate = (i64, u32, usize);

pub(super) struct Spread<'a, 'b> {
    pub(super) layout: &'a mut Layout<'b>,
    pub(super) rules: &'a Rules,
    pub(super) rank: usize,
    pub(super) measure: Measure,
    pub(super) has_changed: bool,
}

impl Spread<'_, '_> {
    /// Returns whether anything has moved.
    pub(super) fn run(mut self) -> bool {
        if matches!(self.measure, Measure::Leaders | Measure::Outbound | Measure::LeaderInbound) {
            self.for_violators(|it, node| it.relieve(node, Means::Leadership));
            match self.measure {
                Measure::Leaders => self.for_violators(chains::relieve),
                _ => self.for_violators(|it, node| it.relieve(node, Means::LeadershipSwap)),
            }
        }
        if !may_copy(self.layout) || self.measure == Measure::LeaderInbound {
            return self.has_changed;
        }
        self.for_violators(|it, node| it.relieve(node, Means::Redirect));
        if self.layout.request.scope == Scope::Cluster || self.goal().is_hard() {
            self.for_violators(|it, node| it.relieve(node, Means::Copy));
        }
        if !self.counts() {
            self.for_violators(|it, node| it.relieve(node, Means::Swap));
        }
        self.has_changed
    }

    fn goal(&self) -> Goal {
        self.rules.0[self.rank].goal
    }

    fn counts(&self) -> bool {
        matches!(self.measure, Measure::Replicas | Measure::Leaders)
    }

    pub(super) fn excess(&self, node: usize) -> i64 {
        self.rules.0[self.rank].excess(self.layout, node)
    }

    fn for_violators(&mut self, relieve: impl Fn(&mut Self, usize)) {
        let mut nodes: Vec<_> = (0..self.layout.nodes.len()).filter(|node| self.excess(*node) != 0).collect();
        nodes.sort_by_key(|node| Reverse(self.excess(*node).abs()));
        nodes.into_iter().for_each(|node| relieve(self, node));
    }

    fn relieve(&mut self, node: usize, means: Means) {
        let mut is_spent = vec![false; self.layout.nodes.len()];
        let mut patience = if self.goal().is_hard() { usize::MAX } else { PARTNERS_MAX };
        while patience > 0 {
            let partners = (0..is_spent.len()).filter(|partner| !is_spent[*partner]);
            let pairs = partners.filter_map(|partner| Some((self.pair(node, partner)?, partner)));
            let Some(((pair, _), partner)) =
                pairs.max_by_key(|((_, distance), partner)| (*distance, Reverse(*partner)))
            else {
                return;
            };
            let mut pool = self.pool(pair, means);
            let had_candidates = !pool.is_empty();
            let has_moved = match means {
                _ if !had_candidates => false,
                Means::Swap | Means::LeadershipSwap => self.swap(pair, means, &mut pool),
                _ => self.transfer(pair, means.copies(), &mut pool),
            };
            is_spent[partner] = !has_moved || pool.is_empty();
            patience -= usize::from(had_candidates && !has_moved);
        }
    }

    /// What a partner can do for a node that is outside its band, and how far the partner is from its mean in the useful direction.
    pub(super) fn pair(&self, node: usize, partner: usize) -> Option<(Pair, i64)> {
        let excess = self.excess(node);
        if excess == 0 || partner == node || !self.layout.nodes[partner].accepts {
            return None;
        }
        let (sign, band) = (excess.signum(), self.rules.0[self.rank].bands[partner]);
        let load = self.layout.nodes[partner].load[self.measure as usize];
        let (near, far) = if sign > 0 { (band.low, band.high) } else { (band.high, band.low) };
        let stops = [near, band.middle, far].map(|edge| sign * (edge - load));
        // Where no partner has room, two nodes outside their bands can still share the excess.
        let shared = (excess.abs() + stops[2]) / 2;
        let is_worth_sharing = !self.goal().is_hard() && 2 * shared > band.high - band.low;
        let room = stops.into_iter().find(|room| *room > 0).or(is_worth_sharing.then_some(shared))?;
        let (id, quota) = (self.layout.nodes[node].id, room.min(excess.abs()));
        let pair = match sign > 0 {
            true => Pair { giver: node, taker: partner, quota, reason: Reason::Above(self.goal(), id) },
            false => Pair { giver: partner, taker: node, quota, reason: Reason::Below(self.goal(), id) },
        };
        Some((pair, stops[1]))
    }

    /// The partitions that the giver can pass to the taker, without those that are too light to matter.
    fn pool(&self, pair: Pair, means: Means) -> Pool {
        let giver = &self.layout.nodes[pair.giver];
        let weight_min = (giver.load[self.measure as usize] / (16 * giver.held.len().max(1) as i64)).max(1);
        self.candidates(pair.giver, pair.taker, means, weight_min)
    }

    fn candidates(&self, from: usize, to: usize, means: Means, weight_min: i64) -> Pool {
        let (layout, node, is_hard) = (&*self.layout, &self.layout.nodes[from], self.goal().is_hard());
        let parts = match means {
            Means::Leadership | Means::LeadershipSwap => &node.led,
            Means::Copy | Means::Swap if is_hard || layout.request.scope == Scope::Cluster => &node.held,
            _ => &node.arrived,
        };
        let mut pool = Vec::new();
        for &part in parts {
            let step = Step { part, from, to, copies: means.copies() };
            if layout.allows(step, is_hard) && layout.weight(step, self.measure) >= weight_min {
                pool.push((self.key(step), (part as u32).wrapping_mul(0x9e37_79b1), part));
            }
        }
        pool.into_iter().collect()
    }

    /// Where every step has the weight one, its cost decides.
    fn key(&self, step: Step) -> i64 {
        let part = &self.layout.parts[step.part];
        match (self.counts(), step.copies) {
            (false, _) => self.layout.weight(step, self.measure),
            (true, true) => part.size,
            (true, false) => {
                i64::from(step.to != part.home_leader) + i64::from(step.from == part.home_leader)
            }
        }
    }

    fn transfer(&mut self, pair: Pair, copies: bool, pool: &mut Pool) -> bool {
        let (mut left, mut rejections) = (pair.quota, 0);
        while left > 0 && rejections < REJECTIONS_MAX {
            let step = |part| Step { part, from: pair.giver, to: pair.taker, copies };
            let best = match (self.counts(), copies) {
                (true, false) => pool.first().copied(),
                (true, true) => self.best_size(pair, pool),
                (false, _) => near(pool, left).min_by_key(|(weight, _, part)| {
                    let gain = left.min(*weight);
                    (i128::from(self.cost(step(*part))) * 64 / i128::from(gain), (weight - left).abs())
                }),
            };
            let Some(best) = best else { break };
            pool.remove(&best);
            let weight = self.layout.weight(step(best.2), self.measure);
            match self.attempt(&[step(best.2)], pair.reason) {
                true => (left, rejections) = (left - weight, 0),
                false => rejections += 1,
            }
        }
        left < pair.quota
    }

    /// The smallest replica, unless the disk usage of the two brokers needs larger ones anyway.
    fn best_size(&self, pair: Pair, pool: &Pool) -> Option<Candidate> {
        let bytes = |node| self.rules.excess(self.layout, Goal::DiskUsageDistribution, node);
        let per_step = |node, sign: i64| sign * bytes(node) / (sign * self.excess(node)).max(1);
        let ideal = match self.excess(pair.taker) < 0 {
            true => per_step(pair.taker, -1),
            false => per_step(pair.giver, 1),
        };
        let (ideal, layout) = (ideal.max(0), &*self.layout);
        near(pool, ideal).min_by_key(|&(size, _, part)| {
            let crowding = layout.topic_count(part, pair.taker) - layout.topic_count(part, pair.giver);
            ((size - ideal).abs() / (ideal / 8).max(SIZE_GRAIN), crowding)
        })
    }

    /// The bytes that a step adds to the plan.
    fn cost(&self, step: Step) -> i64 {
        let part = &self.layout.parts[step.part];
        if step.copies { part.cost(step.to) - part.cost(step.from) } else { 0 }
    }

    /// Exchanges heavy partitions for the lightest ones of the taker, which leaves the counts as they are.
    fn swap(&mut self, pair: Pair, means: Means, pool: &mut Pool) -> bool {
        let (mut returns, copies) = (self.candidates(pair.taker, pair.giver, means, 0), means.copies());
        let (mut left, mut rejections) = (pair.quota, 0);
        while left > 0 && rejections < REJECTIONS_MAX {
            let Some(&light) = returns.first() else { break };
            let ideal = left + light.0;
            let is_worthwhile = |heavy: &Candidate| 8 * (heavy.0 - light.0) >= heavy.0;
            let Some(heavy) = near(pool, ideal).filter(is_worthwhile).min_by_key(|it| (it.0 - ideal).abs())
            else {
                break;
            };
            let there = Step { part: heavy.2, from: pair.giver, to: pair.taker, copies };
            let back = Step { part: light.2, from: pair.taker, to: pair.giver, copies };
            let is_taken = self.attempt(&[there, back], pair.reason);
            if is_taken || rejections % 2 == 0 {
                pool.remove(&heavy);
            }
            if is_taken || rejections % 2 == 1 {
                returns.remove(&light);
            }
            (left, rejections) =
                if is_taken { (left - heavy.0 + light.0, 0) } else { (left, rejections + 1) };
        }
        left < pair.quota
    }

    /// Takes the steps if they improve the rule.
    pub(super) fn attempt(&mut self, steps: &[Step], reason: Reason) -> bool {
        let improves = self.rules.are_improved(self.layout, steps, self.rank);
        if improves {
            steps.iter().for_each(|step| self.layout.take(*step, reason));
            self.has_changed = true;
        }
        improves
    }
}

fn near(pool: &Pool, ideal: i64) -> impl Iterator<Item = Candidate> {
    let below = pool.range(..(ideal, 0, 0)).rev().take(NEIGHBOURS);
    below.chain(pool.range((ideal, 0, 0)..).take(NEIGHBOURS)).copied()
}
