//! JSON Schema, drafts 4 to 2020-12. The crate `jsonschema` validates schemas and records and resolves references.

mod bundle;
mod checker;
mod codec;
mod compatibility;
mod defaults;
mod disjoint;
mod fan_out;
mod from_model;
mod graph;
mod keywords;
mod read;
mod rewrite;
mod rules;
#[cfg(test)]
mod tests;
mod to_model;
mod types;

use std::sync::Arc;

use bundle::{Bundle, Document};
pub(crate) use from_model::from_model;
use graph::Graph;

use crate::codec::Codec;
use crate::definition::{Incompatibility, Policy, Reference, Validation};
use crate::error::SchemaError;
use crate::json_text;

/// A valid JSON Schema.
#[derive(Debug)]
pub(crate) struct Parsed {
    bundle: Arc<Bundle>,
}

impl Parsed {
    pub(crate) fn new(text: &str, references: &[&Reference]) -> Result<Self, SchemaError> {
        let bundle = Bundle::new(Document::parse(text)?, references, |parsed| match parsed {
            crate::definition::Parsed::Json(parsed) => Some(parsed.bundle.root.clone()),
            _ => None,
        })?;
        read::add(&mut Graph::new(), &bundle, &bundle.registry()?)?;
        Ok(Self { bundle: Arc::new(bundle) })
    }

    pub(crate) fn validate(&self, level: Validation) -> Result<(), SchemaError> {
        self.bundle.root.check_keywords(level == Validation::Strict)?;
        checker::Checker::new(&self.bundle).map(drop)
    }

    pub(crate) fn text(&self) -> String {
        json_text::reprint(&self.bundle.root.text, false)
    }

    pub(crate) fn normalized(&self) -> String {
        json_text::reprint(&self.bundle.root.text, true)
    }

    pub(crate) fn name(&self) -> Option<String> {
        self.bundle.root.json["title"].as_str().map(String::from)
    }

    pub(crate) fn incompatibilities(&self, writer: &Self, policy: Policy) -> Vec<Incompatibility> {
        const RESOLVED: &str = "the references were resolved when the schema was parsed";
        let registries = [self, writer].map(|it| it.bundle.registry().expect(RESOLVED));
        let mut graph = Graph { is_coarse: policy != Policy::Strict, ..Graph::new() };
        let reader_root = read::add(&mut graph, &self.bundle, &registries[0]).expect(RESOLVED);
        let writer_root = read::add(&mut graph, &writer.bundle, &registries[1]).expect(RESOLVED);
        if !graph.has_dynamic_references {
            return compatibility::incompatibilities(&graph, reader_root, writer_root, policy);
        }
        if self.bundle.has_same_documents(&writer.bundle) {
            return Vec::new();
        }
        let message = "A schema with $dynamicRef or $recursiveRef is only compatible with itself".into();
        vec![Incompatibility { rule: "DYNAMIC_REFERENCE_CHANGED", path: "/".into(), message }]
    }

    pub(crate) fn codec(&self) -> Result<Arc<dyn Codec>, SchemaError> {
        Ok(Arc::new(codec::JsonCodec::new(self.bundle.clone())))
    }
}
