//! The paths of the API, and the bodies of its requests.

use klamm_common::types::Offset;
use klamm_service::RequestHead;
use klamm_service::access::{Need, Operation, RouteAccess};
use klamm_service::http::HeaderValue;
use klamm_service::http::header::{ACCEPT, HOST, ORIGIN, UPGRADE};
use klamm_service::routes::{RouteError, RouteTable};
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::{Map, Value};

use crate::config::Config;
use crate::error::{Code, Error};
use crate::job::JSON;
use crate::node::{REPORTS_PATH, STATE_PATH};
use crate::results::{DELIMITED, Shape};

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Path {
    Root,
    Ksql,
    Query,
    QueryStream,
    WebSocket,
    Inserts,
    CloseQuery,
    Terminate,
    Info,
    Health,
    Metadata,
    MetadataId,
    ClusterStatus,
    /// With a command id, or else of all commands.
    Status(Option<String>),
    Property(String),
    State,
    Reports,
}

/// Gets the segments of the path.
type Parser = fn(&[&str]) -> Path;

const ROUTES: RouteTable<(&str, &str, Parser)> = RouteTable::new(ENDPOINTS);

const ENDPOINTS: &[(&str, &str, Parser)] = &[
    ("GET", "/", |_| Path::Root),
    ("POST", "/ksql", |_| Path::Ksql),
    ("POST", "/query", |_| Path::Query),
    ("POST", "/query-stream", |_| Path::QueryStream),
    ("POST", "/inserts-stream", |_| Path::Inserts),
    ("POST", "/close-query", |_| Path::CloseQuery),
    ("POST", "/ksql/terminate", |_| Path::Terminate),
    ("GET", "/ws/query", |_| Path::WebSocket),
    ("GET", "/info", |_| Path::Info),
    ("GET", "/healthcheck", |_| Path::Health),
    ("GET", "/v1/metadata", |_| Path::Metadata),
    ("GET", "/v1/metadata/id", |_| Path::MetadataId),
    ("GET", "/clusterStatus", |_| Path::ClusterStatus),
    ("GET", "/status", |_| Path::Status(None)),
    ("GET", "/status/{id...}", |path| Path::Status(Some(path[1..].join("/")))),
    ("GET", "/is_valid_property/{name}", |path| Path::Property(path[1].into())),
    ("POST", STATE_PATH, |_| Path::State),
    ("GET", REPORTS_PATH, |_| Path::Reports),
];

/// The method and the path template of each endpoint.
pub fn routes() -> impl Iterator<Item = (&'static str, &'static str)> {
    ENDPOINTS.iter().map(|(method, path, _)| (*method, *path))
}

impl Path {
    pub(crate) fn of(head: &RequestHead) -> Result<Self, Error> {
        let unknown = || Code::NOT_FOUND.because("the API has no such path; send statements to /ksql");
        let segments = head.segments().ok_or_else(unknown)?;
        let segments: Vec<&str> = segments.iter().map(|segment| &**segment).collect();

        // The root and the paths between servers have one spelling only.
        if matches!(segments[..], [] | ["klamm", ..])
            && !["/", STATE_PATH, REPORTS_PATH].contains(&head.uri.path())
        {
            return Err(unknown());
        }
        match ROUTES.find(head.method.as_str(), &segments) {
            Ok((_, _, parse)) => Ok(parse(&segments)),
            Err(RouteError::NotFound) => Err(unknown()),
            Err(RouteError::MethodNotAllowed(allowed)) => {
                Err(Code::METHOD.because(format_args!("this path needs the method {}", allowed.join(", "))))
            }
        }
    }

    /// What the host checks. Statements have [permissions of their own](crate::permissions).
    pub(crate) fn access(&self) -> RouteAccess {
        let on_server = |operation| Need::Permission(operation, crate::permissions::server());
        let need = match self {
            Self::Root
            | Self::Info
            | Self::Health
            | Self::Metadata
            | Self::MetadataId
            | Self::Property(_)
            | Self::Status(_)
            | Self::Ksql
            | Self::Query
            | Self::QueryStream
            | Self::WebSocket
            | Self::Inserts
            | Self::CloseQuery => Need::Authentication,
            Self::ClusterStatus => on_server(Operation::Describe),
            Self::Terminate => on_server(Operation::Alter),
            Self::State | Self::Reports => on_server(Operation::ClusterAction),
        };
        RouteAccess {
            need,
            is_change: matches!(self, Self::Ksql | Self::Terminate),
            audits_itself: *self == Self::Ksql,
            uses_kafka: !self.is_public() && !matches!(self, Self::State | Self::Reports),
        }
    }

    /// Whether it needs neither Kafka credentials nor a server that is ready.
    pub(crate) fn is_public(&self) -> bool {
        matches!(self, Self::Root | Self::Info | Self::Health | Self::Metadata | Self::MetadataId)
    }
}

/// The body of `/ksql`, `/query` and `/query-stream`.
#[derive(Clone, Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct SqlRequest {
    #[serde(alias = "sql")]
    pub(crate) ksql: String,
    #[serde(alias = "properties")]
    pub(crate) streams_properties: Option<Map<String, Value>>,
    pub(crate) session_variables: Option<Map<String, Value>>,
    pub(crate) command_sequence_number: Option<Offset>,
}

pub(crate) fn parse<T: DeserializeOwned>(body: &[u8]) -> Result<T, Error> {
    let body = body.strip_prefix("\u{feff}".as_bytes()).unwrap_or(body);
    serde_json::from_slice(body)
        .map_err(|error| Code::REQUEST.because(format_args!("invalid request: {error}")))
}

/// The request in the URL of a WebSocket.
pub(crate) fn of_websocket(head: &RequestHead) -> Result<SqlRequest, Error> {
    if !head.headers.contains_key(UPGRADE) {
        return Err(Code::REQUEST.because("this path needs a WebSocket; otherwise use /query-stream"));
    }
    let request = head
        .query("request")
        .next()
        .ok_or_else(|| Code::REQUEST.because("the parameter request is missing"))?;
    parse(request.as_bytes())
}

/// The shape for `/query-stream` and `/inserts-stream`, and whether the client has asked for lines by name.
pub(crate) fn accepted_shape(head: &RequestHead) -> (Shape, bool) {
    let values = head.headers.get_all(ACCEPT).iter().filter_map(|value| value.to_str().ok());
    let mut types =
        values.flat_map(|value| value.split(',')).filter_map(|it| Some(it.split(';').next()?.trim()));
    match types.find(|name| [JSON, DELIMITED, "*/*"].contains(name)) {
        Some(JSON) => (Shape::Array, false),
        name => (Shape::Lines, name == Some(DELIMITED)),
    }
}

/// The origin of a web page at another address, if it is allowed. The API takes any content type, so without this check every
/// page that the user visits could run statements.
pub(crate) fn foreign_origin(head: &RequestHead, config: &Config) -> Result<Option<HeaderValue>, Error> {
    let Some(value) = head.headers.get(ORIGIN) else { return Ok(None) };
    let origin = value.to_str().unwrap_or_default();
    let host = head.headers.get(HOST).and_then(|host| host.to_str().ok());
    if host.is_some() && origin.split_once("://").map(|(_, rest)| rest) == host {
        return Ok(None);
    }
    match config.allowed_origins.iter().any(|allowed| allowed == "*" || allowed == origin) {
        true => Ok(Some(value.clone())),
        false => {
            Err(Code::FORBIDDEN.because("the origin of this web page is not in access.control.allow.origin"))
        }
    }
}

#[cfg(test)]
mod tests {
    use klamm_service::http::Method;

    use super::*;

    fn post(path: &str, headers: &[(&'static str, &'static str)]) -> RequestHead {
        let head = RequestHead::new(Method::POST, path.parse().unwrap());
        headers
            .iter()
            .fold(head, |head, (name, value)| head.header(name.parse().unwrap(), value.parse().unwrap()))
    }

    #[test]
    fn the_first_known_type_chooses_the_shape() {
        for (accept, expected) in [
            ("application/json; charset=utf-8", (Shape::Array, false)),
            ("text/html, application/vnd.ksqlapi.delimited.v1, application/json", (Shape::Lines, true)),
            ("*/*", (Shape::Lines, false)),
        ] {
            assert_eq!(accepted_shape(&post("/query-stream", &[("accept", accept)])), expected, "{accept}");
        }
    }

    #[test]
    fn only_the_own_and_the_configured_origins_are_allowed() {
        let config = Config { allowed_origins: vec!["http://localhost:3000".into()], ..Config::default() };
        let check = |origin| {
            let head = post("/ksql", &[("host", "localhost:8088"), ("origin", origin)]);
            foreign_origin(&head, &config).ok().map(|foreign| foreign.is_some())
        };
        let origins = ["http://localhost:8088", "http://localhost:3000", "http://localhost:3001", "null"];
        assert_eq!(origins.map(check), [Some(false), Some(true), None, None]);
    }
}
