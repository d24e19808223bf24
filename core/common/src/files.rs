//! What a file system reports.

use klamm_wire::Str;

/// One name in a directory.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct DirEntry {
    /// Without the directory.
    pub name: Str,
    /// Whether it is a directory itself.
    pub is_dir: bool,
    /// Bytes, for a file.
    pub length: u64,
    /// When it was written to last, by the wall clock in milliseconds; `None` where that is not known.
    pub modified_ms: Option<i64>,
}
