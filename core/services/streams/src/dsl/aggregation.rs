//! Aggregations of streams, independent of the type of the input's values. A cogroup shares one between several inputs.

use std::sync::Arc;

use dyn_clone::DynClone;

use super::TypedStore;
use crate::engine::{Context, Operator, Schedule};
use crate::error::Result;
use crate::flaw::OperatorFlaw;
use crate::record::{Data, Record};
use crate::state::StoreKind;

/// Creates the first aggregate of a key.
pub(crate) type Initializer<VA> = Arc<dyn Fn() -> VA + Send + Sync>;

/// Adds a value to an aggregate, which is `None` if there is none yet. `None` as the result deletes the aggregate.
pub(crate) type Fold<K, V, VA> = Arc<dyn Fn(&K, Option<&V>, Option<VA>) -> Option<VA> + Send + Sync>;

/// A [`Fold`] that is bound to the value of the current record.
pub(crate) type Add<'a, K, VA> = &'a dyn Fn(&K, Option<VA>) -> Option<VA>;

/// An [`Operator`] that does not see the values of its input.
pub(crate) trait Aggregation<K, VA>: DynClone + Send + Sync + 'static {
    fn init(&mut self, _cx: &mut Context<'_>) -> Result<()> {
        Ok(())
    }

    fn advance(&mut self, _cx: &mut Context<'_>) -> Result<()> {
        Ok(())
    }

    /// The record's value is `None` if the input's was.
    fn process(&mut self, cx: &mut Context<'_>, record: Record<K, ()>, add: Add<'_, K, VA>) -> Result<()>;

    fn punctuate(&mut self, _cx: &mut Context<'_>, _schedule: Schedule, _timestamp: i64) -> Result<()> {
        Ok(())
    }

    fn flush(&mut self, cx: &mut Context<'_>) -> Result<()>;
}

dyn_clone::clone_trait_object!(<K, VA> Aggregation<K, VA>);

/// An aggregation with the fold of one input.
#[derive(Clone)]
pub(super) struct Aggregate<K, V, VA> {
    pub(super) aggregation: Box<dyn Aggregation<K, VA>>,
    pub(super) fold: Fold<K, V, VA>,
}

impl<K: Data, V: Data, VA: Data> Operator for Aggregate<K, V, VA> {
    type Key = K;
    type Value = V;

    fn init(&mut self, cx: &mut Context<'_>) -> Result<()> {
        self.aggregation.init(cx)
    }

    fn advance(&mut self, cx: &mut Context<'_>) -> Result<()> {
        self.aggregation.advance(cx)
    }

    fn process(&mut self, cx: &mut Context<'_>, mut record: Record<K, V>) -> Result<()> {
        let value = record.value.take();
        let record = record.with_value(value.as_ref().map(|_| ()));
        self.aggregation.process(cx, record, &|key, aggregate| (self.fold)(key, value.as_ref(), aggregate))
    }

    fn punctuate(&mut self, cx: &mut Context<'_>, schedule: Schedule, timestamp: i64) -> Result<()> {
        self.aggregation.punctuate(cx, schedule, timestamp)
    }

    fn flush(&mut self, cx: &mut Context<'_>) -> Result<()> {
        self.aggregation.flush(cx)
    }
}

/// The aggregation without windows.
#[derive(Clone)]
pub(super) struct Unwindowed<K, VA> {
    pub(super) store: TypedStore<K, VA>,
    /// Only an injected bug uses it; the fold has its own.
    pub(super) initializer: Option<Initializer<VA>>,
}

impl<K: Data, VA: Data> Aggregation<K, VA> for Unwindowed<K, VA> {
    fn init(&mut self, cx: &mut Context<'_>) -> Result<()> {
        self.store.init(cx);
        Ok(())
    }

    fn advance(&mut self, cx: &mut Context<'_>) -> Result<()> {
        self.store.expire(cx)
    }

    fn process(&mut self, cx: &mut Context<'_>, record: Record<K, ()>, add: Add<'_, K, VA>) -> Result<()> {
        if record.key.is_none() || record.value.is_none() {
            cx.drop_record();
            return Ok(());
        }
        let initializer =
            self.initializer.as_ref().filter(|_| cx.has_flaw(OperatorFlaw::InitialValueSentAsOld));
        self.store.fold(cx, record, add, initializer.map(|initializer| initializer()))
    }

    fn flush(&mut self, cx: &mut Context<'_>) -> Result<()> {
        self.store.flush(cx)
    }
}

impl<K: Data, VA: Data> TypedStore<K, VA> {
    /// Updates the aggregate of the record's key, whose timestamp never decreases. `absent` is the old value of a new key.
    pub(super) fn fold(
        &self,
        cx: &mut Context<'_>,
        record: Record<K, ()>,
        add: Add<'_, K, VA>,
        absent: Option<VA>,
    ) -> Result<()> {
        let Some(key) = &record.key else { return Ok(()) };
        let bytes = self.write_key(cx, key)?;
        let (aggregate, timestamp) = match self.get(cx, &bytes)? {
            Some(old) => (Some(old.value), old.timestamp.max(record.timestamp)),
            None => (None, record.timestamp),
        };
        let old = if self.needs_old_value(cx) { aggregate.clone().or(absent) } else { None };
        let new = add(key, aggregate);
        // As in Java, a tombstone has no timestamp of its own, unless it is a version.
        let (state, id, _) = cx.state(self.store);
        let is_plain_tombstone = new.is_none() && state.spec(id).kind == StoreKind::KeyValue;
        let stored_at = if is_plain_tombstone { record.timestamp } else { timestamp };
        self.update_at(cx, &bytes, stored_at, record.with_value(new).with_timestamp(timestamp), old)
    }
}

/// Counts records, also those without a value.
pub(crate) fn counting<K, V>() -> Fold<K, V, i64> {
    Arc::new(|_, _, count| Some(count.unwrap_or(0) + 1))
}

/// The fold of `reduce`. A record without a value changes nothing.
pub(crate) fn reducing<K, V: Data, R: Into<Option<V>>>(
    reducer: impl Fn(V, &V) -> R + Send + Sync + 'static,
) -> Fold<K, V, V> {
    Arc::new(move |_, value, aggregate| match (aggregate, value) {
        (Some(aggregate), Some(value)) => reducer(aggregate, value).into(),
        (aggregate, value) => aggregate.or_else(|| value.cloned()),
    })
}

/// The fold of `aggregate`. A record without a value only initializes the aggregate.
pub(crate) fn aggregating<K, V, VA, R: Into<Option<VA>>>(
    initializer: impl Fn() -> VA + Send + Sync + 'static,
    aggregator: impl Fn(&K, &V, VA) -> R + Send + Sync + 'static,
) -> Fold<K, V, VA> {
    Arc::new(move |key, value, aggregate| {
        let aggregate = aggregate.unwrap_or_else(&initializer);
        match value {
            Some(value) => aggregator(key, value, aggregate).into(),
            None => Some(aggregate),
        }
    })
}
