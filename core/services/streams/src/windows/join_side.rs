//! The operators of a stream-stream join. Each side stores its records, and looks up those of the other side.

use std::sync::Arc;

use klamm_client::producer::Header;

use super::clock::Idleness;
use super::unmatched::{Side, Unmatched};
use super::{JoinWindows, PAGE, Window};
use crate::dsl::TypedStore;
use crate::engine::{Context, Operator, Schedule};
use crate::error::Result;
use crate::flaw::OperatorFlaw;
use crate::record::{Data, Record};
use crate::state::{Keys, WindowQuery};

/// Gives no result for a combination that the kind of join does not emit.
pub(super) type Joiner<V, VO, VR> = Arc<dyn Fn(Option<&V>, Option<&VO>) -> Option<VR> + Send + Sync>;

/// Stores the records of one side.
#[derive(Clone)]
pub(super) struct Remember<K, V>(pub(super) TypedStore<K, V>);

impl<K: Data, V: Data> Operator for Remember<K, V> {
    type Key = K;
    type Value = V;

    fn init(&mut self, cx: &mut Context<'_>) -> Result<()> {
        if cx.has_flaw(OperatorFlaw::DuplicateSequenceReset) {
            self.0.windows(cx).reset_sequence();
        }
        Ok(())
    }

    fn process(&mut self, cx: &mut Context<'_>, record: Record<K, V>) -> Result<()> {
        if let Some(key) = &record.key {
            let key = self.0.write_key(cx, key)?;
            let value = record.value.as_ref().map(|value| self.0.write_value(cx, value)).transpose()?;
            let window = Window::of_size(record.timestamp, 0);
            self.0.windows(cx).put(&key, window, value.as_ref().map(|value| &value[..]), record.timestamp)?;
        }
        cx.forward(record)
    }
}

/// Joins the records of one side.
#[derive(Clone)]
pub(super) struct JoinSide<K, V, VO, VR> {
    pub(super) side: Side,
    pub(super) keeps_unmatched: bool,
    pub(super) windows: JoinWindows,
    /// Only for its serdes.
    pub(super) own: TypedStore<K, V>,
    pub(super) other: TypedStore<K, VO>,
    /// Unless unmatched records are emitted at once, or never.
    pub(super) unmatched: Option<Unmatched<K>>,
    pub(super) joiner: Joiner<V, VO, VR>,
    pub(super) idleness: Idleness,
    /// The stream time at which this side has last emitted unmatched records.
    pub(super) searched: i64,
}

impl<K: Data, V: Data, VO: Data, VR: Data> Operator for JoinSide<K, V, VO, VR> {
    type Key = K;
    type Value = V;

    fn init(&mut self, cx: &mut Context<'_>) -> Result<()> {
        if self.unmatched.is_some() {
            self.idleness.init(cx);
        }
        Ok(())
    }

    fn process(&mut self, cx: &mut Context<'_>, record: Record<K, V>) -> Result<()> {
        let time = record.timestamp;
        let stream_time = self.unmatched.as_ref().map_or(time, |unmatched| unmatched.advance(cx, time));
        let Some(value) = record.value.as_ref().filter(|_| record.key.is_some() || self.keeps_unmatched)
        else {
            cx.drop_record();
            return Ok(());
        };
        let Some(key) = &record.key else { return self.forward(cx, &record, None, time) };
        if let Some(unmatched) = &self.unmatched
            && time == stream_time
            && unmatched.may_have_closed(cx, self.side)
        {
            self.emit_closed(cx, time, &record.headers)?;
        }
        if self.join_matches(cx, key, &record)? || !self.keeps_unmatched {
            return Ok(());
        }
        match &self.unmatched {
            Some(unmatched) if time.saturating_add(self.side.reach(&self.windows)) >= stream_time => {
                let value = self.own.write_value(cx, value)?;
                unmatched.insert(cx, self.side, time, key, &value)
            }
            _ => self.forward(cx, &record, None, time),
        }
    }

    fn punctuate(&mut self, cx: &mut Context<'_>, _: Schedule, _: i64) -> Result<()> {
        let Some(unmatched) = &self.unmatched else { return Ok(()) };
        let Some(time) = self.idleness.stream_time(cx, unmatched.stream_time(cx)) else { return Ok(()) };
        let time = unmatched.advance(cx, time);
        self.emit_closed(cx, time, &[])
    }
}

impl<K: Data, V: Data, VO: Data, VR: Data> JoinSide<K, V, VO, VR> {
    /// Returns whether there is a match.
    fn join_matches(&self, cx: &mut Context<'_>, key: &K, record: &Record<K, V>) -> Result<bool> {
        let (time, bytes) = (record.timestamp, self.other.write_key(cx, key)?);
        let (from, to) = (
            time - self.side.other().reach(&self.windows),
            time.saturating_add(self.side.reach(&self.windows)),
        );
        let query = WindowQuery { limit: PAGE, ..WindowQuery::new(Keys::One(&bytes), from, to) };
        let mut page = self.other.windows(cx).fetch(&query)?;
        let has_match = !page.is_empty();
        loop {
            for entry in &page {
                if let Some(unmatched) = &self.unmatched {
                    unmatched.remove(cx, self.side.other(), entry.window.start, key, time)?;
                }
                let other = self.other.read_value(cx, &entry.value)?;
                self.forward(cx, record, Some(&other), time.max(entry.window.start))?;
            }
            let Some(last) = page.get(PAGE - 1) else { return Ok(has_match) };
            page = self.other.windows(cx).fetch(&WindowQuery { after: Some(last), ..query })?;
        }
    }

    fn forward(
        &self,
        cx: &mut Context<'_>,
        record: &Record<K, V>,
        other: Option<&VO>,
        timestamp: i64,
    ) -> Result<()> {
        let value = (self.joiner)(record.value.as_ref(), other);
        cx.forward(Record { key: record.key.clone(), value, timestamp, headers: record.headers.clone() })
    }

    /// Emits the unmatched records of both sides whose windows have closed.
    fn emit_closed(&mut self, cx: &mut Context<'_>, now: i64, headers: &[Header]) -> Result<()> {
        let Some(unmatched) = &self.unmatched else { return Ok(()) };
        unmatched.take_closed(cx, (self.searched, now), |cx, side, record| {
            let Record { key, value, timestamp, .. } = record;
            let value = value.unwrap_or_default();
            let value = if side == self.side {
                (self.joiner)(Some(&self.own.read_value(cx, value)?), None)
            } else {
                (self.joiner)(None, Some(&self.other.read_value(cx, value)?))
            };
            cx.forward(Record { key, value, timestamp, headers: headers.to_vec() })
        })?;
        self.searched = now;
        Ok(())
    }
}
