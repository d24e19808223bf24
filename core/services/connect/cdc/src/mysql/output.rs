//! What the snapshot and the binlog decoder write to.

use std::sync::Arc;

use klamm_connect_api::{Cx, Kind, Schema, SourceRecord, Value};
use klamm_wire::Str;

use super::config::Setup;
use super::history::Entry;
use crate::debezium::{Emitter, optional, required, source_schema};

/// The records and history entries that the task has not passed on.
#[derive(Clone, Debug)]
pub(super) struct Output {
    pub(super) setup: Arc<Setup>,
    pub(super) emitter: Emitter,
    /// The schema of `source`.
    pub(super) source: Schema,
    pub(super) is_mariadb: bool,
    pub(super) records: Vec<SourceRecord>,
    pub(super) entries: Vec<Entry>,
}

/// Where and when a change has happened.
#[derive(Clone, Debug, Default)]
pub(super) struct Provenance {
    pub(super) micros: i64,
    pub(super) server_id: u32,
    pub(super) gtid: Option<Str>,
    pub(super) file: Str,
    pub(super) position: u64,
    pub(super) thread: Option<u32>,
    pub(super) query: Option<Str>,
}

impl Output {
    pub(super) fn new(cx: &mut Cx<'_>, setup: Arc<Setup>) -> Self {
        let fields = [
            optional("table", Kind::String),
            required("server_id", Kind::Int64),
            optional("gtid", Kind::String),
            required("file", Kind::String),
            required("pos", Kind::Int64),
            required("row", Kind::Int32),
            optional("thread", Kind::Int64),
            optional("query", Kind::String),
        ];
        let (emitter, source) =
            (Emitter::new(cx, &setup.options), source_schema(setup.options.flavor, fields));
        Self { setup, emitter, source, is_mariadb: false, records: Vec::new(), entries: Vec::new() }
    }

    /// The value of `source`.
    pub(super) fn source(
        &self,
        from: &Provenance,
        database: &Str,
        table: Option<&Str>,
        row: u64,
    ) -> Vec<Value> {
        let own = [
            text(table),
            Value::Int64(from.server_id.into()),
            text(from.gtid.as_ref()),
            Value::String(from.file.clone()),
            Value::Int64(from.position.cast_signed()),
            Value::Int32(row as i32),
            from.thread.map_or(Value::Null, |thread| Value::Int64(thread.into())),
            text(from.query.as_ref()),
        ];
        self.emitter.source(from.micros, database, Value::Null, own)
    }
}

pub(super) fn text(text: Option<&Str>) -> Value {
    text.cloned().map_or(Value::Null, Value::String)
}
