//! A request that has no response yet, and what handlers read from it.

use std::cell::Cell;
use std::sync::Arc;

use bytes::Bytes;
use klamm_client::admin::{AdminCall, AdminReply};
use klamm_service::http::header::{CONTENT_TYPE, HOST, RETRY_AFTER, WWW_AUTHENTICATE};
use klamm_service::http::{HeaderName, HeaderValue, StatusCode};
use klamm_service::routes::BASIC_CHALLENGE;
use klamm_service::{ClientId, Cx, ExchangeId, HttpEffect, RequestHead, ResponseHead};
use klamm_wire::Str;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, PercentEncode, utf8_percent_encode};
use serde::de::DeserializeOwned;
use serde_json::Value;

use crate::config::Config;
use crate::consumer::Search;
use crate::error::{Code, Error, Step, Stop};
use crate::produce::{Batch, Results, Stream};
use crate::routes::Endpoint;

pub(crate) const JSON: &str = "application/json";
pub(crate) const V2: &str = "application/vnd.kafka.v2+json";
pub(crate) const BYTE_ORDER_MARK: &[u8] = "\u{feff}".as_bytes();
/// The longest string that Kafka's protocol can carry.
pub(crate) const TEXT_BYTES_MAX: usize = i16::MAX as usize;

#[derive(Clone, Debug)]
pub(crate) struct Request {
    pub(crate) id: ExchangeId,
    pub(crate) arrived: klamm_service::Timestamp,
    pub(crate) head: Box<RequestHead>,
    pub(crate) endpoint: &'static Endpoint,
    pub(crate) parameters: Vec<(&'static str, Str)>,
    pub(crate) config: Arc<Config>,
    /// For a stream, the part that is not parsed yet.
    pub(crate) body: Vec<u8>,
    pub(crate) has_ended: bool,
    pub(crate) is_paused: bool,
    /// Its share of [`Config::buffered_bytes_max`].
    pub(crate) charged_bytes: usize,
    /// The memory that it holds besides its body.
    pub(crate) held_bytes: usize,
    /// The head of a streamed response has been sent.
    pub(crate) is_responding: bool,
    /// Whether Kafka lets the caller write to the topic in the path, once that is known.
    pub(crate) may_write: Option<bool>,
    pub(crate) session: ClientId,
    /// Empty until the session is authenticated.
    pub(crate) cluster_id: Str,
    pub(crate) is_https: bool,
    /// The consumer instance that it uses.
    pub(crate) instance: Option<ClientId>,
    pub(crate) calls: Calls,
    pub(crate) results: Results,
    pub(crate) work: Work,
}

/// The progress of a request.
#[derive(Clone, Debug)]
pub(crate) enum Work {
    New,
    Batch(Batch),
    Stream(Box<Stream>),
    Search(Box<Search>),
    /// A consumer instance will respond.
    Delegated,
}

/// The admin calls of a request. A handler makes the same calls in the same order each time it runs.
#[derive(Clone, Debug, Default)]
pub(crate) struct Calls {
    pub(crate) replies: Vec<AdminReply>,
    pub(crate) next: Cell<usize>,
    pub(crate) is_waiting: bool,
}

impl Request {
    pub(crate) fn set_paused(&mut self, cx: &mut Cx<'_, ()>, is_paused: bool) {
        if std::mem::replace(&mut self.is_paused, is_paused) != is_paused {
            cx.http(self.id, if is_paused { HttpEffect::Pause } else { HttpEffect::Resume });
        }
    }

    /// The reply to a call, once it has arrived.
    pub(crate) fn call(&self, call: AdminCall) -> Step<&AdminReply> {
        let index = self.calls.next.replace(self.calls.next.get() + 1);
        self.calls.replies.get(index).ok_or_else(|| Stop::Call(Box::new(call)))
    }

    /// A parameter of the path, if the endpoint has it.
    pub(crate) fn optional(&self, name: &str) -> Option<&Str> {
        self.parameters.iter().find(|(key, _)| *key == name).map(|(_, value)| value)
    }

    pub(crate) fn parameter(&self, name: &str) -> &Str {
        self.optional(name).expect("the endpoint's path has this parameter")
    }

    /// A parameter of the path that is a broker id or a partition.
    pub(crate) fn number(&self, name: &str, missing: Code) -> Result<i32, Error> {
        let text = self.parameter(name);
        let number = text.parse().ok().filter(|number| *number >= 0);
        number.ok_or_else(|| missing.because(format_args!("{name} must be a number from 0, not '{text}'")))
    }

    pub(crate) fn topic(&self) -> Result<&Str, Error> {
        let topic = self.parameter("topic_name");
        check_topic(topic, Code::NO_TOPIC).map(|()| topic)
    }

    /// Rejects the topic of the owners, whose records decide where requests and their credentials are forwarded.
    pub(crate) fn check_not_reserved(&self, topic: &Str) -> Result<(), Error> {
        if self.config.owners_topic.as_ref() == Some(topic) {
            return Err(Code::AUTHORIZATION.because(format_args!("topic {topic} is reserved for the proxy")));
        }
        Ok(())
    }

    pub(crate) fn query(&self, name: &str) -> Option<Str> {
        self.head.query(name).next().map(|value| Str::from(&*value))
    }

    pub(crate) fn header(&self, name: &HeaderName) -> Option<&str> {
        self.head.headers.get(name)?.to_str().ok()
    }

    /// The media type of the body, in lower case and without parameters.
    pub(crate) fn content_type(&self) -> Option<String> {
        Some(self.header(&CONTENT_TYPE)?.split(';').next()?.trim().to_ascii_lowercase())
    }

    /// Requires a JSON media type. A web page cannot send one to another origin without that origin's consent.
    pub(crate) fn check_is_json(&self) -> Result<(), Error> {
        if self.content_type().is_some_and(|it| it == JSON || it.ends_with("+json")) {
            return Ok(());
        }
        Err(Code::MEDIA_TYPE.because(format_args!("set Content-Type to {}", self.endpoint.media_type())))
    }

    pub(crate) fn text(&self) -> Result<&str, Error> {
        utf8(self.body.strip_prefix(BYTE_ORDER_MARK).unwrap_or(&self.body))
    }

    /// The body of a request that carries no records. An empty one counts as `{}`.
    pub(crate) fn json<T: DeserializeOwned>(&self) -> Result<T, Error> {
        let value = match self.text()?.trim() {
            "" | "null" => Value::Object(Default::default()),
            text => {
                self.check_is_json()?;
                serde_json::from_str(text).map_err(|error| Error::of_json(&error))?
            }
        };
        if has_long_text(&value) {
            return Err(Code::INVALID.because(format_args!("a string has more than {TEXT_BYTES_MAX} bytes")));
        }
        serde_json::from_value(value).map_err(|error| Error::of_json(&error))
    }

    /// The URL under which the client has reached the proxy or its load balancer. It is used only in responses.
    pub(crate) fn base_url(&self) -> String {
        let named = |name| self.header(&HeaderName::from_static(name)).and_then(|it| it.split(',').next());
        let is_https = named("x-forwarded-proto").map_or(self.is_https, |it| it.trim() == "https");
        let is_host =
            |host: &&str| host.bytes().all(|it| it.is_ascii_alphanumeric() || b"-._:[]".contains(&it));
        let host = named("x-forwarded-host").or(self.header(&HOST)).filter(is_host).unwrap_or("localhost");
        format!("{}://{host}", if is_https { "https" } else { "http" })
    }

    /// The endpoint's successful response. `null` stands for no body.
    pub(crate) fn respond(&self, body: &Value) -> Response {
        let status = self.endpoint.status();
        match body {
            Value::Null => Response::empty(status),
            _ => Response::new(status, self.endpoint.media_type(), body.to_string()),
        }
    }
}

#[derive(Clone, Debug)]
pub(crate) struct Response {
    pub(crate) head: ResponseHead,
    pub(crate) body: Bytes,
}

impl Response {
    pub(crate) fn new(status: StatusCode, content_type: &'static str, body: impl Into<Bytes>) -> Self {
        Self { head: ResponseHead::new(status).content_type(content_type), body: body.into() }
    }

    pub(crate) fn empty(status: StatusCode) -> Self {
        Self { head: ResponseHead::new(status), body: Bytes::new() }
    }

    pub(crate) fn error(content_type: &'static str, error: &Error) -> Self {
        let response = Self::new(error.code.status(), content_type, error.to_json().to_string());
        match error.code {
            Code::AUTHENTICATION => response.with(WWW_AUTHENTICATE, BASIC_CHALLENGE),
            Code::OVERLOADED | Code::RETRIABLE => response.with(RETRY_AFTER, "1"),
            _ => response,
        }
    }

    pub(crate) fn with(self, name: HeaderName, value: &'static str) -> Self {
        Self { head: self.head.header(name, HeaderValue::from_static(value)), ..self }
    }
}

pub(crate) fn utf8(bytes: &[u8]) -> Result<&str, Error> {
    str::from_utf8(bytes)
        .map_err(|error| Code::BAD_REQUEST.because(format_args!("the request is not UTF-8: {error}")))
}

/// Rejects a name that no topic can have, before a client starts to request its metadata.
pub(crate) fn check_topic(name: &str, code: Code) -> Result<(), Error> {
    let is_legal = name.bytes().all(|it| it.is_ascii_alphanumeric() || b"._-".contains(&it));
    if is_legal && (1..=249).contains(&name.len()) && name != "." && name != ".." {
        return Ok(());
    }
    Err(code.because(format_args!(
        "a topic name has 1 to 249 letters, digits, '.', '_' and '-', unlike '{name}'"
    )))
}

/// A text as one segment of a path, or as the value of a query parameter or a header.
pub(crate) fn encode(text: &str) -> PercentEncode<'_> {
    const RESERVED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'_').remove(b'.').remove(b'~');
    utf8_percent_encode(text, RESERVED)
}

/// The parser limits the depth of a value.
fn has_long_text(value: &Value) -> bool {
    match value {
        Value::String(text) => text.len() > TEXT_BYTES_MAX,
        Value::Array(items) => items.iter().any(has_long_text),
        Value::Object(fields) => fields.values().any(has_long_text),
        _ => false,
    }
}
