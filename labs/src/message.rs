//! Messages as programs read and write them: one JSON object per line.

use serde_json::{Value, json};

/// A message on its way.
#[derive(Clone, Debug, PartialEq)]
pub struct Message {
    /// Who sends it.
    pub src: String,
    /// Who gets it.
    pub dest: String,
    /// What it says.
    pub body: Value,
}

/// What is wrong with something that a program has written.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Mistake {
    /// What should have stood there.
    pub expected: String,
    /// What stands there.
    pub seen: String,
}

impl Mistake {
    /// What should have stood there, and what does.
    pub fn new(expected: impl Into<String>, seen: impl Into<String>) -> Self {
        Self { expected: expected.into(), seen: seen.into() }
    }
}

/// So much of a line is shown.
const SHOWN_MAX: usize = 160;

/// Text from a program, short enough for a sentence and harmless to a terminal.
pub fn shown(text: &str) -> String {
    let mut shown = String::new();
    for (place, symbol) in text.chars().enumerate() {
        if place == SHOWN_MAX {
            shown.push('…');
            break;
        }
        if symbol.is_control() || is_format(symbol) {
            // JSON's escapes, which the authors of these programs know.
            match symbol {
                '\n' | '\r' | '\t' => shown.extend(symbol.escape_default()),
                _ => shown.push_str(&format!("\\u{:04x}", u32::from(symbol))),
            }
        } else {
            shown.push(symbol);
        }
    }
    if shown.is_empty() { "an empty line".to_owned() } else { shown }
}

/// Invisible symbols that change the direction or the joining of others.
fn is_format(symbol: char) -> bool {
    matches!(symbol, '\u{200b}'..='\u{200f}' | '\u{202a}'..='\u{202e}' | '\u{2060}'..='\u{2069}' | '\u{feff}')
}

impl Message {
    /// The line a program reads.
    pub fn line(&self) -> String {
        let mut line = json!({ "src": self.src, "dest": self.dest, "body": self.body }).to_string();
        line.push('\n');
        line
    }

    /// What a program called `node` has written.
    ///
    /// # Errors
    /// What should have stood there.
    pub fn parse(line: &str, node: &str) -> Result<Self, Mistake> {
        let value: Value =
            serde_json::from_str(line).map_err(|_| Mistake::new("one JSON object per line", shown(line)))?;
        let text = |name: &str| value.get(name).and_then(Value::as_str).map(str::to_owned);
        if !value.is_object() {
            return Err(Mistake::new("one JSON object per line", shown(line)));
        }
        match text("src") {
            Some(src) if src == node => {}
            _ => {
                let seen = value.get("src").map_or("no src".to_owned(), |src| format!("\"src\": {src}"));
                return Err(Mistake::new(
                    format!("\"src\": \"{node}\", the sender's own name"),
                    shown(&seen),
                ));
            }
        }
        let Some(dest) = text("dest") else {
            return Err(Mistake::new("\"dest\", the name of the recipient", shown(line)));
        };
        let body = value.get("body").cloned().unwrap_or_default();
        if !body.is_object() {
            return Err(Mistake::new("\"body\", an object", shown(line)));
        }
        Ok(Self { src: node.to_owned(), dest, body })
    }

    /// The word for what it says.
    pub fn kind(&self) -> &str {
        kind(&self.body)
    }
}

/// The type of a body; empty if it has none.
pub fn kind(body: &Value) -> &str {
    body.get("type").and_then(Value::as_str).unwrap_or_default()
}

/// A body in a few words, without the numbers that only belong to the protocol.
pub fn told(body: &Value) -> String {
    let mut told = kind(body).to_owned();
    let Some(fields) = body.as_object() else { return shown(&body.to_string()) };
    for (name, value) in fields {
        if !["type", "msg_id", "in_reply_to"].contains(&name.as_str()) {
            told.push_str(&format!(" {name}={value}"));
        }
    }
    shown(&told)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_message_survives_its_line() {
        let message = Message {
            src: "n1".to_owned(),
            dest: "c1".to_owned(),
            body: json!({ "type": "echo_ok", "echo": "a\nb" }),
        };
        assert_eq!(Message::parse(&message.line(), "n1"), Ok(message));
    }

    #[test]
    fn what_is_no_message_is_told_in_its_own_words() {
        for (line, expected, seen) in [
            ("hello \u{1b}[31m", "one JSON object", "hello \\u001b[31m"),
            ("", "one JSON object", "an empty line"),
            ("[1]", "one JSON object", "[1]"),
            (r#"{"src":"n2","dest":"c1","body":{}}"#, "\"src\": \"n1\"", "\"n2\""),
            (r#"{"src":"n1","body":{}}"#, "\"dest\"", "n1"),
            (r#"{"src":"n1","dest":"c1","body":3}"#, "\"body\", an object", "3"),
        ] {
            let mistake = Message::parse(line, "n1").unwrap_err();
            assert!(
                mistake.expected.contains(expected) && mistake.seen.contains(seen),
                "{line}: {mistake:?}"
            );
        }
    }
}
