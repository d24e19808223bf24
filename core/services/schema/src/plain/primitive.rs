//! Kafka's serializers for single values.

use bytes::Bytes;

use super::{Json, converted};
use crate::{Codec, DataError, Kind, Schema, SchemaError, Value};

/// The payloads of Kafka's `BooleanSerializer`, `ShortSerializer`, `IntegerSerializer`, `LongSerializer`, `FloatSerializer`,
/// `DoubleSerializer`, `StringSerializer` and `ByteArraySerializer`. Numbers are big-endian, and text is UTF-8.
#[derive(Clone, Debug)]
pub struct Primitive {
    schema: Schema,
    json: Json,
}

impl Primitive {
    /// The codec for values of `schema`.
    ///
    /// # Errors
    /// Kafka has no serializer for the type.
    pub fn new(schema: Schema) -> Result<Self, SchemaError> {
        use Kind::{Boolean, Bytes, Float32, Float64, Int16, Int32, Int64, String};
        match schema.kind() {
            Boolean | Int16 | Int32 | Int64 | Float32 | Float64 | String | Bytes => {
                Ok(Self { json: Json::new(schema.clone()), schema })
            }
            _ => Err(SchemaError::unsupported(
                "Kafka's serializers take booleans, numbers of 16 to 64 bits, strings and bytes",
            )),
        }
    }
}

impl Codec for Primitive {
    fn to_json(&self, payload: &[u8], out: &mut Vec<u8>) -> Result<(), DataError> {
        self.json.encode(&self.schema, &self.decode(payload)?, out)
    }

    fn write_json(&self, json: &str, out: &mut Vec<u8>) -> Result<(), DataError> {
        self.encode(&self.schema, &self.json.decode(json.as_bytes())?, out)
    }

    fn schema(&self) -> Result<Schema, SchemaError> {
        Ok(self.schema.clone())
    }

    fn decode(&self, payload: &[u8]) -> Result<Value, DataError> {
        Ok(match self.schema.kind() {
            Kind::Boolean => match exactly(payload)? {
                [byte @ (0 | 1)] => Value::Boolean(byte == 1),
                [byte] => return Err(DataError::new(format!("a boolean is 0 or 1, not {byte}"))),
            },
            Kind::Int16 => Value::Int16(i16::from_be_bytes(exactly(payload)?)),
            Kind::Int32 => Value::Int32(i32::from_be_bytes(exactly(payload)?)),
            Kind::Int64 => Value::Int64(i64::from_be_bytes(exactly(payload)?)),
            Kind::Float32 => Value::Float32(f32::from_be_bytes(exactly(payload)?)),
            Kind::Float64 => Value::Float64(f64::from_be_bytes(exactly(payload)?)),
            // As in Java, an invalid sequence becomes U+FFFD.
            Kind::String => Value::from(&*String::from_utf8_lossy(payload)),
            _ => Value::Bytes(Bytes::copy_from_slice(payload)),
        })
    }

    fn encode(&self, schema: &Schema, value: &Value, out: &mut Vec<u8>) -> Result<(), DataError> {
        match (self.schema.kind(), &*converted(&self.json, schema, value)?) {
            (Kind::Boolean, Value::Boolean(value)) => out.push(u8::from(*value)),
            (Kind::Int16, Value::Int16(number)) => out.extend(number.to_be_bytes()),
            (Kind::Int32, Value::Int32(number)) => out.extend(number.to_be_bytes()),
            (Kind::Int64, Value::Int64(number)) => out.extend(number.to_be_bytes()),
            (Kind::Float32, Value::Float32(number)) => out.extend(number.to_be_bytes()),
            (Kind::Float64, Value::Float64(number)) => out.extend(number.to_be_bytes()),
            (Kind::String, Value::String(text)) => out.extend_from_slice(text.as_bytes()),
            (Kind::Bytes, Value::Bytes(bytes)) => out.extend_from_slice(bytes),
            (_, Value::Null) => return Err(DataError::new("null has no payload")),
            (_, other) => {
                return Err(DataError::new(format!("a {} does not match the schema", other.type_name())));
            }
        }
        Ok(())
    }
}

fn exactly<const N: usize>(payload: &[u8]) -> Result<[u8; N], DataError> {
    payload.try_into().map_err(|_| DataError::new(format!("expected {N} bytes, found {}", payload.len())))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn payloads_are_those_of_kafkas_serializers() {
        let cases: [(Kind, &str, &[u8]); 6] = [
            (Kind::Boolean, "true", &[1]),
            (Kind::Int16, "-2", &[0xff, 0xfe]),
            (Kind::Int64, "258", &[0, 0, 0, 0, 0, 0, 1, 2]),
            (Kind::Float32, "1.5", &[0x3f, 0xc0, 0, 0]),
            (Kind::String, "\"ü\"", "ü".as_bytes()),
            (Kind::Bytes, "\"/w==\"", &[0xff]),
        ];
        for (kind, json, payload) in cases {
            let (codec, mut written, mut read) =
                (Primitive::new(Schema::new(kind)).unwrap(), Vec::new(), Vec::new());
            codec.write_json(json, &mut written).unwrap();
            codec.to_json(payload, &mut read).unwrap();
            assert_eq!((&written[..], &read[..]), (payload, json.as_bytes()));
        }
    }

    #[test]
    fn other_sizes_and_types_are_rejected() {
        let codec = Primitive::new(Schema::new(Kind::Int32)).unwrap();
        assert_eq!(codec.decode(&[0; 8]).unwrap_err().to_string(), "expected 4 bytes, found 8");
        assert!(codec.encode(&Schema::new(Kind::Int64), &Value::Int64(1 << 40), &mut Vec::new()).is_err());
        assert!(Primitive::new(Schema::new(Kind::Date)).is_err());
    }
}
