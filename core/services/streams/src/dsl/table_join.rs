//! Joins of two tables by their keys.

use std::collections::BTreeSet;
use std::sync::Arc;

use super::{Getter, KTable, Materialized, TypedStore, View, pass_through};
use crate::engine::{Context, Operator, from_fn};
use crate::error::Result;
use crate::record::{Change, Data, Record, ValueAndTimestamp};
use crate::topology::{Graph, NodeId};

const MERGE: &str = "KTABLE-MERGE-";

/// The row of the join for the rows of both tables, if it has one.
type Joiner<V, VO, VR> = Arc<dyn Fn(Option<&V>, Option<&VO>) -> Option<VR> + Send + Sync>;

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd)]
enum Kind {
    Inner,
    Left,
    Outer,
}

impl<K: Data, V: Data> KTable<K, V> {
    /// The keys that both tables have. An update of either table updates the result. Both inputs must have the same number of
    /// partitions.
    pub fn join<VO: Data, VR: Data>(
        &self,
        other: &KTable<K, VO>,
        joiner: impl Fn(&V, &VO) -> VR + Send + Sync + 'static,
    ) -> KTable<K, VR> {
        self.add_join(other, Kind::Inner, inner(joiner), None)
    }

    /// [`Self::join`], with a store for the result.
    pub fn join_with<VO: Data, VR: Data>(
        &self,
        other: &KTable<K, VO>,
        joiner: impl Fn(&V, &VO) -> VR + Send + Sync + 'static,
        materialized: Materialized<K, VR>,
    ) -> KTable<K, VR> {
        self.add_join(other, Kind::Inner, inner(joiner), Some(materialized))
    }

    /// Like [`Self::join`], for the keys of this table.
    pub fn left_join<VO: Data, VR: Data>(
        &self,
        other: &KTable<K, VO>,
        joiner: impl Fn(&V, Option<&VO>) -> VR + Send + Sync + 'static,
    ) -> KTable<K, VR> {
        self.add_join(other, Kind::Left, left(joiner), None)
    }

    /// [`Self::left_join`], with a store for the result.
    pub fn left_join_with<VO: Data, VR: Data>(
        &self,
        other: &KTable<K, VO>,
        joiner: impl Fn(&V, Option<&VO>) -> VR + Send + Sync + 'static,
        materialized: Materialized<K, VR>,
    ) -> KTable<K, VR> {
        self.add_join(other, Kind::Left, left(joiner), Some(materialized))
    }

    /// Like [`Self::join`], for the keys of either table.
    pub fn outer_join<VO: Data, VR: Data>(
        &self,
        other: &KTable<K, VO>,
        joiner: impl Fn(Option<&V>, Option<&VO>) -> VR + Send + Sync + 'static,
    ) -> KTable<K, VR> {
        self.add_join(other, Kind::Outer, outer(joiner), None)
    }

    /// [`Self::outer_join`], with a store for the result.
    pub fn outer_join_with<VO: Data, VR: Data>(
        &self,
        other: &KTable<K, VO>,
        joiner: impl Fn(Option<&V>, Option<&VO>) -> VR + Send + Sync + 'static,
        materialized: Materialized<K, VR>,
    ) -> KTable<K, VR> {
        self.add_join(other, Kind::Outer, outer(joiner), Some(materialized))
    }

    fn add_join<VO: Data, VR: Data>(
        &self,
        other: &KTable<K, VO>,
        kind: Kind,
        joiner: Joiner<V, VO, VR>,
        materialized: Option<Materialized<K, VR>>,
    ) -> KTable<K, VR> {
        self.base.assert_same_builder(&other.base);
        let graph = &mut *self.base.graph();
        let materialized = materialized.map(|options| options.or_serdes(&self.base.serdes.of_key()));
        let store = materialized.as_ref().map(|options| TypedStore::key_value(graph, options, MERGE));
        let name = self.base.name(graph, MERGE);
        graph.copartition(&[self.base.node, other.base.node]);
        let (sides, computed) = self.add_sides(graph, other, kind, joiner);
        let (node, getter) = match &store {
            Some(store) => (graph.add(name, &sides, store.operator(store_result)), store.getter(graph)),
            None => (graph.add(name, &sides, pass_through::<K, Change<VR>>()), computed),
        };
        graph.connect(node, store.map(|store| store.store).as_slice());
        graph.node_mut(node).is_versioned = getter.is_versioned;
        let (this, other) = (self.clone(), other.clone());
        let enable_old_values = move |graph: &mut Graph, _| {
            sides.iter().for_each(|side| graph.node_mut(*side).sends_old_values = true);
            this.enable_old_values(graph, true) && other.enable_old_values(graph, true)
        };
        let serdes = materialized.map_or_else(|| self.base.serdes.of_key(), |options| options.serdes);
        KTable::new(self.base.derive(node, serdes), View::new(enable_old_values, move |_| getter.clone()))
    }

    /// Adds the node for the updates of each table. Also returns a getter that computes the join.
    fn add_sides<VO: Data, VR: Data>(
        &self,
        graph: &mut Graph,
        other: &KTable<K, VO>,
        kind: Kind,
        joiner: Joiner<V, VO, VR>,
    ) -> ([NodeId; 2], Getter<K, VR>) {
        let (these, others) = (self.uncached_getter(graph), other.uncached_getter(graph));
        let (straight, reverse) = (joiner.clone(), joiner.clone());
        let reversed: Joiner<VO, V, VR> = Arc::new(move |other, this| reverse(this, other));
        let given = self.base.next_name.as_ref();
        let name = graph.name_or(given, "-join-this", "KTABLE-JOINTHIS-");
        let operator = self.side(graph, others.clone(), straight, kind >= Kind::Left);
        let this_side = graph.add(name, &[self.base.node], operator);
        graph.connect(this_side, &others.stores);
        let name = graph.name_or(given, "-join-other", "KTABLE-JOINOTHER-");
        let operator = other.side(graph, these.clone(), reversed, kind == Kind::Outer);
        let other_side = graph.add(name, &[other.base.node], operator);
        graph.connect(other_side, &these.stores);
        ([this_side, other_side], joined_rows(these, others, joiner))
    }

    /// The operator for the updates of this table. If it `is_kept`, its rows are in the result without a match.
    fn side<VO: Data, VR: Data>(
        &self,
        graph: &mut Graph,
        others: Getter<K, VO>,
        joiner: Joiner<V, VO, VR>,
        is_kept: bool,
    ) -> impl Operator + Sync + use<K, V, VO, VR> {
        if is_kept {
            self.enable_old_values(graph, true);
        }
        let is_versioned = graph.node(self.base.node).is_versioned;
        from_fn(move |cx, mut record: Record<K, Change<V>>| {
            let (Some(key), Some(change)) = (&record.key, record.value.take()) else { return Ok(()) };
            if is_versioned && !change.is_latest {
                cx.drop_record();
                return Ok(());
            }
            let other = others.get(cx, key, None)?;
            if other.is_none() && (!is_kept || (change.new.is_none() && change.old.is_none())) {
                return Ok(());
            }
            let timestamp =
                other.as_ref().map_or(record.timestamp, |row| row.timestamp.max(record.timestamp));
            let other = other.as_ref().map(|row| &row.value);
            let new = joiner(change.new.as_ref(), other);
            let old = if cx.sends_old_values() { joiner(change.old.as_ref(), other) } else { None };
            cx.forward(
                record
                    .with_value(Some(Change { new, old, is_latest: change.is_latest }))
                    .with_timestamp(timestamp),
            )
        })
    }
}

fn inner<V, VO, VR>(joiner: impl Fn(&V, &VO) -> VR + Send + Sync + 'static) -> Joiner<V, VO, VR> {
    Arc::new(move |this, other| Some(joiner(this?, other?)))
}

fn left<V, VO, VR>(joiner: impl Fn(&V, Option<&VO>) -> VR + Send + Sync + 'static) -> Joiner<V, VO, VR> {
    Arc::new(move |this, other| Some(joiner(this?, other)))
}

fn outer<V, VO, VR>(
    joiner: impl Fn(Option<&V>, Option<&VO>) -> VR + Send + Sync + 'static,
) -> Joiner<V, VO, VR> {
    Arc::new(move |this, other| (this.is_some() || other.is_some()).then(|| joiner(this, other)))
}

fn store_result<K: Data, V: Data>(
    store: &TypedStore<K, V>,
    cx: &mut Context<'_>,
    mut record: Record<K, Change<V>>,
) -> Result<()> {
    let (Some(key), Some(change)) = (&record.key, record.value.take()) else { return Ok(()) };
    if store.has_ttl() {
        // The old row may have expired here, although both tables still have theirs.
        return store.replace(cx, record.with_value(change.new));
    }
    let key = store.write_key(cx, key)?;
    store.update(cx, &key, record.with_value(change.new), change.old)
}

fn joined_rows<K: Data, V: Data, VO: Data, VR: Data>(
    these: Getter<K, V>,
    others: Getter<K, VO>,
    joiner: Joiner<V, VO, VR>,
) -> Getter<K, VR> {
    let stores: BTreeSet<_> = these.stores.iter().chain(&others.stores).copied().collect();
    Getter::new(stores.into_iter().collect(), false, move |cx, key, _| {
        let (this, other) = (these.get(cx, key, None)?, others.get(cx, key, None)?);
        let timestamp = this.as_ref().map(|row| row.timestamp).max(other.as_ref().map(|row| row.timestamp));
        let value = joiner(this.as_ref().map(|row| &row.value), other.as_ref().map(|row| &row.value));
        Ok(value.zip(timestamp).map(|(value, timestamp)| ValueAndTimestamp { value, timestamp }))
    })
}
