//! Between the bytes of keys or values and rows.

use std::sync::{Arc, PoisonError, RwLock};

use klamm_schema::framing::{self, SchemaId};
use klamm_schema::{Codec, DataError, Definition, Schema, Value, plain};
use klamm_schema_client::{Choice, Error, Registry};
use klamm_service::Cx;
use klamm_sql_syntax::SqlType;
use klamm_streams_core::{Requirement, Serde, SerdeContext, SerdeError};
use klamm_streams_runtime::RegistryAccess;

use crate::conversion::{Conversion, Direction};
use crate::delimited::Delimited;
use crate::format::FormatKind;
use crate::layout::Layout;
use crate::registry::{MemoryRegistry, unframed};
use crate::{json, model, rest};

/// The registered schemas for which a codec keeps its conversions.
const CONVERSIONS_MAX: usize = 64;
/// The start of the names of the fields that stand for the branches of a `oneOf`.
const BRANCH: &str = "IO.CONFLUENT.CONNECT.JSON.ONEOF.FIELD.";

/// Reads and writes the rows of a [`Layout`]. Cloning is cheap.
///
/// In a topology, schemas come from the registry of the stream thread, or from a [`MemoryRegistry`] as the `resources` of a test
/// driver. Errors never quote the data.
#[derive(Clone, Debug)]
pub struct RowCodec {
    shared: Arc<Shared>,
    json: Arc<json::Reader>,
}

#[derive(Debug)]
struct Shared {
    layout: Layout,
    encoding: Encoding,
    /// The schema of the columns, with their own names.
    columns: Schema,
    /// The schema with which they are written, unless the format has a schema id.
    written: Schema,
    conversions: RwLock<Vec<Known>>,
}

#[derive(Debug)]
enum Encoding {
    Absent,
    Kafka(plain::Primitive),
    Delimited(Delimited),
    Json(json::Writer),
    Protobuf(Arc<dyn Codec>),
    Registered(Registration),
}

#[derive(Debug)]
struct Registration {
    definition: Definition,
    access: RegistryAccess,
    /// For JSON_SR. Its records are read without their schema too, unless a column stands for a `oneOf`.
    json: Option<json::Writer>,
    has_union: bool,
}

#[derive(Debug)]
struct Known {
    codec: Arc<dyn Codec>,
    direction: Direction,
    conversion: Arc<Conversion>,
}

impl RowCodec {
    pub(crate) fn new(layout: &Layout) -> Result<Self, String> {
        let (ty, written) = (layout.ty(), model::written(layout));
        let encoding = match (layout.format.kind, model::definition(layout)?) {
            _ if layout.is_absent() => Encoding::Absent,
            (FormatKind::Kafka, _) => {
                Encoding::Kafka(plain::Primitive::new(written.clone()).map_err(|error| error.message)?)
            }
            (FormatKind::Delimited, _) => {
                Encoding::Delimited(Delimited::new(&layout.columns, layout.format.delimiter)?)
            }
            (FormatKind::ProtobufNoSr, Some(definition)) => {
                Encoding::Protobuf(definition.codec(&[]).map_err(|error| error.message)?)
            }
            (_, Some(definition)) => Encoding::Registered(Registration::new(layout, definition)),
            (_, None) => Encoding::Json(json::Writer::new(&ty)),
        };
        let (layout, columns) = (layout.clone(), model::schema(&ty));
        let shared = Shared { layout, encoding, columns, written, conversions: RwLock::default() };
        Ok(Self { shared: Arc::new(shared), json: Arc::new(json::Reader::new(&ty)) })
    }

    /// The layout.
    pub fn layout(&self) -> &Layout {
        &self.shared.layout
    }

    /// Allows the reader to leave the columns NULL for which `used` is false. A record with an invalid value in such a column
    /// is still an error.
    #[must_use]
    pub fn only(mut self, used: &[bool]) -> Self {
        if !self.layout().is_unwrapped {
            Arc::make_mut(&mut self.json).only(used);
        }
        self
    }

    /// Reads a JSON string for a DATE, TIME or TIMESTAMP as `CAST` does, as the REST API needs it.
    #[must_use]
    pub fn with_text_times(mut self) -> Self {
        Arc::make_mut(&mut self.json).parse_times_with(rest::parse_time);
        self
    }

    /// This codec for a topology.
    pub fn serde(self) -> Serde<Vec<Value>> {
        Serde::new(self)
    }

    /// Appends one value for each column to `row`. After an error, the appended values are unspecified.
    pub fn read_into(
        &self,
        cx: &SerdeContext<'_>,
        bytes: &[u8],
        row: &mut Vec<Value>,
    ) -> Result<(), SerdeError> {
        let header = || {
            let name = if cx.is_key { framing::KEY_HEADER } else { framing::VALUE_HEADER };
            cx.headers.iter().rfind(|(key, _)| **key == *name).and_then(|(_, value)| value.as_deref())
        };
        let result = if !self.needs_schema() {
            self.read_plain(bytes, self.registration().is_some() && header().is_none(), row)
        } else if let Some(registry) = cx.resources.downcast_ref::<MemoryRegistry>() {
            registry.reader(bytes).and_then(|(codec, payload)| self.read_payload(&codec, payload, row))
        } else {
            let (codec, payload) = RegistryAccess::reader(cx, bytes, header())?;
            self.read_payload(codec, payload, row)
        };
        result.map_err(SerdeError::invalid)
    }

    /// Appends the bytes of a row, for which [`Layout::is_null`] is false.
    pub fn write(&self, cx: &SerdeContext<'_>, row: &[Value], out: &mut Vec<u8>) -> Result<(), SerdeError> {
        let Some(registration) = self.registration() else {
            return self.write_plain(row, out).map_err(SerdeError::invalid);
        };
        let result = if let Some(registry) = cx.resources.downcast_ref::<MemoryRegistry>() {
            let codec = self.write_test_frame(registry, registration, cx.topic, out)?;
            self.write_payload(&codec, row, out)
        } else {
            let (frame, codec) = registration.access.writer(cx)?;
            out.extend_from_slice(frame);
            self.write_payload(codec, row, out)
        };
        result.map_err(SerdeError::invalid)
    }

    /// Reads a row outside a topology.
    ///
    /// # Errors
    /// The record is invalid, or its schema is pending or unknown.
    pub fn read_with<C>(
        &self,
        cx: &mut Cx<'_, C>,
        registry: Option<&mut Registry>,
        bytes: &[u8],
    ) -> Result<Vec<Value>, Error> {
        let mut row = Vec::new();
        if self.needs_schema() {
            let (reader, payload) = registry.ok_or_else(no_registry)?.reader(cx, "", bytes, None)?;
            self.read_payload(&reader.codec, payload, &mut row)?;
        } else {
            self.read_plain(bytes, self.registration().is_some(), &mut row)?;
        }
        Ok(row)
    }

    /// The key or value for `INSERT VALUES`; `None` is null. It has the format's schema id, or else the subject's latest schema,
    /// so that an insert never adds a version to a subject that a producer owns.
    ///
    /// # Errors
    /// The row does not fit the schema, or the schema is pending or unknown.
    pub fn write_with<C>(
        &self,
        cx: &mut Cx<'_, C>,
        registry: Option<&mut Registry>,
        topic: &str,
        row: &[Value],
    ) -> Result<Option<Vec<u8>>, Error> {
        let (Layout { side, format, .. }, mut out) = (self.layout(), Vec::new());
        if self.layout().is_null(row) {
            return Ok(None);
        }
        let Some(registration) = self.registration() else {
            self.write_plain(row, &mut out)?;
            return Ok(Some(out));
        };
        let (registry, subject) = (registry.ok_or_else(no_registry)?, side.subject(topic));
        let choice = format.schema_id.map_or(Choice::Latest, Choice::Id);
        let writer = match registry.writer(cx, &subject, &choice, format.message()) {
            Err(error) if error.is_not_found() && choice == Choice::Latest => {
                registry.writer(cx, &subject, &Choice::Register((&registration.definition).into()), None)?
            }
            writer => writer?,
        };
        writer.write_frame(&mut out);
        self.write_converted(&writer.codec, row, &mut out)?;
        Ok(Some(out))
    }

    fn registration(&self) -> Option<&Registration> {
        if let Encoding::Registered(registration) = &self.shared.encoding { Some(registration) } else { None }
    }

    fn needs_schema(&self) -> bool {
        self.registration().is_some_and(|it| it.json.is_none() || it.has_union)
    }

    fn read_plain(&self, bytes: &[u8], is_framed: bool, row: &mut Vec<Value>) -> Result<(), DataError> {
        let bytes = if is_framed { SchemaId::read(bytes).ok_or_else(unframed)?.1 } else { bytes };
        match &self.shared.encoding {
            Encoding::Absent => {}
            Encoding::Kafka(codec) => row.push(codec.decode(bytes)?),
            Encoding::Delimited(codec) => codec.read(&self.layout().columns, bytes, row)?,
            Encoding::Protobuf(codec) => self.read_payload(codec, bytes, row)?,
            _ if self.layout().is_unwrapped => row.push(self.json.value(bytes)?),
            _ => self.json.fields(bytes, row)?,
        }
        Ok(())
    }

    fn read_payload(
        &self,
        codec: &Arc<dyn Codec>,
        payload: &[u8],
        row: &mut Vec<Value>,
    ) -> Result<(), DataError> {
        match self.conversion(codec, Direction::Read)?.apply(codec.decode(payload)?)? {
            value if self.layout().is_unwrapped => row.push(value),
            Value::Struct(values) if row.capacity() == 0 => *row = values,
            Value::Struct(values) => row.extend(values),
            _ => return Err(DataError::new("cannot read null as a row")),
        }
        Ok(())
    }

    fn write_plain(&self, row: &[Value], out: &mut Vec<u8>) -> Result<(), DataError> {
        match &self.shared.encoding {
            Encoding::Kafka(codec) => codec.encode(&self.shared.written, self.single(row)?, out),
            Encoding::Delimited(codec) => codec.write(row, out),
            Encoding::Json(writer) => self.write_json(writer, row, out),
            Encoding::Protobuf(codec) => self.write_payload(codec, row, out),
            Encoding::Absent | Encoding::Registered(_) => Ok(()),
        }
    }

    fn write_json(&self, writer: &json::Writer, row: &[Value], out: &mut Vec<u8>) -> Result<(), DataError> {
        match self.layout().is_unwrapped {
            true => writer.value(self.single(row)?, out, &json::write_scalar),
            false => writer.fields(row, out, &json::write_scalar),
        }
    }

    fn write_payload(
        &self,
        codec: &Arc<dyn Codec>,
        row: &[Value],
        out: &mut Vec<u8>,
    ) -> Result<(), DataError> {
        match self.registration().and_then(|it| it.json.as_ref()) {
            _ if self.layout().format.schema_id.is_some() => self.write_converted(codec, row, out),
            Some(writer) => self.write_json(writer, row, out),
            None => codec.encode(&self.shared.written, &self.whole(row)?, out),
        }
    }

    /// Writes with a schema that was not derived from the columns.
    fn write_converted(
        &self,
        codec: &Arc<dyn Codec>,
        row: &[Value],
        out: &mut Vec<u8>,
    ) -> Result<(), DataError> {
        let value = self.conversion(codec, Direction::Write)?.apply(self.whole(row)?)?;
        codec.encode(&schema_of(codec)?, &value, out)
    }

    fn write_test_frame(
        &self,
        registry: &MemoryRegistry,
        registration: &Registration,
        topic: &str,
        out: &mut Vec<u8>,
    ) -> Result<Arc<dyn Codec>, SerdeError> {
        let (Layout { side, format, .. }, start) = (self.layout(), out.len());
        match format.schema_id {
            Some(id) => {
                let schema = registry
                    .by_id(id)
                    .ok_or_else(|| SerdeError::Fatal(format!("no schema has the id {id}")))?;
                schema.write_frame(&format.select(&schema.definition).map_err(SerdeError::invalid)?.0, out);
            }
            None => {
                registry.register(&side.subject(topic), registration.definition.clone()).write_frame(&[], out)
            }
        }
        Ok(registry.reader(&out[start..]).map_err(SerdeError::invalid)?.0)
    }

    fn single<'a>(&self, row: &'a [Value]) -> Result<&'a Value, DataError> {
        row.first().ok_or_else(|| DataError::new(format!("the {} has no column", self.layout().side)))
    }

    fn whole(&self, row: &[Value]) -> Result<Value, DataError> {
        Ok(if self.layout().is_unwrapped { self.single(row)?.clone() } else { Value::Struct(row.to_vec()) })
    }

    fn conversion(&self, codec: &Arc<dyn Codec>, direction: Direction) -> Result<Arc<Conversion>, DataError> {
        let Shared { conversions, columns, .. } = &*self.shared;
        let is_wanted = |known: &&Known| Arc::ptr_eq(&known.codec, codec) && known.direction == direction;
        if let Some(known) = conversions.read().unwrap_or_else(PoisonError::into_inner).iter().find(is_wanted)
        {
            return Ok(known.conversion.clone());
        }
        let conversion = Arc::new(match direction {
            Direction::Read => Conversion::new(&schema_of(codec)?, columns, direction),
            Direction::Write => Conversion::new(columns, &schema_of(codec)?, direction),
        });
        let mut conversions = conversions.write().unwrap_or_else(PoisonError::into_inner);
        if conversions.len() >= CONVERSIONS_MAX {
            conversions.clear();
        }
        conversions.push(Known { codec: codec.clone(), direction, conversion: conversion.clone() });
        Ok(conversion)
    }
}

impl klamm_streams_core::Codec<Vec<Value>> for RowCodec {
    fn serialize(
        &self,
        cx: &SerdeContext<'_>,
        row: &Vec<Value>,
        out: &mut Vec<u8>,
    ) -> Result<(), SerdeError> {
        self.write(cx, row, out)
    }

    fn deserialize(&self, cx: &SerdeContext<'_>, bytes: &[u8]) -> Result<Vec<Value>, SerdeError> {
        let mut row = Vec::new();
        self.read_into(cx, bytes, &mut row).map(|()| row)
    }

    fn requirement(&self) -> Option<Requirement> {
        self.registration().map(|registration| registration.access.requirement())
    }
}

impl Registration {
    fn new(layout: &Layout, definition: Definition) -> Self {
        let (format, ty) = (&layout.format, layout.ty());
        let access = RegistryAccess::new((&definition).into());
        let access = match format.schema_id {
            Some(id) => access.with_id(id, format.message()),
            None => access,
        };
        let is_union = |ty: &SqlType| matches!(ty, SqlType::Struct(fields) if fields.iter().any(|it| it.name.to_uppercase().starts_with(BRANCH)));
        let json = (format.kind == FormatKind::JsonSr).then(|| json::Writer::new(&ty));
        Self { definition, access, json, has_union: ty.contains(&is_union) }
    }
}

fn schema_of(codec: &Arc<dyn Codec>) -> Result<Schema, DataError> {
    codec.schema().map_err(|error| DataError::new(format!("the schema cannot be used: {error}")))
}

fn no_registry() -> Error {
    Error::Unavailable("no schema registry is configured; set ksql.schema.registry.url".into())
}
