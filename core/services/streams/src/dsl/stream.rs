//! Streams, and their stateless operators.

use std::cell::Cell;
use std::rc::Rc;

use super::{Base, Serdes};
use crate::engine::{Context, Operator, from_fn};
use crate::error::Result;
use crate::record::{Data, Record};
use crate::topology::NodeId;

/// A sequence of independent records. Several operators can read one stream; each gets every record.
///
/// Keys and values can be null, so closures that receive both get `Option`s.
#[derive(Clone, Debug)]
#[must_use]
pub struct KStream<K, V> {
    pub(crate) base: Base<K, V>,
    /// Whether an operator may have changed the key since the records were read from a topic.
    pub(crate) needs_repartition: bool,
    /// The source of the last repartition topic that was added for this stream.
    pub(super) repartitioned: Rc<Cell<Option<NodeId>>>,
}

impl<K: Data, V: Data> KStream<K, V> {
    /// Names the next operator, like Java's `Named`: `stream.with_name("large").filter(..)`.
    pub fn with_name(&self, name: &str) -> Self {
        Self { base: self.base.with_name(name), ..self.clone() }
    }

    /// Keeps the records that satisfy the predicate.
    pub fn filter(&self, predicate: impl Fn(Option<&K>, Option<&V>) -> bool + Send + Sync + 'static) -> Self {
        self.then("KSTREAM-FILTER-", self.base.serdes.clone(), false, move |cx, record| {
            if predicate(record.key.as_ref(), record.value.as_ref()) { cx.forward(record) } else { Ok(()) }
        })
    }

    /// Drops the records that satisfy the predicate.
    pub fn filter_not(
        &self,
        predicate: impl Fn(Option<&K>, Option<&V>) -> bool + Send + Sync + 'static,
    ) -> Self {
        self.filter(move |key, value| !predicate(key, value))
    }

    /// Replaces each key.
    pub fn select_key<KR: Data>(
        &self,
        selector: impl Fn(Option<&K>, Option<&V>) -> Option<KR> + Send + Sync + 'static,
    ) -> KStream<KR, V> {
        self.then("KSTREAM-KEY-SELECT-", self.base.serdes.of_value(), true, move |cx, record| {
            let key = selector(record.key.as_ref(), record.value.as_ref());
            cx.forward(record.with_key(key))
        })
    }

    /// Replaces each key and value.
    pub fn map<KR: Data, VR: Data>(
        &self,
        mapper: impl Fn(Option<K>, Option<V>) -> (Option<KR>, Option<VR>) + Send + Sync + 'static,
    ) -> KStream<KR, VR> {
        self.then("KSTREAM-MAP-", Serdes::NONE, true, move |cx, Record { key, value, timestamp, headers }| {
            let (key, value) = mapper(key, value);
            cx.forward(Record { key, value, timestamp, headers })
        })
    }

    /// Replaces each value; a null value stays null. Unlike [`Self::map`], it causes no repartitioning.
    pub fn map_values<VR: Data>(&self, mapper: impl Fn(V) -> VR + Send + Sync + 'static) -> KStream<K, VR> {
        self.map_values_with_key(move |_, value| value.map(&mapper))
    }

    /// [`Self::map_values`] with the key, and with null values.
    pub fn map_values_with_key<VR: Data>(
        &self,
        mapper: impl Fn(Option<&K>, Option<V>) -> Option<VR> + Send + Sync + 'static,
    ) -> KStream<K, VR> {
        self.then("KSTREAM-MAPVALUES-", self.base.serdes.of_key(), false, move |cx, mut record| {
            let value = mapper(record.key.as_ref(), record.value.take());
            cx.forward(record.with_value(value))
        })
    }

    /// Replaces each record by any number of records.
    pub fn flat_map<KR: Data, VR: Data, I: IntoIterator<Item = (Option<KR>, Option<VR>)>>(
        &self,
        mapper: impl Fn(Option<K>, Option<V>) -> I + Send + Sync + 'static,
    ) -> KStream<KR, VR> {
        self.then(
            "KSTREAM-FLATMAP-",
            Serdes::NONE,
            true,
            move |cx, Record { key, value, timestamp, headers }| {
                let mut pairs = mapper(key, value).into_iter();
                pairs.try_for_each(|(key, value)| {
                    cx.forward(Record { key, value, timestamp, headers: headers.clone() })
                })
            },
        )
    }

    /// Replaces each value by any number of values; a null value by none.
    pub fn flat_map_values<VR: Data, I: IntoIterator<Item = VR>>(
        &self,
        mapper: impl Fn(V) -> I + Send + Sync + 'static,
    ) -> KStream<K, VR> {
        self.flat_map_values_with_key(move |_, value| value.map(&mapper).into_iter().flatten().map(Some))
    }

    /// [`Self::flat_map_values`] with the key, and with null values.
    pub fn flat_map_values_with_key<VR: Data, I: IntoIterator<Item = Option<VR>>>(
        &self,
        mapper: impl Fn(Option<&K>, Option<V>) -> I + Send + Sync + 'static,
    ) -> KStream<K, VR> {
        self.then("KSTREAM-FLATMAPVALUES-", self.base.serdes.of_key(), false, move |cx, mut record| {
            let mut values = mapper(record.key.as_ref(), record.value.take()).into_iter();
            values.try_for_each(|value| cx.forward(record.clone().with_value(value)))
        })
    }

    /// Calls a function for each record, and passes the record on. After a failure it is called again, also with exactly-once.
    pub fn peek(&self, action: impl Fn(Option<&K>, Option<&V>) + Send + Sync + 'static) -> Self {
        self.then("KSTREAM-PEEK-", self.base.serdes.clone(), false, move |cx, record| {
            action(record.key.as_ref(), record.value.as_ref());
            cx.forward(record)
        })
    }

    /// Calls a function for each record. After a failure it is called again, also with exactly-once.
    pub fn foreach(&self, action: impl Fn(Option<K>, Option<V>) + Send + Sync + 'static) {
        let operator = from_fn(move |_, record| {
            action(record.key, record.value);
            Ok(())
        });
        self.base.add(&mut self.base.graph(), "KSTREAM-FOREACH-", operator);
    }

    /// The records of both streams. Each keeps its order.
    pub fn merge(&self, other: &Self) -> Self {
        self.base.assert_same_builder(&other.base);
        let graph = &mut *self.base.graph();
        let name = self.base.name(graph, "KSTREAM-MERGE-");
        let mut parents = vec![self.base.node, other.base.node];
        parents.dedup();
        let node = graph.add(name, &parents, pass_through::<K, V>());
        let serdes = self.base.serdes.clone().or(&other.base.serdes);
        Self::new(self.base.derive(node, serdes), self.needs_repartition || other.needs_repartition)
    }

    pub(crate) fn new(base: Base<K, V>, needs_repartition: bool) -> Self {
        Self { base, needs_repartition, repartitioned: Rc::default() }
    }

    /// Adds a stateless operator.
    pub(super) fn then<KR: Data, VR: Data>(
        &self,
        prefix: &str,
        serdes: Serdes<KR, VR>,
        changes_key: bool,
        process: impl Fn(&mut Context<'_>, Record<K, V>) -> Result<()> + Send + Sync + 'static,
    ) -> KStream<KR, VR> {
        let node = self.base.add(&mut self.base.graph(), prefix, from_fn(process));
        KStream::new(self.base.derive(node, serdes), self.needs_repartition || changes_key)
    }
}

/// An operator that forwards every record.
pub(crate) fn pass_through<K: Data, V: Data>() -> impl Operator + Sync {
    from_fn(|cx, record: Record<K, V>| cx.forward(record))
}
