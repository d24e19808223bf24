//! The path to a violation as a scenario of the simulator, for models with one broker and a client.
//!
//! In a model, what arrives and what is lost are steps; in a scenario they have to be brought about: a request that is
//! executed late is held on its way, an answer that nobody hears is lost, what was not synced stands on a slow disk.
//! Whether that was done right is not believed but tried: a scenario is given only if it holds on the broker as it is, and
//! reports the same check with the mistake.

mod acts;
mod script;

pub(crate) use acts::What;

use klamm_core::flaw::Flaw;
use klamm_sim::scenario::{compare, parse, play};
use stateright::Model as _;

use crate::check::Violation;
use crate::models::Subject;

/// What draws latencies when a scenario is tried.
const SEEDS: [u64; 2] = [1, 2];

/// Whether a scenario has words for what happens in a model.
///
/// # Errors
/// Why it has not, in a sentence.
pub fn can_be_told(subject: &Subject) -> Result<(), String> {
    let world = (subject.model)(None).init_states().swap_remove(0);
    if world.writer.is_some() || world.transactor.is_some() {
        return Ok(());
    }
    Err(format!(
        "the model {} depends on the order of messages between nodes, which a scenario cannot \
             express; choose a model with a producer",
        subject.name
    ))
}

/// The path to a violation that a model has found with a mistake, as a scenario file.
///
/// # Errors
/// Why there is none, in a sentence.
pub fn tell(subject: &Subject, flaw: Flaw, violation: &Violation) -> Result<String, String> {
    let text = script::write(subject, flaw, violation)?;
    let scenario = parse(subject.name, "", &text)
        .map_err(|error| format!("the generated scenario cannot be parsed: {error}\n{text}"))?;
    for seed in SEEDS {
        for flaw in [None, Some(flaw)] {
            let outcome = play(&scenario, seed, flaw, None);
            compare(&scenario, flaw, &outcome).map_err(|sentence| {
                let with = flaw.map_or("without the bug", |_| "with the bug");
                format!(
                    "the simulator does not reproduce the result {with}: {sentence}; the scenario \
                         was\n\n{text}"
                )
            })?;
        }
    }
    Ok(text)
}
