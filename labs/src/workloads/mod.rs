//! What programs are asked, and what they have promised. One file each.
//!
//! Questions and answers are those of Maelstrom's workloads with the same names.

mod broadcast;
mod echo;
mod g_counter;
mod kafka;
mod lin_kv;
mod txn_list_append;
mod unique_ids;

use core::fmt::Debug;

use klamm_common::rng::Rng;
use serde_json::Value;

use crate::message::{Mistake, shown, told};
use crate::network::Kind;
use crate::plan::Plan;
use crate::run::{Broken, Call, End, Run};

/// Kinds of questions, and the promise behind their answers.
pub trait Workload: Debug + Sync {
    /// Its name on the command line.
    fn name(&self) -> &'static str;

    /// What a program has to do, in one sentence.
    fn about(&self) -> &'static str;

    /// The faults after which the promise still has to hold.
    fn faults(&self) -> &'static [Kind];

    /// Numbers of nodes to choose from. A process takes most of a run's time, so small runs are frequent.
    fn sizes(&self) -> &'static [usize] {
        &[1, 2, 2, 3]
    }

    /// The next question.
    fn question(&self, rng: &mut Rng, number: u64) -> Value;

    /// What every node is told before clients come.
    fn opening(&self, _plan: &Plan) -> Option<Value> {
        None
    }

    /// A question that shows whether the nodes can serve by now, if they may need a while.
    fn probe(&self) -> Option<Value> {
        None
    }

    /// The question with what its client has learned by now; `None` if there is nothing to ask.
    fn completed(&self, body: &Value, _client: usize, _calls: &[Call]) -> Option<Value> {
        Some(body.clone())
    }

    /// Whether an answer has the form it must have.
    ///
    /// # Errors
    /// What should have stood there.
    fn form(&self, question: &Value, answer: &Value) -> Result<(), Mistake>;

    /// What is asked again and again after all faults are over, until the promise holds: nodes and questions.
    fn last(&self, _plan: &Plan, _round: usize) -> Vec<(usize, Value)> {
        Vec::new()
    }

    /// How long a client waits for a response, in simulated milliseconds. The same as in Maelstrom.
    fn timeout(&self) -> crate::Ms {
        crate::timing::REQUEST
    }

    /// So often it is asked, and longer while nodes may still converge.
    fn rounds(&self) -> usize {
        6
    }

    /// The promise that does not hold.
    fn judge(&self, run: &Run) -> Option<Broken>;
}

/// All of them.
pub const ALL: [&dyn Workload; 7] = [
    &echo::Echo,
    &unique_ids::UniqueIds,
    &broadcast::Broadcast,
    &g_counter::GCounter,
    &kafka::Kafka,
    &lin_kv::LinKv,
    &txn_list_append::TxnListAppend,
];

/// The workload of that name.
pub fn find(name: &str) -> Option<&'static dyn Workload> {
    ALL.into_iter().find(|workload| workload.name() == name)
}

/// A field of an answer that has to be there.
fn field<'a>(answer: &'a Value, name: &str, what: &str) -> Result<&'a Value, Mistake> {
    answer.get(name).ok_or_else(|| {
        let kind = crate::message::kind(answer);
        Mistake::new(format!("{kind} with \"{name}\", {what}"), shown(&answer.to_string()))
    })
}

/// A field of an answer that has to be of some form.
fn formed<'a, T>(
    answer: &'a Value,
    name: &str,
    what: &str,
    form: impl FnOnce(&'a Value) -> Option<T>,
) -> Result<T, Mistake> {
    let value = field(answer, name, what)?;
    form(value).ok_or_else(|| Mistake::new(format!("\"{name}\", {what}"), shown(&value.to_string())))
}

/// Somebody was not answered although nothing was in the way.
fn unanswered(run: &Run) -> Option<Broken> {
    // After faults, nodes have until the last round to recover.
    let last = run.calls.iter().map(|call| call.round).max().filter(|round| *round > 0);
    let calm =
        |call: &&Call| call.answer.is_none() && (run.plan.faults.is_empty() || Some(call.round) == last);
    // Clients of a run that was stopped in the middle still wait.
    let call = run.calls.iter().filter(|call| call.asked.0 + crate::world::PATIENCE <= run.end).find(calm)?;
    let (who, node, question) = (call.who(), call.node + 1, told(&call.body));
    Some(Broken::new(
        "no-answer",
        format!("n{node} did not respond to “{question}” from {who} in time, although no fault was active"),
    ))
}

/// Whoever refuses everything breaks no other promise.
fn useless(run: &Run) -> Option<Broken> {
    let last = run.calls.iter().rev().find(|call| call.client > 0)?;
    // That a key does not exist or holds something else is an answer, too.
    let is_answer = |call: &Call| matches!(call.end(), End::Ok | End::Refused(20..=22));
    if run.calls.iter().any(|call| call.client > 0 && is_answer(call)) {
        return None;
    }
    let answer = last.answer.as_ref().map_or("nothing".to_owned(), |answer| told(&answer.body));
    Some(Broken::new("no-success", format!("no request succeeded; the last response was “{answer}”")))
}

/// A list that ends with "and".
fn listed(items: &[String]) -> String {
    match items {
        [] => "nothing".to_owned(),
        [one] => one.clone(),
        [first @ .., last] => format!("{} and {last}", first.join(", ")),
    }
}
