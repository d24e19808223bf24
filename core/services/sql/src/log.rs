//! The processing log: a topic with one JSON record for each error at run time.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use klamm_streams_core::{ErrorHandler, ErrorKind, Failure, Response, TaskConfig};
use klamm_wire::Str;
use serde_json::{Value as Json, json};

use crate::settings::{FAIL_ON_DESERIALIZATION, Settings};

/// The field of `message` for each `type`.
const KINDS: [&str; 5] = [
    "deserializationError",
    "recordProcessingError",
    "productionError",
    "serializationError",
    "kafkaStreamsError",
];

/// What one record may cause through joins and windows, as a multiple of the memory for the state of the query.
const STEP_FACTOR: usize = 8;
/// That limit with the default memory. A smaller memory does not lower it, because state can go to the disk and results cannot.
const STEP_LIMIT_MIN: usize = 256 << 20;

/// Where queries report the records that they skip and the expressions that fail.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ProcessingLog {
    topic: Option<Str>,
    includes_rows: bool,
}

impl ProcessingLog {
    /// Reports nothing.
    pub fn off() -> Self {
        Self::default()
    }

    /// Writes to a topic, as part of the output of each task. With `includes_rows`, the entry of an unreadable record has its
    /// bytes.
    pub fn to_topic(topic: &str, includes_rows: bool) -> Self {
        Self { topic: Some(topic.into()), includes_rows }
    }

    /// Its topic, unless it is off.
    pub fn topic(&self) -> Option<&Str> {
        self.topic.as_ref()
    }

    /// The statement that declares a stream on the log's topic.
    pub fn statement(stream: &str, topic: &str) -> String {
        format!(
            "CREATE STREAM IF NOT EXISTS {stream} (logger STRING, level STRING, time BIGINT, message STRUCT<type INT, \
             deserializationError STRUCT<target STRING, errorMessage STRING, recordB64 STRING, cause ARRAY<STRING>, `topic` STRING>, \
             recordProcessingError STRUCT<errorMessage STRING, record STRING, cause ARRAY<STRING>>, \
             productionError STRUCT<errorMessage STRING>, \
             serializationError STRUCT<target STRING, errorMessage STRING, record STRING, cause ARRAY<STRING>, `topic` STRING>, \
             kafkaStreamsError STRUCT<errorMessage STRING, threadName STRING, cause ARRAY<STRING>>>) \
             WITH (KAFKA_TOPIC='{}', KEY_FORMAT='KAFKA', VALUE_FORMAT='JSON');",
            topic.replace('\'', "''")
        )
    }

    /// The entry for a record that the broker has rejected.
    pub fn production_error(query_id: &str, message: &str, now_ms: i64) -> Vec<u8> {
        entry(query_id, now_ms, 2, json!({ "errorMessage": message }))
    }

    /// The entry for an error that has stopped a query.
    pub fn query_error(query_id: &str, message: &str, now_ms: i64) -> Vec<u8> {
        entry(query_id, now_ms, 4, json!({ "errorMessage": message, "threadName": query_id, "cause": [] }))
    }

    /// The entry for an expression that has failed.
    pub(crate) fn processing_error(query_id: &str, message: &str, now_ms: i64) -> Vec<u8> {
        entry(query_id, now_ms, 1, json!({ "errorMessage": message, "record": null, "cause": [] }))
    }

    /// `config` with handlers that report a bad record and continue.
    pub(crate) fn task_config(
        &self,
        query_id: &str,
        settings: &Settings,
        mut config: TaskConfig,
    ) -> TaskConfig {
        let (log, query_id) = (self.clone(), query_id.to_owned());
        let handler = ErrorHandler::new(move |failure| match &log.topic {
            // The state of the operators may be inconsistent.
            _ if matches!(failure.error.kind(), ErrorKind::Panic(_)) => Response::Fail,
            Some(topic) => Response::Report(topic.clone(), log.describe(&query_id, failure)),
            None => Response::Continue,
        });
        config.deserialization_handler =
            if settings.flag(FAIL_ON_DESERIALIZATION) { ErrorHandler::fail() } else { handler.clone() };
        config.serialization_handler = handler.clone();
        config.processing_handler = handler;
        config.step_limit = Some(config.budget.memory_bytes.saturating_mul(STEP_FACTOR).max(STEP_LIMIT_MIN));
        config
    }

    fn describe(&self, query_id: &str, failure: &Failure<'_>) -> Vec<u8> {
        let (error, now_ms) = (failure.error, failure.system_time_ms);
        let target = |reason: &str| if reason.starts_with("the key") { "key" } else { "value" };
        match error.kind() {
            ErrorKind::Deserialization(reason) => {
                let target = target(reason);
                let record = failure.record.filter(|_| self.includes_rows);
                let bytes = record.and_then(|record| if target == "key" { record.key } else { record.value });
                let details = json!({
                    "target": target,
                    "errorMessage": error.to_string(),
                    "recordB64": bytes.map(|bytes| STANDARD.encode(bytes)),
                    "cause": [reason],
                    "topic": error.position().map(|position| &*position.topic),
                });
                entry(query_id, now_ms, 0, details)
            }
            ErrorKind::Serialization(reason) => {
                let topic = reason.split_once("for topic ").and_then(|(_, rest)| rest.split(':').next());
                let details = json!({
                    "target": target(reason),
                    "errorMessage": error.to_string(),
                    "record": null,
                    "cause": [reason],
                    "topic": topic,
                });
                entry(query_id, now_ms, 3, details)
            }
            _ => Self::processing_error(query_id, &error.to_string(), now_ms),
        }
    }
}

fn entry(query_id: &str, now_ms: i64, kind: usize, details: Json) -> Vec<u8> {
    let mut message = json!({ "type": kind });
    KINDS.iter().for_each(|name| message[name] = Json::Null);
    message[KINDS[kind]] = details;
    let logger = format!("processing.{query_id}");
    json!({ "level": "ERROR", "logger": logger, "time": now_ms, "message": message }).to_string().into_bytes()
}
