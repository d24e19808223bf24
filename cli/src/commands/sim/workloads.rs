//! The names of workloads and of their bugs, for `--workload` and `--flaw`.

use std::fmt::Write as _;

use klamm_core::flaw::Flaw;
use klamm_sim::workload::Workload;
use klamm_sim_services::all;

fn bug_names(workload: &dyn Workload) -> Vec<&'static str> {
    workload.bugs().iter().map(|bug| bug.name).collect()
}

pub(super) fn workload(name: &str) -> Result<String, String> {
    let known: Vec<String> = all().iter().map(|workload| workload.name().to_owned()).collect();
    match known.iter().any(|known| known == name) {
        true => Ok(name.to_owned()),
        false => Err(format!("unknown workload; expected one of {}", known.join(", "))),
    }
}

/// A bug of the broker, or of any workload.
pub(super) fn bug(name: &str) -> Result<&'static str, String> {
    super::flaw(name).map(Flaw::slug).or_else(|mut unknown| {
        for workload in all() {
            let bugs = bug_names(&*workload);
            if let Some(bug) = bugs.iter().find(|bug| **bug == name) {
                return Ok(*bug);
            }
            let _ = write!(unknown, "; with --workload {}: {}", workload.name(), bugs.join(", "));
        }
        Err(unknown)
    })
}

/// Why a bug cannot be injected into a run with this workload.
pub(super) fn mismatch(workload: Option<&str>, bug: &str) -> Option<String> {
    let owners = all().into_iter().filter(|it| bug_names(&**it).contains(&bug));
    let owners: Vec<String> = owners.map(|it| it.name().to_owned()).collect();
    let fits = Flaw::from_slug(bug).is_some() || owners.iter().any(|owner| Some(owner.as_str()) == workload);
    (!fits).then(|| format!("the bug {bug} requires --workload {}", owners.join(" or ")))
}

/// All workloads with their checks and bugs, for the help.
pub(super) fn help() -> String {
    let mut text = "Workloads (--workload), with their checks and bugs (--flaw):".to_owned();
    for workload in all() {
        let _ = write!(text, "\n\n  {}: {}", workload.name(), workload.description());
        for check in workload.checks() {
            let _ = write!(text, "\n    {}: {}", check.code, check.meaning);
        }
        for bug in workload.bugs() {
            let _ = write!(text, "\n    {}: {}", bug.name, bug.description);
        }
    }
    text
}
