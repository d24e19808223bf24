//! JSON without a schema.

use serde::Serialize;
use serde::de::DeserializeOwned;

use super::{Serde, SerdeError};

impl<T: Serialize + DeserializeOwned + 'static> Serde<T> {
    /// Plain JSON, through the type's implementations of `Serialize` and `Deserialize`.
    ///
    /// Keys are compared as bytes, so do not use it for a key that contains a `HashMap`.
    pub fn json() -> Self {
        Self::from_fns(
            |value, out| serde_json::to_writer(out, value).map_err(SerdeError::invalid),
            |bytes| {
                serde_json::from_slice(bytes)
                    .map_err(|error| SerdeError::Invalid(format!("invalid JSON: {error}")))
            },
        )
    }
}
