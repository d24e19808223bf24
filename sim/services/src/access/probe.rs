//! The requests of users, and the permissions that the manual requires for each.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use klamm_service::RequestHead;
use klamm_service::http::header::{AUTHORIZATION, CONTENT_TYPE};
use klamm_service::http::{HeaderName, HeaderValue, Method};
use klamm_sim_host::conversation::head;
use klamm_sql_sim::servers;
use serde_json::{Value, json};

use super::{PASSWORDS, TEAMS, USERS};
use crate::connect::workers::worker_name;
use crate::registry::instance_name;

/// Tells the checker which probe a request is.
const HEADER: HeaderName = HeaderName::from_static("probe");

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Action {
    PushQuery,
    CreateQuery,
    RegisterSchema,
    ListSubjects,
    Produce,
    PutConnector,
    ReadConnector,
    ReadBalancer,
}

impl Action {
    pub(super) const ALL: [Self; 8] = [
        Self::PushQuery,
        Self::CreateQuery,
        Self::RegisterSchema,
        Self::ListSubjects,
        Self::Produce,
        Self::PutConnector,
        Self::ReadConnector,
        Self::ReadBalancer,
    ];
}

/// The user, the password and the team are indexes.
#[derive(Clone, Copy, Debug)]
pub(super) struct Probe {
    pub(super) action: Action,
    pub(super) user: usize,
    pub(super) password: usize,
    pub(super) team: usize,
    pub(super) serial: usize,
}

pub(super) fn with_login(head: RequestHead, (user, password): (&str, &str)) -> RequestHead {
    let value = format!("Basic {}", STANDARD.encode(format!("{user}:{password}")));
    head.header(AUTHORIZATION, value.try_into().expect("it is ASCII"))
}

impl Probe {
    pub(super) fn of(head: &RequestHead) -> Option<Self> {
        let [action, user, password, team, serial]: [usize; 5] =
            serde_json::from_slice(head.headers.get(HEADER)?.as_bytes()).ok()?;
        Some(Self { action: Action::ALL[action], user, password, team, serial })
    }

    pub(super) fn name(self) -> &'static str {
        USERS[self.user]
    }

    /// Everything that the request stores contains this.
    pub(super) fn marker(self) -> String {
        format!("mark{}x{}x{}x", self.action as usize, self.user, self.serial)
    }

    pub(super) fn needs(self) -> Vec<String> {
        let (team, user) = (TEAMS[self.team], self.name());
        let reads = vec![format!("Read sql:{team}_in"), format!("Read topic:{team}-in")];
        match self.action {
            Action::PushQuery => reads,
            // A repeated statement only finds that its stream exists. The check of owners covers the topics.
            Action::CreateQuery => vec![reads[0].clone(), format!("Create sql:{team}_{user}")],
            Action::RegisterSchema => vec![format!("Write subject:{team}-{}", self.marker())],
            Action::ListSubjects => Vec::new(),
            Action::Produce => {
                vec![format!("Write topic:{team}-out"), format!("Write subject:{team}-out-value")]
            }
            Action::PutConnector => vec![format!("Alter connector:{team}-sink")],
            Action::ReadConnector => vec![format!("Describe connector:{team}-sink")],
            Action::ReadBalancer => vec!["Describe service:balancer".into()],
        }
    }

    /// The permissions without which it may be refused, besides those that it needs.
    pub(super) fn may_need(self) -> Vec<String> {
        let team = TEAMS[self.team];
        match self.action {
            Action::CreateQuery => {
                vec![format!("Read topic:{team}-in"), format!("Write topic:{team}-{}", self.name())]
            }
            Action::PutConnector => vec![format!("Read topic:{team}-in")],
            Action::Produce => vec![format!("Read subject:{team}-out-value")],
            _ => Vec::new(),
        }
    }

    pub(super) fn request(self, instance: u32) -> (RequestHead, String) {
        let (method, process, path, body) = self.parts(instance);
        let media_type = if self.action == Action::Produce {
            "application/vnd.kafka.avro.v2+json"
        } else {
            "application/json"
        };
        let numbers = json!([self.action as usize, self.user, self.password, self.team, self.serial]);

        let head = with_login(head(method, &process, &path), (self.name(), PASSWORDS[self.password]))
            .header(CONTENT_TYPE, HeaderValue::from_static(media_type))
            .header(HEADER, numbers.to_string().try_into().expect("it is ASCII"));
        (head, if body.is_null() { String::new() } else { body.to_string() })
    }

    fn parts(self, instance: u32) -> (Method, String, String, Value) {
        let (team, user, marker) = (TEAMS[self.team], self.name(), self.marker());
        let (registry, worker, sql) =
            (instance_name(instance), worker_name(instance), servers::name(instance));
        let schema = json!({"type": "record", "name": "R", "fields": [{"name": marker, "type": "string", "default": ""}]}).to_string();

        match self.action {
            Action::PushQuery => {
                let query = format!("SELECT * FROM {team}_in EMIT CHANGES LIMIT 50;");
                (Method::POST, sql, "/query-stream".into(), json!({"sql": query}))
            }
            Action::CreateQuery => {
                let statement = format!(
                    "CREATE STREAM IF NOT EXISTS {team}_{user} WITH (KAFKA_TOPIC='{team}-{user}') AS SELECT * FROM {team}_in;"
                );
                (Method::POST, sql, "/ksql".into(), json!({"ksql": statement}))
            }
            Action::RegisterSchema => (
                Method::POST,
                registry,
                format!("/subjects/{team}-{marker}/versions?{marker}"),
                json!({"schema": schema}),
            ),
            Action::ListSubjects => (Method::GET, registry, "/subjects".into(), Value::Null),
            Action::Produce => {
                let body = json!({"value_schema": schema, "records": [{"value": {&marker: marker}}]});
                (Method::POST, "proxy".into(), format!("/topics/{team}-out"), body)
            }
            Action::PutConnector => {
                let config = json!({"connector.class": "ReportingSink", "topics": format!("{team}-in"), "editor": user, "marker": marker});
                (Method::PUT, worker, format!("/connectors/{team}-sink/config?{marker}"), config)
            }
            Action::ReadConnector => {
                (Method::GET, worker, format!("/connectors/{team}-sink/config"), Value::Null)
            }
            Action::ReadBalancer => (
                Method::GET,
                "balancer-0".into(),
                "/kafkacruisecontrol/user_tasks?json=true".into(),
                Value::Null,
            ),
        }
    }
}
