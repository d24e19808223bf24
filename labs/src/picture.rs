//! A run as a picture made of text: who told whom what, from top to bottom.

use std::collections::BTreeSet;

use serde_json::Value;

use crate::Ms;
use crate::message::{Message, told};
use crate::run::{Fate, Passage, Run};

/// A line of the picture.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Row {
    /// When the message was sent.
    pub time: Ms,
    /// The lanes, with an arrow.
    pub lanes: String,
    /// What it says, and what became of it.
    pub text: String,
    /// It never arrived.
    pub is_lost: bool,
}

/// A picture of text.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Picture {
    /// Names above the lanes.
    pub heading: String,
    /// In the order of time.
    pub rows: Vec<Row>,
    /// Messages that are not shown, before the last rows.
    pub left_out: usize,
}

impl Picture {
    /// The lines below the heading. What is lost can be marked.
    pub fn lines(&self, mark: impl Fn(String) -> String) -> String {
        let mut text = format!("{:>6}  {}\n", "ms", self.heading);
        for (number, row) in self.rows.iter().enumerate() {
            if number == ROWS.0 && self.left_out > 0 {
                text.push_str(&format!("{:>6}  ({} messages omitted)\n", "", self.left_out));
            }
            let line = format!("{:>6}  {}  {}", row.time, row.lanes, row.text);
            text.push_str(&if row.is_lost { mark(line) } else { line });
            text.push('\n');
        }
        text
    }
}

const LANE: usize = 8;
/// So many messages are shown from the beginning, and from the end.
const ROWS: (usize, usize) = (32, 12);
/// A message that takes longer is said to be late.
const LATE: Ms = 30;

/// What only prepares a run, and what nodes tell the clock.
fn is_aside(message: &Message) -> bool {
    let is_clock = [&message.src, &message.dest].into_iter().any(|name| name == "clock");
    is_clock || ["init", "init_ok", "topology", "topology_ok"].contains(&message.kind())
}

/// Everybody who takes part, and what matters: nothing of the preparation, and nothing twice that arrives.
pub fn cast(run: &Run) -> (Vec<String>, Vec<&Passage>) {
    let begin = run.calls.iter().find(|call| call.client > 0).map_or(0, |call| call.asked.0);
    // A run that ends before clients come has nothing else to show.
    let is_early = run.calls.iter().all(|call| call.client == 0);
    let round = run.calls.iter().map(|call| call.round).max().unwrap_or(0);
    // Of questions that were asked until the promise holds, the last ones.
    let is_earlier = |message: &Message| {
        let id = if message.dest == "c0" { "in_reply_to" } else { "msg_id" };
        let is_last = |call: usize| run.calls.get(call).is_none_or(|call| call.round == round);
        let call = message.body.get(id).and_then(Value::as_u64).and_then(|id| usize::try_from(id).ok());
        (message.src == "c0" || message.dest == "c0") && !call.is_some_and(|id| is_last(id.saturating_sub(1)))
    };
    let mut said = BTreeSet::new();
    let matters = |passage: &&Passage| {
        let message = &passage.message;
        let is_between_nodes = message.src.starts_with('n') && message.dest.starts_with('n');
        let is_lost = matches!(passage.fate, Fate::CutOff | Fate::Lost);
        let mut is_new =
            || said.insert((message.src.clone(), message.dest.clone(), is_lost, told(&message.body)));
        if is_early {
            return true;
        }
        passage.sent >= begin && !is_aside(message) && !is_earlier(message) && (!is_between_nodes || is_new())
    };
    let passages: Vec<&Passage> = run.passages.iter().filter(matters).collect();
    let mut names: Vec<&String> =
        passages.iter().flat_map(|passage| [&passage.message.src, &passage.message.dest]).collect();
    // Clients, then nodes, then services, each by number.
    let place = |name: &String| (!name.starts_with('c'), !name.starts_with('n'), name.len(), name.clone());
    names.sort_by_key(|name| place(name));
    names.dedup();
    (names.into_iter().cloned().collect(), passages)
}

/// Draws what led to the end of a run.
pub fn draw(run: &Run) -> Picture {
    let (names, passages) = cast(run);
    let heading = names.iter().map(|name| format!("{name:<LANE$}")).collect::<String>().trim_end().to_owned();
    let lane = |name: &String| names.iter().position(|other| other == name).unwrap_or(0);
    let row = |passage: &&Passage| {
        let is_lost = matches!(passage.fate, Fate::CutOff | Fate::Lost);
        let note = match (passage.fate, passage.arrived) {
            (Fate::CutOff, _) => "  ✕ network partition".to_owned(),
            (Fate::Lost, _) => "  ✕ lost".to_owned(),
            (Fate::Again, Some(arrived)) => format!("  (duplicate, arrives at {arrived} ms)"),
            (_, Some(arrived)) if arrived > passage.sent + LATE => format!("  (arrives at {arrived} ms)"),
            (_, None) => "  (still in flight)".to_owned(),
            _ => String::new(),
        };
        let (from, to) = (lane(&passage.message.src), lane(&passage.message.dest));
        Row {
            time: passage.sent,
            lanes: arrow(names.len(), from, to, is_lost),
            text: told(&passage.message.body) + &note,
            is_lost,
        }
    };
    let left_out = passages.len().saturating_sub(ROWS.0 + ROWS.1);
    let (first, rest) = passages.split_at(ROWS.0.min(passages.len()));
    let rows = first.iter().chain(&rest[left_out..]).map(row).collect();
    Picture { heading, rows, left_out }
}

fn arrow(lanes: usize, from: usize, to: usize, is_lost: bool) -> String {
    let mut row = vec![' '; lanes.saturating_sub(1) * LANE + 1];
    (0..lanes).for_each(|lane| row[lane * LANE] = '│');
    let (start, end) = (from * LANE, to * LANE);
    let (left, right) = (start.min(end), start.max(end));
    row[left..=right].fill('─');
    // Lanes that it passes stay visible.
    (0..lanes).map(|lane| lane * LANE).filter(|at| (left..right).contains(at)).for_each(|at| row[at] = '┼');
    row[start] = '●';
    match (is_lost, start < end) {
        (true, _) => {
            row[end] = '│';
            let middle = if start < end { end - 2 } else { end + 2 };
            let (gap, cross) =
                if start < end { (middle + 1..end, middle) } else { (end + 1..middle, middle) };
            row[gap].fill(' ');
            row[cross] = '✕';
        }
        (false, true) => row[end] = '▶',
        (false, false) if start > end => row[end] = '◀',
        _ => {}
    }
    row.into_iter().collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn arrows_go_from_lane_to_lane() {
        assert_eq!(arrow(3, 0, 1, false), "●───────▶       │");
        assert_eq!(arrow(3, 2, 0, false), "◀───────┼───────●");
        assert_eq!(arrow(2, 0, 1, true), "●─────✕ │");
        assert_eq!(arrow(2, 1, 0, true), "│ ✕─────●");
    }
}
