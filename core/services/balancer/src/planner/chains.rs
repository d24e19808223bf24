//! Passes leaderships along a chain of brokers, between two that share no partition. That copies no data.

use std::collections::VecDeque;

use super::layout::{Layout, Step};
use super::spread::{Pair, Spread};

/// Brings a node into its band for leaders.
pub(super) fn relieve(spread: &mut Spread<'_, '_>, node: usize) {
    while spread.excess(node) != 0 {
        let Some((pair, path)) = search(spread, node) else { return };
        let hops: Vec<Vec<Step>> =
            path.windows(2).map(|hop| handovers(spread.layout, hop[0], hop[1])).collect();
        let mut left = pair.quota;
        for index in 0..hops.iter().map(Vec::len).min().unwrap_or(0) {
            let steps: Vec<_> = hops.iter().map(|steps| steps[index]).collect();
            left -= i64::from(left > 0 && spread.attempt(&steps, pair.reason));
        }
        if left == pair.quota {
            return;
        }
    }
}

/// The shortest path, from giver to taker, between a node and a partner that can help it.
fn search(spread: &Spread<'_, '_>, node: usize) -> Option<(Pair, Vec<usize>)> {
    let (layout, gives) = (&*spread.layout, spread.excess(node) > 0);
    let mut previous = vec![None; layout.nodes.len()];
    let mut queue = VecDeque::from([node]);
    while let Some(at) = queue.pop_front() {
        if let Some((pair, _)) = spread.pair(node, at) {
            let mut path: Vec<_> = std::iter::successors(Some(at), |at| previous[*at]).collect();
            if gives {
                path.reverse();
            }
            return Some((pair, path));
        }
        for &part in if gives { &layout.nodes[at].led } else { &layout.nodes[at].held } {
            for next in layout.parts[part].slots.iter().map(|slot| slot.node) {
                let (from, to) = if gives { (at, next) } else { (next, at) };
                let is_new = next != node && previous[next].is_none() && layout.nodes[next].may_lead;
                if is_new && layout.allows(Step { part, from, to, copies: false }, false) {
                    previous[next] = Some(at);
                    queue.push_back(next);
                }
            }
        }
    }
    None
}

fn handovers(layout: &Layout<'_>, from: usize, to: usize) -> Vec<Step> {
    let steps = layout.nodes[from].led.iter().map(|&part| Step { part, from, to, copies: false });
    steps.filter(|step| layout.allows(*step, false)).collect()
}
