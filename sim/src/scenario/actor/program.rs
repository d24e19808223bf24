//! Clients as programs have them: the client library does what the script says, and finds leaders, repeats, and keeps its place by
//! itself.

use std::collections::VecDeque;

use klamm_client::consumer::{
    Consumer, ConsumerCommand, ConsumerConfig, ConsumerOutcome, ConsumerRecord, GroupConfig, Isolation,
    OffsetReset, StartAt,
};
use klamm_client::pipeline::{InputId, Pipeline, PipelineCommand, PipelineConfig, PipelineOutcome};
use klamm_client::producer::{
    Acks, Producer, ProducerCommand, ProducerConfig, ProducerOutcome, ProducerRecord, RecordId as Number,
};
use klamm_core::Rng;
use klamm_core::flaw::Flaw;
use klamm_wire::ErrorCode;
use klamm_wire::messages::Response;

use super::{Actor, Task};
use crate::clients::machine::{Driver, cluster_config};
use crate::clients::record::RecordId;
use crate::clients::{ClientEffect, ClientInput};
use crate::clock::Time;
use crate::ledger::{Ledger, Level, PartitionId};
use crate::network::{NodeId, Stamp};
use crate::random::Stream;
use crate::scenario::story::{Client, ClientKind};

/// How long one poll waits.
const POLL_MS: u32 = 100;
/// How long a leader waits for something to answer with.
const FETCH_MS: i32 = 100;
/// A program that reads for as long as it may takes no more at once.
const RECORDS_MAX: usize = 100;

/// One of the machines of the client library.
#[derive(Clone, Debug)]
pub(super) enum Program {
    Producer {
        driver: Box<Driver<Producer>>,
        /// Was told to send these, and has not begun.
        outbox: VecDeque<RecordId>,
        /// What has not become of them yet.
        waiting: usize,
        failed: bool,
    },
    Consumer {
        driver: Box<Driver<Consumer>>,
        is_assigned: bool,
        /// Goes back to the beginning next.
        starts_over: bool,
        is_polling: bool,
    },
    Worker {
        driver: Box<Driver<Pipeline>>,
        /// What it is at work on.
        input: Option<InputId>,
    },
}

impl Program {
    pub(super) fn new(
        seed: u64,
        client: &Client,
        number: u64,
        brokers: &[NodeId],
        flaw: Option<Flaw>,
        ledger: &Ledger,
    ) -> Self {
        let mut random = Stream::numbered(seed, &format!("program {}", client.name), number);
        let cluster = cluster_config(&format!("{}-{number}", client.name), brokers, flaw, &mut random);
        let rng = Rng::new(random.below(u64::MAX));
        let timeout_ms = u32::try_from(client.timeout_ms).unwrap_or(u32::MAX);
        match &client.kind {
            ClientKind::Producer { acks, is_idempotent, .. } => {
                let config = ProducerConfig {
                    cluster,
                    acks: match acks {
                        0 => Acks::None,
                        1 => Acks::Leader,
                        _ => Acks::All,
                    },
                    enable_idempotence: *is_idempotent,
                    // Each record is a batch.
                    batch_size: 1,
                    linger_ms: 0,
                    max_block_ms: timeout_ms,
                    delivery_timeout_ms: timeout_ms,
                    // Without idempotence more of them may change places.
                    max_in_flight: if *is_idempotent { 5 } else { 1 },
                    ..ProducerConfig::default()
                };
                let driver = Driver::new(Producer::new(config, rng)).into();
                Self::Producer { driver, outbox: VecDeque::new(), waiting: 0, failed: false }
            }
            ClientKind::Worker { partition, group } => {
                let consumer = ConsumerConfig {
                    cluster: cluster.clone(),
                    group: Some(GroupConfig {
                        session_timeout_ms: 2_000,
                        heartbeat_interval_ms: 200,
                        ..GroupConfig::new(group.clone())
                    }),
                    auto_offset_reset: OffsetReset::Earliest,
                    isolation: Isolation::ReadCommitted,
                    enable_auto_commit: false,
                    fetch_max_wait_ms: FETCH_MS,
                    ..ConsumerConfig::default()
                };
                let producer = ProducerConfig {
                    cluster,
                    linger_ms: 0,
                    transactional_id: Some(client.name.as_str().into()),
                    ..ProducerConfig::default()
                };
                let topics = [ledger.partitions[*partition].name.topic.clone()].into();
                let config = PipelineConfig { consumer, producer, topics, records_max: 1 };
                Self::Worker { driver: Driver::new(Pipeline::new(config, rng)).into(), input: None }
            }
            kind => {
                let isolation = match kind {
                    ClientKind::Consumer { is_committed: true, .. } => Isolation::ReadCommitted,
                    _ => Isolation::ReadUncommitted,
                };
                let config = ConsumerConfig {
                    cluster,
                    auto_offset_reset: OffsetReset::Earliest,
                    isolation,
                    fetch_max_wait_ms: FETCH_MS,
                    ..ConsumerConfig::default()
                };
                let driver = Driver::new(Consumer::new(config, rng)).into();
                Self::Consumer { driver, is_assigned: false, starts_over: false, is_polling: false }
            }
        }
    }

    pub(super) fn next_deadline(&self) -> Option<Time> {
        match self {
            Self::Producer { driver, .. } => driver.next_deadline(),
            Self::Consumer { driver, .. } => driver.next_deadline(),
            Self::Worker { driver, .. } => driver.next_deadline(),
        }
    }
}

impl Actor {
    pub(in super::super) fn is_program(&self) -> bool {
        self.program.is_some()
    }

    /// Records that its program sends next.
    pub(in super::super) fn queue(&mut self, ids: &[RecordId]) {
        if let Some(Program::Producer { outbox, .. }) = &mut self.program {
            outbox.extend(ids);
        }
    }

    /// What it hears goes to its program, and what the script wants.
    pub(super) fn run(
        &mut self,
        now: Time,
        input: ClientInput,
        ledger: &mut Ledger,
        fx: &mut Vec<ClientEffect>,
    ) {
        // It begins with its first step.
        let Some(mut program) = self.program.take() else { return };
        self.is_begun |= self.task.is_some();
        if self.is_begun {
            match &mut program {
                Program::Producer { .. } => self.produce_by(&mut program, now, input, ledger, fx),
                Program::Consumer { .. } => self.consume_by(&mut program, now, input, ledger, fx),
                Program::Worker { .. } => self.process_by(&mut program, now, input, fx),
            }
        }
        if matches!(self.task, Some(Task::Nothing)) {
            self.finish(Some(ErrorCode::NONE));
        }
        self.program = Some(program);
    }

    fn produce_by(
        &mut self,
        program: &mut Program,
        now: Time,
        input: ClientInput,
        ledger: &mut Ledger,
        fx: &mut Vec<ClientEffect>,
    ) {
        let Program::Producer { driver, outbox, waiting, failed } = program else { return };
        let (ClientKind::Producer { partition, acks, .. }, Some(producer)) = (&self.kind, self.producer)
        else {
            return;
        };
        let stamp = match &input {
            ClientInput::Response { body, stamp, .. } if matches!(**body, Response::Produce(_)) => {
                stamp.clone()
            }
            _ => Stamp::default(),
        };
        let mut outcomes = driver.hear(now, input, fx);
        while let Some(id) = outbox.pop_front() {
            let record = record(now, id, *partition, ledger);
            *waiting += 1;
            outcomes.extend(driver.command(now, ProducerCommand::Send(Number(id.number.into()), record), fx));
        }
        let id =
            |number: Number| RecordId { producer, number: u32::try_from(number.0).expect("few records") };
        for outcome in outcomes {
            match outcome {
                ProducerOutcome::Delivered { record, offset, .. } => {
                    let level = if *acks < 0 { Level::Committed } else { Level::Leader };
                    let epoch = stamp.epochs.first().copied().unwrap_or(-1);
                    ledger.acknowledged(now, id(record), offset, level, epoch, &stamp);
                    *waiting -= 1;
                }
                ProducerOutcome::Failed { record, maybe_written, .. } => {
                    if !maybe_written {
                        ledger.refused(id(record));
                    }
                    *failed = true;
                    *waiting -= 1;
                }
                _ => {}
            }
        }
        if *waiting == 0 && matches!(self.task, Some(Task::Flush)) {
            let failed = core::mem::take(failed);
            self.finish(Some(if failed { ErrorCode::REQUEST_TIMED_OUT } else { ErrorCode::NONE }));
        }
    }

    fn consume_by(
        &mut self,
        program: &mut Program,
        now: Time,
        input: ClientInput,
        ledger: &Ledger,
        fx: &mut Vec<ClientEffect>,
    ) {
        let Program::Consumer { driver, is_assigned, starts_over, is_polling } = program else { return };
        let name = ledger.partitions[self.partition().expect("it reads one")].name.clone();
        let mut outcomes = VecDeque::new();
        if !core::mem::replace(is_assigned, true) {
            let assign = ConsumerCommand::Assign(vec![(name, StartAt::Earliest)]);
            outcomes.extend(driver.command(now, assign, fx));
        } else if core::mem::take(starts_over) {
            outcomes.extend(driver.command(now, ConsumerCommand::Seek(name, StartAt::Offset(0)), fx));
        }
        outcomes.extend(driver.hear(now, input, fx));
        loop {
            while let Some(outcome) = outcomes.pop_front() {
                if let ConsumerOutcome::Polled(records) = outcome {
                    *is_polling = false;
                    self.position = records.last().map_or(self.position, |last| last.offset + 1);
                    self.read.extend(records.iter().filter_map(named));
                }
            }
            let Some(Task::Read { want, .. }) = self.task else { return };
            if self.has_read(now) {
                return self.finish(Some(ErrorCode::NONE));
            }
            if core::mem::replace(is_polling, true) {
                return;
            }
            let max_records = want.saturating_sub(self.read.len()).clamp(1, RECORDS_MAX);
            let poll = ConsumerCommand::Poll { max_records, timeout_ms: POLL_MS };
            outcomes.extend(driver.command(now, poll, fx));
        }
    }

    fn process_by(
        &mut self,
        program: &mut Program,
        now: Time,
        heard: ClientInput,
        fx: &mut Vec<ClientEffect>,
    ) {
        let Program::Worker { driver, input } = program else { return };
        let mut outcomes = VecDeque::from(driver.hear(now, heard, fx));
        loop {
            while let Some(outcome) = outcomes.pop_front() {
                let ends = matches!(self.task, Some(Task::End(_)));
                match outcome {
                    PipelineOutcome::Input(id, records) => {
                        *input = Some(id);
                        self.read.extend(records.iter().filter_map(named));
                    }
                    PipelineOutcome::Committed { .. } if ends => self.finish(Some(ErrorCode::NONE)),
                    PipelineOutcome::Aborted { error, .. } if ends => self.finish(Some(error)),
                    PipelineOutcome::Failed { error, .. } if self.task.is_some() => self.finish(Some(error)),
                    _ => {}
                }
            }
            let command = match self.task {
                Some(Task::Read { .. }) if self.has_read(now) => return self.finish(Some(ErrorCode::NONE)),
                Some(Task::End(true)) => input.take().map(PipelineCommand::Commit),
                Some(Task::End(false)) => input.take().map(PipelineCommand::GiveBack),
                _ => None,
            };
            let Some(command) = command else { return };
            outcomes.extend(driver.command(now, command, fx));
        }
    }
}

/// The record of the workload that a consumer was given.
fn named(record: &ConsumerRecord) -> Option<RecordId> {
    record.value.as_deref().and_then(RecordId::parse)
}

fn record(now: Time, id: RecordId, partition: PartitionId, ledger: &mut Ledger) -> ProducerRecord {
    let timestamp = now.wall_ms();
    ledger.sent(id, partition, timestamp);
    let facts = &ledger.partitions[partition];
    ProducerRecord {
        topic: facts.name.topic.clone(),
        partition: Some(facts.name.partition),
        timestamp_ms: Some(timestamp),
        key: id.key_in(facts.is_compacted).map(Into::into),
        value: id.value_in(facts.is_compacted, 0).map(Into::into),
        headers: Vec::new(),
    }
}
