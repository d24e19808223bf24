//! The converters of bytes, booleans and big-endian numbers.

use bytes::Bytes;
use klamm_connect_api::{Data, Error, Kind, Schema, Value};

#[derive(Clone, Debug)]
pub(crate) struct Binary {
    schema: Schema,
}

impl Binary {
    pub(super) fn new(kind: Kind) -> Self {
        Self { schema: Schema::optional(kind) }
    }

    pub(super) fn encode(&self, data: &Data) -> Result<Option<Bytes>, Error> {
        let kind = self.schema.kind();
        // Java's converters of numbers look only at the value.
        let checks_schema = matches!(kind, Kind::Bytes | Kind::Boolean);
        let fits = |schema: &Schema| {
            schema.kind() == kind || matches!((schema.kind(), kind), (Kind::Decimal { .. }, Kind::Bytes))
        };
        Ok(Some(match (kind, &data.value) {
            (_, Value::Null) if !checks_schema || data.schema.as_ref().is_none_or(fits) => return Ok(None),
            (Kind::Bytes, Value::Bytes(bytes)) => bytes.clone(),
            (Kind::Boolean, Value::Boolean(true)) => Bytes::from_static(&[1]),
            (Kind::Boolean, Value::Boolean(false)) => Bytes::from_static(&[0]),
            (Kind::Int16, Value::Int16(number)) => Bytes::copy_from_slice(&number.to_be_bytes()),
            (Kind::Int32, Value::Int32(number)) => Bytes::copy_from_slice(&number.to_be_bytes()),
            (Kind::Int64, Value::Int64(number)) => Bytes::copy_from_slice(&number.to_be_bytes()),
            (Kind::Float32, Value::Float32(number)) => Bytes::copy_from_slice(&number.to_be_bytes()),
            (Kind::Float64, Value::Float64(number)) => Bytes::copy_from_slice(&number.to_be_bytes()),
            (_, Value::Null) => return Err(Error::data("the schema of the null value has another type")),
            (_, value) => {
                return Err(Error::data(format!("cannot write a value of type {}", value.type_name())));
            }
        }))
    }

    pub(super) fn decode(&self, bytes: Option<&Bytes>) -> Result<Data, Error> {
        let Some(bytes) = bytes else { return Ok(Data::new(self.schema.clone(), Value::Null)) };
        let value = match self.schema.kind() {
            Kind::Boolean => match exactly(bytes)? {
                [0] => Value::Boolean(false),
                [1] => Value::Boolean(true),
                _ => return Err(Error::data("a boolean must be the byte 0 or 1")),
            },
            Kind::Int16 => Value::Int16(i16::from_be_bytes(exactly(bytes)?)),
            Kind::Int32 => Value::Int32(i32::from_be_bytes(exactly(bytes)?)),
            Kind::Int64 => Value::Int64(i64::from_be_bytes(exactly(bytes)?)),
            Kind::Float32 => Value::Float32(f32::from_be_bytes(exactly(bytes)?)),
            Kind::Float64 => Value::Float64(f64::from_be_bytes(exactly(bytes)?)),
            _ => Value::Bytes(bytes.clone()),
        };
        Ok(Data::new(self.schema.clone(), value))
    }
}

fn exactly<const N: usize>(bytes: &[u8]) -> Result<[u8; N], Error> {
    bytes.try_into().map_err(|_| Error::data(format!("the data has {} bytes instead of {N}", bytes.len())))
}
