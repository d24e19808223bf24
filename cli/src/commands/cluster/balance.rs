//! `klamm cluster balance`.

use std::collections::BTreeSet;

use clap::Args;
use serde_json::json;

use super::moves::{Plan, PlanOptions};
use super::state::{self, Nodes};
use crate::connection::AdminSession;
use crate::context::Context;
use crate::exit::{Exit, Failure, Outcome};
use crate::render::{counted, print_json, print_line};
use crate::throttling;

const WHAT: &str = "cannot balance the cluster";

/// Spreads replicas and preferred leaders evenly over the brokers.
#[derive(Debug, Args)]
pub(super) struct Balance {
    #[command(flatten)]
    options: PlanOptions,
}

impl Balance {
    pub(super) fn run(&self, context: &Context, admin: &mut AdminSession) -> Outcome {
        let nodes = Nodes::settled(admin, WHAT)?;
        let moving = admin.list_reassignments(None)?;
        let topics = state::all_topics(admin, WHAT)?;
        let mut layout = self.options.layout(&nodes, &topics, &moving)?;
        let is_missing = |id: &&i32| !layout.eligible.contains(id) && !self.options.exclude.contains(id);
        if let Some(id) = layout.partitions.values().flatten().find(is_missing) {
            return Err(Failure::new(
                Exit::Failure,
                WHAT,
                format!("broker {id} has replicas and is not running"),
            )
            .next(format!("start it, or run `klamm cluster decommission {id}`")));
        }
        // A partition without a leader cannot be copied.
        for (name, _) in state::partitions(&topics).filter(|(_, partition)| partition.leader.is_none()) {
            layout.partitions.remove(&name);
        }
        let mut targets = layout.balance();
        for (name, target) in layout.partitions.iter().filter(|(name, _)| moving.contains_key(name)) {
            targets.entry(name.clone()).or_insert_with(|| target.clone());
        }
        let plan = Plan::new(&topics, &moving, targets);
        if !self.options.dry_run {
            plan.carry_out(admin, self.options.throttle)?;
            if self.options.throttle.is_some() {
                // An interrupted run leaves the throttles of reassignments that have finished since.
                let moving = admin.list_reassignments(None)?;
                let throttled = throttling::throttled(admin, topics.keys())?.into_keys();
                let finished: BTreeSet<_> = throttled.filter(|name| !moving.contains_key(name)).collect();
                throttling::release(admin, &finished)?;
            }
        }
        if context.is_json() {
            print_json(&json!({ "dry_run": self.options.dry_run, "moves": plan.as_json() }));
        } else if plan.to.is_empty() {
            print_line("The cluster is balanced; nothing to reassign.");
        } else if self.options.dry_run {
            plan.print(context);
            print_line(&format!("Would reassign {}.", plan.summary()));
        } else {
            print_line(&format!(
                "{} reassigned. The cluster is balanced.",
                counted(plan.to.len(), "partition")
            ));
        }
        Ok(())
    }
}
