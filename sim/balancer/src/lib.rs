//! The workload `balancer`: two balancers drain and fill brokers and change a replication factor, while records are produced.

#![forbid(unsafe_code)]

mod checker;
mod driver;
mod inspector;
mod leases;
mod limits;

use klamm_balancer::{Balancer, Config, Flaw};
use klamm_common::types::BrokerId;
use klamm_service::DEFAULT_CLUSTER;
use klamm_sim::random::Stream;
use klamm_sim::workload::Activity;
use klamm_sim_host::conversation::Conversation;
use klamm_sim_host::{Bug, CheckCode, Cluster, Draw, Process, Source, Stage, Time, Topic, Workload, host};
use klamm_wire::messages::Request;

use checker::BalanceChecker;
use driver::{Driver, Script};
use inspector::Inspector;

const TOPIC: &str = "orders";
const BALANCERS: u32 = 2;

const BUGS: [Bug; 9] = [
    Bug::new("wrong-topic-truncated", "the executor deletes the records of a moved topic, not of old plans"),
    Bug::new("racks-ignored", "the planner ignores racks"),
    Bug::new("started-moves-forgotten", "an executor that takes over does not resume the running moves"),
    Bug::new("throttle-not-recorded", "the executor sets a throttle without recording it"),
    Bug::new("foreign-throttle-replaced", "the executor replaces and removes a throttle of another client"),
    Bug::new("fencing-ignored", "an executor continues after another one has claimed the plan"),
    Bug::new("cordon-skipped", "a broker is drained without being cordoned"),
    Bug::new("limits-ignored", "a plan runs with the default limits instead of those of its request"),
    Bug::new("destinations-ignored", "a plan copies replicas to other brokers than its request allows"),
];
const FLAWS: [Flaw; 9] = [
    Flaw::WrongTopicTruncated,
    Flaw::RacksIgnored,
    Flaw::StartedMovesForgotten,
    Flaw::ThrottleNotRecorded,
    Flaw::ForeignThrottleReplaced,
    Flaw::FencingIgnored,
    Flaw::CordonSkipped,
    Flaw::LimitsIgnored,
    Flaw::DestinationsIgnored,
];

/// The workload `balancer`.
#[derive(Clone, Copy, Debug, Default)]
pub struct Balancing;

impl Workload for Balancing {
    fn name(&self) -> &str {
        "balancer"
    }

    fn description(&self) -> &str {
        "two balancers that drain and fill brokers under load, with throttles"
    }

    fn checks(&self) -> &[CheckCode] {
        &checker::CHECKS
    }

    fn bugs(&self) -> &[Bug] {
        &BUGS
    }

    fn clusters(&self, draw: &mut Draw) -> Vec<Cluster> {
        vec![Cluster::new(DEFAULT_CLUSTER).elastic().topic(Topic::new(TOPIC, draw.partitions(3, 5)))]
    }

    fn configure(&self, random: &mut Stream, config: &mut klamm_core::config::Config) {
        let id = config.node_id;
        config.rack.get_or_insert_with(|| format!("rack-{}", id % 3).into());
        if random.chance(700_000) {
            config.log_dir_space = (0..config.log_dirs).map(|_| (1 << 30, 1 << 29)).collect();
        }
    }

    fn start(&self, stage: &mut Stage) -> Box<dyn Activity> {
        let records = stage.draw().records(20, 40);
        let mut processes = vec![Source::new(TOPIC, records).process(stage)];
        processes.extend((0..BALANCERS).map(|index| balancer(stage, index)));
        let script = draw_script(stage);
        let checker = BalanceChecker::new(stage, &script);
        let partitions = stage.clusters()[0].topics[0].partitions as usize;
        processes.push(Inspector::new(script.brokers.clone(), partitions).process("inspector", 600));
        processes.push(
            Process::new("driver", move |cx| Driver::new(cx, script.clone())).without_faults().awaited(),
        );
        host(stage, processes, checker)
    }
}

/// The process `balancer-INDEX`.
#[doc(hidden)]
pub fn balancer(stage: &mut Stage, index: u32) -> Process {
    let config = draw_config(stage);
    let lasts_ms = u64::from(config.lease_ms) * 3 / 2;
    let process =
        Process::new(format!("balancer-{index}"), move |cx| Balancer::new(cx, config.clone())).listening();

    // An executor that pauses for longer than its lease is replaced, and wakes up as a zombie.
    let from = Time::default().after_ms(stage.draw().between(0, 6_000).into());
    process.paused(from, lasts_ms, |request| matches!(request, Request::AlterPartitionReassignments(_)))
}

/// Short intervals, so that a run of some seconds reaches them.
fn draw_config(stage: &mut Stage) -> Config {
    let mut config = Config::default();
    config.flaw = BUGS.iter().zip(FLAWS).find(|(bug, _)| stage.has_bug(bug.name)).map(|(_, flaw)| flaw);
    let draw = stage.draw();
    (config.lease_ms, config.timeout_ms, config.stall_timeout_ms) = (leases::LEASE_MS, 3_000, 5_000);
    (config.progress_interval_ms, config.sampling_interval_ms) = (400, 8_000);
    config.block_time_ms = [20, 2_000][draw.between(0, 1) as usize];
    config.limits.replica_moves_per_broker = draw.between(1, 5);
    config.limits.throttle = Some([50_000, 1_000_000][draw.between(0, 1) as usize]);
    config
}

fn draw_script(stage: &mut Stage) -> Script {
    let brokers: Vec<BrokerId> = stage.brokers(0).map(|config| config.node_id).collect();
    let (faults_end_ms, draw) = (stage.faults_end().as_ms(), stage.draw());
    let first = draw.between(0, brokers.len() as u32 - 1) as usize;
    let [other, drained, throttled] = [0, 1, 2].map(|offset| brokers[(first + offset) % brokers.len()]);
    let (remove, add) = (format!("remove_broker?brokerid={other}"), format!("add_broker?brokerid={other}"));
    let factor = |factor: u32| format!("topic_configuration?topic={TOPIC}&replication_factor={factor}");
    // Topics with three replicas need three brokers.
    let drained = (brokers.len() > 3).then_some(drained);
    let requests = match draw.between(0, 3) {
        _ if drained.is_none() => vec![factor(2), factor(3)],
        0 => vec![remove, add],
        1 => vec![remove, driver::STOP.into(), add],
        2 => vec![factor(2)],
        _ => vec![format!("demote_broker?brokerid={other}"), "rebalance?verbose=true".into()],
    };
    Script {
        requests,
        brokers,
        drained,
        throttled,
        moves_max: *draw.random.pick(&[1, 2, 100]),
        faults_end_ms,
    }
}
