//! An operator who moves the leaders of the coordinators' partitions away and back again, one way as quickly as the other:
//! a coordinator loses what it has just begun, and gets it back from another one.

use std::collections::VecDeque;

use klamm_core::types::{BrokerId, OFFSETS_TOPIC, TRANSACTION_TOPIC};
use klamm_wire::ErrorCode;
use klamm_wire::messages::elect_leaders_request::TopicPartitions;
use klamm_wire::messages::{ElectLeadersRequest, Response};

use super::cluster::{Cluster, ClusterConfig, News};
use super::mover::move_request;
use super::{ClientEffect, ClientInput, SimClient};
use crate::checkers::Check;
use crate::clock::Time;
use crate::coverage::Point;
use crate::describe::plain;
use crate::ledger::Ledger;
use crate::network::NodeId;
use crate::random::Stream;

/// Whose leaders are moved, and how.
#[derive(Clone, Debug)]
pub struct JugglerConfig {
    /// Partitions of the topic of transactions, and of that of offsets.
    pub partitions: [i32; 2],
    /// Where each of them lies.
    pub replicas: Vec<BrokerId>,
    /// Milliseconds between one turn there and back and the next, at most.
    pub pause_ms_max: u64,
    /// Nothing is moved later.
    pub until: Time,
}

#[derive(Clone, Debug, PartialEq, Eq)]
enum Step {
    /// The first of these brokers is preferred from now on.
    Prefer(Vec<BrokerId>),
    /// The preferred one leads.
    Elect,
}

/// The operator.
#[derive(Clone, Debug)]
pub struct Juggler {
    config: JugglerConfig,
    cluster: Cluster<()>,
    busy: bool,
    /// The partition whose turn it is.
    current: (&'static str, i32),
    steps: VecDeque<Step>,
    next_at: Time,
    ending: bool,
    random: Stream,
}

impl Juggler {
    /// An operator that starts at `start` and knows these brokers.
    pub fn new(seed: u64, start: Time, bootstrap: &[NodeId], config: JugglerConfig) -> Self {
        let cluster =
            ClusterConfig { name: "juggler", number: 0, bootstrap, timeout_ms: 4000, partitions: &[] };
        Self {
            cluster: Cluster::new(seed, start, &cluster),
            config,
            busy: false,
            current: (TRANSACTION_TOPIC, 0),
            steps: VecDeque::new(),
            next_at: start,
            ending: false,
            random: Stream::new(seed, "juggler"),
        }
    }

    /// There and back.
    fn draw(&mut self) {
        let place = usize::from(self.random.chance(300_000));
        let count = u64::from(self.config.partitions[place].unsigned_abs());
        let index = i32::try_from(self.random.below(count.max(1))).expect("few partitions");
        self.current = ([TRANSACTION_TOPIC, OFFSETS_TOPIC][place], index);
        let home = self.config.replicas.clone();
        let mut away = home.clone();
        away.rotate_left(1);
        self.steps = [Step::Prefer(away), Step::Elect, Step::Prefer(home), Step::Elect].into();
    }

    fn pump(&mut self, now: Time, ledger: &Ledger, fx: &mut Vec<ClientEffect>) {
        self.cluster.keep_up(now, ledger, fx);
        if now >= self.config.until {
            self.next_at = self.next_at.max(self.config.until);
            return;
        }
        if self.busy || self.next_at > now || self.ending {
            return;
        }
        let Some(node) = self.cluster.anyone() else { return };
        if self.steps.is_empty() {
            self.draw();
        }
        self.busy = true;
        let (topic, partition) = self.current;
        match &self.steps[0] {
            Step::Prefer(replicas) => {
                let request = move_request(topic.into(), partition, Some(replicas.clone()));
                self.cluster.send(now, node, 0, request, (), fx);
            }
            Step::Elect => {
                let topic_partitions =
                    Some(vec![TopicPartitions { topic: topic.into(), partitions: vec![partition] }]);
                let request = ElectLeadersRequest { election_type: 0, topic_partitions, timeout_ms: 2000 };
                self.cluster.send(now, node, 2, request, (), fx);
            }
        }
    }

    fn on_answer(&mut self, now: Time, response: &Response, ledger: &mut Ledger) {
        let Some(step) = self.steps.pop_front() else { return };
        let error = match (&step, response) {
            (Step::Prefer(_), Response::AlterPartitionReassignments(answer)) => {
                let partition = answer.responses.first().and_then(|topic| topic.partitions.first());
                partition.map_or(answer.error_code, |partition| partition.error_code)
            }
            (Step::Elect, Response::ElectLeaders(answer)) => {
                let partition =
                    answer.replica_election_results.first().and_then(|topic| topic.partition_result.first());
                partition.map_or(answer.error_code, |partition| partition.error_code)
            }
            (step, response) => return self.cluster.answered_amiss(now, step, response, ledger),
        };
        match error {
            ErrorCode::NONE if step == Step::Elect => ledger.coverage.hit(Point::CoordinatorMoved),
            // It leads already, or is not there or not in sync.
            ErrorCode::NONE
            | ErrorCode::ELECTION_NOT_NEEDED
            | ErrorCode::PREFERRED_LEADER_NOT_AVAILABLE
            | ErrorCode::ELIGIBLE_LEADERS_NOT_AVAILABLE => {}
            // Nobody has needed the topic yet, or a broker is not registered.
            ErrorCode::UNKNOWN_TOPIC_OR_PARTITION | ErrorCode::INVALID_REPLICA_ASSIGNMENT => {
                self.steps.clear()
            }
            error if error.is_retriable() => {
                self.cluster.on_error(now, error);
                self.cluster.change_contact();
            }
            error => {
                let sentence = format!(
                    "the valid request to {step} was rejected with {}",
                    error.name(),
                    step = plain(&step)
                );
                ledger.violate(Check::Meta, now, "juggler", sentence);
            }
        }
        let pause_ms = if self.steps.is_empty() { self.config.pause_ms_max } else { 200 };
        self.next_at = now.after_ms(self.random.below(pause_ms + 1));
    }
}

impl SimClient for Juggler {
    fn handle(&mut self, now: Time, input: ClientInput, ledger: &mut Ledger, fx: &mut Vec<ClientEffect>) {
        self.cluster.hear(now, input, ledger, fx);
        while let Some(news) = self.cluster.news() {
            match news {
                // What was asked may have been done, or may be later: it is asked again.
                News::Lost(_, requests) => self.busy &= requests.is_empty(),
                News::Answer(_, (), response, _) => {
                    self.busy = false;
                    self.on_answer(now, &response, ledger);
                }
            }
        }
        self.pump(now, ledger, fx);
    }

    fn next_deadline(&self) -> Option<Time> {
        let is_over = self.ending || self.next_at >= self.config.until;
        let waits = !self.busy && !is_over && self.cluster.anyone().is_some();
        [self.cluster.next_deadline(), waits.then_some(self.next_at)].into_iter().flatten().min()
    }

    fn wind_down(&mut self, _now: Time) {
        self.ending = true;
    }

    fn is_done(&self) -> bool {
        self.ending && !self.busy
    }

    fn describe(&self) -> String {
        format!("juggler: remaining steps {} for {}-{}", plain(&self.steps), self.current.0, self.current.1)
    }

    fn clone_box(&self) -> Box<dyn SimClient> {
        Box::new(self.clone())
    }
}
