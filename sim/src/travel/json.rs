//! JSON of whatever can be shown by `Debug`.
//!
//! A node's state is not made to be sent anywhere, and has no form for that. But all of it derives `Debug`, and that has a
//! grammar: names before braces, brackets and parentheses, strings in quotes, and words. What does not follow it (a
//! `Debug` written by hand) becomes a string.

use core::fmt::Debug;

use serde_json::{Map, Value};

/// A value as JSON. Structures are objects by field, sets and sequences are lists, maps are lists of pairs unless their
/// keys are words. The name of a structure or a variant stands in the field `_`, or before what it wraps.
pub(super) fn of(value: &impl Debug) -> Value {
    Reader { rest: &format!("{value:?}") }.value()
}

struct Reader<'a> {
    rest: &'a str,
}

impl<'a> Reader<'a> {
    fn eat(&mut self, token: &str) -> bool {
        self.rest = self.rest.trim_start();
        let rest = self.rest.strip_prefix(token);
        self.rest = rest.unwrap_or(self.rest);
        rest.is_some()
    }

    /// A string with its quotes, which may follow a `b`.
    fn string(&mut self) -> Option<String> {
        let start = self.rest.strip_prefix('b').unwrap_or(self.rest).strip_prefix('"')?;
        let mut is_escaped = false;
        let (end, _) = start.char_indices().find(|(_, letter)| {
            let ends = *letter == '"' && !is_escaped;
            is_escaped = *letter == '\\' && !is_escaped;
            ends
        })?;
        self.rest = &start[end + 1..];
        Some(start[..end].replace("\\\"", "\"").replace("\\\\", "\\"))
    }

    /// Everything up to the next sign that means something.
    fn word(&mut self) -> &'a str {
        let end = self.rest.find([',', '{', '}', '[', ']', '(', ')', '"']).unwrap_or(self.rest.len());
        // A colon ends a key, and stands inside of times and addresses.
        let end = self.rest[..end].find(": ").unwrap_or(end);
        let (word, rest) = self.rest.split_at(end);
        self.rest = rest;
        word.trim()
    }

    fn value(&mut self) -> Value {
        self.rest = self.rest.trim_start();
        if let Some(text) = self.string() {
            return text.into();
        }
        let word = self.word();
        if self.eat("{") {
            let mut entries = self.entries();
            // Which variant it is, or which structure.
            if let Value::Object(fields) = &mut entries
                && !word.is_empty()
            {
                fields.insert("_".to_owned(), word.into());
            }
            return entries;
        }
        if self.eat("[") {
            return Value::Array(self.list("]"));
        }
        if self.eat("(") {
            let mut content = self.list(")");
            let content = if content.len() == 1 { content.remove(0) } else { Value::Array(content) };
            // What is only there, or only wrapped, says nothing by its name.
            return if matches!(word, "" | "Some") {
                content
            } else {
                Map::from_iter([(word.to_owned(), content)]).into()
            };
        }
        match word {
            "None" => Value::Null,
            "true" => true.into(),
            "false" => false.into(),
            _ => word
                .parse::<i64>()
                .map(Value::from)
                .or(word.parse::<u64>().map(Value::from))
                .unwrap_or(word.into()),
        }
    }

    fn list(&mut self, end: &str) -> Vec<Value> {
        let mut list = Vec::new();
        while !self.eat(end) && !self.rest.is_empty() {
            list.push(self.value());
            if !self.eat(",") && !self.rest.starts_with(end) {
                // Nothing that derives `Debug` goes on like this: what follows is skipped, so that reading ends.
                let next = self.rest.chars().next().map_or(0, char::len_utf8);
                self.rest = &self.rest[next..];
            }
        }
        list
    }

    /// What stands in braces: fields, pairs or elements.
    fn entries(&mut self) -> Value {
        let (mut pairs, mut elements) = (Vec::new(), Vec::new());
        while !self.eat("}") && !self.rest.is_empty() {
            let key = self.value();
            if self.eat(":") {
                pairs.push((key, self.value()));
            } else {
                elements.push(key);
            }
            if !self.eat(",") && !self.rest.starts_with('}') {
                let next = self.rest.chars().next().map_or(0, char::len_utf8);
                self.rest = &self.rest[next..];
            }
        }
        if pairs.is_empty() && !elements.is_empty() {
            return Value::Array(elements);
        }
        if pairs.iter().all(|(key, _)| key.is_string() || key.is_number()) {
            let name = |key: &Value| key.as_str().map_or_else(|| key.to_string(), str::to_owned);
            return pairs.iter().map(|(key, value)| (name(key), value.clone())).collect::<Map<_, _>>().into();
        }
        pairs.into_iter().map(|(key, value)| Value::Array(vec![key, value])).collect::<Vec<_>>().into()
    }
}

#[cfg(test)]
mod tests {

    use klamm_core::sorted::{SortedMap, SortedSet};

    use serde_json::json;

    use super::*;

    /// What is only shown.
    #[derive(Debug)]
    #[expect(dead_code, reason = "`Debug` reads its fields")]
    enum Shown {
        Nothing,
        One(u64),
        Two(i32, Option<&'static str>),
        Named {
            set: SortedSet<u8>,
            map: SortedMap<(i32, i32), Vec<bool>>,
            names: SortedMap<&'static str, f32>,
        },
    }

    #[test]
    fn whatever_derives_debug_is_json() {
        let named = Shown::Named {
            set: SortedSet::from([1, 2]),
            map: SortedMap::from([((1, 2), vec![true, false])]),
            names: SortedMap::from([("a \"b\", {c}", 1.5)]),
        };
        let all =
            (Shown::Nothing, Shown::One(u64::MAX), Shown::Two(-1, Some("x: y")), Shown::Two(0, None), named);
        let expected = json!([
            "Nothing",
            {"One": u64::MAX},
            {"Two": [-1, "x: y"]},
            {"Two": [0, null]},
            {"_": "Named", "set": [1, 2], "map": [[[1, 2], [true, false]]], "names": {"a \"b\", {c}": "1.5"}},
        ]);
        assert_eq!(of(&all), expected);
    }
}
