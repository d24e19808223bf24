//! A web server, a search index and a Redis server, as far as the sinks use them.

use std::collections::BTreeMap;

use klamm_connect_api::{Call, Payload, Reply};
use klamm_connect_sinks::calls::{HttpCall, HttpReply, RedisCall, RedisCommand, RedisReply, RedisResult};
use klamm_service::CallError;
use klamm_service::http::{HeaderMap, Method, StatusCode};
use klamm_sim::random::Stream;
use klamm_sim_host::{Model, Origin};
use serde_json::{Value, json};

/// The chance of each kind of trouble in a write, in parts per million.
const TROUBLE_CHANCE: u32 = 80_000;
/// The trouble ends, because the backoff of a sink grows beyond the patience of a run.
const TROUBLES_MAX: u32 = 6;

/// Whether the server refuses the record with this number.
pub(super) fn is_refused(number: i64) -> bool {
    number % 11 == 3
}

pub(super) fn number(value: &Value) -> i64 {
    value["number"].as_i64().unwrap_or_else(|| panic!("{value} is no record"))
}

#[derive(Debug)]
pub(super) struct Server {
    random: Stream,
    troubles: u32,
    ignores_versions: bool,
    /// The numbers of the records that it has taken, in order, with repetitions.
    pub(super) received: Vec<i64>,
    /// The version and the number of each document, by its id.
    pub(super) documents: BTreeMap<String, (i64, i64)>,
    /// A record whose document has replaced a newer one.
    pub(super) regression: Option<i64>,
    pub(super) stores: super::stores::Stores,
}

impl Server {
    pub(super) fn new(random: Stream, ignores_versions: bool) -> Self {
        Self {
            random,
            troubles: 0,
            ignores_versions,
            received: Vec::new(),
            documents: BTreeMap::new(),
            regression: None,
            stores: Default::default(),
        }
    }

    pub(super) fn has_trouble(&mut self) -> bool {
        let has_trouble = self.troubles < TROUBLES_MAX && self.random.chance(TROUBLE_CHANCE);
        self.troubles += u32::from(has_trouble);
        has_trouble
    }

    fn http(&mut self, call: &HttpCall) -> (u16, Value) {
        if call.method != Method::POST {
            return (200, json!({}));
        }
        if self.has_trouble() {
            return (*self.random.pick(&[408, 429, 500, 503]), json!({}));
        }

        let values =
            serde_json::Deserializer::from_slice(&call.body).into_iter().collect::<Result<Vec<Value>, _>>();
        let values = values.expect("a body is JSON");
        if call.url.path() == "/_bulk" {
            let items: Value = values
                .chunks(2)
                .map(|lines| json!({"index": self.index(&lines[0]["index"], number(&lines[1]))}))
                .collect();
            return (200, json!({"items": items}));
        }

        let numbers: Vec<i64> = values[0].as_array().unwrap_or(&values).iter().map(number).collect();
        if numbers.iter().any(|number| is_refused(*number)) {
            return (422, json!({}));
        }
        self.received.extend(numbers);
        (200, json!({}))
    }

    /// The result of one action of a bulk request.
    fn index(&mut self, action: &Value, number: i64) -> Value {
        let error = |status: u16, kind: &str| json!({"status": status, "error": {"type": kind}});
        if self.has_trouble() {
            return error(429, "es_rejected_execution_exception");
        }
        if is_refused(number) {
            return error(400, "mapper_parsing_exception");
        }

        self.received.push(number);
        let version = action["version"].as_i64().filter(|_| !self.ignores_versions);
        let stored =
            self.documents.entry(action["_id"].as_str().expect("an id").to_owned()).or_insert((-1, -1));
        if version.is_some_and(|version| version <= stored.0) {
            return error(409, "version_conflict_engine_exception");
        }
        self.regression = self.regression.or((number < stored.1).then_some(number));
        *stored = (version.unwrap_or(stored.0 + 1), number);
        json!({"status": 200})
    }

    fn redis(&mut self, commands: &[RedisCommand]) -> Vec<RedisResult> {
        let mut is_full = false;
        let execute = |command: &RedisCommand| {
            // The probe sends commands without arguments.
            let [_set, _key, value] = &command[..] else { return RedisResult::Other };
            let number = number(&serde_json::from_slice(value).expect("a value is JSON"));
            is_full = is_full || self.has_trouble();
            if is_full || is_refused(number) {
                return RedisResult::Error(
                    if is_full { "OOM command not allowed" } else { "ERR the value is refused" }.into(),
                );
            }
            self.received.push(number);
            RedisResult::Other
        };
        commands.iter().map(execute).collect()
    }
}

impl Model for Server {
    type Call = Call;
    type Reply = Reply;

    fn is_local(call: &Call) -> bool {
        call.get::<klamm_connect_sinks::calls::Computation>().is_some()
    }

    fn execute(&mut self, _: &Origin, call: Call) -> Result<Reply, CallError> {
        if let Some(result) = self.execute_in_store(&call) {
            return result;
        }
        let before = self.received.len();
        let reply = if let Some(call) = call.get::<RedisCall>() {
            Reply::new(RedisReply { connection: Payload::new(()), results: self.redis(&call.commands) })
        } else {
            let (status, body) = self.http(call.get().expect("a call of a sink"));
            let status = StatusCode::from_u16(status).expect("a status");
            Reply::new(HttpReply {
                client: Payload::new(()),
                status,
                headers: HeaderMap::new(),
                body: body.to_string().into(),
            })
        };

        let is_lost = self.received.len() > before && self.has_trouble();
        if is_lost { Err(CallError::Unknown("the connection was lost".into())) } else { Ok(reply) }
    }
}
