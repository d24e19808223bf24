//! Points for many submissions, by a rubric and by seeds that nobody can guess.

mod archive;
mod rubric;
mod submission;
pub mod tables;

use std::io;
use std::path::Path;
use std::time::{Duration, Instant};

pub use archive::submitted_files;
pub use rubric::{Item, Rubric};
pub use submission::{Submission, submissions};

use crate::campaign::Campaign;
use crate::picture;
use crate::plan::stream;
use crate::run::Run;
use crate::shrink::shrink;

/// What a submission gets.
#[derive(Clone, Debug, PartialEq)]
pub struct Grade {
    /// Whose it is.
    pub name: String,
    /// By the rubric's items, in their order.
    pub marks: Vec<Mark>,
    /// How long it took.
    pub took: Duration,
}

/// What a submission gets for one item.
#[derive(Clone, Debug, PartialEq)]
pub struct Mark {
    /// The item's name.
    pub item: String,
    /// Points it gets.
    pub points: f64,
    /// Points there are.
    pub points_max: f64,
    /// Seeds that held, and how many were tried.
    pub seeds: (usize, usize),
    /// Why points are lost, in one sentence.
    pub reason: Option<String>,
    /// What the lost points rest on.
    pub trace: Option<String>,
}

impl Grade {
    /// The sum of its points, and of all there are.
    pub fn total(&self) -> (f64, f64) {
        (self.marks.iter().map(|mark| mark.points).sum(), self.marks.iter().map(|mark| mark.points_max).sum())
    }
}

/// Seeds that follow from a secret: the same for everybody, and not to be known beforehand.
pub fn hidden_seeds(secret: &str, item: &str, count: usize) -> Vec<u64> {
    // Numbers that survive being read as floating point.
    let mut stream = stream(0, &format!("{secret}\0{item}"));
    (0..count).map(|_| stream.bits() >> 12).collect()
}

/// Grades one submission. Whatever it does only costs its own points.
///
/// # Errors
/// A file cannot be copied.
pub fn grade(
    rubric: &Rubric,
    submission: &Submission,
    secret: &str,
    jobs: usize,
    place: &Path,
) -> io::Result<Grade> {
    let began = Instant::now();
    let mark =
        |item: &Item, (held, tried): (usize, usize), reason: Option<String>, trace: Option<String>| Mark {
            item: item.name.clone(),
            points: item.worth(held),
            points_max: item.points,
            seeds: (held, tried),
            reason,
            trace,
        };
    let prepared = submission.prepare(rubric, place)?;
    let mut marks = Vec::new();
    for item in &rubric.items {
        let recipe = match &prepared {
            Ok(recipe) => recipe,
            Err(reason) => {
                marks.push(mark(item, (0, 0), Some(reason.clone()), None));
                continue;
            }
        };
        let campaign = Campaign {
            workload: item.workload,
            recipe,
            seeds: hidden_seeds(secret, &item.name, item.seeds),
            choice: item.choice.clone(),
            jobs,
            failures_max: if item.is_partial { usize::MAX } else { 1 },
        };
        let verdicts = match campaign.run(|_| {}) {
            Ok(verdicts) => verdicts,
            Err(error) => {
                marks.push(mark(item, (0, 0), Some(format!("cannot start the program: {error}")), None));
                continue;
            }
        };
        let held = verdicts.iter().filter(|verdict| verdict.broken.is_none()).count();
        let failed = verdicts.iter().find_map(|verdict| Some((verdict.seed, verdict.broken.as_ref()?)));
        let Some((seed, broken)) = failed else {
            marks.push(mark(item, (held, verdicts.len()), None, None));
            continue;
        };
        let trace = match broken.is_costly() {
            true => None,
            false => {
                let plan = campaign.plan(seed);
                let run = campaign.again(seed)?;
                Some(trace(&shrink(item.workload, plan, run, recipe, jobs)?.run))
            }
        };
        marks.push(mark(item, (held, verdicts.len()), Some(broken.sentence.clone()), trace));
    }
    Ok(Grade { name: submission.name.clone(), marks, took: began.elapsed() })
}

/// A run as text: its faults, its messages, and the sentence.
pub fn trace(run: &Run) -> String {
    let mut text = String::new();
    for fault in &run.plan.faults {
        text.push_str(&format!("{}\n", fault.text()));
    }
    text.push_str(&picture::draw(run).lines(|line| line));
    if let Some(broken) = &run.broken {
        text.push_str(&format!("{}: {}\n", broken.promise, broken.sentence));
    }
    text
}
