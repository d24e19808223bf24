//! How many violations each waiver has dismissed, in a run or in a campaign.

use std::collections::BTreeMap;

use serde_json::Value;

use crate::workload::WorkCounts;

/// Dismissed violations by the name of their waiver. Merging is addition.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct WaiverCounts {
    dismissed: BTreeMap<String, u64>,
    /// Kept here because outcomes, rows and summaries all have this type, and as released structs cannot get a new field.
    pub(crate) work: WorkCounts,
}

impl WaiverCounts {
    /// How many violations the waiver of that name has dismissed.
    pub fn count(&self, name: &str) -> u64 {
        self.dismissed.get(name).copied().unwrap_or(0)
    }

    pub(super) fn add(&mut self, name: &str, more: u64) {
        add(&mut self.dismissed, name, more);
    }

    /// Adds the counts of another run.
    pub fn merge(&mut self, other: &Self) {
        other.iter().for_each(|(name, count)| self.add(name, count));
        self.work.merge(&other.work);
    }

    /// The same counts, with a zero for each of the simulator's waivers that was never used.
    #[must_use]
    pub fn with_unused(&self) -> Self {
        let mut counts = self.clone();
        super::all().for_each(|waiver| counts.add(waiver.name, 0));
        counts
    }

    /// Names and counts, sorted by name.
    pub fn iter(&self) -> impl Iterator<Item = (&str, u64)> {
        self.dismissed.iter().map(|(name, count)| (name.as_str(), *count))
    }

    /// The counts as a JSON object.
    pub fn json(&self) -> Value {
        Value::Object(self.iter().map(|(name, count)| (name.to_owned(), count.into())).collect())
    }

    /// Reads what [`Self::json`] wrote. Files of earlier versions have no counts.
    pub(crate) fn from_json(value: &Value) -> Option<Self> {
        Some(Self { dismissed: read(value)?, work: WorkCounts::default() })
    }
}

/// Adds to a count. It allocates only for a new name.
pub(crate) fn add(counts: &mut BTreeMap<String, u64>, name: &str, more: u64) {
    match counts.get_mut(name) {
        Some(count) => *count = count.saturating_add(more),
        None => drop(counts.insert(name.to_owned(), more)),
    }
}

/// Reads an object of counts. One that is absent is empty.
pub(crate) fn read(value: &Value) -> Option<BTreeMap<String, u64>> {
    if value.is_null() {
        return Some(BTreeMap::new());
    }
    value.as_object()?.iter().map(|(name, count)| Some((name.clone(), count.as_u64()?))).collect()
}
