//! Files, as the disk executor needs them: positional, blocking, with the syncs spelled out.

use std::fs::{self, File, OpenOptions};
use std::io::{self, IoSlice};
use std::ops::Range;
use std::os::unix::fs::FileExt as _;
use std::path::Path;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::{Duration, Instant, UNIX_EPOCH};

use bytes::{Buf as _, Bytes};
use klamm_common::files::DirEntry;

/// A file system.
pub trait Files: Clone + Send + Sync + 'static {
    /// An open file.
    type File: FileIo;
    /// Held as long as a directory is in use.
    type Lock: Send + Sync + 'static;

    /// Opens a file to read and write, creating it if wanted.
    fn open(&self, path: &Path, create: bool) -> io::Result<Self::File>;
    /// Reads like [`FileIo::read_at`], from the device where the system allows it, so that the page cache neither hides corruption
    /// nor loses pages to data that is read only once.
    fn read_uncached(&self, path: &Path, position: u64, length: u64) -> io::Result<Bytes> {
        self.open(path, false)?.read_at(position, length)
    }
    /// Direct entries, sorted by name.
    fn list(&self, directory: &Path) -> io::Result<Vec<DirEntry>>;
    /// Creates a directory and those above it; fine if it exists.
    fn create_dir_all(&self, directory: &Path) -> io::Result<()>;
    /// Creates a directory; fine if it exists.
    fn create_dir(&self, directory: &Path) -> io::Result<()>;
    /// Removes a file.
    fn remove_file(&self, path: &Path) -> io::Result<()>;
    /// Removes a directory with all it holds.
    fn remove_dir_all(&self, directory: &Path) -> io::Result<()>;
    /// Gives a file or directory another name, replacing a file of that name.
    fn rename(&self, from: &Path, to: &Path) -> io::Result<()>;
    /// Makes the names in a directory durable.
    fn sync_dir(&self, directory: &Path) -> io::Result<()>;
    /// Takes the advisory lock on a file, creating it; `None` if someone else holds it.
    fn lock(&self, path: &Path) -> io::Result<Option<Self::Lock>>;
    /// Size and free bytes of the file system that a directory is on, or would be; -1 where nobody says.
    fn space(&self, directory: &Path) -> (i64, i64);
}

/// An open file, used from several threads.
pub trait FileIo: Send + Sync + 'static {
    /// Up to `length` bytes from `position` on; short only at the end of the file.
    fn read_at(&self, position: u64, length: u64) -> io::Result<Bytes>;
    /// All of `data` back to back. An error may leave a part of it in the file.
    fn write_at(&self, position: u64, data: &[Bytes]) -> io::Result<()>;
    /// Cuts or extends with zeros.
    fn set_len(&self, length: u64) -> io::Result<()>;
    /// Makes content and length durable.
    fn sync(&self) -> io::Result<()>;
    /// A part that the system should begin to write out, if the last write has made it large enough. It is told once.
    fn behind(&self) -> Option<Range<u64>> {
        None
    }
    /// Has the system begin to write a part out. Waits for no more than a place in its queue.
    fn begin_writeback(&self, _part: Range<u64>) {}
    /// The file as [`Platform::send_file`](super::Platform::send_file) takes it; `None` where there is no such thing.
    fn system_file(&self) -> Option<Arc<File>> {
        None
    }
}

/// The system's files.
#[derive(Clone, Copy, Debug)]
pub struct StdFiles;

/// A file of the system.
#[derive(Debug)]
pub struct StdFile {
    file: Arc<File>,
    unsynced: Mutex<Unsynced>,
}

/// What was written lately.
///
/// Left to itself, the system lets hundreds of megabytes come together and writes them in one go, and whoever writes or syncs
/// meanwhile waits for all of it: for up to 300 ms at 60 MB/s, where it takes 10 ms if a megabyte is begun at a time.
#[derive(Debug, Default)]
struct Unsynced {
    part: Range<u64>,
    since: Option<Instant>,
}

/// Bytes that are written out together.
const WRITEBACK: u64 = 1 << 20;
/// What has taken longer to come together is left to the system, which has begun with it by then. To ask again would be to say that
/// nobody reads it any more.
const WRITEBACK_LATEST: Duration = Duration::from_secs(20);

impl Unsynced {
    fn on_write(&mut self, part: Range<u64>) {
        if self.since.is_none() || self.part.end != part.start {
            *self = Self { part, since: Some(Instant::now()) };
        } else {
            self.part.end = part.end;
        }
    }

    fn take_behind(&mut self) -> Option<Range<u64>> {
        if self.part.end - self.part.start < WRITEBACK {
            return None;
        }
        let Self { part, since } = std::mem::take(self);
        since.is_some_and(|since| since.elapsed() < WRITEBACK_LATEST).then_some(part)
    }
}

impl Files for StdFiles {
    type File = StdFile;
    type Lock = File;

    fn open(&self, path: &Path, create: bool) -> io::Result<StdFile> {
        OpenOptions::new()
            .read(true)
            .write(true)
            .create(create)
            .truncate(false)
            .open(path)
            .map(|file| StdFile { file: Arc::new(file), unsynced: Mutex::default() })
    }

    #[cfg(target_os = "linux")]
    fn read_uncached(&self, path: &Path, position: u64, length: u64) -> io::Result<Bytes> {
        match read_direct(path, position, length) {
            // The file system does not support direct I/O, or needs another alignment.
            Err(error) if error.kind() == io::ErrorKind::InvalidInput => {
                self.open(path, false)?.read_at(position, length)
            }
            result => result,
        }
    }

    fn list(&self, directory: &Path) -> io::Result<Vec<DirEntry>> {
        let mut entries = Vec::new();
        for entry in fs::read_dir(directory)? {
            let entry = entry?;
            // Nothing of ours has a name that is not text; what else lies there is none of our business.
            let Ok(name) = entry.file_name().into_string() else { continue };
            // A link counts as what it points to: directories of partitions may be moved by hand.
            let Ok(metadata) = fs::metadata(entry.path()) else { continue };
            let length = if metadata.is_dir() { 0 } else { metadata.len() };
            let modified = metadata.modified().ok().and_then(|at| at.duration_since(UNIX_EPOCH).ok());
            let modified_ms = modified.and_then(|since| i64::try_from(since.as_millis()).ok());
            entries.push(DirEntry { name: name.into(), is_dir: metadata.is_dir(), length, modified_ms });
        }
        entries.sort_unstable();
        Ok(entries)
    }

    fn create_dir_all(&self, directory: &Path) -> io::Result<()> {
        fs::create_dir_all(directory)
    }

    fn create_dir(&self, directory: &Path) -> io::Result<()> {
        match fs::create_dir(directory) {
            Err(error) if error.kind() == io::ErrorKind::AlreadyExists && directory.is_dir() => Ok(()),
            other => other,
        }
    }

    fn remove_file(&self, path: &Path) -> io::Result<()> {
        fs::remove_file(path)
    }

    fn remove_dir_all(&self, directory: &Path) -> io::Result<()> {
        fs::remove_dir_all(directory)
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        fs::rename(from, to)
    }

    fn sync_dir(&self, directory: &Path) -> io::Result<()> {
        File::open(directory)?.sync_all()
    }

    fn lock(&self, path: &Path) -> io::Result<Option<File>> {
        let file = OpenOptions::new().read(true).write(true).create(true).truncate(false).open(path)?;
        Ok(super::directory_lock::acquire(&file)?.then_some(file))
    }

    fn space(&self, directory: &Path) -> (i64, i64) {
        // A new directory is not there yet; its file system is that of the nearest one that is.
        let absolute = std::path::absolute(directory).unwrap_or_else(|_| directory.to_owned());
        let Some(found) = absolute.ancestors().find_map(|there| rustix::fs::statvfs(there).ok()) else {
            return (-1, -1);
        };
        let bytes = |blocks: u64| i64::try_from(blocks.saturating_mul(found.f_frsize)).unwrap_or(i64::MAX);
        (bytes(found.f_blocks), bytes(found.f_bavail))
    }
}

impl FileIo for StdFile {
    fn system_file(&self) -> Option<Arc<File>> {
        Some(self.file.clone())
    }

    fn read_at(&self, position: u64, length: u64) -> io::Result<Bytes> {
        // What is promised beyond the end of the file allocates nothing.
        let there = self.file.metadata()?.len().saturating_sub(position).min(length);
        let there = usize::try_from(there).map_err(|_| io::ErrorKind::FileTooLarge)?;
        let mut content = Vec::with_capacity(there);
        while content.len() < there {
            let at = position + content.len() as u64;
            // The capacity may be more than was asked for; a read past `there` is cut off below.
            match rustix::io::pread(&self.file, rustix::buffer::spare_capacity(&mut content), at) {
                Ok(0) => break,
                Ok(_) | Err(rustix::io::Errno::INTR) => {}
                Err(error) => return Err(error.into()),
            }
        }
        content.truncate(there);
        Ok(content.into())
    }

    fn write_at(&self, mut position: u64, data: &[Bytes]) -> io::Result<()> {
        let length: usize = data.iter().map(Bytes::len).sum();
        self.unsynced().on_write(position..position + length as u64);
        // One chunk needs no list; many go down in one call as far as the system lets them.
        if let [only] = data {
            return self.file.write_all_at(only, position);
        }
        let mut rest: Vec<&[u8]> =
            data.iter().map(|chunk| &chunk[..]).filter(|chunk| !chunk.is_empty()).collect();
        let mut first = 0;
        while first < rest.len() {
            let slices: Vec<IoSlice<'_>> =
                rest[first..].iter().take(SLICES_MAX).map(|chunk| IoSlice::new(chunk)).collect();
            let mut written = match write_slices(&self.file, &slices, position) {
                Ok(0) => return Err(io::ErrorKind::WriteZero.into()),
                Ok(written) => written,
                Err(error) if error.kind() == io::ErrorKind::Interrupted => continue,
                Err(error) => return Err(error),
            };
            position += written as u64;
            while first < rest.len() && written >= rest[first].len() {
                written -= rest[first].len();
                first += 1;
            }
            if written > 0 {
                rest[first].advance(written);
            }
        }
        Ok(())
    }

    fn set_len(&self, length: u64) -> io::Result<()> {
        self.file.set_len(length)
    }

    fn sync(&self) -> io::Result<()> {
        *self.unsynced() = Unsynced::default();
        self.file.sync_data()
    }

    fn behind(&self) -> Option<Range<u64>> {
        self.unsynced().take_behind()
    }

    #[cfg(target_os = "linux")]
    fn begin_writeback(&self, part: Range<u64>) {
        // Linux begins to write what is dirty before it looks for what it can let go, and what is under way it keeps. A refusal
        // changes nothing.
        let length = std::num::NonZeroU64::new(part.end - part.start);
        let _ = rustix::fs::fadvise(&self.file, part.start, length, rustix::fs::Advice::DontNeed);
    }
}

impl StdFile {
    fn unsynced(&self) -> MutexGuard<'_, Unsynced> {
        self.unsynced.lock().expect("nobody panics with it")
    }
}

/// Reads with `O_DIRECT`, which needs the position, the length and the buffer aligned to the device's blocks.
#[cfg(target_os = "linux")]
fn read_direct(path: &Path, position: u64, length: u64) -> io::Result<Bytes> {
    use rustix::fs::{Mode, OFlags};

    const BLOCK: usize = 4096;
    let file =
        File::from(rustix::fs::open(path, OFlags::RDONLY | OFlags::DIRECT | OFlags::CLOEXEC, Mode::empty())?);
    let length = file.metadata()?.len().saturating_sub(position).min(length);
    let length = usize::try_from(length).map_err(|_| io::ErrorKind::FileTooLarge)?;
    let lead = usize::try_from(position % BLOCK as u64).expect("less than a block");
    let span = (lead + length).next_multiple_of(BLOCK);
    let mut buffer = vec![0; span + BLOCK];
    let start = buffer.as_ptr().addr().wrapping_neg() % BLOCK;
    let mut filled = 0;
    while filled < lead + length {
        match file.read_at(&mut buffer[start + filled..start + span], position - lead as u64 + filled as u64)
        {
            Ok(0) => break,
            Ok(read) => filled += read,
            Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
            Err(error) => return Err(error),
        }
    }
    Ok(Bytes::from(buffer).slice(start + lead..start + filled.clamp(lead, lead + length)))
}

/// POSIX lets a system refuse more at once; Linux takes 1024.
const SLICES_MAX: usize = 256;

#[cfg(target_os = "linux")]
fn write_slices(file: &File, slices: &[IoSlice<'_>], position: u64) -> io::Result<usize> {
    Ok(rustix::io::pwritev(file, slices, position)?)
}

#[cfg(not(target_os = "linux"))]
fn write_slices(file: &File, slices: &[IoSlice<'_>], position: u64) -> io::Result<usize> {
    file.write_at(&slices[0], position)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Goal: what comes together fast is written out in parts, each of them once; what is synced, or lies apart, is not counted
    /// with it.
    #[test]
    fn files_are_written_out_in_parts() {
        let directory = tempfile::tempdir().expect("a temporary directory");
        let file = StdFiles.open(&directory.path().join("f"), true).expect("it can be made");
        let chunk = Bytes::from(vec![7; 400 << 10]);
        let size = chunk.len() as u64;
        let write = |at: u64| {
            file.write_at(at * size, &[chunk.slice(..10), chunk.slice(10..)]).expect("there is space");
            file.behind()
        };
        assert_eq!([0, 1, 2, 3].map(write), [None, None, Some(0..3 * size), None]);
        file.begin_writeback(0..3 * size);
        assert_eq!([4, 9, 10].map(write), [None, None, None], "there is a gap");
        file.sync().expect("it can be synced");
        assert_eq!([11, 12, 13].map(write), [None, None, Some(11 * size..14 * size)]);
        assert_eq!(file.read_at(0, 9 * size).expect("readable").len() as u64, 9 * size);
    }
}
