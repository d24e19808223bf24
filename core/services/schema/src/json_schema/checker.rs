//! Validation of records, with limits on the work of the validator.

use std::collections::BTreeSet;

use jsonschema::{PatternOptions, ValidationOptions, Validator};

use super::bundle::{Bundle, describe};
use super::fan_out::FanOut;
use super::graph::{Graph, Shape};
use super::read;
use crate::error::{DataError, SchemaError, SchemaErrorKind};
use crate::{json_text, limits};

/// The distinct regular expressions of a schema with its references.
const PATTERNS: usize = 1_000;
/// The size of all compiled regular expressions of a schema.
const PATTERNS_BYTES: usize = 64 << 20;
/// The size of one compiled regular expression.
const PATTERN_BYTES: usize = 10 << 20;
/// The steps for one match of a regular expression with lookaround or backreferences. The others take linear time.
const BACKTRACKING_STEPS: usize = 100_000;
/// The validator recurses through a chain of schemas for each level of a record. This many fit into a thread's stack.
const RECURSION: usize = 500;

#[derive(Debug)]
pub(super) struct Checker {
    validator: Validator,
    /// The nesting that a record may have.
    levels: usize,
    fan_out: FanOut,
}

impl Checker {
    pub(super) fn new(bundle: &Bundle) -> Result<Self, SchemaError> {
        let registry = bundle.registry()?;
        let mut graph = Graph::new();
        let root = read::add(&mut graph, bundle, &registry)?;
        let mut patterns = BTreeSet::<&str>::new();
        for node in &graph.nodes {
            if let Shape::Keywords(keywords) = &node.shape {
                patterns.extend(keywords.members.patterns.keys().chain(keywords.text_rules.get("pattern")));
            }
        }
        if patterns.len() > PATTERNS {
            let message = format!("the schema has more than {PATTERNS} different regular expressions");
            return Err(SchemaError::new(SchemaErrorKind::TooLarge, message));
        }
        let options = options(patterns.len()).with_retriever(bundle.others.clone());
        Ok(Self {
            validator: options.build(&bundle.root.json).map_err(|error| bundle.root.invalid(&error))?,
            levels: limits::RECORD_DEPTH.min(RECURSION / (graph.chain_length + 1)),
            fan_out: FanOut::new(&graph, root),
        })
    }

    pub(super) fn validate(&self, text: &str) -> Result<(), DataError> {
        let json = json_text::parse_levels(text, self.levels)?;
        if self.validator.is_valid(&json) {
            return Ok(());
        }
        if !self.fan_out.can_explain(&json, text.len()) {
            return Err(DataError::new(
                "the record does not match the schema, which has too many branches to say where",
            ));
        }
        self.validator.validate(&json).map_err(|error| {
            let steps: Vec<String> = error.instance_path().segments().map(|it| it.to_string()).collect();
            steps.iter().rev().fold(DataError::new(describe(&error)), DataError::within)
        })
    }
}

/// Options for a schema with this many regular expressions.
pub(super) fn options(patterns: usize) -> ValidationOptions<'static> {
    let size = PATTERN_BYTES.min(PATTERNS_BYTES / patterns.max(1));
    let limits = PatternOptions::fancy_regex()
        .backtrack_limit(BACKTRACKING_STEPS)
        .size_limit(size)
        .dfa_size_limit(size);
    jsonschema::options().offline().with_pattern_options(limits)
}
