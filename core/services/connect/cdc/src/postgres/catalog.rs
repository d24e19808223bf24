//! The queries on the system catalogs, and their results.
//!
//! The texts are public for the simulator's model of the server, which answers them with the same columns.

use std::collections::BTreeMap;

use klamm_connect_api::Error;
use klamm_connect_database::{Param, Row, Rows, Statement};
use klamm_wire::Str;

use super::Lsn;
use super::config::Settings;
use crate::debezium::TableId;

/// `wal_level`, the version, the end of the log, the next transaction id, the scale of `money`, and the number of free slots.
pub const SERVER: &str = "\
    SELECT current_setting('wal_level'), current_setting('server_version_num'), \
        CASE WHEN pg_is_in_recovery() THEN pg_last_wal_replay_lsn() ELSE pg_current_wal_lsn() END, \
        txid_snapshot_xmax(txid_current_snapshot()), scale(1::money::numeric), \
        current_setting('max_replication_slots')::int - (SELECT count(*) FROM pg_replication_slots)";

/// Of the slot `$1`: whether it is for `pgoutput` in this database, its process, its confirmed position, and whether it is invalidated.
pub const SLOT: &str = "\
    SELECT plugin = 'pgoutput' AND database = current_database(), active_pid, confirmed_flush_lsn::text, \
        to_jsonb(s) ->> 'wal_status' = 'lost' \
    FROM pg_replication_slots s WHERE slot_name = $1::text";

/// Drops the slot `$1`.
pub const DROP_SLOT: &str = "SELECT pg_drop_replication_slot($1::text::name)::text";

/// Of the publication `$1`: whether it is for all tables.
pub const PUBLICATION: &str = "SELECT puballtables FROM pg_publication WHERE pubname = $1::text";

/// Of each table: its OID, schema and name; whether it is partitioned, logged, readable and lockable; and whether the publication
/// `$1` lists it, and publishes it; the table whose partition it is; and whether the publication has `publish_via_partition_root`.
pub const TABLES: &str = "\
    SELECT c.oid::int8, n.nspname::text, c.relname::text, c.relkind = 'p', c.relpersistence = 'p', \
        has_schema_privilege(n.oid, 'USAGE') AND has_any_column_privilege(c.oid, 'SELECT'), \
        has_table_privilege(c.oid, 'SELECT'), \
        c.oid IN (SELECT r.prrelid FROM pg_publication_rel r JOIN pg_publication p ON p.oid = r.prpubid \
            WHERE p.pubname = $1::text), \
        (n.nspname, c.relname) IN (SELECT schemaname, tablename FROM pg_publication_tables WHERE pubname = $1::text), \
    (SELECT inhparent::int8 FROM pg_inherits WHERE inhrelid = c.oid AND c.relispartition), \
    EXISTS (SELECT FROM pg_publication p WHERE pubname = $1::text AND to_jsonb(p) ->> 'pubviaroot' = 'true') \
    FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace \
    WHERE c.relkind IN ('r', 'p') AND c.relpersistence <> 't' AND n.nspname NOT IN ('pg_catalog', 'information_schema') \
        AND c.relname <> 'spatial_ref_sys' \
    ORDER BY n.nspname, c.relname";

/// Of each column of the tables `$1`: the table's OID, the name, the type's OID and modifier, whether it is `NOT NULL`, its default,
/// and its position in the primary key, or else in the first unique index that covers all rows.
pub const COLUMNS: &str = "\
    SELECT a.attrelid::int8, a.attname::text, a.atttypid::int8, a.atttypmod, a.attnotnull OR t.typnotnull, \
        pg_get_expr(d.adbin, d.adrelid), \
        (SELECT array_position((i.indkey::int2[])[0:i.indnkeyatts - 1], a.attnum) \
            FROM pg_index i JOIN pg_class c ON c.oid = i.indexrelid \
            WHERE i.indrelid = a.attrelid AND i.indisunique AND i.indexprs IS NULL AND i.indpred IS NULL AND (i.indisvalid OR i.indisprimary) \
            ORDER BY i.indisprimary DESC, c.relname LIMIT 1) \
    FROM pg_attribute a JOIN pg_type t ON t.oid = a.atttypid \
        LEFT JOIN pg_attrdef d ON d.adrelid = a.attrelid AND d.adnum = a.attnum \
    WHERE a.attrelid = ANY ($1::text::oid[]) AND a.attnum > 0 AND NOT a.attisdropped \
    ORDER BY a.attrelid, a.attnum";

/// Of the types of the tables `$1`, the types `$2`, and the types inside them: the OID, the name, the kind (`typtype`, or `a` for an
/// array), the OID of the base type or element, a domain's modifier, and an enum's labels.
pub const TYPES: &str = "\
    WITH RECURSIVE used(oid) AS ( \
        SELECT atttypid FROM pg_attribute WHERE attrelid = ANY ($1::text::oid[]) AND attnum > 0 \
        UNION SELECT unnest($2::text::oid[]) \
        UNION SELECT greatest(t.typbasetype, t.typelem) FROM pg_type t JOIN used u ON u.oid = t.oid) \
    SELECT t.oid::int8, t.typname::text, CASE WHEN t.typinput = 'array_in'::regproc THEN 'a' ELSE t.typtype::text END, \
        (CASE WHEN t.typtype = 'd' THEN t.typbasetype ELSE t.typelem END)::int8, t.typtypmod, \
        (SELECT string_agg(enumlabel::text, ',' ORDER BY enumsortorder) FROM pg_enum WHERE enumtypid = t.oid) \
    FROM pg_type t JOIN used u ON u.oid = t.oid";

/// The ids of the transactions that a new query does not see yet.
#[doc(hidden)]
pub const RUNNING: &str =
    "SELECT transactionid::text FROM pg_locks WHERE locktype = 'transactionid' AND granted";

/// The end of the log that a slot can deliver.
#[doc(hidden)]
pub const FLUSHED: &str =
    "SELECT CASE WHEN pg_is_in_recovery() THEN pg_last_wal_replay_lsn() ELSE pg_current_wal_flush_lsn() END";

pub(super) fn malformed() -> Error {
    Error::new("The server has returned an unexpected result for a query on its catalogs")
}

fn oid(row: Row<'_>, column: usize) -> Option<u32> {
    row.integer(column)?.try_into().ok()
}

/// Parses each row of the result at `index`.
fn each<T>(results: &[Rows], index: usize, parse: impl Fn(Row<'_>) -> Option<T>) -> Result<Vec<T>, Error> {
    results.get(index).and_then(|rows| rows.iter().map(parse).collect()).ok_or_else(malformed)
}

fn oids(oids: impl IntoIterator<Item = u32>) -> Param {
    let items: Vec<String> = oids.into_iter().map(|oid| oid.to_string()).collect();
    format!("{{{}}}", items.join(",")).as_str().into()
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Server {
    pub(super) is_logical: bool,
    pub(super) major_version: i64,
    pub(super) log_end: Lsn,
    pub(super) next_xid: i64,
    pub(super) money_scale: i32,
    pub(super) has_free_slot: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Slot {
    pub(super) is_usable: bool,
    pub(super) process: Option<i64>,
    pub(super) confirmed: Lsn,
    pub(super) is_invalidated: bool,
}

impl Slot {
    pub(super) fn query(settings: &Settings) -> Statement {
        Statement::with(SLOT, vec![Param::Text(settings.slot.clone())])
    }

    pub(super) fn parse(results: &[Rows], index: usize) -> Result<Option<Self>, Error> {
        let slot = |row: Row<'_>| {
            let confirmed = row.text(2).map_or(Some(Lsn(0)), Lsn::parse)?;
            Some(Self {
                is_usable: row.is_true(0),
                process: row.integer(1),
                confirmed,
                is_invalidated: row.is_true(3),
            })
        };
        Ok(each(results, index, slot)?.pop())
    }
}

/// A table that the filters admit.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Captured {
    pub(super) oid: u32,
    pub(super) id: TableId,
    pub(super) is_partitioned: bool,
    pub(super) is_logged: bool,
    pub(super) is_readable: bool,
    pub(super) is_lockable: bool,
    pub(super) is_listed: bool,
    pub(super) is_published: bool,
    pub(super) parent: Option<u32>,
}

/// The tables of the database.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Tables {
    pub(super) captured: Vec<Captured>,
    /// Whether the publication lists a table that is not captured.
    pub(super) lists_others: bool,
    /// The partitioned tables and partitions that are not captured.
    pub(super) relatives: Vec<Captured>,
    pub(super) is_published_via_root: bool,
}

impl Tables {
    pub(super) fn query(settings: &Settings) -> Statement {
        Statement::with(TABLES, vec![Param::Text(settings.publication.clone())])
    }

    pub(super) fn parse(settings: &Settings, results: &[Rows], index: usize) -> Result<Self, Error> {
        let table = |row: Row<'_>| {
            Some(Captured {
                oid: oid(row, 0)?,
                id: TableId { namespace: row.text(1)?.into(), name: row.text(2)?.into() },
                is_partitioned: row.is_true(3),
                is_logged: row.is_true(4),
                is_readable: row.is_true(5),
                is_lockable: row.is_true(6),
                is_listed: row.is_true(7),
                is_published: row.is_true(8),
                parent: oid(row, 9),
            })
        };
        let is_published_via_root =
            results.get(index).and_then(|rows| rows.row(0)).is_some_and(|row| row.is_true(10));
        let mut tables = Self { is_published_via_root, ..Self::default() };
        for table in each(results, index, table)? {
            if settings.options.captures(&table.id)? {
                tables.captured.push(table);
            } else {
                tables.lists_others |= table.is_listed;
                tables.relatives.extend(Some(table).filter(|it| it.is_partitioned || it.parent.is_some()));
            }
        }
        Ok(tables)
    }
}

/// The state of the server when the connector connects.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Inspection {
    pub(super) slot: Option<Slot>,
    pub(super) server: Server,
    /// If the publication exists, whether it is for all tables.
    pub(super) publication: Option<bool>,
    pub(super) tables: Tables,
}

impl Inspection {
    pub(super) fn queries(settings: &Settings) -> Vec<Statement> {
        vec![
            Statement::new("SET IntervalStyle = 'postgres'"),
            Slot::query(settings),
            Statement::new(SERVER),
            Statement::with(PUBLICATION, vec![Param::Text(settings.publication.clone())]),
            Tables::query(settings),
        ]
    }

    pub(super) fn parse(settings: &Settings, results: &[Rows]) -> Result<Self, Error> {
        let server = |row: Row<'_>| {
            Some(Server {
                is_logical: row.text(0)? == "logical",
                major_version: row.integer(1)? / 10_000,
                log_end: Lsn::parse(row.text(2)?)?,
                next_xid: row.integer(3)?,
                money_scale: row.integer(4)?.try_into().ok()?,
                has_free_slot: row.integer(5)? > 0,
            })
        };
        Ok(Self {
            slot: Slot::parse(results, 1)?,
            server: each(results, 2, server)?.pop().ok_or_else(malformed)?,
            publication: each(results, 3, |row| Some(row.is_true(0)))?.pop(),
            tables: Tables::parse(settings, results, 4)?,
        })
    }
}

/// A column.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Attribute {
    pub(super) name: Str,
    pub(super) type_oid: u32,
    pub(super) modifier: i32,
    pub(super) is_optional: bool,
    pub(super) default: Option<Str>,
    pub(super) key_position: Option<i64>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum TypeKind {
    Base,
    /// The base type and its modifier.
    Domain(u32, i32),
    Array(u32),
    /// The labels, separated by commas.
    Enum(Str),
    Range,
    Other,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Type {
    pub(super) name: Str,
    pub(super) kind: TypeKind,
}

/// The columns of some tables, and their types.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Description {
    columns: BTreeMap<u32, Vec<Attribute>>,
    pub(super) types: BTreeMap<u32, Type>,
}

impl Description {
    /// `types` are wanted in addition to those that the tables have now.
    pub(super) fn queries(
        tables: impl IntoIterator<Item = u32>,
        types: impl IntoIterator<Item = u32>,
    ) -> [Statement; 2] {
        let tables = oids(tables);
        [Statement::with(COLUMNS, vec![tables.clone()]), Statement::with(TYPES, vec![tables, oids(types)])]
    }

    /// Reads the last two results.
    pub(super) fn parse(results: &[Rows]) -> Result<Self, Error> {
        let attribute = |row: Row<'_>| {
            let attribute = Attribute {
                name: row.text(1)?.into(),
                type_oid: oid(row, 2)?,
                modifier: row.integer(3)?.try_into().ok()?,
                is_optional: !row.is_true(4),
                default: row.text(5).map(Str::from),
                key_position: row.integer(6),
            };
            Some((oid(row, 0)?, attribute))
        };
        let kind = |row: Row<'_>| {
            Some(match row.text(2)? {
                "b" => TypeKind::Base,
                "d" => TypeKind::Domain(oid(row, 3)?, row.integer(4)?.try_into().ok()?),
                "a" => TypeKind::Array(oid(row, 3)?),
                "e" => TypeKind::Enum(row.text(5).unwrap_or_default().into()),
                "r" => TypeKind::Range,
                _ => TypeKind::Other,
            })
        };
        let first = results.len().saturating_sub(2);
        let types = each(results, first + 1, |row| {
            Some((oid(row, 0)?, Type { name: row.text(1)?.into(), kind: kind(row)? }))
        })?;
        let mut columns: BTreeMap<u32, Vec<Attribute>> = BTreeMap::new();
        for (table, attribute) in each(results, first, attribute)? {
            columns.entry(table).or_default().push(attribute);
        }
        Ok(Self { columns, types: types.into_iter().collect() })
    }

    /// Empty for a table that no longer exists.
    pub(super) fn columns(&self, table: u32) -> &[Attribute] {
        self.columns.get(&table).map_or(&[], Vec::as_slice)
    }
}
