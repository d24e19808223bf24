//! An application with its input, and the processes and settings of one run of it.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use klamm_client::producer::ProducerRecord;
use klamm_core::config::Config;
use klamm_service::Str;
use klamm_sim::random::Stream;
use klamm_sim_host::conversation::Conversation;
use klamm_sim_host::outages::Outage;
use klamm_sim_host::{Process, Source, Stage, Time};
use klamm_streams_core::{BytesRecord, Topology};
use klamm_streams_runtime::{Guarantee, ThreadConfig};
use klamm_wire::messages::Request;

use crate::check::{Comparison, Querier, StreamsChecker};
use crate::instance::{Board, Instance};

pub(crate) const APPLICATION_ID: &str = "app";
/// Longer than any run.
const FOREVER_MS: u32 = 3_600_000;

#[derive(Clone, Debug)]
pub(crate) struct Application {
    pub(crate) topology: Topology,
    pub(crate) inputs: BTreeMap<Str, Arc<[ProducerRecord]>>,
    pub(crate) comparisons: Vec<(Str, Comparison)>,
    pub(crate) is_replayed: bool,
    /// Whether a client sends interactive queries.
    pub(crate) is_queried: bool,
    /// Those of each instance.
    pub(crate) outages: Vec<Outage>,
}

impl Application {
    pub(crate) fn new(topology: Topology) -> Self {
        Self {
            topology,
            inputs: BTreeMap::new(),
            comparisons: Vec::new(),
            is_replayed: true,
            is_queried: false,
            outages: Vec::new(),
        }
    }

    /// Appends records to the input of a topic.
    pub(crate) fn add_input(&mut self, topic: &str, records: impl IntoIterator<Item = BytesRecord>) {
        let records = records.into_iter().map(|BytesRecord { key, value, timestamp, headers }| {
            ProducerRecord { timestamp_ms: Some(timestamp), key, value, headers, ..ProducerRecord::default() }
        });
        let input = self.inputs.entry(topic.into()).or_default();
        *input = input.iter().cloned().chain(records).collect();
    }

    /// The topics that the topology reads, except the internal ones.
    pub(crate) fn source_topics(&self) -> BTreeSet<Str> {
        let plan = self.topology.plan(APPLICATION_ID);
        let inputs =
            plan.subtopologies.iter().chain(&plan.global).flat_map(|subtopology| &subtopology.inputs);
        inputs.filter(|input| input.repartition.is_none()).map(|input| input.topic.clone()).collect()
    }

    /// The topics that it writes, except the internal ones and those that it chooses for each record.
    pub(crate) fn sink_topics(&self) -> BTreeSet<Str> {
        let plan = self.topology.plan(APPLICATION_ID);
        plan.subtopologies.iter().flat_map(|subtopology| subtopology.sinks.iter().cloned()).collect()
    }

    /// A producer for each input topic, and up to three instances, of which all but one start later.
    pub(crate) fn start(
        &self,
        stage: &mut Stage,
        mut config: ThreadConfig,
    ) -> (Vec<Process>, StreamsChecker) {
        config.trace_records = true;
        let (board, plan) = (Board::default(), self.topology.plan(APPLICATION_ID));
        let (mut processes, mut global_sources) = (Vec::new(), BTreeSet::new());
        for (topic, records) in &self.inputs {
            let mut source = Source::of(topic.clone(), records.clone());
            if plan.global.iter().flat_map(|global| &global.inputs).any(|input| input.topic == *topic) {
                source = source.at_once();
                global_sources.insert(format!("source-{topic}").into());
            }
            processes.push(source.process(stage));
        }
        let instances = *stage.draw().random.pick(&[1, 2, 2, 3, 3]);
        for index in 0..instances {
            let name = Str::from(format!("instance-{index}"));
            let instance = Instance::new(name.clone(), self.topology.clone(), config.clone(), board.clone());
            let start_ms = stage.draw().between(0, if index == 0 { 0 } else { 4_000 });
            let threads = *stage.draw().random.pick(&[1, 1, 1, 2]);
            let process = with_pause(stage, Process::new(name, move |_| instance.clone()).tasks(threads));
            let process = if self.is_queried { process.listening() } else { process };
            let process = self
                .outages
                .iter()
                .copied()
                .fold(process, Process::with_outage)
                .counting("klamm_streams_rejoins_total", "rejoining");
            processes.push(process.starting_at(Time::default().after_ms(start_ms.into())));
        }
        let querier = self.is_queried.then(|| Querier::new(&plan, instances));
        processes.extend(querier.clone().map(|querier| querier.process("querier", 300)));
        (processes, StreamsChecker::new(self, config, board, global_sources, querier))
    }
}

/// Sometimes makes the process a zombie in the middle of a transaction.
pub fn with_pause(stage: &mut Stage, process: Process) -> Process {
    let triggers: [fn(&Request) -> bool; 3] = [
        |request| matches!(request, Request::Produce(_)),
        |request| matches!(request, Request::TxnOffsetCommit(_)),
        |request| matches!(request, Request::StreamsGroupHeartbeat(_)),
    ];
    let faults_ms = stage.faults_end().as_ms();
    let random = &mut stage.draw().random;
    let (from, lasts_ms) =
        (Time::default().after_ms(random.between(0, faults_ms)), random.between(1_000, 5_000));
    match triggers.get(random.index(2 * triggers.len())) {
        Some(trigger) => process.paused(from, lasts_ms, *trigger),
        None => process,
    }
}

/// Settings with intervals so short that a run of some seconds has many commits, checkpoints and purges.
pub fn draw_config(stage: &mut Stage, guarantee: Guarantee) -> ThreadConfig {
    let (mut config, draw) = (ThreadConfig::new(APPLICATION_ID), stage.draw());
    (config.guarantee, config.mock_registry) = (guarantee, true);
    config.commit_interval_ms = Some(*draw.random.pick(&[30, 100, 300, 1_000]));
    config.max_task_idle_ms = *draw.random.pick(&[-1, 0, 0, 0, 200]);
    config.task.budget.memory_bytes = *draw.random.pick(&[2 << 10, 32 << 20]);
    config.producer.linger_ms = *draw.random.pick(&[0, 5, 100]);
    config.producer.transaction_timeout_ms = *draw.random.pick(&[2_000, 2_000, 5_000, 10_000]);
    config.checkpoint_interval_ms = *draw.random.pick(&[50, 500, 3_000]);
    config.purge_interval_ms = draw.between(300, 5_000);
    config.cleanup_delay_ms = *draw.random.pick(&[500, FOREVER_MS]);
    // A member with a valid session must never be removed for being late, or it would seem to own a task that it has lost.
    (config.rebalance_timeout_ms, config.revocation_timeout_ms) = (14_000, 3_000);
    (config.topic_timeout_ms, config.task_timeout_ms, config.close_timeout_ms) =
        (FOREVER_MS, FOREVER_MS, 8_000);
    config
}

/// Short sessions, so that pauses make zombies; often standbys; and no retention or compaction, whatever the timestamps are.
pub fn configure_broker(random: &mut Stream, config: &mut Config) {
    let session_ms = random.between(600, 2_500) as i32;
    config.group_streams_session_timeout_ms = session_ms;
    config.group_streams_heartbeat_interval_ms = session_ms / 4;
    config.group_streams_assignment_interval_ms = random.below(300).cast_signed();
    config.group_streams_initial_rebalance_delay_ms = random.below(300).cast_signed();
    config.group_streams_num_standby_replicas = random.below(2) as i32;
    config.retention_check_interval_ms = FOREVER_MS.into();
    config.cleaner_enable = false;
    // A stale local store needs the tombstones that it has missed.
    config.topic.delete_retention_ms = FOREVER_MS.into();
}
