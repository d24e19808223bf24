//! The users of the pipeline: one deploys the query, one moves partitions, and one consumes over HTTP.

use std::collections::BTreeMap;

use klamm_common::types::BrokerId;
use klamm_service::http::header::{ACCEPT, CONTENT_TYPE};
use klamm_service::http::{HeaderName, HeaderValue, Method, StatusCode};
use klamm_service::{Cx, Event, RequestHead, ResponseHead};
use klamm_sim_host::conversation::{Conversation, head};
use klamm_sql_sim::servers;
use serde_json::{Value, json};

use super::{CAPTURED, DOUBLED, SQL_SERVERS};

/// The event of the consumer for each record, whose JSON is in the field `record`.
pub(super) const CONSUMED: &str = "has consumed a record";

const TASK_HEADER: HeaderName = HeaderName::from_static("user-task-id");

/// The columns of the first stream come from the registry, so it is refused until a record has been captured.
const STATEMENTS: [&str; 2] = [
    "CREATE STREAM IF NOT EXISTS items WITH (KAFKA_TOPIC='db.public.items', FORMAT='AVRO');",
    "CREATE STREAM IF NOT EXISTS doubled WITH (KAFKA_TOPIC='doubled') AS \
     SELECT ROWKEY, id AS `id`, CASE WHEN `__OP` <> 'd' THEN 2 * `VALUE` END AS `value` FROM items;",
];

/// Whether a request has succeeded. The trace gets the text of a refusal.
fn has_succeeded(cx: &mut Cx<'_, ()>, response: Option<(&ResponseHead, &str)>) -> bool {
    let Some((head, body)) = response else { return false };
    if !head.status.is_success() {
        cx.observe(Event::info("was refused").with("body", body));
    }
    head.status.is_success()
}

/// Repeats each statement until it is acknowledged.
#[derive(Clone, Debug, Default)]
pub(super) struct Deployer {
    deployed: usize,
}

impl Conversation for Deployer {
    fn request(&mut self, cx: &mut Cx<'_, ()>) -> Option<(RequestHead, String)> {
        let server = servers::name(cx.rng.below(SQL_SERVERS.into()) as u32);
        Some((
            head(Method::POST, &server, "/ksql"),
            json!({"ksql": STATEMENTS.get(self.deployed)?}).to_string(),
        ))
    }

    fn on_response(&mut self, cx: &mut Cx<'_, ()>, response: Option<(&ResponseHead, &str)>) {
        self.deployed += usize::from(has_succeeded(cx, response));
    }
}

/// Has the balancer drain a broker and fill it again, or only move leaders if no broker can be spared.
#[derive(Clone, Debug)]
pub(super) struct Mover {
    /// The next one is the last.
    orders: Vec<String>,
    /// The id with which the balancer has accepted it, while its result is not ready.
    task: Option<HeaderValue>,
}

impl Mover {
    pub(super) fn new(brokers: Vec<BrokerId>) -> Self {
        let orders = match brokers[..] {
            [first, _, _, _, ..] => {
                vec![format!("add_broker?brokerid={first}"), format!("remove_broker?brokerid={first}")]
            }
            _ => vec!["rebalance?verbose=false".to_owned(), format!("demote_broker?brokerid={}", brokers[0])],
        };
        Self { orders, task: None }
    }
}

impl Conversation for Mover {
    fn request(&mut self, _: &mut Cx<'_, ()>) -> Option<(RequestHead, String)> {
        let path = format!("/kafkacruisecontrol/{}&json=true&dryrun=false", self.orders.last()?);
        let mut head = head(Method::POST, "balancer-0", &path);
        head.headers.extend(self.task.take().map(|id| (TASK_HEADER, id)));
        Some((head, String::new()))
    }

    fn on_response(&mut self, cx: &mut Cx<'_, ()>, response: Option<(&ResponseHead, &str)>) {
        match response.filter(|_| has_succeeded(cx, response)) {
            Some((head, _)) if head.status == StatusCode::ACCEPTED => {
                self.task = head.headers.get(TASK_HEADER).cloned()
            }
            Some(_) => _ = self.orders.pop(),
            None => {}
        }
    }
}

#[derive(Clone, Copy, Debug)]
enum Step {
    Create,
    Assign,
    Seek,
    Poll,
}

/// Reads both topics, and keeps its own positions. After any failure it takes a new instance, so it may miss no record.
#[derive(Clone, Debug)]
pub(super) struct Consumer {
    instance: u32,
    step: Step,
    positions: BTreeMap<(String, i64), i64>,
}

impl Consumer {
    pub(super) fn new(partitions: u32) -> Self {
        let partitions = (0..partitions.into())
            .flat_map(|index| [CAPTURED, DOUBLED].map(|topic| (topic.to_owned(), index)));
        Self {
            instance: 0,
            step: Step::Create,
            positions: partitions.map(|partition| (partition, 0)).collect(),
        }
    }

    fn on_records(&mut self, cx: &mut Cx<'_, ()>, body: &str) {
        for record in serde_json::from_str::<Vec<Value>>(body).expect("a poll returns an array") {
            let [partition, offset] =
                ["partition", "offset"].map(|key| record[key].as_i64().expect("a number"));
            self.positions
                .insert((record["topic"].as_str().expect("a name").to_owned(), partition), offset + 1);
            cx.observe(Event::debug(CONSUMED).with("record", record.to_string()));
        }
    }
}

impl Conversation for Consumer {
    fn request(&mut self, _: &mut Cx<'_, ()>) -> Option<(RequestHead, String)> {
        let name = format!("reader-{}", self.instance);
        let partitions =
            self.positions.keys().map(|(topic, index)| json!({"topic": topic, "partition": index}));
        let offsets = self
            .positions
            .iter()
            .map(|((topic, index), offset)| json!({"topic": topic, "partition": index, "offset": offset}));
        let of_instance = |path: &str| format!("/instances/{name}/{path}");
        let (path, body) = match self.step {
            Step::Create => {
                (String::new(), Some(json!({"name": name, "format": "avro", "auto.commit.enable": "false"})))
            }
            Step::Assign => {
                (of_instance("assignments"), Some(json!({"partitions": partitions.collect::<Value>()})))
            }
            Step::Seek => (of_instance("positions"), Some(json!({"offsets": offsets.collect::<Value>()}))),
            Step::Poll => (of_instance("records"), None),
        };

        let (method, header) =
            if body.is_some() { (Method::POST, CONTENT_TYPE) } else { (Method::GET, ACCEPT) };
        let head = head(method, "proxy", &format!("/consumers/readers{path}"));
        let head = head.header(header, HeaderValue::from_static("application/vnd.kafka.avro.v2+json"));
        Some((head, body.map(|body| body.to_string()).unwrap_or_default()))
    }

    fn on_response(&mut self, cx: &mut Cx<'_, ()>, response: Option<(&ResponseHead, &str)>) {
        let Some((_, body)) = response.filter(|_| has_succeeded(cx, response)) else {
            (self.instance, self.step) = (self.instance + 1, Step::Create);
            return;
        };
        match self.step {
            Step::Create => self.step = Step::Assign,
            Step::Assign => self.step = Step::Seek,
            Step::Seek => self.step = Step::Poll,
            Step::Poll => self.on_records(cx, body),
        }
    }
}
