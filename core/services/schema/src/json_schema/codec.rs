//! The codec of a JSON Schema. Records are validated when they are written, and not when they are read.

use std::sync::{Arc, OnceLock};

use super::bundle::Bundle;
use super::checker::Checker;
use super::defaults::Defaults;
use super::graph::Graph;
use super::read;
use super::to_model::{Absent, to_model};
use crate::codec::Codec;
use crate::error::{DataError, SchemaError};
use crate::json_text;
use crate::model::{Schema, Value};
use crate::plain::json::write::{Missing, Writer};

#[derive(Debug)]
pub(super) struct JsonCodec {
    bundle: Arc<Bundle>,
    checker: OnceLock<Result<Checker, SchemaError>>,
    models: OnceLock<Result<Models, SchemaError>>,
    defaults: OnceLock<Option<Defaults>>,
}

#[derive(Debug)]
struct Models {
    reading: Schema,
    /// A field is optional only if it may be null.
    writing: Schema,
}

impl JsonCodec {
    pub(super) fn new(bundle: Arc<Bundle>) -> Self {
        Self { bundle, checker: OnceLock::new(), models: OnceLock::new(), defaults: OnceLock::new() }
    }

    fn models(&self) -> Result<&Models, SchemaError> {
        let models = self.models.get_or_init(|| {
            let registry = self.bundle.registry()?;
            let mut graph = Graph::new();
            let root = read::add(&mut graph, &self.bundle, &registry)?;
            Ok(Models {
                reading: to_model(&graph, root, Absent::Null)?,
                writing: to_model(&graph, root, Absent::Omitted)?,
            })
        });
        models.as_ref().map_err(Clone::clone)
    }

    fn defaults(&self) -> Option<&Defaults> {
        let read = || {
            let (registry, mut graph) = (self.bundle.registry().ok()?, Graph::new());
            let root = read::add(&mut graph, &self.bundle, &registry).ok()?;
            Defaults::new(&graph, root)
        };
        self.defaults.get_or_init(read).as_ref()
    }

    fn validate(&self, text: &str) -> Result<(), DataError> {
        self.checker.get_or_init(|| Checker::new(&self.bundle)).as_ref().map_err(unusable)?.validate(text)
    }
}

impl Codec for JsonCodec {
    fn to_json(&self, payload: &[u8], out: &mut Vec<u8>) -> Result<(), DataError> {
        json_text::append_compact(out, json_text::raw_record(payload)?.get());
        Ok(())
    }

    fn write_json(&self, json: &str, out: &mut Vec<u8>) -> Result<(), DataError> {
        self.validate(json)?;
        json_text::append_compact(out, json);
        Ok(())
    }

    fn write_json_coerced(&self, json: &str, out: &mut Vec<u8>) -> Result<(), DataError> {
        let filled = self.defaults().map(|defaults| defaults.fill(json)).transpose()?;
        // A default that breaks its own schema must not make a valid record fail.
        let text = match filled.as_deref().filter(|filled| self.validate(filled).is_ok()) {
            Some(filled) => filled,
            None => self.validate(json).map(|()| json)?,
        };
        out.extend_from_slice(&crate::json::compact(text));
        Ok(())
    }

    fn check(&self, payload: &[u8]) -> Result<(), DataError> {
        self.validate(str::from_utf8(payload).map_err(|_| DataError::new("the record is not UTF-8"))?)
    }

    fn schema(&self) -> Result<Schema, SchemaError> {
        self.models().map(|models| models.reading.clone())
    }

    fn decode(&self, payload: &[u8]) -> Result<Value, DataError> {
        let models = self.models().map_err(|error| unusable(&error))?;
        crate::plain::json::read::read(&models.reading, payload)
    }

    fn encode(&self, schema: &Schema, value: &Value, out: &mut Vec<u8>) -> Result<(), DataError> {
        let models = self.models().map_err(|error| unusable(&error))?;
        let start = out.len();
        Writer { out, missing: Missing::Omit }.write(&models.writing, Some(schema), value)?;
        self.validate(str::from_utf8(&out[start..]).expect("JSON is UTF-8"))
    }
}

fn unusable(error: &SchemaError) -> DataError {
    DataError::new(format!("the schema cannot be used: {error}"))
}
