//! The state and the statistics of a persistent query, which tasks and servers exchange.

use std::collections::{BTreeMap, VecDeque};

use klamm_service::Timestamp;
use serde::{Deserialize, Serialize};

/// Rates are the averages of about this time.
const RATE_WINDOW_MS: i64 = 10_000;
pub(super) const ERRORS_MAX: usize = 10;

/// By the id of the query.
pub(crate) type Reports = BTreeMap<String, Report>;

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(crate) struct Report {
    pub(crate) has_failed: bool,
    pub(crate) is_quarantined: bool,
    pub(crate) errors: Vec<QueryError>,
    pub(crate) statistics: Statistics,
}

/// An element of `queryErrors`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct QueryError {
    pub(crate) timestamp: i64,
    pub(crate) error_message: String,
    #[serde(rename = "type")]
    pub(crate) kind: String,
}

/// The totals count from the start of each server.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(crate) struct Statistics {
    /// Records of its sources.
    pub(crate) consumed_total: u64,
    pub(crate) consumed_per_second: f64,
    /// Records for its sink.
    pub(crate) produced_total: u64,
    pub(crate) produced_per_second: f64,
    /// Entries in the processing log.
    pub(crate) failed_total: u64,
}

impl Report {
    /// Adds the report of another task or server.
    pub(crate) fn merge(&mut self, other: &Self) {
        self.has_failed |= other.has_failed;
        self.is_quarantined |= other.is_quarantined;
        self.errors.extend_from_slice(&other.errors);
        self.errors.sort_by_key(|error| error.timestamp);
        self.errors.drain(..self.errors.len().saturating_sub(ERRORS_MAX));
        self.statistics.add(&other.statistics);
    }
}

impl Statistics {
    pub(crate) fn add(&mut self, other: &Self) {
        self.consumed_total = self.consumed_total.saturating_add(other.consumed_total);
        self.produced_total = self.produced_total.saturating_add(other.produced_total);
        self.failed_total = self.failed_total.saturating_add(other.failed_total);
        self.consumed_per_second += other.consumed_per_second;
        self.produced_per_second += other.produced_per_second;
    }
}

/// The totals at recent times, oldest first.
#[derive(Clone, Debug, Default)]
pub(super) struct Samples(VecDeque<(Timestamp, Statistics)>);

impl Samples {
    pub(super) fn add(&mut self, now: Timestamp, totals: Statistics) {
        self.0.retain(|(at, _)| now <= at.after_ms(RATE_WINDOW_MS));
        self.0.push_back((now, totals));
    }

    pub(super) fn with_rates(&self, now: Timestamp, totals: Statistics) -> Statistics {
        let Some((since, oldest)) = self.0.front() else { return totals };
        let seconds = now.since(*since).as_secs_f64().max(1.0);
        let rate =
            |before: u64, after: u64| (after.saturating_sub(before) as f64 / seconds * 100.0).round() / 100.0;
        Statistics {
            consumed_per_second: rate(oldest.consumed_total, totals.consumed_total),
            produced_per_second: rate(oldest.produced_total, totals.produced_total),
            ..totals
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_rate_falls_to_zero_ten_seconds_after_the_last_record() {
        let (mut samples, mut rates) = (Samples::default(), Vec::new());
        for second in 0..=15 {
            let now = Timestamp::default().after_ms(second * 1_000);
            let totals = Statistics { consumed_total: second.min(5) as u64 * 100, ..Statistics::default() };
            samples.add(now, totals);
            rates.push(samples.with_rates(now, totals).consumed_per_second);
        }
        assert_eq!([rates[0], rates[5], rates[10], rates[15]], [0.0, 100.0, 50.0, 0.0]);
    }
}
