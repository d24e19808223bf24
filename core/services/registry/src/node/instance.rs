//! The parts of an instance that requests use: the state, the election and the writer.

use klamm_service::{Cx, Input, Timestamp, earliest};

use super::election::{Election, Leader};
use super::log::{Log, Progress};
use super::setup::{Setup, TopicFacts};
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
    setup: Option<Setup>,
    is_stopping: bool,
}

impl Instance {
    pub(super) fn new(cx: &mut Cx<'_, ()>, config: RegistryConfig) -> Self {
        Self {
            setup: Some(Setup::new(cx, &config)),
            config,
            topic: TopicFacts::default(),
            log: Log::default(),
            election: Election::default(),
            writer: Writer::default(),
            is_stopping: false,
        }
    }

    pub(super) fn drive(&mut self, cx: &mut Cx<'_, ()>, input: &mut Input<()>) -> Changes {
        self.drive_setup(cx, input);
        let progress = self.log.drive(cx, input);
        let has_new_leader = self.election.drive(cx, input, &self.config);
        let mut written = None;
        if progress == Progress::Replaced {
            self.setup = Some(Setup::new(cx, &self.config));
            written = self.writer.stop(cx);
        }
        if self.election.leader == Leader::This && self.setup.is_none() && !self.is_stopping {
            self.writer.start(cx.now.monotonic);
        } else if !RegistryFlaw::DeposedLeaderWrites.is_on(self.config.flaw) {
            written = written.or(self.writer.stop(cx));
        }
        let was_idle = self.writer.is_idle();
        written = written.or(self.writer.drive(cx, input, &self.log, &self.config));
        let has_become_idle = self.writer.is_idle() && !was_idle;
        if has_become_idle {
            self.record_last_ids();
        }
        Changes { has_progressed: progress != Progress::None || has_new_leader || has_become_idle, written }
    }

    pub(super) fn stop(&mut self, cx: &mut Cx<'_, ()>) {
        self.is_stopping = true;
        self.setup.take().into_iter().for_each(|setup| setup.close(cx));
        self.election.leave(cx);
    }

    pub(super) fn next_deadline(&self) -> Option<Timestamp> {
        let setup = self.setup.as_ref().and_then(Setup::next_deadline);
        earliest([
            setup,
            self.log.next_deadline(),
            self.election.next_deadline(),
            self.writer.next_deadline(),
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
            skips_compatibility: is_repeated
                && RegistryFlaw::CompatibilityCheckedOnce.is_on(self.config.flaw),
        };
        endpoint.execute(Call::new(request, sources))
    }

    fn drive_setup(&mut self, cx: &mut Cx<'_, ()>, input: &mut Input<()>) {
        let Some(result) = self.setup.as_mut().and_then(|setup| setup.drive(cx, input, &self.config)) else {
            return;
        };
        self.setup.take().into_iter().for_each(|setup| setup.close(cx));
        match result {
            Ok(topic) => {
                self.topic = topic;
                self.log.open(cx, &self.config);
                self.election.start(cx.now.monotonic);
            }
            Err(reason) => cx.fail(reason),
        }
    }

    fn record_last_ids(&mut self) {
        let records = self.log.state.unrecorded_last_ids();
        if !records.is_empty() {
            self.writer.write(self.log.encode(&records));
        }
    }
}
