//! `g-counter`: in the end every node knows the sum of all that was added.

use klamm_common::rng::Rng;
use serde_json::{Value, json};

use super::{Workload, formed, unanswered, useless};
use crate::message::{Mistake, kind};
use crate::network::Kind;
use crate::plan::Plan;
use crate::run::{Broken, End, Run};

#[derive(Debug)]
pub(super) struct GCounter;

impl Workload for GCounter {
    fn name(&self) -> &'static str {
        "g-counter"
    }

    fn about(&self) -> &'static str {
        "a grow-only counter: every node must converge to the sum of all additions"
    }

    fn faults(&self) -> &'static [Kind] {
        &Kind::ALL
    }

    fn question(&self, rng: &mut Rng, _number: u64) -> Value {
        match rng.below(3) {
            0 => json!({ "type": "read" }),
            _ => json!({ "type": "add", "delta": 1 + rng.below(9) }),
        }
    }

    fn form(&self, question: &Value, answer: &Value) -> Result<(), Mistake> {
        if kind(question) == "read" {
            formed(answer, "value", "an integer", Value::as_i64)?;
        }
        Ok(())
    }

    fn last(&self, plan: &Plan, _round: usize) -> Vec<(usize, Value)> {
        (0..plan.nodes).map(|node| (node, json!({ "type": "read" }))).collect()
    }

    fn judge(&self, run: &Run) -> Option<Broken> {
        let (mut certain, mut possible) = (0, 0);
        for call in run.calls.iter().filter(|call| kind(&call.body) == "add") {
            let delta = call.body["delta"].as_i64().unwrap_or(0);
            match call.end() {
                End::Ok => certain += delta,
                End::Unknown => possible += delta,
                End::Refused(_) => {}
            }
        }
        let round = run.calls.iter().map(|call| call.round).max().filter(|round| *round > 0);
        for call in run.calls.iter().filter(|call| Some(call.round) == round) {
            let Some(value) = call.got("value").and_then(Value::as_i64) else { continue };
            if (certain..=certain + possible).contains(&value) {
                continue;
            }
            let promise = if value < certain { "lost-addition" } else { "added-twice" };
            let sum = match possible {
                0 => format!("the sum of all additions is {certain}"),
                _ => {
                    format!("acknowledged additions sum to {certain}, and unacknowledged ones to {possible}")
                }
            };
            return Some(Broken::new(
                promise,
                format!("the final read on n{} returned {value}, but {sum}", call.node + 1),
            ));
        }
        unanswered(run).or_else(|| useless(run))
    }
}
