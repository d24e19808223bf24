//! The proxy's use of a schema registry.

use std::collections::BTreeSet;

use klamm_schema_client::{Choice, Error as RegistryError, Registry, SchemaText, SubjectNameStrategy};
use klamm_service::{Cx, Input};
use klamm_wire::Str;

use crate::config::Config;
use crate::error::{Code, Error, Step, Stop, isolated};
use crate::formats::{Encoder, Format};
use crate::proxy::Part;

/// What a request says about the format of a key or value.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Spec {
    pub(crate) is_key: bool,
    pub(crate) format: Option<Format>,
    pub(crate) subject: Option<Str>,
    pub(crate) strategy: Option<Str>,
    pub(crate) id: Option<i32>,
    pub(crate) version: Option<i32>,
    pub(crate) schema: Option<Str>,
}

#[derive(Clone, Debug)]
pub(crate) struct Schemas {
    registry: Option<Registry>,
    waiting: BTreeSet<Part>,
}

impl Schemas {
    pub(crate) fn new(config: &Config) -> Self {
        Self { registry: config.registry.clone().map(Registry::new), waiting: BTreeSet::new() }
    }

    /// Gives the registry client its share of an input, and returns the parts that should try again.
    pub(crate) fn drive(&mut self, cx: &mut Cx<'_, ()>, input: &mut Input<()>) -> BTreeSet<Part> {
        let has_result = self.registry.as_mut().is_some_and(|registry| registry.drive(cx, input));
        if has_result { std::mem::take(&mut self.waiting) } else { BTreeSet::new() }
    }

    pub(crate) fn is_awaited_by(&self, part: Part) -> bool {
        self.waiting.contains(&part)
    }

    pub(crate) fn registry(&mut self) -> Result<&mut Registry, Error> {
        let why = "this format needs a schema registry: set schema.registry.url in the proxy's configuration";
        self.registry.as_mut().ok_or_else(|| Code::INVALID_SCHEMA.because(why))
    }

    /// The encoder for a key or value, and its subject if it has a schema.
    pub(crate) fn encoder(
        &mut self,
        cx: &mut Cx<'_, ()>,
        part: Part,
        topic: &str,
        spec: &Spec,
    ) -> Step<(Encoder, Option<Str>)> {
        if let Some(encoder) = spec.format.and_then(Encoder::plain) {
            if *spec != (Spec { is_key: spec.is_key, format: spec.format, ..Spec::default() }) {
                return Err(Code::BAD_REQUEST
                    .because("the types BINARY, JSON and STRING take no schema or subject")
                    .into());
            }
            return Ok((encoder, None));
        }
        if spec.format.is_none() && self.registry.is_none() {
            return Err(Code::BAD_REQUEST
                .because("set type to BINARY, JSON or STRING: the proxy has no schema registry")
                .into());
        }
        let choice = choose(spec)?;
        let subject = self.subject(cx, part, topic, spec, &choice)?;
        let writer =
            self.registry()?.writer(cx, &subject, &choice, None).map_err(|error| self.stop(part, error))?;
        let (id, found) = (writer.id, writer.definition.format());
        if let Some(wanted) = spec.format.and_then(Format::language).filter(|wanted| *wanted != found) {
            return Err(Code::INVALID_SCHEMA
                .because(format_args!("schema {id} has the type {found}, not {wanted}"))
                .into());
        }
        Ok((Encoder::Schema(writer), Some(subject)))
    }

    /// Appends a key or value in a registry format as JSON. `header` is the header with its schema id, if it has one.
    pub(crate) fn decode(
        &mut self,
        cx: &mut Cx<'_, ()>,
        part: Part,
        (bytes, header): (&[u8], Option<&[u8]>),
        out: &mut Vec<u8>,
    ) -> Step<()> {
        let (reader, payload) =
            self.registry()?.reader(cx, "", bytes, header).map_err(|error| self.stop(part, error))?;
        Ok(isolated(|| reader.codec.to_json(payload, out))?
            .map_err(|error| Code::CONVERSION.because(error))?)
    }

    fn subject(
        &mut self,
        cx: &mut Cx<'_, ()>,
        part: Part,
        topic: &str,
        spec: &Spec,
        choice: &Choice,
    ) -> Step<Str> {
        let strategy = match (&spec.subject, &spec.strategy) {
            (Some(subject), None) if !subject.is_empty() => return Ok(subject.clone()),
            (Some(_), _) => {
                return Err(Code::BAD_REQUEST
                    .because("set either a subject or subject_name_strategy")
                    .into());
            }
            (None, None) => SubjectNameStrategy::Topic,
            (None, Some(name)) => SubjectNameStrategy::from_name(name).ok_or_else(|| {
                Code::BAD_REQUEST.because(format_args!("subject_name_strategy cannot be '{name}'"))
            })?,
        };
        let registry = self.registry()?;
        let name = match choice {
            _ if strategy == SubjectNameStrategy::Topic => Ok(None),
            Choice::Register(text) => registry.definition(cx, "", text).map(|definition| definition.name()),
            Choice::Id(_) => registry.writer(cx, "", choice, None).map(|writer| writer.definition.name()),
            _ => Ok(None),
        };
        let name = name.map_err(|error| self.stop(part, error))?;
        let subject = strategy.subject(topic, spec.is_key, name.as_deref());
        Ok(subject
            .ok_or_else(|| {
                Code::BAD_REQUEST.because("this strategy needs a schema or schema_id with a record name")
            })?
            .into())
    }

    fn stop(&mut self, part: Part, error: RegistryError) -> Stop {
        let code = match &error {
            RegistryError::Pending => {
                self.waiting.insert(part);
                return Stop::Pending;
            }
            RegistryError::Unavailable(_) => Code::RETRIABLE,
            RegistryError::Rejected { status: 401 | 403, .. } => Code::AUTHORIZATION,
            RegistryError::Data(_) => Code::CONVERSION,
            _ => Code::INVALID_SCHEMA,
        };
        code.because(error).into()
    }
}

fn choose(spec: &Spec) -> Result<Choice, Error> {
    Ok(match (&spec.schema, spec.id, spec.version) {
        (None, None, None) => Choice::Latest,
        (None, Some(id), None) => Choice::Id(id),
        (None, None, Some(version)) => Choice::Version(version),
        (Some(text), None, None) => {
            let language = spec.format.and_then(Format::language);
            let language = language.ok_or_else(|| Code::BAD_REQUEST.because("a schema needs a type"))?;
            if text.len() > klamm_schema::limits::SCHEMA_BYTES {
                let limit = klamm_schema::limits::SCHEMA_BYTES;
                return Err(
                    Code::INVALID_SCHEMA.because(format_args!("the schema has more than {limit} bytes"))
                );
            }
            Choice::Register(SchemaText::new(language, text.clone()))
        }
        _ => return Err(Code::BAD_REQUEST.because("set only one of schema, schema_id and schema_version")),
    })
}
