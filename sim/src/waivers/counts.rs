//! How many violations each waiver has dismissed, in a run or in a campaign.

use std::collections::BTreeMap;

use serde_json::Value;

/// Dismissed violations by the name of their waiver. Merging is addition.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct WaiverCounts(BTreeMap<String, u64>);

impl WaiverCounts {
    /// How many violations the waiver of that name has dismissed.
    pub fn count(&self, name: &str) -> u64 {
        self.0.get(name).copied().unwrap_or(0)
    }

    pub(super) fn add(&mut self, name: &str, more: u64) {
        match self.0.get_mut(name) {
            Some(count) => *count = count.saturating_add(more),
            None => drop(self.0.insert(name.to_owned(), more)),
        }
    }

    /// Adds the counts of another run.
    pub fn merge(&mut self, other: &Self) {
        other.0.iter().for_each(|(name, count)| self.add(name, *count));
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
        self.0.iter().map(|(name, count)| (name.as_str(), *count))
    }

    /// The counts as a JSON object.
    pub fn json(&self) -> Value {
        Value::Object(self.iter().map(|(name, count)| (name.to_owned(), count.into())).collect())
    }

    /// Reads what [`Self::json`] wrote. Files of earlier versions have no counts.
    pub(crate) fn from_json(value: &Value) -> Option<Self> {
        if value.is_null() {
            return Some(Self::default());
        }
        let counts = value.as_object()?.iter().map(|(name, count)| Some((name.clone(), count.as_u64()?)));
        counts.collect::<Option<_>>().map(Self)
    }
}
