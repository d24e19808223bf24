//! A record as Redis commands.

use bytes::Bytes;
use klamm_connect_api::{Data, Error, Record, Value};

use crate::calls::RedisCommand;
use crate::values;

const TTL_HEADER: &str = "redis.key.ttl";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Structure {
    String,
    Hash,
    Json,
    Deletion,
    Stream,
    /// A list or set of the records' keys, with the command that adds one.
    Members(&'static str),
    SortedSet,
    TimeSeries,
}

impl Structure {
    pub(super) fn command(self) -> &'static str {
        match self {
            Self::String => "SET",
            Self::Hash => "HSET",
            Self::Json => "JSON.SET",
            Self::Deletion => "DEL",
            Self::Stream => "XADD",
            Self::Members(command) => command,
            Self::SortedSet => "ZADD",
            Self::TimeSeries => "TS.ADD",
        }
    }

    /// Whether all records of a keyspace go to one Redis key.
    fn is_collection(self) -> bool {
        !matches!(self, Self::String | Self::Hash | Self::Json | Self::Deletion)
    }
}

#[derive(Clone, Debug)]
pub(super) struct Encoder {
    pub(super) structure: Structure,
    pub(super) keyspace: String,
    pub(super) separator: String,
    /// 0 is no expiry.
    pub(super) ttl_seconds: u32,
    pub(super) replaces_null: bool,
}

impl Encoder {
    /// There are none for a tombstone in a collection.
    pub(super) fn commands(&self, record: &Record) -> Result<Vec<RedisCommand>, Error> {
        let is_deletion = record.value.value.is_null() || self.structure == Structure::Deletion;
        if is_deletion && self.structure.is_collection() {
            return Ok(Vec::new());
        }
        let key = self.key(record)?;
        if is_deletion {
            return Ok(vec![vec!["DEL".into(), key]]);
        }
        let write = [vec![self.structure.command().into(), key.clone()], self.arguments(record)?].concat();
        let expire =
            self.ttl_seconds(record)?.map(|seconds| vec!["EXPIRE".into(), key, seconds.to_string().into()]);
        Ok([write].into_iter().chain(expire).collect())
    }

    fn key(&self, record: &Record) -> Result<Bytes, Error> {
        let keyspace = self.keyspace.replace("${topic}", &record.topic);
        match (self.structure.is_collection(), keyspace.is_empty()) {
            (true, _) => Ok(keyspace.into()),
            (false, true) => member(&record.key),
            (false, false) => {
                Ok([keyspace.as_bytes(), self.separator.as_bytes(), &member(&record.key)?].concat().into())
            }
        }
    }

    fn arguments(&self, record: &Record) -> Result<Vec<Bytes>, Error> {
        let (key, value) = (&record.key, &record.value);
        let content =
            || values::raw(&value.value).map_or_else(|| values::json(value, self.replaces_null), Ok);
        Ok(match self.structure {
            Structure::String => vec![content()?],
            Structure::Json => vec!["$".into(), content()?],
            Structure::Hash => pairs(value)?,
            Structure::Stream => [vec!["*".into()], pairs(value)?].concat(),
            Structure::Members(_) => vec![member(key)?],
            Structure::SortedSet => vec![values::text(value)?, member(key)?],
            Structure::TimeSeries => vec![member(key)?, values::text(value)?],
            Structure::Deletion => Vec::new(),
        })
    }

    fn ttl_seconds(&self, record: &Record) -> Result<Option<u32>, Error> {
        let parse = |data| str::from_utf8(&values::text(data).ok()?).ok()?.trim().parse::<i32>().ok();
        let invalid = || Error::data(format!("The header {TTL_HEADER} must be a number of seconds"));
        let header = record.headers.iter().find(|header| &*header.name == TTL_HEADER);
        let seconds = header.map(|header| parse(&header.data).ok_or_else(invalid)).transpose()?;
        let seconds = seconds.filter(|seconds| *seconds > 0).map_or(self.ttl_seconds, i32::unsigned_abs);
        Ok((seconds > 0).then_some(seconds))
    }
}

fn member(key: &Data) -> Result<Bytes, Error> {
    if key.value.is_null() { Err(Error::data("The key is null")) } else { values::text(key) }
}

/// Names and values. As in the original, null is empty in a struct, and `null` in a map.
fn pairs(data: &Data) -> Result<Vec<Bytes>, Error> {
    let mut pairs = Vec::new();
    for (name, field) in values::fields(data)? {
        let is_empty = field.value.is_null() && matches!(data.value, Value::Struct(_));
        pairs.extend([name, if is_empty { Bytes::new() } else { values::text(&field)? }]);
    }
    if pairs.is_empty() { Err(Error::data("The value has no fields")) } else { Ok(pairs) }
}
