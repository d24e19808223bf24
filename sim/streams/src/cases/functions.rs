//! The functions of the operators of one step. Their results depend on all their arguments, so that a wrong one shows.

use std::collections::BTreeSet;

/// One key is a prefix of another, which stores with windowed keys must tell apart.
pub(super) const KEYS: [&str; 4] = ["a", "ab", "b", "c"];
const LENGTH_MAX: usize = 32;

/// A key or a value that may be null.
type Text<'a> = Option<&'a String>;

/// The functions of the step with this id.
#[derive(Clone, Copy, Debug)]
pub(super) struct Functions(pub(super) u32);

impl Functions {
    /// Java's `String.hashCode`, mixed.
    pub(super) fn hash(self, key: Text<'_>, value: Text<'_>) -> u32 {
        let text = format!("{}|{}|{}", self.0, or_null(key), or_null(value));
        let code = text.bytes().fold(0_u32, |code, byte| code.wrapping_mul(31).wrapping_add(byte.into()));
        code.wrapping_mul(0x9E37_79B1) >> 16
    }

    pub(super) fn test(self, key: Text<'_>, value: Text<'_>) -> bool {
        !self.hash(key, value).is_multiple_of(4)
    }

    pub(super) fn key(self, key: Text<'_>, value: Text<'_>) -> String {
        KEYS[self.hash(key, value) as usize % KEYS.len()].to_owned()
    }

    pub(super) fn key_or_null(self, key: Text<'_>, value: Text<'_>) -> Option<String> {
        (!self.hash(key, value).is_multiple_of(9)).then(|| self.key(key, value))
    }

    pub(super) fn value_or_null(self, key: Text<'_>, value: Text<'_>) -> Option<String> {
        let mapped = || self.clip(format!("m{}({},{})", self.0, or_null(key), or_null(value)));
        (!self.hash(key, value).is_multiple_of(7)).then(mapped)
    }

    /// None, one or two values.
    pub(super) fn values(self, key: Text<'_>, value: Text<'_>) -> Vec<String> {
        (0..self.hash(key, value) % 3)
            .map(|number| self.combine(value, '.', Some(&number.to_string())))
            .collect()
    }

    pub(super) fn combine(self, left: Text<'_>, sign: char, right: Text<'_>) -> String {
        self.clip(format!("{}{sign}{}", or_null(left), or_null(right)))
    }

    /// Sometimes null, which deletes an aggregate.
    pub(super) fn combine_or_null(self, left: Text<'_>, sign: char, right: Text<'_>) -> Option<String> {
        (!self.hash(left, right).is_multiple_of(11)).then(|| self.combine(left, sign, right))
    }

    pub(super) fn join(self, left: Text<'_>, right: Text<'_>) -> String {
        self.clip(format!("({},{})", or_null(left), or_null(right)))
    }

    /// Keeps values short, however often they are combined.
    pub(super) fn clip(self, text: String) -> String {
        if text.len() > LENGTH_MAX { format!("#{}", self.hash(None, Some(&text))) } else { text }
    }
}

/// The union of two sets with `+` between their items.
pub(super) fn union(left: &str, right: &str) -> String {
    let items: BTreeSet<&str> = left.split('+').chain(right.split('+')).collect();
    Vec::from_iter(items).join("+")
}

/// What Java's string concatenation writes.
pub(super) fn or_null(text: Text<'_>) -> &str {
    text.map_or("null", String::as_str)
}
