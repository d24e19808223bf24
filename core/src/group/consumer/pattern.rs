//! Regular expressions of subscriptions: which topics they stand for.
//!
//! Kafka takes the syntax of RE2; this is the same but for `\C` and classes of Unicode (`\pL`). Matching takes time linear in
//! the length of a name, and compiling memory within a bound, so that no member can keep the broker busy.

use alloc::borrow::ToOwned as _;
use alloc::format;
use alloc::string::{String, ToString as _};

use klamm_common::pattern::{COMPILED_BYTES_MAX, unquoted};
use klamm_wire::Str;
use regex::bytes::{Regex, RegexBuilder};

use crate::image::MetadataImage;
use crate::sorted::SortedSet;

/// The expression, if it is one. It has to match whole names.
pub(super) fn compile(pattern: &str) -> Option<Regex> {
    // Names of topics are ASCII.
    build(pattern, false).ok()
}

/// What keeps consumers from subscribing to this expression, in a few words; `None` if nothing does.
pub fn topic_pattern_fault(pattern: &str) -> Option<String> {
    let text = build(pattern, false).err()?.to_string();
    // A picture of the place comes first.
    let fault = text.rsplit_once("error: ").map_or(&*text, |(_, fault)| fault);
    Some(fault.trim_end_matches('.').to_owned())
}

/// The expression for whole ids, which may be any text; classes like `\w` are those of ASCII, as in Java.
pub(crate) fn compile_for_ids(pattern: &str) -> Option<Regex> {
    // With such classes in it a character is a byte, for there are no tables of others.
    build(pattern, true).or_else(|_| build(pattern, false)).ok()
}

fn build(pattern: &str, unicode: bool) -> Result<Regex, regex::Error> {
    let pattern = unquoted(pattern);
    let build =
        |pattern: &str| RegexBuilder::new(pattern).unicode(unicode).size_limit(COMPILED_BYTES_MAX).build();
    // Alone first: parentheses that do not match would only match with those around them.
    build(&pattern)?;
    build(&format!(r"\A(?:{pattern})\z"))
}

/// The topics there are whose names match; none for a text that is no expression.
pub(super) fn matching(pattern: &str, image: &MetadataImage) -> SortedSet<Str> {
    let Some(regex) = compile(pattern) else { return SortedSet::new() };
    let names = image.topics().map(|topic| &topic.name);
    names.filter(|name| regex.is_match(name.as_bytes())).cloned().collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Goal: what Java quotes is matched as it stands, wherever it is.
    #[test]
    fn quoted_text_stands_for_itself() {
        let matches = |pattern: &str, name: &str| compile(pattern).expect(pattern).is_match(name.as_bytes());
        assert!(matches(r"\Qa.b\E", "a.b") && !matches(r"\Qa.b\E", "axb"));
        assert!(matches(r"(\Qa.b\E|c)\.\d+", "a.b.12") && matches(r"\Qa+", "a+"));
        assert!(matches(r"\\?Q.", "Qx"), "an escaped backslash quotes nothing");
        assert!(compile("\\").is_none());
    }

    /// Goal: whoever has mistyped an expression is told how, without a picture of it.
    #[test]
    fn a_fault_is_told_in_a_few_words() {
        assert_eq!(topic_pattern_fault("orders-.*"), None);
        assert_eq!(topic_pattern_fault("(orders").as_deref(), Some("unclosed group"));
        assert!(topic_pattern_fault("(a{1000}){1000}").expect("it is too large").contains("size limit"));
    }

    /// Goal: an id is matched by characters, whatever its language.
    #[test]
    fn ids_are_any_text() {
        let matches =
            |pattern: &str, id: &str| compile_for_ids(pattern).expect(pattern).is_match(id.as_bytes());
        assert!(matches("m.ller-.", "müller-1") && !matches("m.ller", "müller-1"));
        assert!(matches(r"\w+-\d", "app-1") && matches(".*", "") && compile_for_ids("(").is_none());
    }
}
