//! `java.util.regex`, with a limit on the total work of a search. Decision 0040 says why no crate does the matching.

mod class;
mod ecma;
mod matcher;
mod program;
mod syntax;
#[cfg(test)]
mod tests;

use std::fmt;
use std::ops::Range;
use std::sync::Arc;

pub use ecma::regex_to_ecma;
use matcher::Matcher;
use program::Program;

/// The longest pattern, in bytes.
const PATTERN_BYTES: usize = 100_000;
/// The largest size of a compiled pattern. The longest pattern fits, unless it repeats groups.
const SIZE_MAX: usize = 4 * PATTERN_BYTES;

/// Why a pattern or a replacement is rejected, or a match was abandoned.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RegexError(pub(crate) String);

impl fmt::Display for RegexError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl std::error::Error for RegexError {}

/// A regular expression in Java's syntax. Cloning is cheap.
#[derive(Clone)]
pub struct Regex(Arc<Compiled>);

struct Compiled {
    pattern: String,
    program: Program,
    /// The names of the capturing groups, from group 1.
    groups: Vec<Option<String>>,
}

/// A replacement text with references to the groups of one [`Regex`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Replacement(Vec<Piece>);

/// A match of a [`Regex`] in a text.
pub struct Match<'a> {
    text: &'a str,
    slots: Vec<usize>,
}

/// The iterator of [`Regex::search`].
#[doc(hidden)]
pub struct Search<'r, 'a> {
    regex: &'r Regex,
    matcher: Matcher<'r, 'a>,
    next: Option<usize>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
enum Piece {
    Text(String),
    Group(usize),
}

impl Regex {
    /// Compiles a pattern.
    ///
    /// # Errors
    /// The pattern is invalid, too large, or uses a construct that is not supported.
    pub fn new(pattern: &str) -> Result<Self, RegexError> {
        Self::with_size_max(pattern, SIZE_MAX)
    }

    /// Like [`Self::new`], with a lower limit on [`Self::size`].
    #[doc(hidden)]
    pub fn with_size_max(pattern: &str, size_max: usize) -> Result<Self, RegexError> {
        if pattern.len() > PATTERN_BYTES {
            return Err(RegexError(format!("the regular expression is longer than {PATTERN_BYTES} bytes")));
        }
        let mut tree = syntax::parse(pattern)?;
        let groups = std::mem::take(&mut tree.groups);
        let program = Program::new(tree, groups.len(), size_max.min(SIZE_MAX))?;
        Ok(Self(Arc::new(Compiled { pattern: pattern.into(), program, groups })))
    }

    /// The number of its parts, with repeated groups written out. The memory and the time of compiling follow it.
    #[doc(hidden)]
    pub fn size(&self) -> usize {
        self.0.program.size
    }

    /// The pattern.
    pub fn as_str(&self) -> &str {
        &self.0.pattern
    }

    /// Whether the whole text matches, as in `Matcher.matches`.
    ///
    /// # Errors
    /// The match exceeds the limit on its steps.
    pub fn matches(&self, text: &str) -> Result<bool, RegexError> {
        Matcher::new(&self.0.program, text).matches().map_err(|_| self.exhausted())
    }

    /// Parses a replacement, in which `$1` and `${name}` refer to groups, and a backslash quotes the next character.
    ///
    /// # Errors
    /// The replacement is incomplete, or refers to a group that does not exist.
    pub fn replacement(&self, text: &str) -> Result<Replacement, RegexError> {
        let (mut pieces, mut chars) = (Vec::new(), text.chars());
        while let Some(next) = chars.next() {
            let literal = match next {
                '\\' => chars.next().ok_or(RegexError("the replacement ends in a backslash".into()))?,
                '$' => {
                    let (group, rest) = self.reference(chars.as_str())?;
                    chars = rest.chars();
                    pieces.push(Piece::Group(group));
                    continue;
                }
                other => other,
            };
            match pieces.last_mut() {
                Some(Piece::Text(text)) => text.push(literal),
                _ => pieces.push(Piece::Text(literal.into())),
            }
        }
        Ok(Replacement(pieces))
    }

    /// Replaces the first match, as in `Matcher.replaceFirst`.
    ///
    /// # Errors
    /// The match exceeds the limit on its steps.
    pub fn replace_first(&self, text: &str, replacement: &Replacement) -> Result<String, RegexError> {
        let Some(found) = self.find_all(text).next().transpose()? else {
            return Ok(text.into());
        };
        let mut result = text[..found.range().start].to_owned();
        result.extend(found.expand(replacement));
        Ok(result + &text[found.range().end..])
    }

    /// The successive results of `Matcher.find`. An error, which is the last item, means that all searches together
    /// exceed the limit on their steps.
    pub fn find_all<'a>(&self, text: &'a str) -> impl Iterator<Item = Result<Match<'a>, RegexError>> {
        self.search(text)
    }

    /// Like [`Self::find_all`], for a caller that counts the steps.
    #[doc(hidden)]
    pub fn search<'a>(&self, text: &'a str) -> Search<'_, 'a> {
        Search { regex: self, matcher: Matcher::new(&self.0.program, text), next: Some(0) }
    }

    /// The number of capturing groups.
    pub fn group_count(&self) -> usize {
        self.0.groups.len()
    }

    /// The group that the text after a `$` refers to, and the rest of that text.
    fn reference<'a>(&self, text: &'a str) -> Result<(usize, &'a str), RegexError> {
        let groups = &self.0.groups;
        let missing = |group: &str| RegexError(format!("the regular expression has no group {group}"));
        if let Some((name, rest)) = text.strip_prefix('{').and_then(|text| text.split_once('}')) {
            let position = groups.iter().position(|group| group.as_deref() == Some(name));
            return Ok((position.ok_or_else(|| missing(name))? + 1, rest));
        }
        match syntax::group_number(text, groups.len()) {
            Some((group, _)) if group > groups.len() => Err(missing(&group.to_string())),
            Some((group, digits)) => Ok((group, &text[digits..])),
            None => Err(RegexError(
                "a $ must be followed by a group number or {name}; write \\$ for the character".into(),
            )),
        }
    }

    fn exhausted(&self) -> RegexError {
        RegexError(format!("the regular expression {} exceeds the backtracking limit", self.as_str()))
    }
}

impl Search<'_, '_> {
    /// The work so far. A step tests one character or takes one branch.
    pub fn steps(&self) -> usize {
        self.matcher.steps()
    }
}

impl<'a> Iterator for Search<'_, 'a> {
    type Item = Result<Match<'a>, RegexError>;

    fn next(&mut self) -> Option<Self::Item> {
        let Ok(slots) = self.matcher.find(self.next.take()?) else {
            return Some(Err(self.regex.exhausted()));
        };
        let found = Match { text: self.matcher.text(), slots: slots? };

        let Range { start, end } = found.range();
        let after_empty = || found.text[end..].chars().next().map(|skipped| end + skipped.len_utf8());
        self.next = if start < end { Some(end) } else { after_empty() };
        Some(Ok(found))
    }
}

impl<'a> Match<'a> {
    /// The position in the text, in bytes.
    pub fn range(&self) -> Range<usize> {
        self.slots[0]..self.slots[1]
    }

    /// The text of a group, unless it took no part in the match. Group 0 is the whole match.
    pub fn group(&self, number: usize) -> Option<&'a str> {
        let [start, end] = *self.slots.as_chunks().0.get(number)?;
        self.text.get(start..end)
    }

    /// The parts of the text that replaces this match.
    pub fn expand<'b>(&'b self, replacement: &'b Replacement) -> impl Iterator<Item = &'b str> {
        replacement.0.iter().map(|piece| match piece {
            Piece::Text(text) => text.as_str(),
            Piece::Group(group) => self.group(*group).unwrap_or(""),
        })
    }
}

impl fmt::Debug for Regex {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Regex").field(&self.as_str()).finish()
    }
}

impl PartialEq for Regex {
    fn eq(&self, other: &Self) -> bool {
        self.as_str() == other.as_str()
    }
}

impl Eq for Regex {}
