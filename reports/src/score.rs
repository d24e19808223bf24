//! The page of a score: what it takes to find each deliberate mistake.

use core::fmt::Write as _;

use crate::Again;
use crate::html::{Cell, Page, escaped};

/// What it took to find one mistake.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Row {
    /// Its name.
    pub name: String,
    /// Whether it is found in every search.
    pub is_found: bool,
    /// What the searches come to.
    pub verdict: String,
    /// Runs up to the first that fails: the least, the median, the most.
    pub runs: Option<(u64, u64, u64)>,
    /// Of a thousand runs, how many went another way with the mistake.
    pub reached: u64,
    /// The checks that have noticed it.
    pub checks: String,
    /// How much smaller the first failing run became, in words.
    pub smaller: Option<String>,
    /// Shows it again.
    pub again: Option<String>,
}

/// Everything on the page of a score.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Score {
    /// What it comes to.
    pub title: String,
    /// Whether nothing failed without a mistake.
    pub holds: bool,
    /// The page in one sentence.
    pub lead: String,
    /// What there is to know at a glance.
    pub facts: Vec<(String, String)>,
    /// Lines that measure again.
    pub again: Vec<Again>,
    /// Of each mistake.
    pub rows: Vec<Row>,
}

impl Score {
    /// The page.
    pub fn page(&self) -> String {
        let mut page = Page::new(&self.title, self.holds, &self.lead);
        page.facts(&self.facts);
        page.again(&self.again);
        page.section("Injected bugs");
        page.paragraph(
            "Each bug is injected into the broker alone, and random runs continue until a check \
                 fails. The bar spans the shortest to the longest search on a logarithmic scale; the \
                 dot is the median.",
        );
        let most = self.rows.iter().filter_map(|row| row.runs).map(|runs| runs.2).max().unwrap_or(1);
        let rows = self.rows.iter().map(|row| {
            let sign = if row.is_found { "✓" } else { "✗" };
            vec![
                Cell::Code(row.name.clone()),
                Cell::Text(format!("{sign} {}", row.verdict)),
                Cell::Html(range(row.runs, most)),
                Cell::Text(format!("{}.{} %", row.reached / 10, row.reached % 10)),
                Cell::Text(row.checks.clone()),
                Cell::Text(row.smaller.clone().unwrap_or_default()),
                row.again.clone().map_or(Cell::Text(String::new()), Cell::Code),
            ]
        });
        page.table(
            &[
                "bug",
                "verdict",
                "runs to the first failure",
                "runs that reach it",
                "detected by",
                "shrunk",
                "reproduce",
            ],
            rows,
        );
        page.finish()
    }
}

/// A bar from the least to the most, with the median on it.
fn range(runs: Option<(u64, u64, u64)>, most: u64) -> String {
    let Some((least, median, highest)) = runs else { return "–".to_owned() };
    let words =
        if least == highest { median.to_string() } else { format!("{median} ({least} to {highest})") };
    span((least, median, highest), most, &words)
}

/// The bar itself, and what it says in words.
pub(crate) fn span((least, median, highest): (u64, u64, u64), most: u64, words: &str) -> String {
    let place = |runs: u64| (runs as f64).log2() / (most.max(2) as f64).log2() * 150.0 + 4.0;
    let (from, middle, to) = (place(least), place(median), place(highest));
    let words = escaped(words);
    let mut html = format!(
        "<svg viewBox=\"0 0 160 14\" width=\"160\" height=\"14\" role=\"img\" aria-label=\"{words}\">\
         <line x1=\"4\" x2=\"154\" y1=\"7\" y2=\"7\" stroke=\"#D5D8DE\"/>"
    );
    let _ = write!(
        html,
        "<rect class=\"span in-sync\" x=\"{from:.1}\" y=\"3\" width=\"{:.1}\" height=\"8\"/>\
         <circle cx=\"{middle:.1}\" cy=\"7\" r=\"4\" fill=\"#0B62A8\"/></svg> <span class=\"tight\">{}</span>",
        (to - from).max(1.0),
        words
    );
    html
}
