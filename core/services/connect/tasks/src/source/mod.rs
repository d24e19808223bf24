//! Source tasks. This file starts one: its clients, its transactional id, and its offsets.

mod commit;
mod ledger;
mod output;
mod running;

use klamm_client::producer::{
    ExtendedProducer, ProducerCommand, ProducerConfig, ProducerEvent, ProducerOutcome,
};
use klamm_connect_api::{Cx, Error, Input, SourceOffsets, Task};
use klamm_service::{Client, Metrics, Timestamp, earliest};

use crate::clients::{Endpoints, Role, check_authentication, patient_producer};
use crate::job::{Guest, Job, Launch, Outbox, Stop};
use crate::offsets::{Loader, Stores};
use crate::protocol::Report;
use commit::{Boundary, Committer};
use output::Output;
use running::{Running, transaction_failure};

/// Kafka's default of `transaction.max.timeout.ms`.
const TRANSACTION_TIMEOUT_MS_MAX: i64 = 900_000;

/// An exactly-once task takes its transactional id first, which decides the last transaction of its predecessor. Only then are the
/// offsets final.
#[derive(Clone, Debug)]
enum Phase {
    /// Also while a task that has not started is paused.
    Connecting,
    Initializing,
    /// Until the coordinator confirms that the configuration is still the latest.
    Initialized,
    Confirmed,
    Loading(Box<Loader>, Stores),
    Running(Box<Running>),
    Stopped,
}

#[derive(Clone, Debug)]
pub(crate) struct SourceJob {
    launch: Launch,
    endpoints: Endpoints,
    phase: Phase,
    /// Until the task runs.
    producer: Option<Client<ExtendedProducer>>,
    is_paused: bool,
    /// A pause is not reported yet, because the task still polls until its connector ends the transaction.
    is_pausing: bool,
}

impl SourceJob {
    pub(crate) fn new(cx: &mut Cx<'_>, launch: Launch, is_paused: bool) -> Self {
        let endpoints = Endpoints::define(cx, &launch.settings, &launch.connector);
        Self { launch, endpoints, phase: Phase::Connecting, producer: None, is_paused, is_pausing: false }
    }

    fn start(&mut self, cx: &mut Cx<'_>, outbox: &mut Outbox<'_>, mut input: Input) -> Result<(), Error> {
        if self.is_paused && matches!(input, Input::Start) {
            outbox.state(true);
        }
        self.drive_producer(cx, outbox, &mut input)?;
        if matches!(self.phase, Phase::Connecting) && self.endpoints.resolve(&input)? && !self.is_paused {
            self.connect(cx)?;
        }
        if matches!(self.phase, Phase::Confirmed) {
            let Launch { settings, connector, id, .. } = &self.launch;
            let stores = Stores::new(cx, settings, connector, &self.endpoints);
            let loader = Loader::new(&id.connector, &stores, settings.flaw).exact(settings.is_exactly_once());
            self.phase = Phase::Loading(Box::new(loader), stores);
        }
        let Phase::Loading(loader, stores) = &mut self.phase else { return Ok(()) };
        let Some(stored) = loader.drive(cx, &mut input)? else { return Ok(()) };
        let stores = stores.clone();
        let running = self.create(cx, &stores, stored.parse()?)?;
        self.phase = Phase::Running(Box::new(running));
        self.handle(cx, outbox, Input::Start)?;
        outbox.state(self.is_paused);
        Ok(())
    }

    fn connect(&mut self, cx: &mut Cx<'_>) -> Result<(), Error> {
        let Launch { settings, id, .. } = &self.launch;
        let mut defaults = patient_producer();
        if settings.is_exactly_once() {
            let interval_ms = if let Boundary::Interval(ms) = Boundary::of(&self.launch) { ms } else { 0 };
            let timeout_ms = interval_ms.saturating_add(defaults.transaction_timeout_ms.into());
            defaults = ProducerConfig {
                transactional_id: Some(settings.transactional_id(&id.connector, id.task)),
                transaction_timeout_ms: timeout_ms.min(TRANSACTION_TIMEOUT_MS_MAX) as u32,
                ..defaults
            };
        }
        let producer =
            self.endpoints.of(Role::Producer).producer(cx, &format!("connector-producer-{id}"), defaults)?;
        let producer = self.producer.insert(producer);
        self.phase = Phase::Confirmed;
        if settings.is_exactly_once() {
            producer.command(cx, ProducerCommand::InitTransactions.into());
            self.phase = Phase::Initializing;
        }
        Ok(())
    }

    fn drive_producer(
        &mut self,
        cx: &mut Cx<'_>,
        outbox: &mut Outbox<'_>,
        input: &mut Input,
    ) -> Result<(), Error> {
        let Some(producer) = &mut self.producer else { return Ok(()) };
        producer.drive(cx, input);
        while let Some(event) = producer.outcome() {
            match event {
                ProducerEvent::Outcome(ProducerOutcome::Initialized) => {
                    self.phase = Phase::Initialized;
                    outbox.send(Report::Initialized);
                }
                ProducerEvent::Outcome(ProducerOutcome::TransactionFailed { error, .. }) => {
                    return Err(transaction_failure(error));
                }
                _ => {}
            }
        }
        check_authentication(producer)
    }

    fn create(&mut self, cx: &mut Cx<'_>, stores: &Stores, offsets: SourceOffsets) -> Result<Running, Error> {
        let launch = &self.launch;
        let producer = self.producer.take().expect("it is opened before the offsets are read");
        let output = Output::new(launch, producer, self.endpoints.of(Role::Admin).clone())?;
        let committer = Committer::new(cx, launch, stores, offsets.clone())?;
        let mut context = launch.context();
        (context.offsets, context.is_exactly_once) = (offsets, launch.settings.is_exactly_once());
        let Task::Source(task) = launch.class.task(cx, context)? else {
            return Err(Error::new("The source connector has created a sink task"));
        };
        Ok(Running::new(launch.id.clone(), Guest::new(task), output, committer))
    }
}

impl Job for SourceJob {
    fn handle(&mut self, cx: &mut Cx<'_>, outbox: &mut Outbox<'_>, input: Input) -> Result<(), Error> {
        match &mut self.phase {
            Phase::Running(running) => {
                running.is_paused = self.is_paused;
                running.handle(cx, outbox, input)?;
                if self.is_pausing && !running.awaits_connector() {
                    self.is_pausing = false;
                    outbox.state(true);
                }
                Ok(())
            }
            Phase::Stopped => Ok(()),
            _ => self.start(cx, outbox, input),
        }
    }

    fn pause(&mut self, outbox: &mut Outbox<'_>, is_paused: bool) {
        let has_changed = std::mem::replace(&mut self.is_paused, is_paused) != is_paused;
        self.is_pausing =
            is_paused && matches!(&self.phase, Phase::Running(running) if running.awaits_connector());
        if has_changed && !self.is_pausing && (is_paused || matches!(self.phase, Phase::Running(_))) {
            outbox.state(is_paused);
        }
    }

    fn proceed(&mut self) {
        if matches!(self.phase, Phase::Initialized) {
            self.phase = Phase::Confirmed;
        }
    }

    fn stop(&mut self, stop: Stop) {
        match &mut self.phase {
            Phase::Running(running) => running.stop(stop),
            phase => *phase = Phase::Stopped,
        }
    }

    fn has_ended(&self) -> bool {
        if let Phase::Running(running) = &self.phase {
            running.has_ended()
        } else {
            matches!(self.phase, Phase::Stopped)
        }
    }

    fn next_deadline(&self) -> Option<Timestamp> {
        let phase = match &self.phase {
            Phase::Running(running) => running.next_deadline(),
            Phase::Loading(loader, _) => loader.next_deadline(),
            _ => None,
        };
        earliest([phase, self.producer.as_ref().and_then(Client::next_deadline)])
    }

    fn metrics(&self, into: &mut Metrics) {
        if let Phase::Running(running) = &self.phase {
            running.metrics(into);
        }
    }
}
