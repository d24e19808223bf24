//! The offsets file of a standalone worker. Its path comes from the worker's configuration.

use std::fs::{self, File};
use std::io::{self, ErrorKind, Write as _};
use std::path::Path;
use std::sync::{Mutex, PoisonError};

use klamm_connect_api::Reply;
use klamm_connect_api::offset_file::{self, Changes, Entries, OffsetFileCall};
use klamm_service::CallError;

/// The tasks of all threads share the file.
static LOCK: Mutex<()> = Mutex::new(());

pub(crate) fn execute(call: &OffsetFileCall) -> Result<Reply, CallError> {
    let _guard = LOCK.lock().unwrap_or_else(PoisonError::into_inner);
    match call {
        OffsetFileCall::Read(path) => read(path).map(Reply::new).map_err(|error| {
            CallError::Refused(format!("cannot read the offsets file {path}: {error}").into())
        }),
        OffsetFileCall::Write(path, changes) => write(path, changes).map(Reply::new).map_err(|error| {
            CallError::Unknown(format!("cannot write the offsets file {path}: {error}").into())
        }),
        _ => Err(crate::unsupported()),
    }
}

fn read(path: &str) -> io::Result<Entries> {
    match fs::read(path) {
        Ok(bytes) => offset_file::decode(bytes.into()).map_err(io::Error::other),
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(Entries::new()),
        Err(error) => Err(error),
    }
}

/// A crash leaves either the old file or the new one.
fn write(path: &str, changes: &Changes) -> io::Result<()> {
    let mut entries = read(path)?;
    for (key, value) in changes {
        match value {
            Some(value) => entries.insert(key.clone(), value.clone()),
            None => entries.remove(key),
        };
    }
    let temporary = format!("{path}.new");
    // The file is often in /tmp, where another user could have put a link with this name.
    let _ = fs::remove_file(&temporary);
    let mut file = File::create_new(&temporary)?;
    file.write_all(&offset_file::encode(&entries))?;
    file.sync_all()?;
    fs::rename(&temporary, path)?;
    File::open(std::path::absolute(path)?.parent().unwrap_or(Path::new("/")))?.sync_all()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn changes_are_merged_and_a_foreign_file_is_kept() {
        let directory = tempfile::tempdir().unwrap();
        let path = &directory.path().join("offsets").display().to_string();
        write(path, &[("a".into(), Some("1".into())), ("b".into(), Some("2".into()))].into()).unwrap();
        write(path, &[("a".into(), None)].into()).unwrap();
        assert_eq!(read(path).unwrap(), [("b".into(), "2".into())].into());
        fs::write(path, "notes").unwrap();
        assert!(write(path, &Changes::new()).is_err());
        assert_eq!(fs::read(path).unwrap(), b"notes");
    }
}
