//! The codec of an Avro schema.

use std::borrow::Cow;
use std::sync::{Arc, OnceLock};

use super::binary::{Input, write_bytes};
use super::encode::{Encoder, Typed};
use super::from_json::{Dialect, JsonWriter};
use super::graph::{Graph, Shape};
use super::{decode, to_json, to_model};
use crate::codec::{BranchNames, Codec};
use crate::error::{DataError, SchemaError};
use crate::json_text;
use crate::model::{Schema, Value};

#[derive(Debug)]
pub(super) struct AvroCodec {
    graph: Arc<Graph>,
    model: OnceLock<Result<Schema, SchemaError>>,
}

impl AvroCodec {
    /// The graph is linked.
    pub(super) fn new(graph: Arc<Graph>) -> Self {
        Self { graph, model: OnceLock::new() }
    }

    fn model(&self) -> &Result<Schema, SchemaError> {
        self.model.get_or_init(|| to_model::to_model(&self.graph))
    }

    /// For the schema `bytes`, Confluent's serializers write the bytes without their length.
    fn is_raw(&self) -> bool {
        matches!(self.graph[self.graph.root].shape, Shape::Bytes)
    }

    fn read<T>(
        &self,
        payload: &[u8],
        read: impl FnOnce(&mut Input<'_>) -> Result<T, DataError>,
    ) -> Result<T, DataError> {
        let mut encoded = Cow::Borrowed(payload);
        if self.is_raw() {
            encoded = Cow::Owned(Vec::new());
            write_bytes(encoded.to_mut(), payload);
        }
        let mut input = Input::new(&encoded);
        let result = read(&mut input)?;
        input.finish().map(|()| result)
    }

    fn write(
        &self,
        out: &mut Vec<u8>,
        write: impl FnOnce(&mut Vec<u8>) -> Result<(), DataError>,
    ) -> Result<(), DataError> {
        if !self.is_raw() {
            return write(out);
        }
        let mut encoded = Vec::new();
        write(&mut encoded)?;
        out.extend_from_slice(Input::new(&encoded).bytes()?);
        Ok(())
    }
}

impl Codec for AvroCodec {
    fn to_json(&self, payload: &[u8], out: &mut Vec<u8>) -> Result<(), DataError> {
        self.to_json_with(payload, BranchNames::Everywhere, out)
    }

    fn to_json_with(&self, payload: &[u8], names: BranchNames, out: &mut Vec<u8>) -> Result<(), DataError> {
        self.read(payload, |input| to_json::convert(&self.graph, self.graph.root, names, input, out, 0))
    }

    /// The exact rules come first, because with coercion a value can fit several branches of a union.
    fn write_json_coerced(&self, text: &str, out: &mut Vec<u8>) -> Result<(), DataError> {
        let start = out.len();
        self.write_json(text, out).or_else(|_| {
            let json = json_text::parse_record(text)?;
            out.truncate(start);
            self.write(out, |out| {
                JsonWriter::new(&self.graph, text.len(), out).coercing().write(
                    self.graph.root,
                    &json,
                    Dialect::Record,
                    0,
                )
            })
        })
    }

    fn write_json(&self, text: &str, out: &mut Vec<u8>) -> Result<(), DataError> {
        let json = json_text::parse_record(text)?;
        self.write(out, |out| {
            JsonWriter::new(&self.graph, text.len(), out).write(self.graph.root, &json, Dialect::Record, 0)
        })
    }

    fn schema(&self) -> Result<Schema, SchemaError> {
        self.model().clone()
    }

    fn decode(&self, payload: &[u8]) -> Result<Value, DataError> {
        let schema = self.model().as_ref().map_err(|error| DataError::new(error.to_string()))?;
        self.read(payload, |input| decode::decode(&self.graph, self.graph.root, schema, input))
    }

    fn encode(&self, schema: &Schema, value: &Value, out: &mut Vec<u8>) -> Result<(), DataError> {
        let typed = Typed { schema: Some(schema), value };
        self.write(out, |out| Encoder { graph: &self.graph, out }.write(self.graph.root, typed, 0))
    }
}
