//! The records of a left or outer join that wait for a match, in one store for both sides.
//!
//! A key is the timestamp, the side and the record's key. A value is a list in the format of Kafka's `ListSerializer`, whose
//! elements are the side and a record's value. The two operators of the join share their times as marks.

use bytes::BufMut;
use klamm_service::{Direction, KeyRange};
use klamm_wire::Str;

use super::JoinWindows;
use super::buffered::take_bytes;
use crate::dsl::TypedStore;
use crate::engine::{Context, Scratch};
use crate::error::{Error, Result};
use crate::record::{Data, Record};
use crate::state::Blob;
use crate::topology::StoreRef;

/// The byte for elements of variable size, and their number.
const EMPTY_LIST: [u8; 5] = [1, 0, 0, 0, 0];
/// Most searches end after a few records.
const PAGE: usize = 16;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Side {
    Right = 0,
    Left = 1,
}

impl Side {
    pub(super) fn other(self) -> Self {
        if self == Self::Left { Self::Right } else { Self::Left }
    }

    /// How much later than a record of this side its match may be.
    pub(super) fn reach(self, windows: &JoinWindows) -> i64 {
        if self == Self::Left { windows.after } else { windows.before }
    }
}

#[derive(Clone)]
pub(super) struct Unmatched<K> {
    store: TypedStore<K, Vec<u8>>,
    windows: JoinWindows,
    has_right_records: bool,
    time_mark: Str,
    /// The store is searched when the window of a record with this timestamp has closed. A search leaves the timestamp of the
    /// last record that it has read, so results come up to one window late, exactly when Kafka Streams emits them.
    search_mark: Str,
}

impl<K: Data> Unmatched<K> {
    pub(super) fn new(
        store: TypedStore<K, Vec<u8>>,
        name: &str,
        windows: JoinWindows,
        has_right_records: bool,
    ) -> Self {
        Self {
            store,
            windows,
            has_right_records,
            time_mark: name.into(),
            search_mark: format!("{name}-next").into(),
        }
    }

    pub(super) fn store(&self) -> StoreRef {
        self.store.store
    }

    pub(super) fn stream_time(&self, cx: &Context<'_>) -> i64 {
        cx.mark(&self.time_mark).unwrap_or(-1)
    }

    /// Advances the stream time of the join, and returns it.
    pub(super) fn advance(&self, cx: &mut Context<'_>, time: i64) -> i64 {
        let current = self.stream_time(cx);
        if time > current {
            cx.set_mark(&self.time_mark, time);
        }
        time.max(current)
    }

    /// Whether a record of `side` should start a search.
    pub(super) fn may_have_closed(&self, cx: &Context<'_>, side: Side) -> bool {
        cx.mark(&self.search_mark).is_some_and(|time| self.is_closed(side, time, self.stream_time(cx)))
    }

    pub(super) fn insert(
        &self,
        cx: &mut Context<'_>,
        side: Side,
        time: i64,
        key: &K,
        value: &[u8],
    ) -> Result<()> {
        if cx.mark(&self.search_mark).is_none_or(|next| time < next) {
            cx.set_mark(&self.search_mark, time);
        }
        let key = self.key(cx, side, time, key)?;
        let stored = self.store.rows(cx).get(&key)?;
        let mut list = Scratch::new();
        list.extend_from_slice(stored.as_ref().map_or(&EMPTY_LIST[..], |stored| &stored.value));
        let count = list.get_mut(1..).and_then(|rest| rest.first_chunk_mut()).ok_or_else(malformed)?;
        *count = u32::from_be_bytes(*count).wrapping_add(1).to_be_bytes();
        list.put_u32(value.len() as u32 + 1);
        list.put_u8(side as u8);
        list.put_slice(value);
        self.store.rows(cx).put(&key, Some(&list), time)?;
        Ok(())
    }

    /// Forgets records that a record with the timestamp `now` has matched.
    pub(super) fn remove(
        &self,
        cx: &mut Context<'_>,
        side: Side,
        time: i64,
        key: &K,
        now: i64,
    ) -> Result<()> {
        if side == Side::Left || self.has_right_records {
            let key = self.key(cx, side, time, key)?;
            if self.store.rows(cx).get(&key)?.is_some() {
                self.store.rows(cx).put(&key, None, now)?;
            }
        }
        Ok(())
    }

    /// Removes the records whose windows have closed at the stream time `now`, and passes them to `emit`, earliest first.
    /// It skips the keys that an earlier search at the stream time `searched` has dealt with.
    pub(super) fn take_closed(
        &self,
        cx: &mut Context<'_>,
        (searched, now): (i64, i64),
        mut emit: impl FnMut(&mut Context<'_>, Side, Record<K, &[u8]>) -> Result<()>,
    ) -> Result<()> {
        // For each side, the earliest timestamp that a closed record may have. `None` once there are no more.
        let earliest = |side: Side| searched.saturating_sub(self.lifetime(side)).max(0);
        let mut pending = [self.has_right_records.then(|| earliest(Side::Right)), Some(earliest(Side::Left))];
        let (mut keys, mut last_read) = (KeyRange::all(), None);
        'search: while let Some(from) = pending.into_iter().flatten().min() {
            keys = keys.starting_at(&from.to_be_bytes());
            let page = self.store.rows(cx).range(&keys, Direction::Forward, PAGE)?;
            for (stored_key, row) in &page {
                let (time, side, key) = split_key(stored_key)?;
                last_read = Some(time);
                if self.is_closed(side, time, now) {
                    let key = self.store.read_key(cx, key)?;
                    for value in split_list(&row.value)? {
                        emit(cx, side, Record::new(Some(key.clone()), Some(value), time))?;
                    }
                    self.store.rows(cx).put(stored_key, None, now)?;
                } else if pending[side as usize].take().is_some() && pending == [None; 2] {
                    keys = keys.after(stored_key);
                    break 'search;
                }
            }
            let Some((last, _)) = page.get(PAGE - 1) else { break };
            keys = keys.after(last);
        }
        // Kafka Streams reads one record past the first open one of each side, or else to the end.
        let next = if self.has_right_records && pending == [None; 2] {
            self.store.rows(cx).range(&keys, Direction::Forward, 1)?.pop()
        } else {
            self.store.rows(cx).range(&KeyRange::all(), Direction::Backward, 1)?.pop()
        };
        let next = next.map(|(key, _)| split_key(&key).map(|(time, ..)| time)).transpose()?;
        cx.set_mark(&self.search_mark, next.max(last_read).unwrap_or(i64::MAX));
        Ok(())
    }

    /// How long a record waits.
    fn lifetime(&self, side: Side) -> i64 {
        side.reach(&self.windows).saturating_add(self.windows.grace)
    }

    fn is_closed(&self, side: Side, time: i64, stream_time: i64) -> bool {
        time.saturating_add(self.lifetime(side)) < stream_time
    }

    fn key(&self, cx: &Context<'_>, side: Side, time: i64, key: &K) -> Result<Blob> {
        Ok(Blob::concat(&[&time.to_be_bytes(), &[side as u8], &self.store.write_key(cx, key)?]))
    }
}

fn split_key(bytes: &[u8]) -> Result<(i64, Side, &[u8])> {
    let Some((time, [side, key @ ..])) = bytes.split_first_chunk() else { return Err(malformed()) };
    Ok((i64::from_be_bytes(*time), if *side == Side::Left as u8 { Side::Left } else { Side::Right }, key))
}

fn split_list(list: &[u8]) -> Result<Vec<&[u8]>> {
    let mut rest = list.get(EMPTY_LIST.len()..).ok_or_else(malformed)?;
    let mut values = Vec::new();
    while !rest.is_empty() {
        let Some(Some([_side, value @ ..])) = take_bytes(&mut rest, None) else { return Err(malformed()) };
        values.push(value);
    }
    Ok(values)
}

fn malformed() -> Error {
    Error::new("an unmatched record in the store of the join is malformed")
}
