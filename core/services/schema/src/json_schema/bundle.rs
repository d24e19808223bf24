//! A schema with the documents that it may refer to. No other document is ever retrieved.

use std::collections::BTreeMap;
use std::error::Error;
use std::sync::Arc;

use jsonschema::{Draft, ReferencingError, Registry, Retrieve, Uri, ValidationError, uri};
use serde_json::Value as Json;

use super::rewrite::{self, Definitions};
use crate::definition::{Parsed, Reference};
use crate::error::{SchemaError, SchemaErrorKind};
use crate::{json_text, limits};

const DRAFT_7: &str = "http://json-schema.org/draft-07/schema#";
/// The base of relative references in a document without `$id`.
const NO_BASE: &str = "json-schema:///";

/// One text.
#[derive(Debug)]
pub(super) struct Document {
    pub(super) text: String,
    /// In the form of [`rewrite::for_validator`]. `$schema` names a known draft, which is 7 unless the text names another.
    pub(super) json: Json,
    pub(super) draft: Draft,
}

impl Document {
    pub(super) fn parse(text: &str) -> Result<Self, SchemaError> {
        let mut document = Self::as_written(text)?;
        rewrite::for_validator(&mut document.json);
        Ok(document)
    }

    fn as_written(text: &str) -> Result<Self, SchemaError> {
        let mut json = json_text::parse_schema(text)?;
        if !json.is_object() && !json.is_boolean() {
            return Err(SchemaError::invalid(format!(
                "a schema is an object or a boolean, not {}",
                json_text::brief(&json)
            ))
            .at_line(1));
        }

        let draft = Draft::Unknown.detect(&json);
        if let (Draft::Unknown, Json::Object(object)) = (draft, &mut json) {
            object.insert("$schema".into(), DRAFT_7.into());
        }
        Ok(Self {
            text: text.into(),
            json,
            draft: if draft == Draft::Unknown { Draft::Draft7 } else { draft },
        })
    }

    /// Validates the document with the meta-schema of its draft.
    pub(super) fn check_keywords(&self, is_as_written: bool) -> Result<(), SchemaError> {
        let written = is_as_written.then(|| Self::as_written(&self.text)).transpose()?;
        let document = written.as_ref().unwrap_or(self);
        jsonschema::meta::validate(&document.json).map_err(|error| document.invalid(&error))
    }

    /// The error of the validator for a part of this document.
    pub(super) fn invalid(&self, error: &ValidationError<'_>) -> SchemaError {
        let pointer = error.instance_path().as_str();
        let message =
            if pointer.is_empty() { describe(error) } else { format!("{pointer}: {}", describe(error)) };
        match self.json.pointer(pointer).filter(|part| *part == &**error.instance()) {
            Some(part) => self.error(part, message),
            None => SchemaError::invalid(message),
        }
    }

    /// An error at the line of `part`. A part of another document has the first line.
    pub(super) fn error(&self, part: &Json, message: String) -> SchemaError {
        SchemaError::invalid(message).at_line(json_text::line_of(&self.text, &self.json, part))
    }

    /// The base of relative references, if the document is found at `location`.
    fn base(&self, location: &Uri<String>) -> Uri<String> {
        let id = self.draft.create_resource_ref(&self.json).id().and_then(|id| resolve(location, id));
        id.unwrap_or_else(|| location.clone())
    }
}

#[derive(Debug)]
pub(super) struct Bundle {
    pub(super) root: Arc<Document>,
    pub(super) base: Uri<String>,
    pub(super) others: Documents,
}

/// The documents of references, by URI.
#[derive(Clone, Debug)]
pub(super) struct Documents(Arc<BTreeMap<String, Arc<Document>>>);

impl Bundle {
    /// The name of a reference is relative to the document that has the reference.
    pub(super) fn new(
        root: Document,
        references: &[&Reference],
        document_of: impl Fn(&Parsed) -> Option<Arc<Document>>,
    ) -> Result<Self, SchemaError> {
        let base = root.base(&uri::from_str(NO_BASE).expect("the constant is a URI"));
        let mut others = BTreeMap::new();
        let mut pending: Vec<(Uri<String>, &Reference)> =
            references.iter().map(|it| (base.clone(), *it)).collect();
        while let Some((base, reference)) = pending.pop() {
            let location = resolve(&base, &reference.name).filter(|it| !others.contains_key(it.as_str()));
            let (Some(location), Some(document)) = (location, document_of(reference.definition.parsed()))
            else {
                continue;
            };
            let base = document.base(&location);
            pending.extend(reference.definition.references().iter().map(|it| (base.clone(), it)));
            others.insert(location.as_str().to_owned(), document);
            // Relative names can give one document many locations.
            if others.len() > 4 * limits::REFERENCES {
                return Err(SchemaError::new(
                    SchemaErrorKind::TooLarge,
                    "the references have too many locations",
                ));
            }
        }
        Ok(Self { root: Arc::new(root), base, others: Documents(Arc::new(others)) })
    }

    pub(super) fn registry(&self) -> Result<Registry<'_>, SchemaError> {
        let builder = Registry::new().add(self.base.as_str(), &self.root.json);
        builder
            .and_then(|it| it.retriever(self.others.clone()).prepare())
            .map_err(|error| self.unresolved(&error))
    }

    pub(super) fn has_same_documents(&self, other: &Self) -> bool {
        let (ours, theirs) = (&self.others.0, &other.others.0);
        let is_same = |a: &Document, b: &Document| {
            rewrite::have_same_assertions(&a.json, &b.json, Definitions::Compared)
        };
        is_same(&self.root, &other.root)
            && ours.keys().eq(theirs.keys())
            && ours.values().zip(theirs.values()).all(|(a, b)| is_same(a, b))
    }

    fn unresolved(&self, error: &ReferencingError) -> SchemaError {
        let ReferencingError::Unretrievable { uri, .. } = error else {
            return SchemaError::invalid(shortened(error.to_string()));
        };
        let name = uri.strip_prefix(NO_BASE).unwrap_or(uri);
        let message = shortened(format!("{name} is not among the references of the schema"));
        let is_wanted =
            |text: &str| text == name || resolve(&self.base, text).is_some_and(|it| it.as_str() == uri);
        match find_reference(&self.root.json, &is_wanted) {
            Some(part) => self.root.error(part, message),
            None => SchemaError::invalid(message),
        }
    }
}

impl Retrieve for Documents {
    fn retrieve(&self, uri: &Uri<String>) -> Result<Json, Box<dyn Error + Send + Sync>> {
        self.0
            .get(uri.as_str())
            .map(|document| document.json.clone())
            .ok_or_else(|| "there is no such reference".into())
    }
}

/// The reason of an error, of limited length.
pub(super) fn describe(error: &ValidationError<'_>) -> String {
    shortened(error.masked_with(json_text::brief(error.instance())).to_string())
}

fn shortened(mut message: String) -> String {
    if let Some((end, _)) = message.char_indices().nth(300) {
        message.replace_range(end.., "...");
    }
    message
}

/// The URI of a document, without a fragment.
fn resolve(base: &Uri<String>, name: &str) -> Option<Uri<String>> {
    uri::resolve_against(&base.borrow(), name.split_once('#').map_or(name, |(document, _)| document)).ok()
}

fn find_reference<'a>(json: &'a Json, is_wanted: &impl Fn(&str) -> bool) -> Option<&'a Json> {
    match json {
        Json::Array(items) => items.iter().find_map(|it| find_reference(it, is_wanted)),
        Json::Object(members) => {
            let own = members.get("$ref").filter(|it| it.as_str().is_some_and(is_wanted));
            own.or_else(|| members.values().find_map(|it| find_reference(it, is_wanted)))
        }
        _ => None,
    }
}
