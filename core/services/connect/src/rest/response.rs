//! Responses of the REST API.

use bytes::Bytes;
use klamm_connect_api::{ConfigError, Cx};
use klamm_service::http::header::{CONTENT_TYPE, WARNING};
use klamm_service::http::{HeaderName, HeaderValue, StatusCode};
use klamm_service::{Body, ExchangeId, ResponseHead};
use serde_json::{Value, json};

/// Clients reject responses with large heads. The log and the validation endpoint have all warnings.
const WARNING_HEADERS_MAX: usize = 10;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Response {
    pub(crate) head: Box<ResponseHead>,
    pub(crate) body: Bytes,
}

impl Response {
    pub(crate) fn empty(status: u16) -> Self {
        let status = StatusCode::from_u16(status).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR);
        Self { head: Box::new(ResponseHead::new(status)), body: Bytes::new() }
    }

    pub(crate) fn json(status: u16, value: &Value) -> Self {
        Self { body: value.to_string().into(), ..Self::empty(status) }
            .header(CONTENT_TYPE, "application/json")
    }

    pub(crate) fn ok(value: &Value) -> Self {
        Self::json(200, value)
    }

    pub(crate) fn error(status: u16, message: impl AsRef<str>) -> Self {
        Self::json(status, &json!({"error_code": status, "message": message.as_ref()}))
    }

    pub(crate) fn unknown_connector(name: &str) -> Self {
        Self::error(404, format!("Connector {name} not found"))
    }

    /// Characters that a header cannot have become question marks.
    pub(crate) fn header(mut self, name: HeaderName, text: &str) -> Self {
        let text = text.replace(|character| !matches!(character, ' '..='~'), "?");
        self.head.headers.append(name, HeaderValue::from_str(&text).expect("it is printable ASCII"));
        self
    }

    pub(crate) fn warnings(self, warnings: &[ConfigError]) -> Self {
        warnings.iter().take(WARNING_HEADERS_MAX).fold(self, |response, warning| {
            let text: String = warning.message.chars().take(300).collect();
            response
                .header(WARNING, &format!("299 - \"{}\"", text.replace('\\', "\\\\").replace('"', "\\\"")))
        })
    }

    /// The message of a response that is no success.
    pub(crate) fn failure(&self) -> Option<String> {
        (!self.head.status.is_success()).then(|| {
            let body: Value = serde_json::from_slice(&self.body).unwrap_or_default();
            body["message"].as_str().map_or_else(|| self.head.status.to_string(), str::to_owned)
        })
    }

    pub(crate) fn send(self, cx: &mut Cx<'_>, id: ExchangeId) {
        cx.respond_with(id, *self.head, Body::Full(self.body));
    }
}
