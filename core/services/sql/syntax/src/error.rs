//! The error of every rejected statement, with its position and a suggestion.

use std::fmt;

/// A range of bytes in the text of a statement.
///
/// **All spans compare equal**, so that `==` on syntax trees compares their structure.
#[derive(Clone, Copy, Debug, Default)]
pub struct Span {
    /// The first byte.
    pub start: u32,
    /// The byte after the last.
    pub end: u32,
}

impl Span {
    /// The span of a node that was not parsed from text.
    pub const NONE: Self = Self { start: 0, end: 0 };

    /// The bytes from `start` up to `end`.
    pub fn new(start: usize, end: usize) -> Self {
        let narrow = |offset| u32::try_from(offset).unwrap_or(u32::MAX);
        Self { start: narrow(start), end: narrow(end) }
    }

    /// From the start of this span to the end of `last`.
    pub fn to(self, last: Self) -> Self {
        Self { start: self.start, end: last.end }
    }

    /// Whether this is [`Span::NONE`].
    pub fn is_none(self) -> bool {
        self.end == 0
    }
}

impl PartialEq for Span {
    fn eq(&self, _: &Self) -> bool {
        true
    }
}

impl Eq for Span {}

/// Why a statement was rejected.
///
/// Create it with a message and a span. The caller that has the text calls [`SqlError::locate`], after which `Display` shows
/// the line, the column and a caret.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SqlError(Box<Details>);

#[derive(Clone, Debug, PartialEq, Eq)]
struct Details {
    message: String,
    span: Span,
    hint: Option<String>,
    location: Option<Location>,
}

/// The position of an error in a script.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Location {
    /// The line, from 1.
    pub line: usize,
    /// The column in characters, from 1.
    pub column: usize,
    /// The line of text, shortened if it is long, and a second line with carets.
    pub excerpt: String,
}

/// The characters that an excerpt shows on each side of the position.
const EXCERPT_CHARS: usize = 70;

impl SqlError {
    /// An error without a position.
    pub fn new(message: impl Into<String>) -> Self {
        Self::at(Span::NONE, message)
    }

    /// An error about a part of the statement.
    pub fn at(span: Span, message: impl Into<String>) -> Self {
        Self(Box::new(Details { message: message.into(), span, hint: None, location: None }))
    }

    /// Sets the position, unless the error has one.
    pub fn or_at(mut self, span: Span) -> Self {
        if self.0.span.is_none() {
            self.0.span = span;
        }
        self
    }

    /// Adds a sentence that says what to do.
    pub fn with_hint(mut self, hint: impl Into<String>) -> Self {
        self.0.hint = Some(hint.into());
        self
    }

    /// Suggests the candidate that is closest to a misspelled word, if one is close.
    pub fn suggest<S: AsRef<str>>(self, word: &str, candidates: impl IntoIterator<Item = S>) -> Self {
        match closest(word, candidates) {
            Some(candidate) => self.with_hint(format!("Did you mean {}?", candidate.as_ref())),
            None => self,
        }
    }

    /// Resolves the span against the text that was parsed.
    pub fn locate(self, text: &str) -> Self {
        self.locate_from(text, 1, 1)
    }

    /// Resolves the span against a text that starts at the given line and column of a script.
    pub(crate) fn locate_from(mut self, text: &str, line: usize, column: usize) -> Self {
        let Span { start, end } = self.0.span;
        let parts = text.split_at_checked(start as usize);
        let Some((before, rest)) = parts.filter(|_| !self.0.span.is_none() && self.0.location.is_none())
        else {
            return self;
        };
        let lines_before = before.matches('\n').count();
        let left = before.rsplit('\n').next().unwrap_or_default().trim_start_matches('\u{feff}');
        self.0.location = Some(Location {
            line: line + lines_before,
            column: left.chars().count() + if lines_before == 0 { column } else { 1 },
            excerpt: excerpt(
                left,
                rest.lines().next().unwrap_or_default(),
                end.saturating_sub(start) as usize,
            ),
        });
        self
    }

    /// What is wrong, without position and hint.
    pub fn message(&self) -> &str {
        &self.0.message
    }

    /// The part of the statement that is wrong, or [`Span::NONE`].
    pub fn span(&self) -> Span {
        self.0.span
    }

    /// The suggestion.
    pub fn hint(&self) -> Option<&str> {
        self.0.hint.as_deref()
    }

    /// The position, after [`SqlError::locate`].
    pub fn location(&self) -> Option<&Location> {
        self.0.location.as_ref()
    }
}

impl fmt::Display for SqlError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.location() {
            Some(Location { line, column, excerpt }) => {
                write!(f, "line {line}:{column}: {}\n{excerpt}", self.message())?;
            }
            None => f.write_str(self.message())?,
        }
        self.hint().map_or(Ok(()), |hint| write!(f, "\nHint: {hint}"))
    }
}

impl std::error::Error for SqlError {}

fn excerpt(left: &str, right: &str, marked_bytes: usize) -> String {
    let printable = |character: char| if character.is_control() { ' ' } else { character };
    let skipped = left.chars().count().saturating_sub(EXCERPT_CHARS);
    let mut line = String::from(if skipped > 0 { "  ..." } else { "  " });
    line.extend(left.chars().skip(skipped).map(printable));
    let indent = " ".repeat(line.chars().count());
    line.extend(right.chars().take(EXCERPT_CHARS).map(printable));
    if right.chars().nth(EXCERPT_CHARS).is_some() {
        line.push_str("...");
    }
    let marked = right.char_indices().take(EXCERPT_CHARS).filter(|(at, _)| *at < marked_bytes).count();
    format!("{line}\n{indent}{}", "^".repeat(marked.max(1)))
}

fn closest<S: AsRef<str>>(word: &str, candidates: impl IntoIterator<Item = S>) -> Option<S> {
    // The distance takes quadratic time.
    const WORD_BYTES_MAX: usize = 100;
    if word.len() > WORD_BYTES_MAX {
        return None;
    }
    let word = word.to_uppercase();
    let distance =
        |candidate: &S| strsim::osa_distance(&word, &candidate.as_ref().trim_matches('`').to_uppercase());
    candidates
        .into_iter()
        .filter(|candidate| candidate.as_ref().len() <= WORD_BYTES_MAX)
        .map(|candidate| (distance(&candidate), candidate))
        .filter(|(distance, _)| *distance <= word.len().div_ceil(4).min(3) && *distance < word.len())
        .min_by_key(|(distance, _)| *distance)
        .map(|(_, candidate)| candidate)
}
