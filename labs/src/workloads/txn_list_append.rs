//! `txn-list-append`: transactions that read and extend lists, as if one ran after the other.

use std::collections::BTreeMap;

use klamm_common::rng::Rng;
use serde_json::{Value, json};

use super::{Workload, formed, unanswered, useless};
use crate::message::{Mistake, shown};
use crate::network::Kind;
use crate::order::{Model, Step, culprit};
use crate::plan::Plan;
use crate::run::{Broken, Call, End, Run};

#[derive(Debug)]
pub(super) struct TxnListAppend;

#[derive(Debug)]
struct Lists;

/// A part of a transaction.
#[derive(Clone, Debug, PartialEq)]
enum Part {
    Append(String, String),
    /// With the list that was seen, if it is known.
    Read(String, Option<Vec<String>>),
}

impl Model for Lists {
    type State = BTreeMap<String, Vec<String>>;
    type Operation = Vec<Part>;

    fn apply(state: &Self::State, parts: &Vec<Part>) -> Option<Self::State> {
        let mut state = state.clone();
        for part in parts {
            match part {
                Part::Append(key, value) => state.entry(key.clone()).or_default().push(value.clone()),
                Part::Read(_, None) => {}
                Part::Read(key, Some(seen)) => {
                    if state.get(key).map_or(&[][..], Vec::as_slice) != seen.as_slice() {
                        return None;
                    }
                }
            }
        }
        Some(state)
    }

    fn unseen(parts: &Vec<Part>) -> Option<Vec<Part>> {
        let appends: Vec<Part> =
            parts.iter().filter(|part| matches!(part, Part::Append(..))).cloned().collect();
        (!appends.is_empty()).then_some(appends)
    }
}

fn list(value: &Value) -> Option<Vec<String>> {
    match value {
        Value::Null => Some(Vec::new()),
        other => Some(other.as_array()?.iter().map(Value::to_string).collect()),
    }
}

fn parts(transaction: &Value, is_answer: bool) -> Option<Vec<Part>> {
    let part = |part: &Value| {
        let [function, key, value] = part.as_array()?.as_slice() else { return None };
        match function.as_str()? {
            "append" => Some(Part::Append(key.to_string(), value.to_string())),
            "r" if is_answer => Some(Part::Read(key.to_string(), Some(list(value)?))),
            "r" => Some(Part::Read(key.to_string(), None)),
            _ => None,
        }
    };
    transaction.as_array()?.iter().map(part).collect()
}

impl Workload for TxnListAppend {
    fn name(&self) -> &'static str {
        "txn-list-append"
    }

    fn about(&self) -> &'static str {
        "strictly serializable transactions that read and append to lists"
    }

    fn faults(&self) -> &'static [Kind] {
        &[Kind::Partition, Kind::Loss, Kind::Delay]
    }

    fn question(&self, rng: &mut Rng, number: u64) -> Value {
        let mut part = |place: u64| {
            let key = rng.below(3);
            // Each value is appended to a key at most once.
            if rng.below(2) == 0 {
                json!(["r", key, null])
            } else {
                json!(["append", key, number * 10 + place])
            }
        };
        let transaction: Vec<Value> = (1..=1 + number % 3).map(&mut part).collect();
        json!({ "type": "txn", "txn": transaction })
    }

    fn probe(&self) -> Option<Value> {
        Some(json!({ "type": "txn", "txn": [["r", 1000, null]] }))
    }

    fn form(&self, question: &Value, answer: &Value) -> Result<(), Mistake> {
        let what = "the transaction with the results of its reads";
        let answered = formed(answer, "txn", what, |transaction| parts(transaction, true))?;
        let asked = parts(&question["txn"], false).unwrap_or_default();
        let same = |(asked, answered): (&Part, &Part)| match (asked, answered) {
            (Part::Read(one, _), Part::Read(two, _)) => one == two,
            (one, two) => one == two,
        };
        if asked.len() == answered.len() && asked.iter().zip(&answered).all(same) {
            return Ok(());
        }
        Err(Mistake::new(
            format!("the operations of {} in the same order", question["txn"]),
            shown(&answer["txn"].to_string()),
        ))
    }

    fn last(&self, _plan: &Plan, _round: usize) -> Vec<(usize, Value)> {
        let reads: Vec<Value> = (0..3).map(|key| json!(["r", key, null])).collect();
        vec![(0, json!({ "type": "txn", "txn": reads }))]
    }

    fn rounds(&self) -> usize {
        1
    }

    fn judge(&self, run: &Run) -> Option<Broken> {
        let mut steps = Vec::new();
        for (number, call) in run.calls.iter().enumerate() {
            let operation = match call.end() {
                End::Ok => call.got("txn").and_then(|transaction| parts(transaction, true)),
                End::Unknown => parts(&call.body["txn"], false).as_ref().and_then(Lists::unseen),
                End::Refused(_) => None,
            };
            let Some(operation) = operation else { continue };
            let answered = call.answer.as_ref().filter(|_| call.end() == End::Ok).map(|answer| answer.at.1);
            steps.push(Step { operation, asked: call.asked.1, answered, call: number });
        }
        if let Some(number) = culprit::<Lists>(&steps) {
            return Some(explain(run, &steps, &run.calls[number]));
        }
        unanswered(run).or_else(|| useless(run))
    }
}

/// Names the simplest thing that is wrong with what a transaction saw.
fn explain(run: &Run, steps: &[Step<Vec<Part>>], call: &Call) -> Broken {
    let seen = call.got("txn").and_then(|transaction| parts(transaction, true)).unwrap_or_default();
    let (who, node) = (call.who(), call.node + 1);
    for part in &seen {
        let Part::Read(key, Some(list)) = part else { continue };
        let told = format!("{who} read [{}] from key {key} at n{node}", list.join(", "));
        let appended = |step: &&Step<Vec<Part>>, value: &String| {
            step.operation.contains(&Part::Append(key.clone(), value.clone()))
        };
        if let Some(value) = list.iter().find(|value| !steps.iter().any(|step| appended(&step, value))) {
            let sentence = format!("{told}, but no transaction that may have committed appended {value}");
            return Broken::new("aborted-read", sentence);
        }
        for step in steps.iter().filter(|step| step.answered.is_some_and(|answered| answered < call.asked.1))
        {
            let lost = step.operation.iter().find_map(|part| match part {
                Part::Append(other, value) if other == key && !list.contains(value) => Some(value),
                _ => None,
            });
            if let Some(value) = lost {
                let other = run.calls[step.call].who();
                let sentence = format!(
                    "{told}, without {value}, although its append had already been acknowledged to {other}"
                );
                return Broken::new("lost-append", sentence);
            }
        }
    }
    let transaction = shown(&call.got("txn").cloned().unwrap_or_default().to_string());
    let sentence = format!(
        "no serial order of the transactions explains the response of n{node} to {who}: {transaction}"
    );
    Broken::new("not-serializable", sentence)
}
