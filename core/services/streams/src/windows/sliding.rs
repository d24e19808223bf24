//! Aggregation in sliding windows (KIP-450).
//!
//! A record defines two windows: its *left* one ends at its timestamp, and its *right* one starts one millisecond after it.
//! A right window exists only once it has a record. The timestamp of an aggregate is that of its latest record, which tells
//! where the neighbours of a new record are. Windows are updated in the order of Kafka Streams.

use klamm_service::Direction;

use super::Window;
use super::aggregation::{Input, WindowAggregation};
use crate::engine::Context;
use crate::error::Result;
use crate::record::{Change, Data};
use crate::state::{Keys, Stamped, WindowEntry, WindowQuery};

impl<K: Data, VA: Data> WindowAggregation<K, VA> {
    pub(super) fn add_to_sliding_windows(
        &self,
        cx: &mut Context<'_>,
        input: &Input<'_, K, VA>,
        difference: i64,
    ) -> Result<()> {
        let (time, keys) = (input.timestamp, Keys::One(&input.key_bytes));
        if time.saturating_add(difference) < self.close_time() {
            cx.drop_record();
            return Ok(());
        }
        let left_start = time - difference;
        let mut containing =
            self.store.windows(cx).fetch(&WindowQuery::new(keys, left_start, time.saturating_add(1)))?;
        let has_right = containing.pop_if(|entry| entry.window.start > time).is_some();
        let slide = Slide { aggregation: self, input, difference, containing, has_right };
        if left_start < 0 {
            return slide.add_early(cx);
        }
        let earlier = WindowQuery::new(keys, left_start.saturating_sub(difference), left_start - 1);
        let earlier = WindowQuery { direction: Direction::Backward, limit: 1, ..earlier };
        let preceding = self.store.windows(cx).fetch(&earlier)?.pop();
        slide.add(cx, preceding.as_ref())
    }
}

/// One record, and the windows around it as they were before it.
struct Slide<'a, K, VA> {
    aggregation: &'a WindowAggregation<K, VA>,
    input: &'a Input<'a, K, VA>,
    difference: i64,
    /// The windows that contain its timestamp, earliest first.
    containing: Vec<WindowEntry>,
    has_right: bool,
}

impl<K: Data, VA: Data> Slide<'_, K, VA> {
    /// `preceding` is the last window that ends before the record.
    fn add(&self, cx: &mut Context<'_>, preceding: Option<&WindowEntry>) -> Result<()> {
        let (time, left_start) = (self.input.timestamp, self.input.timestamp - self.difference);
        for entry in self.containing.iter().rev() {
            self.update(cx, entry.window.start, Some(entry))?;
        }
        let left = self.containing.first().filter(|entry| entry.window.start == left_start);
        if left.is_some_and(|left| left.timestamp >= time) {
            // A record with the same timestamp has created all windows.
            return Ok(());
        }
        if let Some(previous) = preceding.or(left).map(|entry| entry.timestamp) {
            let is_preceding = preceding.is_some_and(|entry| entry.window.start == previous + 1);
            if previous + 1 >= left_start && !is_preceding {
                self.create_previous_right(cx, previous)?;
            }
        }
        if left.is_none() {
            // The preceding window has the records of the new one, unless they all have slid out.
            self.update(cx, left_start, preceding.filter(|entry| entry.timestamp >= left_start))?;
        }
        self.create_right(cx, self.containing.last().filter(|entry| entry.window.start > left_start))
    }

    /// Left windows that would start before the epoch are combined into one that starts at 0.
    fn add_early(&self, cx: &mut Context<'_>) -> Result<()> {
        let combined = self.containing.first().filter(|entry| entry.window.start == 0);
        for entry in self.containing.iter().filter(|entry| entry.window.start > 0) {
            self.update(cx, entry.window.start, Some(entry))?;
        }
        self.create_right(cx, self.containing.last())?;
        if let Some(combined) = combined.filter(|combined| combined.timestamp < self.input.timestamp) {
            self.create_previous_right(cx, combined.timestamp)?;
        }
        self.update(cx, 0, combined)
    }

    /// Creates the right window of the previous record, which has only this record, unless it exists.
    fn create_previous_right(&self, cx: &mut Context<'_>, previous: i64) -> Result<()> {
        let exists = self.containing.iter().any(|entry| entry.window.start == previous + 1);
        if exists { Ok(()) } else { self.update(cx, previous + 1, None) }
    }

    /// Creates this record's right window as a copy of `latest`, if that has a later record.
    fn create_right(&self, cx: &mut Context<'_>, latest: Option<&WindowEntry>) -> Result<()> {
        let Self { aggregation, input, .. } = self;
        let Some(latest) = latest.filter(|entry| entry.timestamp > input.timestamp && !self.has_right) else {
            return Ok(());
        };
        let window = Window::of_size(input.timestamp + 1, self.difference);
        let value = aggregation.store.read_value(cx, &latest.value)?;
        aggregation.write(cx, input, window, Some(&value), latest.timestamp)?;
        if !aggregation.forwards(cx) {
            return Ok(());
        }
        input.forward(cx, window, Change::new(Some(value), None), latest.timestamp)
    }

    /// Stores `base` with this record in the window from `start`, unless that is closed.
    fn update(&self, cx: &mut Context<'_>, start: i64, base: Option<&WindowEntry>) -> Result<()> {
        let window = Window::of_size(start, self.difference);
        if window.end < self.aggregation.close_time() {
            cx.drop_record();
            return Ok(());
        }
        let is_new = base.is_none_or(|entry| entry.window != window);
        let base = base.map(|entry| Stamped { value: entry.value.clone(), timestamp: entry.timestamp });
        self.aggregation.update(cx, self.input, window, base, is_new)
    }
}
