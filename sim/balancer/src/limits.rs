//! The limits of an order are in force whenever its plan starts a move: the throttle, and the number of concurrent moves.

use std::collections::BTreeSet;

use klamm_service::Str;
use klamm_sim_host::waivers::LATE_REQUEST;
use klamm_sim_host::{CheckCode, Observation, Origin, Stage};
use klamm_wire::messages::{AlterPartitionReassignmentsRequest, IncrementalAlterConfigsRequest, Request};

use crate::TOPIC;
use crate::checker::SET_OR_APPEND;

pub(crate) const LIMIT: CheckCode =
    CheckCode::new("LIMIT", "a move has started without its throttle, or beyond the ordered concurrency");

const RATE: &str = "follower.replication.throttled.rate";

#[derive(Debug)]
pub(crate) struct Limits {
    moves_max: usize,
    /// The brokers on which a balancer has set a rate, and has not asked for its removal since.
    throttled: BTreeSet<Str>,
    /// The partitions with a move that a balancer has lost control of: its request had no response, or it could not be cancelled.
    uncontrolled: BTreeSet<i32>,
}

impl Limits {
    pub(crate) fn new(moves_max: usize) -> Self {
        Self { moves_max, throttled: BTreeSet::new(), uncontrolled: BTreeSet::new() }
    }

    pub(crate) fn observe(&mut self, stage: &mut Stage, balancer: &Origin, observation: Observation<'_>) {
        match observation {
            Observation::Request(Request::IncrementalAlterConfigs(request)) => self.on_settings(request),
            Observation::Request(Request::AlterPartitionReassignments(request)) => {
                self.on_moves(stage, balancer, request)
            }
            Observation::Abandoned(Request::AlterPartitionReassignments(request)) => {
                self.uncontrolled.extend(targets(request).map(|(index, _)| index));
            }
            Observation::Event(event)
                if event.text("reason").is_some_and(|reason| reason.contains("could not be cancelled")) =>
            {
                let index = event
                    .text("partition")
                    .and_then(|name| name.strip_prefix(TOPIC)?.strip_prefix('-')?.parse::<i32>().ok());
                self.uncontrolled.extend(index);
            }
            _ => {}
        }
    }

    fn on_settings(&mut self, request: &IncrementalAlterConfigsRequest) {
        for resource in &request.resources {
            for config in resource.configs.iter().filter(|config| *config.name == *RATE) {
                self.throttled.remove(&resource.resource_name);
                self.throttled.extend(
                    SET_OR_APPEND.contains(&config.config_operation).then(|| resource.resource_name.clone()),
                );
            }
        }
    }

    fn on_moves(&self, stage: &mut Stage, balancer: &Origin, request: &AlterPartitionReassignmentsRequest) {
        let Some(partitions) =
            stage.newest_image(0).and_then(|image| Some(image.topic(TOPIC)?.partitions.clone()))
        else {
            return;
        };
        let mut copying: BTreeSet<i32> = partitions
            .iter()
            .filter(|(_, state)| !state.adding.is_empty())
            .map(|(index, _)| *index)
            .collect();

        for (index, replicas) in targets(request) {
            for broker in replicas.iter().filter(|broker| !partitions[&index].replicas.contains(broker)) {
                stage.compared(LIMIT, 1);
                copying.insert(index);
                let is_late = copying.difference(&self.uncontrolled).count() <= self.moves_max;

                if !self.throttled.contains(&*broker.to_string()) {
                    stage.violate(
                        LIMIT,
                        balancer,
                        format!("it copies {TOPIC}-{index} to broker {broker}, which has no throttle"),
                    );
                } else if copying.len() > self.moves_max && !stage.waives(&LATE_REQUEST, is_late) {
                    stage.violate(
                        LIMIT,
                        balancer,
                        format!(
                            "it copies {} partitions at once, and the limit is {}",
                            copying.len(),
                            self.moves_max
                        ),
                    );
                }
            }
        }
    }
}

/// The partitions of the topic that a request moves, with their new replicas.
fn targets(request: &AlterPartitionReassignmentsRequest) -> impl Iterator<Item = (i32, &[i32])> {
    let partitions =
        request.topics.iter().filter(|topic| *topic.name == *TOPIC).flat_map(|topic| &topic.partitions);
    partitions.filter_map(|partition| Some((partition.partition_index, partition.replicas.as_deref()?)))
}
