//! The data model.

mod schema;
mod value;

pub use schema::{Field, Kind, Schema};
pub use value::Value;
