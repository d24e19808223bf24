//! Files are streamed once: copied, hashed and, if they are segments, checked batch by batch.

use std::fs::{self, DirBuilder, File, OpenOptions};
use std::io::{self, Read as _, Write as _};
use std::os::unix::fs::{DirBuilderExt as _, MetadataExt as _, OpenOptionsExt as _};
use std::path::{Path, PathBuf};
use std::time::{Duration, UNIX_EPOCH};

use indicatif::ProgressBar;
use klamm_core::log::inspect::FileKind;
use klamm_core::recovery::{SegmentScan, SegmentScanner};
use klamm_net::disk::JournalOverlay;
use klamm_net::platform::{Files as _, StdFiles};
use ring::digest::{Context as Digest, SHA256};

use super::{cannot, shown};
use crate::context::Context;
use crate::exit::{Exit, Failure, Outcome};
use crate::render::{human_bytes, progress_bar};
use crate::stopping::StopRequest;

const CHUNK: usize = 256 << 10;

/// The user and group that new files get. Set only for root, whose files a node that runs as another user could not open.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Owner(Option<(u32, u32)>);

impl Owner {
    /// The owner of a directory.
    pub(crate) fn of(directory: &Path) -> Self {
        let found = fs::metadata(directory).ok().filter(|_| rustix::process::geteuid().is_root());
        Self(found.map(|found| (found.uid(), found.gid())).filter(|(user, _)| *user != 0))
    }

    pub(crate) fn give(self, path: &Path) -> io::Result<()> {
        self.0.map_or(Ok(()), |(user, group)| std::os::unix::fs::lchown(path, Some(user), Some(group)))
    }

    /// Creates a directory and its parents, for the owner only. One that exists is left as it is.
    pub(crate) fn create_directory(self, path: &Path) -> Outcome {
        if path.is_dir() {
            return Ok(());
        }
        let created = DirBuilder::new().recursive(true).mode(0o700).create(path);
        created.and_then(|()| self.give(path)).map_err(cannot("create", path))
    }

    /// Creates a file that does not exist yet, for the owner only: metadata and configurations hold credentials.
    fn create_file(self, path: &Path) -> io::Result<File> {
        let file = OpenOptions::new().write(true).create_new(true).mode(0o600).open(path)?;
        self.give(path).map(|()| file)
    }

    /// Writes and syncs a file that does not exist yet.
    pub(crate) fn write(self, path: &Path, content: &[impl AsRef<[u8]>]) -> Outcome {
        let write = |mut file: File| {
            content.iter().try_for_each(|part| file.write_all(part.as_ref()))?;
            file.sync_all()
        };
        self.create_file(path).and_then(write).map_err(cannot("write", path))
    }

    /// Writes a file so that it has either its old content or the new one.
    pub(crate) fn replace(self, path: &Path, content: &[u8]) -> Outcome {
        let temporary = path.with_added_extension("tmp");
        let _ = fs::remove_file(&temporary);
        self.write(&temporary, &[content]).inspect_err(|_| drop(fs::remove_file(&temporary)))?;
        fs::rename(&temporary, path).map_err(cannot("write", path))?;
        sync_parent(path)
    }
}

/// Makes the names in a directory durable.
pub(crate) fn sync_directory(directory: &Path) -> Outcome {
    StdFiles.sync_dir(directory).map_err(cannot("sync", directory))
}

/// Makes the name of a file or directory durable.
pub(crate) fn sync_parent(path: &Path) -> Outcome {
    sync_directory(path.parent().filter(|parent| !parent.as_os_str().is_empty()).unwrap_or(Path::new(".")))
}

/// Fails early if a copy cannot fit. A disk that fills up later is handled, too.
pub(crate) fn check_space(directory: &Path, needed: u64) -> Outcome {
    match u64::try_from(StdFiles.space(directory).1) {
        Ok(free) if free < needed => {
            let why = format!("{} are needed, and {} are free", human_bytes(needed), human_bytes(free));
            Err(Failure::new(Exit::Failure, format!("cannot write to {}", shown(directory)), why)
                .next("free some space or choose another disk"))
        }
        _ => Ok(()),
    }
}

/// SHA-256 in hexadecimal.
pub(crate) fn sha256(bytes: &[u8]) -> String {
    hex(ring::digest::digest(&SHA256, bytes).as_ref())
}

fn hex(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("{byte:02x}")).collect()
}

/// What a file held.
#[derive(Debug)]
pub(crate) struct Streamed {
    pub(crate) size: u64,
    pub(crate) sha256: String,
    /// If it is a segment.
    pub(crate) scan: Option<SegmentScan>,
}

/// Where a copy goes.
pub(crate) struct Destination<'a> {
    pub(crate) path: &'a Path,
    pub(crate) owner: Owner,
    /// Retention falls back on the modification time of a segment.
    pub(crate) modified_ms: u64,
}

/// Streams files until a signal arrives, and shows the progress.
pub(crate) struct Streamer {
    stop: StopRequest,
    progress: ProgressBar,
    buffer: Vec<u8>,
    journals: JournalOverlay,
}

impl Streamer {
    /// From now on, a signal makes the current file fail instead of ending the process.
    pub(crate) fn new(context: &Context, total: u64) -> Self {
        let progress = progress_bar(context, Some(total), "{bar:30} {bytes} of {total_bytes}, {eta} left");
        Self {
            stop: StopRequest::without_deadline(),
            progress,
            buffer: vec![0; CHUNK],
            journals: JournalOverlay::default(),
        }
    }

    /// For small files: signals keep their default action.
    pub(crate) fn quiet() -> Self {
        Self {
            stop: StopRequest::default(),
            progress: ProgressBar::hidden(),
            buffer: vec![0; CHUNK],
            journals: JournalOverlay::default(),
        }
    }

    /// From now on, the segments of these log directories are read with the records that only their journals have.
    pub(crate) fn read_journals(&mut self, directories: &[PathBuf]) -> Outcome {
        self.journals = JournalOverlay::default();
        let mut existing = directories.iter().filter(|directory| directory.is_dir());
        existing.try_for_each(|directory| {
            self.journals.read(directory).map_err(cannot("read the journal in", directory))
        })
    }

    /// Fails if a signal has arrived.
    pub(crate) fn check_signals(&self) -> Outcome {
        self.stop.outcome().map_err(|failure| failure.next("nothing was changed"))
    }

    /// Reads a file, and copies it if there is a destination.
    pub(crate) fn stream(&mut self, source: &Path, to: Option<Destination<'_>>) -> Result<Streamed, Failure> {
        let mut input = File::open(source).map_err(cannot("read", source))?;
        let mut output = match &to {
            Some(to) => Some((to.owner.create_file(to.path).map_err(cannot("write", to.path))?, to)),
            None => None,
        };
        let mut scanner = segment_base(source).map(SegmentScanner::new);
        let (mut digest, mut size) = (Digest::new(&SHA256), 0);
        loop {
            self.check_signals()?;
            let read = input.read(&mut self.buffer);
            let chunk = match read.map(|length| self.journals.apply(source, size, &mut self.buffer, length)) {
                Ok(0) => break,
                Ok(length) => &self.buffer[..length],
                Err(error) if error.kind() == io::ErrorKind::Interrupted => continue,
                Err(error) => return Err(cannot("read", source)(error)),
            };
            digest.update(chunk);
            scanner.iter_mut().for_each(|scanner| scanner.feed(chunk));
            if let Some((file, to)) = &mut output {
                file.write_all(chunk).map_err(|error| cannot("write", to.path)(error))?;
            }
            size += chunk.len() as u64;
            self.progress.inc(chunk.len() as u64);
        }
        if let Some((file, to)) = output {
            // Some file systems cannot set it, and the manifest has it anyway.
            let _ = UNIX_EPOCH
                .checked_add(Duration::from_millis(to.modified_ms))
                .map(|time| file.set_modified(time));
            file.sync_all().map_err(cannot("write", to.path))?;
        }
        Ok(Streamed {
            size,
            sha256: hex(digest.finish().as_ref()),
            scan: scanner.map(SegmentScanner::finish),
        })
    }
}

impl Drop for Streamer {
    fn drop(&mut self) {
        self.progress.finish_and_clear();
    }
}

/// The base offset of a segment's `.log` file.
pub(crate) fn segment_base(path: &Path) -> Option<i64> {
    match FileKind::of(path.file_name()?.to_str()?)? {
        FileKind::Segment(base) => Some(base),
        _ => None,
    }
}
