//! The page of a table: what it takes to find each bug of a set, by random runs as they are and by plainer ones.

use crate::Again;
use crate::html::{Cell, Page};
use crate::score::span;

/// What the searches for a bug took.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Searches {
    /// Seeds until it was found: the least, the median and the most. None where that search has not found it.
    pub seeds: [Option<u64>; 3],
    /// Seconds of a processor until then, as a median.
    pub seconds: String,
    /// The checks that have noticed it.
    pub checks: String,
}

/// A bug of the set.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Row {
    /// Its number in the set.
    pub id: String,
    /// Its name.
    pub name: String,
    /// What goes wrong.
    pub mechanism: String,
    /// How hard it is to find.
    pub level: String,
    /// What random runs took.
    pub random: Searches,
    /// What the plainer ones took, if there were any.
    pub baseline: Option<Searches>,
    /// Shows it.
    pub again: String,
}

/// Everything on the page.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Table {
    /// What it comes to.
    pub title: String,
    /// Whether nothing failed without a bug, and all was done.
    pub holds: bool,
    /// The page in one sentence.
    pub lead: String,
    /// What there is to know at a glance.
    pub facts: Vec<(String, String)>,
    /// Lines that measure again.
    pub again: Vec<Again>,
    /// A search was given up after so many seeds.
    pub seeds_max: u64,
    /// Of each bug.
    pub rows: Vec<Row>,
}

impl Table {
    /// The page.
    pub fn page(&self) -> String {
        let mut page = Page::new(&self.title, self.holds, &self.lead);
        page.facts(&self.facts);
        page.again(&self.again);
        page.section("Bugs");
        page.paragraph(
            "Each bug is injected alone, and random runs continue until a check fails. The bar \
                 spans the shortest to the longest search on a logarithmic scale; the dot is the \
                 median. The baseline runs the same seeds with all faults enabled in every run, instead \
                 of a random subset.",
        );
        let headings = [
            "",
            "bug",
            "difficulty",
            "seeds",
            "CPU s",
            "detected by",
            "baseline: seeds",
            "CPU s",
            "detected by",
            "reproduce",
        ];
        let rows = self.rows.iter().map(|row| {
            let mut cells = vec![
                Cell::Code(row.id.clone()),
                Cell::Text(format!("{}: {}", row.name, row.mechanism)),
                Cell::Text(row.level.clone()),
            ];
            for searches in [Some(&row.random), row.baseline.as_ref()] {
                let seeds = searches.map_or("–".to_owned(), |searches| bar(searches.seeds, self.seeds_max));
                let Searches { seconds, checks, .. } = searches.cloned().unwrap_or_default();
                cells.extend([Cell::Html(seeds), Cell::Text(seconds), Cell::Text(checks)]);
            }
            cells.push(Cell::Code(row.again.clone()));
            cells
        });
        page.table(&headings, rows);
        page.finish()
    }
}

/// Seeds as a bar; a search in vain ends where it was given up.
fn bar([least, median, most]: [Option<u64>; 3], seeds_max: u64) -> String {
    let Some(least) = least else { return format!("not found in {seeds_max}") };
    let word = |seeds: Option<u64>| {
        seeds.map_or_else(|| format!("more than {seeds_max}"), |seeds| seeds.to_string())
    };
    let words = match (median, most) {
        (Some(median), Some(most)) if most == least => median.to_string(),
        _ => format!("{} ({least} to {})", word(median), word(most)),
    };
    span((least, median.unwrap_or(seeds_max), most.unwrap_or(seeds_max)), seeds_max, &words)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Goal: a search in vain is told as such, and text of others stays text.
    #[test]
    fn a_page_says_what_was_not_found() {
        let row = Row {
            id: "KB-001".to_owned(),
            mechanism: "<b>bold</b>".to_owned(),
            random: Searches { seeds: [Some(3), None, None], ..Searches::default() },
            baseline: Some(Searches::default()),
            ..Row::default()
        };
        let page = Table { seeds_max: 100, rows: vec![row], ..Table::default() }.page();
        assert!(page.contains("more than 100 (3 to more than 100)"), "{page}");
        assert!(
            page.contains("not found in 100") && page.contains("&lt;b&gt;bold") && !page.contains("<b>bold")
        );
    }
}
