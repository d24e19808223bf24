//! The line of the script that is executing, with the author's comment.

use super::{Kind, Story};
use crate::scenario::Scenario;
use crate::trace::Line;

/// The key of a step that stands for a commented line until something happens during it.
pub(super) const PLACEHOLDER: &str = "line";

/// A line of a script.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(in crate::session) struct ScriptLine {
    /// Its number in the file, from 1.
    pub(in crate::session) number: usize,
    /// Without indentation and comment, as in the trace.
    pub(in crate::session) text: String,
    /// The comment at its end; empty if there is none.
    pub(in crate::session) comment: String,
    indent: usize,
}

#[derive(Debug, Default)]
pub(super) struct Script {
    /// `None` in a random run.
    lines: Option<Vec<ScriptLine>>,
    /// The index of the first line that has not been reached.
    next: usize,
    pub(super) current: Option<ScriptLine>,
    /// The script is about the metadata quorum, so its elections are steps.
    pub(super) is_about_quorum: bool,
}

impl Script {
    pub(super) fn of(scenario: &Scenario) -> Self {
        let line = |(number, written): (usize, &str)| {
            let text = scenario.step(number)?.to_owned();
            let rest = written.split_once(&text).map_or(written, |(_, rest)| rest);
            let comment = rest.split_once('#').map_or("", |(_, comment)| comment.trim()).to_owned();
            Some(ScriptLine { number, text, comment, indent: written.len() - written.trim_start().len() })
        };
        let lines: Vec<ScriptLine> = (1..).zip(scenario.text.lines()).filter_map(line).collect();
        let is_about_quorum = lines.iter().any(|line| line.text.contains("quorum"));
        Self { lines: Some(lines), next: 0, current: None, is_about_quorum }
    }

    pub(super) fn is_absent(&self) -> bool {
        self.lines.is_none()
    }

    /// Moves to the line with this text: the next one, or one of a `when` rule that was passed earlier.
    fn reach(&mut self, text: &str) -> Option<&ScriptLine> {
        let lines = self.lines.as_deref()?;
        let outer = lines.first()?.indent;
        let next = (self.next..lines.len()).find(|at| lines[*at].indent == outer);
        let found = match next.filter(|at| lines[*at].text == text) {
            Some(at) => {
                self.next = at + 1;
                &lines[at]
            }
            None => lines.iter().find(|line| line.text == text)?,
        };
        Some(self.current.insert(found.clone()))
    }

    fn is_over(&self) -> bool {
        let lines = self.lines.as_deref().unwrap_or_default();
        lines[self.next..].iter().all(|line| line.indent > lines[0].indent)
    }
}

/// Whether a line of the trace reports a reached goal.
fn is_goal(text: &str) -> bool {
    text.ends_with("goal is reached")
}

impl Story {
    pub(super) fn follow_script(&mut self, lines: &[Line]) {
        for text in lines.iter().filter_map(|line| line.text.strip_prefix("-- ")) {
            match self.script.reach(text).map(|line| !line.comment.is_empty()) {
                // Exercises append this moment to their scripts.
                Some(_) if text == "moment the-end" => {}
                Some(_) if text.starts_with("moment ") => {
                    self.add(
                        Kind::Script,
                        "",
                        format!("Moment \u{201c}{}\u{201d}", &text["moment ".len()..]),
                    );
                }
                Some(true) => self.add(Kind::Script, PLACEHOLDER, text.to_owned()),
                None if !is_goal(text) && self.script.is_over() => self.script.current = None,
                _ => {}
            }
        }
    }

    pub(super) fn follow_goal(&mut self, lines: &[Line]) {
        if lines.iter().any(|line| line.text.strip_prefix("-- ").is_some_and(is_goal)) {
            self.add(Kind::Goal, "", "The goal of the task is reached".to_owned());
        }
    }
}
