//! How other operators read a table.

use std::fmt;
use std::rc::Rc;
use std::sync::Arc;

use crate::engine::Context;
use crate::error::Result;
use crate::record::{Data, ValueAndTimestamp};
use crate::topology::{Graph, StoreRef};

type Get<K, V> =
    dyn Fn(&mut Context<'_>, &K, Option<i64>) -> Result<Option<ValueAndTimestamp<V>>> + Send + Sync;

/// Looks up the rows of a table, in its own store or by computing them from other tables.
#[derive(Clone)]
pub(crate) struct Getter<K, V> {
    /// The stores that a node must be connected to in order to use it.
    pub(crate) stores: Vec<StoreRef>,
    /// Whether it can find the row that a key had at an earlier time.
    pub(crate) is_versioned: bool,
    get: Arc<Get<K, V>>,
}

impl<K: Data, V: Data> Getter<K, V> {
    /// The last argument of `get` is a time only if `is_versioned` is set.
    pub(crate) fn new(
        stores: Vec<StoreRef>,
        is_versioned: bool,
        get: impl Fn(&mut Context<'_>, &K, Option<i64>) -> Result<Option<ValueAndTimestamp<V>>>
        + Send
        + Sync
        + 'static,
    ) -> Self {
        Self { stores, is_versioned, get: Arc::new(get) }
    }

    /// The latest row, or if the table is versioned, the row at the time `as_of`.
    pub(crate) fn get(
        &self,
        cx: &mut Context<'_>,
        key: &K,
        as_of: Option<i64>,
    ) -> Result<Option<ValueAndTimestamp<V>>> {
        (self.get)(cx, key, as_of.filter(|_| self.is_versioned))
    }
}

type EnableOldValues = dyn Fn(&mut Graph, bool) -> bool;
type CreateGetter<K, V> = dyn Fn(&mut Graph) -> Getter<K, V>;

/// What a table does when a later operator depends on it. Both functions may materialize upstream tables.
#[derive(Clone)]
pub(crate) struct View<K, V> {
    pub(super) enable_old_values: Rc<EnableOldValues>,
    pub(super) getter: Rc<CreateGetter<K, V>>,
}

impl<K: Data, V: Data> View<K, V> {
    /// `enable_old_values` prepares the upstream nodes, and returns whether the table can send old values. It must succeed if
    /// its argument allows adding a store. The table's own node then gets `sends_old_values`.
    pub(crate) fn new(
        enable_old_values: impl Fn(&mut Graph, bool) -> bool + 'static,
        getter: impl Fn(&mut Graph) -> Getter<K, V> + 'static,
    ) -> Self {
        Self { enable_old_values: Rc::new(enable_old_values), getter: Rc::new(getter) }
    }

    /// The view of a table that always has its own store.
    pub(crate) fn stored(getter: Getter<K, V>) -> Self {
        Self::new(|_, _| true, move |_| getter.clone())
    }
}

impl<K, V> fmt::Debug for View<K, V> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("View")
    }
}
