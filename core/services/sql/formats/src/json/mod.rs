//! JSON to and from rows, in one pass and without a tree in between.

mod read;
mod scan;
mod write;

pub(crate) use read::{Reader, distinct};
pub(crate) use scan::is_valid;
pub(crate) use write::{Writer, write_scalar, write_string};
