//! A line of the log as one JSON object, with the names of the Elastic Common Schema.
//!
//! Source: the specification of Elastic's loggers (`ecs-logging`), which says the order of the first fields and that their names
//! are not taken apart at the dots.

use std::fmt::Debug;

use klamm_net::{loggers, untrusted};
use serde_json::{Map, Value, json};
use tracing::Event;
use tracing::field::{Field, Visit};

use super::fields::bytes_max;
use crate::when::{now_ms, show_time};

/// The version of the schema that the names are from.
const VERSION: &str = "8.11.0";

/// What the schema has a name for. Everything else is ours, and stands in `klamm`.
const NAMES: [(&str, &str); 5] = [
    ("client", "client.address"),
    ("error", "error.message"),
    ("host", "client.address"),
    ("principal", "user.name"),
    ("user", "user.name"),
];

/// One event, with a line end.
pub(super) fn line(event: &Event<'_>) -> String {
    let mut fields = Fields::default();
    event.record(&mut fields);
    let metadata = event.metadata();
    let logger = loggers::logger_of(metadata.target());
    object(metadata.level().as_str(), logger, fields)
}

/// A sentence that is told whatever the levels are.
pub(super) fn sentence(level: &str, message: &str) -> String {
    object(level, "klamm.node", Fields { message: message.to_owned(), ..Fields::default() })
}

fn object(level: &str, logger: &str, fields: Fields) -> String {
    let Fields { message, known, own } = fields;
    let mut object = Map::new();
    object.insert("@timestamp".into(), show_time(now_ms()).into());
    object.insert("log.level".into(), level.into());
    object.insert("message".into(), message.into());
    object.insert("ecs.version".into(), VERSION.into());
    object.insert("service.name".into(), "klamm".into());
    if let Some(node) = super::NODE.get() {
        object.insert("service.node.name".into(), node.as_str().into());
    }
    object.insert("log.logger".into(), logger.into());
    object.extend(known);
    if !own.is_empty() {
        object.insert("klamm".into(), own.into());
    }
    // JSON escapes only the ASCII control characters. Terminals and some log shippers also act on others.
    let mut line = String::new();
    for character in Value::from(object).to_string().chars() {
        match untrusted::is_hidden(character) {
            true => line.push_str(&format!("\\u{:04x}", u32::from(character))),
            false => line.push(character),
        }
    }
    line + "\n"
}

/// What an event says.
#[derive(Default)]
struct Fields {
    message: String,
    known: Map<String, Value>,
    own: Map<String, Value>,
}

impl Fields {
    fn add(&mut self, field: &Field, value: Value) {
        let text = |value: Value| match value {
            Value::String(text) => text,
            other => other.to_string(),
        };
        match (field.name(), NAMES.iter().find(|(name, _)| *name == field.name())) {
            ("message", _) => self.message = text(value),
            (_, Some((_, known))) => drop(self.known.insert((*known).to_owned(), text(value).into())),
            (name, None) => drop(self.own.insert(name.to_owned(), value)),
        }
    }
}

impl Visit for Fields {
    fn record_debug(&mut self, field: &Field, value: &dyn Debug) {
        self.add(field, untrusted::truncated(&format_args!("{value:?}"), bytes_max(field.name())).into());
    }

    fn record_str(&mut self, field: &Field, value: &str) {
        self.add(field, untrusted::truncated(&value, bytes_max(field.name())).into());
    }

    fn record_i64(&mut self, field: &Field, value: i64) {
        self.add(field, value.into());
    }

    fn record_u64(&mut self, field: &Field, value: u64) {
        self.add(field, value.into());
    }

    fn record_bool(&mut self, field: &Field, value: bool) {
        self.add(field, value.into());
    }

    fn record_f64(&mut self, field: &Field, value: f64) {
        self.add(field, json!(value));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Goal: whatever is told is one line, with the fields that every program looks for in front.
    #[test]
    fn a_sentence_is_one_object() {
        let line = sentence("ERROR", "two\nlines \u{1b}[1m \"quoted\"");
        assert_eq!(line.matches('\n').count(), 1);
        assert!(!line.contains('\u{1b}'));
        let object: Map<String, Value> = serde_json::from_str(&line).expect("JSON");
        let names: Vec<&str> = object.keys().map(String::as_str).collect();
        assert_eq!(names[..4], ["@timestamp", "log.level", "message", "ecs.version"]);
        assert_eq!(object["message"], "two\nlines \u{1b}[1m \"quoted\"");
    }
}
