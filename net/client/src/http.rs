//! An HTTP/1.1 client: hyper's, on the sockets of a [`Platform`] and with Klamm's TLS settings.
//!
//! [`Client::send`] exchanges one request of any kind over a pooled connection and streams the response. [`Client::fetch`] adds
//! what it takes to get a small document: redirects, retries, a size limit and readable errors.

mod connect;
mod fetch;
mod host;
mod proxy;
mod url;

use std::error::Error;
use std::sync::Arc;
use std::{fmt, io};

use bytes::Bytes;
use http_body_util::combinators::UnsyncBoxBody;
use http_body_util::{BodyExt as _, Full};
use hyper::body::Incoming;
use hyper::header::{HeaderValue, PROXY_AUTHORIZATION, USER_AGENT};
use hyper::{Request, Response};
use hyper_util::client::legacy::{self, connect::capture_connection};
use klamm_common::config::TlsSettings;
use klamm_common::time::Timestamp;

use crate::platform::Platform;
use crate::tls::ClientTls;
use connect::{Connector, Dialer};
use proxy::Route;

pub use fetch::{DOCUMENT_BYTES_MAX, Fetch};
pub use host::{host_name, is_direct_host};
pub use proxy::Proxies;
pub(crate) use url::redacted;

/// The body of a request. It may be a stream.
pub type Body = UnsyncBoxBody<Bytes, io::Error>;

/// A body that is already in memory.
pub fn body(bytes: impl Into<Bytes>) -> Body {
    Full::new(bytes.into()).map_err(|never| match never {}).boxed_unsync()
}

/// How a [`Client`] connects.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Settings {
    /// The stores for HTTPS. They are opened for the first HTTPS connection.
    pub tls: TlsSettings,
    /// Stores that are already open. They take precedence over [`Settings::tls`].
    pub opened_tls: Option<ClientTls>,
    /// The time to connect, including the proxy's tunnel and the TLS handshake. 0 is no limit.
    pub connect_timeout_ms: u32,
    /// The time from the connection to the response. 0 is no limit.
    pub read_timeout_ms: u32,
    /// By default, those of the environment.
    pub proxies: Arc<Proxies>,
}

impl Default for Settings {
    fn default() -> Self {
        Self {
            tls: TlsSettings::default(),
            opened_tls: None,
            connect_timeout_ms: 10_000,
            read_timeout_ms: 10_000,
            proxies: Arc::new(Proxies::from_environment()),
        }
    }
}

/// An HTTP client. Clones share their connections.
#[derive(Clone)]
pub struct Client {
    pool: legacy::Client<Connector, Body>,
    connector: Connector,
    settings: Arc<Settings>,
}

impl fmt::Debug for Client {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Client").field("settings", &self.settings).finish_non_exhaustive()
    }
}

impl Client {
    /// Creates a client. It connects when it is first used.
    pub fn new<P: Platform>(platform: &P, settings: Settings) -> Self {
        let settings = Arc::new(settings);
        Self::with(Connector(Arc::new(Dialer::new(platform.clone(), Arc::clone(&settings)))), settings)
    }

    fn with(connector: Connector, settings: Arc<Settings>) -> Self {
        let mut builder = legacy::Client::builder(connector.clone());
        let pool = builder.http1_title_case_headers(true).build(connector.clone());
        Self { pool, connector, settings }
    }

    /// Sends one request and returns the response, whatever its status, as soon as its head has arrived.
    ///
    /// # Errors
    /// There is no response in time. `InvalidData` and `InvalidInput` mean that another attempt would fail in the same way.
    pub async fn send(&self, request: Request<Body>) -> io::Result<Response<Incoming>> {
        self.exchange(request).await.map(|(response, _)| response)
    }

    /// Also returns when the read time-out ends.
    async fn exchange(
        &self,
        mut request: Request<Body>,
    ) -> io::Result<(Response<Incoming>, Option<Timestamp>)> {
        if let Route::Http { authorization: Some(authorization), .. } =
            self.settings.proxies.route(request.uri())?
            && !url::is_https(request.uri())
        {
            request.headers_mut().insert(PROXY_AUTHORIZATION, authorization);
        }
        let agent = HeaderValue::from_static(concat!("klamm/", env!("CARGO_PKG_VERSION")));
        request.headers_mut().entry(USER_AGENT).or_insert(agent);
        let mut connection = capture_connection(&mut request);
        let mut response = self.pool.request(request);
        let early = tokio::select! {
            biased;
            response = &mut response => Some(response),
            () = async { drop(connection.wait_for_connection_metadata().await) } => None,
        };
        let deadline = self.connector.deadline(self.settings.read_timeout_ms);
        let response = match early {
            Some(response) => response,
            None => self.connector.until(deadline, response).await.ok_or_else(|| self.timed_out())?,
        };
        Ok((response.map_err(|error| explain(&error))?, deadline))
    }

    fn timed_out(&self) -> io::Error {
        let reason = format!("no complete response within {} ms", self.settings.read_timeout_ms);
        io::Error::new(io::ErrorKind::TimedOut, reason)
    }
}

/// The cause of one of hyper's errors. The outer layers only name its internal states.
fn explain(error: &(dyn Error + 'static)) -> io::Error {
    let mut cause = error;
    loop {
        if let Some(error) = cause.downcast_ref::<io::Error>() {
            return io::Error::new(error.kind(), error.to_string());
        }
        match cause.downcast_ref::<hyper::Error>() {
            Some(error) if error.is_parse() => {
                let reason = "the response is not valid HTTP: check the URL's scheme and port";
                return io::Error::new(io::ErrorKind::InvalidData, reason);
            }
            Some(error) if error.is_incomplete_message() || error.is_canceled() => {
                let reason = "the server closed the connection without a complete response";
                return io::Error::new(io::ErrorKind::UnexpectedEof, reason);
            }
            _ => {}
        }
        match cause.source() {
            Some(source) => cause = source,
            None => return io::Error::other(cause.to_string()),
        }
    }
}

/// Sends a form, and returns the response's body. `user` is `NAME:PASSWORD` in base64.
///
/// # Errors
/// See [`Client::fetch`].
pub async fn post<P: Platform>(
    platform: &P,
    tls: Option<&ClientTls>,
    url: &str,
    user: &str,
    form: &str,
) -> io::Result<String> {
    let client = Client::new(platform, Settings { opened_tls: tls.cloned(), ..Settings::default() });
    let body = client.fetch(&Fetch::post(url, form, Some(user))).await?;
    String::from_utf8(body)
        .map_err(|_| io::Error::new(io::ErrorKind::InvalidData, "the response is not UTF-8"))
}
