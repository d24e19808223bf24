//! Codecs for registered schemas.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use klamm_schema::framing::{self, Guid, SchemaId};
use klamm_schema::{Codec, DataError, Definition, Format, Reference, SchemaError, limits};
use klamm_service::{Cx, ExchangeId, Input, Timestamp};
use klamm_wire::Str;
use serde_json::Value;

use crate::api::{SchemaText, path_segment};
use crate::error::Error;
use crate::settings::Settings;
use crate::transport::{Query, Transport};

/// The entries of each cache of compiled schemas. A full cache is emptied, and filled again from the cached responses.
const COMPILED: usize = 2 * limits::REFERENCES;

/// The schema with which records are written.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Choice {
    /// The schema with this id.
    Id(i32),
    /// This version of the subject.
    Version(i32),
    /// The latest version of the subject.
    Latest,
    /// This schema, which is registered under the subject if it is new.
    Register(SchemaText),
    /// This schema, which must be registered under the subject.
    LookUp(SchemaText),
}

/// Reads the payloads of one record type.
#[derive(Debug)]
#[non_exhaustive]
pub struct Reader {
    /// The id in the frame.
    pub id: SchemaId,
    /// The schema.
    pub definition: Definition,
    /// The codec.
    pub codec: Arc<dyn Codec>,
    pub(crate) record_name: Option<String>,
}

/// Writes the frames and payloads of one record type. Keep it for as long as the schema is the same.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Writer {
    /// The schema's id.
    pub id: i32,
    /// The schema's guid, if the registry has guids.
    pub guid: Option<Guid>,
    /// The schema's version in the subject, if the registry has reported it.
    pub version: Option<i32>,
    /// The schema.
    pub definition: Definition,
    /// The codec.
    pub codec: Arc<dyn Codec>,
    indexes: Vec<u32>,
}

impl Writer {
    /// Appends the frame that precedes a payload.
    pub fn write_frame(&self, out: &mut Vec<u8>) {
        self.frame(SchemaId::Id(self.id), out);
    }

    /// The frame for a header, in place of the one before the payload. `None` if the registry has no guids.
    pub fn header(&self) -> Option<Bytes> {
        let mut out = Vec::new();
        self.frame(SchemaId::Guid(self.guid?), &mut out);
        Some(out.into())
    }

    fn frame(&self, id: SchemaId, out: &mut Vec<u8>) {
        id.write(out);
        if self.definition.format() == Format::Protobuf {
            framing::write_indexes(&self.indexes, out);
        }
    }
}

/// A client of one registry.
#[derive(Clone, Debug)]
pub struct Registry {
    transport: Transport,
    normalize: bool,
    /// By context and text.
    definitions: BTreeMap<(Str, SchemaText), Result<Definition, SchemaError>>,
    /// By context and id; then by message indexes.
    readers: BTreeMap<Str, BTreeMap<SchemaId, Compiled>>,
}

#[derive(Clone, Debug)]
struct Compiled {
    definition: Definition,
    messages: BTreeMap<Vec<u32>, Arc<Reader>>,
}

impl Registry {
    /// A client with an empty cache.
    pub fn new(settings: Settings) -> Self {
        Self {
            transport: Transport::new(settings),
            normalize: false,
            definitions: BTreeMap::new(),
            readers: BTreeMap::new(),
        }
    }

    /// Whether the registry normalizes the schemas that this client sends (`normalize.schemas`).
    #[must_use]
    pub fn normalize(self, normalize: bool) -> Self {
        Self { normalize, ..self }
    }

    /// Gives the client its share of an input, which [`Input::Wake`] then replaces. Returns whether a pending call has a result.
    pub fn drive<C, R>(&mut self, cx: &mut Cx<'_, C>, input: &mut Input<R>) -> bool {
        self.transport.drive(cx, input)
    }

    /// Whether an exchange is one of this client's requests.
    pub fn owns(&self, id: ExchangeId) -> bool {
        self.transport.owns(id)
    }

    /// The reader and the payload of a key or value. `header` is the value of its [`framing::KEY_HEADER`] or
    /// [`framing::VALUE_HEADER`]. `subject` selects the context, so it may be empty for the default context.
    ///
    /// # Errors
    /// The frame is invalid, or the schema is pending, unknown or unusable.
    pub fn reader<'a, C>(
        &mut self,
        cx: &mut Cx<'_, C>,
        subject: &str,
        bytes: &'a [u8],
        header: Option<&[u8]>,
    ) -> Result<(Arc<Reader>, &'a [u8]), Error> {
        let unframed = || DataError::new("the record does not start with a schema id (unknown magic byte)");
        let (id, rest) = SchemaId::read(header.unwrap_or(bytes)).ok_or_else(unframed)?;
        let compiled = self.compiled(cx, context(subject), id)?;
        let has_indexes =
            compiled.definition.format() == Format::Protobuf && !(header.is_some() && rest.is_empty());
        let (indexes, rest) = if has_indexes { framing::read_indexes(rest)? } else { (Vec::new(), rest) };
        let payload = if header.is_some() { bytes } else { &bytes[bytes.len() - rest.len()..] };
        Ok((compiled.reader(id, indexes)?, payload))
    }

    /// The writer for a subject. `message` is the name of a Protobuf message; by default the first.
    ///
    /// # Errors
    /// The schema is pending, unknown, incompatible or unusable.
    pub fn writer<C>(
        &mut self,
        cx: &mut Cx<'_, C>,
        subject: &str,
        choice: &Choice,
        message: Option<&str>,
    ) -> Result<Writer, Error> {
        let (base, normalize) = (format!("/subjects/{}", path_segment(subject)), self.normalize);
        let post = |path: &str, schema: &SchemaText| Query {
            path: format!("{base}{path}?normalize={normalize}"),
            body: Some(schema.to_json().to_string().into()),
            expires: false,
        };
        let query = match choice {
            Choice::Id(id) => by_id(context(subject), SchemaId::Id(*id)),
            Choice::Version(-1) | Choice::Latest => {
                Query { expires: true, ..get(format!("{base}/versions/latest")) }
            }
            Choice::Version(version) => get(format!("{base}/versions/{version}")),
            Choice::Register(schema) => post("/versions", schema),
            Choice::LookUp(schema) => post("", schema),
        };
        let response = self.transport.fetch(cx, query)?;
        let number = |field: &str| response[field].as_i64().and_then(|number| i32::try_from(number).ok());
        let id = if let Choice::Id(id) = choice { *id } else { number("id").ok_or_else(malformed)? };
        // Readers see the registered text, in which the messages may be in another order than in the text that was sent.
        let compiled = self.compiled(cx, context(subject), SchemaId::Id(id))?;
        let unknown = |name| SchemaError::invalid(format!("the schema {id} has no Protobuf message {name}"));
        let indexes =
            message.map(|name| compiled.definition.message_indexes(name).ok_or_else(|| unknown(name)));
        let indexes = indexes.transpose()?.unwrap_or_default();
        let reader = compiled.reader(SchemaId::Id(id), indexes.clone())?;
        let guid = response["guid"].as_str().and_then(|guid| guid.parse().ok());
        let (definition, codec) = (reader.definition.clone(), Arc::clone(&reader.codec));
        // The response for an id names a version of any subject.
        let version = number("version").filter(|_| !matches!(choice, Choice::Id(_)));
        Ok(Writer { id, guid, version, definition, codec, indexes })
    }

    /// Whether the default context has a schema. `false` was true at `since` or later.
    pub(crate) fn has_schema<C>(
        &mut self,
        cx: &mut Cx<'_, C>,
        id: SchemaId,
        since: Timestamp,
    ) -> Result<bool, Error> {
        Ok(self.readers.get("").is_some_and(|known| known.contains_key(&id))
            || self.transport.search(cx, by_id("", id), since, |_| Some(()))?.is_some())
    }

    /// The version that has this schema in a subject, or in the subject that it is an alias of. `None` was true at `since` or later.
    #[doc(hidden)]
    pub fn version_of<C>(
        &mut self,
        cx: &mut Cx<'_, C>,
        subject: &str,
        id: SchemaId,
        since: Timestamp,
    ) -> Result<Option<i32>, Error> {
        let number = |value: &Value| i32::try_from(value.as_i64()?).ok();
        let changing = |path: String| Query { expires: true, ..get(path) };
        let within = context(subject);
        let id = match id {
            SchemaId::Id(id) => Some(id),
            SchemaId::Guid(guid) => {
                self.transport.search(cx, changing(format!("/schemas/guids/{guid}/ids")), since, |ids| {
                    let name = if within.is_empty() { "." } else { within.trim_matches(':') };
                    number(&ids.as_array()?.iter().find(|it| it["context"] == name)?["id"])
                })?
            }
        };
        let Some(id) = id else { return Ok(None) };

        // The URL of the registry can select a context, which the response then names.
        let unqualified = |name: &str| name[context(name).len()..].to_owned();
        let selector =
            if within.is_empty() { String::new() } else { format!("?subject={}", path_segment(within)) };
        let versions = changing(format!("/schemas/ids/{id}/versions{selector}"));
        let version_in = |name: &str, versions: &Value| {
            let is_wanted = |it: &&Value| it["subject"].as_str().map(unqualified) == Some(unqualified(name));
            versions.as_array()?.iter().filter(is_wanted).filter_map(|it| number(&it["version"])).max()
        };
        if let Some(version) =
            self.transport.search(cx, versions.clone(), since, |it| version_in(subject, it))?
        {
            return Ok(Some(version));
        }

        let config = changing(format!("/config/{}", path_segment(subject)));
        let alias =
            self.transport.search(cx, config, since, |config| config["alias"].as_str().map(str::to_owned))?;
        match alias.filter(|alias| [within, ""].contains(&context(alias))) {
            Some(alias) => self.transport.search(cx, versions, since, |it| version_in(&alias, it)),
            None => Ok(None),
        }
    }

    /// Parses a schema with its references, which are looked up in the context of `subject`.
    ///
    /// # Errors
    /// The schema is invalid, or a reference is pending or unknown.
    pub fn definition<C>(
        &mut self,
        cx: &mut Cx<'_, C>,
        subject: &str,
        schema: &SchemaText,
    ) -> Result<Definition, Error> {
        self.resolve(cx, context(subject), schema, 0)
    }

    fn resolve<C>(
        &mut self,
        cx: &mut Cx<'_, C>,
        within: &str,
        schema: &SchemaText,
        depth: usize,
    ) -> Result<Definition, Error> {
        let key = (Str::from(within), schema.clone());
        if let Some(known) = self.definitions.get(&key) {
            return Ok(known.clone()?);
        }
        if depth > limits::SCHEMA_DEPTH || schema.references.len() > limits::REFERENCES {
            return Err(SchemaError::invalid("the references are too many, too deep or circular").into());
        }
        let mut references = Vec::new();
        for reference in &schema.references {
            let prefix = if context(&reference.subject).is_empty() { within } else { "" };
            let subject = format!("{prefix}{}", reference.subject);
            let version =
                if reference.version == -1 { "latest".to_owned() } else { reference.version.to_string() };
            let path = format!("/subjects/{}/versions/{version}?deleted=true", path_segment(&subject));
            let text = schema_of(&*self.transport.fetch(cx, get(path))?)?;
            let definition = self.resolve(cx, context(&subject), &text, depth + 1)?;
            references.push(Reference { name: reference.name.clone(), definition });
        }
        let parsed = Definition::parse(schema.format, &schema.text, references);
        let parsed =
            if schema.has_compiled_indexes { parsed.map(Definition::with_compiled_indexes) } else { parsed };
        if self.definitions.len() >= COMPILED {
            self.definitions.clear();
        }
        self.definitions.insert(key, parsed.clone());
        Ok(parsed?)
    }

    fn compiled<C>(
        &mut self,
        cx: &mut Cx<'_, C>,
        within: &str,
        id: SchemaId,
    ) -> Result<&mut Compiled, Error> {
        if !self.readers.get(within).is_some_and(|known| known.contains_key(&id)) {
            let schema = schema_of(&*self.transport.fetch(cx, by_id(within, id))?)?;
            let definition = self.resolve(cx, within, &schema, 0)?;
            if self.readers.values().map(BTreeMap::len).sum::<usize>() >= COMPILED {
                self.readers.clear();
            }
            self.readers
                .entry(within.into())
                .or_default()
                .insert(id, Compiled { definition, messages: BTreeMap::new() });
        }
        Ok(self
            .readers
            .get_mut(within)
            .and_then(|known| known.get_mut(&id))
            .expect("the schema is in the cache"))
    }
}

impl Compiled {
    fn reader(&mut self, id: SchemaId, indexes: Vec<u32>) -> Result<Arc<Reader>, Error> {
        if let Some(reader) = self.messages.get(&indexes) {
            return Ok(Arc::clone(reader));
        }
        let reader = Arc::new(Reader {
            id,
            codec: self.definition.codec(&indexes)?,
            record_name: self.definition.record_name(&indexes),
            definition: self.definition.clone(),
        });
        self.messages.insert(indexes, Arc::clone(&reader));
        Ok(reader)
    }
}

/// The prefix `:.context:` of a subject. Empty for the default context.
pub fn context(subject: &str) -> &str {
    let end = subject.strip_prefix(":.").and_then(|rest| rest.find(':'));
    end.map_or("", |end| &subject[..end + 3])
}

fn get(path: String) -> Query {
    Query { path, body: None, expires: false }
}

fn by_id(within: &str, id: SchemaId) -> Query {
    get(match id {
        SchemaId::Guid(guid) => format!("/schemas/guids/{guid}"),
        SchemaId::Id(id) if within.is_empty() => format!("/schemas/ids/{id}"),
        SchemaId::Id(id) => format!("/schemas/ids/{id}?subject={}", path_segment(within)),
    })
}

fn schema_of(response: &Value) -> Result<SchemaText, Error> {
    SchemaText::from_json(response).ok_or_else(malformed)
}

fn malformed() -> Error {
    Error::Unavailable("the response has no schema of a known type, or no id; check the URL".into())
}
