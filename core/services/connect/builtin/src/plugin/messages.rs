//! The messages of the plugin protocol. Keys and values have the form that `JsonConverter` gives them.

use std::sync::Arc;
use std::task::Poll;

use bytes::Bytes;
use klamm_connect_api::{Config, Cx, Error, Position, SinkRecord, SourceOffsets, SourceRecord, TaskContext};
use klamm_connect_transforms::Converters;
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;
use serde_json::{Map, Value, json};

use super::TASK_COUNT;

pub(super) const VERSION: u32 = 1;

/// A request that has not been answered.
#[derive(Clone, Debug)]
pub(super) struct Request {
    pub(super) name: &'static str,
    /// The type of its response.
    pub(super) response: &'static str,
    pub(super) line: Bytes,
}

impl Request {
    pub(super) fn start(context: &TaskContext) -> Self {
        let mut config = context.config.clone();
        let tasks: u32 = config.remove(TASK_COUNT).and_then(|count| count.parse().ok()).unwrap_or(1);
        let fields = json!({
            "version": VERSION, "connector": context.id.connector, "task": context.id.task, "tasks": tasks,
            "config": config, "offsets": offsets(&context.offsets),
        });
        Self::new("start", "ready", fields)
    }

    pub(super) fn poll() -> Self {
        Self::new("poll", "records", json!({}))
    }

    pub(super) fn commit(committed: &SourceOffsets) -> Self {
        Self::new("commit", "ok", json!({ "offsets": offsets(committed) }))
    }

    /// `records` are in JSON.
    pub(super) fn put(records: &[Vec<u8>]) -> Self {
        let line = [br#"{"type":"put","records":["#.as_slice(), &records.join(&b','), b"]}\n"].concat();
        Self { name: "put", response: "ok", line: line.into() }
    }

    pub(super) fn flush() -> Self {
        Self::new("flush", "ok", json!({}))
    }

    pub(super) fn stop() -> Self {
        Self::new("stop", "ok", json!({}))
    }

    fn new(name: &'static str, response: &'static str, mut fields: Value) -> Self {
        fields["type"] = name.into();
        Self { name, response, line: format!("{fields}\n").into() }
    }
}

fn offsets(offsets: &SourceOffsets) -> Value {
    let object =
        |it: &Position| it.iter().map(|(key, value)| (key.to_string(), value.clone())).collect::<Map<_, _>>();
    offsets
        .iter()
        .map(|(partition, offset)| json!({ "partition": object(partition), "offset": object(offset) }))
        .collect()
}

/// Any response. An unknown field is an error, because a misspelled one would change the data.
#[derive(Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(super) struct Response {
    #[serde(rename = "type")]
    pub(super) name: String,
    pub(super) version: Option<u32>,
    pub(super) schemas: bool,
    pub(super) records: Vec<Produced>,
    pub(super) rejected: Vec<Rejected>,
    pub(super) message: String,
    pub(super) retriable: bool,
}

/// A record of a source.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Produced {
    topic: String,
    partition: Option<i32>,
    timestamp: Option<i64>,
    key: Option<Box<RawValue>>,
    value: Option<Box<RawValue>>,
    #[serde(default)]
    headers: Vec<Header>,
    #[serde(default)]
    source_partition: Map<String, Value>,
    #[serde(default)]
    source_offset: Map<String, Value>,
}

/// A record of the last `put` that the external system has refused.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Rejected {
    pub(super) index: usize,
    pub(super) message: String,
}

#[derive(Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
struct Header {
    name: String,
    value: Option<Box<RawValue>>,
}

/// A record for a sink.
#[derive(Serialize)]
struct Consumed<'a> {
    topic: &'a str,
    kafka_topic: &'a str,
    kafka_partition: i32,
    kafka_offset: i64,
    timestamp: Option<i64>,
    key: Option<Box<RawValue>>,
    value: Option<Box<RawValue>>,
    headers: Vec<Header>,
}

/// Converts records from and to JSON.
#[derive(Clone, Debug)]
pub(super) struct Format {
    converters: Converters,
    /// Consecutive records of one source partition share it.
    partition: Arc<Position>,
}

impl Format {
    pub(super) fn new(has_schemas: bool) -> Result<Self, Error> {
        let mut config = Config::new();
        for (role, has_schemas) in [("key", has_schemas), ("value", has_schemas), ("header", false)] {
            let mut set =
                |key, value: &str| config.insert(format!("{role}.converter{key}"), value.to_owned());
            set("", "JsonConverter");
            set(".schemas.enable", &has_schemas.to_string());
            set(".decimal.format", "NUMERIC");
            set(".replace.null.with.default", "false");
        }
        Ok(Self { converters: Converters::new(&config, &Config::new())?, partition: Arc::default() })
    }

    pub(super) fn read(&mut self, cx: &mut Cx<'_>, it: Produced) -> Result<SourceRecord, Error> {
        if it.topic.is_empty()
            || it.partition.is_some_and(i32::is_negative)
            || it.timestamp.is_some_and(i64::is_negative)
        {
            return Err(Error::data("its topic is empty, or its partition or timestamp is negative"));
        }
        let bytes =
            |json: Option<Box<RawValue>>| json.map(|json| Bytes::from(Box::<str>::from(json).into_string()));
        let headers: Vec<_> = it.headers.into_iter().map(|it| (it.name.into(), bytes(it.value))).collect();
        let (key, value) = (bytes(it.key), bytes(it.value));
        let decoded = self.converters.decode(cx, &it.topic.into(), key.as_ref(), value.as_ref(), &headers);
        let mut record = ready(decoded.map_err(Error::data)?);
        (record.partition, record.timestamp) = (it.partition, it.timestamp);
        let partition = position(it.source_partition)?;
        if partition != *self.partition {
            self.partition = Arc::new(partition);
        }
        Ok(SourceRecord::new(record, self.partition.clone(), position(it.source_offset)?))
    }

    pub(super) fn write(&mut self, cx: &mut Cx<'_>, it: &SinkRecord) -> Result<Vec<u8>, Error> {
        let encoded = ready(self.converters.encode(cx, &it.record).map_err(|failure| failure.error)?);
        let json = |bytes: Option<Bytes>| {
            bytes.map(|it| serde_json::from_slice(&it)).transpose().map_err(Error::data)
        };
        let headers = encoded.headers.into_iter();
        let headers = headers.map(|(name, value)| Ok(Header { name: name.to_string(), value: json(value)? }));
        let consumed = Consumed {
            topic: &it.record.topic,
            kafka_topic: &it.topic,
            kafka_partition: it.partition,
            kafka_offset: it.offset,
            timestamp: it.record.timestamp,
            key: json(encoded.key)?,
            value: json(encoded.value)?,
            headers: headers.collect::<Result<_, Error>>()?,
        };
        serde_json::to_vec(&consumed).map_err(Error::data)
    }
}

fn position(fields: Map<String, Value>) -> Result<Position, Error> {
    if fields.values().any(|value| value.is_object() || value.is_array()) {
        return Err(Error::data("its source_partition or source_offset contains an object or an array"));
    }
    Ok(fields.into_iter().map(|(key, value)| (key.into(), value)).collect())
}

fn ready<T>(conversion: Poll<T>) -> T {
    match conversion {
        Poll::Ready(result) => result,
        Poll::Pending => unreachable!("the JSON converter does not wait"),
    }
}
