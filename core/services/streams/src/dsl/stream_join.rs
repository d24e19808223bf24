//! Joins of a stream with a table or a global table.

use std::sync::Arc;

use klamm_wire::Str;

use super::{Base, Getter, GlobalKTable, Joined, KStream, KTable, Serdes};
use crate::engine::{Context, from_fn};
use crate::error::Result;
use crate::record::{Data, Record};
use crate::topology::{Graph, NodeId, StoreRef};

/// Gives no result if an inner join has no row.
type Joiner<V, VT, VR> = Arc<dyn Fn(&V, Option<&VT>) -> Option<VR> + Send + Sync>;

type Lookup<K, V> = dyn Fn(&mut Context<'_>, Record<K, V>) -> Result<()> + Send + Sync;

/// A stream-table join whose node has yet to be added.
#[derive(Clone)]
pub(crate) struct TableJoin<K, V> {
    pub(crate) name: Str,
    /// The parent of the node, with the serdes of its records.
    pub(crate) parent: NodeId,
    pub(crate) serdes: Serdes<K, V>,
    /// The stores of the table.
    pub(crate) stores: Vec<StoreRef>,
    pub(crate) is_versioned: bool,
    is_left: bool,
    lookup: Arc<Lookup<K, V>>,
}

impl<K: Data, V: Data> TableJoin<K, V> {
    /// Whether a record takes part in the join. If not, it is counted as dropped.
    pub(crate) fn accepts(&self, cx: &mut Context<'_>, record: &Record<K, V>) -> bool {
        let accepts = record.value.is_some() && (self.is_left || record.key.is_some());
        if !accepts {
            cx.drop_record();
        }
        accepts
    }

    /// Looks up the row for an accepted record, and forwards the result.
    pub(crate) fn join(&self, cx: &mut Context<'_>, record: Record<K, V>) -> Result<()> {
        (self.lookup)(cx, record)
    }

    fn add(graph: &mut Graph, join: Self) -> NodeId {
        let (name, parent) = (join.name.clone(), join.parent);
        let operator =
            from_fn(move |cx, record| if join.accepts(cx, &record) { join.join(cx, record) } else { Ok(()) });
        graph.add(name, &[parent], operator)
    }
}

impl<K: Data, V: Data> KStream<K, V> {
    /// Joins each record with the table's row for its key; for a versioned table, with the row at the record's time. Records
    /// without a key, a value or a row are dropped. Both inputs must have the same number of partitions.
    pub fn join_table<VT: Data, VR: Data>(
        &self,
        table: &KTable<K, VT>,
        joiner: impl Fn(&V, &VT) -> VR + Send + Sync + 'static,
    ) -> KStream<K, VR> {
        self.join_table_with(table, joiner, Joined::new())
    }

    /// [`Self::join_table`] with options.
    pub fn join_table_with<VT: Data, VR: Data>(
        &self,
        table: &KTable<K, VT>,
        joiner: impl Fn(&V, &VT) -> VR + Send + Sync + 'static,
        joined: Joined<K, V>,
    ) -> KStream<K, VR> {
        self.table_join(
            table,
            joined,
            false,
            Arc::new(move |value, row| Some(joiner(value, row?))),
            &TableJoin::add,
        )
    }

    /// Like [`Self::join_table`], but it also joins records without a key or a row.
    pub fn left_join_table<VT: Data, VR: Data>(
        &self,
        table: &KTable<K, VT>,
        joiner: impl Fn(&V, Option<&VT>) -> VR + Send + Sync + 'static,
    ) -> KStream<K, VR> {
        self.left_join_table_with(table, joiner, Joined::new())
    }

    /// [`Self::left_join_table`] with options.
    pub fn left_join_table_with<VT: Data, VR: Data>(
        &self,
        table: &KTable<K, VT>,
        joiner: impl Fn(&V, Option<&VT>) -> VR + Send + Sync + 'static,
        joined: Joined<K, V>,
    ) -> KStream<K, VR> {
        self.table_join(
            table,
            joined,
            true,
            Arc::new(move |value, row| Some(joiner(value, row))),
            &TableJoin::add,
        )
    }

    /// Joins each record with the global table's row for the selected key, without repartitioning. Records without a value
    /// or a row are dropped.
    pub fn join_global<KT: Data, VT: Data, VR: Data>(
        &self,
        table: &GlobalKTable<KT, VT>,
        selector: impl Fn(Option<&K>, &V) -> Option<KT> + Send + Sync + 'static,
        joiner: impl Fn(&V, &VT) -> VR + Send + Sync + 'static,
    ) -> KStream<K, VR> {
        self.global_join(table, false, selector, Arc::new(move |value, row| Some(joiner(value, row?))))
    }

    /// Like [`Self::join_global`], but it also joins records without a row.
    pub fn left_join_global<KT: Data, VT: Data, VR: Data>(
        &self,
        table: &GlobalKTable<KT, VT>,
        selector: impl Fn(Option<&K>, &V) -> Option<KT> + Send + Sync + 'static,
        joiner: impl Fn(&V, Option<&VT>) -> VR + Send + Sync + 'static,
    ) -> KStream<K, VR> {
        self.global_join(table, true, selector, Arc::new(move |value, row| Some(joiner(value, row))))
    }

    /// Prepares a stream-table join, has `add` add its node, and connects that to the table.
    pub(crate) fn table_join<VT: Data, VR: Data>(
        &self,
        table: &KTable<K, VT>,
        joined: Joined<K, V>,
        is_left: bool,
        joiner: Joiner<V, VT, VR>,
        add: &dyn Fn(&mut Graph, TableJoin<K, V>) -> NodeId,
    ) -> KStream<K, VR> {
        self.base.assert_same_builder(&table.base);
        let graph = &mut *self.base.graph();
        let given = joined.name.or_else(|| self.base.next_name.clone());
        let Base { node: parent, serdes, .. } = self.for_join(graph, given.as_deref(), joined.serdes).base;
        graph.copartition(&[parent, table.base.node]);
        let name =
            graph.name_or(given.as_ref(), "", if is_left { "KSTREAM-LEFTJOIN-" } else { "KSTREAM-JOIN-" });
        let getter = table.getter(graph);
        let (stores, is_versioned, result_serdes) =
            (getter.stores.clone(), getter.is_versioned, serdes.of_key());
        let lookup = Arc::new(move |cx: &mut Context<'_>, record: Record<K, V>| {
            let result = look_up(cx, &getter, record.key.as_ref(), &record, &joiner)?;
            result.map_or(Ok(()), |result| cx.forward(record.with_value(Some(result))))
        });
        let node = add(
            graph,
            TableJoin { name, parent, serdes, stores: stores.clone(), is_versioned, is_left, lookup },
        );
        graph.connect(node, &stores);
        graph.node_mut(node).accepts_null_keys = is_left;
        KStream::new(self.base.derive(node, result_serdes), false)
    }

    fn global_join<KT: Data, VT: Data, VR: Data>(
        &self,
        table: &GlobalKTable<KT, VT>,
        is_left: bool,
        selector: impl Fn(Option<&K>, &V) -> Option<KT> + Send + Sync + 'static,
        joiner: Joiner<V, VT, VR>,
    ) -> KStream<K, VR> {
        self.base.builder.assert_same(&table.builder);
        let getter = table.getter.clone();
        // Java gives the inner join this name, too.
        let joined = self.then("KSTREAM-LEFTJOIN-", self.base.serdes.of_key(), false, move |cx, record| {
            let key = record.value.as_ref().and_then(|value| selector(record.key.as_ref(), value));
            if record.value.is_none() || (key.is_none() && !is_left) {
                cx.drop_record();
                return Ok(());
            }
            let result = look_up(cx, &getter, key.as_ref(), &record, &joiner)?;
            result.map_or(Ok(()), |result| cx.forward(record.with_value(Some(result))))
        });
        self.base.graph().node_mut(joined.base.node).accepts_null_keys = is_left;
        joined
    }
}

fn look_up<K, V, KT: Data, VT: Data, VR>(
    cx: &mut Context<'_>,
    getter: &Getter<KT, VT>,
    key: Option<&KT>,
    record: &Record<K, V>,
    joiner: &Joiner<V, VT, VR>,
) -> Result<Option<VR>> {
    let row = key.map(|key| getter.get(cx, key, Some(record.timestamp))).transpose()?.flatten();
    Ok(record.value.as_ref().and_then(|value| joiner(value, row.as_ref().map(|row| &row.value))))
}
