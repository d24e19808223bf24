//! The keys of the local store, and their deletion.
//!
//! | prefix | owner |
//! |---|---|
//! | `q`, group id, `/` | a persistent query |
//! | `t`, a random name, `/` | a push query |

use std::collections::VecDeque;

use klamm_service::{Direction, KeyRange, Store, StoreError};

/// The keys that one step deletes, and how many of them it reads at once.
const STEP_KEYS: usize = 16 << 10;
const PAGE_KEYS: usize = 64;

pub(super) fn persistent_prefix(group: &str) -> Vec<u8> {
    format!("q{group}/").into_bytes()
}

pub(crate) fn transient_prefix(name: &str) -> Vec<u8> {
    format!("t{name}/").into_bytes()
}

/// The ranges that wait for their deletion.
#[derive(Clone, Debug, Default)]
pub(crate) struct Wipes(VecDeque<KeyRange>);

impl Wipes {
    pub(crate) fn add(&mut self, prefix: &[u8]) {
        self.0.push_back(KeyRange::prefix(prefix));
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Adds the prefixes in the store that are not in use: those of queries that have ended while the server was down.
    pub(super) fn add_unused(&mut self, store: &dyn Store, used: &[Vec<u8>]) -> Result<(), StoreError> {
        let mut rest = KeyRange::all();
        while let Some((key, _)) = store.range(&rest, Direction::Forward, 1)?.pop() {
            let Some(end) = key.iter().position(|byte| *byte == b'/') else {
                rest = rest.after(&key);
                continue;
            };
            if !used.iter().any(|prefix| prefix[..] == key[..=end]) {
                self.add(&key[..=end]);
            }
            rest = rest.starting_at(&[&key[..end], &[b'/' + 1]].concat());
        }
        Ok(())
    }

    /// Deletes some keys.
    pub(super) fn step(&mut self, store: &mut dyn Store) -> Result<(), StoreError> {
        let Some(mut rest) = self.0.pop_front() else { return Ok(()) };
        for _ in 0..STEP_KEYS / PAGE_KEYS {
            let page = store.range(&rest, Direction::Forward, PAGE_KEYS)?;
            let Some((last, _)) = page.last() else { return store.commit() };
            rest = rest.after(last);
            page.iter().try_for_each(|(key, _)| store.delete(key))?;
        }
        self.0.push_front(rest);
        store.commit()
    }
}

#[cfg(test)]
mod tests {
    use klamm_service::MemoryStore;

    use super::*;

    #[test]
    fn only_the_state_of_ended_queries_is_deleted() {
        let (mut store, mut wipes) = (MemoryStore::new(), Wipes::default());
        let prefixes = [persistent_prefix("a_1"), persistent_prefix("a_10"), transient_prefix("x")];
        for (prefix, count) in prefixes.iter().zip([STEP_KEYS + 1, 3, 2]) {
            (0..count).for_each(|key| store.put(&[&prefix[..], &key.to_be_bytes()].concat(), b"").unwrap());
        }
        wipes.add_unused(&store, &prefixes[1..2]).unwrap();
        while !wipes.is_empty() {
            wipes.step(&mut store).unwrap();
        }
        let left = store.range(&KeyRange::all(), Direction::Forward, 99).unwrap();
        assert!(left.len() == 3 && left.iter().all(|(key, _)| key.starts_with(&prefixes[1])));
    }
}
