//! The calls of the built-in connectors. The text of a [`CallError`] is a complete error message.

use std::time::Duration;

use bytes::Bytes;
use klamm_connect_api::{Access, Error, Payload, Reply};
use klamm_service::CallError;

/// A regular file, which is used only if it is inside one of the directories after symbolic links are resolved.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Location {
    /// The path. A relative one starts at the worker's working directory.
    pub path: String,
    /// The directories, and single files, that the worker's configuration allows.
    pub directories: Vec<String>,
}

impl Location {
    /// The file at `path`, if `access` allows it.
    pub fn new(path: impl Into<String>, access: &Access) -> Self {
        Self { path: path.into(), directories: access.directories.clone() }
    }
}

/// A call on a file or a standard stream of the worker.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum FileCall {
    /// Replies with an `Option<Chunk>`, which is `None` if the file does not exist.
    Read {
        /// The file.
        file: Location,
        /// The offset of the first byte.
        position: u64,
        /// The chunk is shorter only at the end of the file.
        bytes_max: usize,
    },
    /// Creates the file if necessary, and appends to it. Replies with `()` when the bytes are on the disk.
    Append(Location, Bytes),
    /// Waits for standard input. Replies with an `Option<Chunk>`, which is empty at the end.
    ReadInput,
    /// Writes to standard output, and replies with `()`.
    WriteOutput(Bytes),
}

/// A part of a file.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Chunk {
    /// The bytes.
    pub bytes: Bytes,
    /// The size of the whole file.
    pub file_size: u64,
}

/// A running program. It is killed, with the processes that it has started, when the last clone is dropped.
#[derive(Clone, Debug)]
pub struct Process(pub Payload);

/// A call on the process of a plugin.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub enum ProcessCall {
    /// Replies with a [`Process`].
    Start {
        /// The task, for the log.
        task: String,
        /// The program and its arguments.
        command: Vec<String>,
    },
    /// Writes to standard input, and replies with `()`.
    Write(Process, Bytes),
    /// Waits for standard output. Replies with a bounded amount of `Bytes`, which is empty at the end.
    Read(Process),
    /// Waits at most this long for the process to exit, and then kills it. Replies with an [`Exit`].
    End(Process, Duration),
}

/// How a process has ended.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Exit {
    /// Such as `exit status: 1`. `None` if the worker has killed it.
    pub status: Option<String>,
    /// The end of its standard error.
    pub stderr: String,
}

/// The content of a reply, or the error that fails the task.
pub(crate) fn content<T: Clone + 'static>(reply: Result<Reply, CallError>) -> Result<T, Error> {
    match reply {
        Ok(reply) => reply.get().cloned().ok_or_else(|| Error::new("a call has a reply of the wrong type")),
        Err(CallError::NotSent(reason) | CallError::Refused(reason) | CallError::Unknown(reason)) => {
            Err(Error::new(reason))
        }
        Err(other) => Err(Error::new(other)),
    }
}
