//! Rows as aligned columns, JSON or CSV.

use std::borrow::Cow;
use std::fmt::Write as _;
use std::io::{self, IsTerminal as _};

use klamm_cli_common::context::Context;
use klamm_cli_common::logging::say;
use klamm_cli_common::render::{print_line, print_text};
use klamm_net_client::untrusted::{escaped, is_hidden};
use unicode_width::UnicodeWidthStr as _;

/// A longer cell does not widen its column for the other rows.
const COLUMN_WIDTH_MAX: usize = 120;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Format {
    Table,
    Json,
    Csv,
}

/// A value, as the JSON text that the server has sent. A decimal keeps all its digits that way.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Cell(pub(super) String);

impl Cell {
    pub(super) fn of_text(text: &str) -> Self {
        Self(serde_json::Value::from(text).to_string())
    }

    /// The content, if it is a string.
    fn string(&self) -> Option<String> {
        self.0.starts_with('"').then(|| serde_json::from_str(&self.0).ok())?
    }

    /// The text in a table.
    pub(super) fn shown(&self) -> String {
        printable(self.string().as_ref().unwrap_or(&self.0))
    }

    /// NULL is an empty field, and the empty string is `""`.
    fn csv(&self) -> String {
        match self.string() {
            Some(text) if is_formula(&text) => csv_quoted(&format!("'{text}")),
            Some(text) => csv_quoted(&text),
            None if self.0 == "null" => String::new(),
            None => csv_quoted(&self.0),
        }
    }
}

#[derive(Clone, Debug)]
pub(super) struct Row {
    pub(super) cells: Vec<Cell>,
    /// Whether it is a tombstone.
    pub(super) is_deleted: bool,
}

/// How the results are printed.
#[derive(Clone, Copy, Debug)]
pub(super) struct Printer {
    pub(super) format: Format,
    is_terminal: bool,
    is_colored: bool,
}

impl Printer {
    pub(super) fn new(format: Format, context: &Context) -> Self {
        Self { format, is_terminal: io::stdout().is_terminal(), is_colored: context.color_stdout }
    }

    /// Whether rows can be changed after they were printed.
    pub(super) fn is_live(self) -> bool {
        self.format == Format::Table
            && self.is_terminal
            && std::env::var_os("TERM").is_none_or(|name| name != "dumb")
    }

    /// Prints text for people. It stays out of the data in JSON and CSV.
    pub(super) fn message(self, text: &str) {
        let text = printable_lines(text);
        if self.format == Format::Table { print_line(&text) } else { say(&text) }
    }

    pub(super) fn table(self, names: &[&str], rows: impl IntoIterator<Item = Vec<Cell>>) {
        let mut writer = Writer::new(self, names.iter().map(|name| ((*name).to_owned(), 0)));
        writer.rows.extend(rows.into_iter().map(|cells| Row { cells, is_deleted: false }));
        writer.flush();
    }

    /// Prints a CSV record of one field.
    pub(super) fn csv_record(self, text: &str) {
        print_line(&self.csv(&[Cell::of_text(text)]));
    }

    fn csv(self, cells: &[Cell]) -> String {
        let line = cells.iter().map(Cell::csv).collect::<Vec<_>>().join(",");
        if self.is_terminal { printable(&line) } else { line }
    }

    pub(super) fn bold(self, line: &str) -> Cow<'_, str> {
        if self.is_colored { format!("\u{1b}[1m{line}\u{1b}[0m").into() } else { line.into() }
    }
}

/// Prints the rows of one result in batches. Columns grow to fit each batch, and no value is truncated.
pub(super) struct Writer {
    printer: Printer,
    names: Vec<Cell>,
    widths: Vec<usize>,
    has_header: bool,
    /// The rows that are not printed yet.
    pub(super) rows: Vec<Row>,
}

impl Writer {
    /// Each column has a name and a least width.
    pub(super) fn new(printer: Printer, columns: impl Iterator<Item = (String, usize)>) -> Self {
        let (names, widths) = columns.map(|(name, width)| (Cell::of_text(&name), width)).unzip();
        Self { printer, names, widths, has_header: false, rows: Vec::new() }
    }

    pub(super) fn flush(&mut self) {
        print_text(&self.take_text());
    }

    fn take_text(&mut self) -> String {
        let mut rows = std::mem::take(&mut self.rows);
        let needs_header =
            !std::mem::replace(&mut self.has_header, true) && self.printer.format != Format::Json;
        if needs_header {
            rows.insert(0, Row { cells: self.names.clone(), is_deleted: false });
        }
        let mut lines = match self.printer.format {
            Format::Table => aligned(&rows, &mut self.widths),
            Format::Json => rows.iter().map(|row| self.json(row)).collect(),
            Format::Csv => rows.iter().map(|row| self.printer.csv(&row.cells)).collect(),
        };
        if needs_header && self.printer.format == Format::Table {
            lines[0] = self.printer.bold(&lines[0]).into_owned();
        }
        lines.into_iter().map(|line| line + "\n").collect()
    }

    fn json(&self, row: &Row) -> String {
        let fields = self.names.iter().zip(&row.cells).map(|(name, cell)| format!("{}:{}", name.0, cell.0));
        let fields: Vec<_> = fields.chain(row.is_deleted.then(|| r#""@deleted":true"#.to_owned())).collect();
        printable_json(&format!("{{{}}}", fields.join(",")))
    }
}

/// The rows in columns of at least these widths, which grow as needed.
pub(super) fn aligned<'a>(rows: impl IntoIterator<Item = &'a Row>, widths: &mut [usize]) -> Vec<String> {
    let rows: Vec<(Vec<_>, _)> =
        rows.into_iter().map(|row| (row.cells.iter().map(Cell::shown).collect(), row.is_deleted)).collect();
    for (texts, _) in &rows {
        for (width, text) in widths.iter_mut().zip(texts) {
            *width = (*width).max(text.width().min(COLUMN_WIDTH_MAX));
        }
    }
    let line = |(texts, is_deleted): &(Vec<String>, bool)| {
        let padded = texts
            .iter()
            .zip(&*widths)
            .map(|(text, width)| text.clone() + &" ".repeat(width.saturating_sub(text.width()) + 2));
        let line: String = padded.chain(is_deleted.then(|| "(deleted)".to_owned())).collect();
        line.trim_end().to_owned()
    };
    rows.iter().map(line).collect()
}

/// Text on one line, without the characters that would control a terminal.
pub(super) fn printable(text: &str) -> String {
    escaped(&text, usize::MAX / 2)
}

/// Like [`printable`], with the line breaks kept.
pub(super) fn printable_lines(text: &str) -> String {
    text.lines().map(|line| printable(&line.replace('\t', "    "))).collect::<Vec<_>>().join("\n")
}

/// Compact JSON of the same value, with escapes for the characters that would control a terminal.
pub(super) fn printable_json(json: &str) -> String {
    let mut out = String::with_capacity(json.len());
    for character in json.chars() {
        if is_hidden(character) {
            _ = write!(out, "\\u{:04x}", u32::from(character));
        } else {
            out.push(character);
        }
    }
    out
}

/// Whether a spreadsheet might evaluate the text.
fn is_formula(text: &str) -> bool {
    text.starts_with(['\t', '\r', '\n'])
        || text.trim_start().starts_with(['=', '+', '-', '@', '＝', '＋', '－', '＠'])
}

/// Some spreadsheets also separate fields at semicolons and tabs.
fn csv_quoted(text: &str) -> String {
    if text.is_empty() || text.contains([',', ';', '\t', '"', '\r', '\n']) {
        return format!("\"{}\"", text.replace('"', "\"\""));
    }
    text.to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn printed(format: Format, is_terminal: bool, cells: &[&str]) -> String {
        let printer = Printer { format, is_terminal, is_colored: false };
        let mut writer = Writer::new(printer, ["=A", "B"].into_iter().map(|name| (name.to_owned(), 0)));
        for pair in cells.chunks(2) {
            writer.rows.push(Row {
                cells: pair.iter().map(|it| Cell((*it).to_owned())).collect(),
                is_deleted: pair[1] == "null",
            });
        }
        writer.take_text()
    }

    #[test]
    fn csv_keeps_formulas_as_text_and_numbers_as_numbers() {
        let cells = [r#""=1+1""#, "-1.50", r#"" @a,\"b\"""#, r#"["x",1]"#, r#""""#, "null"];
        let expected = "'=A,B\n'=1+1,-1.50\n\"' @a,\"\"b\"\"\",\"[\"\"x\"\",1]\"\n\"\",\n";
        assert_eq!(printed(Format::Csv, false, &cells), expected);
    }

    #[test]
    fn control_characters_never_reach_a_terminal() {
        let cells = ["\"\\u001b[2J\\n\u{9b}\"", "[\"\u{202e}\"]"];
        for format in [Format::Table, Format::Json, Format::Csv] {
            assert!(!printed(format, true, &cells).contains(|it| is_hidden(it) && it != '\n'), "{format:?}");
        }
        let json: serde_json::Value = serde_json::from_str(&printed(Format::Json, true, &cells)).unwrap();
        assert_eq!(json["=A"], "\u{1b}[2J\n\u{9b}");
    }

    #[test]
    fn columns_are_aligned_by_their_width_on_the_screen() {
        let expected = "=A    B\n日本  1.50\na     null  (deleted)\n";
        assert_eq!(printed(Format::Table, false, &["\"日本\"", "1.50", "\"a\"", "null"]), expected);
    }
}
