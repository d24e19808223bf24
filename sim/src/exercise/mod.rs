//! Exercises: a world, questions that are answered before it can be seen, and tasks that are done in it by hand.
//!
//! A folder holds one: `exercise` says what is asked, scenarios say what is played, `en.md` has the words. No answer stands in them: the
//! run itself gives the answers, and what was done by hand is played again. `docs/teach/labs.md` describes the files.
//!
//! ```text
//!  exercise + *.scenario + en.md ──read──▶ Exercise ──key──▶ Key: what is right, by playing the worlds
//!  answers.txt ──Answers::parse──▶ Answers ──judge, with the key──▶ Mark for each question and task
//! ```

mod actions;
mod answer_file;
mod answers;
mod library;
mod mark;
mod page;
mod parse;
mod planted;
mod templates;
mod text;
mod translation;

use std::collections::BTreeMap;

use klamm_core::flaw::Flaw;

use crate::scenario::{Measure, Scenario};
use crate::session::{Plot, Subject};

pub use answer_file::AnswerFile;
pub use answers::{ANSWER_BYTES_MAX, Answers};
pub use library::{all, files_of, find};
pub use mark::{Key, Mark};
pub(crate) use page::{Desk, MESSAGES};
pub use planted::plant;
pub use templates::{STARTERS, Starter, template};
pub use text::{Section, Text};

/// The files of an exercise by their names: `exercise`, `world.scenario`, `en.md` ...
pub type Files = BTreeMap<String, String>;

/// An exercise.
#[derive(Clone, Debug)]
pub struct Exercise {
    /// The name of its folder.
    pub name: String,
    /// The week of the course it belongs to.
    pub week: u32,
    /// What is asked, in its order.
    pub items: Vec<Item>,
    /// What a program of one's own has to do, if that is part of it: a workload of `klamm lab test`.
    pub program: Option<String>,
    /// The words, by language. English is always there, and first.
    pub texts: Vec<(String, Text)>,
    seed: u64,
    flaw: Option<Flaw>,
    /// Its worlds may be seen before the questions are answered.
    is_open: bool,
    planted: Option<planted::Planted>,
    worlds: Vec<Scenario>,
    translations: Vec<translation::Translation>,
}

/// One thing that is worth points.
#[derive(Clone, Debug)]
pub struct Item {
    /// By which answers and texts name it.
    pub id: String,
    /// What it is worth.
    pub points: u32,
    /// Its world, by number.
    world: usize,
    kind: Kind,
}

#[derive(Clone, Debug)]
enum Kind {
    Question {
        measure: Measure,
        moment: Option<String>,
    },
    Task {
        /// As it stands in the file.
        goal: String,
        /// When it has to be so; whenever if there is none.
        moment: Option<String>,
        deeds_max: Option<usize>,
        /// Words of deeds that are not allowed, or the only ones that are.
        without: Vec<String>,
        only: Vec<String>,
    },
    /// About a planted bug.
    Planted {
        what: planted::What,
        choices: Vec<String>,
    },
}

impl Item {
    /// Whether it is done by hand; otherwise it is answered before the run.
    pub fn is_task(&self) -> bool {
        matches!(self.kind, Kind::Task { .. })
    }
}

impl Exercise {
    /// The words in a language, or in English.
    pub fn text(&self, language: &str) -> &Text {
        let language = translation::code(language);
        let found = self.texts.iter().find(|(known, _)| *known == language);
        &found.unwrap_or(&self.texts[0]).1
    }

    /// All points there are.
    pub fn points(&self) -> u32 {
        self.items.iter().map(|item| item.points).sum()
    }

    /// The worlds that its questions are about and its tasks are done in.
    pub fn worlds(&self) -> &[Scenario] {
        &self.worlds
    }

    /// A world as a session, with the goal of a task.
    fn plot(&self, item: &Item) -> Plot {
        if let Some(planted) = &self.planted {
            return planted.plot();
        }
        let text = &self.worlds[item.world].text;
        let text = match &item.kind {
            Kind::Question { .. } | Kind::Planted { .. } => with_end(text),
            Kind::Task { goal, moment, .. } => with_goal(text, goal, moment.as_deref()),
        };
        Plot { flaw: self.flaw, ..Plot::new(Subject::Text(text), self.seed) }
    }
}

/// Whether a line begins the steps.
fn is_script(line: &str) -> bool {
    line.split_whitespace().next() == Some("script") && !line.starts_with(' ')
}

/// The moment at the end of a script, for whoever wants to look at it.
const END: &str = "the-end";

/// The text of a scenario whose end has a name.
fn with_end(text: &str) -> String {
    let script = text.lines().skip_while(|line| !is_script(line)).skip(1);
    let mut steps = script.filter(|line| !line.trim().is_empty() && !line.trim_start().starts_with('#'));
    let indent = steps.next().map_or(2, |line| line.len() - line.trim_start().len());
    format!("{}\n{}moment {END}\n", text.trim_end(), " ".repeat(indent))
}

/// The text of a scenario whose script begins with a goal, or has it at a moment.
fn with_goal(text: &str, goal: &str, moment: Option<&str>) -> String {
    let mut lines: Vec<String> = text.lines().map(str::to_owned).collect();
    let script = lines.iter().position(|line| is_script(line)).map_or(lines.len(), |line| line + 1);
    if let Some(moment) = moment {
        let is_moment = |line: &String| {
            let mut words = line.split_whitespace();
            words.next() == Some("moment") && words.next() == Some(moment)
        };
        if let Some(at) = lines.iter().position(is_moment) {
            let indent = lines[at].len() - lines[at].trim_start().len();
            lines.insert(at + 1, format!("{}goal now {goal}", " ".repeat(indent)));
        }
        return lines.join("\n") + "\n";
    }
    let is_step = |line: &&String| !line.trim().is_empty() && !line.trim_start().starts_with('#');
    let next = lines[script..].iter().find(is_step);
    let indent = next.map_or(2, |line| line.len() - line.trim_start().len());
    lines.insert(script, format!("{}goal {goal}", " ".repeat(indent)));
    lines.join("\n") + "\n"
}

#[cfg(test)]
mod released;
#[cfg(test)]
mod tests;
