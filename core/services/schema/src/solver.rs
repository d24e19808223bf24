//! Decides the compatibility of two recursive schemas, given the rules for one pair of types.
//!
//! A pair of a reader's and a writer's type is compatible unless one of its needs fails. Each pair is examined once, and a
//! failure is propagated to the pairs that need it. There is no recursion, so a chain of references may have any length.

use std::collections::{BTreeMap, VecDeque};

use crate::definition::Incompatibility;
use crate::limits;

/// What one pair of types needs in order to be compatible. A `step` extends the path in the report, unless it is empty.
pub(crate) struct Needs<'a, P> {
    list: Vec<(&'a str, Need<'a, P>)>,
    work: usize,
}

enum Need<'a, P> {
    Broken {
        rule: &'static str,
        message: Box<dyn Fn() -> String + 'a>,
    },
    /// One of several pairs. The others are examined only after `first` has failed, and `first` explains a failure.
    Pair {
        first: P,
        others: Option<Box<dyn Iterator<Item = P> + 'a>>,
        has_failed: bool,
    },
}

impl<'a, P> Needs<'a, P> {
    /// The pair breaks a rule.
    pub(crate) fn broken(&mut self, step: &'a str, rule: &'static str, message: impl Fn() -> String + 'a) {
        self.list.push((step, Need::Broken { rule, message: Box::new(message) }));
    }

    /// Another pair must be compatible.
    pub(crate) fn pair(&mut self, step: &'a str, first: P) {
        self.list.push((step, Need::Pair { first, others: None, has_failed: false }));
    }

    /// One of the pairs must be compatible. Returns false, and adds nothing, if there is none.
    #[must_use]
    pub(crate) fn any(&mut self, step: &'a str, mut pairs: impl Iterator<Item = P> + 'a) -> bool {
        let Some(first) = pairs.next() else { return false };
        self.list.push((step, Need::Pair { first, others: Some(Box::new(pairs)), has_failed: false }));
        true
    }

    /// `pair` must be compatible. If it is not, the report has `reason`, a pair that always fails.
    pub(crate) fn explained(&mut self, step: &'a str, reason: P, pair: P)
    where
        P: 'a,
    {
        let others = Box::new(std::iter::once(pair));
        self.list.push((step, Need::Pair { first: reason, others: Some(others), has_failed: false }));
    }

    /// Whether the limit is reached, so that further needs make no difference.
    pub(crate) fn is_exhausted(&self) -> bool {
        self.work > limits::COMPARISON_STEPS
    }

    /// Counts work that added no need towards [`limits::COMPARISON_STEPS`].
    pub(crate) fn spend(&mut self, steps: usize) {
        self.work += steps;
    }
}

/// Why `root` is incompatible, nearest causes first. `rules` lists the needs of a pair.
pub(crate) fn solve<'a, P: Copy + Ord>(
    root: P,
    mut rules: impl FnMut(P, &mut Needs<'a, P>),
) -> Vec<Incompatibility> {
    let mut solver = Solver { goals: Vec::new(), ids: BTreeMap::new(), failed_needs: Vec::new(), work: 0 };
    solver.id(root);
    let mut next = 0;
    while next < solver.goals.len() {
        let mut needs = Needs { list: Vec::new(), work: solver.work + 1 };
        rules(solver.goals[next].pair, &mut needs);
        solver.add(next, needs);
        if solver.work > limits::COMPARISON_STEPS {
            let message = format!("Comparing the schemas takes more than {} steps", limits::COMPARISON_STEPS);
            return vec![Incompatibility { rule: "COMPARISON_TOO_COMPLEX", path: "/".into(), message }];
        }
        next += 1;
    }
    solver.report()
}

struct Goal<'a, P> {
    pair: P,
    needs: Vec<(&'a str, Need<'a, P>)>,
    has_failed: bool,
    /// The goals that rely on this one, each with the position of its need.
    dependents: Vec<(usize, usize)>,
}

struct Solver<'a, P> {
    goals: Vec<Goal<'a, P>>,
    ids: BTreeMap<P, usize>,
    /// Needs whose current alternative has failed.
    failed_needs: Vec<(usize, usize)>,
    work: usize,
}

impl<'a, P: Copy + Ord> Solver<'a, P> {
    fn id(&mut self, pair: P) -> usize {
        *self.ids.entry(pair).or_insert_with(|| {
            self.goals.push(Goal { pair, needs: Vec::new(), has_failed: false, dependents: Vec::new() });
            self.goals.len() - 1
        })
    }

    fn add(&mut self, goal: usize, needs: Needs<'a, P>) {
        self.work = needs.work;
        for (position, (_, need)) in needs.list.iter().enumerate() {
            match need {
                Need::Broken { .. } => self.failed_needs.push((goal, position)),
                Need::Pair { first, .. } => self.rely(*first, (goal, position)),
            }
        }
        self.goals[goal].needs = needs.list;
        self.propagate();
    }

    fn rely(&mut self, pair: P, need: (usize, usize)) {
        self.work += 1;
        let id = self.id(pair);
        if self.goals[id].has_failed {
            self.failed_needs.push(need);
        } else {
            self.goals[id].dependents.push(need);
        }
    }

    fn propagate(&mut self) {
        while self.work <= limits::COMPARISON_STEPS
            && let Some((id, position)) = self.failed_needs.pop()
        {
            self.work += 1;
            let goal = &mut self.goals[id];
            if let Need::Pair { others, has_failed, .. } = &mut goal.needs[position].1 {
                if let Some(alternative) = others.as_mut().and_then(Iterator::next) {
                    self.rely(alternative, (id, position));
                    continue;
                }
                *has_failed = true;
            }
            goal.has_failed = true;
            self.failed_needs.append(&mut goal.dependents);
        }
    }

    /// Visits each failed goal once. A goal that only breaks a rule is reported for each place that needs it.
    fn report(&self) -> Vec<Incompatibility> {
        let mut found = Vec::new();
        let mut origins: BTreeMap<usize, (usize, &str)> = BTreeMap::new();
        let mut queue = VecDeque::from([0]);
        while let Some(id) = queue.pop_front() {
            for (step, need) in &self.goals[id].needs {
                let mut need = need;
                if let Need::Pair { first, has_failed: true, .. } = need {
                    let cause = self.ids[first];
                    if let [("", only @ Need::Broken { .. })] = &self.goals[cause].needs[..] {
                        need = only;
                    } else if cause != 0 && !origins.contains_key(&cause) {
                        origins.insert(cause, (id, step));
                        queue.push_back(cause);
                    }
                }
                let Need::Broken { rule, message } = need else { continue };
                let it = Incompatibility { rule, path: path(&origins, id, step), message: message() };
                if !found.contains(&it) {
                    found.push(it);
                }
                if found.len() == limits::INCOMPATIBILITIES {
                    return found;
                }
            }
        }
        assert_eq!(found.is_empty(), !self.goals[0].has_failed, "a failure has a cause");
        found
    }
}

/// The steps from the root to a goal, and one more. A very long path loses its start.
fn path(origins: &BTreeMap<usize, (usize, &str)>, goal: usize, last: &str) -> String {
    let ancestors = std::iter::successors(Some((goal, last)), |(id, _)| origins.get(id).copied());
    let mut steps: Vec<&str> = ancestors
        .take(10 * limits::SCHEMA_DEPTH)
        .map(|(_, step)| step)
        .filter(|step| !step.is_empty())
        .collect();
    steps.reverse();
    format!("/{}", steps.join("/"))
}
