//! Confluent's `AvroConverter`, `ProtobufConverter` and `JsonSchemaConverter`.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::task::Poll;
use std::time::Duration;

use bytes::Bytes;
use klamm_connect_api::{Cx, Data, Error, Input, Kind, Schema, Value};
use klamm_schema::framing::{KEY_HEADER, VALUE_HEADER};
use klamm_schema::{DataError, Definition, Format};
use klamm_schema_client::{Choice, Error as ClientError, Registry, SchemaText, Writer};
use klamm_service::Timestamp;
use klamm_wire::Str;

use crate::budget::{Growth, value_bytes};
use crate::cache::{self, SchemaCache};
use crate::converter::registry_options::{ENHANCED_AVRO, Options};
use crate::plugin::Part;

#[derive(Clone, Debug)]
pub(crate) struct Registered {
    options: Options,
    registry: Registry,
    /// How long the latest version of a subject is used.
    latest_ttl: Duration,
    derived: SchemaCache<Arc<Derived>>,
    /// The number of schemas derived so far.
    serial: u64,
    /// By topic and [`Derived::serial`], with the time of the lookup.
    writers: BTreeMap<(Str, u64), (Writer, Timestamp)>,
}

/// What follows from a schema of the data model.
#[derive(Debug)]
struct Derived {
    serial: u64,
    choice: Choice,
    record_name: Option<String>,
    /// Whether a null may have to be replaced by a default value.
    has_defaults: bool,
}

impl Registered {
    pub(super) fn new(options: Options, settings: klamm_schema_client::Settings) -> Self {
        Self {
            latest_ttl: settings.latest_ttl,
            registry: Registry::new(settings).normalize(options.normalizes),
            options,
            derived: SchemaCache::default(),
            serial: 0,
            writers: BTreeMap::new(),
        }
    }

    pub(super) fn handle(&mut self, cx: &mut Cx<'_>, input: &Input) -> bool {
        let is_own = matches!(input, Input::Http(id, _) if self.registry.owns(*id));
        if is_own {
            self.registry.drive(cx, &mut input.clone());
        }
        is_own
    }

    pub(super) fn encode(
        &mut self,
        cx: &mut Cx<'_>,
        topic: &Str,
        data: &Data,
    ) -> Result<Poll<Option<Bytes>>, Error> {
        if data.value.is_null() {
            return Ok(Poll::Ready(None));
        }
        let schema =
            data.schema.as_ref().ok_or_else(|| Error::data("data without a schema cannot be written"))?;
        let derived = Arc::clone(self.derived.get(schema, || {
            self.serial += 1;
            derive(&self.options, schema, self.serial).map(Arc::new)
        })?);
        let writer = match self.writer(cx, topic, &derived) {
            Ok(writer) => writer,
            Err(error) => return pending_or(error),
        };
        let filled = derived
            .has_defaults
            .then(|| with_defaults(schema, &data.value, &mut Growth::default()))
            .transpose()?;
        let mut out = Vec::with_capacity(128);
        writer.write_frame(&mut out);
        writer.codec.encode(schema, filled.as_ref().unwrap_or(&data.value), &mut out).map_err(Error::data)?;
        Ok(Poll::Ready(Some(out.into())))
    }

    pub(super) fn decode(
        &mut self,
        cx: &mut Cx<'_>,
        bytes: Option<&Bytes>,
        headers: &[(Str, Option<Bytes>)],
    ) -> Result<Poll<Data>, Error> {
        let Some(bytes) = bytes else { return Ok(Poll::Ready(Data::default())) };
        let name = if self.options.part == Part::Key { KEY_HEADER } else { VALUE_HEADER };
        let header = headers.iter().rfind(|(key, _)| **key == *name).and_then(|(_, value)| value.as_deref());
        let (reader, payload) = match self.registry.reader(cx, "", bytes, header) {
            Ok(found) => found,
            Err(error) => return pending_or(error),
        };
        require_format(&reader.definition, self.options.format).map_err(Error::data)?;
        let schema = reader.codec.schema().map_err(Error::data)?;
        check_enhanced(&self.options, &schema)?;
        Ok(Poll::Ready(Data::new(schema, reader.codec.decode(payload).map_err(Error::data)?)))
    }

    fn writer(&mut self, cx: &mut Cx<'_>, topic: &Str, derived: &Derived) -> Result<&Writer, ClientError> {
        let (key, now) = ((topic.clone(), derived.serial), cx.now.monotonic);
        let is_stale =
            |since: Timestamp| derived.choice == Choice::Latest && now.since(since) >= self.latest_ttl;
        if self.writers.get(&key).is_none_or(|(_, since)| is_stale(*since)) {
            let subject = self.options.strategy.subject(
                topic,
                self.options.part == Part::Key,
                derived.record_name.as_deref(),
            );
            let unnamed = || DataError::new("the subject name strategy needs a schema with a name");
            let writer = self.registry.writer(cx, &subject.ok_or_else(unnamed)?, &derived.choice, None)?;
            require_format(&writer.definition, self.options.format)?;
            if self.writers.len() == cache::ENTRIES {
                self.writers.clear();
            }
            self.writers.insert(key.clone(), (writer, now));
        }
        Ok(&self.writers[&key].0)
    }
}

fn derive(options: &Options, schema: &Schema, serial: u64) -> Result<Derived, Error> {
    check_enhanced(options, schema)?;
    let definition = Definition::from_model(options.format, schema, &options.model).map_err(Error::data)?;
    let choice = match &options.existing {
        Some(existing) => existing.clone(),
        None if options.registers => Choice::Register(SchemaText::from(&definition)),
        None => Choice::LookUp(SchemaText::from(&definition)),
    };
    let has_defaults = options.replaces_null && contains(schema, &|schema| schema.default_value().is_some());
    Ok(Derived { serial, choice, record_name: definition.name(), has_defaults })
}

fn pending_or<T>(error: ClientError) -> Result<Poll<T>, Error> {
    match error {
        ClientError::Pending => Ok(Poll::Pending),
        ClientError::Unavailable(_) => Err(Error::retriable(error)),
        _ => Err(Error::data(error)),
    }
}

fn require_format(definition: &Definition, expected: Format) -> Result<(), DataError> {
    let found = definition.format();
    let mismatch = || DataError::new(format!("the registered schema has the type {found}, not {expected}"));
    if found == expected { Ok(()) } else { Err(mismatch()) }
}

/// The option changes only how unions are named, so it is accepted for schemas that have none.
fn check_enhanced(options: &Options, schema: &Schema) -> Result<(), Error> {
    let is_union =
        |schema: &Schema| schema.name().is_some_and(|name| &**name == "io.confluent.connect.avro.Union");
    if options.is_enhanced && contains(schema, &is_union) {
        return Err(Error::data(format!("{ENHANCED_AVRO} is not supported for a union of several types")));
    }
    Ok(())
}

fn contains(schema: &Schema, test: &impl Fn(&Schema) -> bool) -> bool {
    test(schema)
        || match schema.kind() {
            Kind::Array(element) => contains(element, test),
            Kind::Map(keys, values) => contains(keys, test) || contains(values, test),
            _ => schema.fields().iter().any(|field| contains(&field.schema, test)),
        }
}

fn with_defaults(schema: &Schema, value: &Value, growth: &mut Growth) -> Result<Value, Error> {
    Ok(match (schema.kind(), value) {
        (_, Value::Null) => {
            growth.add(schema.default_value().map_or(0, value_bytes))?;
            schema.default_value().cloned().unwrap_or_default()
        }
        (Kind::Array(element), Value::Array(elements)) => {
            let filled = elements.iter().map(|value| with_defaults(element, value, growth));
            Value::Array(filled.collect::<Result<_, _>>()?)
        }
        (Kind::Map(_, values), Value::Map(entries)) => {
            let filled =
                entries.iter().map(|(key, value)| Ok((key.clone(), with_defaults(values, value, growth)?)));
            Value::Map(filled.collect::<Result<_, Error>>()?)
        }
        (Kind::Struct(fields), Value::Struct(values)) if fields.len() == values.len() => {
            let filled =
                fields.iter().zip(values).map(|(field, value)| with_defaults(&field.schema, value, growth));
            Value::Struct(filled.collect::<Result<_, _>>()?)
        }
        _ => value.clone(),
    })
}
