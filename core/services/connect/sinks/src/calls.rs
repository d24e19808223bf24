//! The calls of these connectors.
//!
//! A call connects if it has no connection, and its reply holds the connection for the next call. `CallError::NotSent` means that the
//! server cannot be reached now, and `CallError::Refused` that the settings cannot work.

use std::fmt;
use std::sync::Arc;

use bytes::Bytes;
use klamm_connect_api::Payload;
use klamm_connect_api::remote::Tls;
use klamm_service::Secret;
use klamm_service::http::{HeaderMap, Method, StatusCode, Uri};

/// How HTTP requests are sent.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct HttpOptions {
    /// For HTTPS.
    pub tls: Tls,
    /// The time to connect.
    pub connect_timeout_ms: u32,
    /// The time until the end of a response.
    pub read_timeout_ms: u32,
}

/// One HTTP request. It replies with an [`HttpReply`], whatever the status is.
#[derive(Clone)]
#[non_exhaustive]
pub struct HttpCall {
    /// The options.
    pub options: Arc<HttpOptions>,
    /// From an earlier reply.
    pub client: Option<Payload>,
    /// The method.
    pub method: Method,
    /// The absolute URL.
    pub url: Uri,
    /// The headers.
    pub headers: HeaderMap,
    /// The body.
    pub body: Bytes,
    #[doc(hidden)]
    pub signature: Option<Arc<Signature>>,
}

/// The keys for AWS Signature Version 4.
#[doc(hidden)]
#[derive(Debug)]
pub struct Signature {
    pub service: String,
    pub region: String,
    pub keys: [klamm_common::config::SecretText; 2],
}

/// A pure function that is too slow for the worker's thread. It replies with its result.
#[doc(hidden)]
#[derive(Clone)]
pub struct Computation(pub Arc<dyn Fn() -> Payload + Send + Sync>);

impl fmt::Debug for Computation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Computation")
    }
}

/// URLs, headers and bodies may hold secrets.
impl fmt::Debug for HttpCall {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "HttpCall({} {})", self.method, self.url.host().unwrap_or_default())
    }
}

/// A complete response.
#[derive(Clone, Debug)]
pub struct HttpReply {
    /// The pool of connections.
    pub client: Payload,
    /// The status.
    pub status: StatusCode,
    /// The headers.
    pub headers: HeaderMap,
    /// The body.
    pub body: Bytes,
}

/// A Redis server.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct RedisServer {
    /// The host.
    pub host: String,
    /// The port.
    pub port: u16,
    /// The number of the database.
    pub database: i64,
    /// `None` is the default user.
    pub user: Option<String>,
    /// The password.
    pub password: Option<Secret>,
    /// The TLS settings.
    pub tls: Tls,
    /// The time until the last reply of a pipeline.
    pub timeout_ms: u32,
}

/// The name of a command and its arguments.
pub type RedisCommand = Vec<Bytes>;

/// A pipeline of commands. It replies with a [`RedisReply`].
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct RedisCall {
    /// The server.
    pub server: Arc<RedisServer>,
    /// From the last reply. It cannot be used after a call has failed.
    pub connection: Option<Payload>,
    /// The commands.
    pub commands: Vec<RedisCommand>,
}

/// The result of a pipeline.
#[derive(Clone, Debug)]
pub struct RedisReply {
    /// The connection.
    pub connection: Payload,
    /// One for each command.
    pub results: Vec<RedisResult>,
}

/// The result of one command, as far as a sink needs it.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum RedisResult {
    /// A number.
    Integer(i64),
    /// The results of a transaction.
    List(Vec<Self>),
    /// An error, which starts with its code.
    Error(String),
    /// Any other success.
    Other,
}
