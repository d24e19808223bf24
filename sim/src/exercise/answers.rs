//! The file that somebody hands in: an answer for each question, and what was done by hand for each task.

use super::Exercise;
use crate::scenario::{normalized, unknown};

/// No file of answers is longer.
pub const ANSWER_BYTES_MAX: usize = 256 << 10;

/// Answers by the names of questions and tasks.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Answers {
    /// Which exercise they are for, if the file says it.
    pub exercise: Option<String>,
    /// As they were given. What was done by hand has one deed a line.
    pub given: Vec<(String, String)>,
}

impl Answers {
    /// Reads a well-formed file. For what students submit, use [`AnswerFile::read`](super::AnswerFile::read).
    ///
    /// # Errors
    /// What is wrong, with the line.
    pub fn parse(text: &str) -> Result<Self, String> {
        if text.len() > ANSWER_BYTES_MAX {
            return Err(format!("the answer file is larger than {} KiB", ANSWER_BYTES_MAX >> 10));
        }
        let mut read = Self::default();
        for (line, number) in normalized(text).lines().zip(1..) {
            let (is_inner, line) = (line.starts_with([' ', '\t']), line.trim());
            if line.is_empty() || line.starts_with('#') {
                continue;
            }
            if let Some(name) = line.strip_prefix("exercise ").filter(|name| !name.contains('=')) {
                read.exercise = Some(name.trim().to_owned());
            } else if let Some((id, answer)) = line.split_once('=').filter(|_| !is_inner) {
                let (id, answer) = (id.trim().to_owned(), lines(answer));
                if read.answer(&id).is_some() {
                    return Err(format!("line {number}: {id:?} is answered twice"));
                }
                read.given.push((id, answer));
            } else if let Some((_, answer)) = read.given.last_mut().filter(|_| is_inner) {
                if !answer.is_empty() {
                    answer.push('\n');
                }
                answer.push_str(&lines(line));
            } else {
                return Err(format!("line {number}: expected \"ID = ANSWER\", found {line:?}"));
            }
        }
        Ok(read)
    }

    /// What was answered.
    pub fn answer(&self, id: &str) -> Option<&str> {
        let found = self.given.iter().find(|(known, _)| known == id);
        found.map(|(_, answer)| answer.as_str()).filter(|answer| !answer.is_empty())
    }

    /// The same as a file.
    pub fn file(&self) -> String {
        let mut text =
            format!("# Answers for klamm lab check, written by Klamm {}\n", env!("CARGO_PKG_VERSION"));
        text.extend(self.exercise.iter().map(|name| format!("exercise {name}\n\n")));
        for (id, answer) in &self.given {
            match answer.contains('\n') || answer.split_whitespace().count() > 8 {
                true => text.extend(
                    core::iter::once(format!("{id} =\n"))
                        .chain(answer.lines().map(|line| format!("  {line}\n"))),
                ),
                false => text.push_str(&format!("{id} = {answer}\n")),
            }
        }
        text
    }

    /// Whether they are for this exercise.
    ///
    /// # Errors
    /// They are for another one, or answer something that is not asked.
    pub fn fit(&self, exercise: &Exercise) -> Result<(), String> {
        if let Some(name) = self.exercise.as_ref().filter(|name| **name != exercise.name) {
            return Err(format!("the answers are for the exercise {name:?}, not {:?}", exercise.name));
        }
        let known = || exercise.items.iter().map(|item| item.id.as_str());
        match self.given.iter().find(|(id, _)| !known().any(|known| known == id)) {
            Some((id, _)) => Err(unknown("question or task", id, known())),
            None => Ok(()),
        }
    }
}

pub(super) fn lines(text: &str) -> String {
    text.split(';').map(str::trim).filter(|line| !line.is_empty()).collect::<Vec<_>>().join("\n")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn answers_are_read_back_as_they_were_written() {
        let text =
            "# mine\nexercise 04-acks\nwho = n1\nlose =\n  5 kill n0; 9 send p\n  1.5s start n0\nempty =\n";
        let answers = Answers::parse(text).unwrap();
        assert_eq!(answers.answer("who"), Some("n1"));
        assert_eq!(answers.answer("lose"), Some("5 kill n0\n9 send p\n1.5s start n0"));
        assert_eq!(answers.answer("empty"), None);
        assert_eq!(Answers::parse(&answers.file()), Ok(answers.clone()));
        for (text, told) in [("n1", "line 1: expected"), ("a = 1\na = 2", "line 2"), ("  a", "line 1")] {
            assert!(Answers::parse(text).unwrap_err().contains(told), "{text}");
        }
    }
}
