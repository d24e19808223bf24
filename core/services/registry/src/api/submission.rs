//! A schema in a request, and the search for it among the stored ones.

use std::collections::BTreeSet;
use std::sync::Arc;

use klamm_schema::{Definition, Format, SchemaError, limits};
use serde::Deserialize;

use super::call::Call;
use crate::error::{Code, Result};
use crate::model::contract::{Layer, Metadata, RuleSet, or_default};
use crate::model::parser::Prints;
use crate::model::schema::{Content, Guid, Reference, Schema, Version};
use crate::model::settings::{Config, Mode};
use crate::model::subject;
use crate::permissions::Operation;

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Body {
    #[serde(default, deserialize_with = "or_default")]
    schema: String,
    #[serde(default, deserialize_with = "or_default")]
    schema_type: String,
    #[serde(default, deserialize_with = "or_default")]
    references: Vec<Reference>,
    metadata: Option<Box<Metadata>>,
    rule_set: Option<Box<RuleSet>>,
    id: Option<i32>,
    version: Option<i32>,
    guid: Option<String>,
}

pub(super) struct Submission {
    pub(super) subject: String,
    pub(super) settings: Config,
    pub(super) definition: Definition,
    /// What is stored: the printed text, with inherited and configured metadata and rules.
    pub(super) content: Content,
    pub(super) id: Option<i32>,
    pub(super) version: Option<i32>,
    /// The guid that an imported schema had, which depends on how its registry has printed it.
    pub(super) guid: Option<Guid>,
    /// The text as it was sent.
    original: Box<str>,
    /// Whether the request has neither metadata nor rules.
    pub(super) is_bare: bool,
    normalizes: bool,
}

impl Submission {
    /// Reads and parses the body of a request about `subject`.
    pub(super) fn read(call: &mut Call<'_>, subject: String) -> Result<Self> {
        let (body, settings): (Body, _) = (call.request.json()?, call.settings(&subject));
        body.rule_set.as_deref().map(RuleSet::check).transpose()?;
        let latest = call.state.live(&subject).next_back().map(|version| &version.schema.content);
        let is_bare = body.metadata.is_none() && body.rule_set.is_none();
        let mut content = match latest {
            // New metadata or rules for the latest schema.
            Some(latest) if body.schema.is_empty() && !is_bare => latest.clone(),
            _ if body.schema.trim().is_empty() => {
                return Err(SchemaError::invalid("the schema is empty").into());
            }
            _ => Content {
                format: format(&body.schema_type)?,
                text: body.schema.into(),
                references: resolve(call, &subject, body.references)?,
                ..Content::default()
            },
        };
        let definition = call.parser.parse(call.state, &subject, &content)?;
        let normalizes = call.request.flag("normalize") || settings.normalize == Some(true);
        let printed = if normalizes { definition.normalized() } else { definition.text() };
        let original = std::mem::replace(&mut content.text, printed.into());
        if normalizes {
            content.references.sort();
        }
        let id = body.id.filter(|id| *id >= 0);
        if id.is_some() && call.state.mode(&subject) == Mode::Import {
            // An imported schema is complete: it inherits nothing.
            (content.metadata, content.rule_set) = (body.metadata, body.rule_set);
        } else {
            let metadata = body.metadata.as_deref().or_else(|| latest?.metadata.as_deref());
            let rule_set = body.rule_set.as_deref().or_else(|| latest?.rule_set.as_deref());
            content.metadata = Layer::merged([
                settings.default_metadata.as_ref(),
                metadata,
                settings.override_metadata.as_ref(),
            ]);
            content.rule_set = Layer::merged([
                settings.default_rule_set.as_ref(),
                rule_set,
                settings.override_rule_set.as_ref(),
            ]);
        }
        let version = body.version.filter(|number| *number > 0);
        let guid = body.guid.as_deref().and_then(Guid::parse);
        Ok(Self { subject, settings, definition, content, id, version, guid, original, is_bare, normalizes })
    }

    /// Whether a stored schema has the metadata and rules of this one. A bare request also matches a schema that has none.
    pub(super) fn has_contract_of(&self, stored: &Content) -> bool {
        (stored.metadata == self.content.metadata && stored.rule_set == self.content.rule_set)
            || (self.is_bare && stored.metadata.is_none() && stored.rule_set.is_none())
    }

    /// The latest version of the subject that `accepts` and has this text and these references. If no text is equal, the
    /// versions are compared parsed, because another registry may have printed them.
    pub(super) fn find<'a>(
        &self,
        call: &mut Call<'a>,
        accepts: impl Fn(&Version) -> bool,
    ) -> Option<&'a Version> {
        let references: BTreeSet<&Reference> = self.content.references.iter().collect();
        let mut candidates = call.state.versions(&self.subject).iter().rev().filter(|version| {
            let stored = &version.schema.content;
            let has_references = stored.references == self.content.references
                || (self.normalizes && stored.references.iter().collect::<BTreeSet<_>>() == references);
            stored.format == self.content.format && has_references && accepts(version)
        });
        if let Some(equal) =
            candidates.clone().find(|version| version.schema.content.text == self.content.text)
        {
            return Some(equal);
        }
        let mut own = None;
        candidates.find(|version| self.equals_parsed(call, &self.subject, version, &mut own))
    }

    /// Whether a stored version is this schema, however it is printed.
    pub(super) fn is_stored_as(&self, call: &mut Call<'_>, name: &str, version: &Version) -> bool {
        let stored = &version.schema.content;
        (stored.format, &stored.references) == (self.content.format, &self.content.references)
            && (&stored.metadata, &stored.rule_set) == (&self.content.metadata, &self.content.rule_set)
            && (stored.text == self.content.text || self.equals_parsed(call, name, version, &mut None))
    }

    fn equals_parsed(
        &self,
        call: &mut Call<'_>,
        name: &str,
        version: &Version,
        own: &mut Option<Prints>,
    ) -> bool {
        let Some(stored) = call.parser.prints(call.state, name, version) else { return false };
        let own = own.get_or_insert_with(|| Prints::of(&self.definition));
        // The order of Protobuf fields is kept by every registry.
        let may_be_sorted = version.schema.is_foreign() && self.content.format != Format::Protobuf;
        stored.plain == own.plain
            || ((self.normalizes || may_be_sorted) && stored.normalized == own.normalized)
    }

    /// This schema, if any subject of the context has it, even in a soft-deleted version.
    pub(super) fn find_in_context(&self, call: &mut Call<'_>) -> Option<Arc<Schema>> {
        let (state, context) = (call.state, subject::context_of(&self.subject));
        let equal = |content: &Content, must_be_foreign: bool| {
            let mut schemas = state.with_guid(context, content.digest()).map(|(_, version)| &version.schema);
            schemas
                .find(|schema| schema.content == *content && (schema.is_foreign() || !must_be_foreign))
                .cloned()
        };
        let in_subject = |call: &mut Call<'_>| {
            let has_contract =
                |it: &Content| it.metadata == self.content.metadata && it.rule_set == self.content.rule_set;
            self.find(call, |version| has_contract(&version.schema.content))
                .map(|version| version.schema.clone())
        };
        equal(&self.content, false)
            .or_else(|| in_subject(call))
            .or_else(|| equal(&self.with_sorted_keys()?, true))
    }

    /// The schema as Karapace stores it.
    fn with_sorted_keys(&self) -> Option<Content> {
        let mut json: serde_json::Value = serde_json::from_str(&self.original).ok()?;
        json.sort_all_objects();
        Some(Content { text: json.to_string().into(), ..self.content.clone() })
    }
}

fn format(name: &str) -> Result<Format> {
    if name.is_empty() {
        return Ok(Format::Avro);
    }
    Format::from_name(name).ok_or_else(|| {
        Code::InvalidSchema.because(format!("Invalid schema type '{name}': expected AVRO, JSON or PROTOBUF."))
    })
}

/// Checks the caller's permission on each reference, and replaces the version -1 by the latest one.
fn resolve(call: &Call<'_>, from: &str, mut references: Vec<Reference>) -> Result<Vec<Reference>> {
    if references.len() > limits::REFERENCES {
        return Err(
            Code::TooLarge.because(format!("The schema has more than {} references.", limits::REFERENCES))
        );
    }
    for reference in &mut references {
        let name = subject::qualify(subject::context_of(from), &reference.subject);
        call.require(Operation::Read, &name)?;
        if reference.version == -1 {
            reference.version = call.state.live(&name).next_back().map_or(-1, |version| version.number);
        }
    }
    Ok(references)
}
