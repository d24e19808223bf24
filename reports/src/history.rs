//! The page of a history: what clients saw of a cluster, and what of it may not be.

use core::fmt::Write as _;

use crate::html::{Page, escaped};
use crate::lanes::{self, Lane, State};
use crate::{Again, Answer, Finding, Nanos, Strike, run};

/// An anomaly, and what was found of it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Anomaly {
    /// Its name.
    pub name: String,
    /// What it means.
    pub meaning: String,
    /// How often it was found, and is a violation.
    pub violations: u64,
    /// How often it was found, and is none.
    pub allowed: u64,
    /// Some of both, the violations first: what was found, and why it is no violation, if it is none.
    pub findings: Vec<(Finding, Option<String>)>,
}

/// Everything on the page of a history.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct History {
    /// What was judged, and the verdict.
    pub title: String,
    /// Whether there is no violation.
    pub holds: bool,
    /// The page in one sentence.
    pub lead: String,
    /// What there is to know at a glance.
    pub facts: Vec<(String, String)>,
    /// Lines that judge it again.
    pub again: Vec<Again>,
    /// Everything that was found.
    pub anomalies: Vec<Anomaly>,
    /// Operations around the first finding, by process. Times count from `from`.
    pub lanes: Vec<Lane>,
    /// How long the time is that `lanes` show.
    pub lanes_end: Nanos,
    /// What senders waited for.
    pub answers: Vec<Answer>,
    /// What was done to the cluster, if the history says so.
    pub strikes: Vec<Strike>,
    /// When it ended.
    pub end: Nanos,
    /// The events that findings name.
    pub events: String,
}

impl History {
    /// The page.
    pub fn page(&self) -> String {
        self.page_with_warning(None)
    }

    /// The page, with a warning in the place of a plain success if there is one.
    pub fn page_with_warning(&self, warning: Option<&str>) -> String {
        let mut page = Page::warning(&self.title, self.holds, warning, &self.lead);
        page.facts(&self.facts);
        page.again(&self.again);
        let (broken, harmless): (Vec<&Anomaly>, Vec<&Anomaly>) =
            self.anomalies.iter().partition(|anomaly| anomaly.violations > 0);
        if !broken.is_empty() {
            page.section("Violations");
            broken.iter().for_each(|anomaly| show(&mut page, anomaly));
        }
        if !self.lanes.is_empty() {
            page.section("Operations around the first finding");
            let svg = lanes::svg(&self.lanes, self.lanes_end, &[], "Operations of each process over time");
            let legend = lanes::legend(&[State::Ok, State::Failed, State::Unknown]);
            let caption = "Each bar is an operation, from invocation to completion, in seconds since the first \
                 one shown. Operations in findings have a thick border.";
            page.figure(&svg, &legend, caption);
        }
        if !harmless.is_empty() {
            page.section("Allowed anomalies");
            harmless.iter().for_each(|anomaly| show(&mut page, anomaly));
        }
        if !self.answers.is_empty() {
            page.section("Producer throughput and latency");
            run::load(&mut page, &self.answers, &self.strikes, self.end);
        }
        run::strikes(&mut page, &self.strikes);
        if !self.events.is_empty() {
            page.section("Details");
            page.folded("Referenced events, numbered from 0", &self.events);
        }
        page.finish()
    }
}

fn show(page: &mut Page, anomaly: &Anomaly) {
    let Anomaly { name, meaning, violations, allowed, findings } = anomaly;
    page.heading(name);
    page.paragraph(&format!("{meaning}. Violations: {violations}. Allowed occurrences: {allowed}."));
    for (finding, excuse) in findings {
        match excuse {
            None => page.finding(finding),
            Some(excuse) => {
                let mut html = String::from("<article class=\"finding allowed\">");
                let _ = write!(html, "<p>{}</p>", escaped(&finding.sentence));
                let _ = write!(html, "<p class=\"quiet\">Allowed: {}</p></article>", escaped(excuse));
                page.raw(&html);
            }
        }
    }
}
