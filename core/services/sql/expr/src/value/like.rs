//! The patterns of LIKE.

use crate::budget::Budget;
use crate::context::EvalError;

/// The bytes that failed attempts may compare in one match. Only parts with `_` between two `%` can need many.
const STEPS_MAX: usize = 10_000_000;

/// A pattern, as the parts between its `%` signs.
#[derive(Clone, Debug)]
pub(crate) struct Pattern(Vec<Part>);

/// The literal pieces between `_` signs.
#[derive(Clone, Debug)]
struct Part {
    first: String,
    others: Vec<String>,
}

impl Pattern {
    pub(crate) fn new(pattern: &str, escape: Option<char>) -> Self {
        let empty = || Part { first: String::new(), others: Vec::new() };
        let (mut parts, mut part) = (Vec::new(), empty());
        let mut characters = pattern.chars();
        while let Some(character) = characters.next() {
            match character {
                _ if Some(character) == escape => part.push(characters.next().unwrap_or(character)),
                '%' => parts.push(std::mem::replace(&mut part, empty())),
                '_' => part.others.push(String::new()),
                _ => part.push(character),
            }
        }
        parts.push(part);
        Self(parts)
    }

    /// The memory that a pattern needs at most.
    pub(crate) fn bytes_for(pattern: &str) -> usize {
        pattern.len() + pattern.matches(['%', '_']).count() * 2 * size_of::<Part>()
    }

    #[cfg(test)]
    pub(crate) fn matches(&self, text: &str) -> Result<bool, EvalError> {
        self.search(text, &mut 0)
    }

    pub(crate) fn matches_within(&self, text: &str, budget: &Budget) -> Result<bool, EvalError> {
        let mut steps = 0;
        let is_match = self.search(text, &mut steps);
        budget.charge(steps + self.0.len()).and(is_match)
    }

    fn search(&self, text: &str, steps: &mut usize) -> Result<bool, EvalError> {
        let [first, middle @ .., last] = self.0.as_slice() else {
            return Ok(self.0.iter().all(|only| only.strip_prefix(text) == Some("")));
        };
        let Some(mut rest) = first.strip_prefix(text).and_then(|rest| last.strip_suffix(rest)) else {
            return Ok(false);
        };
        for part in middle {
            match part.find(rest, steps)? {
                Some(after) => rest = after,
                None => return Ok(false),
            }
        }
        Ok(true)
    }
}

impl Part {
    fn push(&mut self, character: char) {
        self.others.last_mut().unwrap_or(&mut self.first).push(character);
    }

    fn strip_prefix<'a>(&self, text: &'a str) -> Option<&'a str> {
        let rest = text.strip_prefix(&self.first)?;
        self.others.iter().try_fold(rest, |rest, piece| rest.strip_prefix(|_| true)?.strip_prefix(piece))
    }

    fn strip_suffix<'a>(&self, text: &'a str) -> Option<&'a str> {
        let rest = self
            .others
            .iter()
            .try_rfold(text, |rest, piece| rest.strip_suffix(piece)?.strip_suffix(|_| true));
        rest?.strip_suffix(&self.first)
    }

    /// The text after the first occurrence.
    fn find<'a>(&self, mut text: &'a str, steps: &mut usize) -> Result<Option<&'a str>, EvalError> {
        let length = self.first.len() + self.others.iter().map(|piece| piece.len() + 1).sum::<usize>();
        while let Some(start) = text.find(&self.first) {
            if let Some(after) = self.strip_prefix(&text[start..]) {
                return Ok(Some(after));
            }
            *steps += length;
            if *steps > STEPS_MAX {
                return Err(EvalError::new(format!("LIKE needs more than the limit of {STEPS_MAX} steps")));
            }
            let Some(rest) = text[start..].strip_prefix(|_| true) else { break };
            text = rest;
        }
        Ok(None)
    }
}
