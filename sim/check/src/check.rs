//! Searching a model, and what is found.

use std::net::SocketAddr;
use std::thread;
use std::time::Duration;

use klamm_core::flaw::Flaw;
use klamm_sim::checkers::Check;
use stateright::{Checker as _, Expectation, HasDiscoveries, Model as _};

use crate::model::Model;
use crate::models::Subject;
use crate::step::Step;
use crate::telling::Line;

/// How often progress is told.
const REPORT_EVERY: Duration = Duration::from_millis(50);

/// How to search.
#[derive(Clone, Copy, Debug)]
pub struct Settings {
    /// A deliberate mistake in the nodes.
    pub flaw: Option<Flaw>,
    /// How many steps a path may have; as many as there are if `None`.
    pub depth: Option<usize>,
    /// With one, the path to a violation is the shortest there is.
    pub threads: usize,
}

impl Default for Settings {
    fn default() -> Self {
        Self { flaw: None, depth: None, threads: 1 }
    }
}

/// How far a search is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Progress {
    /// Different states that were reached.
    pub states: usize,
    /// Steps that were tried.
    pub steps: usize,
    /// Steps of the longest path.
    pub depth: usize,
}

/// What must never be, and how it comes to that.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Violation {
    /// The property that does not hold.
    pub property: &'static str,
    /// In words.
    pub sentence: String,
    /// The check of the simulator that reports the same.
    pub check: Check,
    /// Step by step.
    pub steps: Vec<Step>,
    /// The same for people.
    pub path: Vec<Line>,
}

/// What a search has found.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Outcome {
    /// How far it came.
    pub progress: Progress,
    /// The first violation.
    pub violation: Option<Violation>,
    /// What has to be possible and never was: if there is any, the model proves nothing.
    pub unreached: Vec<&'static str>,
    /// Whether there was nothing left to try.
    pub is_complete: bool,
}

/// Tries every order of steps. `progress` is told how far the search is, some times a second.
pub fn check(subject: &Subject, settings: Settings, mut progress: impl FnMut(Progress)) -> Outcome {
    search(subject, settings, &mut progress)
}

/// Not generic, so that the search is compiled and optimised here and not where it is called.
fn search(subject: &Subject, settings: Settings, progress: &mut dyn FnMut(Progress)) -> Outcome {
    let mut builder = (subject.model)(settings.flaw)
        .checker()
        .threads(settings.threads)
        .finish_when(HasDiscoveries::AnyFailures);
    if let Some(depth) = settings.depth {
        // Stateright counts the first state, too, and does not look at those of the last depth.
        builder = builder.target_max_depth(depth + 2);
    }
    let mut checker = builder.spawn_bfs();
    let handles = checker.handles();
    let now = |checker: &_| far(checker);
    while !handles.iter().all(thread::JoinHandle::is_finished) {
        progress(now(&checker));
        thread::sleep(REPORT_EVERY);
    }
    for handle in handles {
        handle.join().expect("a search ends");
    }
    let progress = now(&checker);
    let discoveries = checker.discoveries();
    let properties = checker.model().properties();
    let is_found = |name: &str| discoveries.contains_key(name);
    let violated = properties.iter().find(|it| it.expectation == Expectation::Always && is_found(it.name));
    let unreached =
        properties.iter().filter(|it| it.expectation == Expectation::Sometimes && !is_found(it.name));
    Outcome {
        progress,
        violation: violated
            .map(|it| violation(checker.model(), it.name, discoveries[it.name].clone().into_actions())),
        unreached: if violated.is_some() { Vec::new() } else { unreached.map(|it| it.name).collect() },
        is_complete: violated.is_none() && settings.depth.is_none_or(|depth| progress.depth <= depth),
    }
}

fn far(checker: &impl stateright::Checker<Model>) -> Progress {
    Progress {
        states: checker.unique_state_count(),
        steps: checker.state_count(),
        depth: checker.max_depth().saturating_sub(1),
    }
}

fn violation(model: &Model, property: &'static str, steps: Vec<Step>) -> Violation {
    let mut world = model.init_states().swap_remove(0);
    let path = steps.iter().map(|step| Line::tell(&mut world, *step)).collect();
    let broken = world.truth.broken.expect("a violation breaks a rule");
    Violation { property, sentence: broken.sentence, check: broken.rule.check(), steps, path }
}

/// Opens stateright's explorer at an address, and serves it until the process ends.
pub fn serve(subject: &Subject, flaw: Option<Flaw>, address: SocketAddr) {
    let _ = (subject.model)(flaw).checker().serve(address);
}
