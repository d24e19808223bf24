//! Responses and their media type.

use bytes::Bytes;
use klamm_service::http::header::{ACCEPT, CONTENT_TYPE};
use klamm_service::http::{HeaderMap, HeaderName, HeaderValue, StatusCode};
use klamm_service::{Body, Cx, ExchangeId, HttpEffect, ResponseHead};
use serde::Serialize;
use serde_json::json;

use super::Listing;
use crate::error::{ApiError, Code};
use crate::model::record::to_json;

pub(crate) const MEDIA_TYPE: &str = "application/vnd.schemaregistry.v1+json";
pub(crate) const JSON: &str = "application/json";
/// What a request body may be declared as. Browsers cannot send any of these to another origin without a preflight request.
pub(crate) const MEDIA_TYPES: [&str; 4] =
    [MEDIA_TYPE, "application/vnd.schemaregistry+json", JSON, "application/octet-stream"];

#[derive(Clone, Debug)]
pub(crate) struct Response {
    pub(crate) head: ResponseHead,
    pub(crate) body: Bytes,
    /// The chunks that follow `body`.
    pub(crate) rest: Option<Box<Listing>>,
}

impl Response {
    pub(crate) fn new(status: StatusCode, body: impl Into<Bytes>) -> Self {
        Self { head: ResponseHead::new(status), body: body.into(), rest: None }
    }

    /// See [`Code::Unfinished`].
    pub(crate) fn is_unfinished(&self) -> bool {
        self.head.status == Code::Unfinished.status()
    }

    pub(crate) fn json(value: &impl Serialize) -> Self {
        Self::new(StatusCode::OK, to_json(value))
    }

    pub(crate) fn header(self, name: HeaderName, value: HeaderValue) -> Self {
        Self { head: self.head.header(name, value), ..self }
    }

    /// The media type for a request with these headers.
    pub(crate) fn media_type(request: &HeaderMap) -> &'static str {
        let accepted = request.get(ACCEPT).and_then(|value| value.to_str().ok()).unwrap_or_default();
        MEDIA_TYPES[..3].iter().find(|name| accepted.contains(**name)).unwrap_or(&MEDIA_TYPE)
    }

    pub(crate) fn send(mut self, cx: &mut Cx<'_, ()>, id: ExchangeId, media_type: &'static str) {
        if !self.body.is_empty() && !self.head.headers.contains_key(CONTENT_TYPE) {
            self.head = self.head.content_type(media_type);
        }
        if self.rest.is_none() {
            return cx.respond_with(id, self.head, Body::Full(self.body));
        }

        cx.respond_with(id, self.head, Body::Streamed);
        cx.http(id, HttpEffect::Data(self.body));
    }
}

impl From<ApiError> for Response {
    fn from(error: ApiError) -> Self {
        let body = json!({"error_code": error.code as u16, "message": error.message});
        Self::new(error.code.status(), to_json(&body))
    }
}
