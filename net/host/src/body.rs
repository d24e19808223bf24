//! Bodies between hyper and a task, with backpressure in both directions.

use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use bytes::Bytes;
use http_body_util::BodyExt as _;
use hyper::HeaderMap;
use hyper::body::{Body, Frame, Incoming, SizeHint};
use hyper::header::{self, HeaderName};
use klamm_service::{CloseReason, ExchangeId, HttpInput};
use tokio::runtime::Handle;
use tokio::sync::{Semaphore, mpsc};
use tokio::time::{Instant, timeout};

use crate::budget::Charge;
use crate::settings::Limits;
use crate::task::{Inbox, Mail};

/// A body is passed on in pieces of at most this size, so that the progress of a slow reader is visible.
pub(crate) const PIECE_BYTES: usize = 64 << 10;
/// How long input is discarded after an early response, so that the client can read that response.
pub(crate) const LINGER_MAX: Duration = Duration::from_secs(2);
/// The chunks of one body that may wait for the service.
const CHUNKS_AHEAD: usize = 4;

/// A part of a body that the service streams. A channel that closes without `End` aborts the body.
pub(crate) enum Chunk {
    Data(Bytes),
    End,
}

/// A body that a service sends.
#[derive(Default)]
pub(crate) struct Sending {
    rest: Bytes,
    /// `None` once the end is known.
    stream: Option<(ExchangeId, mpsc::UnboundedReceiver<Chunk>, Inbox)>,
}

impl Sending {
    pub(crate) fn full(bytes: impl Into<Bytes>) -> Self {
        Self { rest: bytes.into(), stream: None }
    }

    pub(crate) fn streamed(id: ExchangeId, inbox: Inbox) -> (Self, mpsc::UnboundedSender<Chunk>) {
        let (sender, chunks) = mpsc::unbounded_channel();
        (Self { rest: Bytes::new(), stream: Some((id, chunks, inbox)) }, sender)
    }

    /// Whether the service may still write to it.
    pub(crate) fn is_open(&self) -> bool {
        self.stream.is_some()
    }
}

impl Body for Sending {
    type Data = Bytes;
    type Error = io::Error;

    fn poll_frame(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<io::Result<Frame<Bytes>>>> {
        while self.rest.is_empty() {
            let Some((id, chunks, inbox)) = &mut self.stream else { return Poll::Ready(None) };
            match ready!(chunks.poll_recv(cx)) {
                Some(Chunk::Data(bytes)) => {
                    inbox.part(*id, HttpInput::Writable);
                    self.rest = bytes;
                }
                Some(Chunk::End) => self.stream = None,
                None => return Poll::Ready(Some(Err(aborted()))),
            }
        }
        let length = self.rest.len().min(PIECE_BYTES);
        Poll::Ready(Some(Ok(Frame::data(self.rest.split_to(length)))))
    }

    fn is_end_stream(&self) -> bool {
        self.rest.is_empty() && !self.is_open()
    }

    fn size_hint(&self) -> SizeHint {
        if self.is_open() { SizeHint::new() } else { SizeHint::with_exact(self.rest.len() as u64) }
    }
}

pub(crate) fn aborted() -> io::Error {
    io::Error::new(io::ErrorKind::ConnectionAborted, "the service aborted the exchange")
}

/// A body that a peer sends.
///
/// Dropping an unfinished HTTP/2 request body would reset its stream, and some clients, such as curl 7.88, then discard the 401 or
/// 413 that they have received. So the rest of such a body is read and discarded, for a bounded time.
pub(crate) struct Receiving {
    /// `None` only while it is dropped.
    body: Option<Incoming>,
    /// Where the rest is discarded.
    lingers_on: Option<Handle>,
}

impl Receiving {
    pub(crate) fn new(body: Incoming, lingers: bool) -> Self {
        Self { body: Some(body), lingers_on: lingers.then(Handle::current) }
    }

    pub(crate) fn is_ended(&self) -> bool {
        self.body.as_ref().is_none_or(Body::is_end_stream)
    }

    /// The length that the peer has declared, or 0.
    pub(crate) fn declared_bytes(&self) -> u64 {
        self.body.as_ref().map_or(0, |body| body.size_hint().lower())
    }

    async fn frame(&mut self) -> Option<hyper::Result<Frame<Bytes>>> {
        self.body.as_mut()?.frame().await
    }
}

impl Drop for Receiving {
    fn drop(&mut self) {
        if let (Some(runtime), Some(mut body)) = (&self.lingers_on, self.body.take())
            && !body.is_end_stream()
        {
            let discard = async move { while let Some(Ok(_)) = body.frame().await {} };
            runtime.spawn(async move { timeout(LINGER_MAX, discard).await });
        }
    }
}

/// The bounds of a request body that the service may keep as a whole.
pub(crate) struct Bounds {
    pub(crate) limits: Limits,
    pub(crate) charge: Arc<Charge>,
}

/// Passes a peer's body to a task, and ends it with `End` or `Closed`.
pub(crate) async fn receive(id: ExchangeId, body: Receiving, bounds: Option<Bounds>, inbox: Inbox) {
    let last = receive_chunks(id, body, bounds.as_ref(), &inbox).await;
    inbox.send(last.unwrap_or_else(|reason| Mail::Part(id, HttpInput::Closed(reason), None)));
}

/// Returns the last mail of the body.
async fn receive_chunks(
    id: ExchangeId,
    mut body: Receiving,
    bounds: Option<&Bounds>,
    inbox: &Inbox,
) -> Result<Mail, CloseReason> {
    let limits = bounds.map(|bounds| &bounds.limits);
    let window = Arc::new(Semaphore::new(CHUNKS_AHEAD));
    let (mut received, mut waited) = (0, Duration::ZERO);
    while !body.is_ended() {
        // The time for which the service pauses does not count against the peer.
        let place = window.clone().acquire_owned().await.expect("the semaphore is never closed");
        let frame = match limits {
            None => body.frame().await,
            Some(limits) => {
                let patience = limits.idle_timeout.min(limits.body_timeout.saturating_sub(waited));
                let start = Instant::now();
                let frame = timeout(patience, body.frame()).await.map_err(|_| CloseReason::TimedOut)?;
                waited += start.elapsed();
                frame
            }
        };
        let Some(frame) = frame else { break };
        let frame = frame.map_err(|error| CloseReason::Lost(error.to_string().into()))?;
        // Trailers are dropped.
        let Some(chunk) = frame.into_data().ok().filter(|chunk| !chunk.is_empty()) else { continue };
        received += chunk.len() as u64;
        if limits.is_some_and(|limits| received > limits.body_bytes) {
            return Err(CloseReason::TooLarge);
        }
        if bounds.is_some_and(|bounds| !bounds.charge.try_add(chunk.len() as u64)) {
            return Ok(Mail::OverBudget(id));
        }
        inbox.send(Mail::Part(id, HttpInput::Data(chunk), Some(place)));
    }
    Ok(Mail::Part(id, HttpInput::End, None))
}

/// Removes the headers that describe one connection or the framing of a body. Source: RFC 9110, section 7.6.1.
pub(crate) fn remove_connection_headers(headers: &mut HeaderMap) {
    let listed = headers.get_all(header::CONNECTION).iter().filter_map(|value| value.to_str().ok());
    let listed: Vec<HeaderName> =
        listed.flat_map(|names| names.split(',')).filter_map(|name| name.trim().parse().ok()).collect();
    let always = [
        header::CONNECTION,
        header::CONTENT_LENGTH,
        header::EXPECT,
        header::HOST,
        header::PROXY_AUTHORIZATION,
        header::TE,
        header::TRAILER,
        header::TRANSFER_ENCODING,
        header::UPGRADE,
        HeaderName::from_static("keep-alive"),
    ];
    for name in listed.into_iter().chain(always) {
        headers.remove(name);
    }
}
