//! A producer that writes its records as the checker releases them.

use std::sync::Arc;

use klamm_client::producer::{
    Producer, ProducerCommand, ProducerConfig, ProducerOutcome, ProducerRecord, RecordId,
};
use klamm_service::{Client, Cx, Halt, Input, Service, Timestamp, earliest};
use klamm_sim_host::Process;

use crate::shared::Shared;

/// Longer than any run, so that no record is given up.
const TIMEOUT_MS: u32 = 3_600_000;
/// How often the feeder looks for released records.
const LOOK_MS: i64 = 20;

/// Numbers of records, from the first.
#[derive(Debug, Default)]
pub(super) struct Progress {
    pub(super) released: usize,
    pub(super) acknowledged: usize,
}

#[derive(Clone, Debug)]
pub(super) struct Feeder {
    records: Arc<[ProducerRecord]>,
    progress: Shared<Progress>,
    producer: Client<Producer>,
    sent: usize,
    look_at: Timestamp,
}

impl Feeder {
    pub(super) fn process(records: Vec<ProducerRecord>, progress: Shared<Progress>) -> Process {
        let records: Arc<[ProducerRecord]> = records.into();
        let process = Process::new("feeder", move |cx| {
            let producer = Client::new(cx, |cluster, rng| {
                let (max_block_ms, delivery_timeout_ms) = (TIMEOUT_MS, TIMEOUT_MS);
                Producer::new(
                    ProducerConfig { cluster, max_block_ms, delivery_timeout_ms, ..Default::default() },
                    rng,
                )
            });
            Self {
                records: records.clone(),
                progress: progress.clone(),
                producer,
                sent: 0,
                look_at: cx.now.monotonic,
            }
        });
        process.without_faults()
    }
}

impl Service for Feeder {
    type Call = ();
    type Reply = ();

    fn handle(&mut self, cx: &mut Cx<'_, ()>, mut input: Input<()>) {
        if matches!(input, Input::Stop) {
            return cx.halt(Halt::Done);
        }
        self.producer.drive(cx, &mut input);
        let mut progress = self.progress.lock();
        for (index, record) in self.records.iter().enumerate().take(progress.released).skip(self.sent) {
            self.producer.command(cx, ProducerCommand::Send(RecordId(index as u64), record.clone()));
        }
        (self.sent, self.look_at) = (progress.released, cx.now.monotonic.after_ms(LOOK_MS));
        while let Some(outcome) = self.producer.outcome() {
            match outcome {
                ProducerOutcome::Delivered { .. } => progress.acknowledged += 1,
                ProducerOutcome::Failed { reason, .. } => {
                    return cx.halt(Halt::Failed(format!("an input record was rejected: {reason}").into()));
                }
                _ => {}
            }
        }
    }

    fn next_deadline(&self) -> Option<Timestamp> {
        earliest([self.producer.next_deadline(), (self.sent < self.records.len()).then_some(self.look_at)])
    }
}
