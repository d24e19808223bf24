//! Requests to the API server, and HTTP requests with JSON in general.

use std::fmt;
use std::time::Duration;

use bytes::Bytes;
use klamm_service::http::header::{ACCEPT, AUTHORIZATION, CONTENT_TYPE};
use klamm_service::http::{HeaderMap, HeaderName, HeaderValue, Method};
use klamm_service::{Body, Collected, Cx, ExchangeId, RequestHead};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use serde_json::{Value, json};

use super::{Key, Kind, Object};
use crate::call::Call;
use crate::json::Json as _;

const RESERVED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_');

/// Text as one segment of a path, or as the value of a query parameter.
pub(crate) fn encoded(text: &str) -> impl fmt::Display {
    utf8_percent_encode(text, RESERVED)
}

/// An HTTP request with an optional JSON body.
#[derive(Clone, Debug)]
pub(crate) struct HttpRequest {
    pub(crate) method: Method,
    pub(crate) url: String,
    pub(crate) headers: HeaderMap,
    pub(crate) body: Bytes,
}

impl HttpRequest {
    pub(crate) fn new(method: Method, url: String) -> Self {
        let headers = HeaderMap::from_iter([(ACCEPT, HeaderValue::from_static("application/json"))]);
        Self { method, url, headers, body: Bytes::new() }
    }

    pub(crate) fn json(self, body: &Value) -> Self {
        Self { body: body.to_string().into(), ..self.header(CONTENT_TYPE, "application/json") }
    }

    /// Adds a header, unless the value is empty or invalid.
    pub(crate) fn header(mut self, name: HeaderName, value: &str) -> Self {
        if let Some(mut value) = HeaderValue::from_str(value).ok().filter(|value| !value.is_empty()) {
            value.set_sensitive(name == AUTHORIZATION);
            self.headers.insert(name, value);
        }
        self
    }

    pub(crate) fn send(self, cx: &mut Cx<'_, Call>, timeout_ms: u32) -> Result<ExchangeId, String> {
        let uri = self.url.parse().map_err(|error| format!("{} is not a valid URL: {error}", self.url))?;
        let mut head = RequestHead::new(self.method, uri);
        (head.headers, head.timeout) = (self.headers, Duration::from_millis(timeout_ms.into()));
        Ok(cx.request(head, Body::Full(self.body)))
    }
}

/// A complete response. A body that is not JSON becomes a JSON string.
#[derive(Clone)]
pub(crate) struct HttpResponse {
    pub(crate) status: u16,
    pub(crate) headers: HeaderMap,
    pub(crate) body: Value,
}

impl HttpResponse {
    pub(crate) fn of(collected: Collected) -> Result<Self, String> {
        match collected {
            Collected::Response(head, body) => {
                let text = |_| String::from_utf8_lossy(&body).trim().into();
                let body = serde_json::from_slice(&body).unwrap_or_else(text);
                Ok(Self { status: head.status.as_u16(), headers: head.headers, body })
            }
            Collected::Closed(reason) => Err(reason.to_string()),
            _ => Err("a request arrived in place of the response".into()),
        }
    }

    pub(crate) fn is_success(&self) -> bool {
        (200..300).contains(&self.status)
    }

    /// The error message of Kubernetes, Connect or the balancer, with the status.
    pub(crate) fn error(&self) -> String {
        let message = [&self.body["message"], &self.body["errorMessage"], &self.body];
        format!(
            "{} (HTTP {})",
            message.iter().find_map(|it| it.as_str()).unwrap_or("no message"),
            self.status
        )
    }
}

/// Hides the body, which may be a Secret.
impl fmt::Debug for HttpResponse {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "HTTP {}", self.status)
    }
}

/// A request to the API server. Reads are linearizable, and writes are conditional on the version of their object.
#[derive(Clone, Debug)]
pub(crate) enum ApiRequest {
    Get(Key),
    /// The objects of a kind in a namespace that match a label selector.
    List(Kind, String, String),
    Create(Object),
    Update(Object),
    UpdateStatus(Object),
    Delete(Object),
}

impl fmt::Display for ApiRequest {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Get(key) => write!(f, "get {key}"),
            Self::List(kind, namespace, _) => write!(f, "list {} in {namespace}", kind.plural()),
            Self::Create(object) => write!(f, "create {}", object.key()),
            Self::Update(object) => write!(f, "update {}", object.key()),
            Self::UpdateStatus(object) => write!(f, "update the status of {}", object.key()),
            Self::Delete(object) => write!(f, "delete {}", object.key()),
        }
    }
}

/// The address of the API server, and the operator's token.
#[derive(Clone)]
pub(crate) struct Api {
    pub(crate) server: String,
    pub(crate) token: String,
}

impl Api {
    /// A request for all objects of a kind. An empty namespace means all.
    pub(crate) fn collection(&self, method: Method, kind: Kind, namespace: &str, rest: &str) -> HttpRequest {
        let version = kind.api_version();
        let root = if version.contains('/') { "apis" } else { "api" };
        let scope = match namespace {
            "" => String::new(),
            _ => format!("/namespaces/{}", encoded(namespace)),
        };
        let request = HttpRequest::new(
            method,
            format!("{}/{root}/{version}{scope}/{}{rest}", self.server, kind.plural()),
        );
        match self.token.is_empty() {
            true => request,
            false => request.header(AUTHORIZATION, &format!("Bearer {}", self.token)),
        }
    }

    pub(crate) fn request(&self, request: &ApiRequest) -> HttpRequest {
        let one = |method, key: &Key, rest: &str| {
            self.collection(method, key.kind, &key.namespace, &format!("/{}{rest}", encoded(&key.name)))
        };
        match request {
            ApiRequest::Get(key) => one(Method::GET, key, ""),
            ApiRequest::List(kind, namespace, selector) => self.collection(
                Method::GET,
                *kind,
                namespace,
                &format!("?labelSelector={}", encoded(selector)),
            ),
            ApiRequest::Create(object) => {
                self.collection(Method::POST, object.key().kind, object.namespace(), "").json(object)
            }
            ApiRequest::Update(object) => one(Method::PUT, object.key(), "").json(object),
            ApiRequest::UpdateStatus(object) => one(Method::PUT, object.key(), "/status").json(object),
            ApiRequest::Delete(object) => one(Method::DELETE, object.key(), "")
                .json(&json!({"preconditions": {"uid": object.uid(), "resourceVersion": object.version()}})),
        }
    }
}

impl fmt::Debug for Api {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.server)
    }
}

/// The objects of a list. `None` if the body is not one, because an empty result would be a false statement.
pub(crate) fn items(kind: Kind, mut list: Value) -> Option<Vec<Object>> {
    match list.members().remove("items")? {
        Value::Array(items) => items.into_iter().map(|item| Object::new(kind, item)).collect(),
        Value::Null => Some(Vec::new()),
        _ => None,
    }
}
