//! `klamm cluster safe-to-stop`.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use clap::Args;
use klamm_client::operations::quorum::current_replica;
use klamm_client::operations::safety::{PartitionView, Reason, StopCheck};
use klamm_core::types::TopicPartition;
use serde_json::{Value, json};

use super::probe::Probe;
use super::state::{self, Nodes};
use crate::connection::{AdminSession, ClusterOptions};
use crate::context::Context;
use crate::exit::{Exit, Failure, Outcome};
use crate::logging::say;
use crate::render::{print_json, print_line};
use crate::topic_configs;

/// The pause between two checks of `--wait`.
const RETRY: Duration = Duration::from_millis(500);
/// How long the first check waits for a broker. It doubles after each check that finds an unresponsive one.
const PATIENCE_MIN: Duration = Duration::from_millis(1_500);
/// Longer than a busy broker needs, and shorter than the default `--timeout`.
const PATIENCE_MAX: Duration = Duration::from_secs(24);

/// Checks whether a node can be stopped.
#[derive(Debug, Args)]
pub(super) struct SafeToStop {
    /// The node id of a broker or controller
    id: i32,
    /// Repeat the check until it succeeds, or for at most this many seconds
    #[arg(long, value_name = "SECONDS")]
    wait: Option<Option<u64>>,
    /// Ignore partitions and quorums that have too few replicas to tolerate any stop, if they are fully in sync
    #[arg(long)]
    accept_downtime: bool,
}

impl SafeToStop {
    pub(super) fn run(&self, context: &Context, options: &ClusterOptions) -> Outcome {
        let started = Instant::now();
        let may_retry =
            || self.wait.is_some_and(|limit| limit.is_none_or(|it| started.elapsed().as_secs() < it));
        let mut admin = AdminSession::open(options)?;
        let (mut probe, mut patience) = (Probe::open(options)?, PATIENCE_MIN);
        // A check may wait twice, and should not last much longer than `--wait`.
        let patience_max = self.wait.flatten().map_or(PATIENCE_MAX, |limit| Duration::from_secs(limit / 8));
        let patience_max = patience_max.clamp(PATIENCE_MIN, PATIENCE_MAX);
        let mut announced = String::new();
        let reasons = loop {
            let checked = self.check(&mut admin, &mut probe, patience);
            let is_silent = |reason: &Reason| matches!(reason, Reason::UnresponsiveBrokers(_));
            if checked.as_ref().is_ok_and(|reasons| reasons.iter().any(is_silent)) {
                patience = (patience * 2).min(patience_max);
            }
            let obstacle = match checked {
                // Waiting does not change a replication factor.
                Ok(reasons) if reasons.iter().all(Reason::is_unavoidable) || !may_retry() => break reasons,
                Ok(reasons) => reasons.iter().map(ToString::to_string).collect::<Vec<_>>().join("; "),
                Err(failure) if failure.exit == Exit::Unreachable && may_retry() => failure.why,
                Err(failure) => return Err(failure),
            };
            if obstacle != announced {
                say(&format!("waiting: {obstacle}"));
                announced = obstacle;
            }
            std::thread::sleep(RETRY);
            if admin.is_kept_waiting() {
                admin = AdminSession::quiet(options, "klamm-admin")?;
            }
        };
        self.report(context, &reasons)
    }

    fn check(
        &self,
        admin: &mut AdminSession,
        probe: &mut Probe,
        patience: Duration,
    ) -> Result<Vec<Reason>, Failure> {
        let Some(nodes) = Nodes::watch_for(admin, false, patience)? else {
            return Ok(StopCheck::new(self.id, None, BTreeSet::new()).reasons([]));
        };
        if !nodes.is_registered(self.id) && current_replica(nodes.liveness.quorum(), self.id).is_none() {
            let why = "it is neither a registered broker nor a controller of this cluster";
            return Err(Failure::new(Exit::Failure, format!("cannot check node {}", self.id), why)
                .next("`klamm cluster status` lists the nodes"));
        }
        let responsive = probe.log_dirs(patience)?;
        let (mut topics, hidden) = state::topics_in(admin, &responsive)?;
        topics.retain(|_, topic| topic.partitions.values().any(|it| it.replicas.contains(&self.id)));
        let configs = topic_configs::read(admin, topics.keys(), ["min.insync.replicas"])?;
        let mut check = StopCheck::new(self.id, Some(&nodes.liveness), nodes.unfenced());
        check.silent_brokers =
            nodes.unfenced().into_iter().filter(|id| !responsive.contains_key(id)).collect();
        (check.hidden_topics, check.accept_downtime) = (hidden, self.accept_downtime);
        Ok(check.reasons(topics.iter().flat_map(|(topic, described)| {
            let min_insync_replicas = configs.get(topic).and_then(|[value]| value.as_ref()?.parse().ok());
            described.partitions.iter().map(move |(index, partition)| PartitionView {
                topic,
                partition: *index,
                replicas: &partition.replicas,
                isr: &partition.isr,
                elr: partition.elr.as_deref().unwrap_or_default(),
                min_insync_replicas,
            })
        })))
    }

    fn report(&self, context: &Context, reasons: &[Reason]) -> Outcome {
        let id = self.id;
        if context.is_json() {
            let partition =
                |name: &TopicPartition| json!({ "topic": &*name.topic, "partition": name.partition });
            let reason = |reason: &Reason| {
                let partitions: Value = reason.partitions().iter().map(partition).collect();
                json!({ "code": reason.code(), "message": reason.to_string(), "partitions": partitions })
            };
            let all: Value = reasons.iter().map(reason).collect();
            print_json(&json!({ "node": id, "safe": reasons.is_empty(), "reasons": all }));
        } else if reasons.is_empty() {
            print_line(&format!("Node {id} is safe to stop."));
        } else {
            print_line(&format!("Node {id} is not safe to stop:"));
            for reason in reasons {
                match reason.partitions() {
                    [] => print_line(&format!("- {reason}")),
                    names => print_line(&format!("- {reason}: {}", state::listed(names))),
                }
            }
        }
        let Some(first) = reasons.first() else { return Ok(()) };
        let next = if reasons.iter().all(Reason::is_unavoidable) {
            "add replicas or voters, or pass --accept-downtime"
        } else if self.wait.is_some() {
            "see `klamm cluster status`"
        } else {
            "see `klamm cluster status`, or pass --wait"
        };
        Err(Failure::new(Exit::Violation, format!("do not stop node {id}"), first).next(next))
    }
}
