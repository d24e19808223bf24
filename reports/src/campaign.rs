//! The page of a campaign: what failed, what was tried, and what was never reached.

use core::fmt::Write as _;

use crate::chart::{Chart, Content};
use crate::html::{Cell, Page, escaped};
use crate::{Again, Finding, grouped};

/// A smaller run that fails in the same way.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Shrunk {
    /// Events of the run that was found, and of the smallest one.
    pub events: (u64, u64),
    /// Runs that were tried.
    pub runs: u64,
    /// How long that took.
    pub milliseconds: u64,
    /// Runs it again.
    pub again: Again,
    /// Its page, if it has one.
    pub page: Option<String>,
}

/// A run that broke a promise.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Failure {
    /// Its name.
    pub name: String,
    /// What is broken.
    pub finding: Finding,
    /// Runs it again.
    pub again: Again,
    /// Its page, if it has one.
    pub page: Option<String>,
    /// The smallest run that fails in the same way, if it was looked for.
    pub shrunk: Option<Shrunk>,
}

/// A kind of fault, and how often it has struck.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Fault {
    /// Its name.
    pub name: String,
    /// The letter of its family.
    pub letter: char,
    /// Strikes in all runs.
    pub strikes: u64,
    /// For each fault before it, the runs in which both have struck.
    pub met: Vec<u64>,
}

/// Something that must sometimes happen.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Point {
    /// Its name.
    pub name: String,
    /// What it stands for.
    pub meaning: String,
    /// How often it has happened.
    pub count: u64,
}

/// Everything on the page of a campaign.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Campaign {
    /// What came of it.
    pub title: String,
    /// Whether every promise was kept.
    pub holds: bool,
    /// The page in one sentence.
    pub lead: String,
    /// What there is to know at a glance.
    pub facts: Vec<(String, String)>,
    /// Lines that run it again.
    pub again: Vec<Again>,
    /// Runs that broke a promise.
    pub failures: Vec<Failure>,
    /// How long it took until somebody else served when a leader had ended: a table, its headings first.
    pub failovers: Vec<Vec<String>>,
    /// Every fault there is.
    pub faults: Vec<Fault>,
    /// Every point there is.
    pub points: Vec<Point>,
    /// How many events each run had.
    pub events: Vec<u64>,
}

/// From so many runs on, "never" means something.
const ENOUGH_RUNS: usize = 200;

/// The share of the greatest, in thousandths; by its root, so that what is rare is seen.
fn share(count: u64, most: u64) -> u64 {
    if most == 0 { 0 } else { ((count as f64 / most as f64).sqrt() * 1000.0) as u64 }
}

impl Campaign {
    /// The page.
    pub fn page(&self) -> String {
        self.page_with_warning(None)
    }

    /// The page, with a warning in the place of a plain success if there is one.
    pub fn page_with_warning(&self, warning: Option<&str>) -> String {
        let mut page = Page::warning(&self.title, self.holds, warning, &self.lead);
        page.facts(&self.facts);
        page.again(&self.again);
        if !self.failures.is_empty() {
            page.section("Failures");
            self.failures.iter().for_each(|failure| show(&mut page, failure));
            self.shrinking(&mut page);
        }
        if let [headings, rows @ ..] = self.failovers.as_slice()
            && !rows.is_empty()
        {
            page.section("Failovers");
            page.paragraph(
                "Time from the loss of a leader to the first write that its successor acknowledges.",
            );
            let headings: Vec<&str> = headings.iter().map(String::as_str).collect();
            page.table(&headings, rows.iter().map(|row| row.iter().cloned().map(Cell::Text).collect()));
        }
        self.reached(&mut page);
        self.struck(&mut page);
        if !self.events.is_empty() {
            page.section("Runs");
            self.lengths(&mut page);
        }
        page.finish()
    }

    fn shrinking(&self, page: &mut Page) {
        let shrunk = self.failures.iter().filter_map(|failure| Some((failure, failure.shrunk.as_ref()?)));
        let rows = shrunk.map(|(failure, shrunk)| {
            let tenths = shrunk.events.0 * 10 / shrunk.events.1.max(1);
            vec![
                Cell::Text(failure.name.clone()),
                Cell::Number(shrunk.events.0),
                Cell::Number(shrunk.events.1),
                Cell::Text(format!("{}.{}×", tenths / 10, tenths % 10)),
                Cell::Number(shrunk.runs),
                Cell::Text(format!("{}.{} s", shrunk.milliseconds / 1000, shrunk.milliseconds / 100 % 10)),
            ]
        });
        let rows: Vec<_> = rows.collect();
        if !rows.is_empty() {
            page.section("Shrinking");
            page.table(&["run", "events", "events after", "reduction", "runs tried", "time"], rows);
        }
    }

    fn reached(&self, page: &mut Page) {
        page.section("Coverage");
        let never: Vec<&Point> = self.points.iter().filter(|point| point.count == 0).collect();
        let hit = self.points.len() - never.len();
        page.paragraph(&format!(
            "The runs hit {hit} of {} coverage points. A campaign tests only the situations that it \
                 reaches.",
            self.points.len()
        ));
        if !never.is_empty() {
            let is_little = self.events.len() < ENOUGH_RUNS;
            if is_little {
                page.raw("<details><summary>Never hit (expected with so few runs)</summary>");
            } else {
                page.heading("Never hit");
            }
            let rows = never.iter().map(|point| {
                vec![
                    Cell::Html(format!("<span class=\"never\">✗ {}</span>", escaped(&point.name))),
                    Cell::Text(point.meaning.clone()),
                ]
            });
            page.table(&["point", "meaning"], rows);
            page.raw(if is_little { "</details>" } else { "" });
        }
        page.heading("Hit");
        let most = self.points.iter().map(|point| point.count).max().unwrap_or(0);
        let rows = self.points.iter().filter(|point| point.count > 0).map(|point| {
            vec![
                Cell::Code(point.name.clone()),
                Cell::Bar(point.count, share(point.count, most)),
                Cell::Text(point.meaning.clone()),
            ]
        });
        page.table(&["point", "times", "meaning"], rows);
    }

    fn struck(&self, page: &mut Page) {
        page.section("Faults");
        let most = self.faults.iter().map(|fault| fault.strikes).max().unwrap_or(0);
        let rows = self.faults.iter().map(|fault| {
            vec![
                Cell::Text(fault.letter.to_string()),
                Cell::Code(fault.name.clone()),
                Cell::Bar(fault.strikes, share(fault.strikes, most)),
            ]
        });
        page.table(&["", "fault", "strikes"], rows);
        page.section("Fault pairs");
        let met = self.faults.iter().flat_map(|fault| &fault.met);
        let (pairs, never) = met.fold((0, 0), |(all, never), runs| (all + 1, never + u64::from(*runs == 0)));
        page.paragraph(&format!(
            "Number of runs that injected both faults. {} of {pairs} pairs occurred together; 0 \
                 marks a pair that did not.",
            pairs - never
        ));
        page.raw(&self.matrix());
    }

    /// Half of a matrix: a row for each fault, a column for each one before it.
    fn matrix(&self) -> String {
        let mut html =
            String::from("<div class=\"wide\" tabindex=\"0\"><table class=\"pairs\"><thead><tr><td></td>");
        for fault in self.faults.iter().take(self.faults.len().saturating_sub(1)) {
            let _ = write!(html, "<th scope=\"col\"><span>{}</span></th>", escaped(&fault.name));
        }
        html.push_str("</tr></thead><tbody>");
        let most = self.faults.iter().flat_map(|fault| &fault.met).copied().max().unwrap_or(0);
        for fault in self.faults.iter().skip(1) {
            let _ = write!(html, "<tr><th scope=\"row\">{}</th>", escaped(&fault.name));
            for runs in &fault.met {
                let class = match share(*runs, most) {
                    0 => "n never",
                    1..300 => "n",
                    300..600 => "n some",
                    _ => "n much",
                };
                let _ = write!(html, "<td class=\"{class}\">{runs}</td>");
            }
            html.push_str("</tr>");
        }
        html.push_str("</tbody></table></div>");
        html
    }

    /// How long runs are.
    fn lengths(&self, page: &mut Page) {
        const BARS: usize = 60;
        let mut events = self.events.clone();
        events.sort_unstable();
        // The longest runs would press all others into the first bar.
        let end = events[(events.len() - 1) * 99 / 100].max(1) as f64 * 1.02;
        let width = end / BARS as f64;
        let mut counts = vec![0_u32; BARS];
        for events in &events {
            let bar = (*events as f64 / width) as usize;
            if let Some(count) = counts.get_mut(bar) {
                *count += 1;
            }
        }
        let bars = counts.iter().enumerate().map(|(bar, count)| (bar as f64 * width, f64::from(*count)));
        let chart = Chart {
            alternative: "Histogram of events per run".to_owned(),
            up: "runs",
            across: "events",
            content: Content::Bars(width, bars.collect()),
            end,
            height: 260,
            strikes: &[],
            from_zero: false,
        };
        let caption = format!(
            "Events per run: median {}, maximum {}. The longest 1% of runs are not shown.",
            grouped(events[(events.len() - 1) / 2]),
            grouped(events[events.len() - 1])
        );
        page.figure(&chart.svg(), "", &caption);
    }
}

fn show(page: &mut Page, failure: &Failure) {
    page.heading(&failure.name);
    page.finding(&failure.finding);
    let mut lines = vec![failure.again.clone()];
    lines.extend(failure.shrunk.as_ref().map(|shrunk| shrunk.again.clone()));
    page.again(&lines);
    let pages = [
        ("Report of the shrunk run", failure.shrunk.as_ref().and_then(|it| it.page.as_ref())),
        ("Report of the full run", failure.page.as_ref()),
    ];
    for (words, target) in pages.iter().filter_map(|(words, target)| Some((words, target.as_ref()?))) {
        page.raw(&format!("<p><a href=\"{}\">{words}</a></p>", escaped(target)));
    }
}
