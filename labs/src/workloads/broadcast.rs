//! `broadcast`: what one node has confirmed, all nodes know in the end.

use std::collections::{BTreeMap, BTreeSet};

use klamm_common::rng::Rng;
use serde_json::{Value, json};

use super::{Workload, formed, listed, unanswered, useless};
use crate::message::{Mistake, kind, shown};
use crate::network::Kind;
use crate::plan::Plan;
use crate::run::{Broken, Call, Run};

#[derive(Debug)]
pub(super) struct Broadcast;

impl Workload for Broadcast {
    fn name(&self) -> &'static str {
        "broadcast"
    }

    fn about(&self) -> &'static str {
        "every acknowledged message must reach every node"
    }

    fn faults(&self) -> &'static [Kind] {
        &Kind::ALL
    }

    fn question(&self, rng: &mut Rng, number: u64) -> Value {
        match rng.below(3) {
            0 => json!({ "type": "read" }),
            _ => json!({ "type": "broadcast", "message": number }),
        }
    }

    /// Neighbours in a row: what the first one says has to be passed on to reach the last.
    fn opening(&self, plan: &Plan) -> Option<Value> {
        let names = plan.names();
        let neighbours = |place: usize| {
            let around = [place.checked_sub(1), Some(place + 1)].into_iter().flatten();
            around.filter_map(|place| names.get(place).cloned()).collect::<Vec<_>>()
        };
        let topology: BTreeMap<_, _> =
            (0..names.len()).map(|place| (names[place].clone(), neighbours(place))).collect();
        Some(json!({ "type": "topology", "topology": topology }))
    }

    fn form(&self, question: &Value, answer: &Value) -> Result<(), Mistake> {
        if kind(question) == "read" {
            formed(answer, "messages", "the list of all messages", Value::as_array)?;
        }
        Ok(())
    }

    fn last(&self, plan: &Plan, _round: usize) -> Vec<(usize, Value)> {
        (0..plan.nodes).map(|node| (node, json!({ "type": "read" }))).collect()
    }

    fn judge(&self, run: &Run) -> Option<Broken> {
        let said: Vec<&Call> = run.calls.iter().filter(|call| kind(&call.body) == "broadcast").collect();
        let known: BTreeSet<String> = said.iter().map(|call| call.body["message"].to_string()).collect();
        let messages = |call: &Call| -> Option<BTreeSet<String>> {
            Some(call.got("messages")?.as_array()?.iter().map(Value::to_string).collect())
        };
        for call in &run.calls {
            if let Some(invented) = messages(call).and_then(|seen| seen.difference(&known).next().cloned()) {
                let (node, who, invented) = (call.node + 1, call.who(), shown(&invented));
                let sentence =
                    format!("n{node} returned the message {invented} to {who}, but no client broadcast it");
                return Some(Broken::new("invented-message", sentence));
            }
        }
        let round = run.calls.iter().map(|call| call.round).max().filter(|round| *round > 0);
        for call in run.calls.iter().filter(|call| Some(call.round) == round) {
            let Some(seen) = messages(call) else { continue };
            let is_missing = |other: &&&Call| {
                other.answer.is_some()
                    && other.end() == crate::run::End::Ok
                    && !seen.contains(&other.body["message"].to_string())
            };
            let missing: Vec<&&Call> = said.iter().filter(is_missing).collect();
            if let Some(first) = missing.first() {
                let names: Vec<String> =
                    missing.iter().map(|call| call.body["message"].to_string()).collect();
                let (node, from, who) = (call.node + 1, first.node + 1, first.who());
                let after = match run.plan.faults.is_empty() {
                    true => String::new(),
                    false => {
                        let passed = call.asked.0.saturating_sub(run.plan.healed());
                        format!(", {passed} ms after the last fault")
                    }
                };
                let sentence = format!(
                    "the final read on n{node} lacks {}{after}, although n{from} acknowledged {} to {who}",
                    listed(&names),
                    names[0],
                );
                return Some(Broken::new("lost-message", sentence));
            }
        }
        unanswered(run).or_else(|| useless(run))
    }
}
