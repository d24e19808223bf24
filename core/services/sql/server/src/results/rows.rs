//! The body of a response with rows, in the shape of its endpoint, with backpressure.

use std::collections::VecDeque;

use bytes::Bytes;
use klamm_service::http::header::SEC_WEBSOCKET_VERSION;
use klamm_service::http::{HeaderValue, StatusCode};
use klamm_service::{Body, Cx, ExchangeId, ResponseHead};
use serde_json::{Value, json};

use crate::error::Error;
use crate::job::JSON;

pub(crate) const DELIMITED: &str = "application/vnd.ksqlapi.delimited.v1";
/// No further rows are computed while the host has this many chunks, or bytes, that the client has not taken.
const CHUNKS_AHEAD: usize = 256;
const BYTES_AHEAD: usize = 256 << 10;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Shape {
    /// `/query`: a JSON array with an object on each line.
    Elements,
    /// `/query-stream` and `/inserts-stream`: a JSON value on each line.
    Lines,
    /// The same values in one JSON array.
    Array,
    /// `/ws/query`: a message for each line.
    Messages,
    /// `PRINT` on `/query`.
    Text,
}

#[derive(Clone, Debug)]
pub(crate) struct Rows {
    id: ExchangeId,
    pub(crate) shape: Shape,
    /// Whether each element is sent at once as a chunk of its own. Some clients parse each chunk as one row.
    pub(crate) is_live: bool,
    buffer: Vec<u8>,
    /// The ends of the elements in the buffer, if they are chunks of their own.
    ends: Vec<usize>,
    elements: u64,
    is_started: bool,
    /// The size of each chunk that the client has not taken.
    unanswered: VecDeque<usize>,
    unanswered_bytes: usize,
}

impl Rows {
    pub(crate) fn new(id: ExchangeId, shape: Shape, is_live: bool) -> Self {
        let (buffer, ends, unanswered) = Default::default();
        Self {
            id,
            shape,
            is_live,
            buffer,
            ends,
            elements: 0,
            is_started: false,
            unanswered,
            unanswered_bytes: 0,
        }
    }

    pub(crate) fn is_started(&self) -> bool {
        self.is_started
    }

    pub(crate) fn has_room(&self) -> bool {
        self.unanswered.len() + self.ends.len() < CHUNKS_AHEAD && self.bytes_ahead() < BYTES_AHEAD
    }

    /// The bytes that the client has not taken.
    pub(crate) fn bytes_ahead(&self) -> usize {
        self.unanswered_bytes + self.buffer.len()
    }

    /// Returns whether the job should continue, which it does in large steps.
    pub(crate) fn on_writable(&mut self) -> bool {
        self.unanswered_bytes -= self.unanswered.pop_front().unwrap_or(0);
        self.unanswered.len() == CHUNKS_AHEAD / 2 || self.unanswered.is_empty()
    }

    /// Adds an element, whose JSON must have no line break.
    pub(crate) fn push(&mut self, write: impl FnOnce(&mut Vec<u8>)) {
        self.begin_element();
        write(&mut self.buffer);
        match self.shape {
            Shape::Elements if self.is_live => self.buffer.extend_from_slice(b",\n"),
            Shape::Elements | Shape::Array => {}
            Shape::Lines | Shape::Messages | Shape::Text => self.buffer.push(b'\n'),
        }
        if self.is_live {
            self.ends.push(self.buffer.len());
        }
    }

    pub(crate) fn push_json(&mut self, json: &Value) {
        self.push(|out| out.extend_from_slice(json.to_string().as_bytes()));
    }

    /// Sends what it has, and with that the head of the response.
    pub(crate) fn flush(&mut self, cx: &mut Cx<'_, ()>) {
        self.start(cx);
        let mut rest = Bytes::from(std::mem::take(&mut self.buffer));
        let (mut start, total) = (0, rest.len());
        for end in self.ends.drain(..).chain([total]) {
            if end > start {
                self.unanswered.push_back(end - start);
                cx.write(self.id, rest.split_to(end - start));
            }
            start = end;
        }
        self.unanswered_bytes += total;
    }

    /// An empty line, with which clients of `/query` measure how long a query has been idle.
    pub(crate) fn keep_alive(&mut self) {
        if matches!(self.shape, Shape::Elements | Shape::Text) && self.unanswered.is_empty() {
            self.buffer.push(b'\n');
        }
    }

    /// Ends the response. `message` says why, where the shape has a place for that.
    pub(crate) fn finish(&mut self, cx: &mut Cx<'_, ()>, message: Option<&str>) {
        let message = message.or(self.is_live.then_some("Query Completed"));
        self.end(cx, message.filter(|_| self.shape == Shape::Elements).map(|it| json!({"finalMessage": it})));
    }

    /// Ends the response with an error: as its status if it has not begun, and otherwise as its last element.
    pub(crate) fn fail(&mut self, cx: &mut Cx<'_, ()>, error: &Error) {
        let json = error.to_json();
        let last = match self.shape {
            Shape::Messages if !matches!(error.status(), StatusCode::UNAUTHORIZED) => {
                json!({"error": error.message})
            }
            _ if !self.is_started => return cx.respond(self.id, error.status(), JSON, json.to_string()),
            Shape::Elements => json!({"errorMessage": json}),
            _ => json,
        };
        self.end(cx, Some(last));
    }

    fn begin_element(&mut self) {
        self.buffer.extend_from_slice(match (self.shape, self.elements) {
            (Shape::Elements | Shape::Array, 0) => b"[",
            (Shape::Elements, _) if !self.is_live => b",\n",
            (Shape::Array, _) => b",",
            _ => b"",
        });
        self.elements += 1;
    }

    fn end(&mut self, cx: &mut Cx<'_, ()>, last: Option<Value>) {
        if let Some(last) = &last {
            self.begin_element();
            self.buffer.extend_from_slice(last.to_string().as_bytes());
        }
        self.buffer.extend_from_slice(match self.shape {
            Shape::Elements | Shape::Array if self.elements == 0 => b"[]\n",
            Shape::Elements | Shape::Array => b"]\n",
            _ if last.is_some() => b"\n",
            _ => b"",
        });
        if self.is_started || self.is_live {
            self.flush(cx);
            cx.end(self.id);
        } else {
            cx.respond_with(self.id, self.head(), Body::Full(std::mem::take(&mut self.buffer).into()));
        }
    }

    fn start(&mut self, cx: &mut Cx<'_, ()>) {
        if !std::mem::replace(&mut self.is_started, true) {
            cx.respond_with(self.id, self.head(), Body::Streamed);
        }
    }

    fn head(&self) -> ResponseHead {
        let head = ResponseHead::new(StatusCode::OK);
        match self.shape {
            Shape::Elements | Shape::Array => head.content_type(JSON),
            Shape::Lines => head.content_type(DELIMITED),
            Shape::Messages => head.header(SEC_WEBSOCKET_VERSION, HeaderValue::from_static("13")),
            Shape::Text => head.content_type("text/plain; charset=utf-8"),
        }
    }
}
