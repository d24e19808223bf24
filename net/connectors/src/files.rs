//! Regular files inside the directories that the worker's configuration allows.
//!
//! A path is resolved first, and then opened from the allowed directory one component at a time without following links. A link
//! that appears in between therefore fails the call instead of leading outside.

use std::fs::File;
use std::io::{self, ErrorKind, Read as _, Seek as _, SeekFrom, Write as _};
use std::path::{Component, Path, PathBuf};

use klamm_connect_builtin::calls::{Chunk, Location};
use klamm_service::CallError;
use rustix::fs::{Mode, OFlags};

const PATH_BYTES_MAX: usize = 4096;

/// Searching a directory needs no permission to list it.
#[cfg(target_os = "linux")]
const SEARCH: OFlags = OFlags::PATH;
#[cfg(not(target_os = "linux"))]
const SEARCH: OFlags = OFlags::RDONLY;

/// Reads up to `bytes_max` bytes at `position`. Returns `None` if the file does not exist. It blocks.
///
/// # Errors
/// The file is outside the allowed directories, is not a regular file, or cannot be read.
pub fn read_file(location: &Location, position: u64, bytes_max: usize) -> Result<Option<Chunk>, CallError> {
    let read = || -> io::Result<Chunk> {
        let (mut file, _) = open(location, OFlags::RDONLY)?;
        let file_size = file.metadata()?.len();
        let length = file_size.saturating_sub(position).min(bytes_max as u64);
        let mut bytes = Vec::with_capacity(usize::try_from(length).unwrap_or(0));
        file.seek(SeekFrom::Start(position.min(file_size)))?;
        file.take(length).read_to_end(&mut bytes)?;
        Ok(Chunk { bytes: bytes.into(), file_size })
    };
    match read() {
        Ok(chunk) => Ok(Some(chunk)),
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        Err(error) => {
            Err(CallError::Refused(format!("Cannot read the file {}: {error}", location.path).into()))
        }
    }
}

/// Appends with one write, so that the lines of several tasks do not mix, and syncs.
pub(crate) fn append(location: &Location, bytes: &[u8]) -> Result<(), CallError> {
    let message = |error: io::Error| format!("Cannot write the file {}: {error}", location.path).into();
    let flags = OFlags::WRONLY | OFlags::APPEND | OFlags::CREATE;
    let (mut file, directory) = open(location, flags).map_err(|error| CallError::Refused(message(error)))?;
    let mut write = || {
        if file.metadata()?.len() == 0 {
            open_in(&directory, Path::new("."), OFlags::RDONLY)?.sync_all()?;
        }
        file.write_all(bytes)?;
        file.sync_data()
    };
    write().map_err(|error| CallError::Unknown(message(error)))
}

/// Returns the resolved path, and the allowed directory that contains it.
pub(crate) fn confine(location: &Location) -> io::Result<(PathBuf, PathBuf)> {
    let path = resolve(Path::new(&location.path))?;
    let mut roots = location.directories.iter().filter_map(|directory| resolve(Path::new(directory)).ok());
    let root = roots.find(|root| path.starts_with(root)).ok_or_else(|| outside(location))?;
    Ok((path, root))
}

/// Returns the file and its directory.
fn open(location: &Location, flags: OFlags) -> io::Result<(File, File)> {
    let (path, root) = confine(location)?;
    // An allowed path may also be the file itself.
    let root = if root == path { path.parent().unwrap_or(&root) } else { &root };
    let inside = path.strip_prefix(root).map_err(io::Error::other)?;
    let not_regular = || io::Error::other("it is not a regular file");
    let (parents, name) = inside.parent().zip(inside.file_name()).ok_or_else(not_regular)?;
    let mut directory =
        File::from(rustix::fs::open(root, SEARCH | OFlags::DIRECTORY | OFlags::CLOEXEC, Mode::empty())?);
    for parent in parents {
        directory = open_in(&directory, Path::new(parent), SEARCH | OFlags::DIRECTORY)?;
    }
    // Without NONBLOCK, opening a named pipe would wait for its other end.
    let file = open_in(&directory, Path::new(name), flags | OFlags::NONBLOCK | OFlags::NOCTTY)?;
    if file.metadata()?.is_file() { Ok((file, directory)) } else { Err(not_regular()) }
}

fn open_in(directory: &File, name: &Path, flags: OFlags) -> io::Result<File> {
    let flags = flags | OFlags::NOFOLLOW | OFlags::CLOEXEC;
    match rustix::fs::openat(directory, name, flags, Mode::from_raw_mode(0o666)) {
        Ok(file) => Ok(file.into()),
        Err(rustix::io::Errno::LOOP) => Err(io::Error::other("it is a symbolic link to a missing file")),
        Err(error) => Err(error.into()),
    }
}

/// The absolute path without links and `..`. Its last components need not exist.
fn resolve(path: &Path) -> io::Result<PathBuf> {
    if path.as_os_str().len() > PATH_BYTES_MAX {
        return Err(rustix::io::Errno::NAMETOOLONG.into());
    }
    let mut resolved = PathBuf::new();
    for component in std::path::absolute(path)?.components() {
        if component == Component::ParentDir {
            resolved.pop();
        } else {
            resolved.push(component);
            resolved = resolved.canonicalize().unwrap_or(resolved);
        }
    }
    Ok(resolved)
}

fn outside(location: &Location) -> io::Error {
    let allowed =
        if location.directories.is_empty() { "none".to_owned() } else { location.directories.join(", ") };
    let message = format!("it is outside the worker's klamm.allowed.directories ({allowed})");
    io::Error::new(ErrorKind::PermissionDenied, message)
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::os::unix::fs::symlink;

    use klamm_connect_api::Access;

    use super::*;

    #[test]
    fn only_files_inside_the_allowed_directories_are_used() {
        let top = tempfile::tempdir().unwrap();
        let at = |path: &str| top.path().join(path);
        ["data/sub", "data2"].iter().for_each(|directory| fs::create_dir_all(at(directory)).unwrap());
        fs::write(at("data2/secret"), "secret").unwrap();
        for (link, target) in [
            ("alias", "data"),
            ("data/out", "data2"),
            ("data/file", "data2/secret"),
            ("data/dangling", "data2/new"),
        ] {
            symlink(at(target), at(link)).unwrap();
        }
        let mut access = Access::default();
        access.directories.push(at("alias").display().to_string());
        access.directories.push(at("single").display().to_string());
        let location = |path: &str| Location::new(at(path).display().to_string(), &access);

        assert_eq!(read_file(&location("data/later/a"), 0, 9), Ok(None));
        append(&location("single"), b"").unwrap();
        append(&location("alias/sub/a"), b"one\n").unwrap();
        append(&location("data/out/../data/sub/a"), b"two\n").unwrap();
        let read = |position| read_file(&location("data/sub/a"), position, 3).unwrap().unwrap();
        assert_eq!(read(4), Chunk { bytes: "two".into(), file_size: 8 });
        assert!(read(u64::MAX).bytes.is_empty());

        for path in [
            "data2/secret",
            "data2/missing",
            "data/../data2/secret",
            "data/missing/../../data2/secret",
            "data/out/secret",
            "data/out/new",
            "data/file",
            "data/dangling",
            "data/sub",
            "data",
            "single2",
        ] {
            assert!(matches!(read_file(&location(path), 0, 9), Err(CallError::Refused(_))), "{path}");
            assert!(matches!(append(&location(path), b"x"), Err(CallError::Refused(_))), "{path}");
        }
        assert_eq!(fs::read_dir(at("data2")).unwrap().count(), 1);
        assert_eq!(fs::read(at("data2/secret")).unwrap(), b"secret");
    }
}
