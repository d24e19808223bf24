//! HTTP as services see it: their effects become parts on a connection, and arriving parts become their inputs.

mod transport;

use klamm_service::http::header::{CONNECTION, CONTENT_LENGTH, HOST, TRANSFER_ENCODING};
use klamm_service::http::{HeaderMap, StatusCode, Uri};
use klamm_service::{
    Body, Bytes, Caller, CloseReason, ExchangeId, HttpEffect, HttpInput, Input, RequestHead, ResponseHead,
};
use klamm_sim::workload::Stage;

use crate::process::PORT;
use crate::state::{Delivery, End, Host, Part, Side, TaskRef, Writing};

/// In the place of a connection, for a request to an address that no process has.
const NOWHERE: usize = usize::MAX;

impl Side {
    fn other(self) -> Self {
        if self == Self::Client { Self::Server } else { Self::Client }
    }
}

impl Host {
    /// An end that is not finished.
    fn open_end(&mut self, connection: usize, side: Side) -> Option<&mut End> {
        Some(&mut self.exchanges.get_mut(&connection)?.ends[side as usize]).filter(|end| end.is_open)
    }

    pub(crate) fn perform_http(
        &mut self,
        stage: &mut Stage,
        at: TaskRef,
        id: ExchangeId,
        effect: HttpEffect,
    ) {
        let Some(task) = self.task(at) else { return };
        let (connection, side) = match (task.exchanges.get(&id).copied(), effect) {
            (None, HttpEffect::Request(head, body)) => return self.request(stage, at, id, head, body),
            (None, _) => return,
            (Some((NOWHERE, _)), effect) => {
                task.exchanges.retain(|other, _| *other != id || effect != HttpEffect::Abort);
                return;
            }
            (Some((connection, side)), effect) => match self.write(stage, connection, side, effect) {
                Ok(()) => (connection, side),
                Err(mistake) => {
                    return self.abort(stage, at.process, format!("breaks the order of HTTP: {mistake}"));
                }
            },
        };
        if side == Side::Server
            && self.open_end(connection, side).is_some_and(|end| end.writing == Writing::Ended)
        {
            self.finish_end(stage, connection, side, false);
        }
    }

    fn request(
        &mut self,
        stage: &mut Stage,
        at: TaskRef,
        id: ExchangeId,
        mut head: Box<RequestHead>,
        body: Body,
    ) {
        stage.trace(at.process, || format!("sends {} {} (exchange {})", head.method, head.uri, id.0));
        self.slots[at.process].has_http = true;
        self.expose(stage, at.process);
        let host = head.uri.host().filter(|_| head.uri.port_u16() == Some(PORT));
        let server = self.slots.iter().position(|slot| Some(&*slot.process.name) == host);
        let connection = server.map_or(NOWHERE, |server| self.connect(stage, at, id, server));
        self.task(at).into_iter().for_each(|task| _ = task.exchanges.insert(id, (connection, Side::Client)));
        if connection == NOWHERE {
            let failed_at = stage.now().after_ms(1);
            return self.post(stage, failed_at, at.process, Delivery::Unreachable(at.task, id));
        }
        let due = stage.now().after(head.timeout);
        self.post(stage, due, at.process, Delivery::ResponseDue(connection));
        let path = head.uri.path_and_query().filter(|path| path.as_str().starts_with('/')).cloned();
        head.uri = path.map_or_else(Uri::default, Uri::from);
        head.caller = Caller::default();
        frame(&mut head.headers, &body);
        self.begin(stage, connection, Side::Client, Part::Request(head), body);
    }

    fn write(
        &mut self,
        stage: &mut Stage,
        connection: usize,
        side: Side,
        effect: HttpEffect,
    ) -> Result<(), &'static str> {
        let Some(end) = self.open_end(connection, side) else { return Ok(()) };
        let process = end.process;
        match (effect, end.writing) {
            (HttpEffect::Response(mut head, body), Writing::NotBegun) => {
                stage.trace(process, || format!("responds with status {}", head.status.as_u16()));
                frame(&mut head.headers, &body);
                self.begin(stage, connection, side, Part::Response(head), body);
            }
            (HttpEffect::Data(chunk), Writing::Streaming) => {
                self.send_body(stage, connection, side, chunk, true)
            }
            (HttpEffect::End, Writing::Streaming) => {
                end.writing = Writing::Ended;
                self.send(stage, connection, side, Part::End);
            }
            (HttpEffect::Pause, _) => end.is_paused = true,
            (HttpEffect::Resume, _) => {
                end.is_paused = false;
                self.post_now(stage, process, Delivery::Readable(connection, side));
            }
            (HttpEffect::Abort, _) => self.finish_end(stage, connection, side, true),
            (HttpEffect::Data(_) | HttpEffect::End, _) => {
                return Err("it writes to a body that is not being streamed");
            }
            _ => return Err("it sends a second head in one direction of an exchange"),
        }
        Ok(())
    }

    /// Sends a head, and the body if that is complete.
    fn begin(&mut self, stage: &mut Stage, connection: usize, side: Side, head: Part, body: Body) {
        let Some(end) = self.open_end(connection, side) else { return };
        end.writing = if body == Body::Streamed { Writing::Streaming } else { Writing::Ended };
        self.send(stage, connection, side, head);
        if let Body::Full(bytes) = body {
            self.send_body(stage, connection, side, bytes, false);
            self.send(stage, connection, side, Part::End);
        }
    }

    /// Sends bytes in pieces of random sizes.
    fn send_body(
        &mut self,
        stage: &mut Stage,
        connection: usize,
        side: Side,
        mut bytes: Bytes,
        is_chunk: bool,
    ) {
        let Some(process) = self.open_end(connection, side).map(|end| end.process) else { return };
        while bytes.len() > 1 && self.slots[process].random.chance(300_000) {
            let piece = bytes.split_to(1 + self.slots[process].random.index(bytes.len() - 1));
            self.send(stage, connection, side, Part::Data(piece, false));
        }
        self.send(stage, connection, side, Part::Data(bytes, is_chunk));
    }

    /// Delivers what an end has received, as far as its task lets it.
    pub(crate) fn read(&mut self, stage: &mut Stage, connection: usize, side: Side) {
        while let Some(end) = self.open_end(connection, side) {
            if end.is_paused && matches!(end.received.front(), Some(Part::Data(..) | Part::End)) {
                // A failure overtakes the body, unless that is a complete response.
                let stops =
                    |part: &&Part| matches!((part, side), (Part::Closed(_), _) | (Part::End, Side::Client));
                if !matches!(end.received.iter().find(stops), Some(Part::Closed(_))) {
                    return;
                }
                end.received.retain(|part| matches!(part, Part::Closed(_)));
            }
            let Some(part) = end.received.pop_front() else { return };
            let (process, owner) = (end.process, end.owner);
            let input = match part {
                Part::Request(head) => {
                    self.accept(stage, connection, process, head);
                    continue;
                }
                Part::Response(head) => HttpInput::Response(head),
                Part::Data(bytes, is_last_piece) => {
                    if is_last_piece {
                        self.acknowledge(stage, connection, side.other());
                    }
                    if bytes.is_empty() {
                        continue;
                    }
                    HttpInput::Data(bytes)
                }
                Part::End => {
                    if side == Side::Client {
                        self.finish_end(stage, connection, side, false);
                    }
                    HttpInput::End
                }
                Part::Closed(reason) => {
                    self.finish_end(stage, connection, side, false);
                    HttpInput::Closed(reason)
                }
            };
            if let Some((task, id)) = owner {
                self.input(stage, TaskRef { process, task }, Input::Http(id, input));
            }
        }
    }

    /// Authenticates and routes a request.
    fn accept(&mut self, stage: &mut Stage, connection: usize, process: usize, mut head: Box<RequestHead>) {
        let slot = &mut self.slots[process];
        let is_serving = |running: &crate::state::Running| {
            running.shutdown.is_none() && running.tasks.iter().all(|task| !task.is_halted)
        };
        if !slot.running.as_ref().is_some_and(is_serving) {
            return self.finish_end(stage, connection, Side::Server, true);
        }
        let caller = slot.process.authenticate.as_ref().map_or(Some(Caller::default()), |it| it(&head));
        let Some(caller) = caller else {
            let refusal = Part::Response(Box::new(ResponseHead::new(StatusCode::UNAUTHORIZED)));
            self.begin(stage, connection, Side::Server, refusal, Body::Full(Bytes::new()));
            return self.finish_end(stage, connection, Side::Server, false);
        };
        head.caller = caller;
        let tasks = slot.process.tasks;
        let task =
            (slot.process.route)(&head, tasks).task.unwrap_or_else(|| slot.random.index(tasks)) % tasks;
        let at = TaskRef { process, task };
        let state = self.task(at).expect("no task has halted");
        let id = state.task.next_exchange();
        state.exchanges.insert(id, (connection, Side::Server));
        self.open_end(connection, Side::Server).expect("it has just received").owner = Some((task, id));
        self.input(stage, at, Input::Http(id, HttpInput::Request(head)));
    }

    /// The peer has read a chunk: the transport has room for the next one.
    fn acknowledge(&mut self, stage: &mut Stage, connection: usize, writer: Side) {
        let at = stage.now().after_nanos(self.network.config.latency.0);
        if let Some(process) = self.open_end(connection, writer).map(|end| end.process) {
            self.post(stage, at, process, Delivery::Writable(connection, writer));
        }
    }

    pub(crate) fn on_writable(&mut self, stage: &mut Stage, connection: usize, side: Side) {
        let end = self.open_end(connection, side).filter(|end| end.writing == Writing::Streaming);
        if let Some(&mut End { process, owner: Some((task, id)), .. }) = end {
            self.input(stage, TaskRef { process, task }, Input::Http(id, HttpInput::Writable));
        }
    }

    pub(crate) fn on_response_due(&mut self, stage: &mut Stage, connection: usize) {
        let Some(exchange) = self.exchanges.get(&connection).filter(|it| !it.has_response) else { return };
        let reason = match exchange.is_connected {
            true => CloseReason::TimedOut,
            false => CloseReason::NotSent("the connection attempt timed out".into()),
        };
        if let Some(&mut End { process, owner: Some((task, id)), .. }) =
            self.open_end(connection, Side::Client)
        {
            self.finish_end(stage, connection, Side::Client, true);
            self.input(stage, TaskRef { process, task }, Input::Http(id, HttpInput::Closed(reason)));
        }
    }
}

/// Replaces the headers that belong to the host.
fn frame(headers: &mut HeaderMap, body: &Body) {
    for name in [CONNECTION, CONTENT_LENGTH, HOST, TRANSFER_ENCODING] {
        headers.remove(name);
    }
    if let Body::Full(bytes) = body {
        headers.insert(CONTENT_LENGTH, bytes.len().into());
    }
}
