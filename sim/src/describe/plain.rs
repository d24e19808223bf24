//! Any value in plain words, for the details that have no sentence of their own.

use core::fmt::Debug;

/// A value without Rust's syntax: `Some(DeleteRecords { end_offset: 7 })` becomes `delete records (end offset 7)`.
pub(crate) fn plain(value: &impl Debug) -> String {
    let debug = format!("{value:?}");
    let mut rest = debug.as_str();
    let mut text = String::new();
    // What replaces the closing bracket of each open one.
    let mut closers: Vec<&str> = Vec::new();
    while let Some(first) = rest.chars().next() {
        let word_end = rest.find(|sign| !is_in_word(sign)).unwrap_or(rest.len());
        if word_end > 0 {
            let (word, after) = rest.split_at(word_end);
            let inside = after.strip_prefix('(').or_else(|| after.strip_prefix(" { "));
            rest = match (word, inside) {
                ("Some" | "Ok", Some(inside)) => {
                    closers.push("");
                    inside
                }
                (_, Some(inside)) => {
                    text.push_str(&words(if word == "Err" { "error" } else { word }));
                    text.push_str(" (");
                    closers.push(")");
                    inside
                }
                _ if after.starts_with(": ") && first.is_ascii_lowercase() => {
                    text.push_str(&word.replace('_', " "));
                    &after[1..]
                }
                _ => {
                    text.push_str(&words(word));
                    after
                }
            };
            continue;
        }
        if rest.starts_with("[]") || rest.starts_with("{}") {
            text.push_str("none");
            rest = &rest[2..];
            continue;
        }
        rest = &rest[first.len_utf8()..];
        match first {
            '"' => {
                let end = string_end(rest);
                text.push_str(if end == 0 { "(empty)" } else { &rest[..end] });
                rest = rest.get(end + 1..).unwrap_or_default();
            }
            '(' | '[' | '{' => {
                text.push(if first == '(' { '(' } else { '[' });
                closers.push(if first == '(' { ")" } else { "]" });
            }
            ')' | ']' | '}' => {
                text.truncate(text.trim_end().len());
                text.push_str(closers.pop().unwrap_or_default());
            }
            other => text.push(other),
        }
    }
    text
}

fn is_in_word(sign: char) -> bool {
    sign.is_alphanumeric() || matches!(sign, '_' | '-' | '.' | '/')
}

/// The position of the quote that ends a string.
fn string_end(text: &str) -> usize {
    let mut is_escaped = false;
    let is_end = |sign: char| {
        let is_end = sign == '"' && !is_escaped;
        is_escaped = sign == '\\' && !is_escaped;
        is_end
    };
    text.find(is_end).unwrap_or(text.len())
}

/// The name of a type or variant as lowercase words. Ids, numbers and error codes stay as they are.
fn words(name: &str) -> String {
    let letters = name.as_bytes();
    let is_camel_case = letters.first().is_some_and(u8::is_ascii_uppercase)
        && letters.iter().all(u8::is_ascii_alphabetic)
        && letters.last().is_some_and(u8::is_ascii_lowercase)
        && !letters.windows(2).any(|pair| pair.iter().all(u8::is_ascii_uppercase));
    if !is_camel_case {
        return name.to_owned();
    }
    let mut words = String::new();
    for letter in name.chars() {
        if letter.is_ascii_uppercase() && !words.is_empty() {
            words.push(' ');
        }
        words.push(letter.to_ascii_lowercase());
    }
    words
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;

    #[derive(Debug)]
    #[expect(dead_code, reason = "the fields are only printed")]
    enum Step {
        FindCoordinator,
        DeleteRecords { end_offset: i64, topic: &'static str },
        Move(u8, Option<Vec<u8>>),
    }

    #[test]
    fn values_lose_their_syntax_and_keep_their_content() {
        let delete = Step::DeleteRecords { end_offset: -7, topic: "Some(\"x\"): y" };
        assert_eq!(plain(&Some(delete)), r#"delete records (end offset -7, topic Some(\"x\"): y)"#);
        assert_eq!(plain(&Step::FindCoordinator), "find coordinator");
        assert_eq!(plain(&Step::Move(1, Some(vec![2, 3]))), "move (1, [2, 3])");
        assert_eq!(plain(&Step::Move(1, None)), "move (1, none)");
        assert_eq!(plain(&BTreeMap::from([(1, Vec::new()), (2, vec![5])])), "[1: none, 2: [5]]");
        assert_eq!(plain(&Err::<u8, _>("")), "error ((empty))");
    }
}
