//! Character classes.

use std::sync::OnceLock;

use regex_syntax::hir::{self, ClassUnicodeRange, HirKind};

/// The general categories of Unicode.
const CATEGORIES: [&str; 36] = [
    "C", "Cc", "Cf", "Cn", "Co", "L", "Ll", "Lm", "Lo", "Lt", "Lu", "M", "Mc", "Me", "Mn", "N", "Nd", "Nl",
    "No", "P", "Pc", "Pd", "Pe", "Pf", "Pi", "Po", "Ps", "S", "Sc", "Sk", "Sm", "So", "Z", "Zl", "Zp", "Zs",
];

/// A class as it is written. Categories are shared, so its size is proportional to its text.
#[derive(Clone, Debug)]
pub(super) enum Set {
    Range(char, char),
    Category(&'static [ClassUnicodeRange]),
    Not(Box<Self>),
    Union(Vec<Self>),
    Intersection(Vec<Self>),
}

impl Set {
    /// The union of ranges, each written as its first and its last character.
    pub(super) fn of_ranges(bounds: &str) -> Self {
        let mut bounds = bounds.chars();
        Self::Union(std::iter::from_fn(|| Some(Self::Range(bounds.next()?, bounds.next()?))).collect())
    }

    pub(super) fn category(name: &str) -> Option<Self> {
        static RANGES: [OnceLock<Vec<ClassUnicodeRange>>; CATEGORIES.len()] =
            [const { OnceLock::new() }; CATEGORIES.len()];

        let index = CATEGORIES.iter().position(|known| *known == name)?;
        let load = || match regex_syntax::parse(&format!(r"\p{{{name}}}")).map(hir::Hir::into_kind) {
            Ok(HirKind::Class(hir::Class::Unicode(class))) => class.ranges().to_vec(),
            // A category with one member is parsed as that character.
            Ok(HirKind::Literal(hir::Literal(bytes))) => String::from_utf8_lossy(&bytes)
                .chars()
                .map(|only| ClassUnicodeRange::new(only, only))
                .collect(),
            other => unreachable!("the category {name} is {other:?}"),
        };
        Some(Self::Category(RANGES[index].get_or_init(load)))
    }

    pub(super) fn negated_if(self, is_negated: bool) -> Self {
        if is_negated { Self::Not(Box::new(self)) } else { self }
    }

    fn contains(&self, member: char) -> bool {
        match self {
            Self::Range(low, high) => (*low..=*high).contains(&member),
            Self::Category(ranges) => {
                let index = ranges.partition_point(|range| range.end() < member);
                ranges.get(index).is_some_and(|range| range.start() <= member)
            }
            Self::Not(set) => !set.contains(member),
            Self::Union(sets) => sets.iter().any(|set| set.contains(member)),
            Self::Intersection(sets) => sets.iter().all(|set| set.contains(member)),
        }
    }

    fn ranges(&self) -> hir::ClassUnicode {
        let combined = |sets: &[Self], combine: fn(&mut hir::ClassUnicode, &hir::ClassUnicode)| {
            let all = sets.iter().map(Self::ranges).reduce(|mut all, next| {
                combine(&mut all, &next);
                all
            });
            all.unwrap_or_else(hir::ClassUnicode::empty)
        };
        match self {
            Self::Range(low, high) => hir::ClassUnicode::new([ClassUnicodeRange::new(*low, *high)]),
            Self::Category(ranges) => hir::ClassUnicode::new(ranges.iter().copied()),
            Self::Not(set) => {
                let mut ranges = set.ranges();
                ranges.negate();
                ranges
            }
            Self::Union(sets) => combined(sets, hir::ClassUnicode::union),
            Self::Intersection(sets) => combined(sets, hir::ClassUnicode::intersect),
        }
    }

    /// One bit for each member in ASCII.
    fn ascii(&self) -> u128 {
        let below = |code: u32| 1_u128.checked_shl(code).map_or(u128::MAX, |bit| bit - 1);
        let range = |low: char, high: char| below(u32::from(high) + 1) & !below(low.into());
        match self {
            Self::Range(low, high) => range(*low, *high),
            Self::Category(ranges) => ranges
                .iter()
                .take_while(|part| part.start().is_ascii())
                .fold(0, |bits, part| bits | range(part.start(), part.end())),
            Self::Not(set) => !set.ascii(),
            Self::Union(sets) => sets.iter().fold(0, |bits, set| bits | set.ascii()),
            Self::Intersection(sets) => sets.iter().fold(u128::MAX, |bits, set| bits & set.ascii()),
        }
    }

    fn size(&self) -> usize {
        match self {
            Self::Range(..) | Self::Category(_) => 1,
            Self::Not(set) => set.size(),
            Self::Union(sets) | Self::Intersection(sets) => sets.iter().map(Self::size).sum(),
        }
    }
}

/// A class that is ready for matching.
#[derive(Clone, Debug)]
pub(super) struct Class {
    pub(super) ascii: u128,
    set: Set,
    /// The steps that the test of a character outside of ASCII takes.
    pub(super) size: usize,
}

impl Class {
    pub(super) fn new(set: Set) -> Self {
        Self { ascii: set.ascii(), size: set.size().max(1), set }
    }

    pub(super) fn ranges(&self) -> hir::ClassUnicode {
        self.set.ranges()
    }

    /// The length of the character at a position, if it is a member.
    #[inline]
    pub(super) fn take(&self, text: &str, at: usize, steps: &mut usize) -> Option<usize> {
        let first = *text.as_bytes().get(at)?;
        if first.is_ascii() {
            *steps += 1;
            return (self.ascii >> first & 1 == 1).then_some(1);
        }

        *steps += self.size;
        text[at..].chars().next().filter(|next| self.set.contains(*next)).map(char::len_utf8)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_category_has_members_and_agrees_with_its_bits() {
        for name in CATEGORIES {
            let set = Set::category(name).unwrap();
            assert!(matches!(set, Set::Category([_, ..])), "{name}");
            assert!(
                (0..128_u8).all(|code| set.contains(code.into()) == (set.ascii() >> code & 1 == 1)),
                "{name}"
            );
        }
    }
}
