//! Regular expressions in the settings of brokers and services.

use alloc::string::String;

use regex::bytes::{Regex, RegexBuilder};

/// The most a compiled expression may take, in bytes.
pub const COMPILED_BYTES_MAX: usize = 1 << 20;

/// The expression for any part of a text, with its groups.
pub fn compile_anywhere(pattern: &str) -> Option<Regex> {
    let pattern = unquoted(pattern);
    let build =
        |unicode| RegexBuilder::new(&pattern).unicode(unicode).size_limit(COMPILED_BYTES_MAX).build().ok();
    build(true).or_else(|| build(false))
}

/// The same expression without `\Q...\E`, which Java's `Pattern.quote` writes around what is meant as it stands.
pub fn unquoted(pattern: &str) -> String {
    let (mut plain, mut rest) = (String::new(), pattern);
    while let Some((before, escaped)) = rest.split_once('\\') {
        plain.push_str(before);
        if let Some(quoted) = escaped.strip_prefix('Q') {
            let (literal, behind) = quoted.split_once("\\E").unwrap_or((quoted, ""));
            plain.push_str(&regex::escape(literal));
            rest = behind;
        } else {
            let length = escaped.chars().next().map_or(0, char::len_utf8);
            plain.push('\\');
            plain.push_str(&escaped[..length]);
            rest = &escaped[length..];
        }
    }
    plain + rest
}
