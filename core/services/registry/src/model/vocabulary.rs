//! A hash of the words in a schema's text. Spellings of one schema have the same, so it selects the few stored schemas that
//! a new one must be compared with, and needs no parser.

/// Whether a word can appear in one spelling of a schema, and not in another.
fn is_optional(word: &[u8]) -> bool {
    matches!(word, [] | [b'0'..=b'9', ..])
        || matches!(word, b"aliases" | b"ascending" | b"namespace" | b"order" | b"type")
        || matches!(word, b"key" | b"map" | b"map_entry" | b"option" | b"repeated" | b"true" | b"value")
        || matches!(word, b"json_name" | b"max" | b"optional" | b"proto2" | b"syntax" | b"to")
        || word.ends_with(b"Entry")
}

/// Order, repetition, numbers, escapes and characters outside of ASCII make no difference.
pub(super) fn hash(text: &str) -> u64 {
    let (mut rest, mut words) = (text.as_bytes(), Vec::with_capacity(text.len() / 8));
    while !rest.is_empty() {
        let length = rest.iter().take_while(|byte| byte.is_ascii_alphanumeric() || **byte == b'_').count();
        let (word, after) = rest.split_at(length);
        if !is_optional(word) {
            words.push(fnv(word.iter().map(|&byte| byte.into())));
        }

        let separator = match after {
            [b'\\', b'u', ..] => 6,
            [b'\\', b'0'..=b'7', ..] => 4,
            [b'\\', ..] => 2,
            _ => 1,
        };
        rest = after.get(separator..).unwrap_or_default();
    }

    words.sort_unstable();
    words.dedup();
    fnv(words)
}

fn fnv(parts: impl IntoIterator<Item = u64>) -> u64 {
    parts.into_iter().fold(0xcbf2_9ce4_8422_2325, |hash, part| (hash ^ part).wrapping_mul(0x100_0000_01b3))
}
