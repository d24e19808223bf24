//! Apache Avro.
//!
//! A schema is parsed into a [`Graph`] of this module. The tree of `apache-avro` cannot take its place: it has no positions,
//! loses the order of properties, and rejects schemas that registries hold. The crate validates names, and is a reference in
//! the tests.

mod binary;
mod codec;
mod compatibility;
mod decode;
mod encode;
mod from_json;
mod from_model;
mod graph;
mod logical;
mod name;
mod parse;
mod print;
#[cfg(test)]
mod tests;
mod to_json;
mod to_model;

use std::sync::Arc;

pub(crate) use from_model::from_model;
use graph::Graph;
use parse::Checks;
use print::Style;

use crate::codec::Codec;
use crate::definition::{self, Incompatibility, Reference, Validation};
use crate::error::{SchemaError, SchemaErrorKind};

/// A valid Avro schema.
#[derive(Debug)]
pub(crate) struct Parsed {
    source: String,
    graph: Arc<Graph>,
    /// The graphs of all direct and indirect references.
    imports: Vec<Arc<Graph>>,
}

impl Parsed {
    pub(crate) fn new(text: &str, references: &[&Reference]) -> Result<Self, SchemaError> {
        let graph_of = |reference: &&Reference| match reference.definition.parsed() {
            definition::Parsed::Avro(parsed) => Some(parsed.graph.clone()),
            _ => None,
        };
        let imports: Vec<_> = references.iter().filter_map(graph_of).collect();
        let parse = |checks| parse::parse(text, &imports, checks);
        let graph =
            Arc::new(parse(Checks::Structure).or_else(|error| parse(Checks::Legacy).map_err(|_| error))?);
        Ok(Self { source: text.into(), graph, imports })
    }

    /// Validates names and default values, which older parsers did not.
    pub(crate) fn validate(&self, level: Validation) -> Result<(), SchemaError> {
        let checks = match level {
            Validation::Usable => return Ok(()),
            Validation::Names => Checks::Names,
            Validation::Defaults | Validation::Strict => Checks::All,
        };
        parse::parse(&self.source, &self.imports, checks).map(drop)
    }

    /// The text with the types of references written out.
    pub(crate) fn resolved(&self) -> Result<String, SchemaError> {
        let linked = self.linked();
        if print::is_too_deep(&linked) {
            return Err(SchemaError::new(
                SchemaErrorKind::TooLarge,
                "with its references, the schema is nested too deeply",
            ));
        }
        Ok(print::text(&linked, Style::Stored))
    }

    pub(crate) fn meaning(&self) -> String {
        print::flat(&self.linked())
    }

    pub(crate) fn text(&self) -> String {
        print::text(&self.graph, Style::Stored)
    }

    pub(crate) fn normalized(&self) -> String {
        print::text(&self.graph, Style::Normalized)
    }

    pub(crate) fn name(&self) -> Option<String> {
        self.graph[self.graph.root].name.as_ref().map(ToString::to_string)
    }

    pub(crate) fn incompatibilities(&self, writer: &Self) -> Vec<Incompatibility> {
        compatibility::incompatibilities(&self.linked(), &writer.linked())
    }

    pub(crate) fn codec(&self) -> Result<Arc<dyn Codec>, SchemaError> {
        Ok(Arc::new(codec::AvroCodec::new(self.linked())))
    }

    fn linked(&self) -> Arc<Graph> {
        if self.imports.is_empty() { self.graph.clone() } else { Arc::new(self.graph.linked(&self.imports)) }
    }
}
