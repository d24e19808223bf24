//! The fields of a text log line.
//!
//! **Invariant:** every value is escaped and truncated here, so a call site cannot let a client forge a line or a field.

use std::fmt::{self, Debug, Display};

use klamm_net::untrusted::{self, BYTES_MAX};
use tracing::field::{Field, Visit};
use tracing_subscriber::field::RecordFields;
use tracing_subscriber::fmt::FormatFields;
use tracing_subscriber::fmt::format::Writer;

/// Fields that hold a name chosen by a client, or its address.
pub(super) const CLIENT_FIELDS: [&str; 10] = [
    "client",
    "client_id",
    "group",
    "host",
    "member",
    "principal",
    "resource",
    "token",
    "transactional_id",
    "user",
];

/// How many bytes of a field are logged.
pub(super) fn bytes_max(field: &str) -> usize {
    match field {
        "message" | "change" => 2048,
        field if CLIENT_FIELDS.contains(&field) => BYTES_MAX,
        _ => 1024,
    }
}

/// Writes `message name=value name="other value"`.
pub(super) struct TextFields;

impl<'writer> FormatFields<'writer> for TextFields {
    fn format_fields<R: RecordFields>(&self, mut writer: Writer<'writer>, fields: R) -> fmt::Result {
        let mut line = Line { parts: Vec::new(), has_color: writer.has_ansi_escapes() };
        fields.record(&mut line);
        writer.write_str(&line.parts.join(" "))
    }
}

struct Line {
    parts: Vec<String>,
    has_color: bool,
}

impl Line {
    fn add(&mut self, name: &str, value: &dyn Display, is_string: bool) {
        if name == "message" {
            return self.parts.push(untrusted::escaped(value, bytes_max(name)));
        }
        let value = shown(value, bytes_max(name), is_string);
        self.parts.push(match self.has_color {
            true => format!("\u{1b}[2m{name}=\u{1b}[0m{value}"),
            false => format!("{name}={value}"),
        });
    }
}

/// A value, in quotes if it could otherwise be read as several fields.
fn shown(value: &dyn Display, bytes_max: usize, is_string: bool) -> String {
    let text = untrusted::truncated(value, bytes_max);
    let is_special = |it: char| it.is_whitespace() || matches!(it, '"' | '=') || untrusted::is_hidden(it);
    if !is_string && !text.is_empty() && !text.contains(is_special) {
        return text;
    }
    let quoted = text.replace('\\', "\\\\").replace('"', "\\\"");
    // Escapes make the text longer, so it is bounded again.
    let escaped = untrusted::escaped(&quoted, 2 * bytes_max + 32);
    format!("\"{escaped}\"")
}

impl Visit for Line {
    fn record_debug(&mut self, field: &Field, value: &dyn Debug) {
        self.add(field.name(), &format_args!("{value:?}"), false);
    }

    fn record_str(&mut self, field: &Field, value: &str) {
        self.add(field.name(), &value, true);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Goal: a value cannot end its line, add a field or control a terminal, and its length is bounded.
    #[test]
    fn a_value_stays_one_field() {
        let shown = |text: &str| shown(&text, BYTES_MAX, false);
        assert_eq!(shown("orders-0"), "orders-0");
        assert_eq!(shown("x client=10.0.0.1"), r#""x client=10.0.0.1""#);
        assert_eq!(shown("x\" \\\nINFO \u{1b}[31m"), r#""x\" \\\nINFO \u{1b}[31m""#);
        for filler in ["q", "\u{1b}", "\"", "\\"] {
            assert!(shown(&filler.repeat(100_000)).len() < 3 * BYTES_MAX, "{filler:?}");
        }
    }
}
