//! Writes an entry, and waits until it has been read back.

use klamm_client::producer::{ProducerRecord, SendError};
use klamm_wire::ErrorCode;

use super::{Awaited, Change, Done, Entry};
use crate::error::{Code, Step, Stop, fail};
use crate::flaw::Flaw;
use crate::job::Io;

/// An entry that has been sent to the command topic.
#[derive(Clone, Debug)]
pub(crate) struct Append {
    /// The number of its record, which is not that of an insert.
    number: u64,
    /// Only an injected bug knows the outcome in advance.
    assumed: Option<Done>,
}

impl Append {
    pub(crate) fn start(io: &mut Io<'_, '_>, id: String, change: Change) -> Step<Self> {
        let (owner, creator) = (io.actor().cloned(), io.creator());
        let (node, job, number) = (&mut *io.node, io.waits.id, io.cx.rng.bits() | 1);
        if let Some(fault) = &node.log.fault {
            return fail(Code::SERVER, fault);
        }
        let entry = Entry::new(io.cx.rng.uuid().to_base64(), id, change).by(owner.as_ref(), creator);
        let (config, state, mut assumed) = (&node.config, &mut node.log.state, None);
        if config.has_flaw(Flaw::OwnCommandFirst) {
            assumed = state.apply(config, &entry, state.end).ok().flatten();
        } else if config.has_flaw(Flaw::AckBeforeDurable) || config.has_flaw(Flaw::LostRaceAcknowledged) {
            assumed = state.clone().apply(config, &entry, state.end).ok().flatten();
        }
        let value = Some(entry.to_bytes().into());
        let record =
            ProducerRecord { topic: config.command_topic(), partition: Some(0), value, ..Default::default() };
        node.sessions.send(io.cx, config, node.sessions.own, Some((job, number)), record);
        node.log.awaited.insert(job, Awaited { token: entry.token, outcome: None });
        Ok(Self { number, assumed })
    }

    /// The effect of the entry; `None` if another command has come first.
    pub(crate) fn outcome(&self, io: &mut Io<'_, '_>) -> Step<Option<Done>> {
        if io.node.config.has_flaw(Flaw::AckBeforeDurable) {
            return Ok(self.assumed.clone());
        }
        if let Some(outcome) = io.node.log.awaited.get(&io.waits.id).and_then(|it| it.outcome.clone()) {
            return Ok(outcome.or(self.assumed.clone()));
        }
        if let Some(fault) = &io.node.log.fault {
            return fail(Code::SERVER, fault);
        }
        // A record that may be written is waited for until the deadline.
        while let Some((number, result)) = io.waits.records.pop_front() {
            if let (true, Err((reason, false))) = (number == self.number, result) {
                let is_transient = matches!(reason, SendError::TimedOut(_) | SendError::BufferFull)
                    || matches!(reason, SendError::NoMetadata(code) if code != ErrorCode::TOPIC_AUTHORIZATION_FAILED);
                return fail(
                    if is_transient { Code::NOT_READY } else { Code::SERVER },
                    format_args!("cannot write the statement to the command topic: {reason}"),
                );
            }
        }
        if io.waits.deadline.is_some_and(|at| at <= io.now()) {
            return fail(
                Code::NOT_READY,
                "Kafka has not confirmed the statement in time; it may still take effect",
            );
        }
        io.waits.is_listening = true;
        Err(Stop::Pending)
    }
}
