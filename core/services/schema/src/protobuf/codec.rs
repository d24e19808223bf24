//! The codec of one message type.

use std::sync::OnceLock;

use prost_reflect::{DynamicMessage, MessageDescriptor};

use super::{decode, encode, json, names, to_model, wire};
use crate::{Codec, DataError, Schema, SchemaError, Value};

#[derive(Debug)]
pub(super) struct MessageCodec {
    message: MessageDescriptor,
    schema: OnceLock<Result<Schema, SchemaError>>,
    /// Whether JSON input needs [`names::to_linked`].
    has_renamed: bool,
}

impl MessageCodec {
    pub(super) fn new(message: MessageDescriptor) -> Self {
        Self { has_renamed: names::has_renamed(message.parent_pool()), message, schema: OnceLock::new() }
    }

    fn read(&self, payload: &[u8]) -> Result<DynamicMessage, DataError> {
        DynamicMessage::decode(self.message.clone(), payload).map_err(|error| {
            let reason = error.to_string().replace("failed to decode Protobuf message: ", "");
            DataError::new(format!("the record is not a valid {}: {reason}", self.message.full_name()))
        })
    }

    fn model(&self) -> Result<Schema, DataError> {
        self.schema().map_err(|error| DataError::new(error.message))
    }
}

impl Codec for MessageCodec {
    fn to_json(&self, payload: &[u8], out: &mut Vec<u8>) -> Result<(), DataError> {
        json::write(&self.read(payload)?, out)
    }

    fn write_json(&self, json: &str, out: &mut Vec<u8>) -> Result<(), DataError> {
        let renamed = self.has_renamed.then(|| names::to_linked(&self.message, json)).transpose()?;
        let mut parser = serde_json::Deserializer::from_str(renamed.as_deref().unwrap_or(json));
        let message = DynamicMessage::deserialize(self.message.clone(), &mut parser)
            .and_then(|message| parser.end().map(|()| message))
            .map_err(|error| DataError::new(error.to_string()))?;
        write(&message, out)
    }

    fn check(&self, payload: &[u8]) -> Result<(), DataError> {
        wire::check_required(&self.read(payload)?)
    }

    fn schema(&self) -> Result<Schema, SchemaError> {
        self.schema.get_or_init(|| to_model::schema(&self.message)).clone()
    }

    fn decode(&self, payload: &[u8]) -> Result<Value, DataError> {
        decode::message(&self.model()?, &self.read(payload)?)
    }

    fn encode(&self, schema: &Schema, value: &Value, out: &mut Vec<u8>) -> Result<(), DataError> {
        self.model()?;
        write(&encode::message(&self.message, Some(schema), value)?, out)
    }
}

fn write(message: &DynamicMessage, out: &mut Vec<u8>) -> Result<(), DataError> {
    wire::check_required(message)?;
    wire::put_message(message, out);
    Ok(())
}
