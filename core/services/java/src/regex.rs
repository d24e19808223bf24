//! `java.util.regex`.

use std::fmt;
use std::ops::Range;
use std::sync::Arc;

use crate::regex_syntax::{self, Translation};

/// The longest pattern, in bytes.
const PATTERN_BYTES: usize = 100_000;
/// The backtracking steps of one match. Only patterns with `$`, lookaround, backreferences or atomic groups backtrack.
const BACKTRACKING_STEPS: usize = 1_000_000;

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
    whole: fancy_regex::Regex,
    anywhere: fancy_regex::Regex,
    /// The names of the capturing groups, from group 1.
    groups: Vec<Option<String>>,
}

/// A replacement text with references to the groups of one [`Regex`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Replacement(Vec<Piece>);

/// A match of a [`Regex`] in a text.
pub struct Match<'a>(fancy_regex::Captures<'a, str>);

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
        if pattern.len() > PATTERN_BYTES {
            return Err(RegexError(format!("the regular expression is longer than {PATTERN_BYTES} bytes")));
        }
        let Translation { text, groups } = regex_syntax::translate(pattern)?;
        let compile = |text: &str| {
            let compiled = fancy_regex::RegexBuilder::new(text).backtrack_limit(BACKTRACKING_STEPS).build();
            compiled.map_err(|error| RegexError(format!("the regular expression is not supported: {error}")))
        };
        let (anywhere, whole) = (compile(&text)?, compile(&format!(r"\A(?:{text})\z"))?);
        Ok(Self(Arc::new(Compiled { pattern: pattern.into(), whole, anywhere, groups })))
    }

    /// The pattern.
    pub fn as_str(&self) -> &str {
        &self.0.pattern
    }

    /// Whether the whole text matches, as in `Matcher.matches`.
    ///
    /// # Errors
    /// The match exceeds the backtracking limit.
    pub fn matches(&self, text: &str) -> Result<bool, RegexError> {
        self.0.whole.is_match(text).map_err(|_| self.exhausted())
    }

    /// Parses a replacement, in which `$1` and `${name}` refer to groups, and a backslash quotes the next character.
    ///
    /// # Errors
    /// The replacement is incomplete, or refers to a group that does not exist.
    pub fn replacement(&self, text: &str) -> Result<Replacement, RegexError> {
        let (mut pieces, mut chars) = (Vec::new(), text.chars());
        while let Some(next) = chars.next() {
            pieces.push(match next {
                '\\' => Piece::Text(
                    chars.next().ok_or(RegexError("the replacement ends in a backslash".into()))?.into(),
                ),
                '$' => {
                    let (group, rest) = self.reference(chars.as_str())?;
                    chars = rest.chars();
                    Piece::Group(group)
                }
                other => Piece::Text(other.into()),
            });
        }
        Ok(Replacement(pieces))
    }

    /// Replaces the first match, as in `Matcher.replaceFirst`.
    ///
    /// # Errors
    /// The match exceeds the backtracking limit.
    pub fn replace_first(&self, text: &str, replacement: &Replacement) -> Result<String, RegexError> {
        let Some(found) = self.find_all(text).next().transpose()? else {
            return Ok(text.into());
        };
        let mut result = text[..found.range().start].to_owned();
        result.extend(found.expand(replacement));
        Ok(result + &text[found.range().end..])
    }

    /// The successive results of `Matcher.find`. An error, which is the last item, means that a match exceeds
    /// the backtracking limit.
    pub fn find_all<'a>(&self, text: &'a str) -> impl Iterator<Item = Result<Match<'a>, RegexError>> {
        let mut next = Some(0);
        std::iter::from_fn(move || {
            let captures =
                self.0.anywhere.captures_from_pos(text, next.take()?).map_err(|_| self.exhausted());
            Some(captures.transpose()?.map(Match).inspect(|found| {
                let Range { start, end } = found.range();
                next = if start < end {
                    Some(end)
                } else {
                    text[end..].chars().next().map(|it| end + it.len_utf8())
                };
            }))
        })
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
        match regex_syntax::group_number(text, groups.len()) {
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

impl<'a> Match<'a> {
    /// The position in the text, in bytes.
    pub fn range(&self) -> Range<usize> {
        self.0.get(0).map_or(0..0, |whole| whole.range())
    }

    /// The text of a group, unless it took no part in the match. Group 0 is the whole match.
    pub fn group(&self, number: usize) -> Option<&'a str> {
        self.0.get(number).map(|group| group.as_str())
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

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn patterns_have_javas_meaning() {
        for (pattern, text, expected) in [
            ("orders", "orders-1", false),
            ("a|ab", "ab", true),
            (r"\Qa.b\E+", "a.bb", true),
            (r"\Qa.b", "axb", false),
            (r"\w+", "größe", false),
            (r"\d", "٣", false),
            ("(?i)ok", "OK", true),
            ("(?i)ä", "Ä", false),
            ("(?i:[a-c])d", "BD", false),
            (".", "\r", false),
            ("(?s).", "\r", true),
            (r"(?m)^a$\r\n^b$", "a\r\nb", true),
            (r"(?m)a\r$\n", "a\r\n", false),
            (r".*[\-\.]internal", "mm2.internal", true),
            ("[a-z&&[^b]]+", "abc", false),
            ("[]a-]+", "]-a", true),
            ("[[:alpha:]]", "b", false),
            (r"\<\p{Alpha}\P{Digit}\p{Lu}", "<a-Ä", true),
            ("^(?!__).*$", "__consumer_offsets", false),
            (r"(?<x>a)\k<x>\11", "aaa1", true),
            ("a++a", "aaa", false),
        ] {
            assert_eq!(Regex::new(pattern).unwrap().matches(text), Ok(expected), "{pattern} on {text}");
        }
    }

    #[test]
    fn invalid_and_unsupported_patterns_are_rejected() {
        for pattern in
            ["*", "a**", "(a", "a)", "[a", "a{", "[z-a]", r"\y", r"\G", "(?x)a", "(?P<n>a)", r"\p{InGreek}"]
        {
            assert!(Regex::new(pattern).is_err(), "{pattern}");
        }
    }

    #[test]
    fn replacements_follow_javas_rules() {
        let regex = Regex::new(r"(?<db>\w+)\.(x)?(.*)").unwrap();
        let replace = |text| regex.replacement(text).and_then(|it| regex.replace_first("shop.orders", &it));
        assert_eq!(replace(r"$3_${db}$2$10\$").unwrap(), "orders_shopshop0$");
        for invalid in ["$4", "${other}", "$", "$x", "\\"] {
            assert!(replace(invalid).is_err(), "{invalid}");
        }
    }

    #[test]
    fn catastrophic_backtracking_ends_in_an_error() {
        let regex = Regex::new(r"(a|aa)+\1(?=b)").unwrap();
        assert_ne!(regex.matches(&format!("{}cb", "a".repeat(60))), Ok(true));
    }

    proptest! {
        #![proptest_config(ProptestConfig { cases: 300, rng_seed: proptest::test_runner::RngSeed::Fixed(1), failure_persistence: None, ..ProptestConfig::default() })]

        #[test]
        fn no_pattern_panics(pattern in r"[\[\](){}\\?*+|^$&<>,=!:a-cikpuxQEé0-2-]{0,10}") {
            if let Ok(regex) = Regex::new(&pattern) {
                prop_assert!(regex.matches("abc").is_ok());
            }
        }
    }
}
