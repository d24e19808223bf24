//! HTTP as data. The crate's documentation gives the order of the parts.

use std::borrow::Cow;
use std::fmt;
use std::net::IpAddr;
use std::time::Duration;

use bytes::Bytes;
use http::header::{CONTENT_LENGTH, CONTENT_TYPE};
use http::uri::InvalidUri;
use http::{HeaderMap, HeaderName, HeaderValue, Method, StatusCode, Uri};
use klamm_common::security::Principal;
use klamm_common::security::sasl::{Credentials, Mechanism};
use klamm_wire::{Secret, Str};

/// A part of an exchange that the host delivers.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum HttpInput {
    /// An incoming exchange begins.
    Request(Box<RequestHead>),
    /// The response to an outgoing request begins.
    Response(Box<ResponseHead>),
    /// The next bytes of the peer's body.
    Data(Bytes),
    /// The peer's body is complete.
    End,
    /// The transport has taken one chunk of the service's body.
    Writable,
    /// The exchange has failed, and is finished.
    Closed(CloseReason),
}

/// A part of an exchange that the service requests.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum HttpEffect {
    /// Begins an outgoing exchange: see [`Cx::request`](crate::Cx::request).
    Request(Box<RequestHead>, Body),
    /// Begins the response to an incoming request.
    Response(Box<ResponseHead>, Body),
    /// The next bytes of a streamed body.
    Data(Bytes),
    /// Ends a streamed body.
    End,
    /// Stops the delivery of the peer's body.
    Pause,
    /// Continues the delivery of the peer's body.
    Resume,
    /// Finishes the exchange so that the peer sees a failure, never a body that looks complete.
    Abort,
}

/// The body that follows a head.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Body {
    /// The whole body, which may be empty. No `End` follows.
    Full(Bytes),
    /// [`HttpEffect::Data`] and [`HttpEffect::End`] follow.
    Streamed,
}

/// Why an exchange has failed.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum CloseReason {
    /// An outgoing request did not reach the server. A retry is safe.
    NotSent(Str),
    /// The connection failed, or the peer aborted. An outgoing request may have been executed.
    Lost(Str),
    /// The peer was too slow. An outgoing request may have been executed.
    TimedOut,
    /// The peer's body exceeds a limit. An incoming request is answered with 413 if its response has not begun.
    TooLarge,
}

impl fmt::Display for CloseReason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::NotSent(reason) => write!(f, "the request was not sent: {reason}"),
            Self::Lost(reason) => write!(f, "the connection was lost: {reason}"),
            Self::TimedOut => f.write_str("the peer did not respond in time"),
            Self::TooLarge => f.write_str("the body exceeds the size limit"),
        }
    }
}

/// A request without its body.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct RequestHead {
    /// The method.
    pub method: Method,
    /// Incoming: the path and the query. Outgoing: an absolute `http` or `https` URL.
    pub uri: Uri,
    /// The headers. An incoming `Authorization` header is kept for forwarding, and is hidden in debug output.
    pub headers: HeaderMap,
    /// Incoming only: the sender.
    pub caller: Caller,
    /// Outgoing only: the time from the effect to the head of the response. 30 s by default.
    pub timeout: Duration,
    /// Outgoing only: the host adds the service's own credentials, unless there is an `Authorization` header.
    #[doc(hidden)]
    pub is_signed: bool,
}

impl RequestHead {
    /// A request without headers, from an anonymous caller.
    pub fn new(method: Method, uri: Uri) -> Self {
        let timeout = Duration::from_secs(30);
        Self { method, uri, headers: HeaderMap::new(), caller: Caller::default(), timeout, is_signed: false }
    }

    /// Adds a header.
    #[must_use]
    pub fn header(mut self, name: HeaderName, value: HeaderValue) -> Self {
        self.headers.append(name, value);
        self
    }

    /// The same request for the instance at `url`, such as a leader, with the caller's `Authorization` header.
    ///
    /// # Errors
    /// `url` is not valid.
    pub fn forward_to(&self, url: &str) -> Result<Self, InvalidUri> {
        let query = self.uri.query().map(|query| format!("?{query}")).unwrap_or_default();
        // A target such as `*` must not become a part of the host name.
        let path = self.uri.path().strip_prefix('/').unwrap_or(self.uri.path());
        let uri = format!("{}/{path}{query}", url.trim_end_matches('/')).parse()?;
        Ok(Self { headers: self.headers.clone(), ..Self::new(self.method.clone(), uri) })
    }

    /// The segments of the path, each percent-decoded after the split: `/a%2Fb/c/` gives `a/b` and `c`. Empty segments are left
    /// out. `None` if a segment is not UTF-8.
    pub fn segments(&self) -> Option<Vec<Cow<'_, str>>> {
        let segments = self.uri.path().split('/').filter(|segment| !segment.is_empty());
        segments.map(|segment| percent_encoding::percent_decode_str(segment).decode_utf8().ok()).collect()
    }

    /// The decoded values of a query parameter, in order.
    pub fn query<'a>(&'a self, name: &'a str) -> impl Iterator<Item = Cow<'a, str>> {
        let pairs = form_urlencoded::parse(self.uri.query().unwrap_or_default().as_bytes());
        pairs.filter(move |(key, _)| key == name).map(|(_, value)| value)
    }

    /// The size of the body in bytes, if the sender has declared it.
    pub fn content_length(&self) -> Option<u64> {
        self.headers.get(CONTENT_LENGTH)?.to_str().ok()?.parse().ok()
    }
}

/// A response without its body.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct ResponseHead {
    /// The status, 200 or above.
    pub status: StatusCode,
    /// The headers.
    pub headers: HeaderMap,
}

impl ResponseHead {
    /// A response without headers.
    pub fn new(status: StatusCode) -> Self {
        Self { status, headers: HeaderMap::new() }
    }

    /// Adds a header.
    #[must_use]
    pub fn header(mut self, name: HeaderName, value: HeaderValue) -> Self {
        self.headers.append(name, value);
        self
    }

    /// Sets `Content-Type`.
    ///
    /// # Panics
    /// If the text is not a valid header value.
    #[must_use]
    pub fn content_type(mut self, content_type: &'static str) -> Self {
        self.headers.insert(CONTENT_TYPE, HeaderValue::from_static(content_type));
        self
    }
}

/// The sender of a request.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Caller {
    /// The identity that the host has verified. `None` without authentication, and for credentials that are only passed through.
    pub principal: Option<Principal>,
    /// The principal's roles in the password file.
    pub roles: Vec<Str>,
    /// What the caller has presented. It is verified only if there is a `principal`.
    pub proof: Option<Proof>,
    /// The address of the connection's other end, for ACLs.
    pub address: Option<IpAddr>,
    /// Whose ACLs apply, if the cluster's users govern this service.
    #[doc(hidden)]
    pub actor: Option<klamm_access::Actor>,
    /// The credentials that Kafka has accepted for the actor.
    pub(crate) verified: Option<Credentials>,
}

/// The credentials in a request.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Proof {
    /// HTTP Basic: user name and password.
    Password(Str, Secret),
    /// A bearer token.
    Token(Secret),
    /// A TLS client certificate.
    Certificate,
}

impl Caller {
    /// The caller's credentials for Kafka: a password with `password_mechanism` (PLAIN or SCRAM), a token with OAUTHBEARER.
    /// `None` if the caller has presented neither, or `password_mechanism` takes no password.
    pub fn credentials(&self, password_mechanism: Mechanism) -> Option<Credentials> {
        if self.actor.is_some() {
            return self.verified.clone();
        }
        let (mechanism, username, password) = match (self.proof.as_ref()?, password_mechanism) {
            (Proof::Password(name, password), Mechanism::Plain | Mechanism::Scram(_)) => {
                (password_mechanism, name.clone(), password.clone())
            }
            (Proof::Token(token), _) => (Mechanism::OAuthBearer, Str::default(), token.clone()),
            _ => return None,
        };
        Some(Credentials { mechanism, username, password, by_token: false })
    }
}

/// How the host delivers a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Route {
    /// The index of the task, modulo the number of tasks. `None` leaves the choice to the host.
    pub task: Option<usize>,
    /// The body is an open-ended stream: the host's limits on its size and duration do not apply.
    pub is_stream: bool,
}

impl Route {
    /// To any task.
    pub fn any() -> Self {
        Self { task: None, is_stream: false }
    }

    /// To this task.
    pub fn task(index: usize) -> Self {
        Self { task: Some(index), is_stream: false }
    }

    /// The same route for a body that is an open-ended stream.
    #[must_use]
    pub fn stream(self) -> Self {
        Self { is_stream: true, ..self }
    }
}
