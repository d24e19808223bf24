//! A client that tests limits and lifetimes.
//!
//! It sends values at both sides of configured limits, and abandons producer ids, transactions, group members and offsets, so that
//! they expire. It has a topic and groups of its own. It judges nothing: [`crate::checkers::lifetimes`] does that at the nodes.

mod groups;
mod records;

use klamm_core::config::Config;
use klamm_wire::messages::incremental_alter_configs_request::AlterConfigsResource;
use klamm_wire::messages::metadata_request::MetadataRequestTopic;
use klamm_wire::messages::{
    DescribeTopicPartitionsRequest, FindCoordinatorRequest, IncrementalAlterConfigsRequest, MetadataRequest,
    Request, Response,
};
use klamm_wire::{ErrorCode, Str, Uuid};

use super::admin::{NewTopic, create_request};
use super::cluster::{Cluster, ClusterConfig, News};
use super::{ClientEffect, ClientInput, SimClient, settings};
use crate::checkers::lifetimes::group_bounds;
use crate::clock::Time;
use crate::ledger::{Existence, Ledger, TopicFacts};
use crate::network::NodeId;
use crate::random::Stream;

/// `ConfigResource.Type`.
const GROUP: i8 = 32;

/// How the tester behaves.
#[derive(Clone, Debug)]
pub(crate) struct TesterConfig {
    /// Its topic, with one partition.
    pub(crate) topic: NewTopic,
    /// The limits of the brokers.
    pub(crate) broker: Config,
    /// Settings that it gives all brokers.
    pub(crate) broker_settings: Vec<(&'static str, i64)>,
    /// How often it takes a step of each [`Activity`].
    pub(crate) weights: [u32; Activity::ALL.len()],
    /// Milliseconds between requests, at most.
    pub(crate) pause_ms_max: u64,
    /// It ends after so many requests.
    pub(crate) requests: u32,
}

/// What the tester does. Each activity has its own state and its own broker.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Activity {
    Produce,
    Transaction,
    Commit,
    ClassicGroup,
    ConsumerGroup,
    ShareGroup,
    StreamsGroup,
    Administer,
}

impl Activity {
    pub(crate) const ALL: [Self; 8] = [
        Self::Produce,
        Self::Transaction,
        Self::Commit,
        Self::ClassicGroup,
        Self::ConsumerGroup,
        Self::ShareGroup,
        Self::StreamsGroup,
        Self::Administer,
    ];
}

/// A request with its version, and the activity whose broker gets it.
type Step = (Activity, i16, Request);

#[derive(Clone, Copy, Debug)]
enum Purpose {
    CreateTopic,
    /// Looks for the broker of an activity.
    Find(Activity),
    /// A step of the first activity, at the broker of the second.
    Step(Activity, Activity),
}

/// The tester of the workload.
#[derive(Clone, Debug)]
pub(crate) struct Tester {
    config: TesterConfig,
    cluster: Cluster<Purpose>,
    has_topic: bool,
    /// By activity: its broker, and the number in the name of its group or transactional id.
    brokers: [Option<NodeId>; Activity::ALL.len()],
    numbers: [u32; Activity::ALL.len()],
    producers: records::Producers,
    members: groups::Members,
    busy: bool,
    next_at: Time,
    random: Stream,
}

impl Tester {
    /// A tester that starts at `start` and knows these brokers.
    pub(crate) fn new(seed: u64, start: Time, bootstrap: &[NodeId], config: TesterConfig) -> Self {
        let cluster =
            ClusterConfig { name: "tester", number: 0, bootstrap, timeout_ms: 2500, partitions: &[] };
        let mut cluster = Cluster::new(seed, start, &cluster);
        cluster.keep_connected(bootstrap.to_vec());
        Self {
            config,
            cluster,
            has_topic: false,
            brokers: Default::default(),
            numbers: Default::default(),
            producers: records::Producers::default(),
            members: groups::Members::default(),
            busy: false,
            next_at: start,
            random: Stream::new(seed, "tester"),
        }
    }

    /// The group id or transactional id of an activity.
    fn name(&self, activity: Activity) -> Str {
        format!("limits-{}-{}", activity as usize, self.numbers[activity as usize]).into()
    }

    /// Leaves the group or transactional id of an activity to expire.
    fn abandon(&mut self, activity: Activity) {
        self.numbers[activity as usize] += 1;
        self.brokers[activity as usize] = None;
    }

    /// A limit, or the value on either side of it.
    fn around(&mut self, limit: i64) -> i64 {
        limit + self.random.pick(&[-1, 0, 0, 1])
    }

    fn pump(&mut self, now: Time, ledger: &mut Ledger, fx: &mut Vec<ClientEffect>) {
        self.cluster.keep_up(now, ledger, fx);
        let may_act = !self.busy && self.config.requests > 0 && self.next_at <= now;
        let Some(anyone) = self.cluster.anyone().filter(|_| may_act) else { return };
        (self.busy, self.config.requests) = (true, self.config.requests - 1);
        if !self.has_topic {
            let facts = TopicFacts {
                id: None,
                existence: Existence::Unsure,
                partitions: (1, 1),
                creation_given_up: true,
            };
            ledger.topics.insert(self.config.topic.name.clone(), facts);
            let request = create_request(&self.config.topic);
            return self.cluster.send(now, anyone, 7, request, Purpose::CreateTopic, fx);
        }
        let activity = Activity::ALL[self.random.weighted(&self.config.weights)];
        let (target, version, request) = match activity {
            Activity::Produce => self.produce(now),
            Activity::Transaction => self.transact(now),
            Activity::Administer => self.administer(),
            _ => self.group_step(activity),
        };
        self.brokers[Activity::Administer as usize] = Some(anyone);
        if let Some(node) = self.brokers[target as usize].filter(|node| self.cluster.is_up(*node)) {
            return self.cluster.send(now, node, version, request, Purpose::Step(activity, target), fx);
        }
        let (version, request): (i16, Request) = if target == Activity::Produce {
            let topic =
                MetadataRequestTopic { name: Some(self.config.topic.name.clone()), topic_id: Uuid::ZERO };
            let (topics, allow_auto_topic_creation) = (Some(vec![topic]), false);
            (12, MetadataRequest { topics, allow_auto_topic_creation, ..MetadataRequest::default() }.into())
        } else {
            let (key, key_type) = (self.name(target), i8::from(target == Activity::Transaction));
            (3, FindCoordinatorRequest { key, key_type, ..FindCoordinatorRequest::default() }.into())
        };
        self.cluster.send(now, anyone, version, request, Purpose::Find(target), fx);
    }

    fn administer(&mut self) -> Step {
        let set = |key: &str, value: i64| vec![settings::change(key, Some(value.to_string()))];
        let (version, request) = if let Some((key, value)) = self.config.broker_settings.pop() {
            (1, settings::request(vec![settings::of_all_brokers(set(key, value))]).into())
        } else if self.random.chance(100_000) {
            let keys = ["retention.ms", "retention.bytes", "delete.retention.ms", "max.message.bytes"];
            let change =
                set(keys[self.random.index(keys.len())], self.random.scaled(200, 5_000).cast_signed());
            (1, settings::request(vec![settings::of_topic(self.config.topic.name.clone(), change)]).into())
        } else if self.random.chance(200_000) {
            (0, DescribeTopicPartitionsRequest::default().into())
        } else {
            let (key, bounds) = self.random.pick(&group_bounds()).clone();
            let bound = self.config.broker.limit(bounds[self.random.index(2)]).expect("a bound is a number");
            let (resource_name, configs) = (self.name(Activity::Administer), set(&key, self.around(bound)));
            let resources = vec![AlterConfigsResource { resource_type: GROUP, resource_name, configs }];
            (1, IncrementalAlterConfigsRequest { resources, validate_only: true }.into())
        };
        (Activity::Administer, version, request)
    }

    fn on_answer(&mut self, purpose: Purpose, response: &Response) {
        match (purpose, response) {
            (Purpose::CreateTopic, Response::CreateTopics(answer)) => {
                let exists = |error| matches!(error, ErrorCode::NONE | ErrorCode::TOPIC_ALREADY_EXISTS);
                self.has_topic = answer.topics.iter().any(|topic| exists(topic.error_code));
            }
            (Purpose::Find(activity), Response::Metadata(answer)) => {
                let leader = answer.topics.first().and_then(|topic| topic.partitions.first());
                self.brokers[activity as usize] =
                    leader.and_then(|it| self.cluster.node_of_broker(it.leader_id));
            }
            (Purpose::Find(activity), Response::FindCoordinator(answer)) => {
                self.brokers[activity as usize] = self.cluster.node_of_broker(answer.node_id);
            }
            (Purpose::Step(activity, target), response) => {
                let error = match activity {
                    Activity::Produce | Activity::Transaction => self.producers.answered(activity, response),
                    _ => self.members.answered(activity, response),
                };
                if error.is_retriable() {
                    self.brokers[target as usize] = None;
                }
            }
            _ => {}
        }
    }
}

impl SimClient for Tester {
    fn handle(&mut self, now: Time, input: ClientInput, ledger: &mut Ledger, fx: &mut Vec<ClientEffect>) {
        self.cluster.hear(now, input, ledger, fx);
        while let Some(news) = self.cluster.news() {
            match news {
                News::Lost(_, purposes) if purposes.is_empty() => continue,
                News::Lost(..) => self.producers = records::Producers::default(),
                News::Answer(_, purpose, response, _) => self.on_answer(purpose, &response),
            }
            self.busy = false;
            self.next_at = now.after_ms(self.random.between(1, self.config.pause_ms_max));
        }
        self.pump(now, ledger, fx);
    }

    fn next_deadline(&self) -> Option<Time> {
        let waits = !self.busy && self.config.requests > 0 && self.cluster.anyone().is_some();
        [self.cluster.next_deadline(), waits.then_some(self.next_at)].into_iter().flatten().min()
    }

    fn wind_down(&mut self, _now: Time) {
        self.config.requests = 0;
    }

    fn is_done(&self) -> bool {
        self.config.requests == 0 && !self.busy
    }

    fn describe(&self) -> String {
        format!("{}, {}", self.cluster.client_id(), if self.busy { "waiting for a response" } else { "idle" })
    }

    fn clone_box(&self) -> Box<dyn SimClient> {
        Box::new(self.clone())
    }
}
