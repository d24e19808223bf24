//! Submissions as archives unpack them: with extra files, inside a wrapper folder, and without Unix file modes.

use std::fs;
use std::io;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};

use super::Rubric;

/// The deepest folder that is searched for submitted files.
const DEPTH_MAX: usize = 5;

/// Whether an archiver, a file manager or an editor created this file, rather than a student.
pub(super) fn is_metadata(name: &str) -> bool {
    let is_known = [
        "__MACOSX",
        "Thumbs.db",
        "ehthumbs.db",
        "desktop.ini",
        "$RECYCLE.BIN",
        "Icon\r",
        "pax_global_header",
    ]
    .iter()
    .any(|known| known.eq_ignore_ascii_case(name));
    is_known
        || name.starts_with('.')
        || name.starts_with("~$")
        || name.ends_with('~')
        || name.ends_with(":Zone.Identifier")
}

/// The entries of a folder that a student created, by name.
fn entries(folder: &Path) -> io::Result<Vec<fs::DirEntry>> {
    let mut entries = fs::read_dir(folder)?.collect::<io::Result<Vec<_>>>()?;
    entries.retain(|entry| !is_metadata(&entry.file_name().to_string_lossy()));
    entries.sort_by_key(fs::DirEntry::file_name);
    Ok(entries)
}

/// The files of a submitted folder, the shallowest first. Links that lead out of the folder are not part of it.
///
/// # Errors
/// A folder cannot be read.
pub fn submitted_files(folder: &Path) -> io::Result<Vec<PathBuf>> {
    let root = folder.canonicalize()?;
    let (mut files, mut level) = (Vec::new(), vec![folder.to_owned()]);
    for _ in 0..DEPTH_MAX {
        for folder in std::mem::take(&mut level) {
            for entry in entries(&folder)? {
                let path = entry.path();
                if entry.file_type()?.is_dir() {
                    level.push(path);
                } else if path
                    .canonicalize()
                    .is_ok_and(|target| target.starts_with(&root) && target.is_file())
                {
                    files.push(path);
                }
            }
        }
    }
    Ok(files)
}

/// The folder with the program: below any folders that only wrap it, unless the rubric's commands name them.
pub(super) fn program_folder(folder: &Path, rubric: &Rubric) -> io::Result<PathBuf> {
    let mut folder = folder.to_owned();
    loop {
        let found = entries(&folder)?;
        let [only] = &found[..] else { return Ok(folder) };
        let name = only.file_name();
        // A path, a word of a shell command, or a Java package.
        let mut parts = rubric.run.iter().chain(&rubric.build).flat_map(|word| {
            word.split(['/', ' ', ';', '&', '=', ':'])
                .flat_map(|part| [part, part.split('.').next().unwrap_or(part)])
        });
        if !only.file_type()?.is_dir() || parts.any(|part| name == part) {
            return Ok(folder);
        }
        folder = only.path();
    }
}

/// Makes the files that a command names runnable in the copy: ZIP archives drop the execute bit, and shells reject CRLF and a BOM.
pub(super) fn restore_scripts(folder: &Path, command: &[String]) -> io::Result<()> {
    for (place, word) in command.iter().enumerate() {
        let path = folder.join(word);
        // Only files of the copy are changed, never the target of a link.
        if !path.canonicalize().is_ok_and(|target| target.starts_with(folder) && target.is_file()) {
            continue;
        }
        let mode = path.metadata()?.permissions().mode();
        fs::set_permissions(
            &path,
            fs::Permissions::from_mode(mode | if place == 0 { 0o700 } else { 0o600 }),
        )?;
        let Ok(text) = fs::read_to_string(&path) else { continue };
        let script = text.trim_start_matches('\u{feff}').replace("\r\n", "\n");
        if script != text && (script.starts_with("#!") || word.ends_with(".sh")) {
            fs::write(&path, script)?;
        }
    }
    Ok(())
}
