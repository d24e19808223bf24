//! A schema in a request.

use std::cell::OnceCell;

use klamm_schema::json::coerced;
use klamm_schema::{Definition, Format, SchemaError, limits};
use serde::Deserialize;

use super::call::Call;
use crate::error::{Code, Result};
use crate::model::contract::{Layer, Metadata, RuleSet, VERSION_PROPERTY, or_default};
use crate::model::parser::Prints;
use crate::model::schema::{Content, Guid, MessageIndexes, Reference};
use crate::model::settings::Config;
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
    #[serde(default, deserialize_with = "coerced")]
    id: Option<i32>,
    #[serde(default, deserialize_with = "coerced")]
    version: Option<i32>,
    guid: Option<String>,
    message_indexes: Option<MessageIndexes>,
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
    pub(super) original: Box<str>,
    /// Those of an imported schema.
    pub(super) message_indexes: MessageIndexes,
    /// Whether the schema is to become the latest version, also if an earlier one has it.
    pub(super) wants_latest: bool,
    /// The [`VERSION_PROPERTY`] of the request, unless it stands for the next version.
    pub(super) version_property: Option<String>,
    pub(super) prints: OnceCell<Prints>,
    /// Whether the request has neither metadata nor rules.
    pub(super) is_bare: bool,
    pub(super) normalizes: bool,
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
        let property =
            body.metadata.as_ref().and_then(|metadata| metadata.properties.get(VERSION_PROPERTY)).cloned();
        if id.is_some() && call.state.mode(&subject).is_import() {
            // An exported text stays as it is: its guid and its message indexes depend on it.
            if (body.guid.is_some() || body.message_indexes.is_some())
                && !normalizes
                && original.contains(['{', '"'])
            {
                content.text.clone_from(&original);
            }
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
        Ok(Self {
            subject,
            settings,
            definition,
            content,
            id,
            version,
            guid,
            original,
            is_bare,
            normalizes,
            message_indexes: body.message_indexes.unwrap_or(MessageIndexes::Imported),
            wants_latest: body.version == Some(-1) || property.as_deref() == Some("0"),
            version_property: property.filter(|number| number != "0"),
            prints: OnceCell::new(),
        })
    }

    /// Applies the rules for a new schema.
    pub(super) fn validate(&self, call: &Call<'_>) -> Result<()> {
        Ok(self.definition.validate(self.settings.validation(call.config))?)
    }

    /// Writes the number of the new version into the metadata, if the request or the previous version asks for that.
    pub(super) fn set_number(&mut self, number: i32) {
        if self.version_property.is_none()
            && (self.wants_latest || self.content.property(VERSION_PROPERTY).is_some())
        {
            self.content
                .metadata
                .get_or_insert_default()
                .properties
                .insert(VERSION_PROPERTY.into(), number.to_string());
        }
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
