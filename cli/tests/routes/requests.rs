//! A valid request for each entry of the services' route tables, and for each kind of SQL statement. All aim at alice's objects.

use serde_json::{Value, json};

pub(super) const SCHEMA: &str =
    r#"{"type":"record","name":"Pay","fields":[{"name":"SALARY","type":["null","string"],"default":null}]}"#;

/// In an order in which each succeeds.
const STATEMENTS: &str = "SHOW STREAMS EXTENDED; SHOW TABLES EXTENDED; SHOW QUERIES EXTENDED; SHOW ALL TOPICS EXTENDED; SHOW TYPES; \
    SHOW CONNECTORS; DESCRIBE STREAMS; DESCRIBE payroll EXTENDED; DESCRIBE CONNECTOR `payroll`; EXPLAIN SELECT * FROM payroll; \
    INSERT INTO payroll VALUES ('1'); CREATE STREAM payroll_copy WITH (KAFKA_TOPIC='payroll-copy') AS SELECT * FROM payroll; \
    CREATE STREAM payroll_again WITH (KAFKA_TOPIC='payroll', VALUE_FORMAT='AVRO'); INSERT INTO payroll_copy SELECT * FROM payroll; \
    ALTER STREAM payroll_again ADD COLUMN more INT; PAUSE ALL; RESUME ALL; CREATE TYPE payroll_new AS INT; DROP TYPE payroll_type; \
    CREATE SOURCE CONNECTOR `payroll-sql` WITH ('connector.class'='Datagen', 'quickstart'='users', 'kafka.topic'='payroll-users', \
    'iterations'='1'); DROP CONNECTOR `payroll-sql`; TERMINATE ALL; DROP TABLE payroll_counts DELETE TOPIC";

#[derive(Clone, Debug)]
pub(super) struct Request {
    pub(super) service: &'static str,
    pub(super) method: &'static str,
    pub(super) path: String,
    pub(super) body: String,
}

impl Request {
    pub(super) fn new(service: &'static str, method: &'static str, path: &str, body: &Value) -> Self {
        Self {
            service,
            method,
            path: path.into(),
            body: if body.is_null() { String::new() } else { body.to_string() },
        }
    }

    pub(super) fn statement(text: &str) -> Self {
        Self::new("sql", "POST", "/ksql", &json!({"ksql": format!("{text};")}))
    }

    pub(super) fn media_type(&self) -> &'static str {
        if self.service == "rest" && !self.path.starts_with("/v3") {
            "application/vnd.kafka.avro.v2+json"
        } else {
            "application/json"
        }
    }

    pub(super) fn names_payroll(&self) -> bool {
        self.path.contains("payroll") || self.body.to_lowercase().contains("payroll")
    }

    /// Whether it needs the signature of a Connect worker, which no user has.
    pub(super) fn is_between_workers(&self) -> bool {
        self.service == "connect"
            && self.method != "GET"
            && (self.path.ends_with("/tasks") || self.path.ends_with("/fence"))
    }
}

pub(super) fn connector() -> Value {
    json!({"connector.class": "Datagen", "quickstart": "users", "kafka.topic": "payroll-salary", "iterations": "1"})
}

/// Those that remove something are last.
pub(super) fn all(cluster: &str, guid: &str) -> Vec<Request> {
    let tables: [(_, Vec<_>); 5] = [
        ("registry", klamm_registry::routes().collect()),
        ("rest", klamm_rest::routes().collect()),
        ("connect", klamm_connect::routes().collect()),
        ("sql", klamm_sql_server::routes().collect()),
        ("balancer", klamm_balancer::routes().collect()),
    ];

    let mut requests = Vec::new();
    for (service, routes) in tables {
        for (method, template) in routes {
            let path = path(service, &template.replace("{cluster_id}", cluster).replace("{guid}", guid));
            requests.push(Request::new(service, method, &path, &body(service, method, template)));
        }
        requests.push(Request::new(service, "GET", "/metrics", &Value::Null));
    }
    requests.extend(STATEMENTS.split("; ").map(Request::statement));
    requests.sort_by_key(|it| {
        (it.path == "/ksql/terminate", (it.method == "DELETE").then_some(usize::MAX - it.path.len()))
    });
    requests
}

fn path(service: &str, template: &str) -> String {
    if service == "balancer" {
        let arguments = match template {
            "add_broker" | "remove_broker" | "demote_broker" => "&brokerid=1&dryrun=false",
            "admin" => "&concurrent_leader_movements=7",
            _ => "",
        };
        return format!("/kafkacruisecontrol/{template}?json=true{arguments}");
    }

    let fill = |segment| match segment {
        "{name}" if template.contains("/topics/") => "retention.ms",
        "{name}" if service == "rest" => "log.retention.ms",
        "{name}" if service == "sql" => "auto.offset.reset",
        "{name}" | "{topic_name}" | "{group_name}" | "{consumer_group_id}" => "payroll",
        "{subject}" => "payroll-value",
        "{id...}" => "stream/%60PAYROLL%60/create",
        "{id}" | "{version}" | "{broker_id}" => "1",
        "{partition_id}" | "{task}" => "0",
        "{instance}" | "{consumer_id}" => "reader",
        "{context}" => ".other",
        "{plugin}" => "Datagen",
        "state" => "state?application=_confluent-ksql-default_query_CTAS_PAYROLL_COUNTS_1",
        "{logger}" => "root",
        "acls" => {
            "acls?resource_type=ANY&pattern_type=ANY&operation=ANY&permission=ANY&principal=User:viewer"
        }
        _ => segment,
    };
    let path = template.split('/').map(fill).collect::<Vec<_>>().join("/");
    assert!(!path.contains('{'), "{template} has a new parameter");
    path
}

fn body(service: &str, method: &str, template: &str) -> Value {
    let last = template.rsplit('/').find(|segment| !segment.starts_with('{')).unwrap_or_default();
    let schema = SCHEMA.replace("]}", r#",{"name":"MORE","type":"int","default":0}]}"#);
    let record = json!({"value": {"type": "AVRO", "schema": schema, "data": {"SALARY": null, "MORE": 1}}});
    let acl = json!({"resource_type": "TOPIC", "resource_name": "*", "pattern_type": "LITERAL", "principal": "User:other", "host": "*",
        "operation": "READ", "permission": "ALLOW"});
    let partitions = json!({"partitions": [{"topic": "payroll", "partition": 0}]});
    let key = if template.contains("/topics/") { "retention.ms" } else { "log.retention.ms" };

    match (service, method, last) {
        ("rest", "GET", "offsets") if template.starts_with("/consumers") => partitions,
        (_, "GET" | "DELETE", _) | ("balancer", ..) => Value::Null,

        ("registry", _, "subjects" | "versions") => json!({"schema": schema}),
        ("registry", _, "") => json!({}),
        ("registry", _, "config") => json!({"compatibility": "NONE"}),
        ("registry", _, "mode") => json!({"mode": "READWRITE"}),

        ("rest", "PATCH", "topics") => json!({"partitions_count": 1}),
        ("rest", _, "topics") if template.starts_with("/v3") => json!({"topic_name": "payroll-new"}),
        ("rest", _, "topics" | "partitions") => {
            json!({"value_schema": schema, "records": [{"value": record["value"]["data"]}]})
        }
        ("rest", _, "records") => record,
        ("rest", _, "records:batch") => json!({"entries": [{"id": "a", "value": record["value"]}]}),
        ("rest", _, "consumers") => json!({"name": "second", "format": "avro"}),
        ("rest", _, "offsets" | "positions") => {
            json!({"offsets": [{"topic": "payroll", "partition": 0, "offset": 0}]})
        }
        ("rest", _, "subscription") => json!({"topics": ["payroll"]}),
        ("rest", _, "assignments" | "beginning" | "end") => partitions,
        ("rest", _, "acls") => acl,
        ("rest", _, "acls:batch") => json!({"data": [acl]}),
        ("rest", _, "configs" | "broker-configs") => json!({"value": "99999999"}),
        ("rest", _, "configs:alter" | "broker-configs:alter") => {
            json!({"data": [{"name": key, "value": "99999999"}]})
        }

        ("connect", _, "connectors") => json!({"name": "payroll-new", "config": connector()}),
        ("connect", _, "config") => connector(),
        ("connect", _, "validate") => json!({"connector.class": "Datagen"}),
        ("connect", _, "tasks") => json!([connector()]),
        ("connect", _, "offsets") => json!({"offsets": [{"partition": {"task.id": 0}, "offset": null}]}),
        ("connect", _, "loggers") => json!({"level": "ERROR"}),
        ("connect", _, "pause" | "resume" | "stop" | "restart" | "reset" | "fence") => Value::Null,

        ("sql", _, "ksql") => json!({"ksql": "SHOW STREAMS;"}),
        ("sql", _, "query") => json!({"ksql": "PRINT 'payroll' FROM BEGINNING LIMIT 1;"}),
        ("sql", _, "query-stream") => json!({"sql": "SELECT * FROM payroll;"}),
        ("sql", _, "inserts-stream") => json!({"target": "payroll"}),
        ("sql", _, "close-query") => json!({"queryId": "none"}),
        ("sql", _, "terminate") => json!({}),
        ("sql", _, "state") => json!({"store": "aggregate", "partition": 0}),
        _ => panic!("{method} {template} of {service} needs a body here"),
    }
}
