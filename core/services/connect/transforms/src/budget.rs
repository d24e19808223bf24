//! Limits on what converters and transforms make of one record.
//!
//! A size is that of a value without sharing: a shared string costs nothing in memory, but does when it is written.

use klamm_connect_api::{Data, Error, Field, Header, Kind, Record, Schema, Value};

/// What the transforms of a chain may add to a record, and likewise the defaults of its schema. It is 32 times the largest record
/// that a broker takes by default.
pub(crate) const GROWTH_BYTES_MAX: usize = 32 << 20;
/// The text of one key, value or header. It exceeds the largest request that a broker takes by default.
pub(crate) const ENCODED_BYTES_MAX: usize = 128 << 20;
/// As in Kafka.
pub(crate) const TOPIC_BYTES_MAX: usize = 249;
/// The memory of a schema without its texts and its parts.
const SCHEMA_BYTES: usize = 200;

/// What is left of [`GROWTH_BYTES_MAX`]. A loop that multiplies its input charges each item before it makes the next.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Growth {
    bytes: usize,
}

impl Growth {
    pub(crate) fn add(&mut self, bytes: usize) -> Result<(), Error> {
        self.bytes = self.bytes.saturating_add(bytes);
        self.check()
    }

    pub(crate) fn check(self) -> Result<(), Error> {
        if self.bytes > GROWTH_BYTES_MAX {
            return Err(Error::data(format!(
                "the record would grow by more than {} MiB",
                GROWTH_BYTES_MAX >> 20
            )));
        }
        Ok(())
    }

    /// Charges a copy of a field, under a new name.
    pub(crate) fn copied(&mut self, name: &str, data: Data) -> Result<Data, Error> {
        self.add(name.len() + value_bytes(&data.value) + data.schema.as_ref().map_or(0, schema_bytes))?;
        Ok(data)
    }
}

/// Why a writer stops at [`ENCODED_BYTES_MAX`].
pub(crate) fn too_long() -> String {
    format!("the text exceeds {} MiB", ENCODED_BYTES_MAX >> 20)
}

/// Joins the pieces of a topic name, and stops at the first that makes it too long.
pub(crate) fn topic_name<'a>(pieces: impl IntoIterator<Item = &'a str>) -> Result<String, Error> {
    let mut name = String::new();
    for piece in pieces {
        if name.len() + piece.len() > TOPIC_BYTES_MAX {
            return Err(Error::data(format!(
                "the new topic name would have more than {TOPIC_BYTES_MAX} bytes"
            )));
        }
        name.push_str(piece);
    }
    Ok(name)
}

/// An estimate of the memory of a record, without its schemas.
pub fn record_bytes(record: &Record) -> usize {
    let header = |header: &Header| size_of::<Header>() + header.name.len() + value_bytes(&header.data.value);
    let headers: usize = record.headers.iter().map(header).sum();
    record.topic.len() + value_bytes(&record.key.value) + value_bytes(&record.value.value) + headers
}

pub(crate) fn value_bytes(value: &Value) -> usize {
    let content = match value {
        Value::String(text) => text.len(),
        Value::Bytes(bytes) => bytes.len(),
        Value::Decimal(decimal) => (decimal.as_bigint_and_scale().0.bits() / 8) as usize,
        Value::Array(values) | Value::Struct(values) => values.iter().map(value_bytes).sum(),
        Value::Map(entries) => entries.iter().map(|(key, value)| value_bytes(key) + value_bytes(value)).sum(),
        _ => 0,
    };
    size_of::<Value>() + content
}

pub(crate) fn schema_bytes(schema: &Schema) -> usize {
    let field = |field: &Field| field.name.len() + schema_bytes(&field.schema);
    let parts = match schema.kind() {
        Kind::Array(element) => schema_bytes(element),
        Kind::Map(keys, values) => schema_bytes(keys) + schema_bytes(values),
        _ => schema.fields().iter().map(field).sum(),
    };

    let parameters = schema.parameters().iter().flat_map(|(name, value)| [name, value]);
    let texts: usize =
        schema.name().into_iter().chain(schema.doc()).chain(parameters).map(|text| text.len()).sum();
    SCHEMA_BYTES + parts + texts + schema.default_value().map_or(0, value_bytes)
}
