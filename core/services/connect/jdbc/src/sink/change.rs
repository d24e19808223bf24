//! From a record to the change of a row.

use std::collections::{BTreeMap, VecDeque};
use std::mem::take;
use std::sync::Arc;

use klamm_connect_api::{Data, Field, Header, Kind, Record, Schema, SinkRecord, Value};
use klamm_connect_database::TableName;
use klamm_wire::Str;

use super::config::{InsertMode, KeyMode, Options};
use super::shape::{Form, Layout, Place, Shape};
use crate::connection::Vendor;

pub(super) const INCOMPLETE_ROW: &str = "the record has a placeholder instead of a large value, and no stored row has that value. \
    Set the source table's REPLICA IDENTITY to FULL";
const LAYOUTS_PER_TOPIC: usize = 32;
const TOPICS_MAX: usize = 10_000;
const COORDINATES: [&str; 3] = ["__connect_topic", "__connect_partition", "__connect_offset"];

/// A topic and a partition.
pub(super) type Partition = (Str, i32);

#[derive(Clone, Debug)]
pub(super) struct Change {
    pub(super) partition: Partition,
    pub(super) offset: i64,
    /// The number of records that the task has taken before it.
    pub(super) number: u64,
    pub(super) action: Action,
    /// The memory that it takes, roughly.
    pub(super) size_bytes: usize,
}

#[derive(Clone, Debug)]
pub(super) enum Action {
    /// With one value for each field of the shape.
    Row(Verb, Arc<Shape>, Vec<Value>),
    Truncate(TableName),
    Skip,
    Reject(String),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Verb {
    Write,
    Delete,
}

#[derive(Clone, Debug)]
pub(super) struct Reader {
    options: Arc<Options>,
    /// The schema of the key with `pk.mode=kafka`.
    coordinates: Schema,
    /// By topic, the most recent first.
    layouts: BTreeMap<Str, VecDeque<Layout>>,
    /// The number of records so far.
    pub(super) count: u64,
}

impl Reader {
    pub(super) fn new(options: Arc<Options>) -> Self {
        let name = |index: usize| options.key_fields.get(index).map_or(COORDINATES[index], String::as_str);
        let kinds = [Kind::String, Kind::Int32, Kind::Int64].into_iter().enumerate();
        let fields = kinds.map(|(index, kind)| Field::new(name(index), Schema::new(kind))).collect();
        Self { coordinates: Schema::new(Kind::Struct(fields)), options, layouts: BTreeMap::new(), count: 0 }
    }

    pub(super) fn read(&mut self, consumed: SinkRecord) -> Change {
        let SinkRecord { mut record, topic, partition, offset, .. } = consumed;
        match self.options.key_mode {
            KeyMode::Kafka => {
                let values =
                    vec![Value::String(topic.clone()), Value::Int32(partition), Value::Int64(offset)];
                record.key = Data::new(self.coordinates.clone(), Value::Struct(values));
            }
            KeyMode::RecordHeader => record.key = header_fields(take(&mut record.headers)),
            KeyMode::None | KeyMode::RecordValue => record.key = Data::default(),
            KeyMode::RecordKey => {}
        }
        let action = self.action(record).unwrap_or_else(Action::Reject);
        let values = if let Action::Row(.., values) = &action { &values[..] } else { &[] };
        let size_bytes = size_of::<Change>() + values.iter().map(size_bytes).sum::<usize>();
        self.count += 1;
        Change { partition: (topic, partition), offset, number: self.count - 1, action, size_bytes }
    }

    fn action(&mut self, mut record: Record) -> Result<Action, String> {
        let options = &self.options;
        if record.value.value.is_null() {
            // With the key in the value, the delete event before the tombstone has deleted the row. Without `source`, the table is unknown.
            let is_usable = options.key_mode != KeyMode::RecordValue && !options.naming.uses_source();
            return match (options.deletes && is_usable, options.skips_tombstones) {
                (true, _) => self.row(Verb::Delete, record, None, false),
                (false, true) => Ok(Action::Skip),
                (false, false) => {
                    Err("The record is a tombstone. Set delete.enabled=true, or remove tombstones \
                     with the transform Filter and the predicate RecordIsTombstone"
                        .into())
                }
            };
        }
        let Some(operation) = operation(&record.value).filter(|_| options.vendor == Vendor::Debezium) else {
            return self.row(Verb::Write, record, None, false);
        };
        let table = || options.naming.table(&record.topic, |name| source_field(&record.value, name));
        let (verb, part) = match &*operation {
            "c" | "r" | "u" => (Verb::Write, "after"),
            "d" if options.deletes => (Verb::Delete, "before"),
            "t" if options.truncates => return table().map(Action::Truncate),
            "d" | "t" | "m" => return Ok(Action::Skip),
            other => {
                return Err(format!(
                    "The operation \"{}\" of the change event is unknown",
                    other.escape_debug()
                ));
            }
        };
        let table = options.naming.uses_source().then(table).transpose()?;
        let is_read = verb == Verb::Write || options.key_mode == KeyMode::RecordValue;
        record.value = if is_read { take_field(&mut record.value, part) } else { Data::default() };
        self.row(verb, record, table, &*operation != "u")
    }

    /// `table` is given if it does not follow from the topic.
    fn row(
        &mut self,
        verb: Verb,
        mut record: Record,
        table: Option<TableName>,
        creates: bool,
    ) -> Result<Action, String> {
        let options = self.options.clone();
        let layout = self.layout(verb == Verb::Delete, &record, table)?;
        let mut shape = layout.shape.clone();
        let mut values = Vec::with_capacity(layout.places.len());
        for (index, (place, field)) in layout.places.iter().zip(&layout.shape.fields).enumerate() {
            let mut value = match *place {
                Place::WholeKey => take(&mut record.key.value),
                Place::Key(index) => take_at(&mut record.key.value, index),
                Place::Value(index) => take_at(&mut record.value.value, index),
            };
            if value.is_null() && options.replaces_null {
                value = field.schema.as_ref().and_then(Schema::default_value).cloned().unwrap_or_default();
            }
            if value.is_null() && index < shape.key_count {
                return Err(format!(
                    "The column {} of the primary key of table {} is null",
                    field.column, shape.table
                ));
            }
            if index >= shape.key_count && options.placeholder.matches(&value) {
                if options.insert_mode == InsertMode::Insert {
                    return Err(format!(
                        "Cannot write to column {} of table {}: {INCOMPLETE_ROW}",
                        field.column, shape.table
                    ));
                }
                let shape = Arc::make_mut(&mut shape);
                shape.fields[index].is_unavailable = true;
                shape.is_incomplete_creation =
                    creates || record.headers.iter().any(|header| &*header.name == "__debezium.oldkey");
            }
            values.push(value);
        }
        Ok(Action::Row(verb, shape, values))
    }

    fn layout(
        &mut self,
        is_delete: bool,
        record: &Record,
        table: Option<TableName>,
    ) -> Result<&Layout, String> {
        if self.layouts.len() > TOPICS_MAX {
            self.layouts.clear();
        }
        let layouts = self.layouts.entry(record.topic.clone()).or_default();
        let fits = |layout: &Layout| {
            layout.is_delete == is_delete
                && table.as_ref().is_none_or(|table| *table == layout.shape.table)
                && layout.key.matches(&record.key)
                && layout.value.matches(&record.value)
        };
        if let Some(index) = layouts.iter().position(fits) {
            return Ok(&layouts[index]);
        }
        let table = table.map_or_else(|| self.options.naming.table(&record.topic, |_| None), Ok)?;
        let context = format!("Cannot write to table {table}");
        let layout = Form::of(&record.key).and_then(|key| {
            Layout::new(&self.options, (&record.topic, table), (key, Form::of(&record.value)?), is_delete)
        });
        layouts.truncate(LAYOUTS_PER_TOPIC - 1);
        layouts.push_front(layout.map_err(|reason| format!("{context}: {reason}"))?);
        Ok(&layouts[0])
    }
}

/// The `op` of Debezium's envelope, if the value is one.
fn operation(data: &Data) -> Option<Str> {
    let is_envelope = match data.schema.as_ref().and_then(Schema::name) {
        Some(name) => name.ends_with("Envelope"),
        None => ["source", "before", "after"]
            .iter()
            .all(|name| field(data.schema.as_ref(), &data.value, name).is_some()),
    };
    match field(data.schema.as_ref(), &data.value, "op") {
        Some((_, Value::String(operation))) if is_envelope => Some(operation.clone()),
        _ => None,
    }
}

fn source_field(envelope: &Data, name: &str) -> Option<Str> {
    let (schema, source) = field(envelope.schema.as_ref(), &envelope.value, "source")?;
    field(schema, source, name)?.1.as_str().map(Str::from)
}

/// A field of a struct or a map.
pub(super) fn field<'a>(
    schema: Option<&'a Schema>,
    value: &'a Value,
    name: &str,
) -> Option<(Option<&'a Schema>, &'a Value)> {
    let index = position(schema, value, name)?;
    match value {
        Value::Struct(values) => Some((Some(&schema?.fields()[index].schema), values.get(index)?)),
        Value::Map(entries) => Some((None, &entries[index].1)),
        _ => None,
    }
}

fn take_field(data: &mut Data, name: &str) -> Data {
    let schema = field(data.schema.as_ref(), &data.value, name).and_then(|(schema, _)| schema.cloned());
    let index = position(data.schema.as_ref(), &data.value, name);
    Data { schema, value: index.map(|index| take_at(&mut data.value, index)).unwrap_or_default() }
}

fn position(schema: Option<&Schema>, value: &Value, name: &str) -> Option<usize> {
    match value {
        Value::Map(entries) => entries.iter().position(|(key, _)| key.as_str() == Some(name)),
        _ => schema?.position(name),
    }
}

fn take_at(value: &mut Value, index: usize) -> Value {
    match value {
        Value::Struct(values) => values.get_mut(index).map(take),
        Value::Map(entries) => entries.get_mut(index).map(|(_, value)| take(value)),
        _ => None,
    }
    .unwrap_or_default()
}

/// The last header of each name, in the order of the names.
fn header_fields(headers: Vec<Header>) -> Data {
    let by_name: BTreeMap<_, _> =
        headers.into_iter().map(|header| (header.name, header.data.value)).collect();
    Data::schemaless(Value::Map(
        by_name.into_iter().map(|(name, value)| (Value::String(name), value)).collect(),
    ))
}

fn size_bytes(value: &Value) -> usize {
    size_of::<Value>()
        + match value {
            Value::String(text) => text.len(),
            Value::Bytes(bytes) => bytes.len(),
            Value::Array(items) | Value::Struct(items) => items.iter().map(size_bytes).sum(),
            Value::Map(entries) => {
                entries.iter().map(|(key, value)| size_bytes(key) + size_bytes(value)).sum()
            }
            _ => 0,
        }
}
