//! JSON to and from rows, in one pass and without a tree in between.

mod read;
mod write;

pub(crate) use klamm_schema::json::is_valid;
pub(crate) use read::{Reader, distinct};
pub(crate) use write::{TEXT_BYTES_MAX, Writer, write_scalar, write_string};

type Result<T> = std::result::Result<T, klamm_schema::DataError>;
