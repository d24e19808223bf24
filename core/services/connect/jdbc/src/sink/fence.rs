//! Keeps an old transaction from undoing a newer one.
//!
//! A transaction whose reply was lost may still commit, and holds its locks until then. A newer write of the same row waits for it, but
//! PostgreSQL's `DELETE` does not wait for a row that is being inserted. So a transaction that may delete first takes an advisory lock
//! for each of its partitions.
//!
//! Locks do not stop a task that was paused, has lost its partitions, and then starts a transaction. The offsets table does: each
//! transaction advances the offsets of its partitions from the values that its task has read, or else rolls back.

use std::collections::BTreeMap;

use klamm_connect_api::{Kind, Schema};
use klamm_connect_database::{Dialect, Param, Rows, Statement, TableName};
use klamm_wire::Str;

use super::change::Partition;
use super::ddl::NewColumn;

pub(super) const PRIVILEGES: [&str; 3] = ["SELECT", "INSERT", "UPDATE"];
const LOCKS_PER_STATEMENT: usize = 32;

/// By partition, the offset of the next record.
pub(super) type Offsets = BTreeMap<Partition, i64>;

/// The statements that lock partitions on PostgreSQL.
pub(super) fn locks(connector: &str, partitions: &Offsets) -> Vec<Statement> {
    let name =
        |(topic, partition): &Partition| Param::Text(format!("{connector}/{topic}/{partition}").into());
    let names: Vec<_> = partitions.keys().map(name).collect();
    let statement = |names: &[Param]| {
        let calls: Vec<_> =
            (1..=names.len()).map(|n| format!("pg_advisory_xact_lock(hashtext(${n}))")).collect();
        Statement::with(format!("SELECT {}", calls.join(", ")), names.to_vec())
    };
    names.chunks(LOCKS_PER_STATEMENT).map(statement).collect()
}

#[derive(Clone, Debug)]
pub(super) struct OffsetsTable {
    pub(super) name: TableName,
    dialect: Dialect,
    connector: Str,
    /// What the table had when it was last read or written.
    pub(super) stored: Offsets,
}

impl OffsetsTable {
    pub(super) fn new(name: TableName, dialect: Dialect, connector: Str) -> Self {
        Self { name, dialect, connector, stored: Offsets::new() }
    }

    pub(super) fn columns() -> Vec<NewColumn> {
        let column =
            |name: &str, kind, is_key| NewColumn { name: name.into(), schema: Schema::new(kind), is_key };
        vec![
            column("connector", Kind::String, true),
            column("kafka_topic", Kind::String, true),
            column("kafka_partition", Kind::Int32, true),
            column("next_offset", Kind::Int64, false),
        ]
    }

    /// Two statements for each partition, whose results [`OffsetsTable::on_loaded`] reads.
    pub(super) fn load(&self, partitions: &[Partition]) -> Vec<Statement> {
        let table = self.name.quoted(self.dialect);
        let [first, second, third] = [0, 1, 2].map(|index| self.dialect.placeholder(index));
        let unless_present = match self.dialect {
            Dialect::Postgres => "ON CONFLICT (connector, kafka_topic, kafka_partition) DO NOTHING",
            Dialect::MySql => "ON DUPLICATE KEY UPDATE connector = connector",
        };
        let insert = format!(
            "INSERT INTO {table} (connector, kafka_topic, kafka_partition, next_offset) \
             VALUES ({first},{second},{third},0) {unless_present}"
        );
        let select = format!("SELECT next_offset FROM {table} WHERE {}", self.condition(0));
        let both = |partition| {
            [&insert, &select].map(|sql| Statement::with(sql.as_str(), self.key(partition).into()))
        };
        partitions.iter().flat_map(both).collect()
    }

    pub(super) fn on_loaded(&mut self, partitions: Vec<Partition>, results: &[Rows]) {
        let offsets =
            results.iter().skip(1).step_by(2).map(|rows| rows.row(0).and_then(|row| row.integer(0)));
        self.stored.extend(partitions.into_iter().zip(offsets.map(Option::unwrap_or_default)));
    }

    /// The statements that advance the offsets. Unless `is_checked` is false, they fail if others are stored than expected.
    pub(super) fn advance(&self, next: &Offsets, is_checked: bool) -> Vec<Statement> {
        let (table, [new, old]) =
            (self.name.quoted(self.dialect), [0, 4].map(|index| self.dialect.placeholder(index)));
        let sql = format!(
            "UPDATE {table} SET next_offset = {new} WHERE {} AND next_offset = {old}",
            self.condition(1)
        );
        let update = |(partition, offset): (&Partition, &i64)| {
            let (new, old) = (Param::Integer(*offset), Param::Integer(self.stored[partition]));
            let params = [new].into_iter().chain(self.key(partition)).chain([old]);
            let mut statement = Statement::with(sql.as_str(), params.collect());
            statement.expected_rows = is_checked.then_some(1);
            statement
        };
        next.iter().map(update).collect()
    }

    fn condition(&self, from: usize) -> String {
        let [connector, topic, partition] = [0, 1, 2].map(|index| self.dialect.placeholder(from + index));
        format!("connector = {connector} AND kafka_topic = {topic} AND kafka_partition = {partition}")
    }

    fn key(&self, (topic, partition): &Partition) -> [Param; 3] {
        [Param::Text(self.connector.clone()), Param::Text(topic.clone()), Param::Integer((*partition).into())]
    }
}
