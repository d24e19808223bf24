//! The parts of an instance that requests use: the state, the election and the writer.

use klamm_service::state_topic::{StateEvent, StateTopic, TopicSetup};
use klamm_service::{Cx, Event, Input, Timestamp, earliest};

use super::election::{Election, Leader};
use super::log::Log;
use super::setup::{self, TopicFacts};
use super::writer::{Writer, Written};
use crate::api::{Call, Endpoint, Request, Response, Sources};
use crate::config::RegistryConfig;
use crate::flaw::RegistryFlaw;
use crate::model::record::Record;

/// What an input has changed for the requests that wait.
#[derive(Debug, Default)]
pub(super) struct Changes {
    pub(super) has_progressed: bool,
    pub(super) written: Option<Written>,
}

#[derive(Clone, Debug)]
pub(super) struct Instance {
    pub(super) config: RegistryConfig,
    pub(super) topic: TopicFacts,
    pub(super) log: Log,
    pub(super) election: Election,
    pub(super) writer: Writer,
    setup: Option<TopicSetup>,
    acls: Option<klamm_service::access::AclView>,
    /// Whether this input has completed a write.
    has_read_back: bool,
    is_stopping: bool,
}

impl Instance {
    pub(super) fn new(cx: &mut Cx<'_, ()>, config: RegistryConfig) -> Self {
        Self {
            setup: Some(setup::start(cx, &config)),
            config,
            topic: TopicFacts::default(),
            log: Log::default(),
            election: Election::default(),
            writer: Writer::default(),
            acls: None,
            has_read_back: false,
            is_stopping: false,
        }
    }

    pub(super) fn drive(&mut self, cx: &mut Cx<'_, ()>, input: &mut Input<()>) -> Changes {
        self.acls.clone_from(&cx.acls);
        self.drive_setup(cx, input);
        self.log.topic.iter_mut().for_each(|topic| topic.drive(cx, input));
        let mut changes = Changes::default();
        while let Some(event) = self.log.topic.as_mut().and_then(|topic| topic.event(cx)) {
            changes.has_progressed = true;
            let written = self.on_event(cx, event);
            changes.written = changes.written.or(written);
        }

        changes.has_progressed |= self.election.drive(cx, input, &self.config);
        let Some(topic) = &mut self.log.topic else { return changes };
        let is_leader = self.election.leader == Leader::This && self.setup.is_none() && !self.is_stopping;
        if is_leader || (self.writer.is_on() && RegistryFlaw::DeposedLeaderWrites.is_on(self.config.flaw)) {
            self.writer.run(cx, topic);
        } else {
            changes.written = changes.written.or(self.writer.stop(cx, topic));
        }

        if std::mem::take(&mut self.has_read_back) && self.log.is_writable() {
            self.record_last_ids();
        }
        changes
    }

    pub(super) fn stop(&mut self, cx: &mut Cx<'_, ()>) {
        self.is_stopping = true;
        self.setup.take().into_iter().for_each(|setup| setup.close(cx));
        self.election.leave(cx);
    }

    pub(super) fn next_deadline(&self) -> Option<Timestamp> {
        earliest([
            self.setup.as_ref().and_then(TopicSetup::next_deadline),
            self.log.topic.as_ref().and_then(StateTopic::next_deadline),
            self.election.next_deadline(),
        ])
    }

    /// Runs the handler of a request on the current state. It changes nothing.
    pub(super) fn execute(
        &mut self,
        endpoint: &Endpoint,
        request: &Request,
        is_repeated: bool,
    ) -> (Response, Vec<Record>) {
        let sources = Sources {
            state: &self.log.state,
            parser: &mut self.log.parser,
            config: &self.config,
            cluster_id: &self.topic.cluster_id,
            acls: self.acls.as_ref(),
            skips_compatibility: is_repeated
                && RegistryFlaw::CompatibilityCheckedOnce.is_on(self.config.flaw),
        };
        endpoint.execute(Call::new(request, sources))
    }

    fn drive_setup(&mut self, cx: &mut Cx<'_, ()>, input: &mut Input<()>) {
        match self.setup.as_mut().and_then(|setup| setup.drive(cx, input)) {
            None => {}
            Some(Ok(prepared)) => {
                self.setup.take().into_iter().for_each(|setup| setup.close(cx));
                self.topic = TopicFacts::new(prepared, &self.config);
                self.log.open(cx, &self.config);
                self.election.start(cx.now.monotonic);
            }
            Some(Err(error)) if error.is_retriable() => {
                cx.observe(Event::warn("waiting for Kafka").with("reason", error.to_string()));
            }
            Some(Err(error)) => cx.fail(error),
        }
    }

    fn on_event(&mut self, cx: &mut Cx<'_, ()>, event: StateEvent) -> Option<Written> {
        match event {
            StateEvent::Records(records) => self.log.on_records(cx, &records),
            StateEvent::Loaded => {
                cx.observe(Event::info("schemas loaded").with("schemas", self.log.state.schema_count()));
            }
            StateEvent::Advanced => {}
            StateEvent::Replaced => {
                self.log.on_replaced(cx);
                let earlier = self.setup.replace(setup::start(cx, &self.config));
                earlier.into_iter().for_each(|setup| setup.close(cx));
                return self.writer.stop(cx, self.log.topic.as_mut()?);
            }
            StateEvent::Unreadable(error) => {
                cx.observe(Event::warn("cannot read the schemas topic").with("reason", error.to_string()));
            }
            StateEvent::Committed(ticket) => return Some(self.writer.on_committed(ticket)),
            StateEvent::ReadBack => self.has_read_back = true,
            StateEvent::WriteFailed(failure) => return self.writer.on_failed(cx, &self.config, failure),
        }
        None
    }

    fn record_last_ids(&mut self) {
        let records = self.log.state.unrecorded_last_ids();
        if !records.is_empty() {
            self.log.write(self.log.encode(&records));
        }
    }
}
