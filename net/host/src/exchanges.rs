//! The unfinished HTTP exchanges of one task. Everything about the order of their parts is decided here, on the task's thread.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use hyper::{Response, StatusCode};
use klamm_service::{Body, CloseReason, ExchangeId, HttpEffect, HttpInput, RequestHead};
use tokio::runtime::Handle;
use tokio::sync::{OwnedSemaphorePermit, mpsc, oneshot};
use tokio::task::AbortHandle;

use crate::body::{Bounds, Chunk, Receiving, Sending, receive, remove_connection_headers};
use crate::budget::Charge;
use crate::outgoing;
use crate::outgoing::Client;
use crate::server::{over_budget, rejection, too_large};
use crate::settings::Limits;
use crate::task::{Inbox, Mail};

/// An authenticated request on its way to a task.
pub(crate) struct Arrival {
    pub(crate) id: ExchangeId,
    pub(crate) head: Box<RequestHead>,
    pub(crate) body: Receiving,
    /// `None` for an open-ended stream.
    pub(crate) limits: Option<Limits>,
    pub(crate) charge: Arc<Charge>,
    pub(crate) responder: oneshot::Sender<Answer>,
}

/// What a task does with an [`Arrival`].
pub(crate) enum Answer {
    Response(Response<Sending>),
    /// The task has ended before the service saw the request.
    Returned(Box<RequestHead>, Receiving),
}

impl Arrival {
    pub(crate) fn give_back(self) {
        let _ = self.responder.send(Answer::Returned(self.head, self.body));
    }
}

/// Dropping it aborts whatever is incomplete.
#[derive(Default)]
struct Exchange {
    is_incoming: bool,
    /// Until the response to an incoming request begins.
    responder: Option<oneshot::Sender<Answer>>,
    /// The memory of an incoming request.
    charge: Option<Arc<Charge>>,
    /// While the service streams a body.
    chunks: Option<mpsc::UnboundedSender<Chunk>>,
    /// The background task that receives from the peer.
    receiver: Option<AbortHandle>,
    is_paused: bool,
    /// `Data` and `End` that wait for `Resume`. Each chunk holds its place in the receiver's window.
    held: VecDeque<(HttpInput, Option<OwnedSemaphorePermit>)>,
}

impl Drop for Exchange {
    fn drop(&mut self) {
        self.receiver.iter().for_each(AbortHandle::abort);
    }
}

pub(crate) struct Exchanges {
    open: BTreeMap<ExchangeId, Exchange>,
    inbox: Inbox,
    client: Client,
    /// The runtime that has the sockets.
    runtime: Handle,
}

impl Exchanges {
    pub(crate) fn new(inbox: Inbox, client: Client, runtime: Handle) -> Self {
        Self { open: BTreeMap::new(), inbox, client, runtime }
    }

    pub(crate) fn has_incoming(&self) -> bool {
        // Incoming exchanges have the largest ids.
        self.open.last_key_value().is_some_and(|(_, exchange)| exchange.is_incoming)
    }

    /// Begins an incoming exchange, and returns its head. `None` if it is refused for lack of memory.
    ///
    /// That is decided here, where responses are charged too: requests that arrive together must not all get a large one.
    pub(crate) fn on_arrival(&mut self, arrival: Arrival) -> Option<Box<RequestHead>> {
        let Arrival { id, head, body, limits, charge, responder } = arrival;
        if !charge.has_room_for(limits.map_or(0, |_| body.declared_bytes())) {
            let _ = responder.send(Answer::Response(over_budget()));
            return None;
        }

        let exchange = self.open.entry(id).or_default();
        (exchange.is_incoming, exchange.responder, exchange.charge) =
            (true, Some(responder), Some(charge.clone()));
        if body.is_ended() {
            exchange.held.push_back((HttpInput::End, None));
        } else {
            let bounds = limits.map(|limits| Bounds { limits, charge });
            exchange.receiver =
                Some(tokio::spawn(receive(id, body, bounds, self.inbox.clone())).abort_handle());
        }
        Some(head)
    }

    /// Refuses a request whose body has begun, and returns its last input.
    pub(crate) fn on_over_budget(&mut self, id: ExchangeId) -> Option<HttpInput> {
        self.open.remove(&id)?.answer(over_budget());
        Some(HttpInput::Closed(CloseReason::Lost("the memory budget of requests is exhausted".into())))
    }

    /// Answers the requests that a failed service has left, and aborts the other exchanges.
    pub(crate) fn fail(self) {
        for mut exchange in self.open.into_values() {
            let why =
                "the service has failed, and the request may have taken effect; see the log of the service";
            exchange.answer(rejection(StatusCode::INTERNAL_SERVER_ERROR, why));
        }
    }

    /// Returns a part that is to be delivered now. `Data` and `End` are queued for [`Exchanges::next_held`].
    pub(crate) fn on_part(
        &mut self,
        id: ExchangeId,
        part: HttpInput,
        place: Option<OwnedSemaphorePermit>,
    ) -> Option<HttpInput> {
        let exchange = self.open.get_mut(&id)?;
        match &part {
            HttpInput::Data(_) | HttpInput::End => {
                exchange.held.push_back((part, place));
                return None;
            }
            HttpInput::Writable if exchange.chunks.is_none() => return None,
            HttpInput::Closed(reason) => {
                exchange.answer(match reason {
                    CloseReason::TooLarge => too_large(),
                    CloseReason::TimedOut => {
                        rejection(StatusCode::REQUEST_TIMEOUT, "the request body did not arrive in time")
                    }
                    _ => rejection(StatusCode::BAD_REQUEST, "the request body is incomplete or malformed"),
                });
                self.open.remove(&id);
            }
            _ => {}
        }
        Some(part)
    }

    /// The next part of the peer's body, unless the service has paused it.
    pub(crate) fn next_held(&mut self, id: ExchangeId) -> Option<HttpInput> {
        let exchange = self.open.get_mut(&id).filter(|exchange| !exchange.is_paused)?;
        let (part, _place) = exchange.held.pop_front()?;
        if part == HttpInput::End && !exchange.is_incoming {
            self.open.remove(&id);
        }
        Some(part)
    }

    /// # Errors
    /// How the effect breaks the contract.
    pub(crate) fn perform(&mut self, id: ExchangeId, effect: HttpEffect) -> Result<(), &'static str> {
        const NOT_STREAMING: &str = "it wrote to a body that is not being streamed";
        if let HttpEffect::Request(head, body) = effect {
            if self.open.contains_key(&id) {
                return Err("it sent a request with the id of another exchange");
            }
            let exchange = self.open.entry(id).or_default();
            let body = exchange.begin(id, body, &self.inbox)?;
            let sending = outgoing::exchange(self.client.clone(), id, *head, body, self.inbox.clone());
            exchange.receiver = Some(self.runtime.spawn(sending).abort_handle());
            return Ok(());
        }
        let Some(exchange) = self.open.get_mut(&id) else { return Ok(()) };
        // A channel to a peer that is gone is closed, and `Closed` is on its way.
        let is_finished = match effect {
            HttpEffect::Response(head, body) => {
                if exchange.responder.is_none() {
                    return Err("it sent a response that no request awaits");
                }
                if head.status.is_informational() {
                    return Err("it sent a response with a status below 200");
                }
                if let (Some(charge), Body::Full(bytes)) = (&exchange.charge, &body) {
                    charge.add(bytes.len() as u64);
                }
                let mut response = Response::new(exchange.begin(id, body, &self.inbox)?);
                (*response.status_mut(), *response.headers_mut()) = (head.status, head.headers);
                remove_connection_headers(response.headers_mut());
                exchange.answer(response);
                exchange.chunks.is_none()
            }
            HttpEffect::Data(bytes) => {
                let _ = exchange.chunks.as_ref().ok_or(NOT_STREAMING)?.send(Chunk::Data(bytes));
                false
            }
            HttpEffect::End => {
                let _ = exchange.chunks.take().ok_or(NOT_STREAMING)?.send(Chunk::End);
                exchange.is_incoming
            }
            HttpEffect::Pause => {
                exchange.is_paused = true;
                false
            }
            HttpEffect::Resume => {
                exchange.is_paused = false;
                if !exchange.held.is_empty() {
                    self.inbox.send(Mail::Resumed(id));
                }
                false
            }
            HttpEffect::Abort => true,
            _ => return Err("it requested an HTTP effect that this host does not know"),
        };
        if is_finished {
            self.open.remove(&id);
        }
        Ok(())
    }
}

impl Exchange {
    /// Begins the response to an incoming request, unless it has begun.
    fn answer(&mut self, response: Response<Sending>) {
        if let Some(responder) = self.responder.take() {
            let _ = responder.send(Answer::Response(response));
        }
    }

    fn begin(&mut self, id: ExchangeId, body: Body, inbox: &Inbox) -> Result<Sending, &'static str> {
        match body {
            Body::Full(bytes) => Ok(Sending::full(bytes)),
            Body::Streamed => {
                let (body, chunks) = Sending::streamed(id, inbox.clone());
                self.chunks = Some(chunks);
                Ok(body)
            }
            _ => Err("it sent a kind of body that this host does not know"),
        }
    }
}
