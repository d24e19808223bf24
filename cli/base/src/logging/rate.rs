//! A rate limit for log messages that clients can cause, so that a flood of requests cannot rotate the log away.
//!
//! Each call site has its own budget. A message counts as caused by a client if it has one of [`CLIENT_FIELDS`]. Not limited are the
//! levels `DEBUG` and `TRACE`, and the audit trail: messages with a `change` field, which only authorized users cause.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use tracing::{Level, Metadata};

use super::fields::CLIENT_FIELDS;

const WINDOW: Duration = Duration::from_secs(60);
/// Messages per call site and window, at the levels `WARN` and `ERROR`.
const WARNINGS_MAX: u64 = 50;
/// The same at the level `INFO`.
const INFOS_MAX: u64 = 1_000;

/// What to do with a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Verdict {
    /// Write it.
    Write,
    /// Write it, and say that further ones are suppressed.
    WriteLast,
    /// Say how many were suppressed, and write it.
    Resume(u64),
    /// Drop it.
    Suppress,
}

/// Start and message count of the current window, by the address of the call site's metadata.
#[derive(Debug)]
pub(super) struct Budgets(BTreeMap<usize, (Instant, u64)>);

/// The budget of a call site per window; `None` if it has no limit.
pub(super) fn budget(metadata: &Metadata<'_>) -> Option<u64> {
    let has = |name: &str| metadata.fields().field(name).is_some();
    let is_limited = *metadata.level() <= Level::INFO && CLIENT_FIELDS.into_iter().any(has) && !has("change");
    is_limited.then(|| if *metadata.level() == Level::INFO { INFOS_MAX } else { WARNINGS_MAX })
}

impl Budgets {
    pub(super) const fn new() -> Self {
        Self(BTreeMap::new())
    }

    /// Counts a message of a call site.
    pub(super) fn count(&mut self, site: usize, budget: u64, now: Instant) -> Verdict {
        let (start, count) = self.0.entry(site).or_insert((now, 0));
        if now.duration_since(*start) >= WINDOW {
            let suppressed = count.saturating_sub(budget);
            (*start, *count) = (now, 1);
            return if suppressed > 0 { Verdict::Resume(suppressed) } else { Verdict::Write };
        }
        *count += 1;
        match (*count).cmp(&budget) {
            std::cmp::Ordering::Less => Verdict::Write,
            std::cmp::Ordering::Equal => Verdict::WriteLast,
            std::cmp::Ordering::Greater => Verdict::Suppress,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Goal: a flood costs a bounded number of lines, is counted, and does not silence other messages.
    #[test]
    fn a_flood_is_suppressed_and_counted() {
        let (mut budgets, start) = (Budgets::new(), Instant::now());
        let verdicts: Vec<Verdict> = (0..1_000).map(|_| budgets.count(1, 3, start)).collect();
        assert_eq!(verdicts[..3], [Verdict::Write, Verdict::Write, Verdict::WriteLast]);
        assert!(verdicts[3..].iter().all(|verdict| *verdict == Verdict::Suppress));
        assert_eq!(budgets.count(2, 3, start), Verdict::Write);
        assert_eq!(budgets.count(1, 3, start + WINDOW), Verdict::Resume(997));
        assert_eq!(budgets.count(1, 3, start + WINDOW), Verdict::Write);
    }
}
