//! Reads the committed output of a pipeline from its beginning, with the consumer that programs use, and demands that
//! everything that was promised in the input is processed, once.

use bytes::Bytes;
use klamm_client::consumer::{
    Consumer, ConsumerCommand, ConsumerConfig, ConsumerOutcome, ConsumerRecord, Isolation, OffsetReset,
    StartAt,
};
use klamm_core::Rng;
use klamm_core::types::TopicPartition;
use klamm_wire::Str;

use super::machine::{Driver, cluster_config};
use super::record::RecordId;
use super::worker::excerpt;
use super::{ClientEffect, ClientInput, SimClient};
use crate::checkers::pipelines::{self, Pipeline, Processed};
use crate::checkers::{Check, Violation};
use crate::clock::Time;
use crate::coverage::Point;
use crate::ledger::{Ledger, PartitionId};
use crate::network::NodeId;
use crate::random::Stream;
use crate::waivers::{MISDIRECTED_WRITE, Subject};

/// How long a poll waits, in milliseconds.
const POLL_MS: u32 = 500;

/// What an examiner looks at.
#[derive(Clone, Debug)]
pub struct ExaminerConfig {
    /// The group that processes.
    pub group: Str,
    /// What it reads.
    pub inputs: Vec<PartitionId>,
    /// What it writes.
    pub outputs: Vec<TopicPartition>,
}

/// An examiner of the workload.
#[derive(Clone, Debug)]
pub struct Examiner {
    config: ExaminerConfig,
    driver: Driver<Consumer>,
    start: Option<Time>,
    processed: Processed,
    /// What is missing, as it was when that was asked last.
    missing: Option<(PartitionId, i64)>,
    ending: bool,
    /// Nothing was missing, after everybody was asked to come to an end.
    done: bool,
}

impl Examiner {
    /// An examiner that starts at `start` and knows these brokers.
    pub fn new(seed: u64, start: Time, bootstrap: &[NodeId], config: ExaminerConfig) -> Self {
        let mut random = Stream::new(seed, "examiner");
        let consumer = ConsumerConfig {
            cluster: cluster_config("examiner", bootstrap, None, &mut random),
            auto_offset_reset: OffsetReset::Earliest,
            isolation: Isolation::ReadCommitted,
            fetch_max_wait_ms: 200,
            ..ConsumerConfig::default()
        };
        let machine = Consumer::new(consumer, Rng::new(random.below(u64::MAX)));
        Self {
            config,
            driver: Driver::new(machine),
            start: Some(start),
            processed: Processed::new(),
            missing: None,
            ending: false,
            done: false,
        }
    }

    fn poll(&mut self, now: Time, fx: &mut Vec<ClientEffect>) -> Vec<ConsumerOutcome> {
        self.driver.command(now, ConsumerCommand::Poll { max_records: 500, timeout_ms: POLL_MS }, fx)
    }

    fn on_record(&mut self, now: Time, record: &ConsumerRecord, ledger: &mut Ledger) {
        let place = record.value.as_ref().and_then(parse);
        let Some(place) = place else {
            let value = record.value.as_deref().unwrap_or_default();
            // A worker copies what it reads, also if that is another partition's.
            let copied = record.value.as_ref().and_then(split);
            let is_astray = ledger.values_astray(record.offset).any(|astray| astray == value)
                || copied.is_some_and(|((_, offset), copy)| {
                    ledger.values_astray(offset).any(|astray| excerpt(astray) == copy)
                });
            let object = format!("{} offset {}", record.partition, record.offset);
            let violation = Violation::new(Check::Exo, now, object, "no worker wrote this record");
            if !ledger.raise(violation, &Subject::default().granted_if(is_astray, &MISDIRECTED_WRITE)) {
                ledger.coverage.hit(Point::AstrayRead);
            }
            return;
        };
        let outputs = self.outputs(ledger);
        let pipeline = Pipeline { group: &self.config.group, inputs: &self.config.inputs, outputs: &outputs };
        pipelines::shown(ledger, now, &pipeline, &mut self.processed, place);
    }

    fn outputs(&self, ledger: &Ledger) -> Vec<PartitionId> {
        self.config.outputs.iter().filter_map(|name| ledger.find_partition(name)).collect()
    }
}

/// The place in the input, and the record, that a worker has written down.
fn parse(value: &Bytes) -> Option<(PartitionId, i64, RecordId)> {
    let ((partition, offset), copied) = split(value)?;
    Some((partition, offset, RecordId::parse(&copied)?))
}

/// The place in the input, and the value that was there.
fn split(value: &Bytes) -> Option<((PartitionId, i64), Bytes)> {
    let space = value.iter().position(|byte| *byte == b' ')?;
    let (partition, offset) = core::str::from_utf8(&value[..space]).ok()?.split_once('@')?;
    Some(((partition.parse().ok()?, offset.parse().ok()?), value.slice(space + 1..)))
}

impl SimClient for Examiner {
    fn handle(&mut self, now: Time, input: ClientInput, ledger: &mut Ledger, fx: &mut Vec<ClientEffect>) {
        if self.start.is_some_and(|at| at > now) {
            return;
        }
        let mut outcomes = Vec::new();
        if self.start.take().is_some() {
            let outputs = self.config.outputs.iter().map(|name| (name.clone(), StartAt::Earliest));
            outcomes.extend(self.driver.command(now, ConsumerCommand::Assign(outputs.collect()), fx));
            outcomes.extend(self.poll(now, fx));
        }
        outcomes.extend(self.driver.hear(now, input, fx));
        while let Some(outcome) = outcomes.pop() {
            let ConsumerOutcome::Polled(records) = outcome else { continue };
            records.iter().for_each(|record| self.on_record(now, record, ledger));
            if self.ending && !self.done {
                let outputs = self.outputs(ledger);
                let pipeline =
                    Pipeline { group: &self.config.group, inputs: &self.config.inputs, outputs: &outputs };
                self.missing = pipelines::missing(ledger, &pipeline, &self.processed);
                self.done = self.missing.is_none();
            }
            outcomes.extend(self.poll(now, fx));
        }
    }

    fn next_deadline(&self) -> Option<Time> {
        self.start.or_else(|| self.driver.next_deadline())
    }

    fn wind_down(&mut self, _now: Time) {
        self.ending = true;
    }

    fn is_done(&self) -> bool {
        self.done
    }

    fn describe(&self) -> String {
        let (count, group) = (self.processed.len(), &self.config.group);
        match self.missing {
            Some((partition, offset)) => {
                format!(
                    "{group} has processed {count} records, but not offset {offset} of partition {partition}"
                )
            }
            None => format!("{group} has processed {count} records"),
        }
    }

    fn clone_box(&self) -> Box<dyn SimClient> {
        Box::new(self.clone())
    }
}
