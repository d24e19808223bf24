//! The interactive screen: what is selected, how it is sorted, and which details are open.

use crossterm::event::KeyCode;

use super::sample::{Interval, Sample};
use super::screen::{Election, elections, heading};
use super::sheet::{Order, Sheet, printable};
use super::sheets::{Graphs, Section};

const SECTIONS: [Section; 3] = [Section::Brokers, Section::Topics, Section::Groups];
const ELECTIONS_SHOWN: usize = 3;
const PAGE: usize = 10;
/// The last line of the screen.
pub(crate) const KEYS: &str = "Tab section  ↑↓ select  Enter details  ←→ sort  r reverse  ? help  q quit";
const HELP: &str = "\
Tab, Shift-Tab    the next or previous section
↑ ↓, k j          select a row; also Page Up, Page Down, Home and End
Enter             show the partitions of the selected broker, topic or group
← →, h l          sort by the previous or next column
r                 reverse the order
Esc               go back, or quit
q, Ctrl-C         quit

SIZE and BYTES/S are those of the logs, and need Describe on the cluster.
A topic counts one replica of each partition, a broker all of its replicas.
TREND is the recent history of the column before it.";

/// The state of one table. The selection follows its row when the order changes.
#[derive(Clone, Debug, Default)]
struct Cursor {
    order: Order,
    selected: Option<String>,
}

impl Cursor {
    fn sorted_by(column: usize) -> Self {
        Self { order: Order { column, is_reversed: false }, selected: None }
    }

    fn row(&self, sheet: &Sheet) -> usize {
        sheet.rows.iter().position(|(name, _)| Some(name) == self.selected.as_ref()).unwrap_or(0)
    }

    fn press(&mut self, key: KeyCode, sheet: &Sheet) {
        let (row, columns) = (self.row(sheet), sheet.headers.len());
        let mut select = |row: usize| {
            self.selected = sheet.rows.get(row).or(sheet.rows.last()).map(|(name, _)| name.clone())
        };
        match key {
            KeyCode::Up | KeyCode::Char('k') => select(row.saturating_sub(1)),
            KeyCode::Down | KeyCode::Char('j') => select(row + 1),
            KeyCode::PageUp => select(row.saturating_sub(PAGE)),
            KeyCode::PageDown => select(row + PAGE),
            KeyCode::Home => select(0),
            KeyCode::End => select(usize::MAX),
            KeyCode::Left | KeyCode::Char('h') => {
                self.order.column = (self.order.column + columns - 1) % columns
            }
            KeyCode::Right | KeyCode::Char('l') => self.order.column = (self.order.column + 1) % columns,
            KeyCode::Char('r') => self.order.is_reversed ^= true,
            _ => {}
        }
    }
}

/// The screen of `klamm top` in a terminal.
#[derive(Clone, Debug)]
pub(crate) struct View {
    before: Sample,
    now: Sample,
    graphs: Graphs,
    elections: Vec<Election>,
    /// An index into [`SECTIONS`] and `cursors`.
    focus: usize,
    cursors: [Cursor; 3],
    /// The row of the focused section whose partitions are shown.
    details: Option<(String, Cursor)>,
    shows_help: bool,
}

impl View {
    /// Begins with the busiest topics and the groups with the most lag.
    pub(crate) fn new(first: Sample) -> Self {
        Self {
            before: first.clone(),
            now: first,
            graphs: Graphs::default(),
            elections: Vec::new(),
            focus: 1,
            cursors: [0, 5, 4].map(Cursor::sorted_by),
            details: None,
            shows_help: false,
        }
    }

    pub(crate) fn add(&mut self, sample: Sample) {
        self.before = std::mem::replace(&mut self.now, sample);
        self.graphs.add(Interval { before: &self.before, now: &self.now });
        self.elections.extend(elections(&self.before.look, &self.now.look));
        self.elections.drain(..self.elections.len().saturating_sub(ELECTIONS_SHOWN));
    }

    /// Handles a key. Returns `false` if it quits.
    pub(crate) fn press(&mut self, key: KeyCode) -> bool {
        let sheet = self.details_sheet().unwrap_or_else(|| self.sheet(self.focus));
        match (key, &mut self.details) {
            (KeyCode::Char('q'), _) => return false,
            _ if self.shows_help => self.shows_help = false,
            (KeyCode::Char('?'), _) => self.shows_help = true,
            (KeyCode::Esc, None) => return false,
            (KeyCode::Esc | KeyCode::Backspace, Some(_)) => self.details = None,
            (_, Some((_, cursor))) => cursor.press(key, &sheet),
            (KeyCode::Tab, None) => self.focus = (self.focus + 1) % SECTIONS.len(),
            (KeyCode::BackTab, None) => self.focus = (self.focus + SECTIONS.len() - 1) % SECTIONS.len(),
            (KeyCode::Enter, None) => {
                let row = sheet.rows.get(self.cursors[self.focus].row(&sheet));
                self.details = row.map(|(name, _)| (name.clone(), Cursor::default()));
            }
            (_, None) => self.cursors[self.focus].press(key, &sheet),
        }
        true
    }

    /// The screen, for a window of this many lines.
    pub(crate) fn lines(&self, height: usize) -> Vec<String> {
        let mut lines = heading(&self.now.look);
        if self.shows_help {
            lines.extend(HELP.lines().map(str::to_owned));
        } else if let (Some((name, cursor)), Some(sheet)) = (&self.details, self.details_sheet()) {
            let kind = ["Broker", "Topic", "Group"][self.focus];
            lines.push(format!("{kind} {}  (Esc goes back)", printable(name)));
            lines.extend(sheet.lines(
                cursor.order,
                Some(cursor.row(&sheet)),
                height.saturating_sub(lines.len()),
            ));
        } else {
            lines.extend(self.sections(height.saturating_sub(lines.len() + self.elections.len())));
            lines.extend(self.elections.iter().rev().map(Election::words));
        }
        lines
    }

    /// The three tables, each followed by an empty line. Short ones leave their share of the height to the others.
    fn sections(&self, height: usize) -> Vec<String> {
        let mut sheets = [0, 1, 2].map(|index| (index, self.sheet(index)));
        sheets.sort_by_key(|(_, sheet)| sheet.rows.len());
        let mut left = height.saturating_sub(sheets.len());
        let mut tables: [Vec<String>; 3] = Default::default();
        for (done, (index, sheet)) in sheets.into_iter().enumerate() {
            let cursor = &self.cursors[index];
            let selected = (index == self.focus).then(|| cursor.row(&sheet));
            tables[index] = sheet.lines(cursor.order, selected, left / (SECTIONS.len() - done));
            left = left.saturating_sub(tables[index].len());
        }
        tables.into_iter().flat_map(|table| table.into_iter().chain([String::new()])).collect()
    }

    fn sheet(&self, index: usize) -> Sheet {
        SECTIONS[index].list(self.interval(), &self.graphs).sorted(self.cursors[index].order)
    }

    fn details_sheet(&self) -> Option<Sheet> {
        let (name, cursor) = self.details.as_ref()?;
        Some(SECTIONS[self.focus].details(self.interval(), name).sorted(cursor.order))
    }

    fn interval(&self) -> Interval<'_> {
        Interval { before: &self.before, now: &self.now }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;
    use std::time::{Duration, Instant};

    use klamm_core::types::TopicPartition;

    use super::*;
    use crate::top::sample::Partition;
    use crate::top::{GroupNow, Look};

    /// Forty topics. Each second, topic N gets N records of 1 KiB.
    fn sample(start: Instant, second: i64) -> Sample {
        let topics = || (0..40).map(|index| (klamm_wire::Str::from(format!("t{index:02}")), index * second));
        let partition = |(topic, end): (_, i64)| {
            let state = Partition {
                replicas: vec![1],
                isr: vec![1],
                end: Some(end),
                sizes: [(1, end * 1024)].into(),
            };
            (TopicPartition { topic, partition: 0 }, state)
        };
        let group = GroupNow {
            group: "a\x1b[2Jb".into(),
            state: "Empty".into(),
            members: 0,
            lag: second,
            committed: 0,
        };
        let look = Look {
            at: start + Duration::from_secs(second.unsigned_abs()),
            wall_ms: 0,
            cluster: Default::default(),
            loads: BTreeMap::new(),
            ills: Default::default(),
            leaders: BTreeMap::new(),
            topics: topics().map(|(topic, end)| (topic, (1, end))).collect(),
            groups: vec![group],
        };
        Sample { look, partitions: topics().map(partition).collect(), lags: BTreeMap::new() }
    }

    fn view() -> View {
        let start = Instant::now();
        let mut view = View::new(sample(start, 0));
        (1..=20).for_each(|second| view.add(sample(start, second)));
        view
    }

    fn selected(view: &mut View, keys: &[KeyCode]) -> String {
        assert!(keys.iter().all(|key| view.press(*key)));
        let lines = view.lines(23);
        assert!(lines.len() <= 23, "{lines:#?}");
        let line = lines.iter().find(|line| line.starts_with('>')).expect("a row is selected");
        line.split_whitespace().skip(1).collect::<Vec<_>>().join(" ")
    }

    #[test]
    fn the_busiest_topic_comes_first_with_its_rates_and_graph() {
        assert_eq!(selected(&mut view(), &[]), "t39 1 780 780.0 KiB 39.0 KiB 39 ████████████");
    }

    #[test]
    fn the_selection_scrolls_and_follows_its_row() {
        let mut view = view();
        assert!(selected(&mut view, &[KeyCode::End, KeyCode::Up]).starts_with("t01 "));
        assert!(selected(&mut view, &[KeyCode::Char('r')]).starts_with("t01 "));
        assert!(selected(&mut view, &[KeyCode::Down]).starts_with("t02 "));
    }

    #[test]
    fn enter_opens_the_partitions_and_escape_goes_back_before_it_quits() {
        let mut view = view();
        assert_eq!(
            selected(&mut view, &[KeyCode::Down, KeyCode::Enter]),
            "t38-0 - 1 1 760 760.0 KiB 38.0 KiB 38"
        );
        assert!(selected(&mut view, &[KeyCode::Esc]).starts_with("t38 "));
        assert!(!view.press(KeyCode::Esc));
    }

    #[test]
    fn a_group_id_cannot_control_the_terminal() {
        let mut view = view();
        assert!(selected(&mut view, &[KeyCode::Tab]).starts_with("a\u{fffd}[2Jb Empty"));
        view.press(KeyCode::Enter);
        assert!(!view.lines(23).concat().contains('\x1b'));
    }
}
