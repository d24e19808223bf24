//! A worker of an exactly-once pipeline: the pipeline that programs use, with an owner who is sometimes slow, gives input
//! back, or dies in the middle.
//!
//! For each record that it reads it writes where that stands and what it is, so that whoever reads the output can tell what
//! was processed, and how often.

use klamm_client::consumer::{Assignor, ConsumerConfig, ConsumerRecord, GroupConfig, Isolation, OffsetReset};
use klamm_client::pipeline::{InputId, Pipeline, PipelineCommand, PipelineConfig, PipelineOutcome};
use klamm_client::producer::{ProducerConfig, ProducerRecord};
use klamm_core::Rng;
use klamm_core::flaw::Flaw;
use klamm_wire::Str;

use super::machine::{Driver, cluster_config};
use super::{ClientEffect, ClientInput, SimClient};
use crate::clock::Time;
use crate::coverage::Point;
use crate::ledger::Ledger;
use crate::network::NodeId;
use crate::random::Stream;

/// How a worker behaves.
#[derive(Clone, Debug)]
pub struct WorkerConfig {
    /// The group whose members share the input.
    pub group: Str,
    /// Tells workers apart, and names the transactional id.
    pub number: u64,
    /// What it reads.
    pub inputs: Vec<Str>,
    /// Where it writes, and how many partitions there are.
    pub output: (Str, u64),
    /// `session.timeout.ms`.
    pub session_ms: u32,
    /// `max.poll.interval.ms`.
    pub rebalance_ms: u32,
    /// `transaction.timeout.ms`.
    pub transaction_ms: u32,
    /// Speaks the version of the transaction protocol in which an epoch lasts.
    pub is_old: bool,
    /// How partitions are shared: the same for all members.
    pub assignor: Assignor,
    /// `max.poll.records`.
    pub records_max: usize,
    /// `batch.size`: what fits into the smallest segments.
    pub batch_bytes: usize,
    /// Milliseconds that some records take, at most.
    pub pause_ms_max: u64,
    /// A deliberate mistake of clients.
    pub flaw: Option<Flaw>,
}

/// Records that are being processed.
#[derive(Clone, Debug)]
struct Input {
    id: InputId,
    records: Vec<ConsumerRecord>,
    done_at: Time,
}

/// A worker of the workload.
#[derive(Clone, Debug)]
pub struct Worker {
    config: WorkerConfig,
    seed: u64,
    bootstrap: Vec<NodeId>,
    driver: Driver<Pipeline>,
    lives: u64,
    input: Option<Input>,
    /// When it begins, or begins anew.
    starts_at: Option<Time>,
    /// When its process ends, somewhere in the middle of a commit.
    dies_at: Option<Time>,
    ending: bool,
    random: Stream,
}

impl Worker {
    /// A worker that starts at `start` and knows these brokers.
    pub fn new(seed: u64, start: Time, bootstrap: &[NodeId], config: WorkerConfig) -> Self {
        let mut random = Stream::numbered(seed, "worker", config.number);
        let machine = pipeline(seed, 0, bootstrap, &config, &mut random);
        Self {
            driver: Driver::new(machine),
            config,
            seed,
            bootstrap: bootstrap.to_vec(),
            lives: 0,
            input: None,
            starts_at: Some(start),
            dies_at: None,
            ending: false,
            random,
        }
    }

    /// The process is gone, and soon there is another one.
    fn die(&mut self, now: Time, fx: &mut Vec<ClientEffect>) {
        self.lives += 1;
        self.input = None;
        self.dies_at = None;
        self.starts_at = Some(now.after_ms(self.random.scaled(1, 1_000)));
        let machine = pipeline(self.seed, self.lives, &self.bootstrap, &self.config, &mut self.random);
        self.driver.replace(machine, fx);
    }

    fn on_outcome(
        &mut self,
        now: Time,
        outcome: PipelineOutcome,
        ledger: &mut Ledger,
        fx: &mut Vec<ClientEffect>,
    ) {
        match outcome {
            PipelineOutcome::Input(id, records) => {
                let is_late = !self.ending && self.random.chance(30_000);
                let longest =
                    if is_late { 2 * u64::from(self.config.rebalance_ms) } else { self.config.pause_ms_max };
                let done_at = now.after_ms(if self.ending { 0 } else { self.random.below(longest + 1) });
                self.input = Some(Input { id, records, done_at });
            }
            PipelineOutcome::Committed { .. } => ledger.coverage.hit(Point::PipelineCommitted),
            PipelineOutcome::Aborted { .. } => {
                self.input = None;
                ledger.coverage.hit(Point::PipelineAborted);
            }
            PipelineOutcome::Failed { in_doubt, .. } => {
                let point = if in_doubt.is_some() { Point::PipelineInDoubt } else { Point::PipelineFenced };
                ledger.coverage.hit(point);
                self.die(now, fx);
            }
            // It goes on as far as it can.
            PipelineOutcome::Error(_) | PipelineOutcome::Closed => {}
        }
    }

    /// What follows from the input is written and committed; or only some of it is written, and then something happens.
    fn process(&mut self, now: Time, ledger: &Ledger, fx: &mut Vec<ClientEffect>) -> Vec<PipelineOutcome> {
        let Input { id, records, .. } = self.input.take().expect("it is due");
        let fate = if self.ending { 100 } else { self.random.below(100) };
        let written = if fate < 8 { self.random.index(records.len() + 1) } else { records.len() };
        let mut outcomes = Vec::new();
        for record in &records[..written] {
            let Some(partition) = ledger.find_partition(&record.partition) else { continue };
            let mut value = format!("{partition}@{} ", record.offset).into_bytes();
            value.extend_from_slice(excerpt(record.value.as_deref().unwrap_or_default()));
            let output = ProducerRecord {
                topic: self.config.output.0.clone(),
                partition: Some(i32::try_from(self.random.below(self.config.output.1)).expect("small")),
                timestamp_ms: None,
                key: None,
                value: Some(value.into()),
                headers: Vec::new(),
            };
            outcomes.extend(self.driver.command(now, PipelineCommand::Send(id, output), fx));
        }
        match fate {
            0..=3 => self.die(now, fx),
            4..=7 => outcomes.extend(self.driver.command(now, PipelineCommand::GiveBack(id), fx)),
            _ => {
                outcomes.extend(self.driver.command(now, PipelineCommand::Commit(id), fx));
                self.dies_at = (fate < 14).then(|| now.after_ms(self.random.scaled(1, 1_000)));
            }
        }
        outcomes
    }
}

fn pipeline(
    seed: u64,
    life: u64,
    bootstrap: &[NodeId],
    config: &WorkerConfig,
    random: &mut Stream,
) -> Pipeline {
    let name = format!("worker-{}", config.number);
    let cluster = cluster_config(&name, bootstrap, config.flaw, random);
    let group = GroupConfig {
        session_timeout_ms: config.session_ms,
        heartbeat_interval_ms: config.session_ms / 3,
        max_poll_interval_ms: config.rebalance_ms,
        assignors: vec![config.assignor],
        ..GroupConfig::new(config.group.clone())
    };
    let consumer = ConsumerConfig {
        cluster: cluster.clone(),
        group: Some(group),
        auto_offset_reset: OffsetReset::Earliest,
        isolation: Isolation::ReadCommitted,
        enable_auto_commit: false,
        fetch_max_wait_ms: 200,
        ..ConsumerConfig::default()
    };
    let producer = ProducerConfig {
        cluster,
        linger_ms: 0,
        batch_size: config.batch_bytes,
        max_block_ms: 10_000,
        delivery_timeout_ms: 10_000,
        transactional_id: Some(name.into()),
        transaction_timeout_ms: config.transaction_ms,
        transaction_version_max: if config.is_old { 1 } else { 2 },
        ..ProducerConfig::default()
    };
    let topics = config.inputs.iter().cloned().collect();
    let config = PipelineConfig { consumer, producer, topics, records_max: config.records_max };
    let mut stream = Stream::numbered(seed, &format!("pipeline life {life}"), random.below(1 << 32));
    Pipeline::new(config, Rng::new(stream.below(u64::MAX)))
}

/// What a worker copies of a value: enough to tell which record it is.
pub(super) fn excerpt(value: &[u8]) -> &[u8] {
    &value[..value.len().min(40)]
}

impl SimClient for Worker {
    fn handle(&mut self, now: Time, input: ClientInput, ledger: &mut Ledger, fx: &mut Vec<ClientEffect>) {
        if self.starts_at.is_some_and(|at| at > now) {
            return;
        }
        self.starts_at = None;
        if self.dies_at.is_some_and(|at| at <= now) {
            return self.die(now, fx);
        }
        let mut outcomes = self.driver.hear(now, input, fx);
        if self.input.as_ref().is_some_and(|input| input.done_at <= now) {
            outcomes.extend(self.process(now, ledger, fx));
        }
        for outcome in outcomes {
            // Of a process that is gone.
            if self.starts_at.is_none() {
                self.on_outcome(now, outcome, ledger, fx);
            }
        }
    }

    fn next_deadline(&self) -> Option<Time> {
        if self.starts_at.is_some() {
            return self.starts_at;
        }
        let done_at = self.input.as_ref().map(|input| input.done_at);
        [self.driver.next_deadline(), done_at, self.dies_at].into_iter().flatten().min()
    }

    fn wind_down(&mut self, now: Time) {
        self.ending = true;
        self.dies_at = None;
        if let Some(input) = &mut self.input {
            input.done_at = input.done_at.min(now);
        }
    }

    /// It goes on for as long as there is input; whoever reads the output knows when that is processed.
    fn is_done(&self) -> bool {
        true
    }

    fn describe(&self) -> String {
        let works = if self.input.is_some() { "processing a record" } else { "waiting for input" };
        format!(
            "worker-{} of {} (incarnation {}): {works}",
            self.config.number, self.config.group, self.lives
        )
    }

    fn clone_box(&self) -> Box<dyn SimClient> {
        Box::new(self.clone())
    }
}
