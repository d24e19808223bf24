//! The admin client: operators take topics through their life cycle, and wait until each confirmed change is visible.
//!
//! Brokers answer from metadata that may be old, so a confirmed change that is lost shows as a step that never ends.

use std::collections::BTreeMap;

use klamm_client::admin::{
    Admin, AdminCall, AdminCommand, AdminError, AdminOutcome, AdminReply, ApiError, CallId, ConfigChange,
    ConfigResource, ConfigResourceType, NewTopic,
};
use klamm_common::types::{BrokerId, TopicPartition};
use klamm_service::{Client, Cx, DEFAULT_CLUSTER, Event, Halt, Input, Service, Str, Timestamp, earliest};
use klamm_sim::workload::Activity;
use klamm_sim_host::{
    Bug, CheckCode, Checker, Cluster, Draw, Observation, Origin, Process, Stage, Topic, Workload, host,
};
use klamm_wire::ErrorCode;

use crate::support::{ERROR, event, start_time, unexpected, within};

/// The topic for which groups get offsets.
const TOPIC: &str = "orders";
const RETENTION_MS: &str = "86400001";
const TIMEOUT_MS: u32 = 2_500;

const TIMEOUT_AS_SUCCESS: Bug =
    Bug::new("timeout-as-success", "the operator takes a call that has timed out as done");

pub(crate) struct Admins;

impl Workload for Admins {
    fn name(&self) -> &str {
        "admin"
    }

    fn description(&self) -> &str {
        "admin clients that create, grow, configure, reassign and delete topics, and set group offsets"
    }

    fn checks(&self) -> &[CheckCode] {
        &[ERROR]
    }

    fn bugs(&self) -> &[Bug] {
        &[TIMEOUT_AS_SUCCESS]
    }

    fn clusters(&self, _: &mut Draw) -> Vec<Cluster> {
        vec![Cluster::new(DEFAULT_CLUSTER).topic(Topic::new(TOPIC, 1))]
    }

    fn start(&self, stage: &mut Stage) -> Box<dyn Activity> {
        let brokers: Vec<BrokerId> = stage.brokers(0).map(|config| config.node_id).collect();
        let ignores_timeouts = stage.has_bug(TIMEOUT_AS_SUCCESS.name);
        let mut processes = Vec::new();
        for index in 0..stage.draw().between(1, 2) {
            let brokers = brokers.clone();
            let create = move |cx: &mut Cx<'_, ()>| Operator {
                admin: Client::new(cx, |cluster, rng| Admin::new(cluster, TIMEOUT_MS, rng)),
                brokers: brokers.clone(),
                ignores_timeouts,
                topic: Str::default(),
                step: 0,
                last_call: 0,
                call_at: Some(cx.now.monotonic),
                is_closing: false,
            };
            processes.push(
                Process::new(format!("operator-{index}"), create).starting_at(start_time(stage, index)),
            );
        }
        host(stage, processes, AdminChecker::default())
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Step {
    Create,
    SeePartitions(usize),
    Grow,
    Configure,
    SeeConfig,
    Reassign,
    SeeReplicas,
    SetOffset,
    SeeOffset,
    Delete,
}

const STEPS: [Step; 11] = [
    Step::Create,
    Step::SeePartitions(1),
    Step::Grow,
    Step::SeePartitions(2),
    Step::Configure,
    Step::SeeConfig,
    Step::Reassign,
    Step::SeeReplicas,
    Step::SetOffset,
    Step::SeeOffset,
    Step::Delete,
];

#[derive(Clone, Debug)]
struct Operator {
    admin: Client<Admin>,
    /// The first two are the replicas to which the topic's first partition moves.
    brokers: Vec<BrokerId>,
    ignores_timeouts: bool,
    /// Also the name of a group. Never used twice.
    topic: Str,
    step: usize,
    last_call: u64,
    /// `None` while a call runs.
    call_at: Option<Timestamp>,
    is_closing: bool,
}

impl Operator {
    fn replicas(&self) -> &[BrokerId] {
        &self.brokers[..self.brokers.len().min(2)]
    }

    fn call(&self) -> AdminCall {
        let name = self.topic.clone();
        let resource = ConfigResource { kind: ConfigResourceType::Topic, name: name.clone() };
        let first = |topic: Str| TopicPartition { topic, partition: 0 };
        match STEPS[self.step] {
            Step::Create => {
                let replication_factor = self.replicas().len() as i16;
                AdminCall::CreateTopics(
                    vec![NewTopic { name, partitions: 1, replication_factor, ..NewTopic::default() }],
                    false,
                )
            }
            Step::SeePartitions(_) | Step::SeeReplicas => AdminCall::DescribeTopics(Some(vec![name])),
            Step::Grow => AdminCall::CreatePartitions([(name, 2)].into(), false),
            Step::Configure => AdminCall::AlterConfigs(
                resource,
                vec![ConfigChange::Set("retention.ms".into(), RETENTION_MS.into())],
                false,
            ),
            Step::SeeConfig => AdminCall::DescribeConfigs(vec![resource]),
            Step::Reassign => {
                AdminCall::Reassign([(first(name), Some(self.replicas().to_vec()))].into(), true)
            }
            Step::SetOffset => AdminCall::AlterGroupOffsets(name, [(first(TOPIC.into()), 7)].into()),
            Step::SeeOffset => AdminCall::ListGroupOffsets(name),
            Step::Delete => AdminCall::DeleteTopics(vec![name]),
        }
    }

    /// Whether the step is complete.
    fn judge(&self, reply: AdminReply) -> Result<bool, ApiError> {
        fn only<K, T, E: Into<ApiError>>(results: BTreeMap<K, Result<T, E>>) -> Result<T, ApiError> {
            assert_eq!(results.len(), 1, "a call about one resource has one result");
            results.into_values().next().expect("there is one").map_err(Into::into)
        }
        Ok(match (STEPS[self.step], reply) {
            (Step::Create, AdminReply::TopicsCreated(results)) => only(results).map(|_| true)?,
            (Step::Grow | Step::Configure | Step::Delete, AdminReply::Done(results)) => {
                only(results).map(|()| true)?
            }
            (Step::Reassign, AdminReply::PartitionsDone(results)) => only(results).map(|()| true)?,
            (Step::SetOffset, AdminReply::Partitions(results)) => only(results).map(|()| true)?,
            (Step::SeePartitions(count), AdminReply::Topics(results)) => {
                only(results)?.partitions.len() == count
            }
            (Step::SeeReplicas, AdminReply::Topics(results)) => only(results)?
                .partitions
                .get(&0)
                .is_some_and(|partition| partition.replicas == self.replicas()),
            (Step::SeeConfig, AdminReply::Configs(results)) => only(results)?
                .iter()
                .any(|it| *it.name == *"retention.ms" && it.value.as_deref() == Some(RETENTION_MS)),
            (Step::SeeOffset, AdminReply::GroupOffsets(results)) => {
                !results.is_empty() && only(results)?.offset == 7
            }
            (step, reply) => panic!("{step:?} has the reply {reply:?}"),
        })
    }

    fn on_done(&mut self, cx: &mut Cx<'_, ()>, result: Result<AdminReply, AdminError>) {
        let step = STEPS[self.step];
        let judged = match result {
            Ok(reply) => self.judge(reply),
            Err(AdminError::TimedOut(_)) => Ok(self.ignores_timeouts),
            Err(error) => return unexpected(cx, error),
        };
        let is_complete = judged.unwrap_or_else(|error| match (step, error.code) {
            // An earlier call, or a broker that forwards to the controller, has done it already.
            (Step::Create, ErrorCode::TOPIC_ALREADY_EXISTS)
            | (Step::Grow, ErrorCode::INVALID_PARTITIONS)
            | (Step::Delete, ErrorCode::UNKNOWN_TOPIC_OR_PARTITION) => true,
            // Brokers are fenced, or have not registered yet.
            (Step::Create | Step::Grow, ErrorCode::INVALID_REPLICATION_FACTOR)
            | (Step::Reassign, ErrorCode::INVALID_REPLICA_ASSIGNMENT) => false,
            (_, code) => {
                if !code.is_retriable() {
                    unexpected(
                        cx,
                        format!("step {} for topic {} has failed: {error}", self.step, self.topic),
                    );
                }
                false
            }
        });
        if is_complete {
            cx.observe(
                Event::info("completes").with("step", format!("{step:?}")).with("topic", self.topic.clone()),
            );
            self.step = (self.step + 1) % STEPS.len();
        }
        if is_complete && self.step == 0 {
            self.topic = Str::default();
            cx.observe(Event::debug("has finished a topic"));
        }
        self.call_at = Some(within(cx, 300));
    }
}

impl Service for Operator {
    type Call = ();
    type Reply = ();

    fn handle(&mut self, cx: &mut Cx<'_, ()>, mut input: Input<()>) {
        self.admin.drive(cx, &mut input);
        if input == Input::Stop {
            self.is_closing = true;
            self.admin.command(cx, AdminCommand::Close);
        } else if self.call_at.take_if(|at| *at <= cx.now.monotonic).is_some() {
            if self.topic.is_empty() {
                self.topic = format!("topic-{:x}", cx.rng.bits() >> 16).into();
                self.brokers.rotate_left(1);
            }
            self.last_call += 1;
            self.admin.command(cx, AdminCommand::Call(CallId(self.last_call), self.call()));
        }
        while let Some(outcome) = self.admin.outcome() {
            match outcome {
                AdminOutcome::Closed => cx.halt(Halt::Done),
                AdminOutcome::Done(..) if self.is_closing => {}
                AdminOutcome::Done(id, _) if id.0 != self.last_call || self.call_at.is_some() => {
                    unexpected(cx, format!("call {} has ended twice", id.0));
                }
                AdminOutcome::Done(_, result) => self.on_done(cx, result),
            }
        }
    }

    fn next_deadline(&self) -> Option<Timestamp> {
        earliest([self.admin.next_deadline(), self.call_at])
    }
}

/// For each operator, whether it has finished a topic since the faults ended.
#[derive(Debug, Default)]
struct AdminChecker(BTreeMap<Str, bool>);

impl Checker for AdminChecker {
    fn observe(&mut self, stage: &mut Stage, origin: &Origin, observation: Observation<'_>) {
        let name = event(stage, origin, observation).map(|event| event.name);
        stage.compared(ERROR, usize::from(name == Some("completes")));
        let finishes = name == Some("has finished a topic");
        *self.0.entry(origin.process.clone()).or_default() |= finishes && stage.is_healed();
    }

    fn unfinished(&mut self, _: &mut Stage) -> Option<String> {
        let stuck = self.0.iter().find(|(_, has_finished)| !**has_finished);
        stuck.map(|(operator, _)| format!("{operator} has not finished its topic"))
    }
}
