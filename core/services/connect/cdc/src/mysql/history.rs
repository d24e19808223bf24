//! The entries of the schema history: Debezium's records, with one more field.
//!
//! Each entry names the one before it, and an offset names the last one. So entries that an earlier run has written beyond its
//! committed offset do no harm, and a missing entry is noticed.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use klamm_connect_api::Position;
use klamm_wire::Str;
use serde_json::{Map, Value as Json, json};

use super::ddl::{Context, SqlMode};
use super::offset::{Offset, file_order};

/// One statement.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Entry {
    /// `history` is the id of this entry, which one of Debezium lacks. A snapshot's entry has `is_in_snapshot`.
    pub(super) position: Offset,
    pub(super) previous: Option<Str>,
    pub(super) sql: Str,
    pub(super) context: Context,
}

impl Entry {
    /// Returns `None` for a record of another connector, or of another format.
    pub(super) fn parse(record: &[u8], prefix: &str) -> Option<Self> {
        let json: Json =
            serde_json::from_slice(record).ok().filter(|it: &Json| it["source"]["server"] == prefix)?;
        let fields = json["position"].as_object()?.iter();
        let fields: Position = fields.map(|(name, value)| (name.as_str().into(), value.clone())).collect();
        let own = &json["klamm"];
        let context = Context {
            database: json["databaseName"].as_str().unwrap_or_default().into(),
            sql_mode: SqlMode(own["sqlMode"].as_u64().unwrap_or(0)),
            server_charset: own["serverCharset"].as_str().map(Str::from),
        };
        let (previous, sql) = (own["previous"].as_str().map(Str::from), json["ddl"].as_str()?.into());
        Some(Self { position: Offset::parse(&fields).ok()?, previous, sql, context })
    }

    pub(super) fn to_record(&self, prefix: &str, now_ms: i64) -> Bytes {
        let Context { database, sql_mode, server_charset } = &self.context;
        let position: Map<_, _> =
            self.position.fields().into_iter().map(|(name, it)| (name.to_string(), it)).collect();
        let record = json!({
            "source": {"server": prefix},
            "position": position,
            "ts_ms": now_ms,
            "databaseName": database,
            "ddl": self.sql,
            "klamm": {"previous": self.previous, "sqlMode": sql_mode.0, "serverCharset": server_charset},
        });
        record.to_string().into()
    }

    /// The GTIDs of a statement in the binlog are those before it. One of a snapshot has no server id.
    fn precedes(&self, offset: &Offset) -> bool {
        let own = &self.position;
        match (&own.gtids, offset.usable_gtids()) {
            (Some(before), Some(read)) => before.is_subset(read) && (own.server_id == 0 || before != read),
            (None, Some(_)) => true,
            _ => (file_order(&own.file), own.position) <= (file_order(&offset.file), offset.position),
        }
    }
}

/// The entries that apply at an offset, in order. `None` if the history is missing or incomplete.
pub(super) fn select(entries: Vec<Entry>, offset: &Offset) -> Option<Vec<Entry>> {
    let Some(last) = &offset.history else { return by_position(entries, offset) };
    let mut by_id: BTreeMap<Str, Entry> =
        entries.into_iter().filter_map(|entry| Some((entry.position.history.clone()?, entry))).collect();
    let (mut chain, mut next) = (Vec::new(), Some(last.clone()));
    while let Some(id) = next {
        let entry = by_id.remove(&id)?;
        next = entry.previous.clone();
        chain.push(entry);
    }
    chain.reverse();
    Some(chain)
}

/// For an offset that Debezium or an operator has written. A statement of the binlog that was recorded twice counts once.
fn by_position(mut entries: Vec<Entry>, offset: &Offset) -> Option<Vec<Entry>> {
    let mut seen = BTreeSet::new();
    entries.retain(|entry| {
        let Offset { file, position, is_in_snapshot, .. } = &entry.position;
        seen.retain(|_| !is_in_snapshot);
        entry.precedes(offset)
            && (*is_in_snapshot || seen.insert((file.clone(), *position, entry.sql.clone())))
    });
    (!entries.is_empty()).then_some(entries)
}
