//! A table on the terminal whose rows are updated in place.

use crossterm::cursor::MoveToPreviousLine;
use crossterm::terminal::{self, Clear, ClearType};
use klamm_cli_common::render::print_text;
use unicode_width::{UnicodeWidthChar as _, UnicodeWidthStr as _};

use super::output::{Cell, Printer, Row, aligned};

/// The lines of the screen that rows leave free: for the header, the note, the statement and the cursor.
const OTHER_LINES: usize = 4;

/// It keeps only the rows that fit the screen: those that have changed last.
pub(super) struct LiveTable {
    printer: Printer,
    header: Row,
    key_positions: Vec<usize>,
    /// In the order of their arrival, each with the number of its last change.
    rows: Vec<(Row, u64)>,
    widths: Vec<usize>,
    rows_max: usize,
    has_dropped_rows: bool,
    changes: u64,
    /// The number of changes and of lines that the screen shows.
    drawn: Option<(u64, u16)>,
}

impl LiveTable {
    pub(super) fn new(printer: Printer, names: &[&str], key_positions: Vec<usize>) -> Self {
        Self {
            printer,
            header: Row { cells: names.iter().map(|name| Cell::of_text(name)).collect(), is_deleted: false },
            key_positions,
            rows: Vec::new(),
            widths: vec![0; names.len()],
            rows_max: screen().1,
            has_dropped_rows: false,
            changes: 0,
            drawn: None,
        }
    }

    pub(super) fn update(&mut self, row: Row) {
        self.changes += 1;
        let has_same_key =
            |other: &Row| self.key_positions.iter().all(|at| other.cells.get(*at) == row.cells.get(*at));
        match self.rows.iter().position(|(other, _)| has_same_key(other)) {
            Some(position) if row.is_deleted => _ = self.rows.remove(position),
            Some(position) => self.rows[position] = (row, self.changes),
            None if row.is_deleted => {}
            None => self.rows.push((row, self.changes)),
        }
        self.drop_excess();
    }

    /// Replaces the last drawing, if anything has changed.
    pub(super) fn draw(&mut self) {
        let erase = match self.drawn {
            Some((changes, _)) if changes == self.changes => return,
            Some((_, lines)) => format!("{}{}", MoveToPreviousLine(lines), Clear(ClearType::FromCursorDown)),
            None => String::new(),
        };
        let width;
        (width, self.rows_max) = screen();
        self.drop_excess();
        let mut lines =
            aligned([&self.header].into_iter().chain(self.rows.iter().map(|(row, _)| row)), &mut self.widths);
        if self.has_dropped_rows {
            lines.push("(only the rows that have changed last are shown)".to_owned());
        }
        // A line that wraps would leave a part of itself behind.
        lines = lines.iter().map(|line| clipped(line, width)).collect();
        lines[0] = self.printer.bold(&lines[0]).into_owned();
        self.drawn = Some((self.changes, lines.len() as u16));
        print_text(&format!("{erase}{}\n", lines.join("\n")));
    }

    fn drop_excess(&mut self) {
        while self.rows.len() > self.rows_max {
            let oldest = self.rows.iter().map(|(_, change)| *change).min();
            self.rows.retain(|(_, change)| Some(*change) != oldest);
            self.has_dropped_rows = true;
        }
    }
}

/// The width of the terminal, and the number of rows that fit.
fn screen() -> (usize, usize) {
    let (width, height) =
        terminal::size().ok().filter(|(width, height)| *width > 0 && *height > 0).unwrap_or((80, 24));
    (width.into(), usize::from(height).saturating_sub(OTHER_LINES).max(1))
}

fn clipped(line: &str, width: usize) -> String {
    if line.width() <= width {
        return line.to_owned();
    }
    let mut used = 0;
    let fitting = line.chars().take_while(|character| {
        used += character.width().unwrap_or(0);
        used < width
    });
    fitting.chain(['…']).collect()
}
