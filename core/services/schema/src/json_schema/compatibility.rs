//! Whether a reader's schema accepts every document of a writer's. This file has the combinations of schemas, and
//! [`super::rules`] has the other keywords. A change is refused unless the rules show that it is safe.

use std::collections::{BTreeMap, BTreeSet};
use std::hash::{DefaultHasher, Hash, Hasher};
use std::mem::discriminant;

use super::disjoint::Disjoint;
use super::graph::{ANYTHING, Graph, Id, Shape};
use super::rewrite::{self, Definitions};
use super::rules::{Claim, Goal, Needs, Rules};
use super::types::Types;
use crate::definition::{Incompatibility, Policy};
use crate::{limits, solver};

const OVERLAP: Claim = Claim::Refused(
    "ONE_OF_BRANCHES_OVERLAP",
    "A document of the writer may match several branches of the reader's oneOf, which makes it invalid. Use anyOf, or give \
     each branch a required property with its own const",
);
const NOT_CHANGED: Claim =
    Claim::Refused("NOT_TYPE_EXTENDED", "The reader's keyword not excludes values that the writer allows");
const CONDITION_CHANGED: Claim = Claim::Refused(
    "CONDITION_CHANGED",
    "The reader has a keyword if that the writer does not have in the same form",
);

pub(super) fn incompatibilities<'a>(
    graph: &'a Graph<'a>,
    reader: Id,
    writer: Id,
    policy: Policy,
) -> Vec<Incompatibility> {
    let (keys, listed, positions) = Default::default();
    let mut comparison = Comparison { graph, rules: Rules::new(graph, policy), keys, listed, positions };
    let root = Goal { claim: Claim::Accepts, reader, writer, types: Types::ALL, is_exact: false };
    solver::solve(root, |goal, needs| comparison.examine(goal, needs))
}

struct Comparison<'a> {
    graph: &'a Graph<'a>,
    rules: Rules<'a>,
    keys: BTreeMap<Id, u64>,
    /// The combinations whose branches are in `positions`.
    listed: BTreeSet<Id>,
    /// By the combination and the key of the branch.
    positions: BTreeMap<(Id, u64), usize>,
}

impl<'a> Comparison<'a> {
    fn examine(&mut self, goal: Goal, needs: &mut Needs<'a>) {
        let graph = self.graph;
        match goal.claim {
            Claim::Refused(rule, message) => needs.broken("", rule, move || message.into()),
            Claim::Identical => self.identical(goal, needs),
            Claim::Accepts | Claim::SomeBranchAccepts => {
                let (reader, writer) = (graph.resolved(goal.reader), graph.resolved(goal.writer));
                let types = goal.types & graph[writer].types;
                if (reader, writer, types) != (goal.reader, goal.writer, goal.types) {
                    needs.pair("", Goal { reader, writer, types, ..goal });
                } else if reader != ANYTHING && types != Types::NONE {
                    self.accepts(goal, needs);
                }
            }
            Claim::EachBranchIsAccepted => {
                let claim = Claim::SomeBranchAccepts;
                self.branches(goal.writer)
                    .iter()
                    .for_each(|&writer| needs.pair("", Goal { claim, writer, ..goal }));
            }
            Claim::OnlyBranchAccepts(at) => {
                needs.pair("", goal.accepts(self.branches(goal.reader)[at], goal.writer));
                self.excluded_by_others(goal, at, needs);
            }
            Claim::OtherBranchesExclude(at) => self.excluded_by_others(goal, at, needs),
        }
    }

    fn accepts(&mut self, goal: Goal, needs: &mut Needs<'a>) {
        let graph = self.graph;
        let is_exclusive = goal.claim == Claim::Accepts && self.rules.is_exclusive(goal);
        match (&graph[goal.reader].shape, &graph[goal.writer].shape) {
            (Shape::All(parts), _) => {
                parts.iter().for_each(|&it| needs.pair("", goal.accepts(it, goal.writer)))
            }
            (Shape::OneOf(_), Shape::OneOf(_)) if is_exclusive => self.one_of(goal, needs),
            (Shape::AnyOf(branches) | Shape::OneOf(branches), Shape::OneOf(_)) => {
                // Taken apart, the writer's branches no longer exclude each other. A nested `oneOf` may depend on that.
                let whole = branches.iter().map(move |&it| goal.accepts(it, goal.writer));
                let _ = needs
                    .any("", [Goal { claim: Claim::EachBranchIsAccepted, ..goal }].into_iter().chain(whole));
            }
            (_, Shape::AnyOf(branches) | Shape::OneOf(branches)) => {
                branches.iter().for_each(|&writer| needs.pair("", Goal { writer, ..goal }));
            }
            (Shape::AnyOf(_) | Shape::OneOf(_), _) if goal.types.each().count() > 1 => {
                goal.types.each().for_each(|types| needs.pair("", Goal { types, ..goal }));
            }
            (Shape::AnyOf(_), _) => self.some_branch(goal, false, needs),
            (Shape::OneOf(_), _) => self.some_branch(goal, is_exclusive, needs),
            (_, Shape::All(_)) => {
                let has_parts = needs.any("", self.writer_parts(goal));
                assert!(has_parts, "a conjunction has parts");
            }
            (Shape::Keywords(reader), Shape::Keywords(writer)) => {
                self.rules.compare(goal, reader, writer, needs)
            }
            (Shape::Keywords(_), _) => needs.pair("", goal.accepts(goal.reader, ANYTHING)),
            (Shape::Not(reader), Shape::Not(writer)) => {
                needs.explained("", NOT_CHANGED.into(), goal.reversed(*reader, *writer))
            }
            (Shape::Not(reader), _) => {
                let mut disjoint = Disjoint::new(graph);
                if !disjoint.test(*reader, goal.writer, goal.types) {
                    needs.pair("", NOT_CHANGED.into());
                }
                needs.spend(disjoint.steps);
            }
            (Shape::Conditional([condition, then, otherwise]), Shape::Conditional(writer)) => {
                needs.explained("", CONDITION_CHANGED.into(), goal.reversed(*condition, writer[0]));
                needs.explained("", CONDITION_CHANGED.into(), goal.reversed(writer[0], *condition));
                needs.pair("", goal.accepts(*then, writer[1]));
                needs.pair("", goal.accepts(*otherwise, writer[2]));
            }
            (Shape::Conditional([_, outcomes @ ..]), _) => {
                outcomes.iter().for_each(|&it| {
                    needs.explained("", CONDITION_CHANGED.into(), goal.accepts(it, goal.writer))
                });
            }
            (Shape::Unevaluated(reader), writer) => {
                let writer = if let Shape::Unevaluated(owner) = writer { *owner } else { ANYTHING };
                needs.pair("", Goal { claim: Claim::Identical, reader: *reader, writer, ..goal });
            }
        }
    }

    /// The reader's combination accepts the writer's values of one type.
    fn some_branch(&mut self, goal: Goal, is_exclusive: bool, needs: &mut Needs<'a>) {
        let (graph, branches) = (self.graph, self.branches(goal.reader));
        let positions = self.counterpart(goal.reader, goal.writer).into_iter().chain(0..branches.len());
        let mut candidates =
            positions.filter(move |&at| graph[branches[at]].types.overlaps(goal.types)).peekable();
        needs.spend(branches.len() / 64);
        if candidates.peek().is_none() {
            return needs.broken("", "SUM_TYPE_NARROWED", move || {
                format!("No branch of the reader accepts the writer's type {}", goal.types)
            });
        }
        let by_branch = candidates.map(move |at| match is_exclusive {
            true => Goal { claim: Claim::OnlyBranchAccepts(at), ..goal },
            false => goal.accepts(branches[at], goal.writer),
        });
        let is_combination = move |it: &Goal| {
            matches!(graph[graph.resolved(it.writer)].shape, Shape::AnyOf(_) | Shape::OneOf(_))
        };
        let combinations = self.writer_parts(goal).filter(is_combination);
        let others = self.writer_parts(goal).filter(move |it| !is_combination(it));
        let has_candidates = needs.any("", combinations.chain(by_branch).chain(others));
        assert!(has_candidates, "a branch has the type");
    }

    /// A document of the writer matches exactly one of the writer's branches. So it cannot match two branches of the reader
    /// that are each within a different one of those. Every other branch must exclude all others.
    fn one_of(&mut self, goal: Goal, needs: &mut Needs<'a>) {
        needs.pair("", Goal { claim: Claim::SomeBranchAccepts, ..goal });
        let (readers, writers) = (self.branches(goal.reader), self.branches(goal.writer));
        let mut taken = BTreeSet::new();
        let same: Vec<_> = readers
            .iter()
            .map(|&it| self.counterpart(goal.writer, it).filter(|&at| taken.insert(at)))
            .collect();
        let mut free = (0..writers.len()).filter(|at| !taken.contains(at));
        for (at, (&reader, same)) in readers.iter().zip(same).enumerate() {
            let within = same.or_else(|| free.next()).map(|it| goal.reversed(reader, writers[it]));
            let apart = Goal { claim: Claim::OtherBranchesExclude(at), writer: reader, ..goal };
            let _ = needs.any("", [Some(OVERLAP.into()), within, Some(apart)].into_iter().flatten());
        }
    }

    fn excluded_by_others(&self, goal: Goal, own: usize, needs: &mut Needs<'a>) {
        let mut disjoint = Disjoint::new(self.graph);
        let mut others = self.branches(goal.reader).iter().enumerate().filter(|(at, _)| *at != own);
        if !others.all(|(_, &it)| {
            disjoint.steps <= limits::COMPARISON_STEPS && disjoint.test(it, goal.writer, goal.types)
        }) {
            needs.pair("", OVERLAP.into());
        }
        needs.spend(disjoint.steps);
    }

    fn identical(&self, goal: Goal, needs: &mut Needs<'a>) {
        let (reader, writer) = (&self.graph[goal.reader], &self.graph[goal.writer]);
        if !rewrite::have_same_assertions(reader.source, writer.source, Definitions::Ignored)
            || reader.draft != writer.draft
            || reader.children.len() != writer.children.len()
        {
            return needs.broken("", "UNEVALUATED_CONTENT_CHANGED", || {
                "A schema that combines unevaluatedProperties or unevaluatedItems with other schemas must not change".into()
            });
        }
        for (&reader, &writer) in reader.children.iter().zip(&writer.children) {
            needs.pair("", Goal { reader, writer, ..goal });
        }
    }

    /// If the writer is a conjunction, it is enough that the reader accepts one part. The most similar comes first.
    fn writer_parts(&mut self, goal: Goal) -> impl Iterator<Item = Goal> + use<'a> {
        let graph = self.graph;
        let parts =
            if matches!(graph[goal.writer].shape, Shape::All(_)) { self.branches(goal.writer) } else { &[] };
        let same = if parts.is_empty() { None } else { self.counterpart(goal.writer, goal.reader) };
        let shape = move |id: Id| discriminant(&graph[graph.resolved(id)].shape);
        let similar = parts.iter().filter(move |&&it| shape(it) == shape(goal.reader));
        let ordered = same.map(|at| &parts[at]).into_iter().chain(similar).chain(parts);
        ordered.map(move |&writer| Goal { writer, ..goal })
    }

    fn branches(&self, id: Id) -> &'a [Id] {
        match &self.graph[id].shape {
            Shape::All(list) | Shape::AnyOf(list) | Shape::OneOf(list) => list,
            _ => &[],
        }
    }

    /// The branch of `combination` that is probably another version of `schema`. Trying it first avoids quadratic time.
    fn counterpart(&mut self, combination: Id, schema: Id) -> Option<usize> {
        if self.listed.insert(combination) {
            for (at, &branch) in self.branches(combination).iter().enumerate() {
                let key = self.key(branch);
                self.positions.entry((combination, key)).or_insert(at);
            }
        }
        let key = self.key(schema);
        self.positions.get(&(combination, key)).copied()
    }

    /// A hash of the shape, and of the title or the text. A collision only costs time.
    fn key(&mut self, id: Id) -> u64 {
        let id = self.graph.resolved(id);
        let node = &self.graph[id];
        *self.keys.entry(id).or_insert_with(|| {
            let mut hasher = DefaultHasher::new();
            discriminant(&node.shape).hash(&mut hasher);
            node.source.get("title").unwrap_or(node.source).hash(&mut hasher);
            hasher.finish()
        })
    }
}
