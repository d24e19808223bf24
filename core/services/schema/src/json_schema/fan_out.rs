//! A bound on the cost of explaining why a record is invalid.
//!
//! The validator decides in polynomial time. Its error, however, has the errors of all branches of an `anyOf` or `oneOf`, and
//! with references their number can be exponential in the nesting of the record.

use serde_json::Value as Json;

use super::graph::{Graph, Id, Shape};
use crate::limits;

/// Up to this many schemas for one value, a record of any size is explained.
const SMALL: usize = 16;
/// The limit for the product of the schemas for one value and the bytes of the record.
const PRODUCT: usize = 500_000;

/// For each nesting of a record, the most ways in which schemas can apply to one of its values.
#[derive(Debug)]
pub(super) struct FanOut(Vec<usize>);

impl FanOut {
    pub(super) fn new(graph: &Graph<'_>, root: Id) -> Self {
        let mut inner = vec![0; graph.nodes.len()];
        let mut by_depth = Vec::new();
        loop {
            let mut level = vec![0; graph.nodes.len()];
            (0..level.len()).for_each(|id| count(graph, id, &inner, &mut level));
            by_depth.push(level[root]);
            if level == inner || level[root] > PRODUCT || by_depth.len() > limits::RECORD_DEPTH {
                return Self(by_depth);
            }
            inner = level;
        }
    }

    pub(super) fn can_explain(&self, record: &Json, bytes: usize) -> bool {
        let ways = self.0[depth(record).min(self.0.len() - 1)];
        ways <= SMALL || ways.saturating_mul(bytes) <= PRODUCT
    }
}

/// Sets `level[id]`, which is 0 until then. `inner` has the results for one level of nesting less.
fn count(graph: &Graph<'_>, id: Id, inner: &[usize], level: &mut [usize]) {
    if level[id] > 0 {
        return;
    }
    let (same_value, nested): (Vec<Id>, usize) = match &graph[id].shape {
        Shape::All(list) | Shape::AnyOf(list) | Shape::OneOf(list) => (list.clone(), 0),
        Shape::Conditional([_, outcomes @ ..]) => (outcomes.to_vec(), 0),
        Shape::Not(_) | Shape::Unevaluated(_) => (Vec::new(), 0),
        Shape::Keywords(keywords) => {
            let (members, items) = (&keywords.members, &keywords.items);
            let exclusive = members.properties.values().chain(&items.prefix);
            let largest = exclusive
                .chain([&members.additional, &members.names, &items.rest])
                .map(|&it| inner[it])
                .max();
            let all = members
                .patterns
                .values()
                .map(|&it| inner[it])
                .fold(largest.unwrap_or(0), usize::saturating_add);
            (members.dependent_schemas.values().copied().collect(), all)
        }
    };
    same_value.iter().for_each(|&it| count(graph, it, inner, level));
    level[id] = same_value.iter().map(|&it| level[it]).fold(nested, usize::saturating_add).max(1);
}

fn depth(json: &Json) -> usize {
    match json {
        Json::Array(items) => items.iter().map(|it| 1 + depth(it)).max().unwrap_or(0),
        Json::Object(members) => members.values().map(|it| 1 + depth(it)).max().unwrap_or(0),
        _ => 0,
    }
}
