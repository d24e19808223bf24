//! The key and value formats of SQL, and schema inference.
//!
//! - [`FormatOptions`] are the properties of a `WITH` clause that choose a [`Format`] for the key and one for the value.
//! - [`Format::infer`] derives columns from a registered schema.
//! - A [`Layout`] is a format with columns that fit it. The catalogue stores it.
//! - A [`RowCodec`] converts between the bytes of a layout and rows, which have one value for each column.
//! - [`rest`] is the JSON form of rows in the REST API, and a [`Printer`] writes the lines of `PRINT`.

#![forbid(unsafe_code)]

mod codec;
mod conversion;
mod delimited;
mod format;
mod infer;
mod json;
mod layout;
mod model;
mod options;
mod print;
mod registry;
pub mod rest;
mod scalar;
#[cfg(test)]
mod tests;

pub use codec::RowCodec;
pub use format::{Format, FormatKind, Nullable, Side};
pub use layout::Layout;
pub use options::FormatOptions;
pub use print::Printer;
pub use registry::{MemoryRegistry, Registered};

/// The fields of all structs in one record. Absent ones take no bytes of the record, but do take memory.
const FIELDS_MAX: usize = 3_000_000;

/// Counts the fields of a struct before it is built.
fn count_fields(count: &std::cell::Cell<usize>, fields: usize) -> Result<(), klamm_schema::DataError> {
    count.set(count.get() + fields);
    if count.get() > FIELDS_MAX {
        let reason = format!("the structs of the record have more than the limit of {FIELDS_MAX} fields");
        return Err(klamm_schema::DataError::new(reason));
    }
    Ok(())
}
