//! Fences the producers of a generation of tasks, by taking each of their transactional ids.

use std::ops::Range;
use std::sync::Arc;

use klamm_client::producer::{
    ExtendedProducer, ProducerCommand, ProducerConfig, ProducerEvent, ProducerOutcome,
};
use klamm_connect_api::{Cx, Error, Input};
use klamm_service::{Client, Timestamp, earliest};
use klamm_wire::Str;

use crate::clients::{Endpoint, check_authentication};

use crate::settings::RunnerSettings;

const CONCURRENT_MAX: usize = 16;

#[derive(Clone, Debug)]
pub(super) struct Fencing {
    settings: Arc<RunnerSettings>,
    connector: Str,
    endpoint: Endpoint,
    /// The tasks that have no producer yet.
    tasks: Range<u32>,
    producers: Vec<(Str, Client<ExtendedProducer>)>,
}

impl Fencing {
    pub(super) fn new(settings: Arc<RunnerSettings>, connector: Str, endpoint: Endpoint, tasks: u32) -> Self {
        Self { settings, connector, endpoint, tasks: 0..tasks, producers: Vec::new() }
    }

    /// Returns whether all are fenced.
    pub(super) fn drive(&mut self, cx: &mut Cx<'_>, input: &mut Input) -> Result<bool, Error> {
        for (id, mut producer) in std::mem::take(&mut self.producers) {
            producer.drive(cx, input);
            check_authentication(&mut producer)?;
            match producer.outcome() {
                Some(ProducerEvent::Outcome(ProducerOutcome::Initialized)) => producer.close(cx),
                Some(ProducerEvent::Outcome(ProducerOutcome::TransactionFailed { error, .. })) => {
                    return Err(Error::new(format!("Cannot fence the transactional id {id}: {error}")));
                }
                _ => self.producers.push((id, producer)),
            }
        }
        for task in self.tasks.by_ref().take(CONCURRENT_MAX - self.producers.len()) {
            let id = self.settings.transactional_id(&self.connector, task);
            let defaults = ProducerConfig { transactional_id: Some(id.clone()), ..ProducerConfig::default() };
            let client_id = format!("connector-worker-adminclient-{}", self.connector);
            let mut producer = self.endpoint.producer(cx, &client_id, defaults)?;
            producer.command(cx, ProducerCommand::InitTransactions.into());
            self.producers.push((id, producer));
        }
        Ok(self.producers.is_empty())
    }

    pub(super) fn next_deadline(&self) -> Option<Timestamp> {
        earliest(self.producers.iter().map(|(_, producer)| producer.next_deadline()))
    }
}
