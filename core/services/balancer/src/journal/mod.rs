//! The topic with the plans. Any instance appends records, and all apply them in the order of the topic.
//!
//! Until the topic exists, the journal only looks for it now and then.

mod record;
mod state;

use klamm_client::admin::{AdminCall, AdminReply};
use klamm_client::consumer::{ConsumerRecord, Isolation};
use klamm_client::producer::{
    Producer, ProducerCommand, ProducerConfig, ProducerOutcome, ProducerRecord, RecordId,
};
use klamm_service::state_topic::{self, ClusterAccess, ReadError, StateEvent, StateTopic};
use klamm_service::{Client, ClientSpec, Cx, Event, Input, Timestamp, earliest};
use klamm_wire::{ErrorCode, Str};
use serde::Deserialize;

use crate::calls::{Calls, Reply};
use crate::config::Config;
pub(crate) use record::{Cordon, Header, Record, Target, Throttle, Update};
use record::{Envelope, VERSION};
pub use record::{Limits, MoveState};
use state::State;
pub use state::{Execution, Progress};

/// What has become of a record of this instance.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Receipt {
    Accepted,
    Rejected,
    /// It may still appear in the topic.
    Failed(String),
}

/// Names one request to catch up.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Ticket(u64);

#[derive(Clone, Debug)]
pub(crate) struct Journal {
    pub(crate) state: State,
    pub(crate) writer: Str,
    /// The receipts of the current input, by sequence number.
    pub(crate) receipts: Vec<(u64, Receipt)>,
    /// When the running plan's `last_sign` was read.
    pub(crate) heard_at: Timestamp,
    topic: Str,
    timeout_ms: u32,
    probe_interval_ms: u32,
    probe: Calls,
    probe_at: Option<Timestamp>,
    probed: Ticket,
    reader: Option<StateTopic>,
    /// The requests that wait for the reader.
    catch_ups: Vec<(state_topic::Ticket, Ticket)>,
    producer: Option<Client<Producer>>,
    sequence: u64,
    requested: Ticket,
    synced: Ticket,
    /// Why the topic cannot be read at present.
    problem: Option<String>,
    /// The version of a record that this program cannot read. The state is incomplete then.
    newer_version: Option<u32>,
}

impl Journal {
    pub(crate) fn new(cx: &mut Cx<'_, ()>, config: &Config) -> Self {
        Self {
            state: State::default(),
            writer: format!("{:016x}", cx.rng.bits()).into(),
            receipts: Vec::new(),
            heard_at: cx.now.monotonic,
            topic: config.topic.clone(),
            timeout_ms: config.timeout_ms,
            probe_interval_ms: config.lease_ms,
            probe: Calls::open(cx, ClientSpec::default(), config.timeout_ms),
            probe_at: Some(cx.now.monotonic),
            probed: Ticket::default(),
            reader: None,
            catch_ups: Vec::new(),
            producer: None,
            sequence: 0,
            requested: Ticket::default(),
            synced: Ticket::default(),
            problem: None,
            newer_version: None,
        }
    }

    /// Whether the topic exists and has been read.
    pub(crate) fn is_loaded(&self) -> bool {
        self.newer_version.is_none() && self.reader.as_ref().is_some_and(StateTopic::is_loaded)
    }

    /// Starts to read up to the current end of the topic, or to confirm that there is no topic.
    pub(crate) fn sync(&mut self, cx: &mut Cx<'_, ()>) -> Ticket {
        self.requested.0 += 1;
        match &mut self.reader {
            Some(reader) => self.catch_ups.push((reader.catch_up(cx), self.requested)),
            None => self.probe_at = Some(cx.now.monotonic),
        }
        self.requested
    }

    /// Whether that has ended. [`Journal::check`] tells how.
    pub(crate) fn is_synced(&self, ticket: Ticket) -> bool {
        ticket <= self.synced
    }

    /// Why the state may be incomplete.
    pub(crate) fn check(&self) -> Result<(), String> {
        match self.newer_version {
            Some(version) => {
                Err(format!("{} has records of version {version}; upgrade this program", self.topic))
            }
            None => self.problem.clone().map_or(Ok(()), Err),
        }
    }

    /// Appends a record, and returns the sequence number of its receipt.
    pub(crate) fn write(&mut self, cx: &mut Cx<'_, ()>, plan: &Str, record: Record) -> u64 {
        self.sequence += 1;
        let (writer, sequence, timeout_ms) = (self.writer.clone(), self.sequence, self.timeout_ms);
        let envelope = Envelope { version: VERSION, writer, sequence, plan: plan.clone(), record };
        let value = Some(serde_json::to_vec(&envelope).expect("records have no maps").into());
        let producer = self.producer.get_or_insert_with(|| {
            Client::new(cx, |mut cluster, rng| {
                cluster.allow_auto_create_topics = false;
                let (max_block_ms, delivery_timeout_ms) =
                    (timeout_ms, timeout_ms.max(cluster.request_timeout_ms));
                // All moves of a plan are sent at once.
                let (linger_ms, buffer_memory) = (0, 1 << 30);
                let defaults = ProducerConfig::default();
                Producer::new(
                    ProducerConfig {
                        cluster,
                        max_block_ms,
                        delivery_timeout_ms,
                        linger_ms,
                        buffer_memory,
                        ..defaults
                    },
                    rng,
                )
            })
        });
        let record = ProducerRecord {
            topic: self.topic.clone(),
            partition: Some(0),
            value,
            ..ProducerRecord::default()
        };
        producer.command(cx, ProducerCommand::Send(RecordId(sequence), record));
        sequence
    }

    pub(crate) fn receipt(&self, sequence: u64) -> Option<&Receipt> {
        self.receipts.iter().find(|(number, _)| *number == sequence).map(|(_, receipt)| receipt)
    }

    pub(crate) fn drive(&mut self, cx: &mut Cx<'_, ()>, input: &mut Input<()>) {
        self.receipts.clear();
        self.probe.drive(cx, input);
        self.reader.iter_mut().for_each(|reader| reader.drive(cx, input));
        self.producer.iter_mut().for_each(|producer| producer.drive(cx, input));
        if let Some(refusal) = self.probe.take_refusal() {
            self.fail(self.requested, format!("authentication failed: {refusal}"));
        }
        if let Some(reply) = self.probe.finished().and_then(|mut replies| replies.pop()) {
            self.on_probed(cx, reply);
        }
        while let Some(event) = self.reader.as_mut().and_then(|reader| reader.event(cx)) {
            self.on_read(cx, event);
        }
        if let Some(reader) = &self.reader {
            for (_, ticket) in self.catch_ups.extract_if(.., |(end, _)| reader.has_reached(end)) {
                (self.synced, self.problem) = (self.synced.max(ticket), None);
            }
        }
        while let Some(outcome) = self.producer.as_mut().and_then(Client::outcome) {
            if let ProducerOutcome::Failed { record, reason, .. } = outcome {
                self.receipts
                    .push((record.0, Receipt::Failed(format!("cannot write to {}: {reason}", self.topic))));
            }
        }
        if !self.probe.is_running() && self.probe_at.take_if(|at| *at <= cx.now.monotonic).is_some() {
            self.probed = self.requested;
            self.probe.start(cx, vec![AdminCall::DescribeTopics(Some(vec![self.topic.clone()]))]);
        }
    }

    pub(crate) fn next_deadline(&self) -> Option<Timestamp> {
        earliest([
            self.probe.next_deadline(),
            self.probe_at.filter(|_| !self.probe.is_running()),
            self.reader.as_ref().and_then(StateTopic::next_deadline),
            self.producer.as_ref().and_then(Client::next_deadline),
        ])
    }

    fn fail(&mut self, ticket: Ticket, problem: String) {
        (self.synced, self.problem) = (self.synced.max(ticket), Some(problem));
    }

    fn on_probed(&mut self, cx: &mut Cx<'_, ()>, reply: Reply) {
        let found = match reply {
            Ok(AdminReply::Topics(mut topics)) => topics.remove(&self.topic).transpose(),
            Ok(_) => Ok(None),
            // Each job has its own time limit.
            Err(_) => return self.probe_at = Some(cx.now.monotonic.after_ms((self.timeout_ms / 10).into())),
        };
        match found {
            Ok(Some(_)) => return self.open(cx),
            Err(error) if error.code != ErrorCode::UNKNOWN_TOPIC_OR_PARTITION => {
                self.fail(self.probed, format!("cannot describe {}: {error}", self.topic));
            }
            _ => {
                self.forget(cx);
                self.reader.take().into_iter().for_each(|reader| reader.close(cx));
                self.catch_ups.clear();
                (self.synced, self.problem) = (self.synced.max(self.probed), None);
            }
        }
        let wait_ms = if self.synced < self.requested { 0 } else { self.probe_interval_ms };
        self.probe_at = Some(cx.now.monotonic.after_ms(wait_ms.into()));
    }

    fn open(&mut self, cx: &mut Cx<'_, ()>) {
        self.probe_at = None;
        let reader = self.reader.get_or_insert_with(|| {
            let access = ClusterAccess::own(cx);
            StateTopic::open_with(cx, &access, self.topic.clone(), |config| {
                config.isolation = Isolation::ReadUncommitted;
            })
        });
        self.catch_ups.push((reader.catch_up(cx), self.requested));
    }

    fn forget(&mut self, cx: &mut Cx<'_, ()>) {
        (self.state, self.newer_version) = (State::default(), None);
        self.producer.take().into_iter().for_each(|producer| producer.close(cx));
    }

    fn on_read(&mut self, cx: &mut Cx<'_, ()>, event: StateEvent) {
        match event {
            StateEvent::Records(records) => {
                records.into_iter().for_each(|record| self.on_record(cx, &record))
            }
            StateEvent::Replaced => self.forget(cx),
            StateEvent::Unreadable(ReadError::Topic(_)) => self.probe_at = Some(cx.now.monotonic),
            StateEvent::Unreadable(error) if error.code().is_some_and(|code| !code.is_retriable()) => {
                self.fail(self.requested, format!("cannot read {}: {error}", self.topic));
            }
            _ => {}
        }
    }

    fn on_record(&mut self, cx: &mut Cx<'_, ()>, record: &ConsumerRecord) {
        #[derive(Deserialize)]
        struct Versioned {
            version: u32,
        }
        if record.partition.partition != 0 || record.offset < self.state.end {
            return;
        }
        let value = record.value.as_deref().unwrap_or_default();
        let Some(envelope) =
            serde_json::from_slice::<Envelope>(value).ok().filter(|it| it.version == VERSION)
        else {
            let version = serde_json::from_slice::<Versioned>(value).ok().map(|it| it.version);
            self.newer_version = self.newer_version.or(version.filter(|version| *version > VERSION));
            self.state.advance(record.offset);
            return cx.observe(
                Event::warn("a record in the topic of plans cannot be read").with("offset", record.offset),
            );
        };
        let own = (envelope.writer == self.writer).then_some(envelope.sequence);
        let receipt =
            if self.state.apply(record.offset, envelope) { Receipt::Accepted } else { Receipt::Rejected };
        self.receipts.extend(own.map(|sequence| (sequence, receipt)));
        if self.state.running().is_some_and(|plan| plan.last_sign == record.offset) {
            self.heard_at = cx.now.monotonic;
        }
    }
}
