//! Java's map operations on the entries of a [`Value::Map`].

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::collections::btree_map::Entry;

use klamm_connect_api::Value;
use klamm_wire::Str;

pub(crate) type Entries = Vec<(Value, Value)>;

pub(crate) fn position(entries: &Entries, name: &str) -> Option<usize> {
    entries.iter().position(|(key, _)| key.as_str() == Some(name))
}

/// A copy of the value; null if there is none.
pub(crate) fn get(entries: &Entries, name: &str) -> Value {
    position(entries, name).map(|at| entries[at].1.clone()).unwrap_or_default()
}

/// The value, which is added as null if there is none.
pub(crate) fn slot<'a>(entries: &'a mut Entries, name: &Str) -> &'a mut Value {
    let at = position(entries, name).unwrap_or_else(|| {
        entries.push((Value::String(name.clone()), Value::Null));
        entries.len() - 1
    });
    &mut entries[at].1
}

/// Gives a repeated key its first position and its last value.
pub(crate) fn deduplicate(entries: &mut Entries) {
    let is_repeated = |at: usize| entries[..at].iter().any(|(key, _)| *key == entries[at].0);
    if entries.len() <= 24 && !(1..entries.len()).any(is_repeated) {
        return;
    }
    let (mut positions, mut repeats) = (BTreeMap::new(), Vec::new());
    for (at, (key, _)) in entries.iter().enumerate() {
        let text = key.as_str().map_or_else(|| Cow::Owned(format!("{key:?}")), Cow::Borrowed);
        match positions.entry((key.as_str().is_some(), text)) {
            Entry::Vacant(new) => drop(new.insert(at)),
            Entry::Occupied(first) => repeats.push((*first.get(), at)),
        }
    }
    for (first, repeat) in &repeats {
        entries.swap(*first, *repeat);
    }
    let (mut repeats, mut positions) = (repeats.into_iter().map(|(_, repeat)| repeat).peekable(), 0..);
    entries.retain(|_| positions.next().is_some_and(|at| repeats.next_if_eq(&at).is_none()));
}
