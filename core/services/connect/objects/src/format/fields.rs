//! Which parts of a record an object contains: Aiven's `format.output.fields`.

use std::collections::BTreeMap;
use std::mem::take;

use klamm_connect_api::{Data, Error, Field, Header, Kind, Record, Schema, Value};
use klamm_connect_transforms::java;

/// The name of the envelope in Avro.
const ENVELOPE: &str = "io.aiven.avro.output.schema.connector_records";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum OutputField {
    Key,
    Value,
    Offset,
    Timestamp,
    Headers,
}

impl OutputField {
    pub(crate) fn from_name(name: &str) -> Option<Self> {
        let all = [Self::Key, Self::Value, Self::Offset, Self::Timestamp, Self::Headers];
        all.into_iter().find(|field| field.name() == name)
    }

    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Key => "key",
            Self::Value => "value",
            Self::Offset => "offset",
            Self::Timestamp => "timestamp",
            Self::Headers => "headers",
        }
    }

    /// `current` is the schema that the field had in the previous row. It is kept if it fits.
    fn take(
        self,
        record: &mut Record,
        offset: i64,
        current: Option<&Schema>,
    ) -> Result<(Schema, Value), Error> {
        let number = |new: fn(Kind) -> Schema| current.cloned().unwrap_or_else(|| new(Kind::Int64));
        let Data { schema, value } = match self {
            Self::Key => take(&mut record.key),
            Self::Value => take(&mut record.value),
            Self::Offset => return Ok((number(Schema::new), Value::Int64(offset))),
            Self::Timestamp => {
                return Ok((number(Schema::optional), record.timestamp.map_or(Value::Null, Value::Int64)));
            }
            Self::Headers => return headers(take(&mut record.headers), current),
        };
        let schema = match (schema, current) {
            (Some(schema), _) => schema,
            (None, _) if !value.is_null() => return Err(no_schema()),
            (None, Some(current)) if current.is_optional() => current.clone(),
            (None, Some(current)) => current.clone().with_optional(true),
            (None, None) => Schema::optional(Kind::Bytes),
        };
        Ok((schema, value))
    }
}

#[derive(Clone, Debug)]
pub(crate) enum Fields {
    /// One field, as it is.
    Bare(OutputField),
    /// A struct of distinct fields.
    Envelope(Vec<OutputField>),
}

impl Fields {
    pub(super) fn list(&self) -> &[OutputField] {
        match self {
            Self::Bare(field) => std::slice::from_ref(field),
            Self::Envelope(fields) => fields,
        }
    }

    /// The row for a format with a schema. `current` is the schema of the previous row.
    pub(super) fn select(
        &self,
        mut record: Record,
        offset: i64,
        current: Option<&Schema>,
    ) -> Result<Data, Error> {
        let fields = match self {
            Self::Bare(field) => {
                return field
                    .take(&mut record, offset, current)
                    .map(|(schema, value)| Data::new(schema, value));
            }
            Self::Envelope(fields) => fields,
        };
        let known = current.map_or(&[][..], Schema::fields);
        let taken = fields
            .iter()
            .enumerate()
            .map(|(at, field)| field.take(&mut record, offset, known.get(at).map(|field| &field.schema)));
        let (schemas, values): (Vec<Schema>, Vec<Value>) = taken.collect::<Result<_, _>>()?;
        let schema = match current {
            Some(current) if known.iter().map(|field| &field.schema).eq(&schemas) => current.clone(),
            _ => {
                let fields =
                    fields.iter().zip(schemas).map(|(field, schema)| Field::new(field.name(), schema));
                Schema::new(Kind::Struct(fields.collect())).with_name(Some(ENVELOPE.into()))
            }
        };
        Ok(Data::new(schema, Value::Struct(values)))
    }
}

/// A map from names to bytes if a header has bytes, and otherwise to text. Of several headers with one name, the last counts.
fn headers(headers: Vec<Header>, current: Option<&Schema>) -> Result<(Schema, Value), Error> {
    let current_kind = current.and_then(|schema| match schema.kind() {
        Kind::Map(_, values) => Some(values.kind()),
        _ => None,
    });
    let has_bytes = headers.iter().any(|header| matches!(header.data.value, Value::Bytes(_)));
    let kind = if has_bytes || current_kind == Some(&Kind::Bytes) { Kind::Bytes } else { Kind::String };
    let mut entries = BTreeMap::new();
    for Header { name, data } in headers {
        let value = match (&data.value, &kind) {
            (Value::Null | Value::Bytes(_), _) | (Value::String(_), Kind::String) => data.value,
            (_, Kind::String) => Value::String(java::to_string(&data)?.into()),
            _ => Value::Bytes(java::to_string(&data)?.into()),
        };
        entries.insert(name, value);
    }
    let schema = match current {
        Some(current) if current_kind == Some(&kind) => current.clone(),
        _ => Schema::new(Kind::Map(Schema::new(Kind::String), Schema::optional(kind))),
    };
    Ok((schema, Value::Map(entries.into_iter().map(|(name, value)| (Value::String(name), value)).collect())))
}

pub(super) fn no_schema() -> Error {
    Error::data(
        "Avro and Parquet need data with a schema. Use a converter that provides one, such as AvroConverter, or \
         JsonConverter with schemas.enable=true",
    )
}
