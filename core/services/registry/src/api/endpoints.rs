//! The table of all endpoints. The router and the OpenAPI description both derive from it.

use bytes::Bytes;
use klamm_schema::Format;
use klamm_service::access::{Kind, Need, RouteAccess};
use klamm_service::http::header::{ALLOW, CONTENT_TYPE};
use klamm_service::http::{HeaderValue, StatusCode};
use klamm_service::routes::{RouteEntry, RouteError, RouteTable};
use klamm_service::{RequestHead, isolate};
use serde_json::json;

use super::call::Call;
use super::request::{Access, Request};
use super::response::{JSON, Response};
use super::{compatibility, delete, ids, openapi, register, settings, subjects};
use crate::error::{Code, Result};
use crate::model::record::Record;
use crate::model::subject::{self, DEFAULT_CONTEXT};
use crate::permissions::Operation;

#[derive(Debug)]
pub(crate) struct Endpoint {
    pub(super) method: &'static str,
    pub(super) path: &'static str,
    pub(super) query: &'static [&'static str],
    pub(crate) access: Access,
    /// On the subject or context in the path. Without one, the handler leaves out each subject that the caller may not read.
    permission: Option<Operation>,
    handler: fn(&mut Call<'_>) -> Result<Response>,
    pub(super) summary: &'static str,
    /// The schemas of the request body and of the response body in the description. Empty if there is no body.
    pub(super) bodies: (&'static str, &'static str),
}

/// The method and the path template of each endpoint, for the simulator.
#[doc(hidden)]
pub fn routes() -> impl Iterator<Item = (&'static str, &'static str)> {
    ENDPOINTS.iter().map(|endpoint| (endpoint.method, endpoint.path))
}

macro_rules! permission {
    (Each) => {
        None
    };
    ($operation:ident) => {
        Some(Operation::$operation)
    };
}

macro_rules! endpoints {
    ($(
        $method:ident $path:literal [$($query:ident)*] needs $permission:ident => $access:ident $handler:path,
        $summary:literal, $request:literal -> $response:literal;
    )*) => {
        pub(super) static ENDPOINTS: &[Endpoint] = &[$(Endpoint {
            method: stringify!($method),
            path: $path,
            query: &[$(stringify!($query)),*],
            access: Access::$access,
            permission: permission!($permission),
            handler: $handler,
            summary: $summary,
            bodies: ($request, $response),
        }),*];
    };
}

endpoints! {
    GET "/" [] needs Each => Constant root,
        "Check that the registry responds", "" -> "Empty";
    POST "/" [] needs Each => Constant root, "Check that the registry accepts POST", "" -> "Empty";
    GET "/openapi.json" [] needs Each => Constant description,
        "Get this description", "" -> "Empty";
    GET "/v1/metadata/id" [] needs Each => Read cluster,
        "Get the cluster id", "" -> "ClusterId";
    GET "/v1/metadata/version" [] needs Each => Constant version,
        "Get the server version", "" -> "ServerVersion";
    GET "/schemas/types" [] needs Each => Constant types,
        "List the schema types", "" -> "Names";
    GET "/schemas" [subjectPrefix aliases deleted latestOnly ruleType offset limit] needs Each => Read subjects::schemas,
        "List versions with their schemas", "" -> "Versions";
    GET "/schemas/ids/{id}" [subject format fetchMaxId] needs Each => Immutable ids::schema,
        "Get a schema by id", "" -> "Schema";
    GET "/schemas/ids/{id}/schema" [subject format] needs Each => Immutable ids::text,
        "Get the text of a schema by id", "" -> "Text";
    GET "/schemas/ids/{id}/subjects" [subject deleted offset limit] needs Each => Read ids::subjects,
        "List the subjects that have an id", "" -> "Names";
    GET "/schemas/ids/{id}/versions" [subject deleted offset limit] needs Each => Read ids::versions,
        "List the versions that have an id", "" -> "SubjectVersions";
    GET "/schemas/guids/{guid}" [format] needs Each => Immutable ids::by_guid,
        "Get a schema by guid", "" -> "Schema";
    GET "/schemas/guids/{guid}/ids" [] needs Each => Read ids::ids_of_guid,
        "List the ids of a guid", "" -> "ContextIds";
    GET "/subjects" [subjectPrefix deleted deletedOnly offset limit] needs Each => Read subjects::list,
        "List subjects", "" -> "Names";
    POST "/subjects/{subject}" [normalize deleted format] needs Read => Read register::look_up,
        "Look up a schema in a subject", "Submission" -> "Version";
    DELETE "/subjects/{subject}" [permanent] needs Delete => Write delete::subject,
        "Delete a subject", "" -> "Numbers";
    GET "/subjects/{subject}/metadata" [key value deleted format] needs Read => Read subjects::with_metadata,
        "Get the latest version with given metadata", "" -> "Version";
    GET "/subjects/{subject}/versions" [deleted deletedOnly offset limit] needs Read => Read subjects::versions,
        "List the versions of a subject", "" -> "Numbers";
    POST "/subjects/{subject}/versions" [normalize format] needs Write => RepeatableWrite register::register,
        "Register a schema", "Submission" -> "Version";
    GET "/subjects/{subject}/versions/{version}" [deleted format] needs Read => Read subjects::version,
        "Get a version", "" -> "Version";
    DELETE "/subjects/{subject}/versions/{version}" [permanent] needs Delete => Write delete::version,
        "Delete a version", "" -> "Number";
    GET "/subjects/{subject}/versions/{version}/schema" [deleted format] needs Read => Read subjects::version_text,
        "Get the text of a version", "" -> "Text";
    GET "/subjects/{subject}/versions/{version}/referencedby" [offset limit] needs Read => Read subjects::referenced_by,
        "List the ids that refer to a version", "" -> "Numbers";
    POST "/compatibility/subjects/{subject}/versions" [normalize verbose] needs Read => Read compatibility::test_subject,
        "Test a schema against a subject", "Submission" -> "Verdict";
    POST "/compatibility/subjects/{subject}/versions/{version}" [normalize verbose] needs Read => Read compatibility::test_version,
        "Test a schema against a version", "Submission" -> "Verdict";
    GET "/config" [defaultToGlobal] needs Each => Read settings::config,
        "Get the global settings", "" -> "Config";
    PUT "/config" [] needs Configure => RepeatableWrite settings::set_config,
        "Change the global settings", "ConfigChange" -> "ConfigChange";
    DELETE "/config" [] needs Configure => Write settings::delete_config,
        "Delete the global settings", "" -> "Config";
    GET "/config/{subject}" [defaultToGlobal] needs Read => Read settings::config,
        "Get a subject's settings", "" -> "Config";
    PUT "/config/{subject}" [] needs Configure => RepeatableWrite settings::set_config,
        "Change a subject's settings", "ConfigChange" -> "ConfigChange";
    DELETE "/config/{subject}" [] needs Configure => Write settings::delete_config,
        "Delete a subject's settings", "" -> "Config";
    GET "/mode" [defaultToGlobal] needs Each => Read settings::mode,
        "Get the global mode", "" -> "Mode";
    PUT "/mode" [force] needs Configure => RepeatableWrite settings::set_mode,
        "Set the global mode", "Mode" -> "Mode";
    DELETE "/mode" [recursive] needs Configure => Write settings::delete_mode,
        "Delete the global mode", "" -> "Mode";
    GET "/mode/{subject}" [defaultToGlobal] needs Read => Read settings::mode,
        "Get a subject's mode", "" -> "Mode";
    PUT "/mode/{subject}" [force] needs Configure => RepeatableWrite settings::set_mode,
        "Set a subject's mode", "Mode" -> "Mode";
    DELETE "/mode/{subject}" [recursive] needs Configure => Write settings::delete_mode,
        "Delete a subject's mode", "" -> "Mode";
    GET "/contexts" [contextPrefix offset limit] needs Each => Read subjects::contexts,
        "List contexts", "" -> "Names";
    DELETE "/contexts/{context}" [] needs Delete => RepeatableWrite delete::context,
        "Delete an empty context", "" -> "";
}

impl Endpoint {
    /// The response, and the records that must be committed before it is sent.
    pub(crate) fn execute(&self, mut call: Call<'_>) -> (Response, Vec<Record>) {
        // A handler only reads the state, and its records are dropped with its error.
        match isolate(|| (self.handler)(&mut call))
            .unwrap_or_else(|panic| Err(Code::Internal.because(panic.to_string())))
        {
            Ok(response) => (response, call.records),
            Err(error) => (error.into(), Vec::new()),
        }
    }
}

impl RouteEntry for Endpoint {
    fn method(&self) -> &'static str {
        self.method
    }

    fn path(&self) -> &'static str {
        self.path
    }
}

/// Finds the endpoint of a request. Every path is also available below `/contexts/{context}`.
pub(crate) fn route(
    head: Box<RequestHead>,
    body: Bytes,
) -> std::result::Result<(&'static Endpoint, Request), Response> {
    let segments = head.segments().ok_or_else(|| Code::BadRequest.because("The path is not valid UTF-8."))?;
    let (context, path) = match &*segments {
        [first, context, path @ ..] if first == "contexts" && !path.is_empty() => {
            (subject::context_name(context)?, path)
        }
        path => (DEFAULT_CONTEXT.to_owned(), path),
    };
    let endpoint = RouteTable::new(ENDPOINTS)
        .find(head.method.as_str(), path)
        .map_err(|error| without_endpoint(&head, error))?;
    let arguments = endpoint.parameters().map(|(index, name)| (name, path[index].to_string())).collect();
    Ok((endpoint, Request { head, body, context, arguments, declared: endpoint.query }))
}

/// The declaration of a request's endpoint. Handlers also check the targets of aliases and references.
pub(crate) fn declared(head: &RequestHead) -> RouteAccess {
    let Ok((endpoint, request)) = route(Box::new(head.clone()), Bytes::new()) else {
        return Need::Authentication.into();
    };
    let scope = match request.argument("context") {
        "" => request.scope(),
        context => {
            subject::qualify(&subject::context_name(context).unwrap_or_else(|_| DEFAULT_CONTEXT.into()), "")
        }
    };

    let need = endpoint.permission.map_or(Need::Authentication, |operation| {
        Need::Permission(operation.in_acls(), Kind::Subject.named(&scope))
    });
    RouteAccess { is_change: endpoint.access.is_write(), ..need.into() }
}

fn without_endpoint(head: &RequestHead, error: RouteError) -> Response {
    match error {
        RouteError::NotFound => Code::NotFound.because("HTTP 404 Not Found").into(),
        RouteError::MethodNotAllowed(mut allowed) => {
            allowed.extend(allowed.contains(&"GET").then_some("HEAD").into_iter().chain(["OPTIONS"]));
            let response = match head.method.as_str() {
                "OPTIONS" => Response::new(StatusCode::OK, ""),
                _ => Code::MethodNotAllowed.because("HTTP 405 Method Not Allowed").into(),
            };
            response.header(ALLOW, HeaderValue::try_from(allowed.join(", ")).expect("methods are ASCII"))
        }
    }
}

fn root(_: &mut Call<'_>) -> Result<Response> {
    Ok(Response::json(&json!({})))
}

fn description(_: &mut Call<'_>) -> Result<Response> {
    Ok(Response::json(&openapi::describe(ENDPOINTS)).header(CONTENT_TYPE, HeaderValue::from_static(JSON)))
}

fn cluster(call: &mut Call<'_>) -> Result<Response> {
    let clusters =
        json!({"kafka-cluster": call.cluster_id, "schema-registry-cluster": &*call.config.group_id});
    Ok(Response::json(&json!({"id": "", "scope": {"path": [], "clusters": clusters}})))
}

fn version(_: &mut Call<'_>) -> Result<Response> {
    Ok(Response::json(&json!({"version": env!("CARGO_PKG_VERSION"), "commitId": "unknown"})))
}

fn types(_: &mut Call<'_>) -> Result<Response> {
    Ok(Response::json(&Format::ALL.iter().map(|format| format.name()).collect::<Vec<_>>()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::api::Sources;

    #[test]
    fn a_panic_fails_its_request_and_writes_nothing() {
        let head = RequestHead::new("POST".parse().unwrap(), "/subjects/s/versions".parse().unwrap());
        let Ok((endpoint, request)) = route(Box::new(head), r#"{"schema":"\"int\""}"#.into()) else {
            panic!("no route")
        };
        let handler = |call: &mut Call<'_>| {
            let own = ENDPOINTS.iter().find(|endpoint| {
                endpoint.method == "POST" && endpoint.path == "/subjects/{subject}/versions"
            });
            (own.unwrap().handler)(call)?;
            panic!("after {} record", call.records.len().min(1))
        };

        let (state, mut parser, config) = Default::default();
        let sources = Sources {
            acls: None,
            state: &state,
            parser: &mut parser,
            config: &config,
            cluster_id: "c",
            skips_compatibility: false,
        };
        let (response, records) = Endpoint { handler, ..*endpoint }.execute(Call::new(&request, sources));
        assert_eq!((response.head.status.as_u16(), records.len()), (500, 0));
        assert!(str::from_utf8(&response.body).unwrap().contains("internal error: after 1 record"));
    }
}
