//! The text form of a response: the fields of its JSON as indented lines, and lists of objects as tables.

use std::fmt::Write as _;

use serde_json::Value;

/// A longer cell does not widen its column.
const WIDTH_MAX: usize = 60;

pub(super) fn render(value: &Value) -> String {
    let mut text = String::new();
    fields(&mut text, value, 0);
    text
}

fn fields(text: &mut String, value: &Value, indent: usize) {
    for (name, value) in value.as_object().into_iter().flatten() {
        let _ = write!(text, "{:indent$}{}:", "", name.escape_debug());
        match value {
            Value::Object(object) if !object.is_empty() => {
                text.push('\n');
                fields(text, value, indent + 2);
            }
            Value::Array(rows) if rows.first().is_some_and(Value::is_object) => {
                text.push('\n');
                table(text, rows, indent + 2);
            }
            _ => drop(writeln!(text, " {}", cell(value))),
        }
    }
}

fn table(text: &mut String, rows: &[Value], indent: usize) {
    let mut columns: Vec<&String> = Vec::new();
    for name in rows.iter().filter_map(Value::as_object).flat_map(|row| row.keys()) {
        columns.extend((!columns.contains(&name)).then_some(name));
    }
    let mut lines = vec![columns.iter().map(ToString::to_string).collect::<Vec<_>>()];
    lines.extend(rows.iter().map(|row| columns.iter().map(|name| cell(&row[name.as_str()])).collect()));
    let width = |column: usize| {
        lines.iter().map(|line| line[column].chars().count()).max().unwrap_or(0).min(WIDTH_MAX)
    };
    let widths: Vec<_> = (0..columns.len()).map(width).collect();
    for line in &lines {
        let cells: Vec<_> = line.iter().zip(&widths).map(|(cell, width)| format!("{cell:width$}")).collect();
        let _ = writeln!(text, "{:indent$}{}", "", cells.join("  ").trim_end());
    }
}

fn cell(value: &Value) -> String {
    match value {
        Value::Null => "-".into(),
        Value::String(text) => text.replace(char::is_control, " "),
        Value::Array(items) => format!("[{}]", items.iter().map(cell).collect::<Vec<_>>().join(", ")),
        Value::Object(object) => {
            let pairs: Vec<_> = object
                .iter()
                .map(|(name, value)| format!("{}={}", name.escape_debug(), cell(value)))
                .collect();
            format!("{{{}}}", pairs.join(" "))
        }
        _ => value.to_string(),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    #[test]
    fn lists_become_tables_and_text_cannot_forge_a_line() {
        let value =
            json!({"state": {"reason": "a\nb", "ids": [1, 2]}, "rows": [{"id": 10}, {"id": 2, "note": "x"}]});
        assert_eq!(
            super::render(&value),
            "state:\n  reason: a b\n  ids: [1, 2]\nrows:\n  id  note\n  10  -\n  2   x\n"
        );
    }
}
