//! The schemas of a thread, for serdes that convert payloads themselves.

use std::sync::Arc;

use klamm_schema::Codec;
use klamm_schema::framing::SchemaId;
use klamm_schema_client::SchemaText;
use klamm_streams_core::{Requirement, SerdeContext, SerdeError};

use super::serdes::{WriterSpec, schemas};
use super::{NO_REGISTRY, Schemas};

/// Gives a serde the codecs of registered schemas. The thread fetches and registers them.
#[derive(Clone, Debug)]
pub struct RegistryAccess(Arc<WriterSpec>);

impl RegistryAccess {
    /// For a serde that writes with this schema, which is registered under `TOPIC-key` or `TOPIC-value`.
    pub fn new(schema: SchemaText) -> Self {
        Self(Arc::new(WriterSpec::new(schema)))
    }

    /// Writes with a schema that is registered already. `message` is the name of a Protobuf message; by default the first.
    #[must_use]
    pub fn with_id(self, id: i32, message: Option<&str>) -> Self {
        let mut spec = Arc::unwrap_or_clone(self.0);
        (spec.id, spec.message) = (Some(id), message.map(Into::into));
        Self(Arc::new(spec))
    }

    /// What the serde must return from [`requirement`](klamm_streams_core::Codec::requirement).
    pub fn requirement(&self) -> Requirement {
        self.0.clone()
    }

    /// The frame that precedes a payload, and the codec that writes it.
    pub fn writer<'a>(&self, cx: &SerdeContext<'a>) -> Result<(&'a [u8], &'a Arc<dyn Codec>), SerdeError> {
        let writer = required(cx)?.writer(&self.0, cx.topic, cx.is_key)?;
        Ok((&writer.frame, &writer.format.codec))
    }

    /// The codec and the payload of a key or value. `header` is the header with its schema id, if it has one.
    pub fn reader<'a, 'b>(
        cx: &SerdeContext<'a>,
        bytes: &'b [u8],
        header: Option<&[u8]>,
    ) -> Result<(&'a Arc<dyn Codec>, &'b [u8]), SerdeError> {
        if SchemaId::read(header.unwrap_or(bytes)).is_none() {
            return Err(SerdeError::invalid("it does not start with a schema id (unknown magic byte)"));
        }
        required(cx)?.reader(bytes, header).map(|(format, payload)| (&format.codec, payload))
    }
}

fn required<'a>(cx: &SerdeContext<'a>) -> Result<&'a Schemas, SerdeError> {
    schemas(cx).ok_or_else(|| SerdeError::Fatal(NO_REGISTRY.into()))
}
