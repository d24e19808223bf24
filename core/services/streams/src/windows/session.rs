//! Aggregation in session windows.

use super::aggregation::{Input, WindowAggregation};
use super::{Window, Windowed};
use crate::engine::Context;
use crate::error::Result;
use crate::flaw::OperatorFlaw;
use crate::record::{Change, Data, Record};
use crate::state::{Keys, WindowQuery};

impl<K: Data, VA: Data> WindowAggregation<K, VA> {
    /// Replaces the sessions within the gap of the input by one that includes it.
    pub(super) fn add_to_session(
        &self,
        cx: &mut Context<'_>,
        input: &Input<'_, K, VA>,
        gap: i64,
    ) -> Result<()> {
        let alone = Window { start: input.timestamp, end: input.timestamp };
        let query = WindowQuery::new(Keys::One(&input.key_bytes), input.timestamp - gap, i64::MAX);
        let mut neighbours = self.store.windows(cx).fetch(&query)?;
        neighbours.retain(|session| session.window.start <= input.timestamp.saturating_add(gap));
        let merged = neighbours.iter().fold(alone, |merged, session| Window {
            start: merged.start.min(session.window.start),
            end: merged.end.max(session.window.end),
        });
        if merged.end < self.close_time() {
            cx.drop_record();
            return Ok(());
        }

        let merge = self.functions.merge.as_ref().expect("sessions are defined with a merger");
        let mut aggregate = None;
        for session in &neighbours {
            aggregate = merge(input.key, aggregate, self.store.read_value(cx, &session.value)?);
        }
        let aggregate = (input.add)(input.key, aggregate);
        for session in neighbours.iter().filter(|_| merged != alone) {
            let needs_old = self.forwards(cx) && cx.sends_old_values();
            let old = needs_old.then(|| self.store.read_value(cx, &session.value)).transpose()?;
            self.set_session(cx, input, session.window, Change::new(None, old))?;
        }

        // A session of one instant is updated without a tombstone, so a filter needs its old value to delete the row.
        let needs_old =
            merged == alone && cx.sends_old_values() && !cx.has_flaw(OperatorFlaw::InitialValueSentAsOld);
        let old = neighbours
            .first()
            .filter(|_| needs_old)
            .map(|session| self.store.read_value(cx, &session.value))
            .transpose()?;
        self.set_session(cx, input, merged, Change::new(aggregate, old))
    }

    fn set_session(
        &self,
        cx: &mut Context<'_>,
        input: &Input<'_, K, VA>,
        window: Window,
        change: Change<VA>,
    ) -> Result<()> {
        self.write(cx, input, window, change.new.as_ref(), input.timestamp)?;
        if !self.forwards(cx) {
            return Ok(());
        }
        cx.forward(Record::new(Some(Windowed { key: input.key.clone(), window }), Some(change), window.end))
    }
}
