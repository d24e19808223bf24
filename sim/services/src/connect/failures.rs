//! Judges the errors of workers and of their operator. Each needs a cause that has touched the same task or request.

use std::collections::BTreeMap;

use klamm_common::types::{LeaderEpoch, TRANSACTION_TOPIC, TopicPartition};
use klamm_service::{Event, Halt, Level, Str};
use klamm_sim_host::waivers::{FAILED_VALIDATION, REFUSED_TASK};
use klamm_sim_host::{Ending, Observation, Origin, Stage, Time, committed_records};
use klamm_wire::ErrorCode;
use klamm_wire::messages::{Request, Response};
use klamm_wire::transaction_records::TransactionRecord;

use super::operator::{REFUSED, REQUEST_TIMEOUT_MS};
use crate::support::ERROR;

/// The event of a worker, with the fields `connector`, `task` and `reason`.
pub(crate) const HAS_FAILED: &str = "a connector or task has failed";

/// What a producer gets after its successor has started, or after its transaction has timed out. The last one also comes from a
/// deposed coordinator that has never heard of the transaction.
const FENCING: [ErrorCode; 3] =
    [ErrorCode::PRODUCER_FENCED, ErrorCode::INVALID_PRODUCER_EPOCH, ErrorCode::INVALID_TXN_STATE];
const PREPARE_ABORT: i8 = 3;

#[derive(Debug, Default)]
pub(crate) struct Failures {
    /// The refusals of each worker that have not explained a failure yet, with the transactional id if they concern one.
    refusals: BTreeMap<Origin, Vec<(Option<Str>, ErrorCode)>>,
    /// The number of elections of transaction coordinators when each worker started.
    elections: BTreeMap<Origin, LeaderEpoch>,
    starts: BTreeMap<Origin, Time>,
    last_failed_call: Option<Time>,
    disturbances: u64,
}

impl Failures {
    pub(crate) fn observe(&mut self, stage: &mut Stage, origin: &Origin, observation: Observation<'_>) {
        match observation {
            Observation::Started => {
                self.elections.insert(origin.clone(), elections(stage));
                self.starts.insert(origin.clone(), stage.now());
            }
            Observation::Response { request, response, .. } => {
                let has_cause = |code| {
                    code != ErrorCode::INVALID_TXN_STATE
                        || self.elections[origin] < elections(stage)
                        || was_aborted(stage, request)
                };
                if let Some(refusal) = refusal(request, response).filter(|(_, code)| has_cause(*code)) {
                    self.refusals.entry(origin.clone()).or_default().push(refusal);
                }
            }
            Observation::CallFailed(_) => self.last_failed_call = Some(stage.now()),
            // A standalone worker does not start with a connector that it cannot validate.
            Observation::Ended(Ending::Halted(Halt::Failed(reason)))
                if reason.contains("configuration is invalid")
                    && stage
                        .waives(&FAILED_VALIDATION, self.last_failed_call >= Some(self.starts[origin])) => {}
            Observation::Ended(Ending::Halted(Halt::Failed(reason))) => {
                stage.violate(ERROR, origin, &**reason)
            }
            Observation::Event(event)
                if event.level == Level::Error && !self.is_waived(stage, origin, event) =>
            {
                stage.violate(ERROR, origin, event.to_string());
            }
            _ => {}
        }
    }

    /// Takes note of how often the model of an external system has itself failed calls or broken connections.
    pub(crate) fn on_disturbances(&mut self, stage: &Stage, count: u64) {
        if std::mem::replace(&mut self.disturbances, count) < count {
            self.last_failed_call = Some(stage.now());
        }
    }

    fn waives_validation(&self, stage: &Stage) -> bool {
        let is_recent = |time: Time| stage.now() <= time.after_ms(REQUEST_TIMEOUT_MS);
        stage.waives(&FAILED_VALIDATION, self.last_failed_call.is_some_and(is_recent))
    }

    fn is_waived(&mut self, stage: &Stage, origin: &Origin, event: &Event) -> bool {
        if event.name == REFUSED {
            return self.waives_validation(stage);
        }

        let text = |key| event.text(key).unwrap_or_default();
        let task = format!("-{}-{}", text("connector"), event.integer("task").unwrap_or(-1));
        let explains = |(id, code): &(Option<Str>, ErrorCode)| match id {
            Some(id) => {
                id.ends_with(&task) && FENCING.iter().any(|code| text("reason").contains(&code.to_string()))
            }
            None => text("reason").contains(&code.to_string()),
        };
        let refusals = self.refusals.entry(origin.clone()).or_default();
        let cause = refusals.iter().position(explains).map(|index| refusals.remove(index));
        stage.waives(&REFUSED_TASK, event.name == HAS_FAILED && cause.is_some())
    }
}

fn elections(stage: &Stage) -> LeaderEpoch {
    let epoch = |cluster, partition| {
        stage.leader_epoch(cluster, &TopicPartition { topic: TRANSACTION_TOPIC.into(), partition })
    };
    (0..stage.clusters().len())
        .flat_map(|cluster| (0..).map_while(move |partition| epoch(cluster, partition)))
        .sum()
}

/// Whether the coordinator has aborted the transaction that this request commits. With an epoch for each transaction, it takes
/// the request for a contradicting retry.
fn was_aborted(stage: &Stage, request: &Request) -> bool {
    let Request::EndTxn(request) = request else { return false };
    let logs = stage
        .clusters()
        .iter()
        .filter_map(|cluster| committed_records(stage, &cluster.name, TRANSACTION_TOPIC));
    let mut records = logs
        .flatten()
        .filter_map(|record| TransactionRecord::decode(record.key.as_ref()?, record.value.as_ref()).ok()?);

    records.any(|TransactionRecord::TransactionLog(key, value)| {
        key.transactional_id == request.transactional_id
            && value.is_some_and(|value| {
                (value.transaction_status, value.producer_epoch - 1)
                    == (PREPARE_ABORT, request.producer_epoch)
            })
    })
}

fn refusal(request: &Request, response: &Response) -> Option<(Option<Str>, ErrorCode)> {
    let (id, code) = match (request, response) {
        (Request::EndTxn(request), Response::EndTxn(response)) => {
            (Some(&request.transactional_id), response.error_code)
        }
        (Request::InitProducerId(request), Response::InitProducerId(response)) => {
            (request.transactional_id.as_ref(), response.error_code)
        }
        (Request::Produce(request), Response::Produce(response)) => {
            let mut partitions = response.responses.iter().flat_map(|topic| &topic.partition_responses);
            (
                request.transactional_id.as_ref(),
                partitions.find(|partition| FENCING.contains(&partition.error_code))?.error_code,
            )
        }
        (_, Response::CreateTopics(response)) => {
            let code = ErrorCode::INVALID_REPLICATION_FACTOR;
            return response.topics.iter().any(|topic| topic.error_code == code).then_some((None, code));
        }
        _ => return None,
    };
    id.filter(|_| FENCING.contains(&code)).map(|id| (Some(id.clone()), code))
}
