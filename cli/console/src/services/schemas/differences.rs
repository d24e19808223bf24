//! Two texts side by side, with their changed lines marked.

use std::ops::Range;
use std::time::{Duration, Instant};

use klamm_net::untrusted::truncated;
use maud::{Markup, html};
use similar::{Algorithm, DiffTag, capture_diff_slices_deadline};

use crate::ui;

/// After this time the differences are still correct, but no longer minimal.
const SEARCH_TIME: Duration = Duration::from_secs(1);
/// The unchanged lines that are shown before and after a change.
const CONTEXT: usize = 6;
const ROWS_MAX: usize = 2_000;
const LINE_BYTES_MAX: usize = 2_000;

/// Lines are given by their indexes in the old and the new text.
#[derive(Debug, PartialEq, Eq)]
enum Row {
    Same(usize, usize),
    Changed(Option<usize>, Option<usize>),
    /// This many unchanged lines.
    Skipped(usize),
}

fn rows(old: &[&str], new: &[&str]) -> Vec<Row> {
    let mut rows = Vec::new();
    for operation in
        capture_diff_slices_deadline(Algorithm::Patience, old, new, Some(Instant::now() + SEARCH_TIME))
    {
        let (tag, left, right) = operation.as_tag_tuple();
        let length = left.len().max(right.len());
        let same = |step: usize| Row::Same(left.start + step, right.start + step);
        let nth = |range: &Range<usize>, step: usize| range.clone().nth(step);
        if tag != DiffTag::Equal {
            rows.extend((0..length).map(|step| Row::Changed(nth(&left, step), nth(&right, step))));
        } else if length <= 3 * CONTEXT {
            rows.extend((0..length).map(same));
        } else {
            rows.extend((0..CONTEXT).map(same));
            rows.push(Row::Skipped(length - 2 * CONTEXT));
            rows.extend((length - CONTEXT..length).map(same));
        }
    }
    rows
}

pub(super) fn side_by_side(titles: [&str; 2], old: &str, new: &str) -> Markup {
    let (old, new): (Vec<_>, Vec<_>) = (old.lines().collect(), new.lines().collect());
    if old == new {
        return ui::empty("No differences", &html! {});
    }
    let rows = rows(&old, &new);
    let line = |lines: &[&str], index: usize| ui::visible(&truncated(&lines[index], LINE_BYTES_MAX));
    html! {
        div.table tabindex="0" role="group" aria-label="Differences" {
            table.differences {
                colgroup { col.line; col; col.line; col; }
                thead { tr { @for title in titles { th scope="colgroup" colspan="2" { (title) } } } }
                tbody {
                    @for row in rows.iter().take(ROWS_MAX) {
                        tr {
                            @match *row {
                                Row::Same(left, right) => {
                                    td.line { (left + 1) } td { (line(&old, left)) }
                                    td.line { (right + 1) } td { (line(&new, right)) }
                                }
                                Row::Changed(left, right) => {
                                    @if let Some(left) = left {
                                        td.line.bad { "−" (left + 1) } td.bad { del { (line(&old, left)) } }
                                    } @else { td.absent colspan="2" {} }
                                    @if let Some(right) = right {
                                        td.line.good { "+" (right + 1) } td.good { ins { (line(&new, right)) } }
                                    } @else { td.absent colspan="2" {} }
                                }
                                Row::Skipped(count) => { td.skipped colspan="4" { (count) " unchanged lines" } }
                            }
                        }
                    }
                }
            }
        }
        @if rows.len() > ROWS_MAX { (ui::note(&format!("Only the first {ROWS_MAX} lines are shown."))) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn replaced_lines_face_each_other() {
        let expected =
            [Row::Same(0, 0), Row::Changed(Some(1), Some(1)), Row::Changed(None, Some(2)), Row::Same(2, 3)];
        assert_eq!(rows(&["a", "b", "z"], &["a", "c", "d", "z"]), expected);
    }

    #[test]
    fn long_unchanged_parts_are_skipped_and_lines_stay_text() {
        let old: String = (0..20_000).map(|number| format!("{number}\n")).collect();
        let html = side_by_side(["old", "new"], &old, &format!("{old}<b>")).0;
        assert!(html.contains("19988 unchanged lines") && html.contains("<ins>&lt;b&gt;</ins>"), "{html}");
    }
}
