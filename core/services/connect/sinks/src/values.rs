//! Values as bytes, and their fields.

use bytes::Bytes;
use klamm_connect_api::{Data, Error, Field, Kind, Schema, Value};
use klamm_connect_transforms::{PlainJson, java};

/// Strings and bytes as they are.
pub fn raw(value: &Value) -> Option<Bytes> {
    match value {
        Value::String(text) => Some(Bytes::copy_from_slice(text.as_bytes())),
        Value::Bytes(bytes) => Some(bytes.clone()),
        _ => None,
    }
}

/// Strings and bytes as they are, and other values as Java prints them.
pub fn text(data: &Data) -> Result<Bytes, Error> {
    raw(&data.value).map_or_else(|| java::to_string(data).map(Bytes::from), Ok)
}

pub fn json(data: &Data, replaces_null: bool) -> Result<Bytes, Error> {
    let mut out = Vec::new();
    PlainJson::new(false).replaces_null(replaces_null).write(&mut out, data)?;
    Ok(out.into())
}

/// The fields of a struct or the entries of a map, by name.
pub fn fields(data: &Data) -> Result<Vec<(Bytes, Data)>, Error> {
    let schema = data.schema.as_ref();
    match (&data.value, schema.map(Schema::kind)) {
        (Value::Struct(values), Some(Kind::Struct(fields))) => {
            let field = |(field, value): (&Field, &Value)| {
                (
                    Bytes::copy_from_slice(field.name.as_bytes()),
                    Data::new(field.schema.clone(), value.clone()),
                )
            };
            Ok(fields.iter().zip(values).map(field).collect())
        }
        (Value::Map(entries), kind) => {
            let (keys, values) = match kind {
                Some(Kind::Map(keys, values)) => (Some(keys), Some(values)),
                _ => (None, None),
            };
            let entry = |(key, value): &(Value, Value)| {
                let name = text(&Data { schema: keys.cloned(), value: key.clone() })?;
                Ok((name, Data { schema: values.cloned(), value: value.clone() }))
            };
            entries.iter().map(entry).collect()
        }
        (value, _) => Err(Error::data(format!(
            "The value must be a struct or a map, not of type {}",
            value.type_name()
        ))),
    }
}
