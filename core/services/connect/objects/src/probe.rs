//! Validates a configuration against its bucket.
//!
//! The probe reads an object, and then writes it with a condition that cannot hold. That needs the permissions of a task, and
//! changes nothing in S3. MinIO checks a condition only if the object exists, so there an empty object remains.

use klamm_connect_api::remote::{Probe, ProbeStep};
use klamm_connect_api::{Call, ConfigError, Reply};
use klamm_service::{CallError, Str};

use crate::calls::{self, Condition, ObjectCall, ObjectReply, Request, Store, Version};
use crate::store::StoreConfig;

#[derive(Clone, Debug)]
pub(crate) struct BucketProbe {
    config: StoreConfig,
    /// The configuration key that problems are reported for.
    bucket_key: &'static str,
    object: Str,
    store: Option<Store>,
    /// Only a second write shows that the server ignores conditions.
    has_written: bool,
}

impl BucketProbe {
    pub(crate) fn new(config: StoreConfig, bucket_key: &'static str, journal_directory: &str) -> Self {
        let object = format!("{journal_directory}.probe").into();
        Self { config, bucket_key, object, store: None, has_written: false }
    }

    fn request(&self, request: Request) -> ProbeStep {
        let store = self.store.clone().expect("the first reply is the store");
        ProbeStep::Call(Call::new(ObjectCall::Request(store, request)))
    }

    fn write(&self) -> ProbeStep {
        let version = Version { e_tag: Some(format!("\"{:032}\"", 1)), generation: Some("1".into()) };
        self.request(Request::Put {
            key: self.object.clone(),
            body: Vec::new(),
            condition: Condition::Unchanged(version),
        })
    }

    fn problem(&self, message: impl Into<String>) -> ProbeStep {
        ProbeStep::Done(vec![ConfigError::new(self.bucket_key, message)])
    }
}

impl Probe for BucketProbe {
    fn step(&mut self, reply: Option<Result<Reply, CallError>>) -> ProbeStep {
        match reply.map(calls::content) {
            None => ProbeStep::Call(Call::new(ObjectCall::Open(Box::new(self.config.clone())))),
            Some(Err(error)) => self.problem(calls::reason(&error)),
            Some(Ok(ObjectReply::Opened(store))) => {
                self.store = Some(store);
                self.request(Request::Get { key: self.object.clone(), bytes_max: 0 })
            }
            Some(Ok(ObjectReply::Conflict)) => ProbeStep::Done(Vec::new()),
            Some(Ok(ObjectReply::Written(_))) if std::mem::replace(&mut self.has_written, true) => self.problem(
                "The server ignores the header If-Match, so it cannot store each record exactly once. Upgrade it to a \
                 version with conditional writes",
            ),
            Some(Ok(_)) => self.write(),
        }
    }
}
