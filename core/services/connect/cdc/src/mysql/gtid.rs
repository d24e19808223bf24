//! Sets of global transaction identifiers.

use std::collections::BTreeMap;
use std::fmt;
use std::ops::Range;
use std::str::FromStr;

/// The server on which a transaction has originated, and its tag, which is usually empty.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Origin {
    pub(super) uuid: u128,
    pub(super) tag: String,
}

impl fmt::Display for Origin {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let hex = format!("{:032x}", self.uuid);
        write!(f, "{}-{}-{}-{}-{}", &hex[..8], &hex[8..12], &hex[12..16], &hex[16..20], &hex[20..])?;
        if self.tag.is_empty() { Ok(()) } else { write!(f, ":{}", self.tag) }
    }
}

/// A set of GTIDs, in MySQL's notation such as `3e11fa47-71ca-11e1-9e33-c80aa9429562:1-5:8`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct GtidSet(BTreeMap<Origin, Vec<Range<u64>>>);

impl GtidSet {
    /// The UUID, the tag and the transaction numbers of each origin. The ranges ascend, and do not touch.
    pub fn iter(&self) -> impl Iterator<Item = ([u8; 16], &str, &[Range<u64>])> {
        self.0
            .iter()
            .map(|(origin, ranges)| (origin.uuid.to_be_bytes(), origin.tag.as_str(), ranges.as_slice()))
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(super) fn add(&mut self, origin: Origin, new: Range<u64>) {
        let ranges = self.0.entry(origin).or_default();
        let first = ranges.partition_point(|range| range.end < new.start);
        let end = ranges.partition_point(|range| range.start <= new.end);
        let merged =
            ranges.drain(first..end).fold(new, |all, it| all.start.min(it.start)..all.end.max(it.end));
        ranges.insert(first, merged);
    }

    pub(super) fn is_subset(&self, other: &Self) -> bool {
        let is_covered = |origin, range: &Range<u64>| {
            let ranges = other.0.get(origin).map_or(&[][..], Vec::as_slice);
            let candidate = ranges.get(ranges.partition_point(|it| it.end < range.end));
            candidate.is_some_and(|it| it.start <= range.start)
        };
        self.0.iter().all(|(origin, ranges)| ranges.iter().all(|range| is_covered(origin, range)))
    }
}

impl FromStr for GtidSet {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let invalid = || format!("\"{}\" is not a set of GTIDs", text.escape_debug());
        let mut set = Self::default();
        for item in text.split(',').map(str::trim).filter(|item| !item.is_empty()) {
            let (uuid, parts) =
                item.split_once(':').filter(|(uuid, _)| uuid.len() == 36).ok_or_else(invalid)?;
            let uuid = u128::from_str_radix(&uuid.replace('-', ""), 16).map_err(|_| invalid())?;
            let mut tag = String::new();
            for part in parts.split(':') {
                if part.starts_with(|first: char| first.is_ascii_alphabetic() || first == '_') {
                    tag = part.to_ascii_lowercase();
                } else {
                    set.add(Origin { uuid, tag: tag.clone() }, range(part).ok_or_else(invalid)?);
                }
            }
        }
        Ok(set)
    }
}

impl fmt::Display for GtidSet {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (index, (origin, ranges)) in self.0.iter().enumerate() {
            write!(f, "{}{origin}", if index > 0 { "," } else { "" })?;
            ranges.iter().try_for_each(|range| write!(f, ":{}-{}", range.start, range.end - 1))?;
        }
        Ok(())
    }
}

fn range(text: &str) -> Option<Range<u64>> {
    let (first, last) = text.split_once('-').unwrap_or((text, text));
    Some(first.parse().ok()?..last.parse::<u64>().ok()?.checked_add(1)?).filter(|range| !range.is_empty())
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use proptest::prelude::*;

    use super::*;

    fn set(members: &BTreeSet<(bool, u64)>) -> GtidSet {
        let mut set = GtidSet::default();
        let (odd, even): (Vec<_>, Vec<_>) = members.iter().copied().partition(|(_, number)| number % 2 == 1);
        for (is_tagged, number) in odd.into_iter().chain(even) {
            set.add(Origin { uuid: 7, tag: if is_tagged { "e1" } else { "" }.into() }, number..number + 1);
        }
        set
    }

    proptest! {
        #![proptest_config(crate::testing::cases(200))]

        #[test]
        fn a_set_behaves_like_its_members(
            one in prop::collection::btree_set((any::<bool>(), 1..8_u64), 0..4),
            other in prop::collection::btree_set((any::<bool>(), 1..8_u64), 0..14),
        ) {
            prop_assert_eq!(set(&one).is_subset(&set(&other)), one.is_subset(&other));
            prop_assert_eq!(set(&other).to_string().parse(), Ok(set(&other)));
        }
    }
}
