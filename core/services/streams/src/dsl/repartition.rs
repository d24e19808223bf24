//! Repartition topics.

use klamm_wire::Str;

use super::builder::{SOURCE, add_source};
use super::sink::{Destination, SINK, add_sink};
use super::{Consumed, KStream, Produced, Repartitioned, Serdes};
use crate::engine::from_fn;
use crate::record::{Data, Record};
use crate::topology::{Graph, NodeId, TopicRef};

const SUFFIX: &str = "-repartition";

/// The names of a stream's repartition topic and of its nodes.
struct Names {
    topic: String,
    sink: Str,
    filter: Str,
    source: Str,
}

impl Names {
    fn new(graph: &mut Graph, prefix: &str) -> Self {
        let topic = format!("{}{SUFFIX}", prefix.strip_suffix(SUFFIX).unwrap_or(prefix));
        let number = prefix.rsplit_once('-').map_or("", |(_, number)| number);
        let is_generated = prefix.starts_with("KSTREAM")
            && number.len() == 10
            && number.bytes().all(|byte| byte.is_ascii_digit());
        let given = (!is_generated).then(|| Str::from(topic.as_str()));
        Self {
            sink: graph.name_or(given.as_ref(), "-sink", SINK),
            filter: graph.name_or(given.as_ref(), "-filter", "KSTREAM-FILTER-"),
            source: graph.name_or(given.as_ref(), "-source", SOURCE),
            topic,
        }
    }
}

impl<K: Data, V: Data> KStream<K, V> {
    /// Passes the records through an internal topic that is partitioned by their keys. Records without a key are dropped,
    /// unless a left or outer join follows.
    pub fn repartition(&self) -> Self {
        self.repartition_with(Repartitioned::new())
    }

    /// [`Self::repartition`] with options.
    pub fn repartition_with(&self, options: Repartitioned<K, V>) -> Self {
        let graph = &mut *self.base.graph();
        let given = options.name.or_else(|| self.base.next_name.clone());
        let prefix = given.unwrap_or_else(|| graph.new_name("KSTREAM-REPARTITION-"));
        let (names, serdes) = (Names::new(graph, &prefix), options.serdes.or(&self.base.serdes));
        let produced = Produced { serdes: serdes.clone(), partitioner: options.partitioner, name: None };
        let source = self.add_repartition(graph, names, options.partitions, produced);
        Self::new(self.base.derive(source, serdes), false)
    }

    /// This stream, repartitioned for a join if it needs that. `name` is the user's for the topic, and `serdes` take precedence.
    pub(crate) fn for_join(&self, graph: &mut Graph, name: Option<&str>, serdes: Serdes<K, V>) -> Self {
        let prefix = name.map_or_else(|| graph.node(self.base.node).name.clone(), Str::from);
        self.partitioned(graph, &prefix, name.is_none(), serdes)
    }

    /// This stream, repartitioned if it needs that. With `may_share`, its last repartition topic is used again.
    pub(super) fn partitioned(
        &self,
        graph: &mut Graph,
        prefix: &str,
        may_share: bool,
        serdes: Serdes<K, V>,
    ) -> Self {
        let serdes = serdes.or(&self.base.serdes);
        if !self.needs_repartition {
            return Self::new(self.base.derive(self.base.node, serdes), false);
        }
        let names = Names::new(graph, prefix);
        let produced = Produced { serdes: serdes.clone(), ..Produced::new() };
        let shared = self.repartitioned.get().filter(|_| may_share);
        let source = shared.unwrap_or_else(|| self.add_repartition(graph, names, None, produced));
        self.repartitioned.set(Some(source));
        Self::new(self.base.derive(source, serdes), false)
    }

    fn add_repartition(
        &self,
        graph: &mut Graph,
        names: Names,
        partitions: Option<i32>,
        produced: Produced<K, V>,
    ) -> NodeId {
        let filter = from_fn(|cx, record: Record<K, V>| {
            if record.key.is_some() || cx.planned().keeps_null_keys { cx.forward(record) } else { Ok(()) }
        });
        let filter = graph.add(names.filter, &[self.base.node], filter);
        let topic = graph.internal_topic(&names.topic, partitions);
        through(graph, &[filter], (names.sink, topic, names.source), produced)
    }
}

/// Adds a sink and a source of an internal topic, and returns the source.
pub(super) fn through<K: Data, V: Data>(
    graph: &mut Graph,
    parents: &[NodeId],
    (sink, topic, source): (Str, TopicRef, Str),
    produced: Produced<K, V>,
) -> NodeId {
    let consumed = Consumed { serdes: produced.serdes.clone(), ..Consumed::new() };
    let sink = add_sink(graph, sink, parents, Destination::Fixed(topic), produced);
    let source = add_source(graph, source, vec![topic], &consumed, false);
    graph.inherit(source, &[sink]);
    source
}
