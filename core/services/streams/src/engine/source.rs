//! Source nodes: they decode input records and extract their timestamps.

use std::fmt;
use std::sync::Arc;

use dyn_clone::DynClone;
use klamm_client::producer::Header;

use super::Context;
use crate::error::{ErrorKind, Result};
use crate::record::{Data, Record};
use crate::serdes::{Requirement, Serde, SerdeContext, SerdeError};

/// A record of an input topic.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct RawRecord<'a> {
    /// Its offset.
    pub offset: i64,
    /// Milliseconds since the epoch; -1 if there is none.
    pub timestamp: i64,
    /// The key.
    pub key: Option<&'a [u8]>,
    /// The value.
    pub value: Option<&'a [u8]>,
    /// The headers.
    pub headers: &'a [Header],
}

type Extract<K, V> = dyn Fn(&Record<K, V>, i64) -> Result<i64, ErrorKind> + Send + Sync;

/// Chooses the timestamp of an input record.
pub struct TimestampExtractor<K, V>(Rule<K, V>);

enum Rule<K, V> {
    Fail,
    WallClock,
    Custom(Arc<Extract<K, V>>),
}

impl<K: Data, V: Data> TimestampExtractor<K, V> {
    /// The record's own timestamp; processing stops at a negative one. This is the default.
    pub fn fail_on_invalid() -> Self {
        Self(Rule::Fail)
    }

    /// The record's own timestamp; a record with a negative one is dropped.
    pub fn skip_on_invalid() -> Self {
        Self::new(|record, _| record.timestamp)
    }

    /// The record's own timestamp, or the partition's time in place of a negative one.
    pub fn partition_time_on_invalid() -> Self {
        Self::new(
            |record, partition_time| if record.timestamp < 0 { partition_time } else { record.timestamp },
        )
    }

    /// The system time.
    pub fn wall_clock() -> Self {
        Self(Rule::WallClock)
    }

    /// A function of the decoded record and of the highest timestamp of its partition so far, which is -1 at first. The record
    /// is dropped if the result is negative.
    pub fn new(extract: impl Fn(&Record<K, V>, i64) -> i64 + Send + Sync + 'static) -> Self {
        Self::fallible(move |record, partition_time| Ok(extract(record, partition_time)))
    }

    /// [`Self::new`] with a function that can fail. The handler for that kind of error decides what happens.
    pub fn fallible(
        extract: impl Fn(&Record<K, V>, i64) -> Result<i64, ErrorKind> + Send + Sync + 'static,
    ) -> Self {
        Self(Rule::Custom(Arc::new(extract)))
    }
}

impl<K, V> Clone for TimestampExtractor<K, V> {
    fn clone(&self) -> Self {
        Self(match &self.0 {
            Rule::Fail => Rule::Fail,
            Rule::WallClock => Rule::WallClock,
            Rule::Custom(extract) => Rule::Custom(extract.clone()),
        })
    }
}

impl<K, V> fmt::Debug for TimestampExtractor<K, V> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("TimestampExtractor")
    }
}

/// What a source needs to decode a record.
pub(crate) struct Decoding<'a> {
    pub(super) record: &'a RawRecord<'a>,
    pub(super) key: SerdeContext<'a>,
    pub(super) partition_time: i64,
    pub(super) now_ms: i64,
}

/// Why a record was not decoded.
pub(crate) enum Undecoded {
    Pending(Requirement),
    Failed(ErrorKind),
}

/// A [`Source`] without its types. A task has one clone for each topic of the node.
pub(crate) trait AnySource: DynClone + Send + Sync {
    /// Decodes a record and keeps it, unless the returned timestamp is negative.
    fn decode(&mut self, input: &Decoding<'_>) -> Result<i64, Undecoded>;
    /// Forwards the record that it keeps.
    fn forward(&mut self, cx: &mut Context<'_>) -> Result<()>;
}

dyn_clone::clone_trait_object!(AnySource);

/// A source node.
#[derive(Clone)]
pub(crate) struct Source<K, V> {
    key: Serde<K>,
    value: Serde<V>,
    extractor: TimestampExtractor<K, V>,
    head: Option<Record<K, V>>,
}

impl<K: Data, V: Data> Source<K, V> {
    pub(crate) fn new(key: Serde<K>, value: Serde<V>, extractor: TimestampExtractor<K, V>) -> Self {
        Self { key, value, extractor, head: None }
    }
}

impl<K: Data, V: Data> AnySource for Source<K, V> {
    fn decode(&mut self, input: &Decoding<'_>) -> Result<i64, Undecoded> {
        let raw = input.record;
        let key = raw.key.map(|key| self.key.deserialize(&input.key, key));
        let key = key.transpose().map_err(|error| undecoded("key", error))?;
        let value = raw
            .value
            .map(|value| self.value.deserialize(&SerdeContext { is_key: false, ..input.key }, value));
        let value = value.transpose().map_err(|error| undecoded("value", error))?;
        let record = Record { key, value, timestamp: raw.timestamp, headers: raw.headers.to_vec() };
        let timestamp = match &self.extractor.0 {
            Rule::Fail if raw.timestamp < 0 => return Err(invalid_timestamp(raw.timestamp)),
            Rule::Fail => raw.timestamp,
            Rule::WallClock => input.now_ms,
            Rule::Custom(extract) => extract(&record, input.partition_time).map_err(Undecoded::Failed)?,
        };
        self.head = (timestamp >= 0).then(|| record.with_timestamp(timestamp));
        Ok(timestamp)
    }

    fn forward(&mut self, cx: &mut Context<'_>) -> Result<()> {
        self.head.take().map_or(Ok(()), |record| cx.forward(record))
    }
}

fn undecoded(part: &str, error: SerdeError) -> Undecoded {
    match error {
        SerdeError::Pending(requirement) => Undecoded::Pending(requirement),
        _ => Undecoded::Failed(ErrorKind::of_serde(&error, |reason| {
            ErrorKind::Deserialization(format!("the {part}: {reason}"))
        })),
    }
}

fn invalid_timestamp(timestamp: i64) -> Undecoded {
    Undecoded::Failed(ErrorKind::Fatal(format!(
        "the record has the invalid timestamp {timestamp}; choose another TimestampExtractor to process it"
    )))
}
