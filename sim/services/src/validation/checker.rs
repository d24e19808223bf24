//! The logs hold exactly the valid records.

use std::collections::{BTreeMap, BTreeSet};

use klamm_service::DEFAULT_CLUSTER;
use klamm_sim_host::waivers::STALE_READ;
use klamm_sim_host::{CheckCode, Checker, Observation, Origin, Stage, committed_records};

use super::TOPICS;
use super::producer::Kind;
use crate::registry::is_misleading;
use crate::support::{field, number};

pub(super) const ADMITTED: CheckCode =
    CheckCode::new("ADMITTED", "a record without a valid schema was appended");
pub(super) const REFUSED: CheckCode = CheckCode::new("REFUSED", "a valid record was rejected as invalid");

const OUTAGE: &str = "batch deferred by an outage";

#[derive(Debug, Default)]
pub(super) struct ValidationChecker {
    /// The valid records without a result, each with whether a registry has read from a replaced leader since it was sent.
    pending: BTreeMap<i64, bool>,
    acknowledged: BTreeSet<i64>,
    invalid: BTreeMap<i64, String>,
}

impl ValidationChecker {
    fn check_admission(&self, stage: &mut Stage, number: i64) {
        stage.compared(ADMITTED, 1);
        if let Some(kind) = self.invalid.get(&number) {
            stage.violate(ADMITTED, format!("record {number}"), format!("the broker has appended a {kind}"));
        }
    }
}

impl Checker for ValidationChecker {
    fn observe(&mut self, stage: &mut Stage, _: &Origin, observation: Observation<'_>) {
        if is_misleading(stage, observation) {
            self.pending.values_mut().for_each(|is_misled| *is_misled = true);
        }
        let Observation::Event(event) = observation else { return };
        let number = || field(event, "number");
        match event.name {
            "outage" => stage.count(OUTAGE, 1),
            "sent" => {
                let kind = event.text("kind").unwrap_or_default();
                stage.count(kind, 1);
                match field(event, "valid") {
                    0 => _ = self.invalid.insert(number(), kind.into()),
                    _ => _ = self.pending.insert(number(), false),
                }
            }
            "acknowledged" => {
                self.check_admission(stage, number());
                self.pending.remove(&number());
                self.acknowledged.insert(number());
            }
            "rejected" => {
                stage.compared(REFUSED, 1);
                if self
                    .pending
                    .remove(&number())
                    .is_some_and(|is_misled| !stage.waives(&STALE_READ, is_misled))
                {
                    stage.violate(
                        REFUSED,
                        format!("record {}", number()),
                        "it is valid, but got INVALID_RECORD",
                    );
                }
            }
            _ => {}
        }
    }

    fn unfinished(&mut self, stage: &mut Stage) -> Option<String> {
        let Some(logged) = logged(stage) else { return Some("a log is not complete".into()) };
        self.acknowledged
            .difference(&logged)
            .next()
            .map(|number| format!("record {number} was acknowledged, but is in no log"))
    }

    fn check(&mut self, stage: &mut Stage) {
        Kind::ALL.iter().map(|(_, name)| *name).chain([OUTAGE]).for_each(|name| stage.count(name, 0));
        logged(stage).into_iter().flatten().for_each(|number| self.check_admission(stage, number));
    }
}

fn logged(stage: &Stage) -> Option<BTreeSet<i64>> {
    let mut numbers = BTreeSet::new();
    for rules in TOPICS {
        let records = committed_records(stage, DEFAULT_CLUSTER, rules.topic)?;
        numbers.extend(
            records.iter().filter_map(|it| {
                number(if rules.part == "key" { it.value.as_ref() } else { it.key.as_ref() })
            }),
        );
    }
    Some(numbers)
}
