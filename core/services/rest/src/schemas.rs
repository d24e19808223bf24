//! The proxy's use of a schema registry.

use std::collections::{BTreeMap, BTreeSet};

use klamm_schema::BranchNames;
use klamm_schema::framing::SchemaId;
use klamm_schema_client::{Choice, Error as RegistryError, Registry, SchemaText, SubjectNameStrategy};
use klamm_service::access::Actor;
use klamm_service::{Cx, Input};
use klamm_wire::Str;

use crate::config::Config;
use crate::error::{Code, Error, Step, Stop, isolated};
use crate::formats::{Encoder, Format};
use crate::proxy::Part;
use crate::request::Request;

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

/// A request or a consumer instance that needs a schema.
#[derive(Clone, Debug)]
pub(crate) struct User {
    pub(crate) part: Part,
    /// Whose permissions apply in the registry; `None` for those of the proxy.
    pub(crate) actor: Option<Actor>,
    /// As in [`Request`].
    pub(crate) may_write: Option<bool>,
    /// It must see the schemas that were registered before.
    pub(crate) arrived: klamm_service::Timestamp,
}

impl User {
    pub(crate) fn of(request: &Request) -> Self {
        Self {
            part: Part::Request(request.id),
            actor: request.head.caller.actor.clone(),
            may_write: request.may_write,
            arrived: request.arrived,
        }
    }
}

#[derive(Clone, Debug)]
pub(crate) struct Schemas {
    settings: Option<klamm_schema_client::Settings>,
    /// A client for each user, with the time at which its cache expires, so that no user gets a schema from another one's request.
    registries: BTreeMap<Option<Actor>, (Registry, Option<klamm_service::Timestamp>)>,
    waiting: BTreeSet<Part>,
}

impl Schemas {
    pub(crate) fn new(config: &Config) -> Self {
        Self { settings: config.registry.clone(), registries: BTreeMap::new(), waiting: BTreeSet::new() }
    }

    /// Gives the registry clients their share of an input, and returns the parts that should try again.
    pub(crate) fn drive(&mut self, cx: &mut Cx<'_, ()>, input: &mut Input<()>) -> BTreeSet<Part> {
        let mut has_news = false;
        self.registries.retain(|_, (registry, expires_at)| {
            let is_expired = expires_at.is_some_and(|at| at <= cx.now.monotonic);
            has_news |= registry.drive(cx, input) || is_expired;
            !is_expired
        });
        if has_news { std::mem::take(&mut self.waiting) } else { BTreeSet::new() }
    }

    pub(crate) fn is_awaited_by(&self, part: Part) -> bool {
        self.waiting.contains(&part)
    }

    fn registry(&mut self, cx: &Cx<'_, ()>, user: &User) -> Result<&mut Registry, Error> {
        let why = "this format needs a schema registry: set schema.registry.url in the proxy's configuration";
        let settings = self.settings.as_ref().ok_or_else(|| Code::INVALID_SCHEMA.because(why))?;
        if user.may_write == Some(false) {
            return Err(Code::AUTHORIZATION.because("you need the Write permission on the topic"));
        }

        let (registry, _) = self.registries.entry(user.actor.clone()).or_insert_with(|| {
            let mut settings = settings.clone();
            settings.on_behalf_of.clone_from(&user.actor);
            // A request that gets no response fails before its client is replaced.
            let lifetime =
                cx.acls.as_ref().map(|acls| std::time::Duration::from_millis(acls.max_age_ms.into()));
            settings.timeout =
                lifetime.map_or(settings.timeout, |lifetime| settings.timeout.min(lifetime / 2));
            (Registry::new(settings), lifetime.map(|lifetime| cx.now.monotonic.after(lifetime)))
        });
        Ok(registry)
    }

    /// The encoder for a key or value, and its subject if it has a schema.
    pub(crate) fn encoder(
        &mut self,
        cx: &mut Cx<'_, ()>,
        user: &User,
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
        if spec.format.is_none() && self.settings.is_none() {
            return Err(Code::BAD_REQUEST
                .because("set type to BINARY, JSON or STRING: the proxy has no schema registry")
                .into());
        }
        let choice = choose(spec)?;
        let subject = self.subject(cx, user, topic, spec, &choice)?;
        let of_topic = subject
            .strip_suffix("-value")
            .or(subject.strip_suffix("-key"))
            .map(|name| name.rsplit(':').next().unwrap_or(name));
        if user.may_write.is_some()
            && matches!(choice, Choice::Register(_))
            && of_topic.is_some_and(|name| name != topic)
        {
            return Err(Code::AUTHORIZATION
                .because("the proxy registers no schema under the subject of another topic")
                .into());
        }
        let mut writer = self
            .registry(cx, user)?
            .writer(cx, &subject, &choice, None)
            .map_err(|error| self.stop(user.part, error))?;
        let (id, found) = (writer.id, writer.definition.format());
        if let Some(wanted) = spec.format.and_then(Format::language).filter(|wanted| *wanted != found) {
            return Err(Code::INVALID_SCHEMA
                .because(format_args!("schema {id} has the type {found}, not {wanted}"))
                .into());
        }
        if matches!(choice, Choice::Id(_)) {
            let version = self.registry(cx, user)?.version_of(cx, &subject, SchemaId::Id(id), user.arrived);
            let foreign = || {
                Code::INVALID_SCHEMA
                    .because(format_args!("schema {id} is not registered under the subject {subject}"))
            };
            writer.version = Some(version.map_err(|error| self.stop(user.part, error))?.ok_or_else(foreign)?);
        }
        Ok((Encoder::Schema(writer), Some(subject)))
    }

    /// Appends a key or value in a registry format as JSON. `header` is the header with its schema id, if it has one.
    pub(crate) fn decode(
        &mut self,
        cx: &mut Cx<'_, ()>,
        user: &User,
        (bytes, header): (&[u8], Option<&[u8]>),
        out: &mut Vec<u8>,
    ) -> Step<()> {
        let (reader, payload) = self
            .registry(cx, user)?
            .reader(cx, "", bytes, header)
            .map_err(|error| self.stop(user.part, error))?;
        Ok(isolated(|| reader.codec.to_json_with(payload, BranchNames::BelowRoot, out))?
            .map_err(|error| Code::CONVERSION.because(error))?)
    }

    fn subject(
        &mut self,
        cx: &mut Cx<'_, ()>,
        user: &User,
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
        let registry = self.registry(cx, user)?;
        let name = match choice {
            _ if strategy == SubjectNameStrategy::Topic => Ok(None),
            Choice::Register(text) => registry.definition(cx, "", text).map(|definition| definition.name()),
            Choice::Id(_) => registry.writer(cx, "", choice, None).map(|writer| writer.definition.name()),
            _ => Ok(None),
        };
        let name = name.map_err(|error| self.stop(user.part, error))?;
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
