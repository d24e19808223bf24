//! A bucket in memory, for tests and the simulator. A contract test in `klamm-connectors` compares it with real stores.

use std::collections::BTreeMap;

use bytes::Bytes;
use klamm_connect_api::Payload;
use klamm_service::{CallError, Str};

use crate::calls::{Condition, Content, ObjectCall, ObjectReply, Request, Store, Version};

/// The objects of a bucket.
#[derive(Clone, Debug, Default)]
pub struct Bucket {
    objects: BTreeMap<Str, (Bytes, Version)>,
    writes: u64,
    uploads: BTreeMap<Vec<String>, Content>,
}

impl Bucket {
    /// Executes a call.
    ///
    /// # Errors
    /// An encoding has failed.
    pub fn execute(&mut self, call: &ObjectCall) -> Result<ObjectReply, CallError> {
        match call {
            ObjectCall::Open(_) => Ok(ObjectReply::Opened(Store(Payload::new(())))),
            ObjectCall::Request(_, request) => Ok(self.request(request)),
            ObjectCall::Encode(encoding) => encoding.run(),
        }
    }

    /// All objects, in the order of their keys.
    pub fn objects(&self) -> impl Iterator<Item = (&str, &Bytes)> {
        self.objects.iter().map(|(key, (bytes, _))| (&**key, bytes))
    }

    fn request(&mut self, request: &Request) -> ObjectReply {
        match (request, self.objects.get(request.key())) {
            (Request::Stage { body, .. }, _) => {
                self.writes += 1;
                self.uploads.insert(vec![self.writes.to_string()], body.clone());
                ObjectReply::Staged(vec![self.writes.to_string()])
            }
            (Request::Complete { key, upload }, _) => match self.uploads.remove(upload) {
                Some(body) => self.request(&Request::Put {
                    key: key.clone(),
                    body: vec![body],
                    condition: Condition::Always,
                }),
                None => ObjectReply::Conflict,
            },
            (Request::Get { .. }, None) => ObjectReply::Missing,
            (Request::Get { bytes_max, .. }, Some((bytes, _))) if bytes.len() as u64 > *bytes_max => {
                ObjectReply::TooLarge
            }
            (Request::Get { .. }, Some((bytes, version))) => {
                ObjectReply::Found(Content(bytes.clone()), version.clone())
            }
            (Request::Put { condition: Condition::Absent, .. }, Some(_)) => ObjectReply::Conflict,
            (Request::Put { condition: Condition::Unchanged(expected), .. }, found)
                if found.is_none_or(|(_, version)| version != expected) =>
            {
                ObjectReply::Conflict
            }
            (Request::Put { key, body, .. }, _) => {
                self.writes += 1;
                let version = Version { e_tag: Some(self.writes.to_string()), generation: None };
                let bytes = body.iter().map(|piece| &piece.0[..]).collect::<Vec<_>>().concat();
                self.objects.insert(key.clone(), (bytes.into(), version.clone()));
                ObjectReply::Written(version)
            }
        }
    }
}
