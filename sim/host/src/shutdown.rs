//! How a run of a built-in workload ends: every service shows its metrics, becomes ready, and shuts down gracefully.

use std::collections::{BTreeMap, BTreeSet};

use klamm_service::{ClientId, Halt, Metrics, Str};
use klamm_sim::workload::{CheckCode, Stage};
use klamm_wire::messages::{Request, Response};

use crate::checker::Ending;
use crate::leaks;
use crate::state::{Connection, Host, Phase, Running, Slot, TaskState, asserting};

pub const SHUTDOWN: CheckCode = CheckCode::new(
    "SHUTDOWN",
    "without faults, a graceful shutdown has failed, has timed out, or has not left a group",
);
pub const METRIC: CheckCode =
    CheckCode::new("METRIC", "a metric is reported twice, or contradicts what its service has done");

/// The shortest time that a workload allows for the stop of a task is twice as long.
const SILENCE_MS: u64 = 100;

/// The group of each client that is certainly a dynamic member, and can reach its coordinator.
pub(crate) type Memberships = BTreeMap<ClientId, Str>;

pub(crate) fn on_request(memberships: &mut Memberships, client: ClientId, request: &Request) {
    let (group, is_member) = match request {
        Request::Heartbeat(request) => (&request.group_id, request.group_instance_id.is_none()),
        Request::ConsumerGroupHeartbeat(request) => (&request.group_id, request.member_epoch > 0),
        Request::StreamsGroupHeartbeat(request) => (&request.group_id, request.member_epoch > 0),
        Request::ShareGroupHeartbeat(request) => (&request.group_id, request.member_epoch > 0),
        Request::FindCoordinator(request) => (&request.key, false),
        Request::LeaveGroup(request) => (&request.group_id, false),
        _ => return,
    };
    memberships.remove(&client);
    memberships.extend(is_member.then(|| (client, group.clone())));
}

pub(crate) fn on_response(memberships: &mut Memberships, client: ClientId, response: &Response) {
    let code = match response {
        Response::Heartbeat(response) => response.error_code,
        Response::JoinGroup(response) => response.error_code,
        Response::SyncGroup(response) => response.error_code,
        Response::ConsumerGroupHeartbeat(response) => response.error_code,
        Response::StreamsGroupHeartbeat(response) => response.error_code,
        Response::ShareGroupHeartbeat(response) => response.error_code,
        _ => return,
    };
    if !code.is_none() {
        memberships.remove(&client);
    }
}

/// Whether a member waits in vain for its coordinator. A connection stays half-open after the faults, until its client gives up.
pub(crate) fn is_coordinator_silent(stage: &Stage, connection: &Connection) -> bool {
    connection.pending.iter().any(|(_, sent, request)| {
        let is_for_coordinator = matches!(
            request,
            Request::OffsetCommit(_) | Request::Heartbeat(_) | Request::ConsumerGroupHeartbeat(_)
        );
        is_for_coordinator && sent.after_ms(SILENCE_MS) <= stage.now()
    })
}

/// Judges the end of a process that the host has told to shut down.
pub(crate) fn check(stage: &mut Stage, slot: &Slot, running: &Running, ending: &Ending) {
    let group = running.tasks.iter().find_map(|task| task.memberships.values().next());
    let sentence = match (ending, group) {
        (Ending::Halted(Halt::Failed(reason)), _) => format!("its shutdown has failed: {reason}"),
        (Ending::ShutdownTimedOut, _) => "its shutdown has timed out".to_owned(),
        (_, Some(group)) => format!("it has halted without leaving the group {group}"),
        _ => return stage.count("final shutdown", 1),
    };
    stage.violate(SHUTDOWN, &slot.origin, sentence);
}

impl Slot {
    fn is_service(&self) -> bool {
        self.process.has_faults && !self.is_finished
    }

    fn is_ready(&self) -> bool {
        self.running.as_ref().is_some_and(|running| {
            running.shutdown.is_none() && running.tasks.iter().all(|state| state.task.is_ready())
        })
    }
}

impl Host {
    /// Shows the metrics and the store of each task to the checker.
    pub(crate) fn inspect(&mut self, stage: &mut Stage) {
        for slot in &self.slots {
            let running = slot.running.iter().filter(|running| running.shutdown.is_none());
            for (state, store) in running.flat_map(|running| &running.tasks).zip(&slot.stores) {
                asserting(stage, "checker", |stage| {
                    let metrics = state.task.metrics();
                    if let Some(series) = repeated_series(&metrics) {
                        stage.violate(METRIC, &slot.origin, format!("it reports {series} twice"));
                    }
                    check_counters(stage, slot, state, &metrics);
                    leaks::check_clients(stage, slot, state);
                    self.checker.inspect(stage, &slot.origin, &metrics, store);
                });
            }
        }
    }

    /// Shuts all services down at once, when they are ready. Returns what it waits for.
    pub(crate) fn shut_down(&mut self, stage: &mut Stage) -> Option<String> {
        if self.phase == Phase::Checked {
            if let Some(slot) = self.slots.iter().find(|slot| slot.is_service() && !slot.is_ready()) {
                return Some(format!("{} is not ready", slot.origin));
            }

            self.phase = Phase::ShuttingDown;
            for process in 0..self.slots.len() {
                if self.slots[process].is_service() {
                    self.drain(stage, process, None);
                }
            }
        }
        self.slots
            .iter()
            .find(|slot| slot.is_service())
            .map(|slot| format!("{} has not shut down", slot.origin))
    }
}

/// The sum of all series of a metric.
pub fn total(metrics: &Metrics, name: &str) -> f64 {
    let value = |line: &str| {
        let rest = line.strip_prefix(name).filter(|rest| rest.starts_with(['{', ' ']))?;
        rest.rsplit_once(' ')?.1.parse::<f64>().ok()
    };
    metrics.to_string().lines().filter_map(value).fold(0.0, |sum, value| sum + value)
}

fn check_counters(stage: &mut Stage, slot: &Slot, state: &TaskState, metrics: &Metrics) {
    for (metric, event) in &slot.process.counters {
        let (value, count) = (total(metrics, metric), state.events.get(event).copied().unwrap_or(0));
        if value != f64::from(count) {
            stage.violate(
                METRIC,
                &slot.origin,
                format!("{metric} is {value} after {count} events '{event}'"),
            );
        }
    }
}

/// Prometheus drops all but one sample of such a series.
fn repeated_series(metrics: &Metrics) -> Option<String> {
    let (text, mut seen) = (metrics.to_string(), BTreeSet::new());
    let mut series =
        text.lines().filter(|line| !line.starts_with('#')).filter_map(|line| Some(line.rsplit_once(' ')?.0));
    series.find(|name| !seen.insert(*name)).map(str::to_owned)
}
