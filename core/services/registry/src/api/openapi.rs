//! The OpenAPI description: the table of endpoints, and the parameters and schemas in `components.json`.

use klamm_service::routes::RouteEntry;
use serde_json::{Map, Value, json};

use super::endpoints::Endpoint;
use super::request::Access;
use super::response::{JSON, MEDIA_TYPE};

pub(super) fn describe(endpoints: &[Endpoint]) -> Value {
    let mut paths = json!({});
    for endpoint in endpoints {
        paths[endpoint.path][endpoint.method.to_ascii_lowercase()] = operation(endpoint);
    }
    let components: Value = serde_json::from_str(include_str!("components.json")).expect("a test reads it");
    json!({
        "openapi": "3.0.3",
        "info": {
            "title": "Klamm schema registry",
            "version": env!("CARGO_PKG_VERSION"),
            "description": "Every path is also available below /contexts/{context}, for the subjects of that context.",
        },
        "security": [{}, {"basic": []}, {"bearer": []}],
        "paths": paths,
        "components": components,
    })
}

fn content(schema: &str) -> Value {
    let media = json!({"schema": {"$ref": format!("#/components/schemas/{schema}")}});
    json!({MEDIA_TYPE: media, JSON: media})
}

fn operation(endpoint: &Endpoint) -> Value {
    let in_path = endpoint.parameters().map(|(_, name)| format!("path.{name}"));
    let parameters = in_path.chain(endpoint.query.iter().map(|name| format!("query.{name}")));
    let parameters: Vec<Value> =
        parameters.map(|name| json!({"$ref": format!("#/components/parameters/{name}")})).collect();
    let words = endpoint.summary.split(' ').filter(|word| !["a", "an", "the"].contains(word));
    let id = words.map(|word| word.trim_end_matches("'s").to_ascii_lowercase()).collect::<Vec<_>>().join("_");
    let mut operation = json!({
        "operationId": id,
        "summary": endpoint.summary,
        "parameters": parameters,
        "responses": responses(endpoint),
    });
    if !endpoint.bodies.0.is_empty() {
        operation["requestBody"] = json!({"required": true, "content": content(endpoint.bodies.0)});
    }
    operation
}

fn responses(endpoint: &Endpoint) -> Map<String, Value> {
    let mut responses = Map::new();
    match endpoint.bodies.1 {
        "" => responses.insert("204".into(), json!({"description": "Success."})),
        schema => {
            responses.insert("200".into(), json!({"description": "Success.", "content": content(schema)}))
        }
    };
    let (has_body, reads) = (!endpoint.bodies.0.is_empty(), endpoint.access != Access::Constant);
    let errors = [
        (reads, "400", "The request is malformed."),
        (true, "401", "Authentication is required."),
        (reads, "403", "40301: the caller lacks a permission."),
        (
            reads,
            "404",
            "40401 subject, 40402 version, 40403 schema, 40404 to 40407 deletion state, 40408 level, 40409 mode.",
        ),
        (
            endpoint.access.is_write() && endpoint.bodies.0 == "Submission",
            "409",
            "40901: the schema is incompatible.",
        ),
        (has_body, "415", "The media type of the body is not supported."),
        (
            reads,
            "422",
            "42201 schema, 42202 version, 42203 level, 42204 mode, 42205 not permitted, 42206 referenced, \
             42208 subject, 42209 too large, 42210 rule set, 42211 context not empty.",
        ),
        (reads, "500", "50001 store, 50002 timeout, 50003 forwarding, 50004 no leader."),
    ];
    for (_, status, description) in errors.into_iter().filter(|(applies, ..)| *applies) {
        responses.insert(status.into(), json!({"description": description, "content": content("Error")}));
    }
    if has_body {
        responses.insert("413".into(), json!({"description": "The body exceeds the size limit."}));
    }
    responses
}
