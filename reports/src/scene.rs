//! Diagrams of space and time: hosts side by side, time going down, messages between them.
//!
//! A run has far more messages than anybody wants to see. Whoever makes a scene says how much each thing matters; the
//! diagram shows what matters most, in its order, and says what it leaves out. Times are not to scale: every row is one
//! thing, and where much time passes between two of them, a gap says how much.

use core::fmt::Write as _;

use crate::html::escaped;
use crate::{Nanos, moment, span};

/// Somebody who sends and receives.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Host {
    /// In one word.
    pub name: String,
    /// What it is.
    pub role: String,
    /// Whether it is one of those that serve.
    pub is_node: bool,
    /// Times at which it began to be something else, in order. Before the first, it is down.
    pub lives: Vec<(Nanos, Life)>,
}

/// Whether a host takes part.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Life {
    /// It does not run.
    Down,
    /// It runs and does not serve yet.
    Loading,
    /// It serves.
    Serving,
}

/// What a message is drawn like.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Tone {
    /// Like most.
    Plain,
    /// It carries what the scene is about.
    Carries,
    /// It says that something went wrong.
    Error,
}

/// What kind of thing has happened.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum What {
    /// A message, from one host to another; `arrived` is `None` if it never was there.
    Message {
        /// Index of the sender.
        from: usize,
        /// Index of the receiver.
        to: usize,
        /// When it was there.
        arrived: Option<Nanos>,
        /// How it is drawn.
        tone: Tone,
    },
    /// A host has become something.
    Change(usize),
    /// Something was done to the system.
    Fault,
    /// A step of a script.
    Step,
    /// A promise was found broken.
    Verdict,
}

/// Something that has happened.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Happening {
    /// When.
    pub time: Nanos,
    /// What.
    pub what: What,
    /// In words.
    pub text: String,
    /// How much it matters; what matters 0 is never shown.
    pub weight: u32,
}

/// Hosts, and what has happened between them.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Scene {
    /// In the order of their lanes.
    pub hosts: Vec<Host>,
    /// In the order of their times.
    pub happenings: Vec<Happening>,
}

/// So many things are shown.
const SHOWN_MAX: usize = 130;
const TOP: f64 = 52.0;
/// After so much of the diagram, the next gap repeats whose lane is whose.
const NAMED: f64 = 600.0;
/// So wide is a letter.
const LETTER: f64 = 6.4;

/// How much room there is.
#[derive(Clone, Copy, Debug)]
struct Layout {
    class: &'static str,
    /// Left of the lanes, for times.
    time: f64,
    lane: f64,
    row: f64,
    /// For the words.
    words: f64,
    /// Words stand above what they tell, not beside it.
    is_narrow: bool,
}

/// The width of a page on a large screen.
const PAGE: f64 = 1120.0;

const WIDE: Layout =
    Layout { class: "fixed", time: 92.0, lane: 84.0, row: 21.0, words: 620.0, is_narrow: false };
/// For phones: as wide as most of them are.
const NARROW: Layout =
    Layout { class: "fixed phone", time: 0.0, lane: 56.0, row: 36.0, words: 350.0, is_narrow: true };
/// Between two things with more time than this between them, the diagram shows a gap.
const GAP: Nanos = 20_000_000;

/// One row of the diagram: something begins there, or a message arrives.
struct Row {
    time: Nanos,
    height: f64,
    /// Index of the happening, and whether it is the arrival.
    of: (usize, bool),
}

impl Scene {
    /// The part before a time, and the rest.
    pub(crate) fn split_at(&self, time: Nanos) -> (Self, Self) {
        let (before, rest) = self.happenings.iter().cloned().partition(|happening| happening.time < time);
        let part = |happenings| Self { hosts: self.hosts.clone(), happenings };
        (part(before), part(rest))
    }

    /// The indexes of what is shown.
    fn chosen(&self) -> Vec<usize> {
        let mut chosen: Vec<usize> =
            (0..self.happenings.len()).filter(|index| self.happenings[*index].weight > 0).collect();
        // Of what matters equally, the later one: it is nearer to the failure.
        chosen.sort_by_key(|index| core::cmp::Reverse((self.happenings[*index].weight, *index)));
        chosen.truncate(SHOWN_MAX);
        chosen.sort_unstable();
        chosen
    }

    fn rows(&self, chosen: &[usize], row: f64) -> Vec<Row> {
        let mut points: Vec<(Nanos, (usize, bool))> = Vec::new();
        for index in chosen {
            let Happening { time, what, .. } = &self.happenings[*index];
            points.push((*time, (*index, false)));
            if let What::Message { arrived: Some(arrived), .. } = what {
                points.push((*arrived, (*index, true)));
            }
        }
        points.sort_unstable();
        let (mut height, mut before, mut rows) = (TOP, None, Vec::new());
        for (time, of) in points {
            let passed = before.map_or(0, |before| time - before);
            height += match (of.1, passed > GAP) {
                (_, true) => row + WIDE.row * 1.1,
                (true, _) => WIDE.row * 0.4,
                (false, _) => row,
            };
            before = Some(time);
            rows.push(Row { time, height, of });
        }
        rows
    }

    /// Only hosts to which something happens have a lane, and all nodes.
    fn lanes(&self, chosen: &[usize]) -> Vec<Option<usize>> {
        let mut is_seen: Vec<bool> = self.hosts.iter().map(|host| host.is_node).collect();
        for index in chosen {
            if let What::Message { from, to, .. } = self.happenings[*index].what {
                (is_seen[from], is_seen[to]) = (true, true);
            }
        }
        let mut next = 0;
        let mut lane = |is_seen: &bool| {
            is_seen.then(|| {
                next += 1;
                next - 1
            })
        };
        is_seen.iter().map(&mut lane).collect()
    }

    /// The diagram as an image that stands in a page, and a sentence about what it shows. `None` if nothing happens.
    pub(crate) fn svg(&self) -> Option<(String, String)> {
        let chosen = self.chosen();
        let caption = format!(
            "The {} most relevant of {} messages and events. Time runs downwards and is not to scale. A lane is dashed \
             while its node loads its logs, and interrupted while the node is down. ✕ marks a message that never arrived.",
            chosen.len(),
            self.happenings.len()
        );
        let svg = [WIDE, NARROW]
            .into_iter()
            .map(|layout| self.draw(&chosen, layout))
            .collect::<Option<String>>()?;
        Some((svg, caption))
    }

    fn draw(&self, chosen: &[usize], layout: Layout) -> Option<String> {
        let rows = self.rows(chosen, layout.row);
        let last = rows.last()?;
        let lanes = self.lanes(chosen);
        let count = lanes.iter().flatten().count() as f64;
        let room = (PAGE - layout.time - layout.words) / count;
        let layout = Layout { lane: room.clamp(NARROW.lane, layout.lane), ..layout };
        let beside = layout.time + layout.lane * count;
        let width = if layout.is_narrow { beside.max(layout.words) } else { beside + layout.words };
        let height = last.height + WIDE.row * 2.2;
        let words_at = if layout.is_narrow { 0.0 } else { beside };
        let drawing = Drawing { scene: self, lanes, rows: &rows, layout, words_at };
        let text = escaped(
            "Sequence diagram of the messages between hosts, with time running downwards and a \
                 description beside each message",
        );
        let mut svg = format!(
            "<svg class=\"{}\" width=\"{width:.0}\" height=\"{height:.0}\" viewBox=\"0 0 {width:.0} {height:.0}\" \
             role=\"img\" aria-label=\"{text}\"><title>{text}</title>",
            layout.class
        );
        drawing.backgrounds(&mut svg, width);
        drawing.hosts(&mut svg, height);
        drawing.happenings(&mut svg);
        svg.push_str("</svg>");
        Some(svg)
    }
}

struct Drawing<'a> {
    scene: &'a Scene,
    lanes: Vec<Option<usize>>,
    rows: &'a [Row],
    layout: Layout,
    words_at: f64,
}

impl Drawing<'_> {
    fn lane(&self, host: usize) -> f64 {
        self.layout.time + self.layout.lane * (self.lanes[host].unwrap_or(0) as f64 + 0.5)
    }

    /// How much of a row its words take that stand above.
    fn words_above(&self) -> f64 {
        self.layout.row - WIDE.row
    }

    /// Where the line of a gap is drawn.
    fn gap_above(&self, row: &Row) -> f64 {
        row.height - self.words_above() - WIDE.row * 0.85
    }

    /// Where a time lies between the rows.
    fn height_of(&self, time: Nanos) -> f64 {
        let next = self.rows.partition_point(|row| row.time < time);
        match (next.checked_sub(1).map(|before| &self.rows[before]), self.rows.get(next)) {
            (None, _) => TOP,
            (Some(before), None) => before.height + WIDE.row,
            (Some(before), Some(after)) => {
                let share = (time - before.time) as f64 / (after.time - before.time).max(1) as f64;
                before.height + (after.height - before.height) * share
            }
        }
    }

    fn backgrounds(&self, svg: &mut String, width: f64) {
        let mut before: Option<&Row> = None;
        for row in self.rows {
            let passed = before.map_or(0, |before| row.time - before.time);
            if passed > GAP {
                let at = self.gap_above(row);
                let _ = write!(
                    svg,
                    "<line class=\"gap\" x1=\"0\" x2=\"{width:.0}\" y1=\"{at:.1}\" y2=\"{at:.1}\"/>\
                     <text class=\"quiet\" font-size=\"11\" x=\"{:.0}\" y=\"{:.1}\">{} later</text>",
                    self.words_at,
                    at - 3.0,
                    span(passed)
                );
            }
            before = Some(row);
            let class = match self.scene.happenings[row.of.0].what {
                What::Fault => "row-fault",
                What::Step => "row-step",
                What::Verdict => "row-verdict",
                _ => continue,
            };
            let _ = write!(
                svg,
                "<rect class=\"{class}\" x=\"0\" y=\"{:.1}\" width=\"{width:.0}\" height=\"{}\"/>",
                row.height - self.words_above() - WIDE.row * 0.7,
                self.layout.row
            );
        }
    }

    /// The hosts with a lane.
    fn shown(&self) -> impl Iterator<Item = (usize, &Host)> {
        self.scene.hosts.iter().enumerate().filter(|(index, _)| self.lanes[*index].is_some())
    }

    fn names(&self, svg: &mut String, y: f64) {
        for (index, host) in self.shown() {
            let _ = write!(
                svg,
                "<text class=\"strong halo\" font-size=\"12\" text-anchor=\"middle\" x=\"{:.0}\" y=\"{y:.0}\">{}</text>",
                self.lane(index),
                escaped(&host.name)
            );
        }
    }

    fn hosts(&self, svg: &mut String, bottom: f64) {
        for (index, host) in self.shown() {
            let x = self.lane(index);
            let _ = write!(
                svg,
                "<text class=\"strong\" font-size=\"14\" text-anchor=\"middle\" x=\"{x:.0}\" y=\"18\">{}</text>\
                 <text class=\"quiet\" font-size=\"10\" text-anchor=\"middle\" x=\"{x:.0}\" y=\"32\">{}</text>",
                escaped(&host.name),
                escaped(&host.role)
            );
            let ends =
                host.lives.iter().skip(1).map(|(time, _)| self.height_of(*time)).chain([bottom - WIDE.row]);
            for ((from, life), to) in host.lives.iter().zip(ends) {
                let class = match life {
                    Life::Down => continue,
                    Life::Loading => "lane loading",
                    Life::Serving if host.is_node => "lane",
                    Life::Serving => "lane client",
                };
                let from = self.height_of(*from).max(TOP - 12.0);
                let _ = write!(
                    svg,
                    "<line class=\"{class}\" x1=\"{x:.0}\" x2=\"{x:.0}\" y1=\"{from:.1}\" y2=\"{to:.1}\"/>"
                );
            }
        }
        // A long diagram is read from its middle and from its end, too.
        let mut named = TOP;
        for (before, row) in self.rows.iter().zip(&self.rows[1..]) {
            let gap_at = self.gap_above(row);
            if row.time - before.time > GAP && gap_at - named > NAMED {
                named = gap_at;
                self.names(svg, gap_at + 4.0);
            }
        }
        self.names(svg, bottom - 4.0);
    }

    fn happenings(&self, svg: &mut String) {
        let (mut told, is_narrow) = (String::new(), self.layout.is_narrow);
        for row in self.rows.iter().filter(|row| !row.of.1) {
            let Happening { time, what, text, .. } = &self.scene.happenings[row.of.0];
            let y = row.height;
            let time = moment(*time);
            let words = if is_narrow { format!("{time}  {text}") } else { text.clone() };
            if time != told && !is_narrow {
                let _ = write!(
                    svg,
                    "<text class=\"quiet mono\" font-size=\"11\" x=\"0\" y=\"{:.1}\">{time}</text>",
                    y + 4.0
                );
                told = time;
            }
            let mut strong = " class=\"halo\"";
            match what {
                What::Message { from, to, arrived, tone } => {
                    self.message(svg, y, (*from, *to), *arrived, *tone);
                    strong = if *tone == Tone::Carries { " class=\"strong halo\"" } else { strong };
                }
                What::Change(host) => {
                    let x = self.lane(*host);
                    let _ = write!(
                        svg,
                        "<rect class=\"tip\" x=\"{:.1}\" y=\"{:.1}\" width=\"9\" height=\"9\" transform=\"rotate(45 {x:.1} {y:.1})\"/>",
                        x - 4.5,
                        y - 4.5
                    );
                }
                What::Fault | What::Step | What::Verdict => strong = " class=\"strong halo\"",
            }
            let _ = write!(
                svg,
                "<text{strong} font-size=\"12.5\" x=\"{:.0}\" y=\"{:.1}\">{}</text>",
                self.words_at,
                if is_narrow { y - 12.0 } else { y + 4.0 },
                self.shortened(&words)
            );
        }
    }

    fn message(
        &self,
        svg: &mut String,
        y: f64,
        (from, to): (usize, usize),
        arrived: Option<Nanos>,
        tone: Tone,
    ) {
        let class = match tone {
            Tone::Plain => "",
            Tone::Carries => " carries",
            Tone::Error => " error",
        };
        let (start, end) = (self.lane(from), self.lane(to));
        let way = if end > start { 1.0 } else { -1.0 };
        let _ = write!(svg, "<circle class=\"tip{class}\" cx=\"{start:.1}\" cy=\"{y:.1}\" r=\"3\"/>");
        if let Some(arrived) = arrived {
            let there = self.height_of(arrived);
            let short = end - way * 7.0;
            let _ = write!(
                svg,
                "<line class=\"message{class}\" x1=\"{start:.1}\" y1=\"{y:.1}\" x2=\"{short:.1}\" y2=\"{there:.1}\"/>\
                 <path class=\"tip{class}\" d=\"M{end:.1} {there:.1}l{:.1} -4v8z\"/>",
                -way * 9.0
            );
        } else {
            let (x, y2) = (start + (end - start) * 0.6, y + WIDE.row * 0.4);
            let _ = write!(
                svg,
                "<line class=\"message{class}\" x1=\"{start:.1}\" y1=\"{y:.1}\" x2=\"{x:.1}\" y2=\"{y2:.1}\"/>\
                 <path class=\"lost\" d=\"M{:.1} {:.1}l8 8m0 -8l-8 8\"/>",
                x - 4.0,
                y2 - 4.0
            );
        }
    }

    /// What there is room for; whoever points at it sees the rest.
    fn shortened(&self, text: &str) -> String {
        let longest = (self.layout.words / LETTER) as usize;
        match text.char_indices().nth(longest) {
            Some((end, _)) => format!("{}…<title>{}</title>", escaped(&text[..end]), escaped(text)),
            None => escaped(text),
        }
    }
}
