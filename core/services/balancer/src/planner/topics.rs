//! Spreads the replicas of each topic.

use super::goal::Goal;
use super::layout::{Layout, Step};
use super::request::Reason;
use super::rules::Rules;

/// A broker is given up after this many partners that could not help, and a partner after as many rejected replicas.
const FAILURES_MAX: usize = 8;

/// Returns whether anything has moved.
pub(super) fn spread(layout: &mut Layout<'_>, rules: &Rules, rank: usize) -> bool {
    let mut has_changed = false;
    for topic in 0..layout.topics.len() {
        for node in rules.0[rank].topic_violators(layout, topic) {
            has_changed |= Imbalance { rules, rank, topic, node }.relieve(layout);
        }
    }
    has_changed
}

/// A node with too many or too few replicas of a topic.
struct Imbalance<'a> {
    rules: &'a Rules,
    rank: usize,
    topic: usize,
    node: usize,
}

impl Imbalance<'_> {
    fn count(&self, layout: &Layout<'_>, node: usize) -> i64 {
        layout.topic_count(layout.topics[self.topic].parts.start, node)
    }

    fn excess(&self, layout: &Layout<'_>) -> i64 {
        self.rules.0[self.rank].bands[self.topic].excess(self.count(layout, self.node))
    }

    fn relieve(&self, layout: &mut Layout<'_>) -> bool {
        let sign = self.excess(layout).signum();
        let mut partners: Vec<_> = (0..layout.nodes.len()).filter(|it| layout.nodes[*it].accepts).collect();
        partners.sort_by_key(|partner| sign * self.count(layout, *partner));
        let (mut has_changed, mut failures) = (false, 0);
        for partner in partners {
            if self.excess(layout) == 0 || failures == FAILURES_MAX {
                break;
            }
            let (from, to) = if sign > 0 { (self.node, partner) } else { (partner, self.node) };
            let steps = self.candidates(layout, from, to);
            let has_moved = self.transfer(layout, &steps);
            has_changed |= has_moved;
            failures += usize::from(!has_moved && !steps.is_empty());
        }
        has_changed
    }

    /// The topic's replicas that can move, smallest first.
    fn candidates(&self, layout: &Layout<'_>, from: usize, to: usize) -> Vec<Step> {
        let parts = layout.nodes[from].held.range(layout.topics[self.topic].parts.clone());
        let steps = parts.map(|&part| Step { part, from, to, copies: true });
        let mut steps: Vec<_> = steps.filter(|step| layout.allows(*step, false)).collect();
        steps.sort_by_key(|step| layout.parts[step.part].size);
        steps
    }

    fn transfer(&self, layout: &mut Layout<'_>, steps: &[Step]) -> bool {
        let (goal, id) = (Goal::TopicReplicaDistribution, layout.nodes[self.node].id);
        let reason = if self.excess(layout) > 0 { Reason::Above(goal, id) } else { Reason::Below(goal, id) };
        let (mut has_moved, mut failures) = (false, 0);
        for &step in steps {
            let is_even = self.count(layout, step.from) - self.count(layout, step.to) < 2;
            if is_even || self.excess(layout) == 0 || failures == FAILURES_MAX {
                break;
            }
            if self.rules.are_improved(layout, &[step], self.rank) {
                layout.take(step, reason);
            } else if let Some(back) = self.exchange(layout, step) {
                layout.take(step, reason);
                layout.take(back, Reason::Exchange(id));
            } else {
                failures += 1;
                continue;
            }
            has_moved = true;
        }
        has_moved
    }

    /// A replica of another topic that makes up for a step under the other goals.
    fn exchange(&self, layout: &Layout<'_>, step: Step) -> Option<Step> {
        let (own, held) = (&layout.topics[self.topic].parts, &layout.nodes[step.to].held);
        let others = held.range(own.end..).chain(held.range(..own.start));
        let steps = others.map(|&part| Step { part, from: step.to, to: step.from, copies: true });
        let mut steps = steps.filter(|back| layout.allows(*back, false)).take(FAILURES_MAX);
        steps.find(|back| self.rules.are_improved(layout, &[step, *back], self.rank))
    }
}
