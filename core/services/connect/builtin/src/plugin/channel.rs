//! The conversation with one process: one request at a time, each answered by one line.
//!
//! A read is always in progress, so a crash or stray output is noticed also while no request is open. Every failure first ends
//! the process, to put its exit status and its standard error into the task's trace.

use std::fmt::Display;
use std::mem;
use std::time::Duration;

use bytes::Bytes;
use klamm_connect_api::{Call, Cx, Error, Input, TaskContext};
use klamm_service::{CallId, Event, Timestamp};

use super::Plugin;
use super::messages::{Format, Request, Response, VERSION};
use crate::calls::{self, Exit, Process, ProcessCall};

pub(super) const LINE_BYTES_MAX: usize = 16 * 1024 * 1024;
/// The time to exit for a process that has answered `stop`, or has closed its output.
const EXIT_WAIT: Duration = Duration::from_secs(1);
/// The wait after a retriable error.
const RETRY_WAIT: Duration = Duration::from_secs(1);
/// The part of an invalid line that the trace shows.
const EXCERPT_BYTES: usize = 200;

#[derive(Clone, Debug)]
pub(super) struct Channel {
    plugin: Plugin,
    task: String,
    state: State,
    process: Option<Process>,
    reading: Option<CallId>,
    writing: Option<CallId>,
    /// The start of the next line.
    received: Vec<u8>,
    is_stopping: bool,
    pub(super) format: Format,
}

#[derive(Clone, Debug)]
enum State {
    Starting(Request),
    /// The response has come. If the write of its request does not end, this is its timeout.
    Idle(Timestamp),
    /// Until the timeout.
    Waiting(Request, Timestamp),
    /// The request is sent again at this time.
    Retrying(Request, Timestamp),
    /// With the reason, if the task fails.
    Ending(CallId, Option<String>),
    Ended,
}

impl Channel {
    pub(super) fn new(plugin: Plugin, context: &TaskContext) -> Result<Self, Error> {
        Ok(Self {
            plugin,
            task: context.id.to_string(),
            state: State::Starting(Request::start(context)),
            process: None,
            reading: None,
            writing: None,
            received: Vec::new(),
            is_stopping: false,
            format: Format::new(false)?,
        })
    }

    /// Returns the response to a request of the task, with the request's name.
    pub(super) fn handle(
        &mut self,
        cx: &mut Cx<'_>,
        input: Input,
    ) -> Result<Option<(&'static str, Response)>, Error> {
        match (input, &self.state) {
            (Input::Start, _) => {
                let (task, command) = (self.task.clone(), self.plugin.command.clone());
                cx.call(Call::new(ProcessCall::Start { task, command }));
            }
            (Input::Stop, _) => self.is_stopping = true,
            (Input::Wake, _) => self.expire(cx),
            (Input::Reply(_, reply), State::Starting(start)) => {
                let start = start.clone();
                self.process = Some(calls::content(reply)?);
                self.send(cx, start);
                self.read(cx);
            }
            (Input::Reply(id, reply), State::Ending(end, reason)) if id == *end => {
                let failure = reason
                    .as_ref()
                    .map(|reason| self.trace(reason, &calls::content(reply).unwrap_or_default()));
                self.state = State::Ended;
                return failure.map_or(Ok(None), Err);
            }
            // If a write fails, the process has closed its input, and the read or the timeout reports that.
            (Input::Reply(id, _), _) if Some(id) == self.writing => self.writing = None,
            (Input::Reply(id, reply), _) if Some(id) == self.reading => {
                self.reading = None;
                return Ok(self.on_output(cx, &calls::content::<Bytes>(reply).unwrap_or_default()));
            }
            _ => {}
        }
        Ok(None)
    }

    /// Whether the next request can be sent.
    pub(super) fn is_idle(&self) -> bool {
        matches!(self.state, State::Idle(_)) && self.writing.is_none()
    }

    /// Whether the task should send [`Request::stop`] when it has nothing else to send.
    pub(super) fn is_stopping(&self) -> bool {
        self.is_stopping
    }

    pub(super) fn has_ended(&self) -> bool {
        matches!(self.state, State::Ended)
    }

    pub(super) fn next_deadline(&self) -> Option<Timestamp> {
        match self.state {
            State::Waiting(_, at) | State::Retrying(_, at) => Some(at),
            State::Idle(at) if self.writing.is_some() => Some(at),
            _ => None,
        }
    }

    pub(super) fn send(&mut self, cx: &mut Cx<'_>, request: Request) {
        let line = request.line.clone();
        self.writing =
            self.process.clone().map(|process| cx.call(Call::new(ProcessCall::Write(process, line))));
        self.state = State::Waiting(request, cx.now.monotonic.after(self.plugin.timeout));
    }

    /// Kills the process, and then fails the task. `reason` continues "The plugin NAME".
    pub(super) fn fail(&mut self, cx: &mut Cx<'_>, reason: impl Display) {
        self.end(cx, Duration::ZERO, Some(reason.to_string()));
    }

    fn end(&mut self, cx: &mut Cx<'_>, wait: Duration, reason: Option<String>) {
        self.reading.take().into_iter().chain(self.writing.take()).for_each(|call| cx.cancel(call));
        if let Some(process) = self.process.take() {
            self.state = State::Ending(cx.call(Call::new(ProcessCall::End(process, wait))), reason);
        }
    }

    fn read(&mut self, cx: &mut Cx<'_>) {
        self.reading = self.process.clone().map(|process| cx.call(Call::new(ProcessCall::Read(process))));
    }

    fn expire(&mut self, cx: &mut Cx<'_>) {
        if self.next_deadline().is_none_or(|at| at > cx.now.monotonic) {
            return;
        }
        match &self.state {
            State::Waiting(request, _) => {
                let (name, timeout) = (request.name, self.plugin.timeout.as_millis());
                self.fail(cx, format!("did not respond to '{name}' within {timeout} ms"));
            }
            State::Retrying(request, _) if self.writing.is_none() => self.send(cx, request.clone()),
            _ => self.fail(cx, "responded to a request without reading it"),
        }
    }

    fn on_output(&mut self, cx: &mut Cx<'_>, bytes: &[u8]) -> Option<(&'static str, Response)> {
        if bytes.is_empty() {
            let is_expected = matches!(&self.state, State::Waiting(request, _) if request.name == "stop");
            self.end(
                cx,
                EXIT_WAIT,
                (!is_expected).then(|| "has exited or closed its standard output".into()),
            );
            return None;
        }
        let response = self.receive(cx, bytes).unwrap_or_else(|reason| {
            self.fail(cx, reason);
            None
        });
        self.read(cx);
        response
    }

    fn receive(&mut self, cx: &mut Cx<'_>, bytes: &[u8]) -> Result<Option<(&'static str, Response)>, String> {
        let State::Waiting(request, _) = &self.state else {
            return Err(format!("wrote to standard output without a request: {}", excerpt(bytes)));
        };
        let end = bytes.iter().position(|&byte| byte == b'\n');
        let (part, rest) = bytes.split_at(end.map_or(bytes.len(), |end| end + 1));
        self.received.extend_from_slice(part);
        if self.received.len() > LINE_BYTES_MAX {
            return Err(format!("wrote a line of more than {LINE_BYTES_MAX} bytes"));
        }
        if end.is_none() {
            return Ok(None);
        }
        let (request, line) = (request.clone(), mem::take(&mut self.received));
        let response: Response = serde_json::from_slice(&line).map_err(|error| {
            format!("sent an invalid response to '{}' ({error}): {}", request.name, excerpt(&line))
        })?;
        if !rest.is_empty() {
            return Err(format!(
                "wrote more than one line in response to '{}': {}",
                request.name,
                excerpt(rest)
            ));
        }
        self.on_response(cx, request, response)
    }

    fn on_response(
        &mut self,
        cx: &mut Cx<'_>,
        request: Request,
        mut response: Response,
    ) -> Result<Option<(&'static str, Response)>, String> {
        let name = request.name;
        if response.name == "error" {
            response.message.truncate(response.message.floor_char_boundary(10 * EXCERPT_BYTES));
            if !response.retriable {
                return Err(format!("failed in '{name}': {}", response.message));
            }
            cx.observe(
                Event::warn("retrying a plugin's request")
                    .with("task", self.task.as_str())
                    .with("error", response.message),
            );
            self.state = State::Retrying(request, cx.now.monotonic.after(RETRY_WAIT));
            return Ok(None);
        }
        if response.name != request.response {
            let found = excerpt(response.name.as_bytes());
            return Err(format!(
                "responded to '{name}' with the type {found} instead of \"{}\"",
                request.response
            ));
        }
        self.state = State::Idle(cx.now.monotonic.after(self.plugin.timeout));
        match name {
            "start" if response.version != Some(VERSION) => {
                return Err(format!(
                    "must respond to 'start' with \"version\": {VERSION}, the version of the protocol"
                ));
            }
            "start" => self.format = Format::new(response.schemas).map_err(|error| error.message)?,
            "stop" => self.end(cx, EXIT_WAIT, None),
            _ => return Ok(Some((name, response))),
        }
        Ok(None)
    }

    fn trace(&self, reason: &str, Exit { status, stderr }: &Exit) -> Error {
        let status = status.as_ref().map(|status| format!(" ({status})")).unwrap_or_default();
        let stderr = if stderr.is_empty() {
            String::new()
        } else {
            format!("\nIts standard error ends with:\n{stderr}")
        };
        Error::new(format!("The plugin {} {reason}{status}{stderr}", self.plugin.name))
    }
}

fn excerpt(bytes: &[u8]) -> String {
    serde_json::Value::from(String::from_utf8_lossy(bytes[..bytes.len().min(EXCERPT_BYTES)].trim_ascii_end()))
        .to_string()
}
