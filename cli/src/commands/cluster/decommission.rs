//! `klamm cluster decommission` and `unregister`: removing a node for good.

use std::collections::BTreeSet;
use std::time::Duration;

use clap::Args;
use klamm_client::operations::placement::TooFewBrokers;
use klamm_client::operations::quorum::{is_static, voter};
use klamm_core::types::TopicPartition;
use klamm_wire::ErrorCode;
use serde_json::json;

use super::moves::{Plan, PlanOptions};
use super::state::{self, Nodes, Topics};
use super::voters::{check_removal, remove_voter};
use crate::connection::AdminSession;
use crate::context::Context;
use crate::exit::{Exit, Failure, Outcome};
use crate::logging::say;
use crate::render::{counted, joined, print_json, print_line};
use crate::throttling;

/// The pause between two checks of `--wait`.
const POLL: Duration = Duration::from_millis(500);

/// Removes a node from the cluster.
#[derive(Debug, Args)]
pub(super) struct Decommission {
    /// The node id of a broker or controller, running or not
    id: i32,
    #[command(flatten)]
    options: PlanOptions,
    /// If the broker is running, wait until it is stopped and then unregister it
    #[arg(long, conflicts_with = "dry_run")]
    wait: bool,
}

/// Removes the registration of a broker.
#[derive(Debug, Args)]
pub(super) struct Unregister {
    /// The broker's id
    broker: i32,
    /// Unregister it even if partitions still have replicas on it; they stay under-replicated or offline
    #[arg(long)]
    force: bool,
}

/// What a decommission has done, or would do.
#[derive(Default)]
struct Report {
    plan: Plan,
    removed_voter: bool,
    /// The node is a static voter, which cannot be removed.
    still_voter: bool,
    unregistered: bool,
    /// The broker is running, and would register again at once.
    still_running: bool,
}

fn held_by(topics: &Topics, id: i32) -> Vec<TopicPartition> {
    state::partitions(topics).filter(|(_, it)| it.replicas.contains(&id)).map(|(name, _)| name).collect()
}

impl Decommission {
    fn what(&self) -> String {
        format!("cannot decommission node {}", self.id)
    }

    pub(super) fn run(&self, context: &Context, admin: &mut AdminSession) -> Outcome {
        let id = self.id;
        let mut report = Report::default();
        let mut is_announced = false;
        // Topics that are created meanwhile may get replicas on the broker, so each round starts from the cluster's state.
        for round in 0_u64.. {
            let nodes = Nodes::settled(admin, &self.what())?;
            let (plan, topics) = self.plan(admin, &nodes)?;
            let quorum = nodes.liveness.quorum();
            let voter = voter(quorum, id);
            if round == 0 && plan.to.is_empty() && voter.is_none() && !nodes.is_registered(id) {
                let why = "it is not a registered broker or a voter, and it has no replicas";
                return Err(Failure::new(Exit::Failure, self.what(), why)
                    .next("`klamm cluster status` lists the nodes"));
            }
            report.still_voter = voter.is_some() && is_static(quorum);
            report.still_running = nodes.running().contains(&id);
            let removable = voter.filter(|_| !report.still_voter);
            if removable.is_some() {
                check_removal(&nodes.liveness, id, &self.what())?;
            }
            if self.options.dry_run {
                report.removed_voter = removable.is_some();
                report.unregistered = nodes.is_registered(id) && !report.still_running;
                report.plan = plan;
                break;
            }
            if !plan.to.is_empty() {
                plan.carry_out(admin, self.options.throttle)?;
                report.plan.extend(plan);
                continue;
            }
            self.release_throttles(admin, &topics)?;
            if let Some(voter) = removable {
                remove_voter(admin, id, voter.directory_id)?;
                report.removed_voter = true;
            }
            if report.still_running && self.wait {
                if !std::mem::replace(&mut is_announced, true) {
                    say(&format!("broker {id} has no replicas; stop it now, and it will be unregistered"));
                }
                while admin.describe_cluster()?.brokers.iter().any(|it| it.id == id && !it.is_fenced) {
                    std::thread::sleep(POLL);
                }
                continue;
            }
            if nodes.is_registered(id) && !report.still_running {
                // A repeated request whose first response was lost finds the broker unregistered.
                let result = admin.unregister_broker(id)?;
                if let Some(error) = result.err().filter(|it| it.code != ErrorCode::BROKER_ID_NOT_REGISTERED)
                {
                    return Err(Failure::new(Exit::Failure, format!("cannot unregister broker {id}"), error));
                }
                report.unregistered = true;
            }
            break;
        }
        self.print(context, &report);
        Ok(())
    }

    /// The reassignments that leave the broker without replicas, including those that are in progress.
    fn plan(&self, admin: &mut AdminSession, nodes: &Nodes) -> Result<(Plan, Topics), Failure> {
        let id = self.id;
        let moving = admin.list_reassignments(None)?;
        let topics = state::all_topics(admin, &self.what())?;
        let held = held_by(&topics, id);
        let offline =
            |name: &&TopicPartition| topics[&name.topic].partitions[&name.partition].leader.is_none();
        let offline: Vec<_> = held.iter().filter(offline).collect();
        if !offline.is_empty() {
            let why = format!(
                "no running broker has a complete copy of {}, so records would be lost: {}",
                counted(offline.len(), "partition"),
                state::listed(offline)
            );
            let next = "start the brokers that have them; or accept the loss with `klamm cluster elect --unclean`, \
                        or with `klamm topic delete` where no other replica exists";
            return Err(Failure::new(Exit::Failure, self.what(), why).next(next));
        }
        let mut layout = self.options.layout(nodes, &topics, &moving)?;
        layout.eligible.remove(&id);
        // Where an earlier run chose a destination that is unavailable now, choose again.
        for (name, reassignment) in moving.iter().filter(|(_, it)| it.removing.contains(&id)) {
            let is_stuck = |to: &&mut i32| reassignment.adding.contains(to) && !layout.eligible.contains(to);
            if let Some(to) =
                layout.partitions.get_mut(name).and_then(|target| target.iter_mut().find(is_stuck))
            {
                *to = id;
            }
        }
        let mut targets = layout.drain(id).map_err(|TooFewBrokers(names)| {
            let others: Vec<i32> = layout.eligible.iter().copied().collect();
            let available = match others.len() {
                0 => "no other broker is available".to_owned(),
                _ => format!("too few other brokers are available ({})", joined(&others)),
            };
            let why = format!("{available} for the replication factor of {}", state::listed(&names));
            let next = "add a broker first, or lower the replication factor with \
                        `klamm cluster reassign TOPIC --to BROKERS --replication-factor N`";
            Failure::new(Exit::Failure, self.what(), why).next(next)
        })?;
        for name in held {
            let target = layout.partitions[&name].clone();
            targets.entry(name).or_insert(target);
        }
        Ok((Plan::new(&topics, &moving, targets), topics))
    }

    /// Removes the throttles that an interrupted run left: they name a replica on this broker, which has none now.
    fn release_throttles(&self, admin: &mut AdminSession, topics: &Topics) -> Outcome {
        let moving = admin.list_reassignments(None)?;
        let throttled = throttling::throttled(admin, topics.keys())?.into_iter();
        let left =
            throttled.filter(|(name, brokers)| brokers.contains(&self.id) && !moving.contains_key(name));
        throttling::release(admin, &left.map(|(name, _)| name).collect::<BTreeSet<_>>())
    }

    fn print(&self, context: &Context, report: &Report) {
        let (id, dry_run) = (self.id, self.options.dry_run);
        if context.is_json() {
            return print_json(&json!({
                "node": id,
                "dry_run": dry_run,
                "moves": report.plan.as_json(),
                "removed_voter": report.removed_voter,
                "still_voter": report.still_voter,
                "unregistered": report.unregistered,
                "still_running": report.still_running,
            }));
        }
        let verb = |done: &'static str, planned: &'static str| if dry_run { planned } else { done };
        if dry_run && !report.plan.to.is_empty() {
            report.plan.print(context);
            print_line(&format!("Would reassign {}.", report.plan.summary()));
        } else if !report.plan.to.is_empty() {
            print_line(&format!("{} reassigned.", counted(report.plan.to.len(), "partition")));
        }
        if report.removed_voter {
            print_line(&format!("{} controller {id} from the quorum.", verb("Removed", "Would remove")));
        }
        if report.unregistered {
            print_line(&format!("{} broker {id}.", verb("Unregistered", "Would unregister")));
        }
        if report.still_running {
            let state = verb("has no replicas, but is still running", "is running");
            let when = verb("Stop it", "Once it has no replicas, stop it");
            print_line(&format!("Broker {id} {state}. {when} and run this command again to unregister it."));
        }
        if report.still_voter {
            print_line(&format!(
                "Node {id} remains a voter, because the voters are static (kraft.version=0). Keep a controller running \
                 with this id, or run `klamm cluster features --set kraft.version=1` and then this command again."
            ));
        }
    }
}

impl Unregister {
    pub(super) fn run(&self, context: &Context, admin: &mut AdminSession) -> Outcome {
        let id = self.broker;
        let what = format!("cannot unregister broker {id}");
        if !self.force {
            let held = held_by(&state::all_topics(admin, &what)?, id);
            if !held.is_empty() {
                let why =
                    format!("it still has {}: {}", counted(held.len(), "replica"), state::listed(&held));
                return Err(Failure::new(Exit::Failure, what, why)
                    .next(format!("run `klamm cluster decommission {id}` to move them, or pass --force")));
            }
        }
        let is_running = admin.describe_cluster()?.brokers.iter().any(|it| it.id == id && !it.is_fenced);
        admin.unregister_broker(id)?.map_err(|error| Failure::new(Exit::Failure, what, error))?;
        if context.is_json() {
            print_json(&json!({ "unregistered": id }));
        } else {
            print_line(&format!("Unregistered broker {id}."));
        }
        if is_running {
            say(&format!("warning: broker {id} was not fenced; if it is running, it registers again"));
        }
        if admin.describe_quorum_soon().ok().flatten().is_some_and(|quorum| voter(&quorum, id).is_some()) {
            say(&format!("warning: node {id} is still a voter; see `klamm cluster decommission {id}`"));
        }
        Ok(())
    }
}
