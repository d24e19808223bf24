//! Source offsets: where they are stored, and their format.

mod loader;
mod writer;

use std::collections::BTreeMap;

use bytes::Bytes;
use klamm_client::admin::NewTopic;
use klamm_connect_api::{Config, Cx, Error, Position, SourceOffsets};
use klamm_wire::Str;
use serde::Serializer as _;

use crate::clients::{Endpoint, Endpoints, Role};
use crate::settings::{RunnerSettings, WorkerOffsets};

pub(crate) use loader::Loader;
pub(crate) use writer::Writer;

/// A place for offsets.
#[derive(Clone, Debug)]
pub(crate) enum Store {
    File(Str),
    Topic(Box<TopicStore>),
}

#[derive(Clone, Debug)]
pub(crate) struct TopicStore {
    pub(crate) topic: NewTopic,
    /// Whether the worker has not checked the topic at its start.
    is_own: bool,
    producer: Endpoint,
    consumer: Endpoint,
    admin: Endpoint,
}

/// The stores of one connector. Kafka: `ConnectorOffsetBackingStore`.
#[derive(Clone, Debug)]
pub(crate) struct Stores {
    pub(crate) primary: Store,
    /// The worker's store, if the connector has one of its own. It gets copies, and fills in what the primary one lacks.
    pub(crate) secondary: Option<Store>,
}

impl Stores {
    pub(crate) fn new(
        cx: &Cx<'_>,
        settings: &RunnerSettings,
        connector: &Config,
        endpoints: &Endpoints,
    ) -> Self {
        let global = match &settings.offsets {
            WorkerOffsets::File(path) => Store::File(path.clone()),
            WorkerOffsets::Topic(topic) => {
                let (topic, [producer, consumer, admin]) =
                    (topic.clone(), Role::ALL.map(|_| Endpoint::of_worker(settings)));
                Store::Topic(Box::new(TopicStore { topic, is_own: false, producer, consumer, admin }))
            }
        };
        let shared = settings.offsets_topic();
        let named = connector.get("offsets.storage.topic").map(|name| Str::from(name.trim()));
        // A transaction has to write the offsets with the connector's own producer.
        let name =
            named.or_else(|| Some(shared.as_ref().filter(|_| settings.is_exactly_once())?.name.clone()));
        let Some(name) = name else { return Self { primary: global, secondary: None } };
        let is_own =
            shared.as_ref().is_none_or(|it| it.name != name) || endpoints.of(Role::Producer).is_elsewhere(cx);
        let topic = NewTopic { name, ..shared.unwrap_or_else(compacted_topic) };
        let [producer, consumer, admin] = Role::ALL.map(|role| endpoints.of(role).clone());
        let primary = Store::Topic(Box::new(TopicStore { topic, is_own, producer, consumer, admin }));
        Self { primary, secondary: is_own.then_some(global) }
    }
}

fn compacted_topic() -> NewTopic {
    let configs = [("cleanup.policy".into(), "compact".into())].into();
    NewTopic { name: Str::default(), partitions: -1, replication_factor: -1, assignments: [].into(), configs }
}

/// What all keys of a connector begin with.
fn key_prefix(connector: &str) -> Vec<u8> {
    format!("[{},", serde_json::Value::from(connector)).into_bytes()
}

/// `["CONNECTOR",{PARTITION}]`, without spaces and with the fields in their order.
pub(crate) fn encode_key(connector: &str, partition: &Position) -> Bytes {
    let mut key = key_prefix(connector);
    key.extend(encode_position(partition));
    key.push(b']');
    key.into()
}

pub(crate) fn encode_position(position: &Position) -> Vec<u8> {
    let mut json = serde_json::Serializer::new(Vec::with_capacity(64));
    let fields = position.iter().map(|(name, value)| (&**name, value));
    json.collect_map(fields).expect("a map with string keys is valid JSON");
    json.into_inner()
}

type Object = serde_json::Map<String, serde_json::Value>;

fn position(object: Object) -> Position {
    object.into_iter().map(|(name, value)| (name.into(), value)).collect()
}

/// The partition of a key. As in Kafka, a key of another shape is ignored.
pub(crate) fn decode_key(key: &[u8]) -> Option<Position> {
    serde_json::from_slice::<(String, Object)>(key).ok().map(|(_, partition)| position(partition))
}

/// The stored entries of one connector, by key.
#[derive(Clone, Debug, Default)]
pub(crate) struct Stored(BTreeMap<Bytes, Entry>);

#[derive(Clone, Debug)]
struct Entry {
    /// Decides between keys that differ only in the order of their fields: the number of the store, then the timestamp.
    precedence: (usize, i64),
    value: Bytes,
}

impl Stored {
    fn apply(&mut self, key: &[u8], value: Option<&[u8]>, precedence: (usize, i64)) {
        match value {
            // Copies, so that whole fetch responses are not kept.
            Some(value) => self.0.insert(
                Bytes::copy_from_slice(key),
                Entry { precedence, value: Bytes::copy_from_slice(value) },
            ),
            None => self.0.remove(key),
        };
    }

    pub(crate) fn keys(&self) -> impl Iterator<Item = &Bytes> {
        self.0.keys()
    }

    pub(crate) fn parse(&self) -> Result<SourceOffsets, Error> {
        let mut entries: Vec<_> = self.0.iter().collect();
        entries.sort_by_key(|(_, entry)| entry.precedence);
        let mut offsets = SourceOffsets::default();
        for (key, entry) in entries {
            let Some(partition) = decode_key(key) else { continue };
            let offset: Option<Object> = serde_json::from_slice(&entry.value).map_err(|error| {
                let key = String::from_utf8_lossy(key);
                Error::data(format!(
                    "The stored offset of {key} is not a JSON object: {error}. Alter or reset it."
                ))
            })?;
            offsets.set(partition, offset.map(position));
        }
        Ok(offsets)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_have_the_bytes_that_java_writes() {
        let partition = vec![("topic".into(), "t".into()), ("partition".into(), 3.into())];
        let key = encode_key("a\"b", &partition);
        assert_eq!(&key[..], br#"["a\"b",{"topic":"t","partition":3}]"#);
        assert_eq!(decode_key(&key), Some(partition));
        assert!(!encode_key("ab", &Vec::new()).starts_with(&key_prefix("a")));
    }

    #[test]
    fn the_latest_entry_counts_whatever_the_order_of_its_fields() {
        let mut stored = Stored::default();
        stored.apply(br#"["c",{"b":2,"a":1}]"#, Some(br#"{"at":5}"#), (0, 1));
        stored.apply(br#"["c",{"a":1,"b":2}]"#, Some(br#"{"at":7}"#), (0, 2));
        stored.apply(br#"["c",null]"#, Some(b"ignored"), (0, 3));
        let partition = vec![("b".into(), 2.into()), ("a".into(), 1.into())];
        assert_eq!(stored.parse().unwrap().get(&partition), Some(&vec![("at".into(), 7.into())]));
        stored.apply(br#"["c",{"a":1,"b":2}]"#, None, (0, 4));
        assert_eq!(stored.parse().unwrap().get(&partition), Some(&vec![("at".into(), 5.into())]));
        stored.apply(br#"["c",{}]"#, Some(b"[1"), (0, 5));
        assert!(stored.parse().unwrap_err().message.contains(r#"["c",{}]"#));
    }
}
