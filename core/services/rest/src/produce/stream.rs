//! A stream of records in version 3, with one result for each record, in order.
//!
//! The proxy stops reading while too many records are unacknowledged, or while the client does not read the results.

use std::collections::VecDeque;

use klamm_service::http::StatusCode;
use klamm_service::{Body, Cx, ResponseHead};

use super::splitter::{Split, Splitter};
use super::v3::{Converter, Echo, write_report};
use super::{Prepared, no_records};
use crate::error::{Code, Error, Step, Stop};
use crate::proxy::Proxy;
use crate::request::{JSON, Request, Response, Work};

const UNACKNOWLEDGED_BYTES_MAX: usize = 4 << 20;
/// Many clients read nothing until they have sent their whole request. This is room for the results of 40,000 records.
const UNREAD_BYTES_MAX: usize = 8 << 20;

#[derive(Clone, Debug, Default)]
pub(crate) struct Stream {
    splitter: Splitter,
    /// For each record without a result in `output`: its echo and its memory.
    pending: VecDeque<(Echo, usize)>,
    pending_bytes: usize,
    output: Vec<u8>,
    /// The size of the chunk that the transport has not taken yet.
    writing_bytes: usize,
    records: u64,
    /// That of the last result.
    status: Option<StatusCode>,
    /// Why no more records are read. It follows the last result.
    failure: Option<Error>,
}

impl Stream {
    pub(crate) fn on_writable(&mut self) {
        self.writing_bytes = 0;
    }

    pub(crate) fn stop_reading(&mut self, error: Error) {
        self.failure.get_or_insert(error);
    }

    fn has_room(&self) -> bool {
        self.pending_bytes < UNACKNOWLEDGED_BYTES_MAX
            && self.output.len() + self.writing_bytes < UNREAD_BYTES_MAX
    }

    /// Moves finished results to the output. Returns whether there were any.
    fn collect(&mut self, request: &mut Request) -> bool {
        let before = self.pending.len();
        while let Some(outcome) = request.results.pop() {
            let (echo, bytes) = self.pending.pop_front().expect("each result has an echo");
            self.pending_bytes -= bytes;
            self.status = outcome.as_ref().err().map(|error| error.code.status());
            write_report(request, None, &outcome, &echo, &mut self.output);
            self.output.push(b'\n');
        }
        self.pending.len() < before
    }

    /// The end of the response. If its head has not been sent, it has at most one result, which decides the status.
    fn conclude(&mut self, is_responding: bool) -> Response {
        let failure = self.failure.take().or((self.records == 0 && !is_responding).then(no_records));
        if let Some(error) = failure {
            self.output.extend_from_slice(format!("{}\n", error.to_json()).as_bytes());
            self.status = (self.records == 0).then(|| error.code.status());
        }
        Response::new(self.status.unwrap_or(StatusCode::OK), JSON, std::mem::take(&mut self.output))
    }
}

impl Proxy {
    pub(crate) fn produce_stream(&mut self, cx: &mut Cx<'_, ()>, request: &mut Request) -> Step<Response> {
        let mut stream = match std::mem::replace(&mut request.work, Work::Delegated) {
            Work::Stream(stream) => stream,
            _ => request.check_is_json().and(request.topic()).map(|_| Box::default())?,
        };
        let step = self.continue_stream(cx, request, &mut stream);
        request.held_bytes = stream.pending_bytes + stream.output.len() + stream.writing_bytes;
        request.work = Work::Stream(stream);
        step
    }

    fn continue_stream(
        &mut self,
        cx: &mut Cx<'_, ()>,
        request: &mut Request,
        stream: &mut Stream,
    ) -> Step<Response> {
        if self.is_draining && !request.has_ended {
            stream.stop_reading(
                Code::RETRIABLE.because("the proxy is shutting down; later records were not read"),
            );
        }
        let mut needs_input = self.read_records(cx, request, stream)?;
        while stream.collect(request) && !needs_input {
            needs_input = self.read_records(cx, request, stream)?;
        }
        let is_read = stream.failure.is_some() || (request.has_ended && request.body.is_empty());
        // A client that has not declared a length may wait for the head before it sends its first record.
        if !request.is_responding && (stream.records > 1 || request.head.content_length().is_none()) {
            cx.respond_with(request.id, ResponseHead::new(StatusCode::OK).content_type(JSON), Body::Streamed);
            request.is_responding = true;
        }
        if is_read && stream.pending.is_empty() {
            return Ok(stream.conclude(request.is_responding));
        }
        if request.is_responding && stream.writing_bytes == 0 && !stream.output.is_empty() {
            stream.writing_bytes = stream.output.len();
            cx.write(request.id, std::mem::take(&mut stream.output));
        }
        request.set_paused(cx, !needs_input);
        Err(Stop::Pending)
    }

    /// Sends the complete records in the body, as far as there is room. Returns whether only more input can continue it.
    fn read_records(
        &mut self,
        cx: &mut Cx<'_, ()>,
        request: &mut Request,
        stream: &mut Stream,
    ) -> Step<bool> {
        let (mut converter, mut body) = (Converter::new(request)?, std::mem::take(&mut request.body));
        let (mut consumed, mut needs_input, limit) = (0, false, self.config.body_bytes_max);
        let too_large =
            || Code::TOO_LARGE.because(format_args!("a record exceeds the limit of {limit} bytes"));
        while stream.failure.is_none() && stream.has_room() && !needs_input {
            let rest = &body[consumed..];
            match stream.splitter.split(rest) {
                Split::Gap(length) => consumed += length,
                Split::Object(length) if length > limit => stream.stop_reading(too_large()),
                Split::Object(length) => {
                    let Some((record, echo)) = converter.convert(cx, &mut self.schemas, &rest[..length])
                    else {
                        break;
                    };
                    let bytes = record.as_ref().map_or(super::RECORD_OVERHEAD_BYTES, Prepared::held_bytes);
                    match self.send(cx, request, &[record]) {
                        Ok(()) => stream.pending.push_back((echo, bytes)),
                        Err(Stop::Failed(error)) => return Err(error.into()),
                        Err(_) => break,
                    }
                    stream.pending_bytes += bytes;
                    stream.records += 1;
                    consumed += length;
                }
                Split::Incomplete if rest.len() > limit => stream.stop_reading(too_large()),
                Split::Incomplete if request.has_ended && !rest.is_empty() => {
                    stream.stop_reading(Code::BAD_REQUEST.because("the request ends within a record"));
                }
                Split::Incomplete => needs_input = true,
                Split::Invalid => {
                    stream.stop_reading(Code::BAD_REQUEST.because("expected a record as a JSON object"))
                }
            }
        }
        body.drain(..consumed);
        request.body = body;
        Ok(needs_input)
    }
}
