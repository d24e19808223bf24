//! Workloads that other crates add: their own participants, checks and injected bugs, next to one or more simulated clusters.
//!
//! A [`Workload`] names its clusters and topics, and creates an [`Activity`] for each run. The activity reaches brokers, timers
//! and the trace through the [`Stage`]. `klamm-sim-host` has an activity that hosts services.
//!
//! | phase | what happens |
//! |---|---|
//! | faults | Brokers, networks and the activity's processes fail, as the seed decides. |
//! | recovery | Everything is healed. [`Activity::unfinished`] must return `None` within a minute. |
//! | final check | [`Activity::finish`] compares the activity's history with the logs. |
//! | audit | Each cluster is audited as in any other run. |
//!
//! The clusters of a workload never have a legal reason to lose an acknowledged record: they sync before they acknowledge, and
//! faults damage at most one of three copies.

mod counts;
mod layout;
pub(crate) mod play;
mod stage;
mod validators;

use core::fmt;
use std::sync::{Arc, PoisonError, RwLock};

use klamm_core::config::Config;

pub use crate::faults::processes::{Injection, ProcessFault};
pub use counts::WorkCounts;
pub use layout::{Cluster, Draw, Topic};
pub use stage::{Activity, CheckCode, Endpoint, Input, Stage};
#[doc(hidden)]
pub use validators::Mailbox;

use crate::checkers::Violation;
use crate::random::Stream;

/// The check that fails if a workload which counts its comparisons has made none: see [`Stage::require_comparisons`].
const EMPTY: CheckCode = CheckCode::new("EMPTY", "the checks of the workload have compared nothing");

/// Begins the line of [`Stage::show_example`] in a trace.
#[doc(hidden)]
pub const EXAMPLE_PREFIX: &str = ">> checker follows ";

/// A kind of run. All methods are deterministic.
pub trait Workload: Send + Sync {
    /// The name for `--workload`: lower-case letters, digits and hyphens.
    fn name(&self) -> &str;

    /// What it tests, in one line.
    fn description(&self) -> &str;

    /// The checks that its activity raises with [`Stage::violate`].
    fn checks(&self) -> &[CheckCode] {
        &[]
    }

    /// The bugs that `--flaw` can inject: see [`Stage::has_bug`].
    fn bugs(&self) -> &[Bug] {
        &[]
    }

    /// The clusters of one run, at least one, each with the topics that the simulator creates.
    fn clusters(&self, draw: &mut Draw) -> Vec<Cluster>;

    /// Adjusts the configuration that was drawn for a node. All nodes of a cluster get the same `random`.
    fn configure(&self, _random: &mut Stream, _config: &mut Config) {}

    /// Creates the participants and checkers of one run, at time zero.
    fn start(&self, stage: &mut Stage) -> Box<dyn Activity>;
}

/// A bug that can be injected into a workload.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Bug {
    /// The name for `--flaw`.
    pub name: &'static str,
    /// What goes wrong, in a sentence.
    pub description: &'static str,
}

impl Bug {
    /// A bug with this name and description.
    pub const fn new(name: &'static str, description: &'static str) -> Self {
        Self { name, description }
    }
}

/// The workload of a run, and the bug that is injected into it. Workloads with the same name are equal.
#[derive(Clone)]
pub struct Selection {
    workload: Arc<dyn Workload>,
    bug: Option<&'static str>,
}

impl Selection {
    /// This workload without a bug. It need not be registered.
    pub fn new(workload: Arc<dyn Workload>) -> Self {
        Self { workload, bug: None }
    }

    /// The registered workload with this name, and optionally one of its bugs.
    ///
    /// # Errors
    /// One of the names is unknown. The text lists the known ones.
    pub fn find(name: &str, bug: Option<&str>) -> Result<Self, String> {
        let known = registered();
        let Some(workload) = known.iter().find(|workload| workload.name() == name) else {
            let names = listed(known.iter().map(|workload| workload.name()));
            return Err(format!("unknown workload {name:?}; known workloads: {names}"));
        };
        let selection = Self::new(Arc::clone(workload));
        match bug {
            Some(bug) => selection.with_bug(bug),
            None => Ok(selection),
        }
    }

    /// The same workload with one of its bugs.
    ///
    /// # Errors
    /// The workload has no such bug. The text lists the known ones.
    pub fn with_bug(self, name: &str) -> Result<Self, String> {
        let bugs = self.workload.bugs();
        let Some(bug) = bugs.iter().map(|bug| bug.name).find(|bug| *bug == name) else {
            let names = listed(bugs.iter().map(|bug| bug.name));
            return Err(format!("the workload {} has no bug {name:?}; its bugs: {names}", self.name()));
        };
        Ok(Self { bug: Some(bug), ..self })
    }

    /// The workload.
    pub fn workload(&self) -> &dyn Workload {
        &*self.workload
    }

    /// The workload's name.
    pub fn name(&self) -> &str {
        self.workload.name()
    }

    /// The name of the injected bug.
    pub fn bug(&self) -> Option<&'static str> {
        self.bug
    }

    pub(crate) fn without_bug(&self) -> Self {
        Self::new(Arc::clone(&self.workload))
    }
}

impl PartialEq for Selection {
    fn eq(&self, other: &Self) -> bool {
        (self.name(), self.bug) == (other.name(), other.bug)
    }
}

impl Eq for Selection {}

impl fmt::Debug for Selection {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Selection").field("workload", &self.name()).field("bug", &self.bug).finish()
    }
}

fn listed<'a>(names: impl Iterator<Item = &'a str>) -> String {
    let names: Vec<&str> = names.collect();
    if names.is_empty() { "none".to_owned() } else { names.join(", ") }
}

static REGISTERED: RwLock<Vec<Arc<dyn Workload>>> = RwLock::new(Vec::new());

/// Makes a workload known by its name, so that tokens, recordings and campaign files that name it can be read. It replaces an
/// earlier one with the same name.
pub fn register(workload: Arc<dyn Workload>) {
    let mut known = REGISTERED.write().unwrap_or_else(PoisonError::into_inner);
    known.retain(|other| other.name() != workload.name());
    known.push(workload);
}

/// The workloads that were registered, in that order.
pub fn registered() -> Vec<Arc<dyn Workload>> {
    REGISTERED.read().unwrap_or_else(PoisonError::into_inner).clone()
}

/// What the check of a violation means, also if it belongs to a registered workload.
pub fn meaning(violation: &Violation) -> &'static str {
    let of = |workload: &Arc<dyn Workload>| {
        workload
            .checks()
            .iter()
            .chain([&EMPTY])
            .find(|check| check.code == violation.code())
            .map(|check| check.meaning)
    };
    let own = violation.is_of_workload().then(|| registered().iter().find_map(of));
    own.flatten().unwrap_or(violation.check.meaning())
}
