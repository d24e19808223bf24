//! From what the simulator and the checkers know to what `klamm-reports` draws.

pub(crate) mod bugs;
pub(crate) mod campaign;
pub(crate) mod comparison;
pub(crate) mod explain;
pub(crate) mod history;
pub(crate) mod lab;
mod replicas;
pub(crate) mod run;
mod scene;
pub(crate) mod score;

use klamm_reports::{Finding, Nanos, Strike};
use klamm_sim::checkers::Violation;
use klamm_sim::faults::{Decision, TABLE};

/// A broken promise, without what led to it.
fn finding(violation: &Violation) -> Finding {
    Finding {
        code: violation.code().to_owned(),
        meaning: klamm_sim::workload::meaning(violation).to_owned(),
        sentence: format!("{}: {} (detected at {})", violation.subject(), violation.sentence, violation.time),
        steps: Vec::new(),
    }
}

/// A strike; whatever lasts is over when things are healed.
fn strike(decision: &Decision, healed: Nanos) -> Strike {
    let kind = &TABLE[decision.fault];
    Strike {
        time: decision.time.0,
        lasts: (decision.lasts_ms.unwrap_or(0) * 1_000_000).min(healed.saturating_sub(decision.time.0)),
        letter: kind.letter,
        name: kind.name.to_owned(),
        text: decision.text.clone(),
    }
}

/// Seeds, separated by commas.
fn seeds<'a>(seeds: impl IntoIterator<Item = &'a u64>) -> String {
    seeds.into_iter().map(u64::to_string).collect::<Vec<_>>().join(", ")
}
