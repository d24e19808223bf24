//! Bounds the entries of the audit log.
//!
//! **Invariant:** each entry is either admitted, or counted in exactly one summary at the end of its window.

use std::collections::BTreeMap;

use klamm_common::security::audit::{Entry, Outcome};
use klamm_wire::Str;

/// The size of one field.
const FIELD_BYTES_MAX: usize = 1_024;
/// The distinct unsuccessful entries of a window: of one address, and in all.
const REFUSED_MAX: [u64; 2] = [200, 2_000];
/// The other entries of a window: of one principal, and in all.
const CHANGES_MAX: [u64; 2] = [20_000, 50_000];

/// The entries of the current window. Denials and changes have separate budgets, so a flood of the first hides none of the second.
#[derive(Debug, Default)]
pub struct FloodLimit {
    /// How often each entry has recurred since it was admitted.
    repeats: BTreeMap<Entry, u64>,
    refused: Budget,
    changes: Budget,
}

#[derive(Debug, Default)]
struct Budget {
    admitted: u64,
    /// The admitted and the suppressed entries of each source. The empty name stands for sources that came too late for a place.
    sources: BTreeMap<Str, (u64, u64)>,
}

impl Budget {
    fn admit(&mut self, source: &Str, [own_max, all_max]: [u64; 2]) -> bool {
        let has_room = self.admitted < all_max;
        let key = if has_room || self.sources.contains_key(source) { source.clone() } else { Str::default() };
        let (admitted, suppressed) = self.sources.entry(key).or_default();

        let is_admitted = has_room && *admitted < own_max;
        *(if is_admitted { admitted } else { suppressed }) += 1;
        self.admitted += u64::from(is_admitted);
        is_admitted
    }
}

impl FloodLimit {
    /// The length of a window.
    pub const WINDOW_MS: u64 = 60_000;

    /// The entry with its fields truncated, if it is to be written now.
    pub fn admit(&mut self, mut entry: Entry) -> Option<Entry> {
        let Entry { principal, via, action, resource, detail, reason, .. } = &mut entry;
        for field in [principal, via, action, resource, detail, reason] {
            // A copy, because a field may share the memory of a large request.
            *field = field[..field.floor_char_boundary(FIELD_BYTES_MAX)].to_owned().into();
        }
        if let Some(repeats) = self.repeats.get_mut(&entry) {
            *repeats += 1;
            return None;
        }

        let is_refused = matches!(entry.outcome, Outcome::Denied | Outcome::Failure);
        let is_admitted = match is_refused {
            true => self.refused.admit(&entry.address, REFUSED_MAX),
            false => self.changes.admit(&entry.principal, CHANGES_MAX),
        };
        // A consumer without a group commits all the time, with the request that also resets offsets.
        if is_admitted && (is_refused || &*entry.action == "OffsetCommit") {
            self.repeats.insert(entry.clone(), 0);
        }
        is_admitted.then_some(entry)
    }

    /// Ends the window. Each summary comes with the number of entries that it stands for.
    pub fn summarize(&mut self) -> Vec<(Entry, u64)> {
        let Self { repeats, refused, changes } = std::mem::take(self);
        let summary = Entry { service: "audit".into(), action: "Suppressed".into(), ..Entry::default() };

        let refused = refused.sources.into_iter().map(|(address, (_, count))| {
            (Entry { address, outcome: Outcome::Denied, ..summary.clone() }, count)
        });
        let changes = changes
            .sources
            .into_iter()
            .map(|(principal, (_, count))| (Entry { principal, ..summary.clone() }, count));
        repeats.into_iter().chain(refused).chain(changes).filter(|(_, count)| *count > 0).collect()
    }
}
