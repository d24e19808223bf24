//! A plan for people, and for scripts.

use klamm_balancer::{BrokerLoad, Change, Move, Report, Totals};
use klamm_cli_common::context::Context;
use klamm_cli_common::render::{counted, human_bytes, joined, print_line, print_table};
use serde_json::{Value, json};

/// The moves that are listed without `--all-moves`.
const LISTED_MAX: usize = 20;

pub(super) fn print(context: &Context, report: &Report, lists_all: bool) {
    print_loads(context, report);
    let moves = &report.plan.moves;
    let listed = if lists_all { moves } else { &moves[..moves.len().min(LISTED_MAX)] };
    if !listed.is_empty() {
        print_line("");
        print_table(
            context,
            &["PARTITION", "FROM", "TO", "DATA", "REASON"],
            listed.iter().map(row).collect(),
        );
    }
    if listed.len() < moves.len() {
        print_line(&format!("... and {} more; --all-moves lists them", moves.len() - listed.len()));
    }
    print_line("");
    let unmet: Vec<_> =
        report.plan.goals.iter().filter(|it| !it.holds_after).map(|it| it.goal.name()).collect();
    if !unmet.is_empty() {
        print_line(&format!("Goals that remain unmet: {}.", unmet.join(", ")));
    }
}

fn print_loads(context: &Context, report: &Report) {
    let (before, after) = (report.model.loads(), report.model.after(&report.plan.moves).loads());
    let has_rates = before.iter().any(|load| load.leader_bytes_in + load.bytes_out > 0);
    let mut headers = vec!["BROKER", "RACK", "REPLICAS", "LEADERS", "DISK"];
    headers.extend(["IN/S", "OUT/S"].into_iter().filter(|_| has_rates));
    let rows = report.model.brokers.iter().zip(before.iter().zip(&after)).map(|(broker, (before, after))| {
        let change = |text: &dyn Fn(&BrokerLoad) -> String| match (text(before), text(after)) {
            (old, new) if old == new => old,
            (old, new) => format!("{old} -> {new}"),
        };
        let share = |bytes: u64| {
            broker.disk_capacity().map(|all| format!(" ({:.0}%)", 100.0 * bytes as f64 / all as f64))
        };
        let mut row = vec![
            format!("{}{}", broker.id, if broker.is_online { "" } else { " (down)" }),
            broker.rack.as_deref().unwrap_or("-").escape_debug().to_string(),
            change(&|it| it.replicas.to_string()),
            change(&|it| it.leaders.to_string()),
            change(&|it| human_bytes(it.bytes) + &share(it.bytes).unwrap_or_default()),
            change(&|it| human_bytes(it.leader_bytes_in + it.follower_bytes_in)),
            change(&|it| human_bytes(it.bytes_out)),
        ];
        row.truncate(headers.len());
        row
    });
    print_table(context, &headers, rows.collect());
}

fn row(it: &Move) -> Vec<String> {
    let (from, to) = match &it.change {
        Change::Replicas { from, to, .. } => (joined(from), joined(to)),
        Change::Disk { broker, from, to } => (format!("{broker}:{from}"), format!("{broker}:{to}")),
        _ => Default::default(),
    };
    vec![format!("{}-{}", it.topic, it.partition), from, to, human_bytes(it.bytes()), it.reason.to_string()]
}

/// For example `12 partitions (9 replicas to copy, 1.5 GiB; 3 leader changes)`.
pub(super) fn summary(moves: &[Move]) -> String {
    let totals = Totals::of(moves);
    let mut parts =
        vec![format!("{} to copy, {}", counted(totals.copies, "replica"), human_bytes(totals.bytes))];
    if totals.disk_moves > 0 {
        parts.push(format!(
            "{} between disks, {}",
            counted(totals.disk_moves, "move"),
            human_bytes(totals.disk_bytes)
        ));
    }
    if totals.leader_moves > 0 {
        parts.push(counted(totals.leader_moves, "leader change"));
    }
    let partitions: std::collections::BTreeSet<_> =
        moves.iter().map(|it| (&it.topic, it.partition)).collect();
    format!("{} ({})", counted(partitions.len(), "partition"), parts.join("; "))
}

pub(super) fn json(report: &Report, is_dry_run: bool) -> Value {
    let (model, plan) = (&report.model, &report.plan);
    let load = |it: &BrokerLoad| {
        json!({
            "replicas": it.replicas,
            "leaders": it.leaders,
            "bytes": it.bytes,
            "bytes_in_per_second": it.leader_bytes_in + it.follower_bytes_in,
            "bytes_out_per_second": it.bytes_out,
        })
    };
    let brokers = model.brokers.iter().zip(model.loads()).zip(model.after(&plan.moves).loads()).map(
        |((it, before), after)| {
            json!({
                "id": it.id,
                "rack": it.rack.as_deref(),
                "online": it.is_online,
                "disk_capacity": it.disk_capacity(),
                "before": load(&before),
                "after": load(&after),
            })
        },
    );
    let goals = plan
        .goals
        .iter()
        .map(|it| json!({"goal": it.goal.name(), "before": it.holds_before, "after": it.holds_after}));
    let (disk_moves, moves): (Vec<_>, Vec<_>) =
        plan.moves.iter().partition(|it| matches!(it.change, Change::Disk { .. }));
    let totals = Totals::of(&plan.moves);
    json!({
        "dry_run": is_dry_run,
        "bytes_to_move": totals.bytes,
        "bytes_to_move_between_disks": totals.disk_bytes,
        "brokers": brokers.collect::<Value>(),
        "goals": goals.collect::<Value>(),
        "warnings": plan.warnings,
        "moves": moves.into_iter().map(move_json).collect::<Value>(),
        "disk_moves": disk_moves.into_iter().map(move_json).collect::<Value>(),
    })
}

fn move_json(it: &Move) -> Value {
    let mut value =
        json!({"topic": &*it.topic, "partition": it.partition, "bytes": it.bytes(), "reason": &*it.reason});
    match &it.change {
        Change::Replicas { from, to, .. } => (value["from"], value["to"]) = (json!(from), json!(to)),
        Change::Disk { broker, from, to } => {
            (value["broker"], value["from"], value["to"]) = (json!(broker), json!(&**from), json!(&**to));
        }
        _ => {}
    }
    value
}
