//! `echo`: a node says what it was told.

use klamm_common::rng::Rng;
use serde_json::{Value, json};

use super::{Workload, field, unanswered, useless};
use crate::message::{Mistake, shown};
use crate::network::Kind;
use crate::plan::pick;
use crate::run::{Broken, Run};

#[derive(Debug)]
pub(super) struct Echo;

/// Texts that show how a program treats what is not plain.
const TEXTS: [&str; 6] = ["hello", "\"quoted\" \\ slashed", "zwölf Äpfel", "日本語 🦀", "two\nlines", ""];

impl Workload for Echo {
    fn name(&self) -> &'static str {
        "echo"
    }

    fn about(&self) -> &'static str {
        "the response must contain the value of the request"
    }

    fn faults(&self) -> &'static [Kind] {
        &[]
    }

    fn sizes(&self) -> &'static [usize] {
        &[1, 1, 1, 2]
    }

    fn question(&self, rng: &mut Rng, number: u64) -> Value {
        let text = *pick(rng, &TEXTS);
        match rng.below(4) {
            0 => json!({ "type": "echo", "echo": number }),
            1 => json!({ "type": "echo", "echo": { "list": [text, number, null, true] } }),
            _ => json!({ "type": "echo", "echo": format!("{text} {number}") }),
        }
    }

    fn form(&self, question: &Value, answer: &Value) -> Result<(), Mistake> {
        let (said, heard) = (&question["echo"], field(answer, "echo", "the value that was sent")?);
        if said == heard {
            return Ok(());
        }
        Err(Mistake::new(format!("\"echo\": {said}"), shown(&heard.to_string())))
    }

    fn judge(&self, run: &Run) -> Option<Broken> {
        unanswered(run).or_else(|| useless(run))
    }
}
