//! Joins of two tables by a foreign key. Source: KIP-213.
//!
//! Each left row *subscribes* to its foreign key through a topic that is partitioned like the right table. The right side stores
//! the subscription, and *responds* through a second topic, at once and on each update of its row. Responses from different
//! partitions can overtake each other, so each has the hash of the left row, and is dropped if that row has changed since.

mod messages;
mod operators;

use std::sync::Arc;

use klamm_wire::Str;

use self::messages::{Response, ResponseCodec, Subscription, SubscriptionCodec};
use self::operators::{Extractor, Join, Joiner, OnTopic};
use super::builder::add_source;
use super::repartition::through;
use super::sink::{Destination, add_sink};
use super::table_source::add_table;
use super::{Consumed, KTable, Materialized, Produced, Serdes, TypedStore};
use crate::record::Data;
use crate::serdes::Serde;
use crate::state::{StoreKind, StoreSpec};
use crate::topology::{Graph, NodeId, Purpose, TopicRef};

const REGISTRATION: &str = "KTABLE-FK-JOIN-SUBSCRIPTION-REGISTRATION-";
const PROCESSOR: &str = "KTABLE-FK-JOIN-SUBSCRIPTION-PROCESSOR-";
const OUTPUT: &str = "KTABLE-FK-JOIN-OUTPUT-";
const SOURCE: &str = "KTABLE-SOURCE-";
const SINK: &str = "KTABLE-SINK-";

impl<K: Data, V: Data> KTable<K, V> {
    /// Joins each row with the row of `other` that has its foreign key. An update of either table updates the result. The
    /// tables may have different numbers of partitions. [`Self::with_name`] names the join's topics and its store.
    pub fn join_foreign_key<KO: Data, VO: Data, VR: Data>(
        &self,
        other: &KTable<KO, VO>,
        foreign_key: impl Fn(&K, &V) -> Option<KO> + Send + Sync + 'static,
        joiner: impl Fn(&V, &VO) -> VR + Send + Sync + 'static,
    ) -> KTable<K, VR> {
        self.join_foreign_key_with(other, foreign_key, joiner, Materialized::new())
    }

    /// [`Self::join_foreign_key`] with options for the store of the result.
    pub fn join_foreign_key_with<KO: Data, VO: Data, VR: Data>(
        &self,
        other: &KTable<KO, VO>,
        foreign_key: impl Fn(&K, &V) -> Option<KO> + Send + Sync + 'static,
        joiner: impl Fn(&V, &VO) -> VR + Send + Sync + 'static,
        materialized: Materialized<K, VR>,
    ) -> KTable<K, VR> {
        let joiner: Joiner<V, VO, VR> = Arc::new(move |row, other| Some(joiner(row, other?)));
        self.add_foreign_key_join(other, Arc::new(foreign_key), false, joiner, materialized)
    }

    /// Like [`Self::join_foreign_key`], but it also has the rows without a foreign key or a match.
    pub fn left_join_foreign_key<KO: Data, VO: Data, VR: Data>(
        &self,
        other: &KTable<KO, VO>,
        foreign_key: impl Fn(&K, &V) -> Option<KO> + Send + Sync + 'static,
        joiner: impl Fn(&V, Option<&VO>) -> VR + Send + Sync + 'static,
    ) -> KTable<K, VR> {
        self.left_join_foreign_key_with(other, foreign_key, joiner, Materialized::new())
    }

    /// [`Self::left_join_foreign_key`] with options for the store of the result.
    pub fn left_join_foreign_key_with<KO: Data, VO: Data, VR: Data>(
        &self,
        other: &KTable<KO, VO>,
        foreign_key: impl Fn(&K, &V) -> Option<KO> + Send + Sync + 'static,
        joiner: impl Fn(&V, Option<&VO>) -> VR + Send + Sync + 'static,
        materialized: Materialized<K, VR>,
    ) -> KTable<K, VR> {
        let joiner: Joiner<V, VO, VR> = Arc::new(move |row, other| Some(joiner(row, other)));
        self.add_foreign_key_join(other, Arc::new(foreign_key), true, joiner, materialized)
    }

    fn add_foreign_key_join<KO: Data, VO: Data, VR: Data>(
        &self,
        other: &KTable<KO, VO>,
        extractor: Extractor<K, V, KO>,
        is_left: bool,
        joiner: Joiner<V, VO, VR>,
        materialized: Materialized<K, VR>,
    ) -> KTable<K, VR> {
        self.base.assert_same_builder(&other.base);
        let graph = &mut *self.base.graph();
        other.enable_old_values(graph, true);
        self.enable_old_values(graph, true);
        let topic = format!("{}-topic", self.part_name(graph, "-subscription-registration", REGISTRATION));
        let join = Join {
            primary_key: OnTopic::new(graph, self.base.serdes.key.clone(), &format!("{topic}-pk"), true),
            foreign_key: OnTopic::new(graph, other.base.serdes.key.clone(), &format!("{topic}-fk"), true),
            value: OnTopic::new(graph, self.base.serdes.value.clone(), &format!("{topic}-vh"), false),
            extractor,
            is_left,
        };
        let topic = graph.internal_topic(&topic, None);
        let subscriptions = self.add_subscriptions(graph, other, &join, topic);
        let responders = self.add_responders(graph, other, &join, subscriptions);
        let responses = self.add_responses(graph, other, &responders);

        let rows = self.uncached_getter(graph);
        let name = self.part_name(
            graph,
            "-subscription-response-resolver",
            "KTABLE-FK-JOIN-SUBSCRIPTION-RESPONSE-RESOLVER-PROCESSOR-",
        );
        let keys = OnTopic::of(graph, other.base.serdes.key.clone(), topic, true);
        let resolver = graph.add(name, &[responses], join.resolver(rows.clone(), joiner, keys));
        graph.connect(resolver, &rows.stores);
        let name = self.part_name(graph, "-result", OUTPUT);
        let materialized = materialized.or_serdes(&self.base.serdes.of_key());
        let (store, demands_store) =
            (TypedStore::key_value(graph, &materialized, OUTPUT), materialized.demands_store());
        add_table(graph, name, self.base.derive(resolver, materialized.serdes), store, demands_store)
    }

    /// Adds the way from this table to the right side, and returns its end.
    fn add_subscriptions<KO: Data, VO: Data>(
        &self,
        graph: &mut Graph,
        other: &KTable<KO, VO>,
        join: &Join<K, V, KO>,
        topic: TopicRef,
    ) -> NodeId {
        let name = self.part_name(graph, "-subscription-registration-processor", REGISTRATION);
        let sender = graph.add(name, &[self.base.node], join.sender(graph.node(self.base.node).is_versioned));
        let sink = self.part_name(graph, "-subscription-registration-sink", SINK);
        let source = self.part_name(graph, "-subscription-registration-source", SOURCE);
        let serdes = Serdes::<KO, Subscription> {
            key: other.base.serdes.key.clone(),
            value: Some(Serde::new(SubscriptionCodec)),
        };
        let source = through(graph, &[sender], (sink, topic, source), Produced { serdes, ..Produced::new() });
        graph.copartition(&[source, other.base.node]);
        source
    }

    /// Adds the nodes that respond to a new subscription and to an update of the right table.
    fn add_responders<KO: Data, VO: Data>(
        &self,
        graph: &mut Graph,
        other: &KTable<KO, VO>,
        join: &Join<K, V, KO>,
        subscriptions: NodeId,
    ) -> [NodeId; 2] {
        let name = self.part_name(graph, "-subscription-store", "KTABLE-FK-JOIN-SUBSCRIPTION-STATE-STORE-");
        let store = graph.add_store(StoreSpec::new(name, StoreKind::KeyValue));
        let name = self.part_name(graph, "-subscription-receive", PROCESSOR);
        let receiver = graph.add(name, &[subscriptions], join.receiver(store));
        graph.connect(receiver, &[store]);
        let rows = other.uncached_getter(graph);
        let name = self.part_name(graph, "-subscription-join-foreign", PROCESSOR);
        let responder = graph.add(name, &[receiver], join.responder(rows.clone()));
        graph.connect(responder, &rows.stores);
        let name = self.part_name(graph, "-foreign-join-subscription", PROCESSOR);
        let notifier = graph.add(
            name,
            &[other.base.node],
            join.notifier::<VO>(store, graph.node(other.base.node).is_versioned),
        );
        graph.connect(notifier, &[store]);
        [responder, notifier]
    }

    /// Adds the way back to the partition of the left row, and returns its end.
    fn add_responses<KO: Data, VO: Data>(
        &self,
        graph: &mut Graph,
        other: &KTable<KO, VO>,
        responders: &[NodeId],
    ) -> NodeId {
        let topic = self.part_name(graph, "-subscription-response", "KTABLE-FK-JOIN-SUBSCRIPTION-RESPONSE-");
        let topic = graph.internal_topic(&format!("{topic}-topic"), None);
        let value = graph.serde(other.base.serdes.value.clone(), Purpose::Write(Some(topic)), false);
        let serdes =
            Serdes { key: self.base.serdes.key.clone(), value: Some(Serde::new(ResponseCodec(value))) };
        let produced = Produced { serdes: serdes.clone(), ..Produced::new() };
        let name = self.part_name(graph, "-subscription-response-sink", SINK);
        let destination = Destination::Partition(topic, |response: &Response<VO>| response.partition);
        let sink = add_sink(graph, name, responders, destination, produced);
        let name = self.part_name(graph, "-subscription-response-source", SOURCE);
        let source = add_source(graph, name, vec![topic], &Consumed { serdes, ..Consumed::new() }, false);
        graph.inherit(source, &[sink]);
        graph.copartition(&[source, self.base.node]);
        source
    }

    fn part_name(&self, graph: &mut Graph, suffix: &str, prefix: &str) -> Str {
        graph.name_or(self.base.next_name.as_ref(), suffix, prefix)
    }
}
