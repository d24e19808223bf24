//! Connect's `Values.parseString`, which guesses the type of a header from its text.

use klamm_connect_api::{Data, Kind, Schema, Value};
use klamm_schema::limits::RECORD_DEPTH;

use crate::entries;
use crate::java::text::{ISO_DATE, ISO_TIME, ISO_TIMESTAMP};
use crate::java::{DAY_MS, number};

/// The numeric types, each wider than the one before.
const NUMBERS: [Kind; 6] = [Kind::Int8, Kind::Int16, Kind::Int32, Kind::Int64, Kind::Float32, Kind::Float64];

/// A boolean, number, date, array or map if the text begins with one, and otherwise the text itself. As in Java, what follows
/// that value after a delimiter is dropped. An array or map whose elements have no common type has no schema.
pub(crate) fn parse(text: &str) -> Data {
    let mut parser = Parser { rest: text };
    match parser.keyword() {
        Some(keyword) if parser.rest.is_empty() => keyword,
        Some(_) => string(text),
        None => parser.unquoted(0).unwrap_or_else(|| string(text)),
    }
}

struct Parser<'a> {
    rest: &'a str,
}

impl<'a> Parser<'a> {
    fn nested(&mut self, depth: usize) -> Option<Data> {
        if depth > RECORD_DEPTH {
            return None;
        }
        if self.skip("\"") { Some(self.quoted()) } else { self.keyword().or_else(|| self.unquoted(depth)) }
    }

    fn keyword(&mut self) -> Option<Data> {
        if self.skip("null") {
            return Some(Data::default());
        }
        let flag = [("true", true), ("false", false)].into_iter().find(|(word, _)| self.skip(word))?.1;
        Some(typed(Kind::Boolean, Value::Boolean(flag)))
    }

    fn unquoted(&mut self, depth: usize) -> Option<Data> {
        if self.skip("[") {
            return self.array(depth + 1);
        }
        if self.skip("{") {
            return self.map(depth + 1);
        }
        self.skip_blank();
        let token = number::trim(self.token()?);
        let starts_with_digit = token.starts_with(|first: char| first.is_ascii_digit());
        let date = if starts_with_digit { self.date(token) } else { None };
        date.or_else(|| (starts_with_digit || token.starts_with(['+', '-'])).then(|| parse_number(token))?)
    }

    /// A time spans five tokens, because its colons are delimiters.
    fn date(&mut self, first: &str) -> Option<Data> {
        let start = self.rest;
        let is_complete = (0..4).all(|_| self.token().is_some());
        let whole =
            is_complete.then(|| parse_date(&format!("{first}{}", &start[..start.len() - self.rest.len()])));
        whole.flatten().or_else(|| {
            self.rest = start;
            parse_date(first)
        })
    }

    fn quoted(&mut self) -> Data {
        let mut text = String::new();
        while !self.skip("\"") {
            self.skip_blank();
            let Some(token) = self.token() else { break };
            text.push_str(token);
        }
        parse_date(&text).unwrap_or_else(|| string(&text))
    }

    fn array(&mut self, depth: usize) -> Option<Data> {
        let mut elements = Vec::new();
        while !self.skip("]") {
            elements.push(self.nested(depth)?);
            if self.skip("]") {
                break;
            }
            self.skip(",").then_some(())?;
        }
        let (schema, values) = unify(elements)?;
        Some(Data {
            schema: schema.map(|schema| Schema::new(Kind::Array(schema))),
            value: Value::Array(values),
        })
    }

    fn map(&mut self, depth: usize) -> Option<Data> {
        let (mut keys, mut values) = (Vec::new(), Vec::new());
        while !self.skip("}") {
            keys.push(self.nested(depth).filter(|key| !key.value.is_null())?);
            self.skip(":").then_some(())?;
            values.push(self.nested(depth)?);
            self.skip(",");
        }
        let (key_schema, keys) = unify(keys)?;
        let (value_schema, values) =
            if key_schema.is_some() { unify(values)? } else { (None, plain(values)) };
        let mut entries = keys.into_iter().zip(values).collect();
        entries::deduplicate(&mut entries);
        let schema = key_schema.zip(value_schema).map(|(keys, values)| Schema::new(Kind::Map(keys, values)));
        Some(Data { schema, value: Value::Map(entries) })
    }

    /// Consumes the next token that is not blank, if it is `expected`.
    fn skip(&mut self, expected: &str) -> bool {
        let start = self.rest;
        self.skip_blank();
        let is_found = number::trim_start(self.rest).starts_with(expected)
            && self.token().is_some_and(|token| number::trim(token) == expected);
        if !is_found {
            self.rest = start;
        }
        is_found
    }

    /// Consumes white space before a delimiter, which is a token of its own.
    fn skip_blank(&mut self) {
        let trimmed = number::trim_start(self.rest);
        if trimmed.bytes().next().is_some_and(is_delimiter) {
            self.rest = trimmed;
        }
    }

    /// A delimiter, or the text up to the next one that has no backslash before it.
    fn token(&mut self) -> Option<&'a str> {
        let mut is_escaped = false;
        let end = self.rest.bytes().position(|byte| {
            let is_end = is_delimiter(byte) && !is_escaped;
            is_escaped = byte == b'\\' && !is_escaped;
            is_end
        });
        let (token, rest) = self.rest.split_at(end.map_or(self.rest.len(), |end| end.max(1)));
        self.rest = rest;
        Some(token).filter(|token| !token.is_empty())
    }
}

fn is_delimiter(byte: u8) -> bool {
    matches!(byte, b':' | b',' | b'{' | b'}' | b'[' | b']' | b'"')
}

/// The common schema of the elements, if they have one, and their values in it. `None` if that schema would need a null.
fn unify(elements: Vec<Data>) -> Option<(Option<Schema>, Vec<Value>)> {
    let rank = |schema: &Schema| NUMBERS.iter().position(|kind| kind == schema.kind());
    let wider = |left: Option<Schema>, right: Option<Schema>| {
        let (left, right) = left.zip(right)?;
        match rank(&left).zip(rank(&right)) {
            Some((left_rank, right_rank)) => Some(if left_rank > right_rank { left } else { right }),
            None => (left == right).then_some(left),
        }
    };
    let schemas =
        elements.iter().filter(|element| !element.value.is_null()).map(|element| element.schema.clone());
    let Some(schema) = schemas.reduce(wider).flatten() else { return Some((None, plain(elements))) };
    let widen = |element: Data| match (schema.kind(), element.value.as_i64(), element.value) {
        (_, _, Value::Null) => None,
        (Kind::Int16, Some(integer), _) => Some(Value::Int16(integer as i16)),
        (Kind::Int32, Some(integer), _) => Some(Value::Int32(integer as i32)),
        (Kind::Int64, Some(integer), _) => Some(Value::Int64(integer)),
        (Kind::Float32, Some(integer), _) => Some(Value::Float32(integer as f64 as f32)),
        (Kind::Float64, Some(integer), _) => Some(Value::Float64(integer as f64)),
        (Kind::Float64, _, Value::Float32(float)) => Some(Value::Float64(float.into())),
        (_, _, value) => Some(value),
    };
    let values = elements.into_iter().map(widen).collect::<Option<_>>()?;
    Some((Some(schema), values))
}

fn plain(elements: Vec<Data>) -> Vec<Value> {
    elements.into_iter().map(|element| element.value).collect()
}

fn parse_number(token: &str) -> Option<Data> {
    if let Ok(integer) = token.parse() {
        return Some(smallest(integer));
    }
    let decimal = number::parse_decimal(token)?;
    let (float, double): (f32, f64) = (token.parse().ok()?, token.parse().ok()?);
    // The bound keeps the comparison from expanding a huge exponent.
    let integer = number::decimal_to_long(&decimal);
    let is_small = (1.0..1e19).contains(&double.abs());
    let scale = decimal.fractional_digit_count() as i32;
    Some(if bigdecimal::Zero::is_zero(&decimal) || (is_small && decimal == integer) {
        smallest(integer)
    } else if scale != 0 && float.is_finite() {
        typed(Kind::Float32, Value::Float32(float))
    } else if scale != 0 && double.is_finite() {
        typed(Kind::Float64, Value::Float64(double))
    } else {
        typed(Kind::Decimal { precision: None, scale }, Value::Decimal(Box::new(decimal)))
    })
}

fn smallest(integer: i64) -> Data {
    let narrow = i8::try_from(integer).map(|it| typed(Kind::Int8, Value::Int8(it)));
    let narrow = narrow.or_else(|_| i16::try_from(integer).map(|it| typed(Kind::Int16, Value::Int16(it))));
    let narrow = narrow.or_else(|_| i32::try_from(integer).map(|it| typed(Kind::Int32, Value::Int32(it))));
    narrow.unwrap_or_else(|_| typed(Kind::Int64, Value::Int64(integer)))
}

fn parse_date(text: &str) -> Option<Data> {
    // Each of the three formats has a separator.
    let text = text.contains(['-', ':']).then(|| text.replace("\\:", ":"))?;
    Some(match text.encode_utf16().count() {
        10 => typed(Kind::Date, Value::Date((ISO_DATE.parse(&text).ok()? / DAY_MS).try_into().ok()?)),
        13 => typed(Kind::Time, Value::Time(ISO_TIME.parse(&text).ok()?.try_into().ok()?)),
        24 => typed(Kind::Timestamp, Value::Timestamp(ISO_TIMESTAMP.parse(&text).ok()?)),
        _ => return None,
    })
}

fn string(text: &str) -> Data {
    typed(Kind::String, text.into())
}

fn typed(kind: Kind, value: Value) -> Data {
    Data::new(Schema::new(kind), value)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn types_are_guessed_as_in_java() {
        let numbers = Value::Array(vec![Value::Int16(1), Value::Int16(300)]);
        for (text, expected) in [
            ("null", Value::Null),
            (" true ", Value::Boolean(true)),
            ("true,", "true,".into()),
            ("007", Value::Int8(7)),
            ("1.0e2", Value::Int8(100)),
            ("1.5", Value::Float32(1.5)),
            ("12:30", Value::Int8(12)),
            ("1970-01-03", Value::Date(2)),
            ("00:00:01.002Z", Value::Time(1002)),
            ("[1, 300]", numbers),
            ("[1,null]", "[1,null]".into()),
            (r#"{"a": "b"}"#, Value::Map(vec![("a".into(), "b".into())])),
            ("{a:b}", "{a:b}".into()),
            ("", "".into()),
        ] {
            assert_eq!(parse(text).value, expected, "{text}");
        }
    }

    #[test]
    fn deep_nesting_stays_text() {
        let text = "[".repeat(100_000);
        assert_eq!(parse(&text), string(&text));
    }

    proptest! {
        #![proptest_config(crate::testing::cases(1_000))]

        #[test]
        fn text_that_is_no_value_is_unchanged(text in r#"[\[\]{}",:\\ é1.e-]{0,12}"#) {
            let value = parse(&text).value;
            prop_assert!(value.as_str().is_none_or(|kept| kept == text));
        }
    }
}
