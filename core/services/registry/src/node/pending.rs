//! One request, from its arrival to its response.

use std::mem;

use bytes::Bytes;
use klamm_service::http::header::WARNING;
use klamm_service::http::{HeaderValue, StatusCode};
use klamm_service::state_topic::Ticket;
use klamm_service::{Body, CloseReason, Cx, ExchangeId, ResponseHead, Str, Timestamp};

use super::election::Leader;
use super::forwarding;
use super::instance::Instance;
use super::writer::Written;
use crate::api::{Access, Endpoint, Request, Response};
use crate::error::{ApiError, Code};
use crate::flaw::RegistryFlaw;
use crate::model::record::Record;

const FORWARD_RETRY_MS: i64 = 100;
/// An upper bound for what a batch adds to the key and value of its only record.
const BATCH_OVERHEAD_BYTES: usize = 100;
const UNKNOWN_OUTCOME: &str = "The change may have taken effect.";

/// | from | to | when |
/// |---|---|---|
/// | catching up | queued | the request needs a write |
/// | catching up, queued | writing | the writer is idle, and the request is decided on the complete state |
/// | queued | forwarded | another instance is the leader |
/// | writing, forwarded | queued | the attempt has failed, and repeating it is safe |
/// | writing, forwarded | answered | the outcome is known |
#[derive(Clone, Debug)]
enum Stage {
    /// With the time from which a read is answered from a state that may be stale.
    CatchingUp(Ticket, Option<Timestamp>),
    /// Not before this time.
    Queued(Timestamp),
    Writing(Response),
    /// The outgoing exchange, and the leader's URL.
    Forwarded(ExchangeId, Str),
    /// The response waits until this instance can show the write.
    Answered(Ticket, Response),
}

#[derive(Clone, Debug)]
pub(super) struct Pending {
    endpoint: &'static Endpoint,
    request: Request,
    stage: Stage,
    deadline: Timestamp,
    /// Why the last attempt has failed.
    failure: Option<ApiError>,
    /// When a handler that was interrupted continues.
    resume_at: Option<Timestamp>,
}

impl Pending {
    pub(super) fn new(
        cx: &mut Cx<'_, ()>,
        instance: &mut Instance,
        endpoint: &'static Endpoint,
        request: Request,
    ) -> Self {
        let (now, ticket) = (cx.now.monotonic, instance.log.catch_up(cx));
        let stale_at =
            instance.log.waiting_since().unwrap_or(now).after_ms(instance.config.read_timeout_ms.into());
        let flaw = if endpoint.access.is_write() {
            RegistryFlaw::IdFromStaleRead
        } else {
            RegistryFlaw::ReadWithoutCatchUp
        };
        let ticket = if flaw.is_on(instance.config.flaw) { Ticket::default() } else { ticket };
        let stage = Stage::CatchingUp(ticket, (!endpoint.access.is_write()).then_some(stale_at));
        let deadline = now.after_ms(instance.config.request_timeout_ms.into());
        Self { endpoint, request, stage, deadline, failure: None, resume_at: None }
    }

    pub(super) fn respond(
        &self,
        cx: &mut Cx<'_, ()>,
        id: ExchangeId,
        instance: &Instance,
        mut response: Response,
    ) {
        if let Some(offset) =
            instance.log.last_offset().filter(|_| forwarding::is_forwarded(&self.request.head))
        {
            response = forwarding::with_offset(response, offset);
        }
        response.send(cx, id, Response::media_type(&self.request.head.headers));
    }

    pub(super) fn is_writing(&self) -> bool {
        matches!(self.stage, Stage::Writing(_))
    }

    /// The exchange with the leader.
    pub(super) fn exchange(&self) -> Option<ExchangeId> {
        if let Stage::Forwarded(exchange, _) = self.stage { Some(exchange) } else { None }
    }

    /// When [`Pending::advance`] has something to do without another input.
    pub(super) fn next_deadline(&self, now: Timestamp) -> Timestamp {
        if let Some(at) = self.resume_at.filter(|at| *at > now) {
            return at;
        }
        match self.stage {
            Stage::CatchingUp(_, Some(at)) | Stage::Queued(at) if at > now => at.min(self.deadline),
            _ => self.deadline,
        }
    }

    /// Does what is possible now. A response ends the request.
    pub(super) fn advance(&mut self, cx: &mut Cx<'_, ()>, instance: &mut Instance) -> Option<Response> {
        let now = cx.now.monotonic;
        match &self.stage {
            Stage::Answered(ticket, response) if instance.log.has_reached(ticket) => Some(response.clone()),
            _ if self.deadline <= now => Some(self.timed_out(instance).into()),
            _ if self.resume_at.is_some_and(|at| at > now) => None,
            Stage::CatchingUp(ticket, _) if instance.log.has_reached(ticket) => self.decide(cx, instance),
            Stage::CatchingUp(ticket, Some(at)) if *at <= now && instance.log.is_loaded() => {
                let ticket = ticket.clone();
                let (response, _) = self.execute(now, instance)?;
                // That something does not exist is only said on a complete state.
                self.stage = Stage::CatchingUp(ticket, None);
                let warning = HeaderValue::from_static("110 - \"Response is Stale\"");
                response.head.status.is_success().then(|| response.header(WARNING, warning))
            }
            Stage::Queued(_) if instance.log.is_writable() => self.decide(cx, instance),
            Stage::Queued(at) if *at <= now => self.forward(cx, instance),
            Stage::Forwarded(_, url)
                if self.is_repeatable() && is_replaced(url, &instance.election.leader) =>
            {
                self.retry(
                    now,
                    Code::Forwarding.because(format!("The leader has changed. {UNKNOWN_OUTCOME}")),
                );
                self.advance(cx, instance)
            }
            _ => None,
        }
    }

    pub(super) fn on_written(&mut self, now: Timestamp, written: Written) -> Option<Response> {
        let Stage::Writing(response) = mem::replace(&mut self.stage, Stage::Queued(now)) else {
            unreachable!("only a request that is being written has an outcome");
        };
        let failed = |detail| Code::Store.because(format!("The write to Kafka failed. {detail}"));
        match written {
            Written::Committed(ticket) => self.stage = Stage::Answered(ticket, response),
            Written::TooLarge => return Some(too_large().into()),
            Written::Aborted => _ = self.failure.get_or_insert_with(|| failed("Nothing has changed.")),
            Written::Unknown if self.is_repeatable() => self.failure = Some(failed(UNKNOWN_OUTCOME)),
            Written::Unknown => return Some(failed(UNKNOWN_OUTCOME).into()),
        }
        None
    }

    pub(super) fn on_leader_response(
        &mut self,
        cx: &mut Cx<'_, ()>,
        instance: &mut Instance,
        head: &ResponseHead,
        body: Bytes,
    ) -> Option<Response> {
        let code = || serde_json::from_slice::<serde_json::Value>(&body).ok()?["error_code"].as_u64();
        if head.status.is_server_error() && code() == Some(Code::NoLeader as u64) {
            let failure =
                self.failure.take().unwrap_or_else(|| Code::NoLeader.because("The leader has resigned."));
            self.retry(cx.now.monotonic.after_ms(FORWARD_RETRY_MS), failure);
            return None;
        }
        let response = Response::new(head.status, body);
        if !head.status.is_success() {
            return Some(response);
        }
        let ticket = forwarding::offset(head).map_or_else(|| instance.log.catch_up(cx), Ticket::record);
        self.stage = Stage::Answered(ticket, response);
        // The record may have arrived before the response.
        self.advance(cx, instance)
    }

    pub(super) fn on_forwarding_failed(&mut self, now: Timestamp, reason: &CloseReason) -> Option<Response> {
        let error = Code::Forwarding.because(format!("Forwarding to the leader failed: {reason}."));
        if !matches!(reason, CloseReason::NotSent(_)) && !self.is_repeatable() {
            return Some(Code::Forwarding.because(format!("{} {UNKNOWN_OUTCOME}", error.message)).into());
        }
        self.retry(now.after_ms(FORWARD_RETRY_MS), error);
        None
    }

    /// The error for a request that cannot wait any longer.
    pub(super) fn timed_out(&self, instance: &Instance) -> ApiError {
        let with_cause = |error: ApiError, cause: &Option<String>| match cause {
            Some(cause) => error.code.because(format!("{} Last error: {cause}.", error.message)),
            None => error,
        };
        match (&self.stage, self.failure.clone()) {
            (_, None) if self.resume_at.is_some() => Code::Timeout
                .because("Timed out comparing the versions. A repeated request continues the comparison."),
            (Stage::CatchingUp(..), _) => {
                Code::Timeout.because("Timed out reading the schemas topic from Kafka.")
            }
            (Stage::Queued(_), Some(failure)) => with_cause(failure, &instance.writer.problem),
            (Stage::Queued(_), None) if instance.writer.problem.is_some() && instance.writer.is_on() => {
                with_cause(Code::Store.because("The leader cannot write to Kafka."), &instance.writer.problem)
            }
            (Stage::Queued(_), None) if instance.writer.is_on() => {
                Code::Timeout.because("Timed out waiting for earlier writes. Nothing has changed.")
            }
            (Stage::Queued(_), None) => {
                with_cause(Code::NoLeader.because("No leader is known."), &instance.election.problem())
            }
            _ => Code::Timeout.because(format!("Timed out waiting for the write. {UNKNOWN_OUTCOME}")),
        }
    }

    /// `None` if the handler needs another turn.
    fn execute(&mut self, now: Timestamp, instance: &mut Instance) -> Option<(Response, Vec<Record>)> {
        let (response, records) =
            instance.execute(self.endpoint, &self.request, matches!(self.stage, Stage::Queued(_)));
        self.resume_at = response.is_unfinished().then(|| now.after_ms(1));
        self.resume_at.is_none().then_some((response, records))
    }

    fn is_repeatable(&self) -> bool {
        self.endpoint.access == Access::RepeatableWrite
    }

    fn retry(&mut self, at: Timestamp, failure: ApiError) {
        (self.stage, self.failure) = (Stage::Queued(at), Some(failure));
    }

    /// A request that needs no write is answered by any instance, but the leader confirms that a write conflicts with the state.
    fn decide(&mut self, cx: &mut Cx<'_, ()>, instance: &mut Instance) -> Option<Response> {
        let (response, records) = self.execute(cx.now.monotonic, instance)?;
        let is_refused = [StatusCode::NOT_FOUND, StatusCode::CONFLICT].contains(&response.head.status);
        let needs_writer = self.endpoint.access.is_write() && is_refused && !instance.log.is_writable();
        if records.is_empty() && !needs_writer {
            return Some(response);
        }
        if !instance.log.is_writable() {
            self.stage = Stage::Queued(cx.now.monotonic);
            return self.forward(cx, instance);
        }
        let records = instance.log.encode(&records);
        let sizes = records
            .iter()
            .map(|record| record.key.iter().chain(&record.value).map(Bytes::len).sum::<usize>());
        if sizes.max().unwrap_or(0) + BATCH_OVERHEAD_BYTES > instance.topic.message_bytes_max {
            return Some(too_large().into());
        }
        instance.log.write(records);
        if RegistryFlaw::AcknowledgedBeforeCommit.is_on(instance.config.flaw) {
            return Some(response);
        }
        self.stage = Stage::Writing(response);
        None
    }

    fn forward(&mut self, cx: &mut Cx<'_, ()>, instance: &Instance) -> Option<Response> {
        if instance.writer.is_on() {
            return None;
        }
        if forwarding::is_forwarded(&self.request.head) {
            return Some(Code::NoLeader.because("This instance is not the leader.").into());
        }
        let Leader::Other(url) = &instance.election.leader else { return None };
        match forwarding::to_leader(&self.request.head, url, self.deadline.since(cx.now.monotonic)) {
            Ok(head) => {
                let exchange = cx.request(head, Body::Full(self.request.body.clone()));
                self.stage = Stage::Forwarded(exchange, url.clone());
                None
            }
            Err(error) => Some(error.into()),
        }
    }
}

fn is_replaced(url: &Str, leader: &Leader) -> bool {
    match leader {
        Leader::Unknown => false,
        Leader::This => true,
        Leader::Other(current) => current != url,
    }
}

fn too_large() -> ApiError {
    Code::TooLarge.because("The record exceeds max.message.bytes of the schemas topic.")
}
