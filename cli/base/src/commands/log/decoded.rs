//! Decoded internal records as JSON text, for `klamm log dump --records`.
//!
//! The generated record types have no serializer, and their derived `Debug` text is the only description of all their
//! fields. That text has a regular grammar, so it is parsed here. Secrets stay hidden because their `Debug` hides them.

use std::fmt::Debug;

use serde_json::{Map, Value, json};

/// A variant of a record enum: `{"type":NAME,"data":{...}}`, or `{"type":NAME,"key":{...},"value":{...}}` for the
/// records of coordinators, whose value is `null` in a tombstone. Byte strings are hexadecimal.
pub(super) fn as_json(record: &impl Debug) -> String {
    let text = format!("{record:?}");
    let mut parser = Parser { rest: &text };
    let name = parser.word();
    let json = match parser.members().map(<[Value; 2]>::try_from) {
        Some(Ok([key, value])) => json!({ "type": name, "key": key, "value": value }),
        // A struct without fields is printed as its name alone.
        Some(Err(members)) if members.iter().all(Value::is_string) => json!({ "type": name, "data": {} }),
        Some(Err(members)) => json!({ "type": name, "data": one_or_all(members) }),
        None => json!({ "type": name }),
    };
    json.to_string()
}

fn one_or_all(mut values: Vec<Value>) -> Value {
    if values.len() == 1 { values.remove(0) } else { Value::Array(values) }
}

struct Parser<'a> {
    rest: &'a str,
}

impl<'a> Parser<'a> {
    fn eat(&mut self, prefix: &str) -> bool {
        self.rest.trim_start().strip_prefix(prefix).map(|rest| self.rest = rest).is_some()
    }

    fn next_char(&mut self) -> Option<char> {
        let mut characters = self.rest.chars();
        let next = characters.next();
        self.rest = characters.as_str();
        next
    }

    /// A name, a number or an id: everything up to the next punctuation.
    fn word(&mut self) -> &'a str {
        let end = self.rest.find(['(', ')', '[', ']', '{', '}', ',', ':']).unwrap_or(self.rest.len());
        let (word, rest) = self.rest.split_at(end);
        self.rest = rest;
        word.trim()
    }

    fn value(&mut self) -> Option<Value> {
        if self.eat("\"") {
            return self.quoted().map(Value::from);
        }
        if self.eat("b\"") {
            let digits =
                self.quoted()?.chars().map(|byte| format!("{:02x}", u32::from(byte))).collect::<Vec<_>>();
            return Some(digits.concat().into());
        }
        if self.eat("[hidden]") {
            return Some("[hidden]".into());
        }
        if self.eat("[") {
            return self.list("]").map(Value::Array);
        }
        let word = self.word();
        if self.rest.starts_with(['(', '{']) {
            return self.members().map(one_or_all);
        }
        Some(match word {
            "None" => Value::Null,
            _ => serde_json::from_str(word).unwrap_or_else(|_| word.into()),
        })
    }

    /// The members of a tuple, or the fields of a struct as one object.
    fn members(&mut self) -> Option<Vec<Value>> {
        if self.eat("(") {
            return self.list(")");
        }
        self.eat("{").then_some(())?;
        let mut fields = Map::new();
        while !self.eat("}") {
            let name = self.word();
            self.eat(":").then_some(())?;
            fields.insert(name.to_owned(), self.value()?);
            self.eat(",");
        }
        Some(vec![fields.into()])
    }

    fn list(&mut self, close: &str) -> Option<Vec<Value>> {
        let mut values = Vec::new();
        while !self.eat(close) {
            values.push(self.value()?);
            if !self.eat(",") {
                return self.eat(close).then_some(values);
            }
        }
        Some(values)
    }

    /// The rest of a string literal. A byte `\xNN` becomes the character with that code.
    fn quoted(&mut self) -> Option<String> {
        let mut text = String::new();
        loop {
            text.push(match self.next_char()? {
                '"' => return Some(text),
                '\\' => self.escaped()?,
                other => other,
            });
        }
    }

    fn escaped(&mut self) -> Option<char> {
        let (digits, rest) = match self.next_char()? {
            'n' => return Some('\n'),
            'r' => return Some('\r'),
            't' => return Some('\t'),
            '0' => return Some('\0'),
            'x' => self.rest.split_at_checked(2)?,
            'u' => self.rest.strip_prefix('{')?.split_once('}')?,
            other => return Some(other),
        };
        self.rest = rest;
        char::from_u32(u32::from_str_radix(digits, 16).ok()?)
    }
}

#[cfg(test)]
mod tests {
    #![allow(dead_code, reason = "the fields are read through `Debug`")]

    use bytes::Bytes;
    use klamm_wire::Uuid;

    use super::*;

    #[derive(Debug)]
    struct Fields {
        name: &'static str,
        id: Uuid,
        rack: Option<&'static str>,
        replicas: Vec<i32>,
        bytes: Bytes,
        rate: f64,
    }

    #[derive(Debug)]
    enum Record {
        Metadata(Fields),
        Keyed(i64, Option<Vec<bool>>),
        Marker { commit: bool },
    }

    fn parsed(record: &Record) -> Value {
        serde_json::from_str(&as_json(record)).expect("JSON")
    }

    /// Goal: a user's text is kept exactly, even if it looks like the syntax around it.
    #[test]
    fn fields_keep_their_values() {
        let name = "Some(\"a\"), b: {[None]} \\ \n\0\u{7f}\u{301} 한";
        let (id, bytes) = (Uuid([251; 16]), Bytes::from_static(b"\0a\"\\\n\xff"));
        let fields = Fields { name, id, rack: None, replicas: vec![1, -1], bytes, rate: 0.5 };
        let data = json!({
            "name": name, "id": id.to_string(), "rack": null, "replicas": [1, -1], "bytes": "0061225c0aff", "rate": 0.5,
        });
        assert_eq!(parsed(&Record::Metadata(fields)), json!({ "type": "Metadata", "data": data }));
    }

    #[test]
    fn keyed_records_tombstones_and_markers_have_their_shapes() {
        let keyed = |value: Value| json!({ "type": "Keyed", "key": i64::MIN, "value": value });
        assert_eq!(parsed(&Record::Keyed(i64::MIN, Some(vec![true]))), keyed(json!([true])));
        assert_eq!(parsed(&Record::Keyed(i64::MIN, Some(Vec::new()))), keyed(json!([])));
        assert_eq!(parsed(&Record::Keyed(i64::MIN, None)), keyed(Value::Null));
        let marker = json!({ "type": "Marker", "data": { "commit": true } });
        assert_eq!(parsed(&Record::Marker { commit: true }), marker);
    }
}
