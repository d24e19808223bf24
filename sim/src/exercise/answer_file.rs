//! An answer file as a student submits it: typed by hand, pasted from a page, perhaps with mistakes.
//!
//! The exercise's ids tell where an answer starts, so a malformed line costs only the points of its own question.

use std::collections::BTreeMap;

use super::actions::actions;
use super::answers::lines;
use super::mark::sentence;
use super::{ANSWER_BYTES_MAX, Answers, Exercise, Item, Key, Mark};
use crate::scenario::{nearest, normalized, unknown};

/// The answers that could be read from a file, and the problems with the rest.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct AnswerFile {
    /// The well-formed answers.
    pub answers: Answers,
    /// One sentence for each line that was ignored.
    pub warnings: Vec<String>,
    /// Why a question or task has no usable answer, by its id.
    malformed: BTreeMap<String, String>,
}

/// Replaces what word processors and East Asian keyboards produce with the ASCII that was meant.
pub(super) fn typed(text: &str) -> String {
    let ascii = |character: char| match character {
        '\u{2010}'..='\u{2015}' | '\u{2212}' => Some('-'),
        '\u{2018}' | '\u{2019}' => Some('\''),
        '\u{201c}'..='\u{201e}' => Some('"'),
        '\u{3001}' => Some(','),
        '\u{3002}' => Some('.'),
        '\u{ff01}'..='\u{ff5e}' => char::from_u32(u32::from(character) - 0xfee0),
        '\u{200c}'..='\u{200f}' => None,
        '\t' => Some(' '),
        _ => Some(character),
    };
    normalized(text).chars().filter_map(ascii).collect()
}

/// The lines that have content, without comments: number, indentation and text.
fn content(text: &str) -> impl Iterator<Item = (usize, usize, &str)> {
    text.lines().zip(1..).filter_map(|(line, number)| {
        let text = line.trim_start();
        let indent = line.len() - text.len();
        let text = text.split(" #").next().unwrap_or_default().trim_end();
        let is_blank = text.is_empty() || text.starts_with('#') || text.starts_with("```");
        (!is_blank).then_some((number, indent, text))
    })
}

/// The name in a line `exercise NAME` or `exercise: NAME`.
fn header(line: &str) -> Option<&str> {
    let (keyword, name) = line.split_once(' ')?;
    let is_header = keyword.trim_end_matches(':').eq_ignore_ascii_case("exercise") && !name.contains('=');
    is_header.then(|| name.trim())
}

/// One answer while its lines are collected.
struct Entry<'a> {
    /// `None` for an unknown id, whose indented lines are skipped with it.
    item: Option<&'a Item>,
    number: usize,
    indent: usize,
    text: String,
}

impl Entry<'_> {
    /// Whether a line without an id belongs to this answer. Pasting may have removed its indentation.
    fn continues_with(&self, indent: usize, line: &str, exercise: &Exercise) -> bool {
        let is_valid = |item: &Item| match item.is_task() {
            true => actions(&lines(line), &exercise.worlds[item.world]).is_ok(),
            false => self.text.is_empty() && exercise.understand(item, line).is_ok(),
        };
        indent > self.indent || self.item.is_some_and(is_valid)
    }
}

impl AnswerFile {
    /// The exercise that a file names.
    pub fn exercise_name(text: &str) -> Option<String> {
        content(&typed(text)).find_map(|(.., line)| header(line).map(str::to_owned))
    }

    /// Reads as many answers as possible.
    ///
    /// # Errors
    /// The file is too large, names another exercise, or has text but nothing that looks like an answer.
    pub fn read(text: &str, exercise: &Exercise) -> Result<Self, String> {
        if text.len() > ANSWER_BYTES_MAX {
            return Err(format!("the answer file is larger than {} KiB", ANSWER_BYTES_MAX >> 10));
        }
        let mut file = Self::default();
        file.answers.exercise = Self::exercise_name(text);
        let is_other = |name: &&String| !name.eq_ignore_ascii_case(&typed(&exercise.name));
        if let Some(name) = file.answers.exercise.as_ref().filter(is_other) {
            return Err(format!("the answers are for the exercise {name:?}, not {:?}", exercise.name));
        }
        let entries = file.entries(&typed(text), exercise);
        let is_recognized = entries.iter().any(|entry| entry.item.is_some()) || !file.malformed.is_empty();
        if let Some(warning) = file.warnings.first().filter(|_| !is_recognized) {
            return Err(format!("the file has no answers to {}. {warning}", exercise.name));
        }
        for item in &exercise.items {
            let is_answer =
                |entry: &&Entry<'_>| entry.item.is_some_and(|it| it.id == item.id) && !entry.text.is_empty();
            let mut found = entries.iter().filter(is_answer);
            let Some(first) = found.next() else { continue };
            if let Some(other) = found.find(|other| other.text != first.text) {
                let reason = format!(
                    "Lines {} and {} give different answers to {:?}.",
                    first.number, other.number, item.id
                );
                file.warnings.push(reason.clone());
                file.malformed.insert(item.id.clone(), reason);
            } else {
                file.malformed.remove(&item.id);
                file.answers.given.push((item.id.clone(), first.text.clone()));
            }
        }
        Ok(file)
    }

    /// Groups the lines into answers, and records a warning for each line that belongs to none.
    fn entries<'a>(&mut self, text: &str, exercise: &'a Exercise) -> Vec<Entry<'a>> {
        let ids = || exercise.items.iter().map(|item| item.id.as_str());
        let bare = |id: &str| id.trim_matches([' ', '`', '*', '-', '"', '\u{2022}']).to_lowercase();
        let find = |id: &str| exercise.items.iter().find(|item| item.id == id.trim() || item.id == bare(id));
        let mut entries: Vec<Entry<'a>> = Vec::new();
        for (number, indent, line) in content(text).filter(|(.., line)| header(line).is_none()) {
            let pair = line.split_once(['=', ':']);
            if let Some((item, answer)) = pair.and_then(|(id, answer)| Some((find(id)?, answer))) {
                entries.push(Entry { item: Some(item), number, indent, text: lines(answer) });
                continue;
            }
            if let Some(entry) =
                entries.last_mut().filter(|entry| entry.continues_with(indent, line, exercise))
            {
                entry.text = format!("{}\n{}", entry.text, lines(line)).trim().to_owned();
                continue;
            }
            let (meant, problem) = match pair {
                Some((id, _)) => (nearest(&bare(id), ids()), unknown("question or task", id.trim(), ids())),
                None => {
                    let meant = line.split(' ').next().and_then(find).map(|item| item.id.as_str());
                    (meant, format!("expected \"{} = ANSWER\", found {line:?}", meant.unwrap_or("ID")))
                }
            };
            let warning = sentence(&format!("line {number} was ignored: {problem}"));
            self.malformed.extend(meant.map(|id| (id.to_owned(), warning.clone())));
            self.warnings.push(warning);
            entries.push(Entry { item: None, number, indent, text: String::new() });
        }
        entries
    }

    /// Whether the answer to a question or task could not be read.
    #[doc(hidden)]
    pub fn has_malformed_answer(&self) -> bool {
        !self.malformed.is_empty()
    }

    /// The points for each question and task. A malformed answer has its problem as the reason.
    pub fn marks(&self, exercise: &Exercise, key: &Key) -> Vec<Mark> {
        let mut marks = exercise.judge(key, &self.answers);
        for mark in marks.iter_mut().filter(|mark| mark.reason.is_some()) {
            mark.reason = self.malformed.get(&mark.id).cloned().or(mark.reason.take());
        }
        marks
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::exercise::template;

    const CORRECT: &str =
        "exercise mine\nsurvivors = r1 r4\nwhy = isolated\nlose =\n  ready cut-off n0\n  ready send p1\n";

    #[test]
    fn a_file_is_graded_by_what_it_says_and_a_mistake_costs_only_its_own_points() {
        let exercise = Exercise::read("mine", &template()).expect("the template is valid");
        let key = exercise.key().expect("it runs");
        let original = AnswerFile::read(CORRECT, &exercise).expect("it is valid");
        assert!(original.marks(&exercise, &key).iter().all(|mark| mark.reason.is_none()));
        for same in [
            CORRECT.replace('\n', "\r"),
            CORRECT.replace(' ', "\u{a0}"),
            CORRECT.replace("\n  ", "\n"),
            CORRECT.replace('\n', "\n    "),
            CORRECT.replace('\n', " # my note\n"),
            CORRECT.replace(" =", ":").replace("why", "Why"),
            CORRECT.replace('=', "\u{ff1d}").replace('-', "\u{2013}"),
            format!("```\nName: Ann\n{CORRECT}why = isolated\nThank you\n```\n"),
        ] {
            assert_eq!(
                AnswerFile::read(&same, &exercise).map(|file| file.answers),
                Ok(original.answers.clone()),
                "{same}"
            );
        }
        for answer in ["R1, R4.", "[r1, r4]", "`r1` and `r4`", "\u{201c}r1 r4\u{201d}"] {
            assert_eq!(exercise.canonical(&exercise.items[0], answer).as_deref(), Some("r1 r4"), "{answer}");
        }
        for (from, to, id, reason) in [
            ("why = ", "why ", "why", "Line 3 was ignored: expected \"why = ANSWER\""),
            ("survivors", "survivers", "survivors", "did you mean \"survivors\"?"),
            ("why = ", "why = power\nwhy = ", "why", "Lines 3 and 4 give different answers"),
            ("r1 r4", "nothing", "survivors", "Correct answer: r1 r4. Your answer: no records."),
            ("cut-off", "cut-of", "lose", "Invalid action \"ready cut-of n0\""),
        ] {
            let file = AnswerFile::read(&CORRECT.replace(from, to), &exercise).expect("the rest is valid");
            let marks = file.marks(&exercise, &key);
            let lost: Vec<_> =
                marks.iter().filter_map(|mark| Some((&mark.id, mark.reason.as_ref()?))).collect();
            assert!(
                matches!(lost[..], [(lost, why)] if lost == id && why.contains(reason)),
                "{to}: {lost:?}"
            );
        }
        for (text, error) in
            [("exercise other\nwhy = power", "for the exercise \"other\""), ("Dear teacher", "no answers")]
        {
            assert!(AnswerFile::read(text, &exercise).expect_err(text).contains(error));
        }
    }
}
