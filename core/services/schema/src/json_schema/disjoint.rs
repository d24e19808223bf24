//! Whether no value satisfies two schemas. The answer is "no" where that cannot be shown quickly.

use super::graph::{Graph, Id, Shape};
use super::keywords::{Bound, Counts, Keywords, Members};
use super::types::Types;

/// The pairs of subschemas that one question may visit. It also bounds the recursion.
const VISITS: usize = 200;

pub(super) struct Disjoint<'g, 'a> {
    graph: &'g Graph<'a>,
    visits: usize,
    /// The work of all questions so far.
    pub(super) steps: usize,
}

impl<'g, 'a> Disjoint<'g, 'a> {
    pub(super) fn new(graph: &'g Graph<'a>) -> Self {
        Self { graph, visits: 0, steps: 0 }
    }

    /// Considers only values of `types`.
    pub(super) fn test(&mut self, a: Id, b: Id, types: Types) -> bool {
        self.visits = 0;
        self.schemas(a, b, types)
    }

    fn schemas(&mut self, a: Id, b: Id, types: Types) -> bool {
        let graph = self.graph;
        let types = types & graph[a].types & graph[b].types;
        (self.visits, self.steps) = (self.visits + 1, self.steps + 1);
        if types == Types::NONE || self.visits > VISITS {
            return types == Types::NONE;
        }
        for (one, other) in [(a, b), (b, a)] {
            match &graph[one].shape {
                Shape::All(parts) => return parts.iter().any(|&it| self.schemas(it, other, types)),
                Shape::AnyOf(list) | Shape::OneOf(list) => {
                    return list.iter().all(|&it| self.schemas(it, other, types));
                }
                _ => {}
            }
        }
        match (&graph[a].shape, &graph[b].shape) {
            (Shape::Keywords(a), Shape::Keywords(b)) => self.keywords(a, b, types),
            _ => false,
        }
    }

    fn keywords(&mut self, a: &Keywords<'_>, b: &Keywords<'_>, types: Types) -> bool {
        if let (Some(a), Some(b)) = (&a.values, &b.values) {
            self.steps += a.len();
            return a.iter().all(|(key, value)| !b.contains_key(key) || !types.overlaps(Types::of(value)));
        }
        types.named().all(|(_, types)| match types {
            Types::NUMBER | Types::INTEGER => {
                is_above(&a.minimum, &b.maximum) || is_above(&b.minimum, &a.maximum)
            }
            Types::STRING => are_apart(a.length, b.length),
            Types::ARRAY => are_apart(a.items.count, b.items.count),
            Types::OBJECT => self.objects(&a.members, &b.members),
            _ => false,
        })
    }

    /// Looks for a required property that has no common value.
    fn objects(&mut self, a: &Members<'_>, b: &Members<'_>) -> bool {
        let schema = |members: &Members<'_>, name: &str| {
            members
                .properties
                .get(name)
                .copied()
                .or(members.patterns.is_empty().then_some(members.additional))
        };
        are_apart(a.count, b.count)
            || a.required.union(&b.required).any(|name| {
                self.steps += 1;
                schema(a, name).zip(schema(b, name)).is_some_and(|(a, b)| self.schemas(a, b, Types::ALL))
            })
    }
}

fn is_above(minimum: &Option<Bound>, maximum: &Option<Bound>) -> bool {
    let (Some(low), Some(high)) = (minimum, maximum) else { return false };
    let limit = -&high.value;
    low.value > limit || (low.value == limit && (low.is_exclusive || high.is_exclusive))
}

fn are_apart(a: Counts, b: Counts) -> bool {
    a.min > b.max || b.min > a.max
}
