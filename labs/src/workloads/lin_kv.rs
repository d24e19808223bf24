//! `lin-kv`: registers that behave as if there were one copy of each, on one machine.

use std::collections::BTreeMap;

use klamm_common::rng::Rng;
use serde_json::{Value, json};

use super::{Workload, field, unanswered, useless};
use crate::message::{Mistake, kind, told};
use crate::network::Kind;
use crate::order::{Model, Step, culprit};
use crate::plan::Plan;
use crate::run::{Broken, Call, End, Run};

#[derive(Debug)]
pub(super) struct LinKv;

#[derive(Debug)]
struct Register;

#[derive(Clone, Debug)]
enum Operation {
    Read(Option<String>),
    Write(String),
    Cas(String, String),
}

impl Model for Register {
    type State = Option<String>;
    type Operation = Operation;

    fn apply(state: &Self::State, operation: &Operation) -> Option<Self::State> {
        match operation {
            Operation::Read(seen) => (state == seen).then(|| state.clone()),
            Operation::Write(value) => Some(Some(value.clone())),
            Operation::Cas(from, to) => (state.as_ref() == Some(from)).then(|| Some(to.clone())),
        }
    }

    fn unseen(operation: &Operation) -> Option<Operation> {
        (!matches!(operation, Operation::Read(_))).then(|| operation.clone())
    }
}

/// The error that says that a key does not exist.
const NO_KEY: i64 = 20;

/// What a call has done; `None` if it has done and seen nothing.
fn operation(call: &Call) -> Option<Operation> {
    let text = |name: &str| call.body[name].to_string();
    match (kind(&call.body), call.end()) {
        ("read", End::Ok) => {
            Some(Operation::Read(call.got("value").filter(|value| !value.is_null()).map(Value::to_string)))
        }
        ("read", End::Refused(NO_KEY)) => Some(Operation::Read(None)),
        ("write", End::Ok | End::Unknown) => Some(Operation::Write(text("value"))),
        ("cas", End::Ok | End::Unknown) => Some(Operation::Cas(text("from"), text("to"))),
        _ => None,
    }
}

impl Workload for LinKv {
    fn name(&self) -> &'static str {
        "lin-kv"
    }

    fn about(&self) -> &'static str {
        "a linearizable key-value store with read, write and cas"
    }

    fn faults(&self) -> &'static [Kind] {
        &[Kind::Partition, Kind::Loss, Kind::Delay]
    }

    fn question(&self, rng: &mut Rng, number: u64) -> Value {
        let key = rng.below(2);
        match rng.below(5) {
            0 | 1 => json!({ "type": "read", "key": key }),
            // Few values, so that comparisons succeed.
            2 => json!({ "type": "cas", "key": key, "from": rng.below(number + 1), "to": number }),
            _ => json!({ "type": "write", "key": key, "value": number }),
        }
    }

    fn probe(&self) -> Option<Value> {
        Some(json!({ "type": "read", "key": 1000 }))
    }

    fn form(&self, question: &Value, answer: &Value) -> Result<(), Mistake> {
        if kind(question) == "read" {
            field(answer, "value", "the key's value")?;
        }
        Ok(())
    }

    fn last(&self, _plan: &Plan, _round: usize) -> Vec<(usize, Value)> {
        let read = |key: u64| (0, json!({ "type": "read", "key": key }));
        vec![read(0), read(1)]
    }

    fn timeout(&self) -> crate::Ms {
        crate::world::PATIENCE
    }

    fn rounds(&self) -> usize {
        1
    }

    fn judge(&self, run: &Run) -> Option<Broken> {
        let mut keys: BTreeMap<String, Vec<Step<Operation>>> = BTreeMap::new();
        for (number, call) in run.calls.iter().enumerate() {
            let Some(operation) = operation(call) else { continue };
            let answered =
                call.answer.as_ref().filter(|_| call.end() != End::Unknown).map(|answer| answer.at.1);
            let step = Step { operation, asked: call.asked.1, answered, call: number };
            keys.entry(call.body["key"].to_string()).or_default().push(step);
        }
        let found = keys.iter().find_map(|(key, steps)| Some((key, steps, culprit::<Register>(steps)?)));
        if let Some((key, steps, number)) = found {
            return Some(explain(run, key, steps, number));
        }
        unanswered(run).or_else(|| useless(run))
    }
}

fn explain(run: &Run, key: &str, steps: &[Step<Operation>], number: usize) -> Broken {
    let call = &run.calls[number];
    let saw = match operation(call) {
        Some(Operation::Read(None)) => format!("found that key {key} does not exist"),
        Some(Operation::Read(Some(value))) => format!("read {value} from key {key}"),
        _ => format!("received a success response for “{}”", told(&call.body)),
    };
    // What was confirmed last before it was asked, and tells something else.
    let before = |step: &&Step<Operation>| step.answered.is_some_and(|answered| answered < call.asked.1);
    let wrote = |step: &&Step<Operation>| !matches!(step.operation, Operation::Read(_));
    let last = steps.iter().filter(before).filter(wrote).max_by_key(|step| step.answered);
    let because = match last {
        Some(step) => {
            let other = &run.calls[step.call];
            format!("although “{}” from {} had already been acknowledged", told(&other.body), other.who())
        }
        None => "which no order of the operations explains".to_owned(),
    };
    Broken::new("not-linearizable", format!("{} {saw} at n{}, {because}", call.who(), call.node + 1))
}
