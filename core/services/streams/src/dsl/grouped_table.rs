//! Tables that are grouped by a new key, and their aggregations.

use std::cell::Cell;
use std::rc::Rc;
use std::sync::Arc;

use bytes::BytesMut;
use klamm_wire::{Str, varint};

use super::builder::SOURCE;
use super::repartition::through;
use super::sink::SINK;
use super::{
    Base, Fold, Grouped, KTable, Materialized, Produced, Serdes, TypedStore, aggregating, counting, reducing,
};
use crate::engine::{Context, Scratch, from_fn};
use crate::error::Result;
use crate::record::{Change, Data, Record};
use crate::serdes::{Codec, Serde, SerdeContext, SerdeError};
use crate::topology::{Graph, NodeId, Purpose};

const AGGREGATE: &str = "KTABLE-AGGREGATE-";

/// Removes a value from an aggregate.
type Subtract<K, V, VA> = Arc<dyn Fn(&K, &V, VA) -> Option<VA> + Send + Sync>;

/// A table whose rows are grouped by a new key.
///
/// An update subtracts the old row from its group, then adds the new row to its group. A group without rows keeps its aggregate,
/// unless the subtractor returns `None`.
#[derive(Clone, Debug)]
#[must_use]
pub struct KGroupedTable<K, V> {
    base: Base<K, V>,
    /// The name of the repartition topic, which all aggregations then share.
    name: Option<Str>,
    repartitioned: Rc<Cell<Option<NodeId>>>,
}

impl<K: Data, V: Data> KTable<K, V> {
    /// Groups the rows by the new key that the selector gives with a new value. A row with `None` is in no group.
    pub fn group_by<KR: Data + PartialEq, VR: Data>(
        &self,
        selector: impl Fn(&K, V) -> Option<(KR, VR)> + Send + Sync + 'static,
    ) -> KGroupedTable<KR, VR> {
        self.group_by_with(selector, Grouped::new())
    }

    /// [`Self::group_by`] with options.
    pub fn group_by_with<KR: Data + PartialEq, VR: Data>(
        &self,
        selector: impl Fn(&K, V) -> Option<(KR, VR)> + Send + Sync + 'static,
        grouped: Grouped<KR, VR>,
    ) -> KGroupedTable<KR, VR> {
        let graph = &mut *self.base.graph();
        let is_versioned = graph.node(self.base.node).is_versioned;
        let operator = from_fn(move |cx, mut record: Record<K, Change<V>>| {
            let (Some(key), Some(change)) = (record.key.take(), record.value.take()) else { return Ok(()) };
            if is_versioned && !change.is_latest {
                return Ok(());
            }
            let select = |row: Option<V>| selector(&key, row?);
            regroup(cx, record.with_key(None).with_value(None), select(change.new), select(change.old))
        });
        let name =
            graph.name_or(grouped.name.as_ref().or(self.base.next_name.as_ref()), "", "KTABLE-SELECT-");
        let node = graph.add(name, &[self.base.node], operator);
        self.enable_old_values(graph, true);
        KGroupedTable {
            base: self.base.derive(node, grouped.serdes),
            name: grouped.name,
            repartitioned: Rc::default(),
        }
    }
}

/// Forwards one change if the row stays in its group, and otherwise one for each group. Source: KIP-904.
fn regroup<K: Data + PartialEq, V: Data>(
    cx: &mut Context<'_>,
    template: Record<K, Change<V>>,
    new: Option<(K, V)>,
    old: Option<(K, V)>,
) -> Result<()> {
    let mut forward = |key, new, old| {
        cx.forward(Record { key: Some(key), value: Some(Change::new(new, old)), ..template.clone() })
    };
    match (new, old) {
        (Some((key, new)), Some((old_key, old))) if key == old_key => forward(key, Some(new), Some(old)),
        (new, old) => {
            old.map_or(Ok(()), |(key, old)| forward(key, None, Some(old)))?;
            new.map_or(Ok(()), |(key, new)| forward(key, Some(new), None))
        }
    }
}

impl<K: Data, V: Data> KGroupedTable<K, V> {
    /// Names the next operator.
    pub fn with_name(&self, name: &str) -> Self {
        Self { base: self.base.with_name(name), ..self.clone() }
    }

    /// Counts the rows of each group.
    pub fn count(&self) -> KTable<K, i64> {
        self.count_with(Materialized::new())
    }

    /// [`Self::count`] with options for its store.
    pub fn count_with(&self, materialized: Materialized<K, i64>) -> KTable<K, i64> {
        let inherited = Serdes { key: self.base.serdes.key.clone(), value: Some(Serde::i64()) };
        self.fold(
            AGGREGATE,
            counting(),
            Arc::new(|_, _, count| Some(count - 1)),
            materialized.or_serdes(&inherited),
        )
    }

    /// Combines the values of each group. Each function returns `V`, or an `Option<V>` whose `None` deletes the group.
    pub fn reduce<A: Into<Option<V>>, S: Into<Option<V>>>(
        &self,
        adder: impl Fn(V, &V) -> A + Send + Sync + 'static,
        subtractor: impl Fn(V, &V) -> S + Send + Sync + 'static,
    ) -> KTable<K, V> {
        self.reduce_with(adder, subtractor, Materialized::new())
    }

    /// [`Self::reduce`] with options for its store.
    pub fn reduce_with<A: Into<Option<V>>, S: Into<Option<V>>>(
        &self,
        adder: impl Fn(V, &V) -> A + Send + Sync + 'static,
        subtractor: impl Fn(V, &V) -> S + Send + Sync + 'static,
        materialized: Materialized<K, V>,
    ) -> KTable<K, V> {
        let subtract: Subtract<K, V, V> =
            Arc::new(move |_, value, aggregate| subtractor(aggregate, value).into());
        self.fold("KTABLE-REDUCE-", reducing(adder), subtract, materialized.or_serdes(&self.base.serdes))
    }

    /// Aggregates the values of each group. Each function returns `VA`, or an `Option<VA>` whose `None` deletes the group.
    pub fn aggregate<VA: Data, A: Into<Option<VA>>, S: Into<Option<VA>>>(
        &self,
        initializer: impl Fn() -> VA + Send + Sync + 'static,
        adder: impl Fn(&K, &V, VA) -> A + Send + Sync + 'static,
        subtractor: impl Fn(&K, &V, VA) -> S + Send + Sync + 'static,
    ) -> KTable<K, VA> {
        self.aggregate_with(initializer, adder, subtractor, Materialized::new())
    }

    /// [`Self::aggregate`] with options for its store.
    pub fn aggregate_with<VA: Data, A: Into<Option<VA>>, S: Into<Option<VA>>>(
        &self,
        initializer: impl Fn() -> VA + Send + Sync + 'static,
        adder: impl Fn(&K, &V, VA) -> A + Send + Sync + 'static,
        subtractor: impl Fn(&K, &V, VA) -> S + Send + Sync + 'static,
        materialized: Materialized<K, VA>,
    ) -> KTable<K, VA> {
        let subtract: Subtract<K, V, VA> =
            Arc::new(move |key, value, old| subtractor(key, value, old).into());
        self.fold(
            AGGREGATE,
            aggregating(initializer, adder),
            subtract,
            materialized.or_serdes(&self.base.serdes.of_key()),
        )
    }

    fn fold<VA: Data>(
        &self,
        prefix: &str,
        add: Fold<K, V, VA>,
        subtract: Subtract<K, V, VA>,
        materialized: Materialized<K, VA>,
    ) -> KTable<K, VA> {
        let graph = &mut *self.base.graph();
        let store = TypedStore::key_value(graph, &materialized, AGGREGATE);
        let store_name = graph.store(store.store).name.clone();
        let source = self.repartition(graph, &store_name);
        let operator = store.operator(move |store, cx, mut record: Record<K, Change<V>>| {
            let Some(Change { new, old, .. }) = record.value.take() else { return Ok(()) };
            let update = |key: &K, aggregate| {
                let rest = match (aggregate, &old) {
                    (Some(aggregate), Some(old)) => subtract(key, old, aggregate),
                    (aggregate, _) => aggregate,
                };
                if new.is_some() { add(key, new.as_ref(), rest) } else { rest }
            };
            store.fold(cx, record.with_value(None), &update, None)
        });
        let name = self.base.name(graph, prefix);
        let node = graph.add(name, &[source], operator);
        KTable::stored(graph, self.base.derive(node, materialized.serdes), &store)
    }

    fn repartition(&self, graph: &mut Graph, store_name: &Str) -> NodeId {
        let sink = graph.name_or(self.base.next_name.as_ref(), "-sink", SINK);
        let source = graph.name_or(self.base.next_name.as_ref(), "-source", SOURCE);
        if let (Some(shared), Some(_)) = (self.repartitioned.get(), &self.name) {
            return shared;
        }
        let topic =
            graph.internal_topic(&format!("{}-repartition", self.name.as_ref().unwrap_or(store_name)), None);
        let value = graph.serde(self.base.serdes.value.clone(), Purpose::Write(Some(topic)), false);
        let serdes =
            Serdes { key: self.base.serdes.key.clone(), value: Some(Serde::new(ChangeCodec(value))) };
        let source =
            through(graph, &[self.base.node], (sink, topic, source), Produced { serdes, ..Produced::new() });
        self.repartitioned.set(Some(source));
        source
    }
}

/// The values, followed by a byte that says which there are. Kafka: `ChangedSerializer`.
struct ChangeCodec<V>(Serde<V>);

const OLD: u8 = 0;
const NEW: u8 = 1;
const BOTH: u8 = 2;

impl<V: Data> Codec<Change<V>> for ChangeCodec<V> {
    fn serialize(
        &self,
        cx: &SerdeContext<'_>,
        change: &Change<V>,
        out: &mut Vec<u8>,
    ) -> Result<(), SerdeError> {
        let (last, flag) = match (&change.new, &change.old) {
            (Some(new), Some(old)) => {
                let new = Scratch::of(&self.0, cx, new)?;
                let mut len = BytesMut::new();
                varint::write_i64(&mut len, new.len() as i64);
                out.extend_from_slice(&len);
                out.extend_from_slice(&new);
                (old, BOTH)
            }
            (Some(new), None) => (new, NEW),
            (None, Some(old)) => (old, OLD),
            (None, None) => return Err(SerdeError::invalid("a change has no value")),
        };
        self.0.serialize(cx, last, out)?;
        out.push(flag);
        Ok(())
    }

    fn deserialize(&self, cx: &SerdeContext<'_>, bytes: &[u8]) -> Result<Change<V>, SerdeError> {
        let (new, old) =
            split_change(bytes).ok_or_else(|| SerdeError::invalid("it is not the update of a table"))?;
        let read = |bytes: Option<&[u8]>| bytes.map(|bytes| self.0.deserialize(cx, bytes)).transpose();
        Ok(Change::new(read(new)?, read(old)?))
    }
}

type Part<'a> = Option<&'a [u8]>;

fn split_change(bytes: &[u8]) -> Option<(Part<'_>, Part<'_>)> {
    match bytes.split_last()? {
        (&OLD, old) => Some((None, Some(old))),
        (&NEW, new) => Some((Some(new), None)),
        (&BOTH, both) => {
            let (len, start) = varint::read_i32(both).ok()?;
            both[start..]
                .split_at_checked(usize::try_from(len).ok()?)
                .map(|(new, old)| (Some(new), Some(old)))
        }
        _ => None,
    }
}
