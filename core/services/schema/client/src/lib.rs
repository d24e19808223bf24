//! A schema registry client without I/O, for services.
//!
//! [`Registry`] answers from its cache. For anything else it starts an HTTP request through the service's `Cx` and returns
//! [`Error::Pending`]. The service passes every input to [`Registry::drive`], and repeats its calls when that returns `true`.
//!
//! ```
//! use klamm_schema_client::{Error, Registry};
//! use klamm_service::Cx;
//!
//! fn as_json(cx: &mut Cx<'_, ()>, registry: &mut Registry, value: &[u8]) -> Result<Vec<u8>, Error> {
//!     let (reader, payload) = registry.reader(cx, "orders-value", value, None)?;
//!     let mut json = Vec::new();
//!     reader.codec.to_json(payload, &mut json)?;
//!     Ok(json)
//! }
//! ```

#![forbid(unsafe_code)]

mod api;
mod error;
mod registry;
mod settings;
mod transport;
mod validator;

pub use api::{SchemaReference, SchemaText, path_segment};
pub use error::Error;
pub use registry::{Choice, Reader, Registry, Writer, context};
pub use settings::{Settings, SubjectNameStrategy};
#[doc(hidden)]
pub use validator::Validator;
