//! What all windowed aggregations share, and tumbling and hopping windows.

use std::sync::Arc;

use klamm_client::producer::Header;
use klamm_wire::Str;

use super::clock::{Clock, Idleness};
use super::definitions::{Shape, hopping_windows};
use super::{EmitStrategy, PAGE, Window, Windowed, Windows};
use crate::dsl::{Add, Aggregation, Getter, TypedStore};
use crate::engine::{Context, Schedule, Scratch};
use crate::error::Result;
use crate::flaw::OperatorFlaw;
use crate::record::{Change, Data, Record, ValueAndTimestamp};
use crate::state::{Stamped, WindowEntry};

/// Adds a session's aggregate to that of the earlier sessions that it is merged with.
pub(super) type Merge<K, VA> = Arc<dyn Fn(&K, Option<VA>, VA) -> Option<VA> + Send + Sync>;

/// The functions of an aggregation besides its fold.
#[derive(Clone)]
pub(super) struct Functions<K, VA> {
    /// `None` for `reduce`.
    pub(super) initializer: Option<Arc<dyn Fn() -> VA + Send + Sync>>,
    /// Sessions need it.
    pub(super) merge: Option<Merge<K, VA>>,
}

#[derive(Clone)]
pub(super) struct WindowAggregation<K, VA> {
    pub(super) store: TypedStore<K, VA>,
    pub(super) functions: Functions<K, VA>,
    windows: Windows,
    emit: EmitStrategy,
    clock: Clock,
    idleness: Idleness,
    /// Also the name of the mark with the close time of the last final results, as in Kafka Streams.
    store_name: Str,
    idle_mark: Str,
}

/// The record that is being aggregated.
pub(super) struct Input<'a, K, VA> {
    pub(super) key: &'a K,
    pub(super) key_bytes: Scratch,
    pub(super) timestamp: i64,
    pub(super) headers: &'a [Header],
    pub(super) add: Add<'a, K, VA>,
}

impl<K: Data, VA: Data> Aggregation<K, VA> for WindowAggregation<K, VA> {
    fn init(&mut self, cx: &mut Context<'_>) -> Result<()> {
        self.clock = Clock::restore(cx);
        self.idleness.init(cx);
        Ok(())
    }

    fn process(&mut self, cx: &mut Context<'_>, record: Record<K, ()>, add: Add<'_, K, VA>) -> Result<()> {
        let needs_value = matches!(self.windows.shape, Shape::Sliding { .. });
        let Some(key) = record.key.as_ref().filter(|_| record.value.is_some() || !needs_value) else {
            cx.drop_record();
            return Ok(());
        };
        // Final results come first, because this record's write can expire the windows that it closes.
        self.advance(cx, record.timestamp, &record.headers)?;
        let key_bytes = self.store.write_key(cx, key)?;
        let input = Input { key, key_bytes, timestamp: record.timestamp, headers: &record.headers, add };
        match self.windows.shape {
            Shape::Hopping { size, advance } => self.add_to_hopping_windows(cx, &input, size, advance),
            Shape::Sliding { difference } => self.add_to_sliding_windows(cx, &input, difference),
            Shape::Session { gap } => self.add_to_session(cx, &input, gap),
        }
    }

    /// The windows close in the following flush, when no update waits in a cache before a downstream `suppress`.
    fn punctuate(&mut self, cx: &mut Context<'_>, _: Schedule, _: i64) -> Result<()> {
        let time = self.idleness.stream_time(cx, self.clock.time());
        if let Some(time) = time.filter(|time| Some(*time) > cx.mark(&self.idle_mark)) {
            cx.set_mark(&self.idle_mark, time);
            cx.request_flush();
        }
        Ok(())
    }

    fn flush(&mut self, cx: &mut Context<'_>) -> Result<()> {
        let (state, id, _) = cx.state(self.store.store);
        for update in state.flush(id) {
            let read = |bytes: Option<&[u8]>| bytes.map(|bytes| self.store.read_value(cx, bytes)).transpose();
            let old = update.old.as_deref().filter(|_| cx.sends_old_values());
            let value = Some(Change::new(read(update.new.as_deref())?, read(old)?));
            let key = Some(Windowed { key: self.store.read_key(cx, &update.key)?, window: update.window });
            let timestamp = self.timestamp(update.window, update.timestamp);
            cx.forward(Record { key, value, timestamp, headers: update.headers })?;
        }
        cx.mark(&self.idle_mark).map_or(Ok(()), |time| self.advance(cx, time, &[]))
    }
}

impl<K: Data, VA: Data> WindowAggregation<K, VA> {
    pub(super) fn new(
        store: TypedStore<K, VA>,
        store_name: Str,
        windows: Windows,
        emit: EmitStrategy,
        functions: Functions<K, VA>,
    ) -> Self {
        let (idleness, idle_mark) =
            (Idleness::new(windows.idle_timeout), super::clock::idle_mark(&store_name));
        Self { store, functions, windows, emit, clock: Clock::START, idleness, store_name, idle_mark }
    }

    pub(super) fn idle_mark(&self) -> Str {
        self.idle_mark.clone()
    }

    pub(super) fn getter(&self) -> Getter<Windowed<K>, VA> {
        let this = self.clone();
        Getter::new(vec![self.store.store], false, move |cx, key: &Windowed<K>, _| {
            let bytes = this.store.write_key(cx, &key.key)?;
            let Some(row) = this.store.windows(cx).get(&bytes, key.window)? else { return Ok(None) };
            let timestamp = this.timestamp(key.window, row.timestamp);
            Ok(Some(ValueAndTimestamp { value: this.store.read_value(cx, &row.value)?, timestamp }))
        })
    }

    /// Stream time less the time that windows stay open after their end.
    pub(super) fn close_time(&self) -> i64 {
        self.clock.time().saturating_sub(self.windows.delay())
    }

    /// Whether each update is forwarded at once.
    pub(super) fn forwards(&self, cx: &mut Context<'_>) -> bool {
        let (state, id, _) = cx.state(self.store.store);
        self.emit == EmitStrategy::OnWindowUpdate && !state.is_cached(id)
    }

    /// Stores the result of adding the input to `base` in a window of fixed size. If the window `is_new`, a `base` is the
    /// aggregate of another one.
    pub(super) fn update(
        &self,
        cx: &mut Context<'_>,
        input: &Input<'_, K, VA>,
        window: Window,
        base: Option<Stamped>,
        is_new: bool,
    ) -> Result<()> {
        let timestamp = base.as_ref().map_or(input.timestamp, |base| base.timestamp.max(input.timestamp));
        let base = base.map(|base| self.store.read_value(cx, &base.value)).transpose()?;
        let forwards = self.forwards(cx);
        let has_old = !is_new || cx.has_flaw(OperatorFlaw::InitialValueSentAsOld);
        let initial = || self.functions.initializer.as_ref().map(|initializer| initializer());
        let old =
            if has_old && forwards && cx.sends_old_values() { base.clone().or_else(initial) } else { None };
        let new = (input.add)(input.key, base);
        self.write(cx, input, window, new.as_ref(), if new.is_some() { timestamp } else { input.timestamp })?;
        if forwards { input.forward(cx, window, Change::new(new, old), timestamp) } else { Ok(()) }
    }

    pub(super) fn write(
        &self,
        cx: &mut Context<'_>,
        input: &Input<'_, K, VA>,
        window: Window,
        value: Option<&VA>,
        timestamp: i64,
    ) -> Result<()> {
        let value = value.map(|value| self.store.write_value(cx, value)).transpose()?;
        cx.on_window_written(input.key_bytes.len() + value.as_ref().map_or(0, |value| value.len()))?;
        let mut store = self.store.windows(cx).with_headers(input.headers);
        Ok(store.put(&input.key_bytes, window, value.as_ref().map(|value| &value[..]), timestamp)?)
    }

    fn add_to_hopping_windows(
        &self,
        cx: &mut Context<'_>,
        input: &Input<'_, K, VA>,
        size: i64,
        advance: i64,
    ) -> Result<()> {
        for window in hopping_windows(size, advance, input.timestamp) {
            if window.end > self.close_time() {
                let base = self.store.windows(cx).get(&input.key_bytes, window)?;
                let is_new = base.is_none();
                self.update(cx, input, window, base, is_new)?;
            } else {
                cx.drop_record();
            }
        }
        Ok(())
    }

    /// The timestamp of a result. That of a session is its end.
    fn timestamp(&self, window: Window, stored: i64) -> i64 {
        if self.windows.size().is_some() { stored } else { window.end }
    }

    /// Advances stream time, and emits the final results of the windows that this closes.
    fn advance(&mut self, cx: &mut Context<'_>, time: i64, headers: &[Header]) -> Result<()> {
        if !self.clock.advance(cx, time) || self.emit == EmitStrategy::OnWindowUpdate {
            return Ok(());
        }
        let emitted = cx.mark(&self.store_name);
        if emitted >= Some(self.close_time()) {
            return Ok(());
        }
        cx.set_mark(&self.store_name, self.close_time());
        let from = emitted.map_or(0, |emitted| self.windows.last_closed(emitted) + 1);
        let to = self.windows.last_closed(self.close_time());
        let mut last: Option<WindowEntry> = None;
        loop {
            let mut page = self.store.windows(cx).by_time(from, to, last.as_ref(), PAGE)?;
            for entry in &page {
                let key = Some(Windowed { key: self.store.read_key(cx, &entry.key)?, window: entry.window });
                let value = Some(Change::new(Some(self.store.read_value(cx, &entry.value)?), None));
                let timestamp = self.timestamp(entry.window, entry.timestamp);
                cx.forward(Record { key, value, timestamp, headers: headers.to_vec() })?;
            }
            if page.len() < PAGE {
                return Ok(());
            }
            last = page.pop();
        }
    }
}

impl<K: Data, VA: Data> Input<'_, K, VA> {
    /// Forwards an update with the headers of the input.
    pub(super) fn forward(
        &self,
        cx: &mut Context<'_>,
        window: Window,
        change: Change<VA>,
        timestamp: i64,
    ) -> Result<()> {
        let key = Some(Windowed { key: self.key.clone(), window });
        cx.forward(Record { key, value: Some(change), timestamp, headers: self.headers.to_vec() })
    }
}
