//! Finds and reads the answer file of a submission.

use std::fs;
use std::path::{Path, PathBuf};

use klamm_labs::grade::submitted_files;
use klamm_labs::message::shown;
use klamm_sim::exercise::{ANSWER_BYTES_MAX, AnswerFile, Exercise};

use crate::text;

/// File formats that students submit by mistake, by their first bytes.
const FORMATS: [(&[u8], &str); 5] = [
    (b"PK\x03\x04", "a ZIP archive or an office document; unpack it, or save it as plain text"),
    (b"\x1f\x8b", "a gzip archive; unpack it"),
    (b"{\\rtf", "an RTF document; save it as plain text"),
    (b"%PDF", "a PDF document; save it as plain text"),
    (b"\xd0\xcf\x11\xe0", "an office document; save it as plain text"),
];

/// Reads a file of answers, or the one that a folder contains.
///
/// # Errors
/// Why there are no answers to this exercise, or why it is unclear which file has them.
pub(super) fn answers(path: &Path, exercise: &Exercise) -> Result<AnswerFile, String> {
    if !path.is_dir() {
        return read(path, exercise);
    }
    let mut files = submitted_files(path).map_err(|error| format!("cannot read the folder: {error}"))?;
    let rank = |file: &PathBuf| {
        let name = name(file).to_lowercase();
        let is_named = name.contains("answers") || name.contains(&exercise.name.to_lowercase());
        (*file != path.join("answers.txt"), !is_named)
    };
    files.sort_by_key(rank);
    let mut first_error = None;
    for files in files.chunk_by(|one, other| rank(one) == rank(other)) {
        let mut found = Vec::new();
        for file in files {
            match read(file, exercise) {
                Ok(answers) if answers != AnswerFile::default() => found.push((file, answers)),
                Ok(_) => {}
                Err(error) => drop(first_error.get_or_insert(error)),
            }
        }
        // A README can have a line that looks like a malformed answer.
        if found.iter().any(|(_, file)| !file.answers.given.is_empty()) {
            found.retain(|(_, file)| !file.answers.given.is_empty());
        }
        if !found.is_empty() {
            return latest(found);
        }
    }
    Err(first_error
        .unwrap_or_else(|| format!("the folder has no answer file; expected {}.txt", exercise.name)))
}

/// The only set of answers, or the last download of one file: a browser saves `04-acks.txt` again as `04-acks (1).txt`.
fn latest(mut found: Vec<(&PathBuf, AnswerFile)>) -> Result<AnswerFile, String> {
    found.sort_by_key(|(file, _)| download(file).1);
    let (file, mut chosen) = found.pop().expect("the caller found a file");
    let (original, number) = download(file);
    for (other, _) in found.iter().filter(|(_, other)| other.answers != chosen.answers) {
        let (other_original, other_number) = download(other);
        if other_original != original || other_number == number {
            return Err(format!(
                "{} and {} contain different answers; keep only one",
                name(other),
                name(file)
            ));
        }
        chosen.warnings.push(format!(
            "{} was ignored, because {} is a later download.",
            name(other),
            name(file)
        ));
    }
    Ok(chosen)
}

/// The path without its extension and without a browser's copy number, and that number.
fn download(file: &Path) -> (PathBuf, u32) {
    let stem = file.file_stem().unwrap_or_default().to_string_lossy();
    let numbered = stem.strip_suffix(')').and_then(|rest| rest.rsplit_once('('));
    let numbered = numbered.and_then(|(original, number)| Some((original.trim_end(), number.parse().ok()?)));
    let (original, number) = numbered.unwrap_or((&stem, 0));
    (file.with_file_name(original), number)
}

fn name(file: &Path) -> String {
    shown(&file.file_name().unwrap_or_default().to_string_lossy())
}

fn read(file: &Path, exercise: &Exercise) -> Result<AnswerFile, String> {
    let cannot = |error| format!("cannot read {}: {error}", name(file));
    // UTF-16 takes two bytes for each character.
    if fs::metadata(file).map_err(cannot)?.len() > 2 * ANSWER_BYTES_MAX as u64 {
        return Err(format!("{} is larger than {} KiB", name(file), ANSWER_BYTES_MAX >> 10));
    }
    let bytes = fs::read(file).map_err(cannot)?;
    if let Some((_, format)) = FORMATS.iter().find(|(start, _)| bytes.starts_with(start)) {
        return Err(format!("{} is {format}", name(file)));
    }
    AnswerFile::read(&text::decode(&bytes), exercise).map_err(|error| format!("{}: {error}", name(file)))
}
