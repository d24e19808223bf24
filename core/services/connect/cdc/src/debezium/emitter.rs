//! Change events, tombstones, heartbeats and the boundaries of transactions.

use std::collections::BTreeMap;
use std::sync::Arc;

use klamm_connect_api::{Cx, Data, Field, Header, Kind, Position, Record, Schema, SourceRecord, Value};
use klamm_service::Timestamp;
use klamm_wire::Str;

use super::options::Options;
use super::table::Table;
use super::{Failures, Flavor, types};

/// The position of `source` in an envelope, and of `snapshot` in it.
pub(super) const SNAPSHOT_FIELD: [usize; 2] = [2, 4];

/// What has happened to a table.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Change {
    /// A snapshot has read the row.
    Read(Vec<Value>),
    Create(Vec<Value>),
    /// The row before, if it is known, and after.
    Update(Option<Vec<Value>>, Vec<Value>),
    Delete(Vec<Value>),
    Truncate,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Operation {
    Read,
    Create,
    Update,
    Delete,
    Truncate,
}

/// The values of `op`, in the order of [`Operation`].
const CODES: [&str; 5] = ["r", "c", "u", "d", "t"];

/// One event before it gets its envelope.
struct Draft {
    operation: Operation,
    key: Data,
    before: Value,
    after: Value,
    header: Option<Header>,
}

impl Draft {
    fn new(operation: Operation, key: Data, before: Value, after: Value) -> Self {
        Self { operation, key, before, after, header: None }
    }
}

#[derive(Clone, Debug)]
struct Transaction {
    id: Str,
    total: i64,
    counts: BTreeMap<Str, i64>,
}

/// The topic and the schemas of records that are not change events.
#[derive(Clone, Debug)]
struct Channel {
    topic: Str,
    key: Schema,
    value: Schema,
}

impl Channel {
    fn record(&self, key: &Str, fields: Vec<Value>) -> Record {
        let key = Data::new(self.key.clone(), Value::Struct(vec![Value::String(key.clone())]));
        Record::new(self.topic.clone(), key, Data::new(self.value.clone(), Value::Struct(fields)))
    }
}

/// Makes the records of one task.
#[derive(Clone, Debug)]
pub(crate) struct Emitter {
    partition: Arc<Position>,
    /// The version, the connector and the topic prefix.
    origin: [Str; 3],
    /// `None` for a skipped operation.
    codes: [Option<Str>; 5],
    /// The headers of `extended.headers.enabled`.
    pub(crate) context: Vec<Header>,
    pub(crate) failures: Failures,
    has_tombstones: bool,
    skips_unchanged: bool,
    heartbeats: Channel,
    heartbeat_interval_ms: i64,
    heartbeat_at: Option<Timestamp>,
    is_heartbeat_due: bool,
    /// Present with `provide.transaction.metadata`.
    transactions: Option<Channel>,
    transaction: Option<Transaction>,
}

impl Emitter {
    pub(crate) fn new(cx: &mut Cx<'_>, options: &Options) -> Self {
        let settings = &options.settings;
        let skipped = settings.list("skipped.operations");
        let heartbeat_interval_ms = settings.integer("heartbeat.interval.ms").unwrap_or_default();
        Self {
            partition: options.partition(),
            origin: [env!("CARGO_PKG_VERSION").into(), options.flavor.name.into(), options.prefix.clone()],
            codes: CODES.map(|code| (code == "r" || !skipped.contains(&code)).then(|| code.into())),
            context: if settings.boolean("extended.headers.enabled") {
                context(cx, options)
            } else {
                Vec::new()
            },
            failures: Failures::new(options.prefix.clone(), settings),
            has_tombstones: settings.boolean("tombstones.on.delete"),
            skips_unchanged: settings.boolean("skip.messages.without.change"),
            heartbeats: heartbeat_channel(options),
            heartbeat_interval_ms,
            heartbeat_at: (heartbeat_interval_ms > 0).then_some(cx.now.monotonic),
            is_heartbeat_due: false,
            transactions: settings
                .boolean("provide.transaction.metadata")
                .then(|| transaction_channel(options)),
            transaction: None,
        }
    }

    /// The value of `source`. `own` are the values of the connector's fields in [`source_schema`].
    pub(crate) fn source<const N: usize>(
        &self,
        micros: i64,
        database: &Str,
        sequence: Value,
        own: [Value; N],
    ) -> Vec<Value> {
        let mut fields = Vec::with_capacity(9 + N);
        fields.extend(self.origin.iter().cloned().map(Value::String));
        let (millis, nanos) =
            (Value::Int64(micros.div_euclid(1000)), Value::Int64(micros.saturating_mul(1000)));
        fields.extend([
            millis,
            Value::Null,
            Value::String(database.clone()),
            sequence,
            Value::Int64(micros),
            nanos,
        ]);
        fields.extend(own);
        fields
    }

    /// Appends the events of a change: none if its operation is skipped, and up to three if it changes a key.
    pub(crate) fn change(
        &mut self,
        table: &Table,
        change: Change,
        source: Vec<Value>,
        now_ms: i64,
        into: &mut Vec<SourceRecord>,
    ) {
        table.omissions.iter().for_each(|reason| self.failures.note_omitted(reason));
        let added = |operation, row: Vec<Value>| {
            Draft::new(operation, table.key(&row), Value::Null, table.value(row))
        };
        let removed =
            |row: Vec<Value>| Draft::new(Operation::Delete, table.key(&row), table.value(row), Value::Null);
        let draft = match change {
            Change::Read(row) => added(Operation::Read, row),
            Change::Create(row) => added(Operation::Create, row),
            Change::Delete(row) => removed(row),
            Change::Truncate => Draft::new(Operation::Truncate, Data::default(), Value::Null, Value::Null),
            Change::Update(Some(before), after) if !table.has_same_key(&before, &after) => {
                let (mut old, mut new) = (removed(before), added(Operation::Create, after));
                old.header = Some(Header { name: "__debezium.newkey".into(), data: new.key.clone() });
                new.header = Some(Header { name: "__debezium.oldkey".into(), data: old.key.clone() });
                self.emit(table, old, source.clone(), now_ms, into);
                new
            }
            Change::Update(before, after) => {
                let before = before.map_or(Value::Null, |row| table.value(row));
                let draft = Draft { before, ..added(Operation::Update, after) };
                if self.skips_unchanged && draft.before == draft.after {
                    return;
                }
                draft
            }
        };
        self.emit(table, draft, source, now_ms, into);
    }

    /// Appends a row of an incremental snapshot, which belongs to no transaction.
    pub(crate) fn read_incrementally(
        &mut self,
        table: &Table,
        row: Vec<Value>,
        mut source: Vec<Value>,
        now_ms: i64,
        into: &mut Vec<SourceRecord>,
    ) {
        let transaction = self.transaction.take();
        source[SNAPSHOT_FIELD[1]] = "incremental".into();
        self.change(table, Change::Read(row), source, now_ms, into);
        self.transaction = transaction;
    }

    fn emit(
        &mut self,
        table: &Table,
        draft: Draft,
        source: Vec<Value>,
        now_ms: i64,
        into: &mut Vec<SourceRecord>,
    ) {
        let Some(code) = self.codes[draft.operation as usize].clone() else { return };
        let envelope = vec![
            draft.before,
            draft.after,
            Value::Struct(source),
            self.count(&table.qualified_name),
            Value::String(code),
            Value::Int64(now_ms),
            Value::Int64(now_ms.saturating_mul(1000)),
            Value::Int64(now_ms.saturating_mul(1_000_000)),
        ];
        let value = Data::new(table.envelope.clone(), Value::Struct(envelope));
        let mut record = Record::new(table.topic.clone(), draft.key, value);
        record.headers = draft.header.into_iter().chain(self.context.iter().cloned()).collect();
        let tombstone = (draft.operation == Operation::Delete && self.has_tombstones).then(|| {
            let mut tombstone = Record::new(table.topic.clone(), record.key.clone(), Data::default());
            tombstone.headers.clone_from(&record.headers);
            tombstone
        });
        into.push(self.wrap(record));
        into.extend(tombstone.map(|tombstone| self.wrap(tombstone)));
    }

    /// Counts an event of a table, and returns the value of its field `transaction`.
    pub(crate) fn count(&mut self, table: &Str) -> Value {
        let Some(Transaction { id, total, counts }) = &mut self.transaction else { return Value::Null };
        let count = counts.entry(table.clone()).or_default();
        (*total, *count) = (*total + 1, *count + 1);
        Value::Struct(vec![Value::String(id.clone()), Value::Int64(*total), Value::Int64(*count)])
    }

    /// Starts a transaction, and abandons an earlier one. To resume inside a transaction with the right counts, emit it again from
    /// here, and discard the records that were already delivered.
    pub(crate) fn begin(&mut self, id: impl FnOnce() -> String, time_ms: i64, into: &mut Vec<SourceRecord>) {
        let Some(channel) = &self.transactions else { return };
        let id = Str::from(id());
        let fields =
            vec!["BEGIN".into(), Value::String(id.clone()), Value::Null, Value::Null, Value::Int64(time_ms)];
        into.push(self.wrap(channel.record(&id, fields)));
        self.transaction = Some(Transaction { id, total: 0, counts: BTreeMap::new() });
    }

    /// Changes the id that the next events of the open transaction show.
    pub(crate) fn rename(&mut self, id: impl FnOnce() -> String) {
        if let Some(transaction) = &mut self.transaction {
            transaction.id = id().into();
        }
    }

    pub(crate) fn end(&mut self, time_ms: i64, into: &mut Vec<SourceRecord>) {
        let (Some(channel), Some(Transaction { id, total, counts })) =
            (&self.transactions, self.transaction.take())
        else {
            return;
        };
        let counts = counts
            .into_iter()
            .map(|(name, count)| Value::Struct(vec![Value::String(name), Value::Int64(count)]));
        let (total, counts) = (Value::Int64(total), Value::Array(counts.collect()));
        let fields = vec!["END".into(), Value::String(id.clone()), total, counts, Value::Int64(time_ms)];
        into.push(self.wrap(channel.record(&id, fields)));
    }

    /// Forgets the open transaction, whose connection is lost.
    pub(crate) fn abandon(&mut self) {
        self.transaction = None;
    }

    /// Call this on each `Wake`. A heartbeat that is due then waits for a poll without a deadline.
    pub(crate) fn on_time(&mut self, now: Timestamp) {
        self.is_heartbeat_due |= self.heartbeat_at.take_if(|at| *at <= now).is_some();
    }

    /// When [`Emitter::on_time`] has to be called.
    pub(crate) fn heartbeat_at(&self) -> Option<Timestamp> {
        self.heartbeat_at
    }

    /// Appends a heartbeat if one is due, and returns whether it did.
    pub(crate) fn maybe_heartbeat(&mut self, cx: &Cx<'_>, into: &mut Vec<SourceRecord>) -> bool {
        self.on_time(cx.now.monotonic);
        if !std::mem::take(&mut self.is_heartbeat_due) {
            return false;
        }
        self.heartbeat_at = Some(cx.now.monotonic.after_ms(self.heartbeat_interval_ms));
        let mut record = self.heartbeats.record(&self.origin[2], vec![Value::Int64(cx.now.wall_ms)]);
        record.partition = Some(0);
        into.push(self.wrap(record));
        true
    }

    /// Sets the offset of the last record, or appends a record that carries only the offset.
    pub(crate) fn set_offset(&self, offset: Position, records: &mut Vec<SourceRecord>) {
        match records.last_mut() {
            Some(last) => last.offset = offset,
            None => records.push(SourceRecord::offset_only(self.partition.clone(), offset)),
        }
    }

    /// A record of the task, without an offset.
    pub(crate) fn wrap(&self, record: Record) -> SourceRecord {
        SourceRecord::new(record, self.partition.clone(), Position::new())
    }
}

pub(crate) fn required(name: &str, kind: Kind) -> Field {
    Field::new(name, Schema::new(kind))
}

pub(crate) fn optional(name: &str, kind: Kind) -> Field {
    Field::new(name, Schema::optional(kind))
}

/// The schema of `source`: the common fields, and then the connector's own.
pub(crate) fn source_schema(flavor: Flavor, own: impl IntoIterator<Item = Field>) -> Schema {
    let phases = "true,first,first_in_data_collection,last_in_data_collection,last,false,incremental";
    let common = [
        required("version", Kind::String),
        required("connector", Kind::String),
        required("name", Kind::String),
        required("ts_ms", Kind::Int64),
        Field::new("snapshot", types::enumeration(phases).with_optional(true).with_default("false".into())),
        required("db", Kind::String),
        optional("sequence", Kind::String),
        optional("ts_us", Kind::Int64),
        optional("ts_ns", Kind::Int64),
    ];
    let name = format!("io.debezium.connector.{}.Source", flavor.name);
    types::named(Kind::Struct(common.into_iter().chain(own).collect()), &name)
}

/// The field whose values come from [`Emitter::count`].
pub(crate) fn transaction_field() -> Field {
    let block = vec![
        required("id", Kind::String),
        required("total_order", Kind::Int64),
        required("data_collection_order", Kind::Int64),
    ];
    Field::new("transaction", types::named(Kind::Struct(block), "event.block").with_optional(true))
}

pub(super) fn envelope_schema(value: &Schema, source: &Schema) -> Schema {
    let fields = vec![
        Field::new("before", value.clone()),
        Field::new("after", value.clone()),
        Field::new("source", source.clone()),
        transaction_field(),
        required("op", Kind::String),
        optional("ts_ms", Kind::Int64),
        optional("ts_us", Kind::Int64),
        optional("ts_ns", Kind::Int64),
    ];
    Schema::new(Kind::Struct(fields)).with_version(Some(2))
}

fn common(options: &Options, name: &str, fields: Vec<Field>) -> Schema {
    types::named(
        Kind::Struct(fields),
        &options.schema_names.schema_name(&format!("io.debezium.connector.common.{name}")),
    )
}

fn heartbeat_channel(options: &Options) -> Channel {
    let text = |key| options.settings.text(key).unwrap_or_default();
    Channel {
        topic: match text("topic.heartbeat.name") {
            "" => [text("topic.heartbeat.prefix"), &options.prefix].join(text("topic.delimiter")).into(),
            name => name.into(),
        },
        key: common(options, "ServerNameKey", vec![required("serverName", Kind::String)]),
        value: common(options, "Heartbeat", vec![required("ts_ms", Kind::Int64)]),
    }
}

fn transaction_channel(options: &Options) -> Channel {
    let text = |key| options.settings.text(key).unwrap_or_default();
    let count = vec![required("data_collection", Kind::String), required("event_count", Kind::Int64)];
    let count = types::named(Kind::Struct(count), "event.collection").with_optional(true);
    let fields = vec![
        required("status", Kind::String),
        required("id", Kind::String),
        optional("event_count", Kind::Int64),
        optional("data_collections", Kind::Array(count)),
        required("ts_ms", Kind::Int64),
    ];
    Channel {
        topic: [&options.prefix, text("topic.transaction")].join(text("topic.delimiter")).into(),
        key: common(options, "TransactionMetadataKey", vec![required("id", Kind::String)]),
        value: common(options, "TransactionMetadataValue", fields),
    }
}

/// The headers of `extended.headers.enabled`. The id of a run is a UUID of version 7.
fn context(cx: &mut Cx<'_>, options: &Options) -> Vec<Header> {
    let time = cx.now.wall_ms.cast_unsigned() & ((1 << 48) - 1);
    let random = [1 << 12, 1 << 14, 1 << 48].map(|bound| cx.rng.below(bound));
    let run = format!(
        "{:08x}-{:04x}-7{:03x}-{:04x}-{:012x}",
        time >> 16,
        time & 0xffff,
        random[0],
        random[1] | 0x8000,
        random[2]
    );
    let values = [
        ("connectorLogicalName", &*options.prefix),
        ("taskId", "0"),
        ("connectorName", options.flavor.name),
        ("runId", &run),
    ];
    let header = |(name, value): (&str, &str)| Header {
        name: format!("__debezium.context.{name}").into(),
        data: Data::new(Schema::new(Kind::String), value.into()),
    };
    values.map(header).into()
}
