//! The OpenAPI description, from the table of endpoints.
//!
//! A type is a primitive, a name in [`TYPES`], `[T]` for an array, `<T>` for a v3 list, or `A|B` for an enumeration. A field
//! whose name ends with `?` is optional and may be null. `..T` includes the fields of `T`.

use klamm_service::routes::RouteEntry;
use serde_json::{Map, Value, json};

use crate::consumer::Operation;
use crate::formats::Format;
use crate::routes::{Action, ENDPOINTS, Endpoint};

const TYPES: &[(&str, &str)] = &[
    ("Error", "error_code:int message:string"),
    ("Header", "name:string value?:base64"),
    ("ProduceRecord", "key?:any value?:any partition?:int headers?:[Header]"),
    (
        "ProduceRequest",
        "records:[ProduceRecord] key_schema?:string key_schema_id?:int value_schema?:string value_schema_id?:int",
    ),
    ("ProduceOffset", "partition?:int offset?:long error_code?:int error?:string"),
    ("ProduceResponse", "offsets:[ProduceOffset] key_schema_id?:int value_schema_id?:int"),
    ("DataType", "BINARY|JSON|STRING|AVRO|JSONSCHEMA|PROTOBUF"),
    (
        "RecordData",
        "type?:DataType data?:any schema?:string schema_id?:int schema_version?:int subject?:string \
         subject_name_strategy?:TOPIC_NAME|RECORD_NAME|TOPIC_RECORD_NAME",
    ),
    ("Record", "partition_id?:int headers?:[Header] key?:RecordData value?:RecordData timestamp?:time"),
    ("DataResult", "type?:DataType size:int subject?:string schema_id?:int schema_version?:int"),
    (
        "Written",
        "cluster_id?:string topic_name?:string partition_id?:int offset?:long timestamp?:time key?:DataResult value?:DataResult",
    ),
    ("RecordResult", "error_code:int message?:string ..Written"),
    ("BatchEntry", "id:string ..Record"),
    ("RecordBatch", "entries:[BatchEntry]"),
    ("BatchSuccess", "id:string ..Written"),
    ("BatchFailure", "id:string ..Error"),
    ("RecordBatchResult", "successes:[BatchSuccess] failures:[BatchFailure]"),
    (
        "NewConsumer",
        "name?:string format?:binary|json|avro|jsonschema|protobuf auto.offset.reset?:earliest|latest|none \
         auto.commit.enable?:true|false isolation.level?:read_committed|read_uncommitted fetch.min.bytes?:int \
         consumer.request.timeout.ms?:int consumer.instance.timeout.ms?:int",
    ),
    ("ConsumerInstance", "instance_id:string base_uri:string"),
    (
        "ConsumedRecord",
        "..Position key?:any value?:any headers?:[Header] error_code?:int error?:string key_base64?:base64 value_base64?:base64",
    ),
    ("Subscription", "topics?:[string] topic_pattern?:string"),
    ("TopicPartition", "topic:string partition:int"),
    ("Partitions", "partitions?:[TopicPartition]"),
    ("Position", "..TopicPartition offset:long"),
    ("TimePosition", "..TopicPartition timestamp:time"),
    ("Positions", "offsets?:[Position] timestamps?:[TimePosition]"),
    ("CommittedOffset", "..Position metadata?:string"),
    ("Commit", "offsets?:[CommittedOffset]"),
    ("CommittedOffsets", "offsets:[CommittedOffset]"),
    ("BrokerIds", "brokers:[int]"),
    ("ReplicaV2", "broker:int leader:bool in_sync:bool"),
    ("PartitionV2", "partition:int leader:int replicas:[ReplicaV2]"),
    ("TopicV2", "name:string configs:object partitions:[PartitionV2]"),
    ("OffsetRange", "beginning_offset:long end_offset:long"),
    ("Metadata", "self:string resource_name?:string next?:string"),
    ("Link", "related:string"),
    ("Resource", "kind:string metadata:Metadata cluster_id:string"),
    (
        "Cluster",
        "..Resource controller?:Link acls:Link brokers:Link broker_configs:Link consumer_groups:Link topics:Link \
         partition_reassignments:Link",
    ),
    (
        "Broker",
        "..Resource broker_id:int host:string port:int rack?:string configs:Link partition_replicas:Link",
    ),
    (
        "Topic",
        "..Resource topic_name:string is_internal:bool replication_factor:int partitions_count:int partitions:Link \
         configs:Link partition_reassignments:Link",
    ),
    ("ReplicaAssignment", "partition_id:int broker_ids:[int]"),
    ("TopicConfig", "name:string value?:string"),
    (
        "NewTopic",
        "topic_name:string partitions_count?:int replication_factor?:int replicas_assignments?:[ReplicaAssignment] \
         configs?:[TopicConfig] validate_only?:bool",
    ),
    ("PartitionCount", "partitions_count:int"),
    ("OfPartition", "..Resource topic_name:string partition_id:int"),
    ("Partition", "..OfPartition leader?:Link replicas:Link reassignment:Link"),
    ("Replica", "..OfPartition broker_id:int is_leader:bool is_in_sync:bool broker:Link"),
    ("Reassignment", "..OfPartition adding_replicas:[int] removing_replicas:[int] replicas:Link"),
    ("Synonym", "name:string value?:string source:string"),
    (
        "Config",
        "..Resource topic_name?:string broker_id?:int config_type?:string ..Synonym is_default:bool is_read_only:bool \
         is_sensitive:bool synonyms:[Synonym]",
    ),
    ("ConfigValue", "value:string"),
    ("ConfigChange", "..TopicConfig operation?:SET|DELETE|APPEND|SUBTRACT"),
    ("ConfigChanges", "data:[ConfigChange] validate_only?:bool"),
    ("OfGroup", "..Resource consumer_group_id:string"),
    (
        "ConsumerGroup",
        "..OfGroup is_simple:bool partition_assignor:string state:string type:string coordinator?:Link consumers:Link \
         lag_summary:Link",
    ),
    ("Member", "consumer_id:string instance_id?:string client_id:string"),
    ("Consumer", "..OfGroup ..Member assignments:Link"),
    ("Assignment", "..OfGroup consumer_id:string topic_name:string partition_id:int partition:Link lag:Link"),
    (
        "Lag",
        "..OfGroup ..Member topic_name:string partition_id:int current_offset:long log_end_offset:long lag:long",
    ),
    (
        "LagSummary",
        "..OfGroup max_lag_consumer_id:string max_lag_instance_id?:string max_lag_client_id:string \
         max_lag_topic_name:string max_lag_partition_id:int max_lag:long total_lag:long max_lag_consumer?:Link \
         max_lag_partition:Link",
    ),
    ("AclResourceType", "ANY|TOPIC|GROUP|CLUSTER|TRANSACTIONAL_ID|DELEGATION_TOKEN|USER"),
    ("AclPatternType", "ANY|MATCH|LITERAL|PREFIXED"),
    (
        "AclOperation",
        "ANY|ALL|READ|WRITE|CREATE|DELETE|ALTER|DESCRIBE|CLUSTER_ACTION|DESCRIBE_CONFIGS|ALTER_CONFIGS|IDEMPOTENT_WRITE|\
         CREATE_TOKENS|DESCRIBE_TOKENS|TWO_PHASE_COMMIT",
    ),
    ("AclPermission", "ANY|ALLOW|DENY"),
    (
        "NewAcl",
        "resource_type:AclResourceType resource_name:string pattern_type:AclPatternType principal:string host:string \
         operation:AclOperation permission:AclPermission",
    ),
    ("NewAcls", "data:[NewAcl]"),
    ("Acl", "..Resource ..NewAcl"),
    ("DeletedAcls", "data:[Acl]"),
];

const ACL_SEARCH: &str = "resource_type?:AclResourceType resource_name?:string pattern_type?:AclPatternType \
     principal?:string host?:string operation?:AclOperation permission?:AclPermission";
const ACL_DELETION: &str = "resource_type:AclResourceType resource_name?:string pattern_type:AclPatternType \
     principal?:string host?:string operation:AclOperation permission:AclPermission";

pub(crate) fn document() -> Value {
    let mut paths = json!({});
    for endpoint in ENDPOINTS {
        paths[endpoint.path][endpoint.method.to_ascii_lowercase()] = operation(endpoint);
    }
    let schemas: Map<_, _> =
        TYPES.iter().map(|(name, text)| ((*name).to_owned(), definition(text))).collect();
    json!({
        "openapi": "3.1.0",
        "info": {"title": "Klamm REST proxy", "version": env!("CARGO_PKG_VERSION")},
        "security": [{}, {"basic": []}, {"bearer": []}],
        "paths": paths,
        "components": {
            "schemas": schemas,
            "securitySchemes": {
                "basic": {"type": "http", "scheme": "basic"},
                "bearer": {"type": "http", "scheme": "bearer"},
            },
        },
    })
}

fn operation(endpoint: &Endpoint) -> Value {
    let (request, status, response) = endpoint.types();
    let plain = [endpoint.media_type()];
    let embedded = Format::IN_V2.map(Format::media_type);
    let is_poll = matches!(endpoint.action, Action::Consumer(Operation::Poll));
    let words =
        endpoint.path.split(|it: char| !it.is_ascii_alphanumeric() && it != '-').filter(|it| !it.is_empty());
    let id: Vec<_> = [endpoint.method].into_iter().chain(words).collect();
    let mut operation = json!({
        "operationId": id.join("_").replace("_-_", "_all_").replace('-', "_").to_ascii_lowercase(),
        "summary": endpoint.summary,
        "tags": [if endpoint.is_v3() { "v3" } else { "v2" }],
        "parameters": parameters(endpoint, is_poll),
        "responses": {
            status: {"description": "Success"},
            "default": {"description": "Error", "content": content(&[plain[0], crate::request::JSON], "Error")},
        },
    });
    if !response.is_empty() {
        operation["responses"][status]["content"] =
            content(if is_poll { &embedded } else { &plain }, response);
    }
    if !request.is_empty() {
        let is_produce = matches!(endpoint.action, Action::ProduceV2);
        let content = content(if is_produce { &embedded } else { &plain }, request);
        operation["requestBody"] = json!({"required": is_produce || endpoint.is_v3(), "content": content});
    }
    operation
}

fn parameters(endpoint: &Endpoint, is_poll: bool) -> Vec<Value> {
    let in_path = endpoint.parameters().map(|(_, name)| {
        let kind = if matches!(name, "partition_id" | "broker_id") { "int" } else { "string" };
        json!({"name": name, "in": "path", "required": true, "schema": schema(kind)})
    });
    let query = match (endpoint.method, endpoint.path.ends_with("/acls")) {
        ("GET", true) => ACL_SEARCH,
        ("DELETE", true) => ACL_DELETION,
        _ if is_poll => "timeout?:int max_bytes?:long",
        _ => "",
    };
    let in_query = fields(query).into_iter().map(|(name, is_required, kind)| {
        json!({"name": name, "in": "query", "required": is_required, "schema": schema(kind)})
    });
    in_path.chain(in_query).collect()
}

fn content(media_types: &[&str], kind: &str) -> Value {
    Value::Object(media_types.iter().map(|it| ((*it).to_owned(), json!({"schema": schema(kind)}))).collect())
}

/// Name, whether it is required, and type.
fn fields(text: &str) -> Vec<(&str, bool, &str)> {
    let mut all = Vec::new();
    for field in text.split_whitespace() {
        if let Some((name, kind)) = field.split_once(':') {
            all.push((name.trim_end_matches('?'), !name.ends_with('?'), kind));
        } else {
            let included = TYPES.iter().find(|(name, _)| field.strip_prefix("..") == Some(name));
            all.extend(fields(included.expect("an included type is defined").1));
        }
    }
    all
}

fn definition(text: &str) -> Value {
    if !text.contains(':') && !text.contains("..") {
        return schema(text);
    }
    let (mut properties, mut required) = (Map::new(), Vec::new());
    for (name, is_required, kind) in fields(text) {
        let nullable = || json!({"anyOf": [schema(kind), {"type": "null"}]});
        properties.insert(name.to_owned(), if is_required { schema(kind) } else { nullable() });
        required.extend(is_required.then_some(name));
    }
    json!({"type": "object", "properties": properties, "required": required})
}

fn schema(kind: &str) -> Value {
    let inner = || &kind[1..kind.len() - 1];
    match kind {
        "any" => json!({}),
        "string" | "object" => json!({"type": kind}),
        "bool" => json!({"type": "boolean"}),
        "int" => json!({"type": "integer", "format": "int32"}),
        "long" => json!({"type": "integer", "format": "int64"}),
        "time" => json!({"type": "string", "format": "date-time"}),
        "base64" => json!({"type": "string", "format": "byte"}),
        _ if kind.starts_with('[') => json!({"type": "array", "items": schema(inner())}),
        _ if kind.starts_with('<') => {
            definition(&format!("kind:string metadata:Metadata data:[{}]", inner()))
        }
        _ if kind.contains('|') => json!({"type": "string", "enum": kind.split('|').collect::<Vec<_>>()}),
        _ => json!({"$ref": format!("#/components/schemas/{kind}")}),
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use klamm_service::RequestHead;

    use super::*;
    use crate::routes::find;

    #[test]
    fn the_description_and_the_router_have_the_same_operations() {
        let (document, mut ids) = (document(), BTreeSet::new());
        for (path, methods) in document["paths"].as_object().unwrap() {
            for (method, operation) in methods.as_object().unwrap() {
                let method = method.to_ascii_uppercase();
                let target = path.replace('{', "x").replace('}', "");
                let head = RequestHead::new(method.parse().unwrap(), target.parse().unwrap());
                let (endpoint, parameters) = find(&head).unwrap();
                assert_eq!((endpoint.method, endpoint.path), (method.as_str(), path.as_str()));
                let described =
                    operation["parameters"].as_array().unwrap().iter().filter(|it| it["in"] == "path");
                let described: Vec<_> = described.map(|it| it["name"].as_str().unwrap()).collect();
                assert_eq!(described, parameters.iter().map(|(name, _)| *name).collect::<Vec<_>>());
                assert!(operation["responses"][endpoint.status().as_str()].is_object());
                assert!(ids.insert(operation["operationId"].as_str().unwrap()), "{path}");
            }
        }
        assert_eq!(ids.len(), ENDPOINTS.len());
    }

    #[test]
    fn every_reference_is_defined() {
        let text = document().to_string();
        for rest in text.split("#/components/schemas/").skip(1) {
            let name = rest.split('"').next().unwrap();
            assert!(TYPES.iter().any(|(defined, _)| *defined == name), "{name}");
        }
    }
}
