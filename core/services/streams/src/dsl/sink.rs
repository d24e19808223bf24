//! Writes streams to topics.

use std::sync::Arc;

use klamm_wire::Str;

use super::options::Partitioner;
use super::{KStream, Produced};
use crate::engine::{Context, Operator, Scratch};
use crate::error::{Error, ErrorKind, Result};
use crate::output::{OutputRecord, Partitioning};
use crate::record::{Data, Record};
use crate::serdes::{Serde, SerdeError};
use crate::topology::{Graph, NodeId, Purpose, Role, TopicRef, topic_name_problem};

pub(super) const SINK: &str = "KSTREAM-SINK-";

type ExtractTopic<K, V> = dyn Fn(&Record<K, V>) -> String + Send + Sync;

#[derive(Clone)]
pub(super) enum Destination<K, V> {
    Fixed(TopicRef),
    /// The partition that the value names, if it does.
    Partition(TopicRef, fn(&V) -> Option<i32>),
    PerRecord(Arc<ExtractTopic<K, V>>),
}

impl<K: Data, V: Data> KStream<K, V> {
    /// Writes the records to a topic, which must exist.
    pub fn to(&self, topic: &str) {
        self.to_with(topic, Produced::new());
    }

    /// [`Self::to`] with options.
    pub fn to_with(&self, topic: &str, produced: Produced<K, V>) {
        let topic = self.base.graph().topic(topic);
        self.add_sink(Destination::Fixed(topic), produced);
    }

    /// Writes each record to the topic that a function chooses. It cannot be combined with a partitioner.
    pub fn to_dynamic(
        &self,
        topic: impl Fn(&Record<K, V>) -> String + Send + Sync + 'static,
        produced: Produced<K, V>,
    ) {
        if produced.partitioner.is_some() {
            self.base.graph().problem("to_dynamic does not support a partitioner");
        }
        self.add_sink(Destination::PerRecord(Arc::new(topic)), produced);
    }

    fn add_sink(&self, destination: Destination<K, V>, mut produced: Produced<K, V>) {
        let graph = &mut *self.base.graph();
        let name = graph.name_or(produced.name.as_ref().or(self.base.next_name.as_ref()), "", SINK);
        produced.serdes = produced.serdes.or(&self.base.serdes);
        add_sink(graph, name, &[self.base.node], destination, produced);
    }
}

pub(super) fn add_sink<K: Data, V: Data>(
    graph: &mut Graph,
    name: Str,
    parents: &[NodeId],
    destination: Destination<K, V>,
    produced: Produced<K, V>,
) -> NodeId {
    let topic = match destination {
        Destination::Fixed(topic) | Destination::Partition(topic, _) => Some(topic),
        Destination::PerRecord(_) => None,
    };
    let (key, value) = produced.serdes.resolve(graph, Purpose::Write(topic));
    let node = graph.add(name, parents, Sink { destination, key, value, partitioner: produced.partitioner });
    graph.node_mut(node).role = Role::Sink(topic);
    node
}

#[derive(Clone)]
struct Sink<K, V> {
    destination: Destination<K, V>,
    key: Serde<K>,
    value: Serde<V>,
    partitioner: Option<Partitioner<K, V>>,
}

impl<K: Data, V: Data> Sink<K, V> {
    fn partitioning(&self, key: Option<&[u8]>, value: Option<&V>) -> Partitioning {
        if let Destination::Partition(_, choose) = self.destination
            && let Some(partition) = value.and_then(choose)
        {
            return Partitioning::Fixed(partition);
        }
        let prefix = key.and_then(|key| Some(self.key.partition_key_len(key)).filter(|len| *len < key.len()));
        prefix.map_or(Partitioning::Default, Partitioning::KeyPrefix)
    }
}

impl<K: Data, V: Data> Operator for Sink<K, V> {
    type Key = K;
    type Value = V;

    fn process(&mut self, cx: &mut Context<'_>, record: Record<K, V>) -> Result<()> {
        let topic = match &self.destination {
            Destination::Fixed(topic) | Destination::Partition(topic, _) => cx.topic(*topic),
            Destination::PerRecord(extract) => &checked_topic(extract(&record))?,
        };
        let key = serialize(&self.key, cx, topic, true, record.key.as_ref())?;
        let value = serialize(&self.value, cx, topic, false, record.value.as_ref())?;
        let (key, value) = (key.as_ref().map(|key| &key[..]), value.as_ref().map(|value| &value[..]));
        let partitioning = self.partitioning(key, record.value.as_ref());
        let output = OutputRecord {
            topic,
            partitioning,
            timestamp: record.timestamp,
            key,
            value,
            headers: &record.headers,
        };
        match &self.partitioner {
            Some(partitioner) => send_partitioned(cx, output, &|count| {
                partitioner.0(record.key.as_ref(), record.value.as_ref(), count)
            }),
            None => {
                cx.send(output);
                Ok(())
            }
        }
    }
}

fn serialize<T: Data>(
    serde: &Serde<T>,
    cx: &Context<'_>,
    topic: &str,
    is_key: bool,
    data: Option<&T>,
) -> Result<Option<Scratch>> {
    let bytes = data.map(|data| Scratch::of(serde, &cx.serde_context(topic, is_key), data));
    bytes.transpose().map_err(|error| serialization_error(&error, topic, is_key))
}

#[cold]
fn serialization_error(error: &SerdeError, topic: &str, is_key: bool) -> Error {
    let part = if is_key { "key" } else { "value" };
    ErrorKind::of_serde(error, |reason| {
        ErrorKind::Serialization(format!("the {part} for topic {topic}: {reason}"))
    })
    .into()
}

fn checked_topic(topic: String) -> Result<Str> {
    match topic_name_problem(&topic) {
        Some(problem) => Err(Error::new(problem)),
        None => Ok(topic.into()),
    }
}

fn send_partitioned(
    cx: &mut Context<'_>,
    record: OutputRecord<'_>,
    choose: &dyn Fn(i32) -> Option<Vec<i32>>,
) -> Result<()> {
    let topic = record.topic;
    let unknown = || ErrorKind::Fatal(format!("the number of partitions of topic {topic} is unknown"));
    let count = cx.partition_count(topic).ok_or_else(unknown)?;
    let Some(partitions) = choose(count) else {
        cx.send(record);
        return Ok(());
    };
    if let Some(partition) = partitions.iter().find(|partition| !(0..count).contains(*partition)) {
        return Err(Error::new(format!(
            "the partitioner chose partition {partition}, but topic {topic} has {count}"
        )));
    }
    if partitions.is_empty() {
        cx.drop_record();
    }
    for partition in partitions {
        cx.send(OutputRecord { partitioning: Partitioning::Fixed(partition), ..record });
    }
    Ok(())
}
