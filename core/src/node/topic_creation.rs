//! Creating topics that are used before they exist, internal ones among them.

use alloc::vec::Vec;

use klamm_wire::messages::create_topics_request::CreatableTopic;
use klamm_wire::messages::{CreateTopicsRequest, CreateTopicsResponse, Response};
use klamm_wire::{ErrorCode, Str};

use crate::api;
use crate::config::Config;
use crate::connection::Ticket;
use crate::edge::{Effect, Effects, Purpose};
use crate::event::Event;
use crate::node::peers::{Lost, PeerCall};
use crate::node::{Delayed, Node};
use crate::sorted::SortedSet;
use crate::time::Now;
use crate::types::{OFFSETS_TOPIC, SHARE_TOPIC, TRANSACTION_TOPIC};

const CREATE_TOPICS_VERSION: i16 = 7;

/// Let the controller choose.
const DEFAULT: i32 = -1;

/// Topics whose creation is under way.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct TopicCreation {
    names: SortedSet<Str>,
    /// Requests for metadata that wait for such topics. Some of them may be answered, or gone.
    waiting: SortedSet<Ticket>,
    /// Internal topics that were refused, and told so.
    refused: SortedSet<Str>,
}

impl TopicCreation {
    pub(crate) fn is_under_way(&self, name: &Str) -> bool {
        self.names.contains(name)
    }

    pub(crate) fn wait(&mut self, ticket: Ticket) {
        self.waiting.insert(ticket);
    }

    fn forget(&mut self, names: &[Str]) {
        self.names.retain(|name| !names.contains(name));
    }
}

impl Node {
    /// Has topics created that somebody wants to use. Nobody is told what is refused: whoever used the topic asks
    /// again.
    pub(crate) fn create_missing(&mut self, now: Now, fx: &mut Effects, names: Vec<Str>) {
        let topics = names.iter().map(|name| used_topic(&self.env.config, name)).collect();
        self.create_topics(now, fx, topics);
    }

    /// As [`create_missing`](Self::create_missing), with what the topics are to be like.
    pub(crate) fn create_topics(&mut self, now: Now, fx: &mut Effects, topics: Vec<CreatableTopic>) {
        let is_new = |topic: &CreatableTopic| self.creating.names.insert(topic.name.clone());
        let topics: Vec<CreatableTopic> = topics.into_iter().filter(is_new).collect();
        if topics.is_empty() {
            return;
        }
        let names: Vec<Str> = topics.iter().map(|topic| topic.name.clone()).collect();
        let timeout_ms = i32::try_from(self.env.config.request_timeout_ms).unwrap_or(i32::MAX);
        let request = CreateTopicsRequest { topics, timeout_ms, validate_only: false };
        let asked = PeerCall::Creation(names.clone());
        if !self.ask_controller(now, fx, Purpose::Forward, CREATE_TOPICS_VERSION, request.into(), asked) {
            self.creating.forget(&names);
        }
    }

    /// Creates a coordinator's topic if it is missing.
    pub(crate) fn ensure_topic(&mut self, now: Now, fx: &mut Effects, name: &'static str) {
        if self.env.image.topic(name).is_none() {
            self.create_missing(now, fx, [name.into()].into());
        }
    }

    /// The controller has answered, or its answer is lost.
    pub(crate) fn on_creation_answer(
        &mut self,
        fx: &mut Effects,
        names: &[Str],
        answer: Result<Response, Lost>,
    ) {
        self.creating.forget(names);
        let Ok(Response::CreateTopics(CreateTopicsResponse { topics, .. })) = answer else {
            return names.iter().for_each(|name| self.expect_no_topic(name));
        };
        for topic in topics {
            let (error, message) = (topic.error_code, topic.error_message.unwrap_or_default());
            if error.is_error() && error != ErrorCode::TOPIC_ALREADY_EXISTS {
                self.expect_no_topic(&topic.name);
                if let Some(key) = factor_key(&topic.name)
                    && self.creating.refused.insert(topic.name.clone())
                {
                    let (topic, message) = (topic.name.clone(), message.clone());
                    fx.push(Effect::Observe(Event::InternalTopicRefused { topic, message, key }));
                }
                fx.push(Effect::Observe(Event::RequestFailed { api: "CreateTopics".into(), error, message }));
            }
        }
    }

    /// Nobody waits any more for a topic that does not come.
    fn expect_no_topic(&mut self, name: &Str) {
        for ticket in &self.creating.waiting {
            if let Some(Delayed::Metadata(delayed)) = self.delayed.find_mut(*ticket) {
                delayed.missing.retain(|missing| missing != name);
            }
        }
    }

    /// Answers who has waited for topics that are there by now.
    pub(crate) fn answer_about_new_topics(&mut self, fx: &mut Effects) {
        for ticket in core::mem::take(&mut self.creating.waiting) {
            api::resume_metadata(self, fx, ticket);
        }
    }
}

/// The key that says how many replicas an internal topic gets.
fn factor_key(name: &str) -> Option<&'static str> {
    match name {
        OFFSETS_TOPIC => Some("offsets.topic.replication.factor"),
        TRANSACTION_TOPIC => Some("transaction.state.log.replication.factor"),
        SHARE_TOPIC => Some("share.coordinator.state.topic.replication.factor"),
        _ => None,
    }
}

/// What a topic gets that is created by being used. A node that is a whole cluster by itself has one replica of
/// internal topics, whatever is configured, so that it can have them at all; elsewhere their creation waits for
/// enough brokers, as in Kafka.
fn used_topic(config: &Config, name: &Str) -> CreatableTopic {
    let alone = config.controller_listeners.is_empty();
    let factor = |configured| if alone { 1 } else { configured };
    let (num_partitions, replication_factor) = match &**name {
        OFFSETS_TOPIC => (config.offsets_topic_partitions, factor(config.offsets_topic_replication_factor)),
        TRANSACTION_TOPIC => {
            (config.transaction_topic_partitions, factor(config.transaction_topic_replication_factor))
        }
        SHARE_TOPIC => (config.share_topic_partitions, factor(config.share_topic_replication_factor)),
        _ => (DEFAULT, -1),
    };
    CreatableTopic { name: name.clone(), num_partitions, replication_factor, ..CreatableTopic::default() }
}
