//! The field `source` of events, and the events of logical decoding messages.

use std::fmt::Write as _;

use bytes::Bytes;
use klamm_connect_api::{Data, Field, Kind, Record, Schema, SourceRecord, Value};
use klamm_wire::Str;

use super::Lsn;
use super::config::Settings;
use crate::debezium::types::named;
use crate::debezium::{BinaryMode, Emitter, TableId, optional, required, transaction_field};

/// What the events of one transaction or snapshot have in common.
#[derive(Clone, Debug)]
pub(super) struct Source {
    database: Str,
    pub(super) micros: i64,
    pub(super) xid: Option<i64>,
    /// The replication origin, for a transaction that came from another server.
    pub(super) origin: Option<(Str, Lsn)>,
    buffer: String,
}

impl Source {
    pub(super) fn new(settings: &Settings) -> Self {
        Self {
            database: settings.database.clone(),
            micros: 0,
            xid: None,
            origin: None,
            buffer: String::new(),
        }
    }

    pub(super) fn value(
        &mut self,
        emitter: &Emitter,
        table: Option<&TableId>,
        lsn: Lsn,
        last_commit: Option<Lsn>,
    ) -> Vec<Value> {
        self.buffer.clear();
        _ = match last_commit {
            Some(commit) => write!(self.buffer, "[\"{}\",\"{}\"]", commit.0, lsn.0),
            None => write!(self.buffer, "[null,\"{}\"]", lsn.0),
        };
        let own = [
            Value::String(table.map(|id| id.namespace.clone()).unwrap_or_default()),
            Value::String(table.map(|id| id.name.clone()).unwrap_or_default()),
            self.xid.map_or(Value::Null, Value::Int64),
            Value::Int64(lsn.signed()),
            Value::Null,
            self.origin.as_ref().map_or(Value::Null, |(name, _)| Value::String(name.clone())),
            self.origin.as_ref().map_or(Value::Null, |(_, lsn)| Value::Int64(lsn.signed())),
        ];
        emitter.source(self.micros, &self.database, self.buffer.as_str().into(), own)
    }
}

/// Makes the records of `pg_logical_emit_message`.
#[derive(Clone, Debug)]
pub(super) struct Messages {
    topic: Str,
    key: Schema,
    value: Schema,
    binary: BinaryMode,
}

impl Messages {
    pub(super) fn new(settings: &Settings) -> Self {
        let structure = |name: &str, fields| {
            named(Kind::Struct(fields), &format!("io.debezium.connector.postgresql.{name}"))
        };
        let (binary, prefix) = (settings.options.binary, optional("prefix", Kind::String));
        let message = vec![prefix.clone(), Field::new("content", binary.schema().with_optional(true))];
        let fields = vec![
            required("op", Kind::String),
            optional("ts_ms", Kind::Int64),
            Field::new("source", settings.source.clone()),
            transaction_field(),
            Field::new("message", structure("Message", message)),
        ];
        let topic = format!("{}.message", settings.options.prefix).into();
        Self {
            topic,
            key: structure("MessageKey", vec![prefix]),
            value: structure("MessageValue", fields),
            binary,
        }
    }

    pub(super) fn record(
        &self,
        emitter: &mut Emitter,
        prefix: &str,
        content: &[u8],
        source: Vec<Value>,
        now_ms: i64,
    ) -> SourceRecord {
        let message = Value::Struct(vec![prefix.into(), self.binary.value(Bytes::copy_from_slice(content))]);
        let transaction = emitter.count(&"LOGICAL_DECODING_MESSAGE".into());
        let value = Value::Struct(vec![
            "m".into(),
            Value::Int64(now_ms),
            Value::Struct(source),
            transaction,
            message,
        ]);
        let key = Data::new(self.key.clone(), Value::Struct(vec![prefix.into()]));
        emitter.wrap(Record::new(self.topic.clone(), key, Data::new(self.value.clone(), value)))
    }
}
