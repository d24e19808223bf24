//! A trace: what happened, one line each, for people and, as JSON, for tools.

mod typed;

use core::fmt::Write as _;
use std::collections::VecDeque;

use klamm_core::event::Event;
use klamm_core::types::{LeaderEpoch, Offset};

use crate::chronicle::Chronicle;
use crate::clock::Time;
use crate::film::Film;
use crate::json::quoted;
use crate::network::NodeId;

/// How much a trace holds.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Detail {
    /// Changes of state: who starts and ends, leads and follows, is cut and healed.
    #[default]
    States,
    /// Every input and every effect of every node.
    All,
    /// Changes of state, and a [`Film`] beside them.
    Film,
    /// Nothing but a [`Chronicle`].
    Chronicle,
}

impl Detail {
    /// The detail of that word.
    pub fn parse(word: &str) -> Option<Self> {
        match word {
            "states" => Some(Self::States),
            "all" => Some(Self::All),
            _ => None,
        }
    }
}

/// What a replica is at some moment.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReplicaState {
    /// Which partition.
    pub partition: String,
    /// Whether it leads.
    pub leads: bool,
    /// The epoch it leads or follows in; -1 if it does neither yet.
    pub epoch: LeaderEpoch,
    /// Its high watermark.
    pub high_watermark: Offset,
    /// Its log end offset.
    pub end: Offset,
}

/// One thing that has happened.
#[derive(Clone, Debug)]
pub struct Line {
    /// When.
    pub time: Time,
    /// To whom; `None` for the whole world.
    pub node: Option<NodeId>,
    /// Of a replica, what it is since.
    pub state: Option<ReplicaState>,
    /// In words.
    pub text: String,
    /// The observation that the line describes, if it describes one.
    pub event: Option<Box<Event>>,
}

/// The lines of a run; the oldest go when there are too many.
#[derive(Clone, Debug)]
pub struct Trace {
    /// What it holds.
    pub detail: Detail,
    lines: VecDeque<Line>,
    capacity: usize,
    dropped: u64,
    /// What a report draws, if it is asked for.
    pub film: Option<Box<Film>>,
    /// Everything as data, if it is asked for.
    pub chronicle: Option<Box<Chronicle>>,
}

impl Trace {
    /// A trace of at most so many lines.
    pub fn new(detail: Detail, capacity: usize) -> Self {
        let film = (detail == Detail::Film).then(Box::default);
        let chronicle = (detail == Detail::Chronicle).then(Box::default);
        Self { detail, lines: VecDeque::new(), capacity, dropped: 0, film, chronicle }
    }

    /// Adds a line about the world, or about one node.
    pub fn line(&mut self, time: Time, node: Option<NodeId>, text: String) {
        self.push(Line { time, node, state: None, text, event: None });
    }

    /// Adds a line about a replica.
    pub fn state(&mut self, time: Time, node: NodeId, state: ReplicaState, text: String) {
        self.push(Line { time, node: Some(node), state: Some(state), text, event: None });
    }

    /// Attaches an observation to the line that was just added for it.
    pub(crate) fn attach(&mut self, event: &Event) {
        if let Some(line) = self.lines.back_mut() {
            line.event = Some(Box::new(event.clone()));
        }
    }

    /// Its lines, which are not in it any more.
    pub(crate) fn take_lines(&mut self) -> impl Iterator<Item = Line> {
        core::mem::take(&mut self.lines).into_iter()
    }

    /// Inserts lines by their times.
    pub(crate) fn merge(&mut self, lines: impl Iterator<Item = Line>) {
        self.lines.extend(lines);
        self.lines.make_contiguous().sort_by_key(|line| line.time);
    }

    /// Its lines, in the order in which things have happened.
    pub fn lines(&self) -> impl Iterator<Item = &Line> {
        self.lines.iter()
    }

    fn push(&mut self, line: Line) {
        if self.lines.len() >= self.capacity {
            self.lines.pop_front();
            self.dropped += 1;
        }
        self.lines.push_back(line);
    }

    /// Whether it holds changes of state.
    pub(crate) fn has_states(&self) -> bool {
        matches!(self.detail, Detail::States | Detail::Film)
    }

    /// The legend and the column headings that belong above [`Self::render`].
    pub fn heading(&self) -> String {
        let mut markers =
            "# ** fault or phase, -- scenario step, == outcome of a record, !! violation".to_owned();
        if self.lines.iter().any(|line| line.text.starts_with(">> ")) {
            markers.push_str(", >> process of the workload, ++ another cluster");
        }
        if self.detail == Detail::All {
            let legend = "# <- input of a node, -> its effect, c7: connection 7, #3: correlation id 3";
            return format!("{legend}\n{markers}\n{:>14}  NODE EVENT\n", "TIME");
        }
        let legend =
            "# L3: leader in epoch 3, F3: follower in epoch 3, hw: high watermark, end: log end offset";
        let columns =
            format!("{:>14} NODE {:<22} ROLE  {:<10} {:<11} EVENT", "TIME", "PARTITION", "HW", "END");
        format!("{legend}\n{markers}\n{columns}\n")
    }

    /// The whole trace as text: time, node, partition, role with epoch, high watermark and end of the log, and what
    /// happened.
    pub fn render(&self) -> String {
        let mut text = String::new();
        if self.dropped > 0 {
            let _ = writeln!(text, "({} earlier lines omitted)", self.dropped);
        }
        for line in &self.lines {
            let node = line.node.map_or(String::new(), |node| format!("n{node}"));
            let _ = write!(text, "{:>14}  {node:<3} ", line.time);
            if let Some(state) = &line.state {
                let role = if state.leads { 'L' } else { 'F' };
                let (partition, epoch) = (&state.partition, state.epoch);
                let (high_watermark, end) = (state.high_watermark, state.end);
                let _ = write!(text, "{partition:<22} {role}{epoch:<4} hw {high_watermark:<7} end {end:<7} ");
            }
            text.push_str(&line.text);
            text.push('\n');
        }
        text
    }

    /// The whole trace, one JSON object a line.
    pub fn json(&self) -> String {
        let mut json = String::new();
        for line in &self.lines {
            let _ = write!(json, "{{\"ns\":{}", line.time.0);
            if let Some(node) = line.node {
                let _ = write!(json, ",\"node\":{node}");
            }
            if let Some(state) = &line.state {
                let _ = write!(
                    json,
                    ",\"partition\":{},\"leads\":{},\"epoch\":{},\"high_watermark\":{},\"end\":{}",
                    quoted(&state.partition),
                    state.leads,
                    state.epoch,
                    state.high_watermark,
                    state.end
                );
            }
            if let Some(event) = line.event.as_ref().and_then(|event| typed::event(&format!("{event:?}"))) {
                let _ = write!(json, ",\"event\":{event}");
            }
            let _ = writeln!(json, ",\"text\":{}}}", quoted(&line.text));
        }
        json
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_oldest_lines_go_and_the_text_says_so() {
        let mut trace = Trace::new(Detail::All, 2);
        for number in 0..5 {
            trace.line(Time(number), None, format!("line {number}"));
        }
        let text = trace.render();
        assert!(text.starts_with("(3 earlier lines omitted)\n"), "{text}");
        assert!(!text.contains("line 2") && text.contains("line 3") && text.contains("line 4"));
    }

    #[test]
    fn a_replica_is_shown_with_its_epoch_and_marks() {
        let mut trace = Trace::new(Detail::States, 2);
        let partition = "t0-1".to_owned();
        let state = ReplicaState { partition, leads: true, epoch: 5, high_watermark: 12, end: 15 };
        trace.state(Time(1_000_000), 2, state, "is \"elected\"".to_owned());
        let text = "     0.001000s  n2  t0-1                   L5    hw 12      end 15      is \"elected\"\n";
        assert_eq!(trace.render(), text);
        let json = "{\"ns\":1000000,\"node\":2,\"partition\":\"t0-1\",\"leads\":true,\"epoch\":5,\
                    \"high_watermark\":12,\"end\":15,\"text\":\"is \\\"elected\\\"\"}\n";
        assert_eq!(trace.json(), json);
    }
}
