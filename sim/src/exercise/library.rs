//! The exercises that come with the simulator: every folder of `scenarios/labs` with a file `exercise`.

use super::{Exercise, Files};
use crate::scenario::unknown;

// EXERCISES: (name, (file, text)), found by the build script. Solutions are not among them.
include!(concat!(env!("OUT_DIR"), "/exercises.rs"));

pub(super) fn owned(files: &[(&str, &str)]) -> Files {
    files.iter().map(|(file, text)| ((*file).to_owned(), (*text).to_owned())).collect()
}

/// All of them, by their names.
///
/// # Panics
/// If one of them cannot be read; a test reads them all.
pub fn all() -> Vec<Exercise> {
    let read = |(name, files): &(&str, &[(&str, &str)])| {
        Exercise::read(name, &owned(files)).unwrap_or_else(|error| panic!("scenarios/labs/{name}/{error}"))
    };
    EXERCISES.iter().map(read).collect()
}

/// The exercise of that name.
///
/// # Errors
/// There is none; the sentence names the nearest.
pub fn find(name: &str) -> Result<Exercise, String> {
    Exercise::read(name, &files_of(name)?).map_err(|error| format!("scenarios/labs/{name}/{error}"))
}

/// The files of the built-in exercise of that name, without its solutions.
///
/// # Errors
/// There is none; the message suggests the closest name.
pub fn files_of(name: &str) -> Result<Files, String> {
    let Some((_, files)) = EXERCISES.iter().find(|(known, _)| *known == name) else {
        return Err(unknown("exercise", name, EXERCISES.iter().map(|(name, _)| *name)));
    };
    Ok(owned(files))
}
