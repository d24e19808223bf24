//! What a workload has done and checked, so that a pass differs from an empty run.

use core::fmt;
use std::collections::BTreeMap;

use serde_json::{Value, json};

use crate::waivers::counts::{add, read};

/// The operations and comparisons of a run or of a campaign. Merging is addition.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct WorkCounts {
    /// How often each kind of operation was performed. One that the workload can draw, but has not, is listed with 0.
    pub operations: BTreeMap<String, u64>,
    /// How many values each check has compared, by its code.
    pub comparisons: BTreeMap<String, u64>,
}

impl WorkCounts {
    /// Whether nothing was counted, as in a run without a workload.
    pub fn is_empty(&self) -> bool {
        self.operations.is_empty() && self.comparisons.is_empty()
    }

    /// The operations that the workload can draw, but has not performed.
    pub fn never_performed(&self) -> impl Iterator<Item = &str> {
        self.operations.iter().filter(|(_, count)| **count == 0).map(|(name, _)| name.as_str())
    }

    /// The counts as a JSON object.
    pub fn json(&self) -> Value {
        json!({"operations": self.operations, "comparisons": self.comparisons})
    }

    pub(crate) fn from_json(value: &Value) -> Option<Self> {
        Some(Self { operations: read(&value["operations"])?, comparisons: read(&value["comparisons"])? })
    }

    pub(crate) fn merge(&mut self, other: &Self) {
        other.operations.iter().for_each(|(name, count)| add(&mut self.operations, name, *count));
        other.comparisons.iter().for_each(|(code, count)| add(&mut self.comparisons, code, *count));
    }

    pub(crate) fn compared(&self) -> u64 {
        self.comparisons.values().sum()
    }
}

impl fmt::Display for WorkCounts {
    /// As in `210 operations of 9 kinds, 35 comparisons (ID 30, LEVEL 5)`.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let kinds = self.operations.len() - self.never_performed().count();
        write!(f, "{} operations of {kinds} kinds", self.operations.values().sum::<u64>())?;
        if self.comparisons.is_empty() {
            return Ok(());
        }

        let checks: Vec<String> =
            self.comparisons.iter().map(|(code, count)| format!("{code} {count}")).collect();
        write!(f, ", {} comparisons ({})", self.compared(), checks.join(", "))
    }
}
