//! Which faults have met in one run: the table of pairs, from counters.

use crate::campaign::Summary;
use crate::run::Options;

/// Two faults, and the runs in which both have struck.
struct Pair {
    first: &'static str,
    second: &'static str,
    runs: u64,
}

/// Every pair, row by row: a fault with each of those above it in the table.
fn pairs(summary: &Summary, options: &Options) -> impl Iterator<Item = Pair> {
    options.fault_kinds().flat_map(move |(below, second)| {
        options.fault_kinds().take_while(move |(above, _)| *above < below).map(move |(above, first)| Pair {
            first: first.name,
            second: second.name,
            runs: summary.pairs.get(&(above, below)).copied().unwrap_or(0),
        })
    })
}

/// How many pairs there are.
pub(super) fn all(options: &Options) -> usize {
    let count = options.fault_kinds().count();
    count * (count - 1) / 2
}

/// The names of those that have never met.
pub(super) fn never_met(summary: &Summary, options: &Options) -> Vec<(&'static str, &'static str)> {
    pairs(summary, options).filter(|pair| pair.runs == 0).map(|pair| (pair.first, pair.second)).collect()
}

/// The pairs as a JSON object: `"first+second": runs`.
pub(super) fn json(summary: &Summary, options: &Options) -> String {
    let pair = |Pair { first, second, runs }| format!("\"{first}+{second}\":{runs}");
    format!("{{{}}}", pairs(summary, options).map(pair).collect::<Vec<_>>().join(","))
}
