//! `unique-ids`: no id is given out twice, whoever gives it out.

use std::collections::BTreeMap;

use klamm_common::rng::Rng;
use serde_json::{Value, json};

use super::{Workload, field, unanswered, useless};
use crate::message::{Mistake, shown};
use crate::network::Kind;
use crate::run::{Broken, Run};

#[derive(Debug)]
pub(super) struct UniqueIds;

impl Workload for UniqueIds {
    fn name(&self) -> &'static str {
        "unique-ids"
    }

    fn about(&self) -> &'static str {
        "generated ids must be unique across all nodes"
    }

    fn faults(&self) -> &'static [Kind] {
        &[Kind::Partition]
    }

    fn question(&self, _rng: &mut Rng, _number: u64) -> Value {
        json!({ "type": "generate" })
    }

    fn form(&self, _question: &Value, answer: &Value) -> Result<(), Mistake> {
        field(answer, "id", "the new id").map(|_| ())
    }

    fn judge(&self, run: &Run) -> Option<Broken> {
        let mut given = BTreeMap::new();
        for call in &run.calls {
            let Some(id) = call.got("id") else { continue };
            if let Some(other) = given.insert(id.to_string(), call) {
                let (one, two) = (other.who(), call.who());
                let (id, from, to) = (shown(&id.to_string()), other.node + 1, call.node + 1);
                let sentence =
                    format!("the id {id} was generated twice: by n{from} for {one}, and by n{to} for {two}");
                return Some(Broken::new("duplicate-id", sentence));
            }
        }
        unanswered(run).or_else(|| useless(run))
    }
}
