//! Reads the response of `/query` as it arrives, and prints it.

use std::time::Duration;

use http_body_util::BodyExt as _;
use klamm_cli_common::render::print_line;
use klamm_net_client::http::Body;
use serde::Deserialize;
use serde_json::value::RawValue;
use serde_json::{Value, json};
use tokio::time::{MissedTickBehavior, interval};

use super::api::{DOCUMENT_BYTES_MAX, Problem};
use super::keys::Key;
use super::live::LiveTable;
use super::output::{Cell, Format, Printer, Row, Writer, printable, printable_json};

/// The rows of a pull query from which the widths of its columns are taken.
const BATCH_ROWS: usize = 1_000;
const REDRAW_INTERVAL: Duration = Duration::from_millis(100);

/// How the rows of a query are shown.
pub(super) enum View {
    /// A pull query: in large batches.
    Finite,
    /// A push query: each row at once.
    Appended,
    /// A push query over a table: a row replaces the one with the same key.
    Updated(Vec<Key>),
}

/// An element of the response.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Element<'a> {
    header: Option<Header>,
    #[serde(borrow)]
    row: Option<Columns<'a>>,
    error_message: Option<Value>,
}

#[derive(Deserialize)]
struct Header {
    schema: String,
}

#[derive(Deserialize)]
struct Columns<'a> {
    #[serde(borrow)]
    columns: Vec<&'a RawValue>,
    #[serde(default)]
    tombstone: bool,
}

enum Sink {
    /// The header has not arrived.
    Waiting,
    Writer(Writer),
    Live(LiveTable),
}

/// Prints the rows of a query until it ends.
pub(super) async fn print_rows(body: Body, printer: Printer, view: View) -> Result<(), Problem> {
    let mut sink = Sink::Waiting;
    let result = receive(Lines { body, buffer: Vec::new() }, &mut sink, printer, &view).await;
    match &mut sink {
        Sink::Waiting => return result.and(Err(Problem::unexpected("the query has no header"))),
        Sink::Writer(writer) => writer.flush(),
        Sink::Live(table) => table.draw(),
    }
    result
}

async fn receive(mut lines: Lines, sink: &mut Sink, printer: Printer, view: &View) -> Result<(), Problem> {
    let mut redraw = interval(REDRAW_INTERVAL);
    redraw.set_missed_tick_behavior(MissedTickBehavior::Delay);
    loop {
        let text = tokio::select! {
            text = lines.next() => text?,
            _ = redraw.tick(), if matches!(sink, Sink::Live(_)) => {
                if let Sink::Live(table) = sink {
                    table.draw();
                }
                continue;
            }
        };
        let Some(text) = text else { return Ok(()) };
        text.lines().try_for_each(|line| sink.take(line, printer, view))?;
        if let Sink::Writer(writer) = sink
            && (!matches!(view, View::Finite) || writer.rows.len() >= BATCH_ROWS)
        {
            writer.flush();
        }
    }
}

impl Sink {
    fn take(&mut self, line: &str, printer: Printer, view: &View) -> Result<(), Problem> {
        // The lines together are one JSON array of objects.
        let line = line.trim_matches(|it: char| it.is_whitespace() || ['[', ']', ','].contains(&it));
        if line.is_empty() {
            return Ok(());
        }
        let element: Element<'_> = serde_json::from_str(line).map_err(Problem::unexpected)?;
        if let Some(error) = element.error_message {
            return Err(Problem::new(error["message"].as_str().unwrap_or("the query has failed")));
        }
        if let Some(header) = element.header {
            *self = Self::new(columns(&header.schema), printer, view);
        }
        if let Some(Columns { columns, tombstone }) = element.row {
            let row = Row {
                cells: columns.iter().map(|it| Cell(it.get().to_owned())).collect(),
                is_deleted: tombstone,
            };
            match self {
                Self::Waiting => return Err(Problem::unexpected("a row before the header")),
                Self::Writer(writer) => writer.rows.push(row),
                Self::Live(table) => table.update(row),
            }
        }
        Ok(())
    }

    fn new(columns: Vec<(String, &str)>, printer: Printer, view: &View) -> Self {
        let names: Vec<_> = columns.iter().map(|(name, _)| name.as_str()).collect();
        if let View::Updated(keys) = view
            && let Some(positions) = keys.iter().map(|key| key.position(&names)).collect()
        {
            return Self::Live(LiveTable::new(printer, &names, positions));
        }
        // The header of a push query is printed before any value is known.
        let width = |ty| if matches!(view, View::Finite) { 0 } else { usual_width(ty) };
        Self::Writer(Writer::new(printer, columns.into_iter().map(|(name, ty)| (name, width(ty)))))
    }
}

fn usual_width(ty: &str) -> usize {
    match ty {
        "BOOLEAN" => 5,
        "INTEGER" | "DATE" | "TIME" => 10,
        "BIGINT" | "DECIMAL" => 13,
        "TIMESTAMP" => 23,
        _ => 20,
    }
}

/// The names and base types in ``"`A` INTEGER KEY, `B` STRUCT<`C` DECIMAL(4, 2)>"``.
fn columns(schema: &str) -> Vec<(String, &str)> {
    let mut columns = Vec::new();
    let (mut depth, mut is_quoted, mut start) = (0_i64, false, 0);
    for (position, character) in schema.char_indices().chain([(schema.len(), ',')]) {
        match character {
            '`' => is_quoted = !is_quoted,
            '<' | '(' if !is_quoted => depth += 1,
            '>' | ')' if !is_quoted => depth -= 1,
            ',' if !is_quoted && depth == 0 => {
                columns.extend(column(schema[start..position].trim()));
                start = position + 1;
            }
            _ => {}
        }
    }
    columns
}

fn column(text: &str) -> Option<(String, &str)> {
    let mut is_quoted = false;
    let (name, ty) = text.split_once(|character| {
        is_quoted ^= character == '`';
        character == ' ' && !is_quoted
    })?;
    let name = name.strip_prefix('`')?.strip_suffix('`')?.replace("``", "`");
    Some((name, ty.split([' ', '<', '(']).next()?))
}

/// Prints the output of PRINT until it ends.
pub(super) async fn print_text(body: Body, printer: Printer) -> Result<(), Problem> {
    let mut lines = Lines { body, buffer: Vec::new() };
    while let Some(text) = lines.next().await? {
        for line in text.lines().filter(|line| !line.is_empty()) {
            if let Some(message) = error_in(line) {
                return Err(Problem::new(message));
            }
            match printer.format {
                Format::Json => print_line(&printable_json(&json!({"line": line}).to_string())),
                Format::Table => print_line(&printable(line)),
                Format::Csv => printer.csv_record(line),
            }
        }
    }
    Ok(())
}

/// The message, if the line is an error of the API instead of a record.
fn error_in(line: &str) -> Option<String> {
    let error = serde_json::from_str::<Value>(line).ok().filter(|json| json["error_code"].is_number())?;
    error["message"].as_str().map(str::to_owned)
}

struct Lines {
    body: Body,
    /// The start of a line.
    buffer: Vec<u8>,
}

impl Lines {
    /// One or more whole lines. Nothing is lost if the future is dropped.
    async fn next(&mut self) -> Result<Option<String>, Problem> {
        // Lets Ctrl-C through while the server sends faster than the rows are printed.
        tokio::task::coop::consume_budget().await;
        while let Some(frame) = self.body.frame().await {
            let Ok(data) = frame.map_err(Problem::lost)?.into_data() else { continue };
            self.buffer.extend_from_slice(&data);
            if let Some(after_last_line) = data.iter().rev().position(|byte| *byte == b'\n') {
                let rest = self.buffer.split_off(self.buffer.len() - after_last_line);
                return Ok(Some(self.take(rest)));
            }
            if self.buffer.len() > DOCUMENT_BYTES_MAX {
                return Err(Problem::new(format!(
                    "a row is longer than the limit of {DOCUMENT_BYTES_MAX} bytes"
                )));
            }
        }
        Ok((!self.buffer.is_empty()).then(|| self.take(Vec::new())))
    }

    fn take(&mut self, rest: Vec<u8>) -> String {
        String::from_utf8_lossy(&std::mem::replace(&mut self.buffer, rest)).into_owned()
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn a_schema_is_split_outside_names_and_nested_types() {
        let columns = super::columns(
            "`a, ``b` INTEGER KEY, `<` STRUCT<`C` DECIMAL(4, 2), `>` DATE>, `D` DECIMAL(4, 2)",
        );
        assert_eq!(
            columns,
            [("a, `b".to_owned(), "INTEGER"), ("<".to_owned(), "STRUCT"), ("D".to_owned(), "DECIMAL")]
        );
    }
}
