//! The boundary of a node: every input it can get and every effect it can have.
//!
//! Time, randomness, frames and disk completions come in; replies, disk operations, jobs and observations
//! go out. What is parallel in a broker (sockets, decoding, CRC, compression, the disk) happens on the
//! driver's side of this page.

mod decode;
mod repeats;

use alloc::boxed::Box;
use alloc::vec::Vec;
use core::fmt;
use core::time::Duration;

use bytes::Bytes;
use klamm_wire::batch::{BatchError, Inspected};
use klamm_wire::codec::Version;
use klamm_wire::frame::{self, RequestHeader};
use klamm_wire::messages::{self, Response};
use klamm_wire::{ApiKey, Encoder, Extent, Records, Secret, Segments, Str};

use crate::config::{SecurityProtocol, StoreTexts};
use crate::disk::{DiskDone, DiskError, DiskOp};
use crate::event::{Event, Reason};
use crate::figures::EndOffsets;
use crate::job::{Job, JobDone};
use crate::loggers::Level;
use crate::security::tokens::Signed;
use crate::types::{BrokerId, Ticket, TopicIdPartition};

pub use crate::types::ConnId;
pub use decode::{AnswerError, Unchecked, parse_answer, parse_request};

/// Whom a listener is for; it decides which APIs are served there.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum ListenerKind {
    /// Clients and other brokers. Served once the node is ready.
    Broker,
    /// Other controllers, brokers that follow the quorum, and tools that administer it. Served from the start.
    Controller,
}

/// Who is at the other end of a connection.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Client {
    /// Address without port, as shown in group descriptions.
    pub host: Str,
    /// Name of the listener the connection came in on.
    pub listener: Str,
    /// Whom that listener is for.
    pub kind: ListenerKind,
}

/// The name that [`Client`] had first.
pub type Peer = Client;

/// A connection from this node to another one, named by its other end and by what it is for.
///
/// Requests of one connection are executed one after another, and some of them wait at the other end (a fetch
/// for records, a change for its commit). So what must not wait for each other has connections of its own.
///
/// The driver keeps one connection per channel: it connects when something is sent and there is none, and sends
/// in order. When a connection cannot be made, or breaks, it says [`Input::Disconnected`]: what was sent and is
/// not answered is lost, and each of it may have been executed or not, or may be executed later (the ghost
/// request).
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Channel {
    /// The other end.
    pub node: BrokerId,
    /// What for.
    pub purpose: Purpose,
}

/// What a connection between nodes is for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Purpose {
    /// Elections of the metadata quorum.
    Quorum,
    /// Fetching the metadata log and its snapshots.
    Metadata,
    /// A broker's registration and heartbeats.
    Lifecycle,
    /// What a broker says of its replicas: a leader's changes of its ISR, and the log directories they lie in.
    Isr,
    /// What a broker asks the controller on behalf of clients.
    Forward,
    /// Fetching records from the leaders on another broker.
    Replica,
    /// Having the leaders on another broker write the markers of transactions.
    Markers,
    /// Asking the coordinators on another broker about transactions.
    Verification,
    /// Asking the share coordinators on another broker.
    Shares,
    /// Asking the leaders on another broker where their logs end, for the lag of groups.
    Survey,
}

impl Purpose {
    /// All of them.
    pub const ALL: [Self; 10] = [
        Self::Quorum,
        Self::Metadata,
        Self::Lifecycle,
        Self::Isr,
        Self::Forward,
        Self::Replica,
        Self::Markers,
        Self::Verification,
        Self::Shares,
        Self::Survey,
    ];

    /// The listeners that serve what is asked for this purpose.
    #[must_use]
    pub fn listener(self) -> ListenerKind {
        match self {
            Self::Replica | Self::Markers | Self::Verification | Self::Shares | Self::Survey => {
                ListenerKind::Broker
            }
            _ => ListenerKind::Controller,
        }
    }

    /// What only the active controller can answer.
    pub(crate) const OF_CONTROLLER: [Self; 3] = [Self::Lifecycle, Self::Isr, Self::Forward];
}

/// Where a node can be reached.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Address {
    /// Name or number.
    pub host: Str,
    /// TCP port.
    pub port: u16,
}

impl Address {
    /// Reads `host:port`; an IPv6 address stands in brackets, and the host may be empty.
    pub fn parse(text: &str) -> Option<Self> {
        let text = text.trim();
        let address = Self::split(text)?;
        let is_plain = |letter: char| letter.is_ascii_alphanumeric() || "-._%:".contains(letter);
        let is_whole = text.starts_with('[') || !address.host.contains(':');
        (is_whole && address.host.chars().all(is_plain)).then_some(address)
    }

    /// What stands before the last colon, without brackets, and the port behind it. Any text may be a host.
    pub(crate) fn split(text: &str) -> Option<Self> {
        let (host, port) = text.rsplit_once(':')?;
        let host = host.strip_prefix('[').map_or(Some(host), |rest| rest.strip_suffix(']'))?;
        Some(Self { host: host.into(), port: port.parse().ok()? })
    }
}

impl fmt::Display for Address {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { host, port } = self;
        if host.contains(':') { write!(f, "[{host}]:{port}") } else { write!(f, "{host}:{port}") }
    }
}

/// A request of this node to another one.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct PeerRequest {
    /// The correlation id is never used twice on a channel by one life of a node.
    pub header: RequestHeader,
    /// The message.
    pub body: messages::Request,
}

/// Everything that can happen to a node.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Input {
    /// The node begins its life; the first input, once.
    Start,
    /// A client has connected.
    Opened(ConnId, Client),
    /// A whole request has arrived on an open connection. Requests of one connection keep their order.
    Request(ConnId, Request),
    /// The connection is gone; nothing more comes from it and replies to it are dropped.
    Closed(ConnId),
    /// Another node has answered the request of this correlation id. Answers of one channel come in the order of
    /// the requests.
    Answered(Channel, i32, Response),
    /// What was sent on this channel up to this correlation id, and is not answered, never will be.
    Disconnected(Channel, i32),
    /// A disk operation has finished.
    Disk(DiskOp, Result<DiskDone, DiskError>),
    /// A computation has finished.
    Job(Job, JobDone),
    /// The time given by `next_deadline` has come.
    Wake,
    /// An orderly stop is wanted; ends with [`Effect::Halt`].
    Shutdown,
    /// The client of an open connection has shown a certificate with this distinguished name, as text of RFC 2253. Comes before its
    /// first request.
    Certified(ConnId, Str),
    /// A request of this connection, or a job of one, has kept a processor busy for so long. Only told while
    /// [`Effect::MeasureWork`] wants it.
    Worked(ConnId, Duration),
    /// The system's Kerberos has taken what a client has sent; the error says why it does not let it in.
    Negotiated(Ticket, Result<Negotiated, &'static str>),
    /// The signature of a token was looked at; the error says why it is not accepted.
    TokenChecked(Ticket, Result<(), &'static str>),
    /// Somebody who reads figures wants to know where these logs end, most of them led elsewhere. Answered with
    /// [`Effect::Surveyed`], which repeats the number.
    Survey(u64, Vec<TopicIdPartition>),
    /// Request the state of the quorum from its leader. The node keeps the response for `Node::quorum_report_after`.
    DescribeQuorum,
    /// Send an empty request to every other active broker. The node notes the responses for `Node::brokers_silent_after`.
    PingBrokers,
    /// The stores of an [`Effect::CheckStores`] were opened; the error says why the change is refused.
    StoresChecked(Ticket, Result<(), Str>),
}

/// What follows from a client's message of GSSAPI.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Negotiated {
    /// The client has to answer this.
    Challenge(Secret),
    /// It has proved to be this principal, such as `alice@EXAMPLE.COM`.
    Done(Str),
}

/// Everything a node can want done. The driver owns the list and performs it.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Effect {
    /// Send a response. Replies of one connection are emitted in the order they must leave.
    Reply(ConnId, Reply),
    /// Close a connection, after the replies emitted before.
    Close(ConnId, CloseReason),
    /// From the next reply on a connection may send something else than before.
    Admit(ConnId, Admission),
    /// Send a request to another node, connecting to this address if there is no connection to it. One to another
    /// address is closed: what was sent there is not answered any more.
    Send(Channel, Address, Box<PeerRequest>),
    /// Close the connection of a channel and forget what was sent on it. Answers that were under way to this node
    /// may still be told; it knows them by their correlation ids.
    Disconnect(Channel),
    /// Do something on the disk.
    Disk(DiskOp),
    /// Compute something outside the logic thread.
    Job(Job),
    /// Tell whoever watches: logs, metrics, traces, checkers.
    Observe(Event),
    /// This node has ended and must not be called again.
    Halt(Reason),
    /// Open the stores of this listener, which speaks TLS, anew: they may have another content. These keys come before those that it
    /// was started with.
    ExchangeStores(Str, StoreTexts),
    /// From now on say how long requests take, with [`Input::Worked`], or say it no more.
    MeasureWork(bool),
    /// Hand what a client has sent to the system's Kerberos, as the service that this listener is there, and answer with
    /// [`Input::Negotiated`].
    Negotiate(Ticket, Str, Secret),
    /// Check the signature of a token with the keys that this listener believes in, and answer with [`Input::TokenChecked`].
    CheckToken(Ticket, Str, Signed),
    /// Where logs end that were asked for with [`Input::Survey`]; those that nobody has answered for are missing.
    Surveyed(u64, Vec<(TopicIdPartition, EndOffsets)>),
    /// From now on a logger tells as much as this level says; without one it follows [`ROOT_LOGGER`](crate::loggers::ROOT_LOGGER).
    SetLogLevel(&'static str, Option<Level>),
    /// Validate the stores that these listeners would have after a change, without using them, and answer with
    /// [`Input::StoresChecked`].
    CheckStores(Ticket, Vec<(Str, StoreTexts)>),
}

/// The list effects are appended to.
pub type Effects = Vec<Effect>;

/// What a connection may send.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Admission {
    /// What a login needs, one request at a time, each within `sasl.server.max.receive.size`. So begins every connection to a
    /// listener that speaks SASL.
    Login,
    /// The same in tokens without a request around them: see [`token_request`].
    Tokens,
    /// All that is served.
    Everything,
}

impl Admission {
    /// How a connection begins.
    pub fn of(protocol: SecurityProtocol) -> Self {
        if protocol.uses_sasl() { Self::Login } else { Self::Everything }
    }

    /// Whether a request that begins with the key of this API may come. Others close the connection unread.
    pub fn takes(self, key: i16) -> bool {
        const LOGIN: [ApiKey; 3] = [ApiKey::ApiVersions, ApiKey::SaslHandshake, ApiKey::SaslAuthenticate];
        self != Self::Login || LOGIN.iter().any(|known| *known as i16 == key)
    }
}

/// The version of SaslAuthenticate that stands for a token without a request around it.
const TOKEN_VERSION: i16 = -1;

/// A frame that holds nothing but a token of SASL, as after a SaslHandshake of version 0, as a request. Its reply is such a frame,
/// too.
pub fn token_request(frame: Bytes) -> Request {
    let (api_key, api_version) = (ApiKey::SaslAuthenticate, TOKEN_VERSION);
    let header = RequestHeader { api_key, api_version, correlation_id: 0, client_id: None };
    let body = messages::SaslAuthenticateRequest { auth_bytes: frame.into() }.into();
    Request { header, body, batches: Vec::new() }
}

/// Why the broker closes a connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum CloseReason {
    /// A produce with acks=0 failed; the protocol has no other way to say so.
    SilentProduceFailed,
    /// The request makes no sense for its API version.
    InvalidRequest,
    /// Nothing was heard for `connections.max.idle.ms`.
    Idle,
    /// This node is the active controller no longer, and cannot say whether what it was asked will happen.
    NotController,
    /// Something was asked that needs a login first.
    NotLoggedIn,
    /// Whoever wanted to log in was refused.
    LoginRefused,
    /// The login has ended, and was not renewed: `connections.max.reauth.ms`.
    LoginEnded,
    /// The node stops.
    Shutdown,
    /// Its address connects more often than its quota allows.
    TooManyOfAddress,
    /// No rule of `ssl.principal.mapping.rules` says who the client is by its certificate.
    Nameless,
}

/// A request that was decoded, size-checked and whose batches were inspected.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Request {
    /// Key, version, correlation and client id.
    pub header: RequestHeader,
    /// The message.
    pub body: messages::Request,
    /// For a produce: one finding per partition, in the order of the message; else empty.
    pub batches: Vec<Result<Inspected, BatchError>>,
}

/// A response on its way to a connection.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Reply {
    /// Repeats the request's.
    pub correlation_id: i32,
    /// Which API.
    pub api_key: ApiKey,
    /// Version of the body.
    pub api_version: i16,
    /// `None` for a produce with acks=0: the request is done and nothing is sent.
    pub body: Option<Response>,
}

/// Why a frame cannot become a request. The connection is closed without a response.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Reject {
    /// Header or body do not parse.
    Malformed(frame::FrameError),
    /// The API is not offered on this listener, or not in this version.
    Unsupported {
        /// As sent.
        api_key: ApiKey,
        /// As sent.
        api_version: i16,
    },
}

/// The frame of a request to another node with its size prefix, ready for a vectored write.
///
/// # Panics
/// If this node wants to send what the version cannot carry: our mistake.
pub fn encode_peer_request(request: &PeerRequest) -> Segments {
    let frame = frame::encode_request(&request.header, &request.body);
    frame.unwrap_or_else(|error| panic!("{:?}: {error}", request.header))
}

/// The files in which records of a reply also stand, in the order of [`Segments::extents`].
pub fn extents(reply: &Reply) -> impl Iterator<Item = &Extent> {
    let topics = match &reply.body {
        Some(Response::Fetch(fetched)) => &fetched.responses[..],
        _ => &[],
    };
    let records = topics.iter().flat_map(|topic| &topic.partitions).filter_map(|data| data.records.as_ref());
    records.filter_map(Records::extent)
}

/// The frame of a reply with its size prefix, ready for a vectored write.
///
/// # Panics
/// If the node answered with a field that the version cannot carry: our mistake, not the client's.
pub fn encode_reply(reply: &Reply) -> Option<Segments> {
    let body = reply.body.as_ref()?;
    if let (Response::SaslAuthenticate(response), TOKEN_VERSION) = (body, reply.api_version) {
        // Bytes behind their size, as frames are.
        let mut frame = Encoder::new();
        frame.write(&response.auth_bytes, Version::new(0, false), "token");
        return Some(frame.finish());
    }
    let frame = frame::encode_response(reply.correlation_id, reply.api_key, reply.api_version, body);
    Some(frame.unwrap_or_else(|error| panic!("{:?} v{}: {error}", reply.api_key, reply.api_version)))
}
