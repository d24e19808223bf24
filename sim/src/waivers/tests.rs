//! Claims about the mechanism, and about the table of waivers in the contract.

mod groups;
mod records;
mod scene;

use klamm_core::types::{OFFSETS_TOPIC, TRANSACTION_TOPIC};

use self::scene::name;
use super::*;
use crate::checkers::Violation;
use crate::clock::Time;
use crate::ledger::Ledger;

const EXAMPLE: Waiver = Waiver { name: "example", checks: &[Check::Ack], contract: "" };

#[test]
fn a_grant_covers_only_its_checks_resource_offsets_and_time() {
    let mut ledger = Ledger::default();
    ledger.grant(&EXAMPLE, Scope::partition(&name("t", 0)).offsets(5..10), Time(100)..=Time(200));
    let at = |partition, offset| Subject::of(Scope::partition(&name("t", partition)).offset(offset));
    for (check, time, subject, is_dismissed) in [
        (Check::Ack, 100, at(0, 5), true),
        (Check::Ack, 200, at(0, 9), true),
        (Check::Ack, 300, at(0, 5).during(Time(200)..), true),
        (Check::Ack, 300, at(0, 5).during(Time(201)..), false),
        (Check::Ack, 99, at(0, 5), false),
        (Check::Ack, 201, at(0, 5), false),
        (Check::Ack, 100, at(0, 4), false),
        (Check::Ack, 100, at(0, 10), false),
        (Check::Ack, 100, at(1, 5), false),
        (Check::Dup, 100, at(0, 5), false),
    ] {
        let violation = Violation::new(check, Time(time), "t", "is wrong");
        assert!(ledger.raise(violation.clone(), &subject), "the subject does not name the waiver");
        let subject = subject.waivable_by(&EXAMPLE);
        assert_eq!(ledger.raise(violation, &subject), !is_dismissed, "{check} at {time}: {subject:?}");
    }
    assert_eq!((ledger.waived().count("example"), ledger.violations.len()), (3, 17));
}

#[test]
fn a_grant_for_one_violation_needs_its_cause_and_its_check() {
    let ledger = Ledger::default();
    let waive = |check, cause| ledger.waive(check, Time(1), &Subject::default().granted_if(cause, &EXAMPLE));
    assert_eq!(waive(Check::Ack, true), Some(&EXAMPLE));
    assert_eq!((waive(Check::Ack, false), waive(Check::Dup, true)), (None, None));
}

#[test]
fn damage_covers_what_depends_on_the_damaged_log() {
    let mut ledger = Ledger::default();
    ledger.losses.shards = (4, 4);
    // The hash codes of "a" and "b" are 97 and 98.
    for log in [name("t", 0), name(OFFSETS_TOPIC, 1), name(TRANSACTION_TOPIC, 2)] {
        ledger.grant(&DAMAGED_LOG, Scope::partition(&log), Time(10)..);
    }
    ledger.grant(&DAMAGED_METADATA, Scope::metadata(), Time(20)..);
    let (log, metadata) = (Some(&DAMAGED_LOG), Some(&DAMAGED_METADATA));
    for (scope, expected) in [
        (Scope::partition(&name("t", 0)), [None, log, metadata]),
        (Scope::partition(&name("t", 1)), [None, None, metadata]),
        (Scope::topic("t"), [None, log, metadata]),
        (Scope::topic("u"), [None, None, metadata]),
        (Scope::group("a"), [None, log, metadata]),
        (Scope::group("b"), [None, None, metadata]),
        (Scope::transactional_id("a"), [None, None, metadata]),
        (Scope::transactional_id("b"), [None, log, metadata]),
        (Scope::metadata(), [None, None, metadata]),
        (Scope::node(0), [None; 3]),
    ] {
        let subject = Subject::of(scope);
        let found = [9, 19, 20].map(|time| ledger.waive(Check::Ack, Time(time), &subject));
        assert_eq!(found, expected, "{subject:?}");
    }
}

#[test]
fn counts_are_read_back_and_name_unused_waivers() {
    let mut counts = WaiverCounts::default();
    counts.add("example", 2);
    counts.merge(&WaiverCounts::from_json(&counts.json()).expect("it was just written"));
    let json = counts.with_unused().json();
    assert_eq!((json["example"].as_u64(), json["damaged-log"].as_u64()), (Some(4), Some(0)));
}

#[test]
fn the_contract_has_the_sentence_of_each_waiver() {
    let contract = include_str!("../../../docs/use/contract.md");
    let (_, section) = contract.split_once("## Waivers").expect("the contract lists the waivers");
    let mut rows: Vec<&str> = section.lines().filter(|line| line.starts_with("| `")).collect();
    let mut expected: Vec<String> =
        all().map(|waiver| format!("| `{}` | {} |", waiver.name, waiver.contract)).collect();
    rows.sort_unstable();
    expected.sort_unstable();
    assert_eq!(rows, expected);
    let names: std::collections::BTreeSet<&str> = all().map(|waiver| waiver.name).collect();
    assert_eq!(names.len(), rows.len(), "names are unique");
}
