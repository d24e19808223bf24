//! `kafka`: logs with offsets, judged by the checker that judges real clusters.

use klamm_common::rng::Rng;
use klamm_jepsen::history::{Atom, Function, Kind as Event, Op, Record};
use klamm_jepsen::{Checker, Options};
use serde_json::{Map, Value, json};

use super::{Workload, formed, unanswered, useless};
use crate::message::{Mistake, kind, shown};
use crate::network::Kind;
use crate::plan::Plan;
use crate::run::{Broken, Call, End, Run};

#[derive(Debug)]
pub(super) struct Kafka;

const KEYS: [&str; 2] = ["k1", "k2"];

/// Offsets and messages by key.
type Logs = Vec<(String, Vec<(i64, i64)>)>;

fn logs(messages: &Value) -> Option<Logs> {
    let pair = |pair: &Value| match pair.as_array()?.as_slice() {
        [offset, message] => Some((offset.as_i64()?, message.as_i64()?)),
        _ => None,
    };
    let log = |(key, log): (&String, &Value)| {
        Some((key.clone(), log.as_array()?.iter().map(pair).collect::<Option<Vec<_>>>()?))
    };
    messages.as_object()?.iter().map(log).collect()
}

fn polled(call: &Call) -> Logs {
    call.got("msgs").and_then(logs).unwrap_or_default()
}

fn offsets(value: &Value) -> Option<Vec<(String, i64)>> {
    value.as_object()?.iter().map(|(key, offset)| Some((key.clone(), offset.as_i64()?))).collect()
}

/// The last offset of a key that a client has polled.
fn last(key: &str, client: usize, calls: &[Call]) -> Option<i64> {
    let polls = calls.iter().rev().filter(|call| call.client == client);
    polls
        .flat_map(polled)
        .find_map(|(other, log)| log.last().filter(|_| other == key).map(|(offset, _)| *offset))
}

impl Workload for Kafka {
    fn name(&self) -> &'static str {
        "kafka"
    }

    fn about(&self) -> &'static str {
        "replicated logs with offsets and committed consumer offsets"
    }

    fn faults(&self) -> &'static [Kind] {
        &[Kind::Partition, Kind::Loss, Kind::Delay]
    }

    fn question(&self, rng: &mut Rng, number: u64) -> Value {
        let key = KEYS[usize::from(rng.below(3) == 0)];
        match rng.below(10) {
            0..=4 => json!({ "type": "send", "key": key, "msg": number }),
            5 | 6 => json!({ "type": "poll" }),
            7 | 8 => json!({ "type": "commit_offsets" }),
            _ => json!({ "type": "list_committed_offsets", "keys": KEYS }),
        }
    }

    fn probe(&self) -> Option<Value> {
        Some(json!({ "type": "list_committed_offsets", "keys": KEYS }))
    }

    fn completed(&self, body: &Value, client: usize, calls: &[Call]) -> Option<Value> {
        let mut body = body.clone();
        let is_poll = kind(&body) == "poll";
        if is_poll || kind(&body) == "commit_offsets" {
            let mut offsets = Map::new();
            for key in KEYS {
                match last(key, client, calls) {
                    Some(offset) => offsets.insert(key.to_owned(), json!(offset + i64::from(is_poll))),
                    None if is_poll => offsets.insert(key.to_owned(), json!(0)),
                    None => None,
                };
            }
            if offsets.is_empty() {
                return None;
            }
            body["offsets"] = Value::Object(offsets);
        }
        Some(body)
    }

    fn form(&self, question: &Value, answer: &Value) -> Result<(), Mistake> {
        match kind(question) {
            "send" => formed(answer, "offset", "an integer", Value::as_i64).map(|_| ()),
            "poll" => {
                let what = "lists of [offset, message] by key";
                let logs = formed(answer, "msgs", what, logs)?;
                for (key, log) in logs {
                    let (Some(wanted), Some((first, _))) = (question["offsets"][&key].as_i64(), log.first())
                    else {
                        continue;
                    };
                    if *first < wanted {
                        let expected = format!("messages of {key} starting at the requested offset {wanted}");
                        return Err(Mistake::new(expected, shown(&answer["msgs"].to_string())));
                    }
                }
                Ok(())
            }
            "list_committed_offsets" => formed(answer, "offsets", "offsets by key", offsets).map(|_| ()),
            _ => Ok(()),
        }
    }

    fn last(&self, plan: &Plan, round: usize) -> Vec<(usize, Value)> {
        let node = round % plan.nodes;
        vec![
            (node, json!({ "type": "poll" })),
            (node, json!({ "type": "list_committed_offsets", "keys": KEYS })),
        ]
    }

    fn rounds(&self) -> usize {
        30
    }

    fn judge(&self, run: &Run) -> Option<Broken> {
        ahead(run).or_else(|| anomaly(run)).or_else(|| unanswered(run)).or_else(|| useless(run))
    }
}

/// A committed offset that lies beyond all that anybody committed makes consumers skip records.
fn ahead(run: &Run) -> Option<Broken> {
    let committed = |key: &str, before: u64| {
        let commits =
            run.calls.iter().filter(|call| kind(&call.body) == "commit_offsets" && call.asked.1 < before);
        commits.filter_map(|call| call.body["offsets"][key].as_i64()).max()
    };
    let lists = run.calls.iter().filter(|call| kind(&call.body) == "list_committed_offsets");
    for call in lists {
        let (Some(answer), Some(found)) = (&call.answer, call.got("offsets").and_then(offsets)) else {
            continue;
        };
        for (key, offset) in found {
            let highest = committed(&key, answer.at.1);
            // Some say 0 or -1 where there is nothing.
            if offset > highest.unwrap_or(0) {
                let highest = highest.map_or("no client had committed an offset".to_owned(), |highest| {
                    format!("the highest offset that a client had committed is {highest}")
                });
                let (node, who) = (call.node + 1, call.who());
                let sentence = format!(
                    "n{node} returned the committed offset {offset} of {key} to {who}, but {highest}"
                );
                return Some(Broken::new("garbage-commit", sentence));
            }
        }
    }
    None
}

/// What the history of all sends and polls shows.
fn anomaly(run: &Run) -> Option<Broken> {
    let mut events: Vec<(u64, usize, Event)> = Vec::new();
    for (number, call) in run.calls.iter().enumerate() {
        if !["send", "poll"].contains(&kind(&call.body)) {
            continue;
        }
        events.push((call.asked.1, number, Event::Invoke));
        let end = match call.end() {
            End::Ok => Event::Ok,
            End::Refused(_) => Event::Fail,
            End::Unknown => Event::Info,
        };
        // A client that was not answered gives up before it asks again.
        let next = || run.calls[number + 1..].iter().find(|other| other.client == call.client);
        let gave_up = || next().map_or(u64::MAX, |next| next.asked.1 - 1);
        events.push((call.answer.as_ref().map_or_else(gave_up, |answer| answer.at.1), number, end));
    }
    events.sort_by_key(|(order, number, event)| (*order, *number, *event != Event::Invoke));
    let mut checker = Checker::new(Options::default());
    let process = |client: usize| Atom::Int(i64::try_from(client).unwrap_or(i64::MAX));
    let clients = run.calls.iter().map(|call| call.client).max().unwrap_or(0);
    let mut assigned = 0;
    let mut push = |op: &Op| checker.push(op).is_ok();
    for client in 0..=clients {
        let mut assign = Op::new(Event::Ok, process(client), Function::Assign);
        assign.keys = KEYS.iter().map(|key| Atom::from(*key)).collect();
        push(&assign);
        assigned += 1;
    }
    for (_, number, event) in &events {
        let call = &run.calls[*number];
        let op = match kind(&call.body) {
            "send" => {
                let offset = call.got("offset").and_then(Value::as_i64);
                let (key, message) =
                    (call.body["key"].as_str().unwrap_or_default(), call.body["msg"].as_i64());
                Op::new(*event, process(call.client), Function::Send).send(
                    key,
                    offset.filter(|_| *event == Event::Ok),
                    message.unwrap_or(-1),
                )
            }
            _ => {
                let record =
                    |(offset, message): (i64, i64)| Record { offset: Some(offset), value: message.into() };
                let logs = if *event == Event::Ok { polled(call) } else { Logs::new() };
                let logs = logs.into_iter().map(|(key, log)| {
                    (Atom::from(key.as_str()), log.into_iter().map(record).collect::<Vec<_>>())
                });
                Op::new(*event, process(call.client), Function::Poll).poll(logs)
            }
        };
        push(&op);
    }
    let verdict = checker.verdict();
    let (anomaly, group) = verdict.groups.iter().find(|(_, group)| group.violations > 0)?;
    let sentence = group.findings.first().map(|finding| finding.sentence.clone()).unwrap_or_default();
    let sentence = with_names(&sentence, |event| {
        let (_, number, _) = events.get(event.checked_sub(assigned)?)?;
        Some(run.calls[*number].who())
    });
    Some(Broken::new(anomaly.name(), sentence))
}

/// Replaces the numbers of events, `#7`, by who that was.
fn with_names(sentence: &str, name: impl Fn(usize) -> Option<String>) -> String {
    let mut parts = sentence.split('#');
    let mut text = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        let digits = part.bytes().take_while(u8::is_ascii_digit).count();
        match part[..digits].parse().ok().and_then(&name) {
            Some(name) => text.push_str(&name),
            None => text.push_str(&format!("#{}", &part[..digits])),
        }
        text.push_str(&part[digits..]);
    }
    text
}
