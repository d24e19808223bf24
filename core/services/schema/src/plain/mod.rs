//! Formats without a registry: JSON, delimited text and Kafka's primitive serializers.

mod delimited;
pub(crate) mod json;
mod primitive;

use std::borrow::Cow;

use crate::{Codec, DataError, Schema, Value};
pub use delimited::Delimited;
pub use json::Json;
pub use primitive::Primitive;

/// A value of `schema` as a value of the target's schema.
fn converted<'a>(target: &Json, schema: &Schema, value: &'a Value) -> Result<Cow<'a, Value>, DataError> {
    if target.schema().is_ok_and(|own| own == *schema) {
        return Ok(Cow::Borrowed(value));
    }
    let mut json = Vec::new();
    target.encode(schema, value, &mut json)?;
    target.decode(&json).map(Cow::Owned)
}
