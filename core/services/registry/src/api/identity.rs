//! The search for a submitted schema among the stored ones. An equal text is preferred, so that a schema keeps its id when
//! several spellings of it are stored.

use std::collections::BTreeSet;
use std::sync::Arc;

use klamm_schema::Format;

use super::call::Call;
use super::submission::Submission;
use crate::error::Result;
use crate::model::contract::VERSION_PROPERTY;
use crate::model::parser::Prints;
use crate::model::record::to_json;
use crate::model::schema::{Content, MessageIndexes, Schema, Version};
use crate::model::subject;

/// The schemas of other subjects that a new one is compared with. More have the same words only if they differ in numbers or order.
const SIMILAR_MAX: usize = 1_000;

impl Submission {
    /// Whether a stored schema has the metadata and rules of this one. A bare request also matches a schema that has none.
    pub(super) fn has_contract_of(&self, stored: &Content) -> bool {
        let is_same = stored.rule_set == self.content.rule_set
            && stored.metadata_without_version() == self.content.metadata_without_version()
            && self
                .version_property
                .as_deref()
                .is_none_or(|given| stored.property(VERSION_PROPERTY) == Some(given));
        is_same || (self.is_bare && stored.metadata.is_none() && stored.rule_set.is_none())
    }

    /// The latest version of the subject that `accepts`, and is this schema.
    pub(super) fn find<'a>(
        &self,
        call: &mut Call<'a>,
        accepts: impl Fn(&Version) -> bool,
    ) -> Result<Option<&'a Version>> {
        // A generated Avro class has the types of its references written out.
        let may_be_resolved = self.content.format == Format::Avro && self.content.references.is_empty();
        let candidates = call.state.versions(&self.subject).iter().rev().filter(|version| {
            let stored = &version.schema.content;
            stored.format == self.content.format
                && (may_be_resolved || self.has_references_of(stored))
                && accepts(version)
        });
        let is_equal = |stored: &Content| {
            stored.text == self.content.text && stored.references == self.content.references
        };
        if let Some(equal) = candidates.clone().find(|version| is_equal(&version.schema.content)) {
            return Ok(Some(equal));
        }

        let mut spellings = Vec::new();
        for version in candidates {
            spellings.extend(self.has_meaning_of(call, &self.subject, version)?.then_some(version));
        }
        let closest =
            spellings.iter().find(|version| spellings.len() > 1 && self.is_printed_like(call, version));
        Ok(closest.or(spellings.first()).copied())
    }

    /// Whether a stored version is this schema with its references, metadata and rules, however it is printed.
    pub(super) fn is_stored_as(&self, call: &mut Call<'_>, name: &str, version: &Version) -> Result<bool> {
        let stored = &version.schema.content;
        Ok(self.has_parts_of(stored)
            && (stored.text == self.content.text || self.has_meaning_of(call, name, version)?))
    }

    /// This schema, if any subject of the context has it, even in a soft-deleted version.
    pub(super) fn find_in_context(&self, call: &mut Call<'_>) -> Result<Option<Arc<Schema>>> {
        let (state, context) = (call.state, subject::context_of(&self.subject));
        let mut same_digest =
            state.with_guid(context, self.content.digest()).map(|(_, version)| &version.schema);
        if let Some(equal) = same_digest.find(|schema| schema.content == self.content) {
            return Ok(Some(equal.clone()));
        }
        if let Some(version) = self.find(call, |version| self.has_parts_of(&version.schema.content))? {
            return Ok(Some(version.schema.clone()));
        }

        // Karapace stores the attributes that Avro ignores, so the words of the original count too.
        for text in [&self.content.text, &self.original] {
            for (name, version) in state.similar_to(context, text).take(SIMILAR_MAX) {
                if self.is_stored_as(call, name, version)? {
                    return Ok(Some(version.schema.clone()));
                }
            }
        }
        Ok(None)
    }

    fn has_parts_of(&self, stored: &Content) -> bool {
        let own = &self.content;
        (stored.format, &stored.metadata, &stored.rule_set) == (own.format, &own.metadata, &own.rule_set)
            && self.has_references_of(stored)
    }

    fn has_references_of(&self, stored: &Content) -> bool {
        stored.references == self.content.references
            || BTreeSet::from_iter(&stored.references) == BTreeSet::from_iter(&self.content.references)
    }

    fn is_printed_like(&self, call: &mut Call<'_>, version: &Version) -> bool {
        call.parser
            .stored(call.state, &self.subject, version)
            .is_ok_and(|stored| *stored.text() == *self.content.text)
    }

    fn has_meaning_of(&self, call: &mut Call<'_>, name: &str, version: &Version) -> Result<bool> {
        let text = &version.schema.content.text;
        if !call.parser.has_prints(name, version) {
            call.spend(text.len())?;
        }
        let Some(stored) = call.parser.prints(call.state, name, version) else { return Ok(false) };
        let own = self.prints.get_or_init(|| Prints::of(&self.definition));

        // A producer counts message indexes in its own form of the schema, and a consumer in the stored one.
        let indexes_agree = stored.indexes == own.indexes
            || match version.schema.message_indexes {
                MessageIndexes::Declared => false,
                MessageIndexes::Imported => self.normalizes,
                MessageIndexes::Compiled => self.normalizes || !own.declares_map_entries,
            };
        // Karapace sorts the keys of a JSON Schema, so their order is unknown.
        let ignores_order =
            self.normalizes || (self.content.format == Format::Json && stored.resolved == stored.normalized);
        let is_same =
            stored.resolved == own.resolved || (ignores_order && stored.normalized == own.normalized);
        Ok((is_same && indexes_agree) || self.is_rounded_in(text))
    }

    /// Whether `stored` is this JSON Schema with its integers beyond 64 bits rounded, as format version 1 can have it.
    fn is_rounded_in(&self, stored: &str) -> bool {
        self.content.format == Format::Json
            && stored.contains("e+")
            && serde_json::from_str(&self.content.text)
                .is_ok_and(|json: serde_json::Value| to_json(&json) == stored.as_bytes())
    }
}
