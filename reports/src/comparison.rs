//! The page of two systems, or more, that met the same faults: what each had promised, what it lost, and how long it was away.

use core::fmt::Write as _;

use crate::chart::{across, seconds, width};
use crate::html::{Cell, Page, escaped};
use crate::{Again, Nanos, Strike, moment, run, span};

/// One of the systems, and what became of it over time.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Side {
    /// Its name.
    pub name: String,
    /// When records were acknowledged, and how many; in order.
    pub acknowledged: Vec<(Nanos, u64)>,
    /// What was done to it.
    pub strikes: Vec<Strike>,
    /// When nobody was answered: from, to.
    pub silences: Vec<(Nanos, Nanos)>,
}

/// What is said of a system in one respect.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Entry {
    /// In words.
    pub text: String,
    /// It breaks a promise.
    pub is_broken: bool,
}

/// Everything on the page.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Comparison {
    /// Who is compared.
    pub title: String,
    /// Whether every promise was kept.
    pub holds: bool,
    /// The verdict in some words.
    pub verdict: String,
    /// The page in one sentence.
    pub lead: String,
    /// The line that compares again.
    pub again: Vec<Again>,
    /// The systems.
    pub sides: Vec<Side>,
    /// What is compared, and what is said of each system.
    pub rows: Vec<(String, Vec<Entry>)>,
    /// What was lost, and why that may be or not: a sentence for each system and reason.
    pub reasons: Vec<String>,
    /// For each kind of fault, its letter and name, and how long each system was away.
    pub away: Vec<(char, String, Vec<String>)>,
}

/// Bars of one system.
const BARS: usize = 240;
/// Heights within the part of one system: its name and the letters of faults, the bars, the line of silences.
const NAME: f64 = 26.0;
const LETTERS: f64 = 18.0;
const HIGH: f64 = 92.0;
const LINE: f64 = 12.0;
const PART: f64 = NAME + LETTERS + HIGH + LINE + 22.0;
/// Times on the axis are so many seconds apart: the first of these that gives no more marks.
const STEPS: [f64; 12] = [1.0, 2.0, 5.0, 10.0, 20.0, 30.0, 60.0, 120.0, 300.0, 600.0, 1800.0, 3600.0];
const MARKS_MAX: f64 = 14.0;
/// So far apart are letters that can be read.
const LETTER: f64 = 10.0;

impl Comparison {
    /// The page.
    pub fn page(&self) -> String {
        let mut page = Page::judged(&self.title, self.holds, &self.verdict, &self.lead);
        page.again(&self.again);
        page.section("Summary");
        let names = self.sides.iter().map(|side| side.name.as_str());
        let headings: Vec<&str> = core::iter::once("").chain(names).collect();
        let cell = |entry: &Entry| match entry.is_broken {
            true => Cell::Html(format!("<span class=\"never\">{}</span>", escaped(&entry.text))),
            false => Cell::Text(entry.text.clone()),
        };
        page.table(
            &headings,
            self.rows.iter().map(|(name, entries)| {
                core::iter::once(Cell::Text(name.clone())).chain(entries.iter().map(cell)).collect()
            }),
        );
        self.reasons.iter().for_each(|reason| page.paragraph(reason));
        if self.sides.iter().any(|side| !side.acknowledged.is_empty()) {
            page.section("Timeline");
            let caption = "Bars show acknowledged records per second, on the same scale for all systems. Letters \
                 mark faults, and shading shows how long they last. The thick line marks outages: more \
                 than one second without an acknowledgement.";
            page.figure(&self.svg(), "", caption);
        }
        if !self.away.is_empty() {
            page.section("Outages by fault");
            let headings: Vec<&str> =
                ["", "fault"].into_iter().chain(headings.iter().skip(1).copied()).collect();
            page.table(
                &headings,
                self.away.iter().map(|(letter, name, entries)| {
                    let head = [Cell::Text(letter.to_string()), Cell::Code(name.clone())];
                    head.into_iter().chain(entries.iter().cloned().map(Cell::Text)).collect()
                }),
            );
            page.paragraph(
                "Number of injections of each fault, and the longest and total duration of the \
                     outages that started during or after it. An outage is more than one second without \
                     an acknowledgement.",
            );
        }
        for side in &self.sides {
            run::strikes_of(&mut page, &format!("Faults of {}", side.name), &side.strikes);
        }
        page.finish()
    }

    fn svg(&self) -> String {
        let times = |side: &Side| {
            let acknowledged = side.acknowledged.last().map_or(0, |(time, _)| *time);
            let silent = side.silences.last().map_or(0, |(_, to)| *to);
            acknowledged.max(silent)
        };
        let end = seconds(self.sides.iter().map(times).max().unwrap_or(0)).max(1e-6);
        let step = end / BARS as f64;
        let bars: Vec<Vec<f64>> = self.sides.iter().map(|side| bars(side, step)).collect();
        let most = bars.iter().flatten().copied().fold(1.0, f64::max);
        let height = PART * self.sides.len() as f64 + 12.0;
        let text = "Records acknowledged per second by each system, and the injected faults, over time";
        let mut svg = format!(
            "<svg class=\"chart\" viewBox=\"0 0 {} {height:.0}\" role=\"img\" aria-label=\"{text}\"><title>{text}</title>",
            width()
        );
        for (number, (side, bars)) in self.sides.iter().zip(&bars).enumerate() {
            draw(side, bars, (PART * number as f64, end, most), &mut svg);
        }
        svg.push_str("</svg>");
        svg
    }
}

/// Records per second in each step of the time.
fn bars(side: &Side, step: f64) -> Vec<f64> {
    let mut bars = vec![0.0; BARS];
    for (time, count) in &side.acknowledged {
        let bar = (seconds(*time) / step) as usize;
        bars[bar.min(BARS - 1)] += *count as f64 / step;
    }
    bars
}

fn draw(side: &Side, bars: &[f64], (top, end, most): (f64, f64, f64), svg: &mut String) {
    let left = across(0.0, end);
    let (ceiling, floor) = (top + NAME + LETTERS, top + NAME + LETTERS + HIGH);
    let _ = write!(
        svg,
        "<text class=\"name\" x=\"{left:.0}\" y=\"{:.0}\" font-size=\"15\">{}</text>",
        top + 18.0,
        escaped(&side.name)
    );
    let mut free_from = 0.0;
    for strike in &side.strikes {
        let (from, to) =
            (across(seconds(strike.time), end), across(seconds(strike.time + strike.lasts).min(end), end));
        let told = format!("{} at {}: {}", escaped(&strike.name), moment(strike.time), escaped(&strike.text));
        let wide = (to - from).max(1.0);
        let _ = write!(
            svg,
            "<rect class=\"band\" x=\"{from:.1}\" y=\"{ceiling}\" width=\"{wide:.1}\" height=\"{HIGH}\"><title>{told}</title></rect>"
        );
        if from >= free_from {
            free_from = from + LETTER;
            let _ = write!(
                svg,
                "<text class=\"strong\" x=\"{from:.1}\" y=\"{:.0}\" font-size=\"12\">{}<title>{told}</title></text>",
                ceiling - 4.0,
                strike.letter
            );
        }
    }
    let step = end / BARS as f64;
    for (number, bar) in bars.iter().enumerate().filter(|(_, bar)| **bar > 0.0) {
        let (from, to) = (across(number as f64 * step, end), across((number + 1) as f64 * step, end));
        let (wide, high) = ((to - from) * 0.88, bar / most * HIGH);
        let y = floor - high;
        let _ = write!(
            svg,
            "<rect fill=\"#0B62A8\" x=\"{from:.1}\" y=\"{y:.1}\" width=\"{wide:.1}\" height=\"{high:.1}\"/>"
        );
    }
    for (from, to) in &side.silences {
        let (x, wide) =
            (across(seconds(*from), end), across(seconds(*to), end) - across(seconds(*from), end));
        let _ = write!(
            svg,
            "<rect class=\"silence\" x=\"{x:.1}\" y=\"{:.0}\" width=\"{wide:.1}\" height=\"6\"><title>unavailable for {}</title></rect>",
            floor + 3.0,
            span(to - from)
        );
    }
    let _ = write!(
        svg,
        "<text class=\"quiet\" x=\"{:.0}\" y=\"{:.0}\" font-size=\"13\" text-anchor=\"end\">{most:.0}/s</text>\
         <line stroke=\"#1B1D21\" x1=\"{left:.0}\" x2=\"{:.0}\" y1=\"{floor}\" y2=\"{floor}\"/>",
        left - 8.0,
        ceiling + 11.0,
        across(end, end)
    );
    let apart = STEPS.into_iter().find(|apart| end / apart <= MARKS_MAX).unwrap_or(end);
    for mark in 0..=(end / apart) as u32 {
        let time = f64::from(mark) * apart;
        let unit = if mark == 0 { " s" } else { "" };
        let _ = write!(
            svg,
            "<text class=\"quiet\" x=\"{:.1}\" y=\"{:.0}\" font-size=\"13\" text-anchor=\"middle\">{time:.0}{unit}</text>",
            across(time, end),
            floor + LINE + 12.0
        );
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Goal: what systems are called and what was done to them stays text, and what breaks a promise is marked.
    #[test]
    fn systems_stand_side_by_side() {
        let second = 1_000_000_000;
        let side = |name: &str, silences: Vec<(Nanos, Nanos)>| Side {
            name: name.to_owned(),
            acknowledged: vec![(second, 3), (9 * second, 1)],
            strikes: vec![Strike {
                time: second,
                lasts: second,
                letter: 'N',
                name: "partition".into(),
                text: "<i>".into(),
            }],
            silences,
        };
        let entry = |text: &str, is_broken| Entry { text: text.to_owned(), is_broken };
        let page = Comparison {
            title: "a and b".into(),
            sides: vec![side("a <b>", vec![(second, 9 * second)]), side("b", vec![])],
            rows: vec![("lost".into(), vec![entry("7 records", true), entry("none", false)])],
            away: vec![('N', "partition".into(), vec!["1 time".into(), "1 time".into()])],
            ..Comparison::default()
        }
        .page();
        assert!(
            page.contains("<span class=\"never\">7 records</span>") && page.contains("<td>none</td>"),
            "{page}"
        );
        assert!(!page.contains("<i>") && !page.contains("<b>") && page.contains("a &lt;b&gt;"), "{page}");
        assert_eq!(page.matches("class=\"silence\"").count(), 1);
        assert!(page.contains("unavailable for 8.00 s"), "{page}");
    }
}
