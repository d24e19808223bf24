//! The context of a handler, and what several handlers need.

use std::borrow::Cow;
use std::collections::BTreeSet;

use klamm_service::Principal;
use klamm_service::access::{AclView, Kind};

use super::request::{Request, Selector};
use super::response::Response;
use crate::config::RegistryConfig;
use crate::error::{ApiError, Code, Result};
use crate::model::parser::Parser;
use crate::model::record::Record;
use crate::model::schema::{Version, VersionJson};
use crate::model::settings::{Config, Mode};
use crate::model::state::State;
use crate::model::subject;
use crate::permissions::Operation;

/// The bytes of stored schemas that a handler parses or compares before the thread serves other inputs.
const TURN_BYTES: usize = 128 << 10;
/// What each of them counts in addition to its text.
const SCHEMA_OVERHEAD_BYTES: usize = 500;

/// What handlers read.
pub(crate) struct Sources<'a> {
    pub(crate) state: &'a State,
    pub(crate) parser: &'a mut Parser,
    pub(crate) config: &'a RegistryConfig,
    pub(crate) cluster_id: &'a str,
    pub(crate) acls: Option<&'a AclView>,
    /// Set only by an injected bug.
    pub(crate) skips_compatibility: bool,
}

pub(crate) struct Call<'a> {
    pub(super) request: &'a Request,
    pub(super) state: &'a State,
    pub(super) parser: &'a mut Parser,
    pub(super) config: &'a RegistryConfig,
    pub(super) cluster_id: &'a str,
    acls: Option<&'a AclView>,
    pub(super) skips_compatibility: bool,
    /// To be written in one transaction, unless the handler fails.
    pub(super) records: Vec<Record>,
    spent_bytes: usize,
}

impl<'a> Call<'a> {
    pub(crate) fn new(request: &'a Request, sources: Sources<'a>) -> Self {
        let Sources { state, parser, config, cluster_id, acls, skips_compatibility } = sources;
        Self {
            request,
            state,
            parser,
            config,
            cluster_id,
            acls,
            skips_compatibility,
            records: Vec::new(),
            spent_bytes: 0,
        }
    }

    /// Announces work whose result the parser keeps. Fails with [`Code::Unfinished`] if it must wait for the next turn.
    pub(super) fn spend(&mut self, bytes: usize) -> Result<()> {
        if self.spent_bytes >= TURN_BYTES {
            return Err(Code::Unfinished.because(""));
        }
        self.spent_bytes += bytes + SCHEMA_OVERHEAD_BYTES;
        Ok(())
    }

    /// The readable subjects of this name in the other contexts, unless the request names a context or the subject is an alias.
    pub(super) fn namesakes(&self, name: &str) -> Vec<String> {
        if self.request.argument("subject") != name || name.starts_with(":.") {
            return Vec::new();
        }

        let names = self.state.contexts().map(|context| subject::join(context, name));
        names
            .filter(|it| it != name && !self.state.versions(it).is_empty() && self.may(Operation::Read, it))
            .collect()
    }

    pub(super) fn may(&self, operation: Operation, name: &str) -> bool {
        let caller = &self.request.head.caller;
        self.config.permissions.as_ref().is_none_or(|permissions| permissions.allows(caller, operation, name))
            && AclView::allows(
                self.acls,
                caller.actor.as_ref(),
                operation.in_acls(),
                &Kind::Subject.named(name),
            )
    }

    pub(super) fn require(&self, operation: Operation, name: &str) -> Result<()> {
        if self.may(operation, name) {
            return Ok(());
        }
        let principal = self.request.head.caller.principal.clone().unwrap_or_else(Principal::anonymous);
        let resource = match subject::split(name) {
            (context, "") => format!("the context '{context}'"),
            _ => format!("the subject '{name}'"),
        };
        Err(Code::Forbidden
            .because(format!("{principal} lacks the permission '{}' on {resource}.", operation.name())))
    }

    /// The subject in the path, or the one that it is an alias of. The caller needs the permission on both.
    pub(super) fn subject(&self, operation: Operation) -> Result<String> {
        let name = self.request.scope();
        self.require(operation, &name)?;
        let alias = self.state.own_config(&name).and_then(|config| config.alias.as_deref());
        let Some(alias) = alias.filter(|alias| !alias.is_empty()) else { return Ok(name) };
        let target = subject::qualify(subject::context_of(&name), alias);
        self.require(operation, &target)?;
        Ok(target)
    }

    /// The settings that apply to a scope. They always have a level.
    pub(super) fn settings(&self, scope: &str) -> Config {
        let mut settings = self.state.config(scope);
        settings.compatibility_level.get_or_insert(self.config.compatibility);
        settings
    }

    pub(super) fn require_writable(&self, scope: &str) -> Result<()> {
        if !matches!(self.state.mode(scope), Mode::Readonly | Mode::ReadonlyOverride) {
            return Ok(());
        }
        Err(Code::NotPermitted.because(match subject::split(scope) {
            (context, "") => format!("Context '{context}' is in read-only mode."),
            _ => format!("Subject '{scope}' is in read-only mode."),
        }))
    }

    /// The selected version of a subject.
    pub(super) fn version(&self, name: &str, selector: Selector, with_deleted: bool) -> Result<&'a Version> {
        let is_visible = |version: &&Version| with_deleted || !version.is_deleted;
        let latest = self.state.versions(name).iter().rfind(is_visible);
        let latest = latest.ok_or_else(|| ApiError::subject_not_found(name))?;
        let Selector::Number(number) = selector else { return Ok(latest) };
        let version = self.state.entry(name, number).map(|(_, version)| version);
        version.filter(is_visible).ok_or_else(|| ApiError::version_not_found(number))
    }

    /// The text of a version in the requested `format`.
    pub(super) fn text<'v>(&mut self, name: &str, version: &'v Version) -> Result<Cow<'v, str>> {
        let content = &version.schema.content;
        let format = self.request.text("format").to_ascii_lowercase();
        match (content.format, &*format) {
            (klamm_schema::Format::Protobuf, "serialized" | "ignore_extensions") => {}
            (klamm_schema::Format::Avro, "resolved") => self.require_readable_references(name, version)?,
            _ => return Ok(Cow::Borrowed(&content.text)),
        }

        let formatted = self.parser.stored(self.state, name, version)?.formatted(&format)?;
        Ok(formatted.map_or(Cow::Borrowed(&content.text), Cow::Owned))
    }

    fn require_readable_references(&self, name: &str, version: &Version) -> Result<()> {
        let (mut pending, mut seen) = (vec![(name, version)], BTreeSet::new());
        while let Some((from, version)) = pending.pop() {
            for reference in &version.schema.content.references {
                let name = subject::qualify(subject::context_of(from), &reference.subject);
                self.require(Operation::Read, &name)?;
                let target =
                    self.state.entry(&name, reference.version).map(|(name, version)| (&**name, version));
                pending.extend(target.filter(|(name, version)| seen.insert((*name, version.number))));
            }
        }
        Ok(())
    }

    pub(super) fn show(&mut self, name: &str, version: &Version) -> Result<Response> {
        let text = self.text(name, version)?;
        let mut json = VersionJson::new(name, version);
        json.schema = &text;
        Ok(Response::json(&json))
    }
}
