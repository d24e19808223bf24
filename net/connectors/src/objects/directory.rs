//! A directory of the worker as a bucket.
//!
//! An object is written in a hidden directory and then moved, so readers never see a part of one, even after a crash. A version is
//! the hash of the content, and a conditional replacement holds a file lock. Each path is resolved before it is used, and must be
//! inside the allowed directories.

use std::fs::{self, File};
use std::io::{self, ErrorKind};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use klamm_connect_builtin::calls::Location;
use klamm_connect_objects::calls::{Condition, Content, ObjectReply, Request, Version};
use klamm_service::CallError;
use object_store::local::LocalFileSystem;
use object_store::path::Path;
use object_store::{Error, ObjectStoreExt as _};
use ring::digest::{Context, SHA256};
use ring::rand::{SystemRandom, generate};
use rustix::fs::{Mode, OFlags};

use crate::files::confine;

const STAGING: &str = ".klamm-staging";
const LOCK: &str = "lock";
/// A staged file of this age belongs to a worker that has died.
const ABANDONED_AFTER: Duration = Duration::from_secs(3_600);

pub(super) struct Directory {
    store: LocalFileSystem,
    location: Location,
}

impl Directory {
    /// It blocks.
    pub(super) fn open(mut location: Location) -> Result<Self, CallError> {
        let shown = location.path.clone();
        let open = || {
            let (root, _) = confine(&location)?;
            if !root.is_dir() {
                return Err(io::Error::other("it does not exist. Create it"));
            }
            let store = LocalFileSystem::new_with_prefix(&root)?.with_fsync(true);
            location.path = root.to_str().ok_or_else(|| io::Error::other("its path is not UTF-8"))?.into();
            let directory = Self { store, location };
            // A file that remains does no harm, and the next task tries again.
            drop(directory.remove_abandoned());
            Ok(directory)
        };
        open()
            .map_err(|error| CallError::Refused(format!("Cannot use the directory {shown}: {error}").into()))
    }

    /// The request is completed even if the call is cancelled, so that the lock lasts as long as the write.
    pub(super) async fn request(
        self: Arc<Self>,
        path: Path,
        request: Request,
    ) -> Result<ObjectReply, CallError> {
        let work = tokio::spawn(async move {
            let result = match &request {
                Request::Get { bytes_max, .. } => self.get(&path, *bytes_max).await,
                Request::Put { body, condition, .. } => self.put(&path, body, condition).await,
                _ => return Err(crate::unsupported()),
            };
            result.map_err(|error| self.explain(&request, &error))
        });
        work.await.map_err(|error| CallError::Unknown(error.to_string().into()))?
    }

    async fn get(&self, path: &Path, bytes_max: u64) -> io::Result<ObjectReply> {
        let file = self.resolve(path.as_ref()).await?;
        // Opening a named pipe would block.
        if tokio::fs::metadata(file).await.is_ok_and(|metadata| !metadata.is_file()) {
            return Err(io::Error::new(ErrorKind::InvalidInput, "it is not a regular file"));
        }
        match self.store.get(path).await {
            Err(Error::NotFound { .. }) => Ok(ObjectReply::Missing),
            Ok(found) if found.meta.size > bytes_max => Ok(ObjectReply::TooLarge),
            found => {
                let content = Content(found?.bytes().await?);
                let version = version(std::slice::from_ref(&content));
                Ok(ObjectReply::Found(content, version))
            }
        }
    }

    async fn put(&self, path: &Path, body: &[Content], condition: &Condition) -> io::Result<ObjectReply> {
        let name: [u8; 18] =
            generate(&SystemRandom::new()).map_err(|_| io::Error::other("no random numbers"))?.expose();
        let staged = Path::from_iter([STAGING, &URL_SAFE_NO_PAD.encode(name)]);
        self.resolve(path.as_ref()).await?;
        self.resolve(STAGING).await?;
        self.store.put(&staged, super::payload(body)).await?;
        let is_moved = self.publish(&staged, path, condition).await;
        if !matches!(is_moved, Ok(true)) {
            drop(self.store.delete(&staged).await);
        }
        Ok(if is_moved? { ObjectReply::Written(version(body)) } else { ObjectReply::Conflict })
    }

    /// Moves a staged file, if the condition holds.
    async fn publish(&self, staged: &Path, path: &Path, condition: &Condition) -> io::Result<bool> {
        match condition {
            Condition::Always => self.store.rename(staged, path).await?,
            Condition::Absent => match self.store.rename_if_not_exists(staged, path).await {
                Err(Error::AlreadyExists { .. }) => return Ok(false),
                result => result?,
            },
            Condition::Unchanged(expected) => {
                let _lock = self.lock().await?;
                if !matches!(self.get(path, u64::MAX).await?, ObjectReply::Found(_, version) if version == *expected)
                {
                    return Ok(false);
                }
                self.store.rename(staged, path).await?;
            }
            _ => return Err(ErrorKind::Unsupported.into()),
        }
        Ok(true)
    }

    async fn lock(&self) -> io::Result<File> {
        let path = self.resolve(&format!("{STAGING}/{LOCK}")).await?;
        let lock = move || {
            let flags = OFlags::RDWR | OFlags::CREATE | OFlags::NOFOLLOW | OFlags::CLOEXEC;
            let file = File::from(rustix::fs::open(path, flags, Mode::from_raw_mode(0o666))?);
            file.lock().map(|()| file)
        };
        tokio::task::spawn_blocking(lock).await?
    }

    fn child(&self, key: &str) -> Location {
        let mut location = self.location.clone();
        location.path = format!("{}/{key}", location.path);
        location
    }

    async fn resolve(&self, key: &str) -> io::Result<PathBuf> {
        let location = self.child(key);
        Ok(tokio::task::spawn_blocking(move || confine(&location)).await??.0)
    }

    fn remove_abandoned(&self) -> io::Result<()> {
        for entry in fs::read_dir(confine(&self.child(STAGING))?.0)? {
            let entry = entry?;
            let is_old = entry.metadata()?.modified()?.elapsed().is_ok_and(|age| age > ABANDONED_AFTER);
            if is_old && entry.file_name() != LOCK {
                fs::remove_file(entry.path())?;
            }
        }
        Ok(())
    }

    fn explain(&self, request: &Request, error: &io::Error) -> CallError {
        use ErrorKind::{
            InvalidFilename, InvalidInput, IsADirectory, NotADirectory, PermissionDenied, ReadOnlyFilesystem,
        };
        // The outer errors only repeat the paths.
        let cause = super::causes(error)
            .filter_map(|cause| cause.downcast_ref::<io::Error>())
            .last()
            .unwrap_or(error);
        let message =
            format!("Cannot {} the file {}: {cause}", super::verb(request), self.child(request.key()).path);
        match cause.kind() {
            InvalidFilename | InvalidInput | IsADirectory | NotADirectory | PermissionDenied
            | ReadOnlyFilesystem => CallError::Refused(message.into()),
            _ => CallError::Unknown(message.into()),
        }
    }
}

fn version(body: &[Content]) -> Version {
    let mut hash = Context::new(&SHA256);
    body.iter().for_each(|piece| hash.update(&piece.0));
    Version { e_tag: Some(URL_SAFE_NO_PAD.encode(hash.finish())), generation: None }
}
