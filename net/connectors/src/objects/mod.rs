//! Object stores, through the crate `object_store`. It repeats no request: the task does that, with backoff.

mod cloud;
#[cfg(test)]
mod contract;
mod directory;
mod transport;

use std::fmt;
use std::sync::Arc;

use klamm_connect_api::Payload;
use klamm_connect_objects::calls::{Content, ObjectCall, ObjectReply, Request, Store};
use klamm_connect_objects::store::{Backend, StoreConfig};
use klamm_service::CallError;
use object_store::PutPayload;
use object_store::path::Path;

use cloud::Cloud;
use directory::Directory;

enum Client {
    Cloud(Cloud),
    Directory(Arc<Directory>),
}

/// The clients of `object_store` would show their credentials.
impl fmt::Debug for Client {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Client")
    }
}

pub(crate) async fn execute(call: &ObjectCall) -> Result<ObjectReply, CallError> {
    match call {
        ObjectCall::Open(config) => Ok(ObjectReply::Opened(Store(Payload::new(open(config).await?)))),
        ObjectCall::Request(store, request) => {
            let path = path(request.key())?;
            match store.0.get().ok_or_else(crate::unsupported)? {
                Client::Cloud(cloud) => cloud.request(&path, request).await,
                Client::Directory(_) if matches!(request, Request::Stage { .. }) => Ok(ObjectReply::Missing),
                Client::Directory(directory) => Arc::clone(directory).request(path, request.clone()).await,
            }
        }
        ObjectCall::Encode(encoding) => {
            let encoding = encoding.clone();
            crate::blocking(move || encoding.run()).await
        }
        _ => Err(crate::unsupported()),
    }
}

async fn open(config: &StoreConfig) -> Result<Client, CallError> {
    let Backend::Directory(location) = &config.backend else {
        return Cloud::open(config).await.map(Client::Cloud);
    };
    let location = location.clone();
    crate::blocking(move || Directory::open(location)).await.map(|it| Client::Directory(Arc::new(it)))
}

/// The key as it is. It is percent-encoded in a URL.
fn path(key: &str) -> Result<Path, CallError> {
    let path = Path::parse(key).ok().filter(|path| path.as_ref() == key && !key.is_empty());
    path.ok_or_else(|| CallError::Refused(format!("{key:?} is not a valid key of an object").into()))
}

fn payload(body: &[Content]) -> PutPayload {
    body.iter().map(|piece| piece.0.clone()).collect()
}

fn verb(request: &Request) -> &'static str {
    if matches!(request, Request::Get { .. }) { "read" } else { "write" }
}

/// An error and its sources.
fn causes<'a>(
    error: &'a (dyn std::error::Error + 'static),
) -> impl Iterator<Item = &'a (dyn std::error::Error + 'static)> {
    std::iter::successors(Some(error), |error| error.source())
}
