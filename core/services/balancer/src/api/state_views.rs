//! The state of the balancer and of its plans, in Cruise Control's JSON.

use std::collections::BTreeSet;

use serde_json::{Map, Value, json};

use super::cluster_views::{MEGABYTE, merged, proposal};
use crate::engine::Engine;
use crate::healing::{AnomalyKind, Healer};
use crate::journal::{Execution, MoveState};
use crate::model::{Move, MoveKind};

/// `entries` is the most moves that are listed.
pub(super) fn state(engine: &Engine, healer: &Healer, substates: &BTreeSet<String>, entries: usize) -> Value {
    let substate = |name: &String| match name.as_str() {
        "monitor" => ("MonitorState", monitor(engine, healer)),
        "executor" => ("ExecutorState", executor(engine, entries)),
        "analyzer" => {
            let goals: Value = engine.config.goals.iter().map(|goal| goal.name()).collect();
            ("AnalyzerState", json!({"isProposalReady": true, "readyGoals": goals}))
        }
        _ => ("AnomalyDetectorState", anomalies(engine, healer)),
    };
    substates.iter().map(substate).collect()
}

fn monitor(engine: &Engine, healer: &Healer) -> Value {
    let (with_rates, sampled) = engine.rates.coverage();
    json!({
        "state": if healer.is_sampling_paused { "PAUSED" } else { "RUNNING" },
        "numMonitoredWindows": engine.rates.samples.saturating_sub(1),
        "numValidPartitions": with_rates,
        "numTotalPartitions": sampled,
        "monitoringCoveragePct": 100.0 * with_rates as f64 / sampled.max(1) as f64,
    })
}

fn anomalies(engine: &Engine, healer: &Healer) -> Value {
    let kinds = |is_healed: bool| -> Value {
        AnomalyKind::ALL
            .iter()
            .filter(|kind| kind.is_healed(&engine.config) == is_healed)
            .map(|kind| kind.name())
            .collect()
    };
    let recent = |kind| -> Value {
        let all = healer.recent.iter().filter(|anomaly| anomaly.kind == kind);
        all.map(
            |it| json!({"detectionMs": it.detected_ms, "status": it.status, "description": it.description}),
        )
        .collect()
    };
    json!({
        "selfHealingEnabled": kinds(true),
        "selfHealingDisabled": kinds(false),
        "recentBrokerFailures": recent(AnomalyKind::BrokerFailure),
        "recentDiskFailures": recent(AnomalyKind::DiskFailure),
        "recentGoalViolations": recent(AnomalyKind::GoalViolation),
        "metrics": {"numSelfHealingStarted": healer.fixes_started},
    })
}

fn executor(engine: &Engine, entries: usize) -> Value {
    let mut body = engine.running().map_or_else(|| json!({"state": "NO_TASK_IN_PROGRESS"}), running);
    if let Some(latest) = engine.executions().next_back() {
        body["latestPlan"] = plan(latest, entries);
    }
    body
}

fn running(it: &Execution) -> Value {
    let count = |kind: MoveKind, is_counted: fn(&MoveState) -> bool| {
        it.moves.iter().zip(&it.states).filter(|(it, state)| is_counted(state) && it.kind() == kind).count()
    };
    let is_open = |kind| count(kind, |state| !state.has_ended()) > 0;
    let state = match it.owner {
        _ if it.is_stopped => "STOPPING_EXECUTION",
        None => "STARTING_EXECUTION",
        _ if is_open(MoveKind::Replica) => "INTER_BROKER_REPLICA_MOVEMENT_TASK_IN_PROGRESS",
        _ if is_open(MoveKind::Disk) => "INTRA_BROKER_REPLICA_MOVEMENT_TASK_IN_PROGRESS",
        _ => "LEADER_MOVEMENT_TASK_IN_PROGRESS",
    };
    let mut counts = Map::new();
    for (kind, noun) in [
        (MoveKind::Replica, "PartitionMovements"),
        (MoveKind::Disk, "IntraBrokerPartitionMovements"),
        (MoveKind::Leader, "LeadershipMovements"),
    ] {
        counts.insert(format!("numTotal{noun}"), count(kind, |_| true).into());
        counts.insert(format!("numPending{noun}"), count(kind, |state| *state == MoveState::Pending).into());
        counts
            .insert(format!("numInProgress{noun}"), count(kind, |state| *state == MoveState::Running).into());
        counts.insert(format!("numFinished{noun}"), count(kind, MoveState::has_ended).into());
    }
    let (progress, started) =
        (it.progress(), jiff::Timestamp::from_millisecond(it.started_ms / 1_000 * 1_000).unwrap_or_default());
    let body = json!({
        "state": state,
        "triggeredUserTaskId": &*it.id,
        "triggeredTaskReason": format!("{} (Client: {}, Date: {started})", it.description, it.client),
        "finishedDataMovement": progress.copied_bytes / MEGABYTE,
        "totalDataToMove": progress.total_bytes.div_ceil(MEGABYTE),
        "maximumConcurrentPartitionMovementsPerBroker": it.limits.replica_moves_per_broker,
    });
    merged(body, counts.into())
}

/// The status of a plan as a user task.
pub(super) fn task_status(plan: &Execution) -> &'static str {
    match plan.ended_ms {
        None => "InExecution",
        Some(_) if plan.progress().failed > 0 => "CompletedWithError",
        Some(_) => "Completed",
    }
}

/// Klamm's own description of a plan. Running and failed moves are listed first.
fn plan(it: &Execution, entries: usize) -> Value {
    let progress = it.progress();
    let mut moves: Vec<_> = it.moves.iter().zip(&it.states).collect();
    moves.sort_by_key(|(_, state)| !matches!(state, MoveState::Running | MoveState::Failed(_)));
    json!({
        "id": &*it.id,
        "description": &*it.description,
        "client": &*it.client,
        "status": task_status(it),
        "stopped": it.is_stopped,
        "startMs": it.started_ms,
        "endMs": it.ended_ms,
        "throttle": it.limits.throttle,
        "throttledBrokers": it.throttled_brokers(),
        "waitingFor": it.obstacle.as_deref(),
        "bytesMoved": progress.copied_bytes,
        "bytesToMove": progress.total_bytes,
        "pending": progress.pending,
        "running": progress.running,
        "done": progress.done,
        "cancelled": progress.cancelled,
        "failed": progress.failed,
        "moves": moves.into_iter().take(entries).map(|(it, state)| move_state(it, state)).collect::<Value>(),
    })
}

fn move_state(it: &Move, state: &MoveState) -> Value {
    let state = match state {
        MoveState::Pending => json!({"state": "pending"}),
        MoveState::Running => json!({"state": "running"}),
        MoveState::Done => json!({"state": "done"}),
        MoveState::Cancelled => json!({"state": "cancelled"}),
        MoveState::Failed(why) => json!({"state": "failed", "error": &**why}),
    };
    merged(proposal(it), state)
}
