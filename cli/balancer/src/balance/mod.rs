//! `klamm cluster balance`: runs the balancer's engine for one plan, so it needs no server.

mod embedded;
mod follow;
mod show;

use std::path::PathBuf;
use std::time::Duration;

use clap::{ArgGroup, Args, value_parser};
use klamm_balancer::{Config, Goal, JobError, Order, PlanError, Regex, Report, Scope, Totals, Work};
use klamm_cli_common::connection::ClusterOptions;
use klamm_cli_common::context::Context;
use klamm_cli_common::exit::{Exit, Failure, Outcome};
use klamm_cli_common::logging::say;
use klamm_cli_common::render::{counted, print_json, print_line};
use klamm_wire::Str;
use serde_json::json;

use embedded::Embedded;
use follow::follow;

const WHAT: &str = "cannot balance the cluster";

/// Plans moves of replicas and leaders that even out the load, and executes them.
#[derive(Debug, Args)]
#[command(group(ArgGroup::new("mode").args(["execute", "dry_run", "stop"])))]
pub struct Balance {
    /// Execute the plan. A plan that was interrupted is resumed first
    #[arg(long)]
    execute: bool,
    /// Show the plan and change nothing, as without --execute
    #[arg(long)]
    dry_run: bool,
    /// Cancel the running plan, and remove its throttles
    #[arg(long)]
    stop: bool,
    /// Move replicas only to these new brokers, and uncordon them
    #[arg(long, value_name = "BROKER,...", value_delimiter = ',')]
    fill: Vec<i32>,
    /// Cordon these brokers, and move all their replicas to others
    #[arg(long, value_name = "BROKER,...", value_delimiter = ',')]
    drain: Vec<i32>,
    /// Cordon a log directory, and move its replicas to the broker's other directories
    #[arg(long, value_name = "BROKER:PATH", value_parser = disk, conflicts_with_all = ["fill", "drain", "topic"])]
    drain_disk: Vec<(i32, Str)>,
    /// Move all leaderships off these brokers, without copying data
    #[arg(long, value_name = "BROKER,...", value_delimiter = ',', conflicts_with_all = ["fill", "drain", "drain_disk", "topic"])]
    demote: Vec<i32>,
    /// The topics whose replication factor changes: a name or a regular expression
    #[arg(long, value_name = "TOPIC", value_parser = Regex::new, requires = "replication_factor")]
    topic: Option<Regex>,
    /// The new replication factor of --topic
    #[arg(short, long, value_name = "N", value_parser = value_parser!(u16).range(1..), requires = "topic")]
    replication_factor: Option<u16>,
    /// Brokers that must not receive replicas, such as others that will be removed
    #[arg(long, value_name = "BROKER,...", value_delimiter = ',')]
    exclude: Vec<i32>,
    /// Topics that move only off drained brokers: a regular expression
    #[arg(long, value_name = "PATTERN", value_parser = Regex::new)]
    exclude_topics: Option<Regex>,
    /// Only these goals, by priority, such as DiskCapacity,ReplicaDistribution
    #[arg(long, value_name = "GOAL,...", value_delimiter = ',')]
    goals: Vec<Goal>,
    /// How far a broker's load may be from the mean
    #[arg(long, value_name = "PERCENT", default_value_t = 10, value_parser = value_parser!(u32).range(0..=1_000))]
    tolerance: u32,
    /// Measure the traffic for this long first, so that it is balanced too
    #[arg(long, value_name = "SECONDS", value_parser = value_parser!(u64).range(1..=86_400))]
    sample: Option<u64>,
    /// Disk and network capacities, in the format of Cruise Control's capacity file
    #[arg(long, value_name = "FILE")]
    capacity_file: Option<PathBuf>,
    /// Limit the copying to this many bytes per second for each broker
    #[arg(long, value_name = "BYTES", value_parser = value_parser!(u64).range(1..=i64::MAX.unsigned_abs()))]
    throttle: Option<u64>,
    /// The partitions that each broker sends or receives at a time
    #[arg(long, value_name = "N", default_value_t = 5, value_parser = value_parser!(u32).range(1..))]
    concurrency: u32,
    /// List every move, not only the first 20
    #[arg(long)]
    all_moves: bool,
}

fn disk(text: &str) -> Result<(i32, Str), &'static str> {
    let disk = text.split_once(':').and_then(|(id, path)| Some((id.parse().ok()?, path.into())));
    disk.ok_or("expected a broker id and a path, such as 1:/data/a")
}

impl Balance {
    /// Runs the command.
    ///
    /// # Errors
    /// The message for stderr and the exit code.
    pub fn run(&self, context: &Context, cluster: &ClusterOptions) -> Outcome {
        let config = self.config(cluster)?;
        let engine = Embedded::start(cluster, &config)?;
        if self.stop {
            return stop(context, &engine);
        }
        self.check_running(context, &engine)?;
        if let Some(seconds) = self.sample {
            say(&format!("measuring the traffic for {seconds} s"));
            engine.run(Work::Sample)?.map_err(failure)?;
            engine.sleep(Duration::from_secs(seconds))?;
            engine.run(Work::Sample)?.map_err(failure)?;
        }
        let report = engine.run(Work::Plan(Box::new(self.order(&config))))?.map_err(failure)?;
        report.plan.warnings.iter().for_each(|warning| say(&format!("warning: {warning}")));
        if !context.is_json() {
            show::print(context, &report, self.all_moves);
        }
        if let Some(id) = &report.execution {
            say(&format!("reassigning {}", show::summary(&report.plan.moves)));
            finish(context, &engine, id)?;
        }
        if self.execute {
            self.check_drained(&engine, &config)?;
        }
        self.conclude(context, &report);
        Ok(())
    }

    fn config(&self, cluster: &ClusterOptions) -> Result<Config, Failure> {
        let mut config = Config::default();
        config.goals = if self.goals.is_empty() {
            [Goal::BETWEEN_BROKERS, Goal::WITHIN_BROKERS].concat()
        } else {
            self.goals.clone()
        };
        config.thresholds.set_tolerance(self.tolerance * 10);
        config.capacities =
            self.capacity_file.as_deref().map(crate::config::capacities).transpose()?.unwrap_or_default();
        config.excluded_topics.clone_from(&self.exclude_topics);
        (config.limits.throttle, config.limits.replica_moves_per_broker) = (self.throttle, self.concurrency);
        (config.timeout_ms, config.progress_interval_ms, config.stall_timeout_ms) =
            (cluster.timeout_ms(), 1_000, 60_000);
        Ok(config)
    }

    fn order(&self, config: &Config) -> Order {
        let (scope, description) = match self {
            _ if !self.demote.is_empty() => (Scope::Leaders, "demote_broker"),
            _ if !self.drain_disk.is_empty() => (Scope::Disks, "remove_disks"),
            _ if !self.fill.is_empty() => (Scope::Cluster, "add_broker"),
            _ if !self.drain.is_empty() => (Scope::Required, "remove_broker"),
            _ if self.topic.is_some() => (Scope::Required, "topic_configuration"),
            _ => (Scope::Cluster, "rebalance"),
        };
        let mut order = Order::new(config, description);
        (order.origin, order.client) = ("klamm cluster balance".into(), "command line".into());
        (order.executes, order.requires_all_brokers) = (self.execute, scope == Scope::Cluster);
        order.replication_factors.extend(self.topic.clone().zip(self.replication_factor.map(usize::from)));
        let request = &mut order.request;
        request.scope = scope;
        request.fill.extend(&self.fill);
        request.drain.extend(&self.drain);
        request.drain_disks.extend(self.drain_disk.iter().cloned());
        request.demote.extend(&self.demote);
        request.excluded_brokers.extend(&self.exclude);
        order
    }

    /// Resumes a plan that has not ended, or only mentions it.
    fn check_running(&self, context: &Context, engine: &Embedded) -> Outcome {
        match engine.run(Work::Sync)? {
            Err(error) if self.execute => return Err(failure(error)),
            _ => {}
        }
        let running = engine.with(|engine, _| {
            engine.running().map(|it| (it.id.clone(), show::summary(&it.moves), it.is_stopped))
        })?;
        match running {
            Some((id, summary, is_stopped)) if self.execute => {
                say(&format!("resuming the plan for {summary}"));
                if follow(context, engine, &id)?.is_stopped && !is_stopped {
                    return Err(stopped());
                }
            }
            Some((_, summary, _)) => say(&format!(
                "warning: a plan for {summary} has not ended; --execute resumes it, and --stop cancels it"
            )),
            None => {}
        }
        Ok(())
    }

    /// Topics can be created while a plan runs. A cluster without cordoning places them on the drained brokers too.
    fn check_drained(&self, engine: &Embedded, config: &Config) -> Outcome {
        let mut order = self.order(config);
        (order.executes, order.request.scope, order.request.goals) = (false, Scope::Required, Vec::new());
        for attempt in (0..10).rev().filter(|_| !self.drain.is_empty()) {
            let report = engine.run(Work::Plan(Box::new(order.clone())))?.map_err(failure)?;
            let drained = self.drain.iter().filter_map(|id| report.model.broker(*id));
            let unlisted: usize = drained.map(|broker| broker.unlisted_replicas).sum();
            let left = Totals::of(&report.plan.moves).reassignments + unlisted as u64;
            if left == 0 {
                break;
            } else if attempt == 0 {
                let why = format!(
                    "they hold {}, of new topics or of topics that you may not describe",
                    counted(left, "partition")
                );
                return Err(Failure::new(Exit::Failure, "the brokers are not empty", why)
                    .next("run the command again, as a user who may describe all topics"));
            }
            // The metadata of a broker can lag.
            engine.sleep(Duration::from_millis(300))?;
        }
        Ok(())
    }

    fn conclude(&self, context: &Context, report: &Report) {
        let (plan, moves) = (&report.plan, &report.plan.moves);
        let is_balanced = plan.warnings.is_empty() && plan.goals.iter().all(|goal| goal.holds_after);
        if context.is_json() {
            print_json(&show::json(report, !self.execute));
        } else if moves.is_empty() {
            print_line(if is_balanced {
                "The cluster is balanced; nothing to reassign."
            } else {
                "There is nothing to reassign."
            });
        } else if self.execute {
            print_line(&format!("The plan is complete: {}.", counted(moves.len(), "move")));
        } else {
            print_line(&format!(
                "Would reassign {}.\nNothing has moved. Add --execute to run this plan.",
                show::summary(moves)
            ));
        }
    }
}

fn finish(context: &Context, engine: &Embedded, id: &Str) -> Outcome {
    let last = follow(context, engine, id)?;
    match last.failure {
        Some(why) => {
            Err(Failure::new(Exit::Failure, format!("{} failed", counted(last.progress.failed, "move")), why)
                .next("run the command again to plan from the current state"))
        }
        None if last.is_stopped => Err(stopped()),
        None => Ok(()),
    }
}

fn stopped() -> Failure {
    Failure::new(Exit::Failure, "the plan did not finish", "another client has stopped it")
}

fn stop(context: &Context, engine: &Embedded) -> Outcome {
    let stopped = engine.run(Work::Stop)?.map_err(failure)?.execution;
    let last = stopped.map(|id| follow(context, engine, &id)).transpose()?;
    let progress = last.as_ref().map(|last| last.progress).unwrap_or_default();
    match &last {
        _ if context.is_json() => {
            print_json(
                &json!({"stopped": last.is_some(), "done": progress.done, "cancelled": progress.cancelled, "failed": progress.failed}),
            );
        }
        Some(_) => print_line(&format!(
            "Stopped the plan: {} done, {} cancelled.",
            counted(progress.done, "move"),
            progress.cancelled
        )),
        None => print_line("No plan is running."),
    }
    last.and_then(|last| last.failure)
        .into_iter()
        .for_each(|why| say(&format!("warning: a move has failed: {why}")));
    Ok(())
}

fn failure(error: JobError) -> Failure {
    let (exit, next) = match &error {
        JobError::Plan(PlanError::UnknownBroker(_)) => {
            (Exit::Usage, "`klamm cluster status` lists the brokers".into())
        }
        JobError::Plan(PlanError::UnknownDisk(..)) => {
            (Exit::Usage, "`klamm cluster log-dirs` lists the directories".into())
        }
        JobError::Plan(PlanError::BrokerDown(id)) => {
            (Exit::Failure, format!("start it, or add --drain {id} or --exclude {id}"))
        }
        JobError::Plan(PlanError::Impossible { .. }) => (Exit::Failure, "nothing has moved".into()),
        JobError::Busy => (Exit::Failure, "run the command again".into()),
        JobError::TimedOut(_) => (Exit::Unreachable, String::new()),
        _ => (Exit::Failure, String::new()),
    };
    Failure::new(exit, WHAT, error).next(next)
}
