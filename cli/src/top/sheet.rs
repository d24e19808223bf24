//! A table whose rows can be sorted and selected.

use std::cmp::Ordering;
use std::collections::VecDeque;

use crate::render::{human_bytes, table_lines};

const BARS: [char; 8] = ['▁', '▂', '▃', '▄', '▅', '▆', '▇', '█'];

/// Group ids and client ids can contain escape sequences.
pub(super) fn printable(text: &str) -> String {
    text.replace(char::is_control, "\u{fffd}")
}

/// A value, which sorts by its number if it has one.
#[derive(Clone, Debug)]
pub(super) struct Cell {
    text: String,
    number: Option<f64>,
}

impl Cell {
    pub(super) fn text(text: &str) -> Self {
        Self { text: printable(text), number: None }
    }

    pub(super) fn count(count: Option<impl TryInto<i64>>) -> Self {
        let count = count.and_then(|count| count.try_into().ok());
        Self::number(count.map(|count| count as f64), |count| format!("{count:.0}"))
    }

    pub(super) fn rate(rate: f64) -> Self {
        Self::number(Some(rate), |rate| format!("{rate:.0}"))
    }

    pub(super) fn bytes(bytes: Option<f64>) -> Self {
        Self::number(bytes, |bytes| human_bytes(bytes as u64))
    }

    /// A small graph from zero to the largest value, which sorts by the sum.
    pub(super) fn graph(values: &VecDeque<f64>) -> Self {
        let most = values.iter().copied().fold(f64::MIN_POSITIVE, f64::max);
        let text = values.iter().map(|value| BARS[(value / most * 7.0).ceil() as usize]).collect();
        Self { text, number: Some(values.iter().sum()) }
    }

    fn number(number: Option<f64>, show: impl Fn(f64) -> String) -> Self {
        // The sum of no rates is negative zero.
        Self { text: number.map_or("-".into(), |number| show(number.abs())), number: number.or(Some(-1.0)) }
    }

    /// Large numbers come first, and text in alphabetical order.
    fn compare(&self, other: &Self) -> Ordering {
        match (self.number, other.number) {
            (Some(own), Some(other)) => other.total_cmp(&own),
            _ => self.text.cmp(&other.text),
        }
    }
}

/// The order of a sheet.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Order {
    pub(super) column: usize,
    pub(super) is_reversed: bool,
}

/// Rows, each with the name of what it describes.
#[derive(Clone, Debug)]
pub(super) struct Sheet {
    pub(super) headers: &'static [&'static str],
    pub(super) rows: Vec<(String, Vec<Cell>)>,
}

impl Sheet {
    /// The first column has the order in which the rows were built: partitions and brokers by number.
    pub(super) fn sorted(mut self, Order { column, is_reversed }: Order) -> Self {
        if column > 0 {
            self.rows.sort_by(|(_, one), (_, other)| one[column].compare(&other[column]));
        }
        if is_reversed {
            self.rows.reverse();
        }
        self
    }

    /// At most `height` lines, of which one is the header. The selected row is marked and scrolled into view.
    pub(super) fn lines(&self, order: Order, selected: Option<usize>, height: usize) -> Vec<String> {
        let fits = self.rows.len() < height;
        let shown = if fits { self.rows.len() } else { height.saturating_sub(2).max(1) };
        let first = (selected.unwrap_or(0) + 1).saturating_sub(shown);
        let mut headers: Vec<String> = self.headers.iter().map(ToString::to_string).collect();
        headers[order.column].push(if order.is_reversed { '▲' } else { '▼' });
        let rows = self.rows.iter().skip(first).take(shown);
        let rows = rows.map(|(_, cells)| cells.iter().map(|cell| cell.text.clone()).collect()).collect();
        let table = table_lines(false, &headers.iter().map(String::as_str).collect::<Vec<_>>(), rows);
        let mark = |line: usize| if selected.is_some_and(|row| row + 1 == first + line) { '>' } else { ' ' };
        let mut lines: Vec<String> =
            table.iter().enumerate().map(|(index, line)| format!("{} {line}", mark(index))).collect();
        if shown < self.rows.len() {
            lines.push(format!("  {} to {} of {}", first + 1, first + shown, self.rows.len()));
        }
        lines
    }
}
