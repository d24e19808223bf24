//! The validation of a configuration against its external system.

use klamm_connect_api::remote::{Probe, ProbeStep};
use klamm_connect_api::{ConfigError, Cx, Reply};
use klamm_service::{CallError, CallId, isolate};

use super::jobs::{Interrupt, Step};

#[derive(Clone, Debug)]
pub(super) enum Probing {
    Ready(Box<dyn Probe>, Option<Result<Reply, CallError>>),
    Waiting(Box<dyn Probe>, CallId),
    Done(Vec<ConfigError>),
}

impl Probing {
    pub(super) fn new(probe: Option<Box<dyn Probe>>) -> Self {
        probe.map_or(Self::Done(Vec::new()), |probe| Self::Ready(probe, None))
    }

    /// The problems, once the probe has ended.
    pub(super) fn advance(&mut self, cx: &mut Cx<'_>) -> Step<Vec<ConfigError>> {
        if let Self::Ready(probe, reply) = self {
            *self = match isolate(|| probe.step(reply.take()))? {
                ProbeStep::Call(call) => Self::Waiting(probe.clone(), cx.call(call)),
                ProbeStep::Done(errors) => Self::Done(errors),
                _ => Self::Done(Vec::new()),
            };
        }
        if let Self::Done(errors) = self { Ok(errors.clone()) } else { Err(Interrupt::Wait) }
    }

    pub(super) fn on_reply(&mut self, id: CallId, reply: &Result<Reply, CallError>) {
        if let Self::Waiting(probe, call) = self
            && *call == id
        {
            *self = Self::Ready(probe.clone(), Some(reply.clone()));
        }
    }

    pub(super) fn cancel(self, cx: &mut Cx<'_>) {
        if let Self::Waiting(_, call) = self {
            cx.cancel(call);
        }
    }
}
