//! `JsonConverter`.

mod reader;
mod scalar;
mod schema;
mod writer;

use std::borrow::Cow;
use std::collections::BTreeMap;

use bytes::Bytes;
use klamm_connect_api::{ConfigDef, ConfigKey, ConfigType, Data, Error, Schema, Settings, Validator};
use klamm_schema::json::Raw;

use crate::cache::{self, SchemaCache};
use crate::plugin::Invalid;
use reader::Reader;
use writer::Writer;

/// The size of the schema texts that a converter remembers.
const CACHE_BYTES: usize = 16 << 20;
/// A larger buffer is released after its record.
const BUFFER_BYTES: usize = 1 << 20;

/// Writes values as `JsonConverter` does without schemas, for connectors that send JSON.
#[derive(Clone, Copy, Debug)]
pub struct PlainJson(Writer);

impl PlainJson {
    /// Decimals are numbers, or else Base64.
    pub fn new(has_numeric_decimals: bool) -> Self {
        Self(Writer { replaces_null: true, has_numeric_decimals })
    }

    /// Sets whether a null is written as the default value of its schema, which it is at first.
    #[must_use]
    pub fn replaces_null(self, replaces_null: bool) -> Self {
        Self(Writer { replaces_null, ..self.0 })
    }

    /// Whether a sink writes a null as its default value: as its own key says, or else as that of its value converter does.
    #[doc(hidden)]
    pub fn is_null_replaced(config: &klamm_connect_api::Config) -> bool {
        let given = ["replace.null.with.default", "value.converter.replace.null.with.default"]
            .into_iter()
            .find_map(|key| config.get(key));
        let is = |value: &String, text| value.trim().eq_ignore_ascii_case(text);
        let is_default_ignored =
            config.get("value.converter.ignore.default.for.nullables").is_some_and(|it| is(it, "true"));
        given.map_or(!is_default_ignored, |value| !is(value, "false"))
    }

    /// Appends one value, without a line break.
    ///
    /// # Errors
    /// The value does not match its schema. A part of it may have been appended.
    pub fn write(self, out: &mut Vec<u8>, data: &Data) -> Result<(), Error> {
        self.0.value(out, data.schema.as_ref(), &data.value).map_err(Error::data)
    }
}

#[derive(Clone, Debug)]
pub(crate) struct Json {
    has_envelope: bool,
    /// The schema of `schema.content`.
    fixed: Option<Schema>,
    reader: Reader,
    writer: Writer,
    buffer: Vec<u8>,
    /// The text of an envelope before its payload.
    prefixes: SchemaCache<Vec<u8>>,
    schemas: BTreeMap<String, Option<Schema>>,
    schema_bytes: usize,
    /// The text before the payload of the last envelope that was read, and its schema.
    latest: Option<(String, Option<Schema>)>,
}

impl Json {
    pub(super) fn definition() -> ConfigDef {
        let boolean =
            |name, documentation| ConfigKey::new(name, ConfigType::Boolean, documentation).default("true");
        let decimals = ConfigKey::new("decimal.format", ConfigType::String, "How decimals are written.");
        let cache_size = "Accepted for compatibility: the cache holds 1,000 schemas.";
        let content =
            "For a sink with schemas.enable: the schema of all records, which then have no envelope.";
        ConfigDef::default()
            .key(boolean(
                "schemas.enable",
                "Whether each record is an object with the fields schema and payload.",
            ))
            .key(ConfigKey::new("schemas.cache.size", ConfigType::Int, cache_size).default("1000"))
            .key(ConfigKey::new("schema.content", ConfigType::String, content))
            .key(decimals.default("BASE64").validator(Validator::OneOf(&["BASE64", "NUMERIC"])))
            .key(boolean(
                "replace.null.with.default",
                "Whether a null becomes the default value of its schema.",
            ))
    }

    pub(super) fn new(settings: &Settings) -> Result<Self, Invalid> {
        let replaces_null = settings.boolean("replace.null.with.default");
        let content = settings.text("schema.content").filter(|text| !text.is_empty());
        let fixed = content
            .map_or(Ok(None), |text| schema::parse(text, replaces_null))
            .map_err(|error| Invalid::new("schema.content", error))?;
        Ok(Self {
            has_envelope: settings.boolean("schemas.enable"),
            fixed,
            reader: Reader::new(replaces_null),
            writer: Writer { replaces_null, has_numeric_decimals: settings.is("decimal.format", "NUMERIC") },
            buffer: Vec::new(),
            prefixes: SchemaCache::default(),
            schemas: BTreeMap::new(),
            schema_bytes: 0,
            latest: None,
        })
    }

    pub(super) fn encode(&mut self, data: &Data) -> Result<Option<Bytes>, Error> {
        let (writer, out) = (self.writer, &mut self.buffer);
        out.clear();
        match &data.schema {
            None if data.value.is_null() => return Ok(None),
            _ if !self.has_envelope => {}
            None => out.extend_from_slice(br#"{"schema":null,"payload":"#),
            Some(schema) => out.extend_from_slice(self.prefixes.get(schema, || prefix(writer, schema))?),
        }
        writer.value(out, data.schema.as_ref(), &data.value).map_err(Error::data)?;
        if self.has_envelope {
            out.push(b'}');
        }
        Ok(Some(if out.capacity() > BUFFER_BYTES {
            std::mem::take(out).into()
        } else {
            Bytes::copy_from_slice(out)
        }))
    }

    pub(super) fn decode(&mut self, bytes: Option<&Bytes>) -> Result<Data, Error> {
        let Some(bytes) = bytes else { return Ok(Data::default()) };
        if bytes.starts_with(&[0]) {
            return Err(Error::data(
                "the data is not JSON: it begins with a zero byte, as that of a registry converter does",
            ));
        }
        let text =
            str::from_utf8(bytes).map_err(|_| Error::data("the data is not JSON: it is not valid UTF-8"))?;
        let text = text.strip_prefix('\u{feff}').unwrap_or(text);
        if self.has_envelope && self.fixed.is_none() {
            return self.decode_like_latest(text).map_or_else(|| self.decode_envelope(text), Ok);
        }
        let schema = self.fixed.clone().filter(|_| self.has_envelope);
        let text = if schema.is_none() && text.trim_ascii().is_empty() { "null" } else { text };
        Ok(Data { value: self.reader.read(schema.as_ref(), text)?, schema })
    }

    /// Most envelopes repeat the previous schema, which is then only compared. Any surprise is left to the general case.
    fn decode_like_latest(&mut self, text: &str) -> Option<Data> {
        let (prefix, schema) = self.latest.as_ref()?;
        let payload = text.strip_prefix(prefix.as_str())?.trim_ascii_end().strip_suffix('}')?;
        Some(Data { value: self.reader.read(schema.as_ref(), payload).ok()?, schema: schema.clone() })
    }

    fn decode_envelope(&mut self, text: &str) -> Result<Data, Error> {
        let members = Raw::parse(text).map_err(|error| reader::not_json(&error))?.members();
        let fields: BTreeMap<Cow<'_, str>, Raw<'_>> = members.into_iter().flatten().collect();
        let (Some(schema_text), Some(payload), 2) =
            (fields.get("schema"), fields.get("payload"), fields.len())
        else {
            return Err(Error::data(
                "JsonConverter with schemas.enable requires exactly the fields \"schema\" and \"payload\". \
                 For plain JSON, set schemas.enable=false in the converter's configuration",
            ));
        };
        let schema = self.schema(schema_text.text())?;
        let start = |raw: &Raw<'_>| raw.text().as_ptr().addr() - text.as_ptr().addr();
        if start(schema_text) < start(payload) {
            self.latest = Some((text[..start(payload)].into(), schema.clone()));
        }
        Ok(Data { value: self.reader.read(schema.as_ref(), payload.text())?, schema })
    }

    fn schema(&mut self, text: &str) -> Result<Option<Schema>, Error> {
        if let Some(known) = self.schemas.get(text) {
            return Ok(known.clone());
        }
        let schema = schema::parse(text, self.writer.replaces_null)?;
        self.schema_bytes += text.len();
        if self.schemas.len() == cache::ENTRIES || self.schema_bytes > CACHE_BYTES {
            (self.schemas, self.schema_bytes) = (BTreeMap::new(), text.len());
        }
        self.schemas.insert(text.into(), schema.clone());
        Ok(schema)
    }
}

fn prefix(writer: Writer, schema: &Schema) -> Result<Vec<u8>, Error> {
    let mut out = br#"{"schema":"#.to_vec();
    schema::write(&mut out, writer, schema, None).map_err(Error::data)?;
    out.extend_from_slice(br#","payload":"#);
    Ok(out)
}
