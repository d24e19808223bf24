//! The load of the brokers, and the progress of the balancer's latest plan.

pub(super) mod plan;

use std::time::Duration;

use axum::http::{Method, StatusCode};
use klamm_cli_base::exit::{Exit, Failure};
use klamm_cli_base::when::now_ms;
use maud::{Markup, html};
use serde_json::Value;

use super::json::Json as _;
use super::{administrator, change_form, may_change, page, state_badge, viewer};
use crate::remote::{Reply, Service};
use crate::ui::{self, Page, Table, Tone, Unit};
use crate::{Done, Visit};

pub(super) const STOP: &str = "/balancer/stop";
/// Longer than the balancer lets a request wait by default.
const TIMEOUT: Duration = Duration::from_secs(30);
const MEGABYTE: f64 = 1_048_576.0;
/// The moves of the latest plan that are listed.
const MOVES_MAX: usize = 100;

/// A figure of a broker's load: its title, its unit, its fields and their factor.
type Measure = (&'static str, Unit, &'static [&'static str], f64);
const MEASURES: [Measure; 5] = [
    ("Replicas", Unit::Count, &["Replicas"], 1.0),
    ("Leaders", Unit::Count, &["Leaders"], 1.0),
    ("Disk", Unit::Bytes, &["DiskMB"], MEGABYTE),
    ("Network in", Unit::BytesPerSecond, &["LeaderNwInRate", "FollowerNwInRate"], 1_024.0),
    ("Network out", Unit::BytesPerSecond, &["NwOutRate"], 1_024.0),
];

/// Calls an endpoint of Cruise Control's API. `target` ends with `?` or with a parameter.
fn call(visit: &Visit<'_>, method: Method, target: &str) -> Result<Reply, Failure> {
    let separator = if target.ends_with('?') { "" } else { "&" };
    let path = format!("/kafkacruisecontrol/{target}{separator}json=true");
    visit.remote(Service::Balancer)?.within(TIMEOUT).send(method, &path, None)
}

/// The JSON of a reply that is successful and final.
fn finished(reply: Reply, what: &str) -> Result<Value, Failure> {
    if reply.status == StatusCode::ACCEPTED {
        return Err(Failure::new(Exit::Unreachable, what, "the balancer is still waiting for the cluster")
            .next("try again"));
    }
    reply.or_fail(what)
}

pub(super) fn show(visit: &mut Visit<'_>) -> Result<Page, Failure> {
    if !Service::Balancer.is_configured(visit) {
        return Ok(Service::Balancer.missing("Balancer"));
    }
    visit.at(Service::Balancer).require(viewer())?;
    let target = format!("state?substates=executor&verbose=true&entries={MOVES_MAX}");
    let state = finished(call(visit, Method::GET, &target)?, "cannot read the balancer's state")?;
    let executor = &state["ExecutorState"];
    let is_running = executor["state"].as_str().is_some_and(|state| state != "NO_TASK_IN_PROGRESS");
    let load = call(visit, Method::GET, "load?").and_then(|reply| finished(reply, "cannot read the load"));
    let load = load.map_or_else(|failure| ui::failure(&failure), |load| loads(&load, None));
    let body = html! {
        (ui::section("Load", &load))
        @if executor["latestPlan"].is_object() { (progress(&executor["latestPlan"], is_running)) }
    };
    let actions = html! {
        @if !is_running {
            (ui::primary("/balancer/plan", "Make a plan"))
        } @else if may_change(visit.at(Service::Balancer), administrator()) {
            (change_form(visit, STOP, "/balancer").danger("Stop the plan"))
        }
    };
    let page = page("Balancer", body).actions(actions);
    Ok(if is_running { page.badge(Tone::Good, "executing") } else { page.badge(Tone::Neutral, "idle") })
}

/// The load of each broker, and what it was `before` if that differs.
fn loads(load: &Value, before: Option<&Value>) -> Markup {
    let brokers = load["brokers"].items();
    let earlier =
        |broker: &Value| before?["brokers"].items().iter().find(|it| it["Broker"] == broker["Broker"]);
    let mut table = Table::new("Load of the brokers", brokers)
        .text("Broker", |it| html! {
            (ui::link(&format!("/broker?id={}", it["Broker"].as_i64().unwrap_or(-1)), &it["Broker"].plain()))
            @if it["BrokerState"] != "ALIVE" { " " (ui::badge(Tone::Bad, &it["BrokerState"].text().to_lowercase().replace('_', " "))) }
            @if it["Cordoned"] == true { " " (ui::badge(Tone::Warning, "cordoned")) }
        })
        .text("Rack", |it| if it["Rack"] == it["Host"] { html! { span.quiet { "none" } } } else { ui::name(it["Rack"].text()) })
        .optional();
    for (title, unit, fields, factor) in MEASURES {
        let of = move |broker: &Value| {
            factor * fields.iter().fold(0.0, |sum, field| sum + broker[field].as_f64().unwrap_or(0.0))
        };
        let largest = brokers.iter().map(of).fold(1.0, f64::max);
        table = table.number(title, move |broker| html! {
            @if let Some(old) = earlier(broker).map(|it| unit.format(of(it))).filter(|old| *old != unit.format(of(broker))) {
                span.quiet { (old) " → " }
            }
            (unit.show(Some(of(broker)))) (ui::meter(Tone::Neutral, of(broker) / largest))
        });
        if unit == Unit::BytesPerSecond {
            table = table.optional();
        }
    }
    table.all()
}

fn progress(plan: &Value, is_running: bool) -> Markup {
    let number = |field: &str| plan[field].as_u64().unwrap_or(0);
    let ended = number("done") + number("cancelled") + number("failed");
    let total = ended + number("pending") + number("running");
    let (tone, state) = match (is_running, plan["stopped"] == true) {
        (true, true) => (Tone::Warning, "stopping"),
        (true, false) => (Tone::Good, "executing"),
        (false, true) => (Tone::Warning, "stopped"),
        (false, false) if number("failed") > 0 => (Tone::Bad, "completed with errors"),
        (false, false) => (Tone::Good, "completed"),
    };
    let started_ms = plan["startMs"].as_i64().unwrap_or(-1);
    let elapsed_ms = plan["endMs"].as_i64().unwrap_or_else(now_ms).saturating_sub(started_ms);
    let throttle = plan["throttle"].as_f64().map(|limit| Unit::BytesPerSecond.format(limit));
    let figures = ui::stats(&[
        ("Moves done", html! { (ui::grouped(number("done"))) small { " of " (ui::grouped(total)) } }),
        (
            "Data moved",
            html! { (ui::bytes(Some(number("bytesMoved")))) small { " of " (ui::bytes(Some(number("bytesToMove")))) } },
        ),
        ("Failed moves", ui::count(Some(number("failed")))),
        ("Throttle", html! { (throttle.as_deref().unwrap_or("none")) }),
        ("Duration", html! { (ui::duration(elapsed_ms)) }),
    ]);
    let (moved, to_move) = if number("bytesToMove") > 0 {
        (number("bytesMoved"), number("bytesToMove"))
    } else {
        (ended, total)
    };
    let table = moves(plan["moves"].items()).text("State", |it| {
        html! { (state_badge(it["state"].text())) @if let Some(error) = it["error"].as_str() { " " (ui::name(error)) } }
    });
    let content = html! {
        p.note { (ui::name(plan["description"].text())) ", started at " (ui::time(started_ms)) " UTC" }
        @if is_running { progress value=(moved) max=(to_move.max(1)) aria-label="Progress of the plan" {} }
        @if let Some(obstacle) = plan["waitingFor"].as_str() { (ui::notice(Tone::Warning, &html! { "Waiting: " (ui::name(obstacle)) })) }
        (figures)
        (table.all())
        @if total > MOVES_MAX as u64 { (ui::note(&format!("{MOVES_MAX} moves are listed, the running and failed ones first."))) }
    };
    ui::section_with("Latest plan", &ui::badge(tone, state), &content)
}

fn moves(moves: &[Value]) -> Table<'_, &Value> {
    let brokers = |list: &Value| list.items().iter().map(Value::plain).collect::<Vec<_>>().join(", ");
    let side = move |it: &Value, replicas: &str, directory: &str| match it[directory].as_str() {
        Some(directory) => format!("{}:{directory}", brokers(&it[replicas])),
        None => brokers(&it[replicas]),
    };
    Table::new("Moves", moves)
        .text("Partition", |it| html! { (ui::topic_link(it["topicPartition"]["topic"].text())) "-" (it["topicPartition"]["partition"].plain()) })
        .text("Replicas", move |it| html! {
            span.change { span.quiet { (ui::name(&side(it, "oldReplicas", "oldLogDir"))) " → " } (ui::name(&side(it, "newReplicas", "newLogDir"))) }
        })
        .number("Data", |it| ui::bytes(it["bytesToMove"].as_u64()))
        .optional()
        .text("Reason", |it| ui::name(it["reason"].text()))
}

pub(super) fn stop(visit: &mut Visit<'_>) -> Result<Done, Failure> {
    visit.at(Service::Balancer).require(administrator())?;
    let reply = call(visit, Method::POST, "stop_proposal_execution?")?.or_fail("cannot stop the plan")?;
    let sentence = reply["message"].as_str().unwrap_or("Asked the balancer to stop its plan.");
    Ok(Done { sentence: sentence.to_owned(), next: "/balancer".into() })
}
