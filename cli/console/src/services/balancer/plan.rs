//! The preview of a plan, and its execution.

use axum::http::{Method, StatusCode};
use klamm_cli_base::exit::{Exit, Failure};
use maud::{Markup, html};
use serde_json::Value;

use super::{call, finished, loads, moves};
use crate::fields::{Fields, encoded};
use crate::remote::Service;
use crate::services::json::Json as _;
use crate::services::{administrator, change_form, may_change, page, viewer};
use crate::ui::{self, Form, Page, Tone};
use crate::{Done, Visit};

pub(crate) const EXECUTE: &str = "/balancer/execute";
/// Each endpoint, with its label.
const OPERATIONS: [(&str, &str); 5] = [
    ("rebalance", "Balance all brokers"),
    ("add_broker", "Fill new brokers"),
    ("remove_broker", "Drain brokers"),
    ("demote_broker", "Move leaders off brokers"),
    ("fix_offline_replicas", "Replace offline replicas"),
];

/// The endpoint and the parameters for the fields `operation` and `brokers`.
fn target(fields: &Fields, is_dry_run: bool) -> Result<String, Failure> {
    let invalid = |why| Failure::new(Exit::Usage, "cannot make a plan", why);
    let name = if fields.is_set("operation") { fields.text("operation") } else { OPERATIONS[0].0 };
    let (endpoint, _) = OPERATIONS
        .iter()
        .find(|(known, _)| *known == name)
        .ok_or_else(|| invalid("the operation is unknown"))?;
    let brokers: Vec<&str> = fields.text("brokers").split([',', ' ']).filter(|id| !id.is_empty()).collect();
    match (endpoint.ends_with("_broker"), brokers.is_empty()) {
        (true, true) => Err(invalid("this operation needs the IDs of brokers")),
        (false, false) => Err(invalid("this operation covers all brokers, so leave the IDs empty")),
        (true, false) => {
            Ok(format!("{endpoint}?dryrun={is_dry_run}&brokerid={}", encoded(&brokers.join(","))))
        }
        (false, true) => Ok(format!("{endpoint}?dryrun={is_dry_run}")),
    }
}

pub(crate) fn show(visit: &mut Visit<'_>) -> Result<Page, Failure> {
    visit.at(Service::Balancer).require(viewer())?;
    let form = Form::get("/balancer/plan", visit.fields)
        .choice("Operation", "operation", &OPERATIONS, "")
        .hinted("Broker IDs", "brokers", "", "4, 5")
        .plain("Preview");
    let preview = propose(visit).map_or_else(|failure| ui::failure(&failure), |plan| preview(visit, &plan));
    let page = page("Plan", html! { (form) (preview) }).under("/balancer", "Balancer");
    Ok(page.lead("A preview. Nothing moves until the plan is executed."))
}

fn propose(visit: &Visit<'_>) -> Result<Value, Failure> {
    let target = target(visit.fields, true)?;
    // The balancer allows a dry run only to administrators, but its proposal to every user.
    let reply = match target.starts_with("rebalance") {
        true => call(visit, Method::GET, "proposals?verbose=true")?,
        false => call(visit, Method::POST, &format!("{target}&verbose=true"))?,
    };
    finished(reply, "cannot make a plan")
}

fn preview(visit: &Visit<'_>, plan: &Value) -> Markup {
    let (summary, proposals) = (&plan["summary"], plan["proposals"].items());
    let count = |field: &str| ui::count(summary[field].as_u64());
    let figures = ui::stats(&[
        ("Replica moves", count("numReplicaMovements")),
        ("Leader changes", count("numLeaderMovements")),
        ("Data to move", ui::bytes(summary["bytesToMove"].as_u64())),
    ]);
    let goals =
        |status: &'static str| plan["goalSummary"].items().iter().filter(move |it| it["status"] == status);
    let execution = change_form(visit, EXECUTE, &format!("/balancer/plan{}", visit.fields.with(&[])))
        .hidden("operation", visit.fields.text("operation"))
        .hidden("brokers", visit.fields.text("brokers"))
        .hinted("Throttle in MiB/s for each broker", "throttle", "", "the balancer's default")
        .button("Execute");
    html! {
        @for warning in plan["warnings"].texts() { (ui::notice(Tone::Warning, &ui::name(warning))) }
        (figures)
        div.actions {
            @for it in goals("FIXED") { (ui::badge(Tone::Good, &format!("fixes {}", it["goal"].text()))) }
            @for it in goals("VIOLATED") { (ui::badge(Tone::Warning, &format!("does not meet {}", it["goal"].text()))) }
        }
        @if !proposals.is_empty() && may_change(visit.at(Service::Balancer), administrator()) {
            section.card { (execution) (ui::note("The balancer plans again from the current load, so the moves can differ from this preview.")) }
        }
        (ui::section("Load after the plan", &loads(&plan["loadAfterOptimization"], Some(&plan["loadBeforeOptimization"]))))
        (ui::section("Moves", &moves(proposals).or_empty("Nothing to move", "").paged(visit.fields)))
    }
}

pub(crate) fn execute(visit: &mut Visit<'_>) -> Result<Done, Failure> {
    visit.at(Service::Balancer).require(administrator())?;
    let reason = format!("by {} in the console", visit.session.login.user);
    let mut target = format!("{}&reason={}", target(visit.fields, false)?, encoded(&reason));
    if let Some(throttle) = visit.fields.number::<f64>("throttle")? {
        target.push_str(&format!("&replication_throttle={}", (throttle * super::MEGABYTE) as u64));
    }
    let reply = call(visit, Method::POST, &target)?;
    let is_pending = reply.status == StatusCode::ACCEPTED;
    let sentence = match reply.or_fail("the plan was not started")?["executionStarted"].as_bool() {
        _ if is_pending => "Submitted a plan. It starts when the balancer has computed it.",
        Some(false) => "There was nothing to move.",
        _ => "Started a plan.",
    };
    Ok(Done { sentence: sentence.into(), next: "/balancer".into() })
}
