//! The files of stopped nodes and of backups, for `klamm backup` and `klamm storage recover-quorum`.
//!
//! The decisions are in [`klamm_core::recovery`]. This module reads what they need and writes what they decide.

pub(crate) mod copy;
pub(crate) mod examine;
pub(crate) mod install;
pub(crate) mod manifest;
pub(crate) mod part;
pub(crate) mod report;
pub(crate) mod target;

use std::io;
use std::path::Path;

use crate::exit::{Exit, Failure};

/// The failure to `verb` a file or directory.
pub(crate) fn cannot(verb: &str, path: &Path) -> impl Fn(io::Error) -> Failure + use<> {
    let what = format!("cannot {verb} {}", shown(path));
    move |error| {
        let next = match error.kind() {
            io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded | io::ErrorKind::FileTooLarge => {
                "free some space and run the command again"
            }
            io::ErrorKind::PermissionDenied => "run the command as the user that owns the data",
            io::ErrorKind::NotFound => "check the path",
            _ => "",
        };
        Failure::new(Exit::Failure, what.clone(), error).next(next)
    }
}

/// A path for messages. Names in a backup are untrusted and may hold control characters.
pub(crate) fn shown(path: &Path) -> String {
    printable(&path.display().to_string())
}

/// Text with its control characters escaped.
pub(crate) fn printable(text: &str) -> String {
    text.chars()
        .map(|it| if it.is_control() { it.escape_default().to_string() } else { it.to_string() })
        .collect()
}
