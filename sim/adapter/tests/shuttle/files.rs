//! Files that notice when two threads get in each other's way.

use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::{Arc, PoisonError};

use bytes::Bytes;
use klamm_core::disk::DirEntry;
use klamm_net::platform::{FileIo, Files};
use shuttle::sync::{Mutex, MutexGuard};

/// Files that only grow, in memory. Each operation takes two steps, and others may do something between them.
#[derive(Clone)]
pub(crate) struct Memory {
    state: Arc<Mutex<State>>,
    /// A sync is answered when the next one is asked for: a planted fault.
    syncs_late: bool,
}

#[derive(Default)]
struct State {
    names: BTreeMap<PathBuf, usize>,
    files: Vec<Content>,
    /// Whether somebody has the directory.
    is_locked: bool,
}

#[derive(Default)]
struct Content {
    bytes: Vec<u8>,
    /// So many of them are durable.
    synced: usize,
    /// So many will be, once somebody else asks for a sync.
    owed: usize,
    is_being_written: bool,
}

impl Memory {
    pub(crate) fn new(syncs_late: bool) -> Self {
        Self { state: Arc::new(Mutex::new(State::default())), syncs_late }
    }

    /// Whether a byte that was written once would outlive a loss of power.
    pub(crate) fn is_durable(&self, byte: u8) -> bool {
        self.lock_state().files.iter().any(|file| file.bytes[..file.synced].contains(&byte))
    }

    /// Whether nobody has the directory any more.
    pub(crate) fn is_free(&self) -> bool {
        !self.lock_state().is_locked
    }

    fn lock_state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Files for Memory {
    type File = OpenFile;
    type Lock = Held;

    fn open(&self, path: &Path, create: bool) -> io::Result<OpenFile> {
        let mut state = self.lock_state();
        let number = match state.names.get(path) {
            Some(number) => *number,
            None if create => {
                let number = state.files.len();
                state.files.push(Content::default());
                state.names.insert(path.to_owned(), number);
                number
            }
            None => return Err(io::ErrorKind::NotFound.into()),
        };
        Ok(OpenFile { memory: self.clone(), number })
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        let mut state = self.lock_state();
        let number = state.names.remove(from).ok_or(io::ErrorKind::NotFound)?;
        state.names.insert(to.to_owned(), number);
        Ok(())
    }

    fn create_dir_all(&self, _: &Path) -> io::Result<()> {
        Ok(())
    }

    fn lock(&self, _: &Path) -> io::Result<Option<Held>> {
        let was_locked = std::mem::replace(&mut self.lock_state().is_locked, true);
        Ok((!was_locked).then(|| Held(self.clone())))
    }

    fn space(&self, _: &Path) -> (i64, i64) {
        (-1, -1)
    }

    fn list(&self, _: &Path) -> io::Result<Vec<DirEntry>> {
        // The journal looks for files of an earlier process.
        Ok(Vec::new())
    }

    fn create_dir(&self, _: &Path) -> io::Result<()> {
        unreachable!("nobody here asks for it")
    }

    fn remove_file(&self, _: &Path) -> io::Result<()> {
        unreachable!("nobody here asks for it")
    }

    fn remove_dir_all(&self, _: &Path) -> io::Result<()> {
        unreachable!("nobody here asks for it")
    }

    fn sync_dir(&self, _: &Path) -> io::Result<()> {
        Ok(())
    }
}

/// A file that is open.
pub(crate) struct OpenFile {
    memory: Memory,
    number: usize,
}

impl OpenFile {
    fn step<T>(&self, step: impl FnOnce(&mut Content) -> T) -> T {
        let mut state = self.memory.lock_state();
        assert!(state.is_locked, "a file is used after its directory was let go");
        step(&mut state.files[self.number])
    }
}

impl FileIo for OpenFile {
    fn read_at(&self, _: u64, _: u64) -> io::Result<Bytes> {
        Ok(self.step(|file| Bytes::copy_from_slice(&file.bytes)))
    }

    fn write_at(&self, position: u64, data: &[Bytes]) -> io::Result<()> {
        self.step(|file| {
            assert!(!file.is_being_written, "two threads write to one file");
            assert_eq!(position, file.bytes.len() as u64, "a write has overtaken another one");
            file.is_being_written = true;
        });
        self.step(|file| {
            file.bytes.extend(data.iter().flatten());
            file.is_being_written = false;
        });
        Ok(())
    }

    fn set_len(&self, _: u64) -> io::Result<()> {
        unreachable!("nobody here asks for it")
    }

    fn sync(&self) -> io::Result<()> {
        // Only what is there when it begins.
        let end = self.step(|file| {
            let end = file.bytes.len();
            if self.memory.syncs_late { std::mem::replace(&mut file.owed, end) } else { end }
        });
        self.step(|file| file.synced = file.synced.max(end));
        Ok(())
    }
}

/// The lock on the directory.
pub(crate) struct Held(Memory);

impl Drop for Held {
    fn drop(&mut self) {
        self.0.lock_state().is_locked = false;
    }
}
