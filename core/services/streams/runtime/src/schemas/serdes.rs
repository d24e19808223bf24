//! Serdes for Avro, Protobuf and JSON Schema, in the schema registry's wire format.

use std::marker::PhantomData;
use std::sync::Arc;

use klamm_schema::framing::{self, SchemaId};
use klamm_schema::plain::Json;
use klamm_schema::{Codec as _, DataError, Definition, Schema, SchemaError};
use klamm_schema_client::{Choice, SchemaText};
use klamm_streams_core::{Codec, Requirement, Serde, SerdeContext, SerdeError};
use serde::Serialize;
use serde::de::DeserializeOwned;

use super::Schemas;

/// The id with which a serde writes when there is no registry.
const MOCK_ID: i32 = 1;

/// Builds a [`Serde`] for any type of `serde`, from a schema.
///
/// It writes with that schema, which it registers, and reads each record with the schema that the record names. Fields are
/// matched by name; an optional field is an `Option`, an enum is a string, a date or timestamp is a number, and bytes are Base64.
/// In the test driver it needs no registry.
///
/// ```
/// use klamm_streams_core::Serde;
/// use klamm_streams_runtime::RegistrySerde;
///
/// #[derive(serde::Serialize, serde::Deserialize)]
/// struct Order {
///     item: String,
/// }
///
/// let schema = r#"{"type": "record", "name": "Order", "fields": [{"name": "item", "type": "string"}]}"#;
/// let orders: Serde<Order> = RegistrySerde::avro(schema).build()?;
/// # Ok::<(), klamm_schema::SchemaError>(())
/// ```
#[derive(Clone, Debug)]
pub struct RegistrySerde(WriterSpec);

#[derive(Clone, Debug)]
pub(super) struct WriterSpec {
    schema: SchemaText,
    /// The registered schema that is used instead.
    pub(super) id: Option<i32>,
    pub(super) message: Option<String>,
    subject: Option<String>,
    registers: bool,
}

impl WriterSpec {
    pub(super) fn new(schema: SchemaText) -> Self {
        Self { schema, id: None, message: None, subject: None, registers: true }
    }

    pub(super) fn subject(&self, topic: &str, is_key: bool) -> String {
        self.subject.clone().unwrap_or_else(|| format!("{topic}-{}", if is_key { "key" } else { "value" }))
    }

    pub(super) fn choice(&self) -> Choice {
        let by_text = if self.registers { Choice::Register } else { Choice::LookUp };
        self.id.map_or_else(|| by_text(self.schema.clone()), Choice::Id)
    }
}

impl RegistrySerde {
    /// With an Avro schema.
    pub fn avro(schema: &str) -> Self {
        Self::new(klamm_schema::Format::Avro, schema)
    }

    /// With the first message of a `.proto` file.
    pub fn protobuf(schema: &str) -> Self {
        Self::new(klamm_schema::Format::Protobuf, schema)
    }

    /// With a JSON Schema, against which each value is validated.
    pub fn json_schema(schema: &str) -> Self {
        Self::new(klamm_schema::Format::Json, schema)
    }

    /// Chooses another message of the `.proto` file, by its full name.
    #[must_use]
    pub fn message(self, name: &str) -> Self {
        Self(WriterSpec { message: Some(name.into()), ..self.0 })
    }

    /// Uses this subject for every topic, in place of `TOPIC-key` or `TOPIC-value`.
    #[must_use]
    pub fn subject(self, subject: &str) -> Self {
        Self(WriterSpec { subject: Some(subject.into()), ..self.0 })
    }

    /// `auto.register.schemas`. If it is off, the subject must have the schema already.
    #[must_use]
    pub fn auto_register(self, registers: bool) -> Self {
        Self(WriterSpec { registers, ..self.0 })
    }

    /// The serde.
    ///
    /// # Errors
    /// The schema is invalid, refers to other schemas, or lacks the message.
    pub fn build<T: Serialize + DeserializeOwned + 'static>(self) -> Result<Serde<T>, SchemaError> {
        let Self(spec) = self;
        let definition = Definition::parse(spec.schema.format, &spec.schema.text, Vec::new())?;
        let indexes = match &spec.message {
            Some(name) => definition
                .message_indexes(name)
                .ok_or_else(|| SchemaError::invalid(format!("the schema has no Protobuf message {name}")))?,
            None => Vec::new(),
        };
        let mut mock_frame = Vec::new();
        SchemaId::Id(MOCK_ID).write(&mut mock_frame);
        if definition.format() == klamm_schema::Format::Protobuf {
            framing::write_indexes(&indexes, &mut mock_frame);
        }
        let own = Format::new(&definition, definition.codec(&indexes)?);
        Ok(Serde::new(Registered { spec: Arc::new(spec), own, mock_frame, data: PhantomData }))
    }

    fn new(format: klamm_schema::Format, schema: &str) -> Self {
        Self(WriterSpec::new(SchemaText::new(format, schema)))
    }
}

/// Converts between payloads and the JSON that `serde` reads and writes.
#[derive(Clone, Debug)]
pub(super) struct Format {
    pub(super) codec: Arc<dyn klamm_schema::Codec>,
    /// Without it, the JSON is the format's own: for JSON Schema, and for recursive types.
    plain: Option<(Schema, Json)>,
}

impl Format {
    pub(super) fn new(definition: &Definition, codec: Arc<dyn klamm_schema::Codec>) -> Self {
        let schema =
            (definition.format() != klamm_schema::Format::Json).then(|| codec.schema().ok()).flatten();
        Self { codec, plain: schema.map(|schema| (schema.clone(), Json::new(schema))) }
    }

    fn write(&self, json: &str, out: &mut Vec<u8>) -> Result<(), DataError> {
        match &self.plain {
            Some((schema, plain)) => self.codec.encode(schema, &plain.decode(json.as_bytes())?, out),
            None => self.codec.write_json(json, out),
        }
    }

    fn read(&self, payload: &[u8]) -> Result<Vec<u8>, DataError> {
        let mut json = Vec::new();
        match &self.plain {
            Some((schema, plain)) => plain.encode(schema, &self.codec.decode(payload)?, &mut json)?,
            None => self.codec.to_json(payload, &mut json)?,
        }
        Ok(json)
    }
}

struct Registered<T> {
    spec: Arc<WriterSpec>,
    own: Format,
    mock_frame: Vec<u8>,
    data: PhantomData<fn() -> T>,
}

pub(super) fn schemas<'a>(cx: &SerdeContext<'a>) -> Option<&'a Schemas> {
    cx.resources.downcast_ref::<Schemas>().filter(|schemas| !schemas.is_mock)
}

impl<T: Serialize + DeserializeOwned + 'static> Codec<T> for Registered<T> {
    fn serialize(&self, cx: &SerdeContext<'_>, value: &T, out: &mut Vec<u8>) -> Result<(), SerdeError> {
        let writer =
            schemas(cx).map(|schemas| schemas.writer(&self.spec, cx.topic, cx.is_key)).transpose()?;
        let (frame, format) =
            writer.map_or((&self.mock_frame, &self.own), |writer| (&writer.frame, &writer.format));
        out.extend_from_slice(frame);
        format
            .write(&serde_json::to_string(value).map_err(SerdeError::invalid)?, out)
            .map_err(SerdeError::invalid)
    }

    fn deserialize(&self, cx: &SerdeContext<'_>, bytes: &[u8]) -> Result<T, SerdeError> {
        let name = if cx.is_key { framing::KEY_HEADER } else { framing::VALUE_HEADER };
        let header =
            cx.headers.iter().rfind(|(key, _)| **key == *name).and_then(|(_, value)| value.as_deref());
        let unframed = || SerdeError::invalid("it does not start with a schema id (unknown magic byte)");
        SchemaId::read(header.unwrap_or(bytes)).ok_or_else(unframed)?;
        let (format, payload) = match schemas(cx) {
            Some(schemas) => schemas.reader(bytes, header)?,
            None => (&self.own, bytes.strip_prefix(&self.mock_frame[..]).ok_or_else(unframed)?),
        };
        serde_json::from_slice(&format.read(payload).map_err(SerdeError::invalid)?)
            .map_err(SerdeError::invalid)
    }

    fn requirement(&self) -> Option<Requirement> {
        Some(self.spec.clone())
    }
}

#[cfg(test)]
mod tests {
    use serde::Deserialize;

    use super::*;

    #[derive(Debug, PartialEq, Serialize, Deserialize)]
    struct Order {
        item_name: String,
        count: i64,
        note: Option<String>,
    }

    const AVRO: &str = r#"{"type": "record", "name": "Order", "fields": [{"name": "item_name", "type": "string"},
        {"name": "count", "type": "long"}, {"name": "note", "type": ["null", "string"], "default": null}]}"#;
    const PROTOBUF: &str = "syntax = \"proto3\"; message Other {}
        message Order { string item_name = 1; int64 count = 2; optional string note = 3; }";
    const JSON: &str = r#"{"type": "object", "properties": {"count": {"type": "integer", "minimum": 0}}}"#;

    fn round_trip(serde: RegistrySerde, count: i64, note: Option<&str>) -> Result<Vec<u8>, SerdeError> {
        let (serde, cx) = (serde.build::<Order>().unwrap(), SerdeContext::value("orders", &()));
        let order = Order { item_name: "a".into(), count, note: note.map(Into::into) };
        let bytes = serde.to_bytes(&cx, &order)?;
        assert_eq!(serde.deserialize(&cx, &bytes)?, order);
        assert!(serde.deserialize(&cx, &bytes[1..bytes.len() - 1]).is_err());
        Ok(bytes)
    }

    #[test]
    fn a_plain_struct_has_the_wire_format_of_each_schema_language() {
        assert_eq!(
            round_trip(RegistrySerde::avro(AVRO), 3, Some("b")).unwrap(),
            b"\0\0\0\0\x01\x02a\x06\x02\x02b"
        );
        assert_eq!(round_trip(RegistrySerde::avro(AVRO), 3, None).unwrap(), b"\0\0\0\0\x01\x02a\x06\0");
        let protobuf = || RegistrySerde::protobuf(PROTOBUF).message("Order");
        assert_eq!(round_trip(protobuf(), 3, None).unwrap(), b"\0\0\0\0\x01\x02\x02\x0a\x01a\x10\x03");
        round_trip(protobuf(), 0, Some("b")).unwrap();
        let json = round_trip(RegistrySerde::json_schema(JSON), 3, None).unwrap();
        assert_eq!(&json[5..], br#"{"item_name":"a","count":3,"note":null}"#);
        assert!(round_trip(RegistrySerde::json_schema(JSON), -1, None).is_err());
        assert!(RegistrySerde::protobuf(PROTOBUF).message("Missing").build::<Order>().is_err());
    }
}
