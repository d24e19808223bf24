//! Performing operations: from paths of the core to files of the platform.

use std::io;
use std::ops::{DerefMut, Range};
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use klamm_core::disk::{DiskDone, DiskError, DiskErrorKind, DiskOp, DiskStep, Owner, Path, StepDone};

use super::open_files::OpenFiles;
use crate::log_fields;
use crate::platform::{FileIo, Files, Lock, Platform};

/// The log directories and the files open in them. Shared by all threads that touch the disk.
pub(super) struct Executor<P: Platform> {
    files: P::Files,
    directories: Vec<PathBuf>,
    open: P::Lock<OpenFiles<OpenFile<P>>>,
    /// What the system should begin to write out, for whoever has time to tell it.
    behind: P::Lock<Vec<Behind<P>>>,
    is_behind: AtomicBool,
}

/// A part of a file that was written lately.
pub(super) type Behind<P> = (Arc<OpenFile<P>>, Range<u64>);

/// What a sync needs once later operations may run beside it: names may change, so files are opened first.
pub(super) type SyncTargets<P> = Vec<io::Result<SyncTarget<P>>>;

/// A file or directory to be made durable.
pub(super) enum SyncTarget<P: Platform> {
    File(Arc<OpenFile<P>>),
    Directory(PathBuf),
}

pub(super) type OpenFile<P> = <<P as Platform>::Files as Files>::File;

impl<P: Platform> Executor<P> {
    pub(super) fn new(files: P::Files, directories: Vec<PathBuf>, open_files: usize) -> Self {
        Self {
            files,
            directories,
            open: P::Lock::new(OpenFiles::new(open_files)),
            behind: P::Lock::new(Vec::new()),
            is_behind: AtomicBool::new(false),
        }
    }

    pub(super) fn directories(&self) -> &[PathBuf] {
        &self.directories
    }

    /// The size in bytes of the smallest volume that holds a log directory, if any size is known.
    pub(super) fn smallest_volume(&self) -> Option<u64> {
        let sizes = self.directories.iter().filter_map(|dir| u64::try_from(self.files.space(dir).0).ok());
        sizes.filter(|bytes| *bytes > 0).min()
    }

    /// Executes the steps in order until one fails.
    pub(super) fn perform(&self, op: &DiskOp) -> Result<DiskDone, DiskError> {
        in_order(op, |_, step| match (&op.owner, step) {
            (Owner::Scrub(_), DiskStep::Read { path, position, length }) => {
                let read = || self.files.read_uncached(&self.resolve(path), *position, *length);
                self.patiently(read).map(StepDone::Read)
            }
            _ => self.perform_step(step),
        })
    }

    /// Finds what a sync is about, before later operations can give it another name.
    ///
    /// Returns `None` if there are not enough descriptors for its files. Then it has to be performed like any other operation, one
    /// file at a time, and holds its lane meanwhile. Never waits: the logic thread calls it.
    pub(super) fn prepare_sync(&self, op: &DiskOp) -> Option<SyncTargets<P>> {
        assert!(op.is_sync(), "only syncs overlap with what follows");
        if !self.lock().reserve(synced_files(op)) {
            return None;
        }
        let target = |step: &DiskStep| match step {
            DiskStep::Sync { path } => match self.file(path, false) {
                Err(error) if lacks_descriptors(&error) => None,
                file => Some(file.map(SyncTarget::File)),
            },
            DiskStep::SyncDir { path } => Some(Ok(SyncTarget::Directory(self.resolve(path)))),
            other => unreachable!("{other:?} is no sync"),
        };
        let targets: Option<SyncTargets<P>> = op.steps.iter().map(target).collect();
        if targets.is_none() {
            self.lock().release(synced_files(op));
        }
        targets
    }

    /// The sync itself. A failure is reported, never tried again: the pages may be gone.
    pub(super) fn perform_sync(&self, op: &DiskOp, targets: SyncTargets<P>) -> Result<DiskDone, DiskError> {
        assert_eq!(op.steps.len(), targets.len(), "one target for each step");
        let mut targets = targets.into_iter();
        let answer = in_order(op, move |_, _| {
            match targets.next().expect("one target for each step")? {
                SyncTarget::File(file) => file.sync()?,
                SyncTarget::Directory(directory) => self.patiently(|| self.files.sync_dir(&directory))?,
            }
            Ok(StepDone::Done)
        });
        self.lock().release(synced_files(op));
        answer
    }

    fn perform_step(&self, step: &DiskStep) -> io::Result<StepDone> {
        self.patiently(|| self.try_step(step))
    }

    /// That the system has no descriptor left says nothing about the disk: files that are open are given up for it, and if that
    /// does not help, others will end.
    fn patiently<T>(&self, work: impl Fn() -> io::Result<T>) -> io::Result<T> {
        let mut tries = 0;
        loop {
            match work() {
                Err(error) if lacks_descriptors(&error) && tries < TRIES => {
                    if tries == 0 {
                        tracing::warn!(%error, "too many open files: closing log files to open others");
                    }
                    tries += 1;
                    if !self.lock().close_half() {
                        std::thread::sleep(PAUSE);
                    }
                }
                result => return result,
            }
        }
    }

    fn try_step(&self, step: &DiskStep) -> io::Result<StepDone> {
        match step {
            DiskStep::List { path } => self.files.list(&self.resolve(path)).map(StepDone::Listed),
            DiskStep::Read { path, position, length } => {
                self.file(path, false)?.read_at(*position, *length).map(StepDone::Read)
            }
            other => self.change(other).map(|()| StepDone::Done),
        }
    }

    fn change(&self, step: &DiskStep) -> io::Result<()> {
        match step {
            DiskStep::CreateDir { path } => self.files.create_dir(&self.resolve(path)),
            DiskStep::Write { path, position, data } => {
                let file = self.file(path, true)?;
                file.write_at(*position, data)?;
                if let Some(part) = file.behind() {
                    self.behind.lock().push((file, part));
                    self.is_behind.store(true, Ordering::Release);
                }
                Ok(())
            }
            DiskStep::Truncate { path, length } => self.file(path, false)?.set_len(*length),
            DiskStep::Sync { path } => self.file(path, false)?.sync(),
            DiskStep::SyncDir { path } => self.files.sync_dir(&self.resolve(path)),
            DiskStep::Rename { from, to } => {
                let renamed = self.files.rename(&self.resolve(from), &self.resolve(to));
                self.forget(from);
                self.forget(to);
                renamed
            }
            DiskStep::Remove { path } => {
                let removed = self.files.remove_file(&self.resolve(path));
                self.forget(path);
                fine_if_missing(removed)
            }
            DiskStep::RemoveDir { path } => {
                assert!(!path.name.is_empty(), "a log directory itself is never removed");
                let removed = self.files.remove_dir_all(&self.resolve(path));
                self.forget(path);
                fine_if_missing(removed)
            }
            DiskStep::List { .. } | DiskStep::Read { .. } => unreachable!("{step:?} changes nothing"),
        }
    }

    /// Takes what the system should begin to write out.
    pub(super) fn take_behind(&self) -> Vec<Behind<P>> {
        if !self.is_behind.load(Ordering::Acquire) {
            return Vec::new();
        }
        self.is_behind.store(false, Ordering::Release);
        std::mem::take(&mut *self.behind.lock())
    }

    /// A file that is open.
    pub(super) fn find(&self, path: &Path) -> Option<Arc<OpenFile<P>>> {
        self.lock().find(path)
    }

    fn file(&self, path: &Path, create: bool) -> io::Result<Arc<OpenFile<P>>> {
        let mut open = self.lock();
        if let Some(file) = open.find(path) {
            return Ok(file);
        }
        // Opened under the lock, or it could be put into the table after its name was forgotten.
        let file = self.files.open(&self.resolve(path), create)?;
        Ok(open.insert(path, file))
    }

    /// Closes what was open under a name, after the name has changed. Sooner would be too soon: another lane, as that of a
    /// compaction, may open the file once more, and what is written to the next file of that name would go there.
    fn forget(&self, path: &Path) {
        let mut open = self.lock();
        open.forget(path);
        open.forget_below(path);
    }

    fn lock(&self) -> impl DerefMut<Target = OpenFiles<OpenFile<P>>> {
        self.open.lock()
    }

    fn resolve(&self, path: &Path) -> PathBuf {
        let directory = self.directories.get(usize::from(path.dir)).expect("the core knows its directories");
        if path.name.is_empty() {
            return directory.clone();
        }
        let legal = |part: &str| !matches!(part, "" | "." | "..") && !part.contains('\0');
        assert!(path.name.split('/').all(legal), "{path:?} leaves its log directory");
        directory.join(&*path.name)
    }
}

/// How often, and how long apart, a descriptor is asked for: 10 s.
const TRIES: u32 = 1000;
const PAUSE: Duration = Duration::from_millis(10);

/// How many files a sync holds open. Directories are opened only while they are synced.
fn synced_files(op: &DiskOp) -> usize {
    op.steps.iter().filter(|step| matches!(step, DiskStep::Sync { .. })).count()
}

fn lacks_descriptors(error: &io::Error) -> bool {
    let code = error.raw_os_error();
    [rustix::io::Errno::MFILE, rustix::io::Errno::NFILE]
        .iter()
        .any(|errno| code == Some(errno.raw_os_error()))
}

fn in_order(
    op: &DiskOp,
    mut perform: impl FnMut(usize, &DiskStep) -> io::Result<StepDone>,
) -> Result<DiskDone, DiskError> {
    let mut done = Vec::with_capacity(op.steps.len());
    for (index, step) in op.steps.iter().enumerate() {
        match perform(index, step) {
            Ok(answer) => done.push(answer),
            Err(error) => {
                let kind = kind_of(&error);
                log_failure(op, index, kind, &error);
                return Err(DiskError { step: index, kind });
            }
        }
    }
    Ok(done)
}

fn log_failure(op: &DiskOp, index: usize, kind: DiskErrorKind, error: &io::Error) {
    let (owner, step) = (log_fields::owner(&op.owner), log_fields::step(&op.steps[index]));
    if kind == DiskErrorKind::NotFound {
        // A first start asks for files that do not exist yet.
        tracing::debug!(owner, step, %error, "file not found");
    } else {
        tracing::error!(owner, step, %error, "disk operation failed");
    }
}

fn fine_if_missing(result: io::Result<()>) -> io::Result<()> {
    match result {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        other => other,
    }
}

/// What the core distinguishes.
pub(crate) fn kind_of(error: &io::Error) -> DiskErrorKind {
    match error.kind() {
        io::ErrorKind::NotFound => DiskErrorKind::NotFound,
        io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded => DiskErrorKind::NoSpace,
        io::ErrorKind::PermissionDenied | io::ErrorKind::ReadOnlyFilesystem => {
            DiskErrorKind::PermissionDenied
        }
        _ => DiskErrorKind::Io,
    }
}
