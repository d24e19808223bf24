//! ASSERT TOPIC and ASSERT SCHEMA, which ask again until their condition holds or their time is over.

use klamm_schema_client::path_segment;
use klamm_service::http::{Method, StatusCode};
use klamm_sql_syntax::{AssertSchema, AssertTopic, Duration, Literal, SqlError};
use serde_json::json;

use super::{Session, Shown};
use crate::error::{Code, Step, Stop, fail};
use crate::job::Io;

const TIMEOUT_MS: i64 = 1_000;
const RETRY_MS: i64 = 200;

pub(super) fn topic(io: &mut Io<'_, '_>, session: &Session, assertion: &AssertTopic) -> Step<Shown> {
    let AssertTopic { exists, topic: name, properties, timeout } = assertion;
    let mut wanted = Vec::new();
    for property in &properties.0 {
        let key = property.name.text.to_uppercase();
        match (&*key, &property.value) {
            ("PARTITIONS" | "REPLICAS", Literal::Integer(number)) => wanted.push((key, *number)),
            ("PARTITIONS" | "REPLICAS", _) => {
                return Err(SqlError::at(property.span, "Expected a number").into());
            }
            _ => {
                return Err(
                    SqlError::at(property.name.span, "Only PARTITIONS and REPLICAS can be asserted").into()
                );
            }
        }
    }
    repeat(io, session, *timeout, |io| {
        let Some(topic) = io.topics([name])?.remove(&**name) else {
            return Ok(exists.then(|| format!("Topic {name} does not exist")));
        };
        let actual = |key: &str| if key == "PARTITIONS" { topic.partitions } else { topic.replicas.into() };
        let mismatch = wanted.iter().find(|(key, number)| actual(key) != *number);
        Ok(match exists {
            true => {
                mismatch.map(|(key, number)| format!("Topic {name} has {key}={}, not {number}", actual(key)))
            }
            false => Some(format!("Topic {name} exists")),
        })
    })?;
    Ok(("assert_topic", json!({"topicName": name, "exists": exists})))
}

pub(super) fn schema(io: &mut Io<'_, '_>, session: &Session, assertion: &AssertSchema) -> Step<Shown> {
    let AssertSchema { exists, subject, id, timeout } = assertion;
    let (path, what) = match (subject, id) {
        (Some(subject), None) => {
            (format!("/subjects/{}/versions", path_segment(subject)), format!("subject {subject}"))
        }
        (_, id) => {
            let (id, of) =
                (id.unwrap_or(0), subject.as_ref().map(|subject| format!(" and subject {subject}")));
            (format!("/schemas/ids/{id}/versions"), format!("id {id}{}", of.unwrap_or_default()))
        }
    };
    repeat(io, session, *timeout, |io| {
        let (status, body) = io.registry_request(&Method::GET, &path)?;
        if !status.is_success() && status != StatusCode::NOT_FOUND {
            return fail(Code::STATEMENT, format_args!("the schema registry has responded with {status}"));
        }
        let is_wanted = |entry: &serde_json::Value| {
            id.is_none() || subject.as_ref().is_none_or(|it| entry["subject"] == **it)
        };
        let is_found = body.as_array().is_some_and(|entries| entries.iter().any(is_wanted));
        let verb = if is_found { "exists" } else { "does not exist" };
        Ok((is_found != *exists).then(|| format!("A schema with {what} {verb}")))
    })?;
    Ok(("assert_schema", json!({"subject": subject, "id": id, "exists": exists})))
}

/// `check` returns why the assertion does not hold.
fn repeat(
    io: &mut Io<'_, '_>,
    session: &Session,
    timeout: Option<Duration>,
    check: impl Fn(&mut Io<'_, '_>) -> Step<Option<String>>,
) -> Step {
    io.node.check_running()?;
    let Some(reason) = check(io)? else { return Ok(()) };
    if session.began_at.after_ms(timeout.map_or(TIMEOUT_MS, Duration::millis)) <= io.now() {
        return fail(Code::ASSERTION, reason);
    }
    io.restart_clock();
    io.waits.forget();
    io.wake_at(io.now().after_ms(RETRY_MS));
    Err(Stop::Pending)
}
