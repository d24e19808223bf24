//! The little JSON there is in Kafka's files.

use alloc::string::String;
use alloc::vec::Vec;
use core::str::CharIndices;

/// Deeper nesting than any of Kafka's files has is refused: bytes from outside do not choose our stack.
const DEPTH_MAX: u32 = 8;

/// A JSON value. Numbers are whole: a fraction is dropped.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Json {
    Null,
    Boolean(bool),
    Number(i64),
    Text(String),
    List(Vec<Self>),
    Object(Vec<(String, Self)>),
}

impl Json {
    /// Reads one value; `None` if the text is anything else.
    pub(crate) fn parse(text: &str) -> Option<Self> {
        let mut parser = Parser { rest: text };
        let value = parser.value(0)?;
        parser.skip_space();
        parser.rest.is_empty().then_some(value)
    }

    /// The member of an object.
    pub(crate) fn member(&self, name: &str) -> Option<&Self> {
        let Self::Object(members) = self else { return None };
        members.iter().find(|(member, _)| member == name).map(|(_, value)| value)
    }

    /// The number that a member is.
    pub(crate) fn number(&self, name: &str) -> Option<i64> {
        match self.member(name)? {
            Self::Number(number) => Some(*number),
            _ => None,
        }
    }

    /// The text that a member is.
    pub(crate) fn text(&self, name: &str) -> Option<&str> {
        match self.member(name)? {
            Self::Text(text) => Some(text),
            _ => None,
        }
    }
}

struct Parser<'a> {
    rest: &'a str,
}

impl Parser<'_> {
    fn skip_space(&mut self) {
        self.rest = self.rest.trim_start_matches([' ', '\t', '\n', '\r']);
    }

    /// Takes `token` if it comes next, after space.
    fn take(&mut self, token: &str) -> bool {
        self.skip_space();
        match self.rest.strip_prefix(token) {
            Some(rest) => {
                self.rest = rest;
                true
            }
            None => false,
        }
    }

    fn value(&mut self, depth: u32) -> Option<Json> {
        if depth > DEPTH_MAX {
            return None;
        }
        if self.take("{") {
            return self.sequence("}", |parser| parser.entry(depth)).map(Json::Object);
        }
        if self.take("[") {
            return self.sequence("]", |parser| parser.value(depth + 1)).map(Json::List);
        }
        if self.take("\"") {
            return self.text().map(Json::Text);
        }
        for (token, value) in
            [("null", Json::Null), ("true", Json::Boolean(true)), ("false", Json::Boolean(false))]
        {
            if self.take(token) {
                return Some(value);
            }
        }
        let end = self.rest.find(|c: char| !c.is_ascii_digit() && c != '-').unwrap_or(self.rest.len());
        let (number, rest) = self.rest.split_at(end);
        self.rest = rest;
        if let Some(fraction) = rest.strip_prefix('.') {
            self.rest = fraction.trim_start_matches(|c: char| c.is_ascii_digit());
            if self.rest.len() == fraction.len() {
                return None;
            }
        }
        number.parse().ok().map(Json::Number)
    }

    fn sequence<T>(&mut self, end: &str, item: impl Fn(&mut Self) -> Option<T>) -> Option<Vec<T>> {
        let mut items = Vec::new();
        if self.take(end) {
            return Some(items);
        }
        loop {
            items.push(item(self)?);
            if self.take(end) {
                return Some(items);
            }
            if !self.take(",") {
                return None;
            }
        }
    }

    fn entry(&mut self, depth: u32) -> Option<(String, Json)> {
        if !self.take("\"") {
            return None;
        }
        let name = self.text()?;
        if !self.take(":") {
            return None;
        }
        Some((name, self.value(depth + 1)?))
    }

    /// The rest of a text, behind its opening quote.
    fn text(&mut self) -> Option<String> {
        let mut text = String::new();
        let mut chars = self.rest.char_indices();
        while let Some((index, c)) = chars.next() {
            match c {
                '"' => {
                    self.rest = &self.rest[index + 1..];
                    return Some(text);
                }
                '\\' => match chars.next()?.1 {
                    escaped @ ('"' | '\\' | '/') => text.push(escaped),
                    'b' => text.push('\u{8}'),
                    'f' => text.push('\u{c}'),
                    'n' => text.push('\n'),
                    'r' => text.push('\r'),
                    't' => text.push('\t'),
                    'u' => text.push(escaped_letter(&mut chars)?),
                    _ => return None,
                },
                other => text.push(other),
            }
        }
        None
    }
}

/// A letter by its number, or by two in the manner of UTF-16.
fn escaped_letter(chars: &mut CharIndices<'_>) -> Option<char> {
    let unit = |chars: &mut CharIndices<'_>| {
        (0..4).try_fold(0, |unit, _| Some(unit * 16 + chars.next()?.1.to_digit(16)?))
    };
    let first = unit(chars)?;
    if !(0xd800..0xdc00).contains(&first) {
        return char::from_u32(first);
    }
    let is_pair = chars.next()?.1 == '\\' && chars.next()?.1 == 'u';
    let second = unit(chars).filter(|second| is_pair && (0xdc00..0xe000).contains(second))?;
    char::from_u32(0x1_0000 + ((first - 0xd800) << 10) + (second - 0xdc00))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Goal: what Java's Jackson writes is read, in whatever spacing.
    #[test]
    fn objects_lists_and_numbers_are_read() {
        let json =
            Json::parse("{ \"a\" : -12, \"b\":[{\"c\":\"x\\\"y\"},null,true],\n\"d\":{} }").expect("legal");
        assert_eq!(json.number("a"), Some(-12));
        let Some(Json::List(list)) = json.member("b") else { panic!("a list") };
        assert_eq!(list[0].text("c"), Some("x\"y"));
        assert_eq!(list[1..], [Json::Null, Json::Boolean(true)]);
        assert_eq!(json.member("d"), Some(&Json::Object(Vec::new())));
        assert_eq!(json.number("b"), None);
    }

    /// Goal: texts are read in whatever letters, and numbers without their fractions.
    #[test]
    fn letters_have_numbers() {
        let json = Json::parse("{\"a\":\"\\u00e4\\ud83d\\ude00\\n\",\"b\":1700000000.123}").expect("legal");
        assert_eq!((json.text("a"), json.number("b")), (Some("ä😀\n"), Some(1_700_000_000)));
    }

    /// Goal: anything else is refused, without a panic and without deep recursion.
    #[test]
    fn what_is_not_json_is_refused() {
        for text in [
            "",
            "{",
            "{\"a\"}",
            "{\"a\":1,}",
            "[1",
            "\"a",
            "1 2",
            "--",
            "{\"a\":1.}",
            "nul",
            "\"\\u041\"",
            "\"\\ud83d\"",
        ] {
            assert_eq!(Json::parse(text), None, "{text}");
        }
        assert_eq!(Json::parse(&"[".repeat(100_000)), None);
    }

    /// Goal: bytes from outside do not choose our stack, whatever they nest.
    #[test]
    fn nesting_has_a_bound() {
        for (open, close) in [("[", "]"), ("{\"a\":", "}")] {
            let nested = |levels| Json::parse(&(open.repeat(levels) + "1" + &close.repeat(levels)));
            assert!(nested(DEPTH_MAX as usize).is_some());
            assert_eq!(nested(DEPTH_MAX as usize + 1), None);
        }
    }
}
