//! What the sinks over HTTP share.

use std::sync::Arc;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use klamm_connect_api::{Call, ConfigError, Payload, Reply};
use klamm_service::CallError;
use klamm_service::http::header::RETRY_AFTER;
use klamm_service::http::{HeaderMap, HeaderValue, Method, Uri};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, percent_encode};

use crate::calls::{HttpCall, HttpOptions, HttpReply, Signature};
use crate::destination::{self, Trouble};

const RESERVED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~');
const EXCERPT_BYTES: usize = 500;
const RETRY_AFTER_SECONDS_MAX: u32 = 600;

#[derive(Clone, Debug)]
pub struct Session {
    options: Arc<HttpOptions>,
    client: Option<Payload>,
    pub signature: Option<Arc<Signature>>,
}

impl Session {
    pub fn new(options: HttpOptions) -> Self {
        Self { options: Arc::new(options), client: None, signature: None }
    }

    pub fn with_tls(tls: klamm_connect_api::remote::Tls, timeout_ms: u32) -> Self {
        Self::new(HttpOptions { tls, connect_timeout_ms: timeout_ms, read_timeout_ms: timeout_ms })
    }

    pub fn call(&self, method: Method, url: Uri, headers: HeaderMap, body: impl Into<Bytes>) -> Call {
        let (options, client) = (self.options.clone(), self.client.clone());
        Call::new(HttpCall {
            options,
            client,
            method,
            url,
            headers,
            body: body.into(),
            signature: self.signature.clone(),
        })
    }

    /// The response, unless there is none or its status is 429 or 503.
    pub fn response(&mut self, reply: Result<Reply, CallError>) -> Result<HttpReply, Trouble> {
        let response: HttpReply = destination::content(reply)?;
        self.client = Some(response.client.clone());
        if !matches!(response.status.as_u16(), 429 | 503) {
            return Ok(response);
        }
        let seconds = response.headers.get(RETRY_AFTER).and_then(|it| it.to_str().ok()?.parse::<u32>().ok());
        let delay_ms = seconds.unwrap_or(0).min(RETRY_AFTER_SECONDS_MAX) * 1_000;
        Err(Trouble::Unavailable { reason: describe(&response), delay_ms })
    }
}

pub fn describe(response: &HttpReply) -> String {
    let excerpt = String::from_utf8_lossy(&response.body[..response.body.len().min(EXCERPT_BYTES)]);
    format!("The server has responded with {}: {}", response.status, excerpt.trim())
}

/// For a segment of a path, or a value in a query or form.
pub fn encoded(bytes: &[u8]) -> String {
    percent_encode(bytes, RESERVED).to_string()
}

pub fn url(key: &str, text: &str) -> Result<Uri, ConfigError> {
    let invalid = |reason: &str| ConfigError::new(key, format!("The value of {key} {reason}"));
    let url = text.parse::<Uri>().ok().filter(|url| matches!(url.scheme_str(), Some("http" | "https")));
    match url {
        Some(url) if url.authority().is_some_and(|it| it.as_str().contains('@')) => {
            Err(invalid("must not contain credentials: use the connector's keys for them"))
        }
        Some(url) => Ok(url),
        None => Err(invalid("must be a URL that starts with http:// or https://")),
    }
}

/// A header value that `Debug` does not show.
pub fn secret(key: &str, text: &str) -> Result<HeaderValue, ConfigError> {
    let mut value = HeaderValue::from_str(text)
        .map_err(|_| ConfigError::new(key, format!("The value of {key} cannot be sent in an HTTP header")))?;
    value.set_sensitive(true);
    Ok(value)
}

pub fn basic(user: &str, password: &str) -> HeaderValue {
    secret("", &format!("Basic {}", STANDARD.encode(format!("{user}:{password}"))))
        .expect("Base64 is valid in a header")
}

/// A response of a server's model.
pub fn reply(status: u16, body: impl Into<Bytes>) -> HttpReply {
    HttpReply {
        client: Payload::new(()),
        status: status.try_into().expect("a status has three digits"),
        headers: HeaderMap::new(),
        body: body.into(),
    }
}
