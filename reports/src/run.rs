//! The page of one run: what is broken, how it came to that, and what replicas and clients saw meanwhile.

use core::fmt::Write as _;
use std::collections::{BTreeMap, BTreeSet};

use crate::chart::{Chart, Content, across, seconds, width};
use crate::html::{Cell, Page, escaped};
use crate::lanes::{self, Lane, State};
use crate::scene::Scene;
use crate::{Again, Answer, Finding, Nanos, Strike, download, moment, notable, span};

/// One replica's log over time.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Marks {
    /// Whose.
    pub name: String,
    /// Time and log end offset.
    pub ends: Vec<(Nanos, i64)>,
}

/// What became of a partition.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Partition {
    /// Its name.
    pub name: String,
    /// Why it is shown.
    pub note: String,
    /// Each replica's log.
    pub marks: Vec<Marks>,
    /// Time and offset below which everything is committed.
    pub committed: Vec<(Nanos, i64)>,
    /// Who led and who was in sync.
    pub lanes: Vec<Lane>,
}

/// Everything on the page of a run.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Run {
    /// What was run, and what came of it.
    pub title: String,
    /// Whether every promise was kept.
    pub holds: bool,
    /// The page in one sentence.
    pub lead: String,
    /// What there is to know at a glance: names and values.
    pub facts: Vec<(String, String)>,
    /// Lines that run it again.
    pub again: Vec<Again>,
    /// What is broken.
    pub findings: Vec<Finding>,
    /// How it came to that.
    pub scene: Scene,
    /// The partitions that say most, first.
    pub partitions: Vec<Partition>,
    /// What producers waited for.
    pub answers: Vec<Answer>,
    /// What was done to the system.
    pub strikes: Vec<Strike>,
    /// When it ended.
    pub end: Nanos,
    /// Long texts, with their titles.
    pub notes: Vec<(String, String)>,
}

/// Acknowledged records that were lost, as charts mark them.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Loss {
    /// The name of their partition.
    pub partition: String,
    /// When the loss was found.
    pub time: Nanos,
    /// How many.
    pub count: u64,
}

impl Loss {
    /// A loss of `count` records.
    pub fn new(partition: String, time: Nanos, count: u64) -> Self {
        Self { partition, time, count }
    }
}

/// What the first screen of a run's page explains.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Explanation {
    /// Replaces a plain success, as after data loss that is allowed.
    pub warning: Option<String>,
    /// The results, by name. They precede everything else.
    pub results: Vec<(String, String)>,
    /// The title of `chain`.
    pub title: String,
    /// The events that explain the result, in order. The last one is the result.
    pub chain: Vec<(Nanos, String)>,
    /// The lost records.
    pub losses: Vec<Loss>,
    /// For the first partition: time, and the offset below which at least one replica has synced its log.
    pub synced: Vec<(Nanos, i64)>,
    /// The sequence diagram is collapsed up to this time.
    pub start_up: Nanos,
}

impl Run {
    /// The page.
    pub fn page(&self) -> String {
        self.explained(&Explanation::default())
    }

    /// The page, starting with an explanation.
    pub fn explained(&self, explanation: &Explanation) -> String {
        let mut page = Page::warning(&self.title, self.holds, explanation.warning.as_deref(), &self.lead);
        if !explanation.results.is_empty() {
            page.facts(&explanation.results);
        }
        if !explanation.chain.is_empty() {
            page.section(&explanation.title);
            page.raw("<ol class=\"chain\">");
            for (time, text) in &explanation.chain {
                page.raw(&format!("<li><code>{}</code><span>{}</span></li>", moment(*time), escaped(text)));
            }
            page.raw("</ol>");
        }
        for (place, partition) in self.partitions.iter().enumerate() {
            let synced = if place == 0 { &explanation.synced[..] } else { &[] };
            self.partition(&mut page, partition, synced, &explanation.losses);
        }
        if !self.findings.is_empty() {
            page.section("Violations");
            self.findings.iter().for_each(|finding| page.finding(finding));
        }
        page.section("Reproduce");
        page.again(&self.again);
        page.facts(&self.facts);
        self.diagram(&mut page, explanation.start_up);
        if !self.answers.is_empty() {
            page.section("Producers");
            load(&mut page, &self.answers, &self.strikes, self.end);
        }
        strikes(&mut page, &self.strikes);
        if !self.notes.is_empty() {
            page.section("Details");
            self.notes.iter().for_each(|(title, text)| page.folded(title, text));
        }
        page.finish()
    }

    fn diagram(&self, page: &mut Page, start_up: Nanos) {
        let (start, rest) = self.scene.split_at(start_up);
        let Some((svg, caption)) = rest.svg() else { return };
        page.section("Sequence diagram");
        if let Some((svg, caption)) = start.svg() {
            page.raw(&format!("<details><summary>Start-up (the first {})</summary>", span(start_up)));
            page.figure(&svg, "", &caption);
            page.raw("</details>");
        }
        page.figure(&svg, "", &caption);
    }

    fn partition(&self, page: &mut Page, partition: &Partition, synced: &[(Nanos, i64)], losses: &[Loss]) {
        let Partition { name, note, marks, committed, lanes } = partition;
        page.section(&format!("Partition {name}"));
        let points = |marks: &[(Nanos, i64)]| -> Vec<(f64, f64)> {
            // Marks do not change between two looks at them: the line goes in steps.
            let mut points: Vec<(f64, f64)> = Vec::new();
            for (time, offset) in marks {
                let before = points.last().map(|point| point.1);
                points.extend(before.map(|before| (seconds(*time), before)));
                points.push((seconds(*time), *offset as f64));
            }
            points
        };
        let mut lines = vec![("committed".to_owned(), points(committed))];
        lines.extend(marks.iter().map(|marks| (format!("log end of {}", marks.name), points(&marks.ends))));
        if !synced.is_empty() {
            lines.push(("synced on any replica".to_owned(), points(synced)));
        }
        let chart = Chart {
            alternative: format!("Log end offsets and the committed offset of {name} over time"),
            up: "offset",
            across: "seconds",
            content: Content::Lines(lines),
            end: seconds(self.end),
            height: CHART_HEIGHT,
            strikes: &self.strikes,
            from_zero: false,
        };
        let losses: Vec<&Loss> = losses.iter().filter(|loss| loss.partition == *name).collect();
        let svg = with_losses(chart.svg(), &losses, self.end);
        let caption = format!(
            "A log end falls when the log is truncated or loses unsynced data.{}",
            letter_legend(&self.strikes)
        );
        saved_figure(page, &format!("{name}-offsets"), (&svg, &chart.legend(), &chart.csv()), &caption);
        let alternative = format!("The leader and the ISR of {name} over time");
        let svg = lanes::svg(lanes, self.end, &self.strikes, &alternative);
        let legend = lanes::legend(&[State::Leads, State::InSync, State::Behind, State::Down]);
        let caption = format!("The leader and the ISR, on the time axis of the chart above. {note}");
        saved_figure(page, &format!("{name}-replicas"), (&svg, &legend, &lanes::csv(lanes)), &caption);
    }
}

/// The height of a partition's chart.
const CHART_HEIGHT: u32 = 280;
/// The width that the label of a loss needs.
const LOSS_LABEL: f64 = 90.0;

/// Marks lost records in a chart. Losses that are too close for a label each share one.
fn with_losses(mut svg: String, losses: &[&Loss], end: Nanos) -> String {
    let mut marks: Vec<(f64, u64)> = Vec::new();
    for loss in losses {
        let x = across(seconds(loss.time.min(end)), seconds(end));
        match marks.last_mut() {
            Some((first, count)) if x - *first < LOSS_LABEL => *count += loss.count,
            _ => marks.push((x, loss.count)),
        }
    }
    svg.truncate(svg.rfind("</svg>").unwrap_or(svg.len()));
    for (x, count) in marks {
        let is_at_right = x + LOSS_LABEL > f64::from(width());
        let (anchor, label_x) = if is_at_right { ("end", x - 6.0) } else { ("start", x + 6.0) };
        let _ = write!(
            svg,
            "<line class=\"lost\" x1=\"{x:.1}\" x2=\"{x:.1}\" y1=\"18\" y2=\"{}\"/>\
             <text class=\"lost-label halo\" x=\"{label_x:.1}\" y=\"52\" font-size=\"15\" text-anchor=\"{anchor}\">✕ {count} lost</text>",
            CHART_HEIGHT - 40
        );
    }
    svg + "</svg>"
}

/// What the letters above a chart stand for.
fn letter_legend(strikes: &[Strike]) -> String {
    let mut names: BTreeMap<char, BTreeSet<&str>> = BTreeMap::new();
    for strike in notable(strikes) {
        names.entry(strike.letter).or_default().insert(&strike.name);
    }
    let entries =
        names.into_iter().map(|(letter, names)| format!("{letter} = {}", Vec::from_iter(names).join(", ")));
    match entries.collect::<Vec<_>>().join("; ") {
        entries if entries.is_empty() => entries,
        entries => format!(" Faults: {entries}."),
    }
}

/// A figure with links that save it.
fn saved_figure(page: &mut Page, name: &str, (svg, legend, csv): (&str, &str, &str), caption: &str) {
    page.figure(svg, &format!("{legend}{}", download::links(name, svg, legend, csv)), caption);
}

/// Throughput and latency.
pub(crate) fn load(page: &mut Page, answers: &[Answer], strikes: &[Strike], end: Nanos) {
    const BARS: usize = 120;
    let width = seconds(end).max(1e-6) / BARS as f64;
    let mut records = vec![0_u64; BARS];
    for answer in answers {
        let bar = (seconds(answer.time) / width) as usize;
        records[bar.min(BARS - 1)] += answer.records;
    }
    let bars = records.iter().enumerate().map(|(bar, count)| (bar as f64 * width, *count as f64 / width));
    let mut chart = Chart {
        alternative: "Records acknowledged per second, over time".to_owned(),
        up: "records per second",
        across: "seconds",
        content: Content::Bars(width, bars.collect()),
        end: seconds(end),
        height: 240,
        strikes,
        from_zero: false,
    };
    let caption =
        "Records acknowledged per second. Letters mark faults, and shading shows how long they last.";
    saved_figure(page, "throughput", (&chart.svg(), "", &chart.csv()), caption);
    let points =
        answers.iter().map(|answer| (seconds(answer.time), answer.waited as f64 / 1e6, answer.records == 0));
    chart.alternative = "The latency of each Produce request, over time".to_owned();
    chart.up = "milliseconds";
    chart.content = Content::Points(points.collect());
    let mut waits: Vec<Nanos> =
        answers.iter().filter(|answer| answer.records > 0).map(|answer| answer.waited).collect();
    waits.sort_unstable();
    let at = |percent: usize| {
        waits.get(waits.len() * percent / 100).or(waits.last()).map_or("-".to_owned(), |wait| span(*wait))
    };
    let caption = format!(
        "The latency of each Produce request, on a logarithmic scale; rings are failed requests. Median {}, 99th percentile {}.",
        at(50),
        at(99)
    );
    saved_figure(page, "latency", (&chart.svg(), "", &chart.csv()), &caption);
}

/// Longer lists of strikes are folded.
const LISTED_MAX: usize = 40;

/// What was done to the system.
pub(crate) fn strikes(page: &mut Page, strikes: &[Strike]) {
    strikes_of(page, "Faults", strikes);
}

/// The same under a title.
pub(crate) fn strikes_of(page: &mut Page, title: &str, strikes: &[Strike]) {
    if strikes.is_empty() {
        return;
    }
    page.section(title);
    let rows = strikes.iter().map(|strike| {
        vec![
            Cell::Text(strike.letter.to_string()),
            Cell::Text(moment(strike.time)),
            Cell::Text(if strike.lasts > 0 { span(strike.lasts) } else { String::new() }),
            Cell::Code(strike.name.clone()),
            Cell::Text(strike.text.clone()),
        ]
    });
    let headings = ["", "at", "duration", "fault", "details"];
    if strikes.len() > LISTED_MAX {
        page.raw(&format!("<details><summary>All {} faults</summary>", strikes.len()));
        page.table(&headings, rows);
        page.raw("</details>");
    } else {
        page.table(&headings, rows);
    }
}
