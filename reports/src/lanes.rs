//! Lanes of states over time: who led and who was in sync, or which operations were under way.

use core::fmt::Write as _;

use crate::chart::{across, letters, seconds, ticks, width};
use crate::download::field;
use crate::html::escaped;
use crate::{Nanos, Strike, bands, moment, notable};

/// What somebody is for a while. Each has a pattern and, where there is room, a word.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum State {
    /// A replica that leads.
    Leads,
    /// A replica that is in sync.
    InSync,
    /// A replica that is not in sync.
    Behind,
    /// Its machine has no process that serves.
    Down,
    /// An operation that has succeeded.
    Ok,
    /// One that has failed.
    Failed,
    /// One of which nobody knows.
    Unknown,
}

impl State {
    fn class(self) -> &'static str {
        match self {
            Self::Leads => "leads",
            Self::InSync => "in-sync",
            Self::Behind => "behind",
            Self::Down => "down",
            Self::Ok => "ok",
            Self::Failed => "failed",
            Self::Unknown => "unknown",
        }
    }

    fn words(self) -> &'static str {
        match self {
            Self::Leads => "leader",
            Self::InSync => "in sync",
            Self::Behind => "not in sync",
            Self::Down => "down",
            Self::Ok => "succeeded",
            Self::Failed => "failed",
            Self::Unknown => "unknown",
        }
    }

    fn is_dark(self) -> bool {
        matches!(self, Self::Leads | Self::Ok)
    }
}

/// A state and how long it lasted.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Span {
    /// Since when.
    pub from: Nanos,
    /// Until when.
    pub to: Nanos,
    /// What.
    pub state: State,
    /// A word about it, shown where there is room.
    pub text: String,
    /// A finding names it.
    pub is_marked: bool,
}

/// Somebody, and what he was when.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Lane {
    /// Who.
    pub name: String,
    /// In order; they do not overlap.
    pub spans: Vec<Span>,
}

const ROW: f64 = 30.0;
const BAR: f64 = 20.0;
const TOP: f64 = 20.0;
/// So wide is a letter.
const LETTER: f64 = 7.0;

/// Lanes as an image that stands in a page, below a chart of the same time.
pub(crate) fn svg(lanes: &[Lane], end: Nanos, strikes: &[Strike], alternative: &str) -> String {
    let end = seconds(end);
    let height = TOP + ROW * lanes.len() as f64 + 26.0;
    let text = escaped(alternative);
    let mut svg = format!(
        "<svg class=\"chart\" viewBox=\"0 0 {} {height:.0}\" role=\"img\" aria-label=\"{text}\"><title>{text}</title>",
        width()
    );
    let bottom = TOP + ROW * lanes.len() as f64;
    for (from, to) in bands(strikes) {
        let (from, to) = (across(seconds(from).min(end), end), across(seconds(to).min(end), end));
        let (wide, high) = (to - from, bottom - TOP);
        let _ = write!(
            svg,
            "<rect class=\"band\" x=\"{from:.1}\" y=\"{TOP}\" width=\"{wide:.1}\" height=\"{high:.0}\"/>"
        );
    }
    for strike in notable(strikes) {
        let at = across(seconds(strike.time), end);
        let _ = write!(
            svg,
            "<line class=\"strike\" x1=\"{at:.1}\" x2=\"{at:.1}\" y1=\"{TOP}\" y2=\"{bottom}\"/>"
        );
    }
    letters(strikes, end, TOP - 5.0, &mut svg);
    for (row, lane) in lanes.iter().enumerate() {
        let top = TOP + ROW * row as f64 + (ROW - BAR) / 2.0;
        let _ = write!(
            svg,
            "<text x=\"{:.0}\" y=\"{:.0}\" font-size=\"14\" text-anchor=\"end\">{}</text>",
            across(0.0, end) - 8.0,
            top + 15.0,
            escaped(&lane.name)
        );
        lane.spans.iter().for_each(|span| draw(span, top, end, &mut svg));
    }
    for (time, label) in ticks(end) {
        let _ = write!(
            svg,
            "<text class=\"quiet\" x=\"{:.1}\" y=\"{:.0}\" font-size=\"13\" text-anchor=\"middle\">{label}</text>",
            across(time, end),
            bottom + 18.0,
        );
    }
    svg.push_str("</svg>");
    svg
}

fn draw(span: &Span, top: f64, end: f64, svg: &mut String) {
    let (from, to) = (across(seconds(span.from), end), across(seconds(span.to), end));
    let wide = (to - from).max(1.0);
    let (state, marked) = (span.state, if span.is_marked { " marked" } else { "" });
    let _ = write!(
        svg,
        "<rect class=\"span {}{marked}\" x=\"{from:.1}\" y=\"{top:.1}\" width=\"{wide:.1}\" height=\"{BAR}\">\
         <title>{} to {}: {} {}</title></rect>",
        state.class(),
        moment(span.from),
        moment(span.to),
        state.words(),
        escaped(&span.text)
    );
    let text = if span.text.is_empty() { state.words() } else { &span.text };
    if text.chars().count() as f64 * LETTER < wide - 6.0 {
        let class = if state.is_dark() { " class=\"on-dark\"" } else { "" };
        let _ = write!(
            svg,
            "<text{class} x=\"{:.1}\" y=\"{:.1}\" font-size=\"12\">{}</text>",
            from + 4.0,
            top + 14.5,
            escaped(text)
        );
    }
}

/// The data of lanes, one span per row.
pub(crate) fn csv(lanes: &[Lane]) -> String {
    let mut csv = String::from("lane,from_seconds,to_seconds,state,text\n");
    for lane in lanes {
        for Span { from, to, state, text, .. } in &lane.spans {
            let (from, to) = (seconds(*from), seconds(*to));
            let _ = writeln!(csv, "{},{from},{to},{},{}", field(&lane.name), state.words(), field(text));
        }
    }
    csv
}

/// What the patterns mean.
pub(crate) fn legend(states: &[State]) -> String {
    let mut legend = String::from("<ul class=\"legend\">");
    for state in states {
        let _ = write!(
            legend,
            "<li><svg viewBox=\"0 0 36 12\" aria-hidden=\"true\"><rect class=\"span {}\" x=\"1\" y=\"1\" width=\"34\" \
             height=\"10\"/></svg>{}</li>",
            state.class(),
            state.words()
        );
    }
    legend.push_str("</ul>");
    legend
}
