//! Comparisons of an output topic with that of a fault-free run.

use std::collections::{BTreeMap, BTreeSet};

use super::logs::{Entry, Quoted};

/// What an output topic has in common with that of a fault-free run, in whatever order the partitions are processed.
/// Timestamps and headers are not compared.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Expect {
    /// The same keys and values, each as often, in any order.
    SameRecords,
    /// Every key and value, at least as often. Other records are allowed.
    AtLeastTheRecords,
    /// The same last value for each key. A tombstone equals no record.
    SameFinalValues,
}

/// Compares the records of a fault-free run with those of a run, and describes a difference.
pub(crate) type Comparison = fn(&[&Entry], &[&Entry]) -> Option<String>;

impl Expect {
    pub(crate) fn comparison(self) -> Comparison {
        match self {
            Self::SameRecords => |expected, actual| records(expected, actual, usize::eq),
            Self::AtLeastTheRecords => |expected, actual| records(expected, actual, usize::le),
            Self::SameFinalValues => final_values,
        }
    }
}

fn records(expected: &[&Entry], actual: &[&Entry], agree: fn(&usize, &usize) -> bool) -> Option<String> {
    let (expected, actual) = (expected.iter().copied().map(pair), actual.iter().copied().map(pair));
    let ((key, value), expected, actual) = first_difference(expected, actual, agree)?;
    let (key, value, expected, actual) = (Quoted(key), Quoted(value), times(expected), times(actual));
    Some(format!("the run wrote {key} = {value} {actual}; a fault-free run wrote it {expected}"))
}

fn final_values(expected: &[&Entry], actual: &[&Entry]) -> Option<String> {
    let [expected, actual] =
        [expected, actual].map(|entries| entries.iter().copied().map(pair).collect::<BTreeMap<_, _>>());
    expected.keys().chain(actual.keys()).find_map(|key| {
        let [expected, actual] = [&expected, &actual].map(|values| values.get(key).copied().flatten());
        (expected != actual).then(|| {
            let (key, expected, actual) = (Quoted(*key), Quoted(expected), Quoted(actual));
            format!("the last value of {key} is {actual}; in a fault-free run it is {expected}")
        })
    })
}

/// For values that are sets, with `+` between their items: every item is in some value of its key.
pub(crate) fn no_item_is_lost(expected: &[&Entry], actual: &[&Entry]) -> Option<String> {
    let [expected, actual] = [expected, actual].map(|entries| {
        let values = entries.iter().filter_map(|entry| Some((entry.key.as_deref(), entry.value.as_deref()?)));
        let items =
            values.flat_map(|(key, value)| value.split(|byte| *byte == b'+').map(move |item| (key, item)));
        items.collect::<BTreeSet<_>>()
    });
    let (key, item) = expected.difference(&actual).next()?;
    Some(format!(
        "no value of {} contains {}, as one does in a fault-free run",
        Quoted(*key),
        Quoted(Some(item))
    ))
}

fn pair(entry: &Entry) -> (Option<&[u8]>, Option<&[u8]>) {
    (entry.key.as_deref(), entry.value.as_deref())
}

/// The first item whose expected and actual counts do not agree, with those counts.
pub(super) fn first_difference<T: Ord + Copy>(
    expected: impl Iterator<Item = T>,
    actual: impl Iterator<Item = T>,
    agree: fn(&usize, &usize) -> bool,
) -> Option<(T, usize, usize)> {
    let items: Vec<(usize, T)> = actual.map(|item| (1, item)).chain(expected.map(|item| (0, item))).collect();
    let mut counts = BTreeMap::<T, [usize; 2]>::new();
    items.iter().for_each(|(side, item)| counts.entry(*item).or_default()[*side] += 1);
    let mut counted = items.iter().map(|(_, item)| (*item, counts[item][0], counts[item][1]));
    counted.find(|(_, expected, actual)| !agree(expected, actual))
}

pub(super) fn times(count: usize) -> String {
    if count == 1 { "once".to_owned() } else { format!("{count} times") }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Whether the comparison accepts `actual`. Records are written `key=value`, and a tombstone `key=`.
    fn accepts(comparison: Comparison, expected: &str, actual: &str) -> bool {
        let entry = |text: &str| {
            let (key, value) = text.split_once('=').unwrap();
            let value = (!value.is_empty()).then(|| value.to_owned().into());
            Entry { key: Some(key.to_owned().into()), value, timestamp: 0, headers: Vec::new() }
        };
        let [expected, actual] =
            [expected, actual].map(|text| text.split(' ').map(entry).collect::<Vec<_>>());
        comparison(&Vec::from_iter(&expected), &Vec::from_iter(&actual)).is_none()
    }

    #[test]
    fn each_expectation_allows_only_its_own_differences() {
        let all = [Expect::SameRecords, Expect::AtLeastTheRecords, Expect::SameFinalValues];
        let verdicts = |actual| all.map(|expect| accepts(expect.comparison(), "a=1 a=2 b=1 b=", actual));
        assert_eq!(verdicts("b=1 a=1 b= a=2"), [true, true, true]);
        assert_eq!(verdicts("a=2 a=1 b=1 b="), [true, true, false]);
        assert_eq!(verdicts("a=1 a=1 a=2 b=1 b="), [false, true, true]);
        assert_eq!(verdicts("a=2"), [false, false, true]);
        assert_eq!(verdicts("a=2 c=1"), [false, false, false]);
    }

    #[test]
    fn an_item_counts_only_for_its_own_key() {
        assert!(accepts(no_item_is_lost, "a=1+2+3", "a=1+3 a=2"));
        assert!(!accepts(no_item_is_lost, "a=1+2+3", "a=1+3 b=2"));
    }
}
