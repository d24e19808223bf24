//! The calls of the sink. Each is answered with an [`ObjectReply`]. The text of a [`CallError`] is a complete error message.
//!
//! A task repeats a call after `NotSent` and `Unknown`, and fails after `Refused`.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

use bytes::Bytes;
use klamm_connect_api::{Payload, Reply};
use klamm_service::{CallError, Str};

use crate::file::File;
use crate::store::StoreConfig;

/// A call of the sink.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub enum ObjectCall {
    /// Creates a client, and replies with `Opened`.
    Open(Box<StoreConfig>),
    /// A request to the store.
    Request(Store, Request),
    /// A slow computation: [`Encoding::run`].
    Encode(Encoding),
}

/// The client of a bucket. Its connections are closed when the last clone is dropped.
#[derive(Clone, Debug)]
pub struct Store(pub Payload);

/// An atomic request. A read sees every write that has completed.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub enum Request {
    /// Replies with `Found`, `Missing` or `TooLarge`. It is refused if the bucket does not exist.
    Get {
        /// The object.
        key: Str,
        /// A larger object is not read.
        bytes_max: u64,
    },
    /// Replies with `Written` when the object is durable, or with `Conflict`.
    Put {
        /// The object.
        key: Str,
        /// Its content, in pieces.
        body: Vec<Content>,
        /// What the store must contain before.
        condition: Condition,
    },
    /// Sends the parts of a multipart upload, which stays invisible. Replies with `Staged`, or `Missing` if the store has no such uploads.
    #[doc(hidden)]
    Stage { key: Str, body: Content },
    /// Completes an upload, and replaces the object. Replies with `Written`, or with `Conflict` if the upload does not exist any more.
    #[doc(hidden)]
    Complete { key: Str, upload: Vec<String> },
}

impl Request {
    /// The object that the request is about.
    pub fn key(&self) -> &Str {
        let (Self::Get { key, .. }
        | Self::Put { key, .. }
        | Self::Stage { key, .. }
        | Self::Complete { key, .. }) = self;
        key
    }
}

/// The condition of a write.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub enum Condition {
    /// None.
    Always,
    /// The object does not exist.
    Absent,
    /// The object has this version. If it has been deleted, S3 replies with `Conflict`, but MinIO writes it.
    Unchanged(Version),
}

/// Identifies the content of an object. Writing the same content again may keep it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Version {
    /// The entity tag.
    pub e_tag: Option<String>,
    /// The generation, in a store that has them.
    pub generation: Option<String>,
}

/// Bytes of which `Debug` shows only the length.
#[derive(Clone, PartialEq, Eq)]
pub struct Content(pub Bytes);

impl fmt::Debug for Content {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} bytes", self.0.len())
    }
}

/// Objects by key.
pub type Objects = BTreeMap<Str, Content>;

/// The result of an [`ObjectCall`].
#[derive(Clone, Debug)]
#[non_exhaustive]
pub enum ObjectReply {
    /// The client.
    Opened(Store),
    /// The object.
    Found(Content, Version),
    /// The object does not exist.
    Missing,
    /// The object is larger than the request allows.
    TooLarge,
    /// The object has been written.
    Written(Version),
    /// The condition does not hold, or another write of the object is in progress.
    Conflict,
    /// The encoded files.
    Encoded(Objects),
    /// The id of an upload, and those of its parts.
    #[doc(hidden)]
    Staged(Vec<String>),
}

/// The content of a reply.
pub(crate) fn content(reply: Result<Reply, CallError>) -> Result<ObjectReply, CallError> {
    reply?.get().cloned().ok_or_else(|| CallError::Refused("A call has a reply of the wrong type".into()))
}

/// The text of an error.
pub(crate) fn reason(error: &CallError) -> String {
    match error {
        CallError::NotSent(text) | CallError::Refused(text) | CallError::Unknown(text) => text.to_string(),
        other => other.to_string(),
    }
}

/// Files that are to be put into their container format, and compressed.
#[derive(Clone)]
pub struct Encoding {
    /// Of several files with the same name, the last one counts.
    pub(crate) files: Vec<Arc<File>>,
    /// Records below this offset are left out.
    pub(crate) from_offset: i64,
}

impl Encoding {
    /// Replies with `Encoded`. The time is linear in the size of the files.
    ///
    /// # Errors
    /// The library of a format has failed.
    pub fn run(&self) -> Result<ObjectReply, CallError> {
        let objects = self.files.iter().filter_map(|file| file.encode(self.from_offset));
        let objects = objects.map(|(key, result)| match result {
            Ok(bytes) => Ok((key, Content(bytes))),
            Err(error) => Err(CallError::Refused(format!("Cannot encode the object {key}: {error}").into())),
        });
        objects.collect::<Result<_, _>>().map(ObjectReply::Encoded)
    }
}

impl fmt::Debug for Encoding {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} files from offset {}", self.files.len(), self.from_offset)
    }
}
