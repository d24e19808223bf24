//! The KafkaRebalance resource. Its state is the type of its condition.
//!
//! | from | to | when |
//! |---|---|---|
//! | `PendingProposal`, or not ready | `ProposalReady` | the balancer has computed a plan |
//! | `ProposalReady` | `Rebalancing` | `approve`, or automatic approval |
//! | `Rebalancing` | `Ready`, or `NotReady` | the balancer has finished |
//! | `PendingProposal`, `Rebalancing` | `Stopped` | `stop` |
//! | any | `PendingProposal` | `refresh`, or a new generation unless it is `Rebalancing` |
//!
//! The status is written before the annotation is removed, so a crash between the two loses no order.

use serde_json::Value;

use crate::apply::{check_paused, remove_annotation, required_parent};
use crate::balancer::{Balancer, Plan};
use crate::fields;
use crate::json::{Json as _, joined};
use crate::kafka::log_directory;
use crate::kafka::state::State;
use crate::kubernetes::{Kind, Object};
use crate::outcome::Outcome;
use crate::pass::{Flow, Pass, attempt, invalid};

const ORDER: &str = "strimzi.io/rebalance";
const PENDING: &str = "PendingProposal";
const PROPOSED: &str = "ProposalReady";
const REBALANCING: &str = "Rebalancing";
const STOPPED: &str = "Stopped";
/// The reason of an execution that has failed. Unlike other failures, it is not retried.
const FAILED: &str = "RebalanceFailed";
const SUPPORTED: [(&str, &str); 1] = [(
    "spec",
    "mode brokers goals skipHardGoalCheck rebalanceDisk excludedTopics concurrentPartitionMovementsPerBroker \
     concurrentIntraBrokerPartitionMovements concurrentLeaderMovements replicationThrottle replicaMovementStrategies \
     moveReplicasOffVolumes",
)];

pub(crate) fn reconcile(pass: &mut Pass, resource: &Object) -> Flow<Outcome> {
    if resource.is_terminating() || resource.is_annotated("strimzi.io/rebalance-template") {
        return Ok(Outcome::Gone);
    }
    if resource.is(REBALANCING) {
        // A failed request does not end the state, because the balancer goes on.
        return match attempt(follow(pass, resource))? {
            Ok(outcome) => Ok(outcome),
            Err(outcome) => Ok(keep(pass, REBALANCING, outcome)),
        };
    }
    let (order, status) = (resource.annotation(ORDER), &resource["status"]);
    let state = [PENDING, PROPOSED, STOPPED, "Ready"].into_iter().find(|state| resource.is(state));
    let has_failed = status["conditions"].items().iter().any(|it| it["reason"] == FAILED);
    let is_current = status["observedGeneration"] == resource["metadata"]["generation"];
    // Pausing a finished rebalance must not forget that it has run.
    if !has_failed && !matches!(state, Some("Ready" | STOPPED)) {
        check_paused(resource)?;
    }
    fields::report(pass, fields::unsupported(&resource["spec"], &SUPPORTED))?;
    if state != Some(PENDING) && (order == "refresh" || !is_current) {
        plan(&resource["spec"])?;
        return Ok(pending(pass));
    }
    match state {
        Some(PROPOSED) => match attempt(approve(pass, resource))? {
            Ok(outcome) => Ok(outcome),
            Err(outcome) => Ok(keep(pass, PROPOSED, outcome)),
        },
        Some(state @ ("Ready" | STOPPED)) => {
            remove_annotation(pass, resource, ORDER).map(|()| Outcome::Settled(state))
        }
        None if has_failed => Ok(failed()),
        _ if order == "stop" => Ok(Outcome::Running(STOPPED)),
        _ => propose(pass, resource),
    }
}

fn pending(pass: &mut Pass) -> Outcome {
    (pass.status["sessionId"], pass.status["optimizationResult"]) = (Value::Null, Value::Null);
    Outcome::Running(PENDING)
}

fn failed() -> Outcome {
    Outcome::Failed(
        FAILED,
        format!("The balancer could not finish the plan: see its log. To try again, set {ORDER}=refresh."),
    )
}

/// Stays in a state, with the reason as a warning.
fn keep(pass: &mut Pass, state: &'static str, outcome: Outcome) -> Outcome {
    if let Outcome::Failed(reason, message) | Outcome::Progressing(reason, message) = outcome {
        pass.warn(reason, message);
    }
    Outcome::Running(state)
}

fn plan(spec: &Value) -> Flow<Plan> {
    let brokers = joined(spec["brokers"].items());
    let volumes = spec["moveReplicasOffVolumes"].items().iter().flat_map(|it| {
        let id = it["brokerId"].integer().unwrap_or(-1);
        it["volumeIds"]
            .items()
            .iter()
            .map(move |volume| format!("{id}-{}", log_directory(&format!("data-{volume}"), id)))
    });
    let volumes = joined(volumes);
    match spec["mode"].as_str().unwrap_or("full") {
        "full" if spec["rebalanceDisk"] == true => {
            Ok(Plan::new("rebalance", spec).with("rebalance_disk", true))
        }
        "full" => Ok(Plan::new("rebalance", spec)),
        "remove-disks" if volumes.is_empty() => {
            invalid("The mode remove-disks needs spec.moveReplicasOffVolumes.")
        }
        "remove-disks" => Ok(Plan::new("remove_disks", &Value::Null).with("brokerid_and_logdirs", volumes)),
        mode if brokers.is_empty() => invalid(format!("The mode {mode} needs spec.brokers.")),
        "add-brokers" => Ok(Plan::new("add_broker", spec).with("brokerid", brokers)),
        "remove-brokers" => Ok(Plan::new("remove_broker", spec).with("brokerid", brokers)),
        mode => invalid(format!("The mode {mode} is not supported.")),
    }
}

fn propose(pass: &mut Pass, resource: &Object) -> Flow<Outcome> {
    if resource.annotation(ORDER) == "refresh" {
        remove_annotation(pass, resource, ORDER)?;
    }
    let (plan, kafka) = (plan(&resource["spec"])?, required_parent(pass, resource, Kind::Kafka)?);
    let balancer = match attempt(Balancer::of(pass, &kafka))? {
        Err(waiting @ Outcome::Progressing(..)) => return Ok(keep(pass, PENDING, waiting)),
        other => other?,
    };
    let planned = balancer.plan(pass, &plan, false)?;
    pass.status.set("optimizationResult", planned.summary);
    pass.status.set("sessionId", planned.task);
    Ok(Outcome::Running(PROPOSED))
}

fn approve(pass: &mut Pass, resource: &Object) -> Flow<Outcome> {
    if resource.annotation(ORDER) != "approve" && !resource.is_annotated("strimzi.io/rebalance-auto-approval")
    {
        return Ok(Outcome::Settled(PROPOSED));
    }
    let kafka = required_parent(pass, resource, Kind::Kafka)?;
    let balancer = Balancer::of(pass, &kafka)?;
    State::check_no_restart(pass, &kafka)?;
    balancer.wait_until_idle(pass)?;
    let planned = balancer.plan(pass, &plan(&resource["spec"])?, true)?;
    pass.status.set("optimizationResult", planned.summary);
    pass.status.set("sessionId", planned.task);
    Ok(Outcome::Running(REBALANCING))
}

fn follow(pass: &mut Pass, resource: &Object) -> Flow<Outcome> {
    let balancer = Balancer::of(pass, &required_parent(pass, resource, Kind::Kafka)?)?;
    let task = balancer.task_status(pass, resource["status"]["sessionId"].text())?;
    let is_running = !task.starts_with("Completed") && balancer.is_executing(pass, "")?;
    match resource.annotation(ORDER) {
        order @ ("stop" | "refresh") => {
            if is_running {
                balancer.stop(pass)?;
            }
            return Ok(if order == "stop" { Outcome::Running(STOPPED) } else { pending(pass) });
        }
        _ => remove_annotation(pass, resource, ORDER)?,
    }
    Ok(match task.as_str() {
        "CompletedWithError" => failed(),
        "InExecution" | "Active" => Outcome::Running(REBALANCING),
        _ if is_running => Outcome::Running(REBALANCING),
        _ => Outcome::READY,
    })
}
