//! One connection of a client, as one task.
//!
//! Reads frames, decodes and inspects requests, hands them to the logic thread; encodes and writes replies.
//! Reading stops while too much is under way, here or on all connections together, or while replies are being written. So a
//! client that sends faster than it is served, or does not read, is slowed down by TCP and costs bounded memory.

use std::collections::VecDeque;
use std::fmt;
use std::io;
use std::sync::Arc;

use bytes::Bytes;
use klamm_core::edge::{
    Admission, CloseReason, ConnId, Input, ListenerKind, Peer, Reject, Unchecked, token_request,
};
use klamm_core::time::Timestamp;
use klamm_wire::messages::{Request, Response};
use klamm_wire::{ApiKey, Str};
use tokio::io::AsyncWriteExt as _;
use tokio::sync::{Semaphore, mpsc};

use crate::frames::{Begun, FrameReader, SizeError};
use crate::limits::Limits;
use crate::memory::Memory;
use crate::platform::Platform;
use crate::pump::{Arrival, Outgoing};
use crate::replies::Replies;
use crate::said::Said;
use crate::tls::Secured;
use crate::volumes::{self, Volume};

/// What all connections of a server share.
#[derive(Clone, Debug)]
pub(crate) struct Terms {
    /// `socket.request.max.bytes`.
    pub(crate) request_max_bytes: u32,
    /// `sasl.server.max.receive.size`: the same for who has not logged in.
    pub(crate) login_max_bytes: u32,
    /// `fetch.max.bytes`.
    pub(crate) fetch_max_bytes: u32,
    /// `klamm.connection.requests.max`.
    pub(crate) requests_max: usize,
    pub(crate) limits: Limits,
    /// What all of them hold.
    pub(crate) memory: Arc<Memory>,
    /// Why others were not served lately.
    pub(crate) said: Arc<Said>,
    /// Places for requests that take long to check.
    pub(crate) checks: Arc<Semaphore>,
    pub(crate) volumes: Arc<[Volume]>,
}

impl Terms {
    /// The largest frame that is read.
    fn frame_max_bytes(&self, admission: Admission) -> u32 {
        match admission {
            Admission::Everything => self.request_max_bytes,
            Admission::Login | Admission::Tokens => self.login_max_bytes,
        }
    }
}

/// Why a connection has ended.
#[derive(Debug)]
enum End {
    /// The client closed it, or the network did.
    Gone,
    /// The node closed it.
    Closed(CloseReason),
    /// The node has ended.
    NodeEnded,
    Size(SizeError),
    Rejected(Reject),
    /// Something came that needs a login first.
    NotLoggedIn,
    /// A request arrives so slowly that others wait for the memory it has.
    Slow,
    /// The client does not read what is written.
    Stalled,
    Io(io::Error),
}

impl fmt::Display for End {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Gone => write!(f, "closed by the client"),
            Self::Closed(CloseReason::SilentProduceFailed) => {
                write!(f, "a produce request with acks=0 failed")
            }
            Self::Closed(CloseReason::InvalidRequest) => write!(f, "invalid request"),
            Self::Closed(CloseReason::Idle) => write!(f, "idle for connections.max.idle.ms"),
            Self::Closed(CloseReason::NotController) => {
                write!(f, "this node is no longer the active controller")
            }
            Self::Closed(CloseReason::NotLoggedIn) | Self::NotLoggedIn => {
                write!(
                    f,
                    "this listener requires SASL, but the client did not authenticate: check its \
                     security.protocol"
                )
            }
            Self::Closed(CloseReason::LoginRefused) => write!(f, "authentication failed"),
            Self::Closed(CloseReason::LoginEnded) => {
                write!(f, "the client did not re-authenticate within connections.max.reauth.ms")
            }
            Self::Closed(CloseReason::Shutdown) | Self::NodeEnded => write!(f, "the broker is shutting down"),
            Self::Closed(CloseReason::Nameless) => {
                write!(
                    f,
                    "no rule in ssl.principal.mapping.rules matches the name in the client's \
                     certificate"
                )
            }
            Self::Closed(CloseReason::TooManyOfAddress) => {
                write!(f, "the client's address exceeds its connection_creation_rate quota")
            }
            Self::Size(error) => error.fmt(f),
            Self::Rejected(Reject::Malformed(error)) => error.fmt(f),
            Self::Rejected(Reject::Unsupported { api_key, api_version }) => {
                write!(f, "{} version {api_version} is not supported", api_key.name())
            }
            Self::Slow => {
                write!(f, "a large request arrived too slowly while other requests waited for memory")
            }
            Self::Stalled => write!(f, "the client does not read its responses"),
            Self::Io(error) => error.fmt(f),
        }
    }
}

/// Serves one connection to its end. `certified` is the name in the client's certificate, if it has shown one.
pub(crate) async fn serve<P: Platform>(
    platform: P,
    stream: Secured<P::Stream>,
    id: ConnId,
    (peer, certified): (Peer, Option<Str>),
    admission: Admission,
    terms: Terms,
    inputs: mpsc::Sender<Arrival>,
) {
    let (sender, replies) = mpsc::unbounded_channel();
    let (host, kind) = (peer.host.clone(), peer.kind);
    if inputs.send(Arrival::Opened(id, peer, sender)).await.is_err() {
        return;
    }
    if let Some(name) = certified
        && inputs.send(Arrival::Input(Input::Certified(id, name))).await.is_err()
    {
        return;
    }
    let frames = FrameReader::new(terms.frame_max_bytes(admission));
    let mut connection = Connection {
        platform,
        stream,
        id,
        kind,
        admission,
        frames,
        terms,
        inputs,
        replies,
        admitted: None,
        open: VecDeque::new(),
        open_bytes: 0,
    };
    let Err(end) = connection.run().await;
    match &end {
        // Refused logins are told by the node, with their names.
        End::Gone
        | End::NodeEnded
        | End::Closed(
            CloseReason::Idle
            | CloseReason::Shutdown
            | CloseReason::LoginRefused
            | CloseReason::LoginEnded
            | CloseReason::TooManyOfAddress,
        )
        | End::Io(_) => {
            tracing::debug!(client = %host, connection = id.0, reason = %end, "connection closed");
        }
        End::Closed(_) | End::Size(_) | End::Rejected(_) | End::NotLoggedIn | End::Slow | End::Stalled => {
            // Whoever is not served tries again at once, for hours.
            let now = connection.platform.now().monotonic;
            if connection.terms.said.is_news(now, format!("{host}: {end}")) {
                tracing::warn!(client = %host, connection = id.0, reason = %end, "connection closed");
            }
        }
    }
    let _ = connection.inputs.send(Arrival::Input(Input::Closed(id))).await;
}

struct Connection<P: Platform> {
    platform: P,
    stream: Secured<P::Stream>,
    id: ConnId,
    /// Which APIs are served here.
    kind: ListenerKind,
    /// What may come now.
    admission: Admission,
    frames: FrameReader,
    terms: Terms,
    inputs: mpsc::Sender<Arrival>,
    replies: mpsc::UnboundedReceiver<Outgoing>,
    /// The request that is arriving, once it has got its memory.
    admitted: Option<Arriving>,
    /// What has been handed over and not been answered.
    open: VecDeque<Open>,
    open_bytes: u64,
}

/// A request of which a part has yet to come.
#[derive(Clone, Copy, Debug)]
struct Arriving {
    size: u64,
    /// How much had arrived when it was looked at last, and when to look again.
    arrived: usize,
    due: Option<Timestamp>,
}

/// A request that has been handed over.
#[derive(Clone, Copy, Debug)]
struct Open {
    size: u64,
    /// What its answer may have.
    answer: u64,
}

impl<P: Platform> Drop for Connection<P> {
    fn drop(&mut self) {
        let sizes = self.open.iter().map(|open| open.size).chain(self.admitted.map(|arriving| arriving.size));
        sizes.for_each(|size| self.terms.memory.give(size));
    }
}

/// Replies written with one call.
const REPLIES_AT_ONCE: usize = 64;

/// A request of up to so many bytes that produces nothing has not to wait for memory, if it is the only one on its connection.
/// Followers fetch with such requests what producers wait for, members of groups say that they live, and whoever wants to know
/// what is wrong asks with them.
const ALWAYS: usize = 64 << 10;
/// Bytes that are unpacked beside other connections: some milliseconds.
const CHECKED_HERE: usize = 1 << 20;
/// The part of a request that has to come in `request_patience` while others wait.
const PART: usize = 4;

/// A connection never ends well.
enum Never {}

impl<P: Platform> Connection<P> {
    async fn run(&mut self) -> Result<Never, End> {
        let mut outgoing = Vec::new();
        loop {
            let mut wanted = None;
            while self.may_read() {
                let Some(begun) = self.frames.begun().map_err(End::Size)? else { break };
                if begun.key.is_some_and(|key| !self.admission.takes(key)) {
                    return Err(End::NotLoggedIn);
                }
                if self.admitted.is_none() && !self.admit(begun) {
                    // Its first bytes say what it is; nothing is held for it before.
                    wanted = (begun.key.is_some() || begun.size < 2).then_some(begun.size as u64);
                    break;
                }
                let Some(frame) = self.frames.take().map_err(End::Size)? else { break };
                self.hand_over(frame).await?;
            }
            let may_read = wanted.is_none() && self.may_read();
            let due = self.due_at();
            tokio::select! {
                biased;
                taken = self.replies.recv_many(&mut outgoing, REPLIES_AT_ONCE) => {
                    if taken == 0 {
                        return Err(End::NodeEnded);
                    }
                    self.send(&mut outgoing).await?;
                }
                read = self.frames.fill(&mut self.stream), if may_read => {
                    if read.map_err(End::Io)? == 0 {
                        return Err(End::Gone);
                    }
                }
                () = self.terms.memory.take(wanted.unwrap_or_default()), if wanted.is_some() => {
                    let size = wanted.expect("it was waited for");
                    self.admitted = Some(Arriving { size, arrived: 0, due: None });
                }
                () = self.platform.sleep_until(due.unwrap_or_default()), if due.is_some() => self.judge()?,
            }
        }
    }

    /// Takes memory for the next request, if it need not wait for that.
    fn admit(&mut self, begun: Begun) -> bool {
        let size = begun.size as u64;
        let is_urgent = || {
            let asks = begun.size <= ALWAYS && begun.key.is_some_and(|key| key != ApiKey::Produce as i16);
            self.kind == ListenerKind::Controller || (asks && self.open.is_empty())
        };
        if !self.terms.memory.try_take(size) {
            if !is_urgent() {
                return false;
            }
            self.terms.memory.take_anyway(size);
        }
        self.admitted = Some(Arriving { size, arrived: 0, due: None });
        true
    }

    /// When to look how much of a request has come, if one is arriving.
    fn due_at(&mut self) -> Option<Timestamp> {
        let arriving = self.admitted.as_mut()?;
        let patience = self.terms.limits.request_patience;
        Some(*arriving.due.get_or_insert_with(|| self.platform.now().monotonic.after(patience)))
    }

    /// Whoever sends slowly may do so, unless others wait for the memory meanwhile.
    fn judge(&mut self) -> Result<(), End> {
        let begun = self.frames.begun().map_err(End::Size)?;
        let (Some(arriving), Some(begun)) = (&mut self.admitted, begun) else { return Ok(()) };
        let is_slow = begun.arrived - arriving.arrived < begun.size / PART;
        if is_slow && self.terms.memory.is_wanted(arriving.size) {
            return Err(End::Slow);
        }
        (arriving.arrived, arriving.due) = (begun.arrived, None);
        Ok(())
    }

    /// Whether another request may be under way.
    fn may_read(&self) -> bool {
        self.open.is_empty()
            || (self.admission == Admission::Everything
                && self.open.len() < self.terms.requests_max
                && self.open_bytes < self.terms.limits.connection_bytes)
    }

    async fn hand_over(&mut self, frame: Bytes) -> Result<(), End> {
        let size = frame.len() as u64;
        let unpacked_bytes = self.terms.limits.unpacked_bytes;
        let request = if self.admission == Admission::Tokens {
            token_request(frame)
        } else {
            let mut request = Unchecked::parse(frame, self.kind, unpacked_bytes).map_err(End::Rejected)?;
            if request.check(CHECKED_HERE) {
                request.finish()
            } else {
                let _place = self.terms.checks.acquire().await.expect("it is never closed");
                self.platform.compute(move || request.finish()).await
            }
        };
        let answer = match &request.body {
            Request::Fetch(fetch) => {
                u64::from(fetch.max_bytes.max(0).cast_unsigned().min(self.terms.fetch_max_bytes))
            }
            _ => 0,
        };
        self.admitted = None;
        self.open.push_back(Open { size, answer });
        self.open_bytes += size + answer;
        let arrival = Arrival::Input(Input::Request(self.id, request));
        self.inputs.send(arrival).await.map_err(|_| End::NodeEnded)
    }

    /// Writes replies up to the first order to close.
    async fn send(&mut self, outgoing: &mut Vec<Outgoing>) -> Result<(), End> {
        let mut replies = Replies::default();
        let mut close = None;
        let mut answered = 0;
        for message in outgoing.drain(..) {
            match message {
                Outgoing::Reply(mut reply, files) => {
                    if let Some(Response::DescribeLogDirs(response)) = &mut reply.body {
                        Box::pin(volumes::update(self.platform.clone(), &self.terms.volumes, response)).await;
                    }
                    answered += 1;
                    replies.push::<P>(&reply, files);
                }
                Outgoing::Admit(admission) => {
                    self.admission = admission;
                    self.frames.set_limit(self.terms.frame_max_bytes(admission));
                }
                Outgoing::Close(reason) => {
                    close = Some(reason);
                    break;
                }
            }
        }
        self.write(replies).await?;
        for Open { size, answer } in self.open.drain(..answered) {
            self.open_bytes -= size + answer;
            self.terms.memory.give(size);
        }
        match close {
            None => Ok(()),
            Some(reason) => {
                // The client gets to read what was written, then the end of the stream.
                let _ = self.stream.shutdown().await;
                Err(End::Closed(reason))
            }
        }
    }

    async fn write(&mut self, mut replies: Replies) -> Result<(), End> {
        while !replies.is_empty() {
            let stall = self.platform.now().monotonic.after(self.terms.limits.write_stall);
            tokio::select! {
                biased;
                written = replies.write_some::<P>(&mut self.stream) => written.map_err(End::Io)?,
                () = self.platform.sleep_until(stall) => return Err(End::Stalled),
            }
        }
        Ok(())
    }
}
