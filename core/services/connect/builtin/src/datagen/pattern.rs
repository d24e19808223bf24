//! Random strings that match a regular expression.

use std::ops::Range;

use klamm_connect_api::Error;
use klamm_service::Rng;
use regex_syntax::hir::{Class, ClassUnicode, ClassUnicodeRange, Hir, HirKind, Look};

use super::generator::{choose, within};

/// How often `*` and `+` repeat beyond their minimum, if no length is given.
const REPETITIONS: u64 = 8;
/// The strings that are tried for one of the given length.
const ATTEMPTS: usize = 1_000;
/// A larger class, such as `.` or `\w`, is reduced to printable ASCII if it has any.
const CLASS_CHARS: u64 = 100;

#[derive(Debug)]
pub(super) struct Pattern {
    root: Node,
    /// The number of characters.
    length: Option<Range<u64>>,
}

#[derive(Debug)]
enum Node {
    Literal(String),
    /// Ranges of code points, and the sum of their sizes.
    Class(Vec<Range<u64>>, u64),
    Repeat(Range<u64>, Box<Self>),
    Sequence(Vec<Self>),
    Choice(Vec<Self>),
}

impl Pattern {
    pub(super) fn new(regex: &str, length: Option<Range<u64>>) -> Result<Self, String> {
        let hir = regex_syntax::parse(regex)
            .map_err(|_| format!("the regex {regex} is invalid or not supported"))?;
        let root = Node::new(&hir, length.as_ref().map_or(REPETITIONS, |length| length.end - 1))?;
        Ok(Self { root, length })
    }

    /// Lower-case letters.
    pub(super) fn letters(length: Range<u64>) -> Self {
        let letter = Node::Class(Vec::from([u64::from(b'a')..u64::from(b'z') + 1; 1]), 26);
        Self { root: Node::Repeat(length, Box::new(letter)), length: None }
    }

    pub(super) fn generate(&self, rng: &mut Rng) -> Result<String, Error> {
        let mut text = String::new();
        for _ in 0..ATTEMPTS {
            self.root.append(rng, &mut text);
            if self.length.as_ref().is_none_or(|length| length.contains(&(text.chars().count() as u64))) {
                return Ok(text);
            }
            text.clear();
        }
        Err(Error::new(
            "a regex in the schema rarely or never gives a string of its length; put the length in the regex",
        ))
    }

    pub(super) fn size_max(&self) -> u64 {
        self.root.size_max().saturating_mul(if self.length.is_some() { 100 } else { 1 })
    }
}

impl Node {
    fn new(hir: &Hir, repetitions: u64) -> Result<Self, String> {
        let all =
            |items: &[Hir]| items.iter().map(|item| Self::new(item, repetitions)).collect::<Result<_, _>>();
        Ok(match hir.kind() {
            HirKind::Empty | HirKind::Look(Look::Start | Look::End) => Self::Literal(String::new()),
            HirKind::Look(_) => return Err("a regex may have no assertions other than ^ and $".into()),
            HirKind::Literal(literal) => Self::Literal(String::from_utf8_lossy(&literal.0).into()),
            HirKind::Class(Class::Unicode(class)) => Self::class(class)?,
            HirKind::Class(Class::Bytes(class)) => {
                Self::class(&class.to_unicode_class().unwrap_or_else(ClassUnicode::empty))?
            }
            HirKind::Repetition(repetition) => {
                let least = u64::from(repetition.min);
                let most = repetition.max.map_or(least + repetitions, u64::from);
                Self::Repeat(least..most + 1, Box::new(Self::new(&repetition.sub, repetitions)?))
            }
            HirKind::Capture(capture) => Self::new(&capture.sub, repetitions)?,
            HirKind::Concat(items) => Self::Sequence(all(items)?),
            HirKind::Alternation(items) => Self::Choice(all(items)?),
        })
    }

    fn class(class: &ClassUnicode) -> Result<Self, String> {
        let ranges = |class: &ClassUnicode| -> (Vec<Range<u64>>, u64) {
            let ranges: Vec<_> =
                class.iter().map(|it| u64::from(it.start())..u64::from(it.end()) + 1).collect();
            let size = ranges.iter().map(|range| range.end - range.start).sum();
            (ranges, size)
        };
        let mut printable = ClassUnicode::new([ClassUnicodeRange::new(' ', '~')]);
        printable.intersect(class);
        match (ranges(class), ranges(&printable)) {
            ((_, 0), _) => Err("a regex has a class without characters".into()),
            ((_, CLASS_CHARS..), (ranges, size @ 1..)) | ((ranges, size), _) => Ok(Self::Class(ranges, size)),
        }
    }

    fn append(&self, rng: &mut Rng, text: &mut String) {
        match self {
            Self::Literal(literal) => text.push_str(literal),
            Self::Class(ranges, size) => {
                let code = ranges.iter().flat_map(Range::clone).nth(rng.below(*size) as usize).unwrap_or(0);
                // A range may span the surrogates, which follow this character.
                text.push(char::from_u32(code as u32).unwrap_or('\u{d7ff}'));
            }
            Self::Repeat(count, item) => (0..within(rng, count)).for_each(|_| item.append(rng, text)),
            Self::Sequence(items) => items.iter().for_each(|item| item.append(rng, text)),
            Self::Choice(items) => choose(rng, items).append(rng, text),
        }
    }

    fn size_max(&self) -> u64 {
        match self {
            Self::Literal(literal) => literal.len().max(1) as u64,
            Self::Class(..) => 1,
            Self::Repeat(count, item) => (count.end - 1).max(1).saturating_mul(item.size_max()),
            Self::Sequence(items) => items.iter().map(Self::size_max).fold(0, u64::saturating_add),
            Self::Choice(items) => items.iter().map(Self::size_max).max().unwrap_or(1),
        }
    }
}
