//! What differs between the sinks.

use std::fmt::Debug;

use klamm_connect_api::remote::{Probe, ProbeStep};
use klamm_connect_api::{Call, Cx, Error, Reply, SinkRecord, TaskId};
use klamm_service::CallError;

use crate::flaw::Flaw;

pub trait Destination: Probe + Clone + 'static {
    /// An encoded record. It is cheap to clone.
    type Item: Clone + Debug + Send;

    fn limits(&self) -> Limits;

    /// Called once, when it becomes a task.
    fn start(&mut self, _cx: &mut Cx<'_>, _task: &TaskId, _flaw: Option<Flaw>) {}

    /// Called before the records of each delivery are encoded.
    fn set_time(&mut self, _wall_ms: i64) {}

    /// The item and its size, or the verdict on a record that is not sent.
    fn encode(&mut self, record: &SinkRecord) -> Result<(Self::Item, usize), Verdict>;

    /// The call for the first items, and their number. That is 0 for a call that prepares the next one.
    fn request(&mut self, items: &[Self::Item]) -> (Call, usize);

    /// One verdict for each item of the last call.
    fn response(
        &mut self,
        items: &[Self::Item],
        reply: Result<Reply, CallError>,
    ) -> Result<Vec<Verdict>, Trouble>;
}

#[derive(Clone, Copy, Debug)]
pub struct Limits {
    pub batch_records: usize,
    /// A batch ends with the record that reaches this size.
    pub batch_bytes: usize,
    pub linger_ms: u32,
    pub retries: u32,
    pub backoff_ms: u32,
}

/// What has become of one record.
#[derive(Clone, Debug, PartialEq)]
pub enum Verdict {
    Done,
    /// The server has no capacity for it now.
    Again(String),
    /// `errors.tolerance` applies.
    Rejected(Error),
    /// The connector's own keys allow skipping it. It is still a dead letter if `errors.tolerance` is `all`.
    Skipped(Error),
    /// The server has this or a later version of it. That is normal after a restart, and so is logged sparingly.
    Outdated(String),
}

impl From<Error> for Verdict {
    fn from(error: Error) -> Self {
        Self::Rejected(error)
    }
}

impl Verdict {
    pub fn skipped_if(is_skipped: bool, error: Error) -> Self {
        if is_skipped { Self::Skipped(error) } else { Self::Rejected(error) }
    }
}

/// Why a whole call has failed.
#[derive(Clone, Debug, PartialEq)]
pub enum Trouble {
    /// The server is down or overloaded. The call is repeated without a limit, and not before the delay that the server asks for.
    Unavailable {
        reason: String,
        delay_ms: u32,
    },
    /// The call is repeated `max.retries` times. Then it is refused with this verdict, or the task fails if there is none.
    Failed(String, Option<Verdict>),
    /// The server does not accept the batch. It is halved until the verdict concerns one record.
    Refused(Verdict),
    /// The batch is halved too, but the task fails if the server refuses one record alone.
    TooLarge(String),
    Fatal(String),
}

impl Trouble {
    pub fn unavailable(reason: impl Into<String>) -> Self {
        Self::Unavailable { reason: reason.into(), delay_ms: 0 }
    }

    pub fn into_reason(self) -> String {
        match self {
            Self::Unavailable { reason, .. }
            | Self::Failed(reason, _)
            | Self::TooLarge(reason)
            | Self::Fatal(reason) => reason,
            Self::Refused(Verdict::Rejected(error) | Verdict::Skipped(error)) => error.message,
            Self::Refused(_) => "The server has refused the request".into(),
        }
    }
}

/// The content of a reply.
pub fn content<T: Clone + 'static>(reply: Result<Reply, CallError>) -> Result<T, Trouble> {
    match reply {
        Ok(reply) => {
            reply.get().cloned().ok_or_else(|| Trouble::Fatal("A call has a reply of the wrong type".into()))
        }
        Err(CallError::NotSent(reason)) => Err(Trouble::unavailable(&*reason)),
        Err(CallError::Refused(reason)) => Err(Trouble::Fatal(reason.to_string())),
        Err(CallError::Unknown(reason)) => Err(Trouble::Failed(reason.to_string(), None)),
        Err(other) => Err(Trouble::Failed(other.to_string(), None)),
    }
}

/// The end of a probe whose problem concerns this key.
pub fn probed<T>(key: &str, result: Result<T, Trouble>) -> ProbeStep {
    ProbeStep::Done(
        result
            .err()
            .map(|trouble| klamm_connect_api::ConfigError::new(key, trouble.into_reason()))
            .into_iter()
            .collect(),
    )
}
