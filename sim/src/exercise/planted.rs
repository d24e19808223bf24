//! The exercise "find it": a random run of a broker with a historic bug, drawn by a secret. Another secret, another bug.

use core::fmt::Write as _;

use klamm_core::flaw::Flaw;

use super::{Exercise, Files, Item, Kind};
use crate::bugs;
use crate::checkers::{Check, Violation};
use crate::hash::digest_of;
use crate::random::Stream;
use crate::run::{Options, run};
use crate::session::{Plot, Session, Subject, seal, unseal};
use crate::shrink;
use crate::swarm::Size;

/// The words, without the choices, which are drawn.
const TEMPLATE: &str = include_str!("../../scenarios/labs/planted-bug.md");
/// Promises that clients can see broken.
const PROMISES: [Check; 9] = [
    Check::Ack,
    Check::Off,
    Check::Dup,
    Check::Ord,
    Check::Vis,
    Check::Ret,
    Check::Ato,
    Check::Abr,
    Check::Div,
];
/// Exercises that come with the simulator tell these.
const TOLD: [Flaw; 1] = [Flaw::TruncOwnHw];
/// Bugs to choose from.
const CHOICES: usize = 6;
/// Most searches find the bugs that are planted within so many seeds; a search is given up after `SEEDS_MAX`.
const SEEDS: u64 = 10;
const SEEDS_MAX: u64 = 60;
/// Runs that are tried to make the first one smaller.
const TRIES_MAX: u64 = 120;

/// What is asked about a planted bug.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum What {
    Promise,
    Place,
    Mechanism,
}

impl What {
    pub(super) const ALL: [(&str, Self); 3] =
        [("promise", Self::Promise), ("place", Self::Place), ("mechanism", Self::Mechanism)];
}

/// A planted bug, as the file of its exercise has it.
#[derive(Clone, Debug)]
pub(super) struct Planted {
    pub(super) sealed: String,
    /// By which the secret is known again.
    pub(super) mark: String,
}

fn mark(secret: &str) -> String {
    digest_of(&("planted bug", secret)).to_string()
}

/// The partition that a sentence is about.
fn place(violation: &Violation) -> &str {
    violation.object.split(' ').next().unwrap_or_default()
}

impl Planted {
    /// The flaw, and what it breaks in the run.
    fn played(&self) -> Result<(Flaw, Session, Violation), String> {
        let token = unseal(&self.sealed).ok_or("exercise: the \"bug\" line is damaged")?;
        let (_, options, _) = shrink::parse(&token)?;
        let flaw = options.flaw.ok_or("exercise: the \"bug\" line injects no bug")?;
        let session = Session::begin(&Plot::new(Subject::Token(token), 1))?;
        let violation = session.failure(0).cloned();
        let violation = violation
            .ok_or("the injected bug causes no violation in this version of Klamm; create the exercise again with klamm lab bug")?;
        Ok((flaw, session, violation))
    }

    pub(super) fn right(&self, items: &[Item]) -> Result<Vec<Vec<String>>, String> {
        let (flaw, _, violation) = self.played()?;
        let right = |item: &Item| match &item.kind {
            Kind::Planted { what: What::Promise, .. } => vec![violation.check.code().to_lowercase()],
            Kind::Planted { what: What::Place, .. } => vec![place(&violation).to_owned()],
            Kind::Planted { what: What::Mechanism, .. } => vec![flaw.slug().to_owned()],
            Kind::Question { .. } | Kind::Task { .. } => Vec::new(),
        };
        Ok(items.iter().map(right).collect())
    }

    pub(super) fn plot(&self) -> Plot {
        Plot::new(Subject::Sealed(self.sealed.clone()), 1)
    }
}

impl Exercise {
    /// Whether a bug is planted that only its secret tells.
    pub fn is_planted(&self) -> bool {
        self.planted.is_some()
    }

    /// Whether this secret has planted the bug.
    pub fn is_planted_by(&self, secret: &str) -> bool {
        self.planted.as_ref().is_some_and(|planted| planted.mark == mark(secret))
    }
}

/// The files of the exercise "find it". The same secret makes the same ones.
///
/// # Errors
/// In a sentence, that no run was found; another secret helps.
pub fn plant(secret: &str) -> Result<Files, String> {
    plant_as(secret, 2, TRIES_MAX)
}

/// The same with runs of so many machines at least, made smaller by so many tries at most.
pub(super) fn plant_as(secret: &str, machines_min: usize, tries_max: u64) -> Result<Files, String> {
    let stream = &mut Stream::new((digest_of(&secret).0 & u128::from(u64::MAX)) as u64, "planted bug");
    let promises: Vec<&str> = PROMISES.iter().map(|check| check.code()).collect();
    let is_easy = |bug: &&bugs::Bug| {
        bug.measured().is_some_and(|measured| {
            let is_seen = measured.checks.iter().any(|check| promises.contains(&check.as_str()));
            is_seen
                && measured.found == measured.searches
                && measured.seeds[1].is_some_and(|seeds| seeds <= SEEDS)
        })
    };
    let easy: Vec<Flaw> = bugs::of_version(1).iter().filter(is_easy).map(|bug| bug.flaw).collect();
    let mut left: Vec<Flaw> = easy.iter().copied().filter(|flaw| !TOLD.contains(flaw)).collect();
    while !left.is_empty() {
        let flaw = left.swap_remove(draw(stream, left.len()));
        let first = stream.bits() >> 20;
        if let Some((token, violation, places)) = found(first, flaw, machines_min, tries_max) {
            let choices = draw_choices(stream, flaw, easy);
            return Ok(files(&token, &violation, &places, &choices, secret));
        }
    }
    Err("no suitable run was found; use another secret".to_owned())
}

fn draw(stream: &mut Stream, count: usize) -> usize {
    usize::try_from(stream.below(count as u64)).expect("it is below a length")
}

/// A small run of several machines in which the flaw breaks a promise about a partition, and the partitions there are. What one machine
/// shows alone is found too soon.
fn found(
    first: u64,
    flaw: Flaw,
    machines_min: usize,
    tries_max: u64,
) -> Option<(String, Violation, Vec<String>)> {
    let options = Options { flaw: Some(flaw), size: Size::Small, ..Options::default() };
    let is_good = |violation: &Violation| PROMISES.contains(&violation.check);
    let mut seeds =
        (first..first + SEEDS_MAX).filter(|seed| options.plan(*seed).machines.len() >= machines_min);
    let seed = seeds.find(|seed| run(*seed, &options).failure.as_ref().is_some_and(is_good))?;
    // On one thread: the result depends on how many there are.
    let shrunk = shrink::shrink(seed, &options, 1, &mut |progress| progress.runs < tries_max)?;
    let violation = shrunk.outcome.failure.clone().filter(is_good)?;
    let token = shrink::token(&shrunk);
    let mut session = Session::begin(&Plot::new(Subject::Token(token.clone()), 1)).ok()?;
    session.jump(crate::session::Place::Event(u64::MAX));
    let state = session.state(0);
    if state.machines.len() < machines_min {
        return None;
    }
    let partitions = state.partitions.into_iter().filter(|partition| !partition.is_internal);
    let places: Vec<String> = partitions.map(|partition| partition.name).collect();
    places.iter().any(|name| name == place(&violation)).then_some((token, violation, places))
}

/// The planted one among others, in any order.
fn draw_choices(stream: &mut Stream, flaw: Flaw, mut others: Vec<Flaw>) -> Vec<Flaw> {
    others.retain(|other| *other != flaw);
    let mut drawn = vec![flaw];
    while drawn.len() < CHOICES && !others.is_empty() {
        drawn.push(others.swap_remove(draw(stream, others.len())));
    }
    for at in (1..drawn.len()).rev() {
        drawn.swap(at, draw(stream, at + 1));
    }
    drawn
}

fn files(token: &str, violation: &Violation, places: &[String], flaws: &[Flaw], secret: &str) -> Files {
    debug_assert!(places.iter().any(|name| name == place(violation)));
    let promises = PROMISES.map(|check| (check.code().to_lowercase(), capital(check.meaning())));
    let places: Vec<(String, String)> =
        places.iter().map(|name| (name.clone(), format!("`{name}`"))).collect();
    let flaws: Vec<(String, String)> =
        flaws.iter().map(|flaw| (flaw.slug().to_owned(), flaw.mechanism().to_owned())).collect();
    let asked = [("promise", 1, &promises[..]), ("place", 1, &places[..]), ("mechanism", 4, &flaws[..])];
    let mut exercise = format!(
        "# Created by klamm lab bug. Grading needs the secret: klamm lab grade ANSWERS --exercise THIS-FOLDER --secret-file FILE\n\
         week 12\nbug {} {}\n",
        seal(token),
        mark(secret)
    );
    let mut words = String::new();
    // With one partition there is nothing to choose.
    let asked: Vec<_> = asked.into_iter().filter(|(.., choices)| choices.len() > 1).collect();
    for (id, points, choices) in &asked {
        let _ = writeln!(exercise, "question {id} {points} asks {id}");
        choices.iter().for_each(|(name, _)| exercise.push_str(&format!("  choice {name}\n")));
    }
    // The choices stand at the end of their sections, before what is a hint.
    let mut section = None;
    let (mut is_fence, mut is_asked) = (false, true);
    for line in TEMPLATE.lines().chain(["## "]) {
        is_fence ^= line.starts_with("```");
        let is_end = !is_fence && (line.starts_with("## ") || line.starts_with('>'));
        if let Some((_, _, choices)) = if is_end { section.take() } else { None } {
            let choices: &[(String, String)] = choices;
            choices.iter().for_each(|(name, text)| words.push_str(&format!("- `{name}` {text}\n")));
            words.push('\n');
        }
        if let Some(heading) = line.strip_prefix("## ").filter(|_| !is_fence) {
            let id = heading.split(' ').next().unwrap_or_default();
            section = asked.iter().find(|(known, ..)| *known == id).copied();
            is_asked = section.is_some();
        }
        if line != "## " && is_asked {
            words.push_str(line);
            words.push('\n');
        }
    }
    Files::from([("exercise".to_owned(), exercise), ("en.md".to_owned(), words)])
}

fn capital(text: &str) -> String {
    let first = text.chars().next().map(|first| first.to_uppercase().to_string()).unwrap_or_default();
    format!("{first}{}.", text.get(1..).unwrap_or_default())
}
