//! The state directory of an instance: its lock, and its identity.

use std::fs::{self, DirBuilder, File, TryLockError};
use std::hash::{BuildHasher as _, RandomState};
use std::io::{self, Read as _, Seek as _, Write as _};
use std::path::Path;

use klamm_service::Rng;
use klamm_wire::Uuid;

use crate::error::StreamsError;

/// The file that is locked. The id must not change while the state stays, so it is outside the store.
const PROCESS_ID: &str = "process-id";

/// Keeps other processes out of the directory.
#[derive(Debug)]
pub struct Identity {
    /// The same for as long as the directory exists.
    pub process_id: String,
    _lock: Option<File>,
}

impl Identity {
    /// Instances without state may share a directory; all but the first then get a new id at each start.
    ///
    /// # Errors
    /// The directory cannot be used, or it has state and another process has claimed it.
    pub fn claim(directory: &Path, has_state: bool) -> Result<Self, StreamsError> {
        let cannot = |why: &dyn std::fmt::Display| {
            StreamsError::Config(format!("cannot use the state directory {}: {why}", directory.display()))
        };
        let mut file = open(directory).map_err(|error| cannot(&error))?;
        match file.try_lock() {
            Ok(()) => Ok(Self {
                process_id: read_id(&mut file).map_err(|error| cannot(&error))?,
                _lock: Some(file),
            }),
            Err(TryLockError::WouldBlock) if !has_state => Ok(Self { process_id: new_id(), _lock: None }),
            Err(TryLockError::WouldBlock) => {
                Err(cannot(&"another instance is using it; give each its own state.dir"))
            }
            Err(TryLockError::Error(error)) => Err(cannot(&error)),
        }
    }
}

fn open(directory: &Path) -> io::Result<File> {
    if let Some(parent) = directory.parent() {
        fs::create_dir_all(parent)?;
    }
    let mut builder = DirBuilder::new();
    #[cfg(unix)]
    std::os::unix::fs::DirBuilderExt::mode(&mut builder, 0o700);
    builder.recursive(true).create(directory)?;
    File::options().read(true).write(true).create(true).truncate(false).open(directory.join(PROCESS_ID))
}

fn read_id(file: &mut File) -> io::Result<String> {
    let mut bytes = Vec::new();
    file.read_to_end(&mut bytes)?;
    if let Some(id) = str::from_utf8(&bytes).ok().and_then(|text| Uuid::from_base64(text.trim())) {
        return Ok(id.to_base64());
    }
    let id = new_id();
    file.set_len(0)?;
    file.rewind()?;
    writeln!(file, "{id}")?;
    file.sync_all()?;
    Ok(id)
}

fn new_id() -> String {
    Rng::new(RandomState::new().hash_one(std::process::id())).uuid().to_base64()
}
