//! The interface of the nodes of a topology.

use std::any::Any;
use std::marker::PhantomData;
use std::sync::Arc;

use dyn_clone::DynClone;

use super::{Context, Schedule};
use crate::error::{Error, Result};
use crate::record::{Data, Record};

/// A node of a topology. Each task has its own clone, so its fields are per-task state that a restart loses.
///
/// The engine catches panics, and adds the node's name and the input record to errors.
pub(crate) trait Operator: Clone + Send + 'static {
    /// The key of its input.
    type Key: Data;
    /// The value of its input: `Change<V>` if its parent is a table.
    type Value: Data;

    /// Called once, after the stores have been restored.
    fn init(&mut self, _cx: &mut Context<'_>) -> Result<()> {
        Ok(())
    }

    /// Called after [`Context::watch_stream_time`], before each input record that advances the stream time.
    fn advance(&mut self, _cx: &mut Context<'_>) -> Result<()> {
        Ok(())
    }

    /// Processes one record, and passes the results to [`Context::forward`].
    fn process(&mut self, cx: &mut Context<'_>, record: Record<Self::Key, Self::Value>) -> Result<()>;

    /// Called when something from [`Context::schedule`] is due.
    fn punctuate(&mut self, _cx: &mut Context<'_>, _schedule: Schedule, _timestamp: i64) -> Result<()> {
        Ok(())
    }

    /// Flushes the cache of the node's own store, and forwards the changes. Called between records, parents first.
    fn flush(&mut self, _cx: &mut Context<'_>) -> Result<()> {
        Ok(())
    }
}

/// An [`Operator`] without its types.
pub(crate) trait AnyOperator: DynClone + Send {
    fn init(&mut self, cx: &mut Context<'_>) -> Result<()>;
    fn advance(&mut self, cx: &mut Context<'_>) -> Result<()>;
    /// `record` is an `Option<Record<K, V>>` on the caller's stack, from which the record is taken.
    fn process(&mut self, cx: &mut Context<'_>, record: &mut dyn Any) -> Result<()>;
    fn punctuate(&mut self, cx: &mut Context<'_>, schedule: Schedule, timestamp: i64) -> Result<()>;
    fn flush(&mut self, cx: &mut Context<'_>) -> Result<()>;
}

dyn_clone::clone_trait_object!(AnyOperator);

impl<O: Operator> AnyOperator for O {
    fn init(&mut self, cx: &mut Context<'_>) -> Result<()> {
        Operator::init(self, cx)
    }

    fn advance(&mut self, cx: &mut Context<'_>) -> Result<()> {
        Operator::advance(self, cx)
    }

    fn process(&mut self, cx: &mut Context<'_>, record: &mut dyn Any) -> Result<()> {
        match record.downcast_mut().and_then(Option::take) {
            Some(record) => Operator::process(self, cx, record),
            None => Err(wrong_type(std::any::type_name::<Record<O::Key, O::Value>>())),
        }
    }

    fn punctuate(&mut self, cx: &mut Context<'_>, schedule: Schedule, timestamp: i64) -> Result<()> {
        Operator::punctuate(self, cx, schedule, timestamp)
    }

    fn flush(&mut self, cx: &mut Context<'_>) -> Result<()> {
        Operator::flush(self, cx)
    }
}

#[cold]
fn wrong_type(expected: &str) -> Error {
    Error::new(format_args!("its parent has not forwarded a {expected}"))
}

/// An operator that only processes records.
pub(crate) fn from_fn<K: Data, V: Data>(
    process: impl Fn(&mut Context<'_>, Record<K, V>) -> Result<()> + Send + Sync + 'static,
) -> impl Operator<Key = K, Value = V> + Sync {
    FromFn(Arc::new(process), PhantomData)
}

struct FromFn<F, K, V>(Arc<F>, PhantomData<fn(K, V)>);

impl<F, K, V> Clone for FromFn<F, K, V> {
    fn clone(&self) -> Self {
        Self(self.0.clone(), PhantomData)
    }
}

impl<F, K: Data, V: Data> Operator for FromFn<F, K, V>
where
    F: Fn(&mut Context<'_>, Record<K, V>) -> Result<()> + Send + Sync + 'static,
{
    type Key = K;
    type Value = V;

    fn process(&mut self, cx: &mut Context<'_>, record: Record<K, V>) -> Result<()> {
        self.0(cx, record)
    }
}
