//! What coordinators say, and what it means: go on, ask again, abort, or end.

use alloc::vec::Vec;

use klamm_wire::ErrorCode;
use klamm_wire::messages::Response;

use super::{State, Step};
use crate::ErrorClass;
use crate::producer::identity::ProducerIdAndEpoch;
use crate::producer::{CONCURRENT_WAIT_MS, Effects, Producer};
use klamm_common::time::Now;

/// What an error code asks of a transaction.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Verdict {
    Done,
    Again,
    Abort,
    Die,
}

impl Step {
    /// Kafka: the handlers in `TransactionManager`.
    fn verdict(&self, code: ErrorCode) -> Verdict {
        let is_about_group = matches!(self, Self::AddOffsets(_) | Self::CommitOffsets(..));
        match code {
            ErrorCode::NONE => Verdict::Done,
            ErrorCode::OPERATION_NOT_ATTEMPTED => Verdict::Again,
            ErrorCode::TRANSACTION_ABORTABLE => Verdict::Abort,
            ErrorCode::INVALID_PRODUCER_ID_MAPPING | ErrorCode::UNKNOWN_PRODUCER_ID
                if *self != Self::Init =>
            {
                Verdict::Abort
            }
            ErrorCode::GROUP_AUTHORIZATION_FAILED
            | ErrorCode::TOPIC_AUTHORIZATION_FAILED
            | ErrorCode::FENCED_INSTANCE_ID
            | ErrorCode::UNKNOWN_MEMBER_ID
            | ErrorCode::STALE_MEMBER_EPOCH
            | ErrorCode::REBALANCE_IN_PROGRESS
            | ErrorCode::ILLEGAL_GENERATION
                if is_about_group || matches!(self, Self::AddPartitions(_)) =>
            {
                Verdict::Abort
            }
            code if ErrorClass::of(code).is_retriable() => Verdict::Again,
            ErrorCode::OFFSET_METADATA_TOO_LARGE => Verdict::Abort,
            // What is wrong with a partition is no fault of the producer.
            ErrorCode::INVALID_TOPIC_EXCEPTION if matches!(self, Self::AddPartitions(_)) => Verdict::Abort,
            _ => Verdict::Die,
        }
    }
}

/// Every error code of an answer.
fn codes(body: &Response) -> Vec<ErrorCode> {
    match body {
        Response::InitProducerId(answer) => [answer.error_code].into(),
        Response::AddPartitionsToTxn(answer) => {
            let partitions = answer.results_by_topic_v3_and_below.iter();
            let partitions = partitions.flat_map(|topic| &topic.results_by_partition);
            partitions.map(|partition| partition.partition_error_code).collect()
        }
        Response::AddOffsetsToTxn(answer) => [answer.error_code].into(),
        Response::TxnOffsetCommit(answer) => {
            let partitions = answer.topics.iter().flat_map(|topic| &topic.partitions);
            partitions.map(|partition| partition.error_code).collect()
        }
        Response::EndTxn(answer) => [answer.error_code].into(),
        other => unreachable!("{:?} answers no step of a transaction", other.api_key()),
    }
}

impl Producer {
    /// A coordinator has answered.
    pub(in crate::producer) fn on_step_answered(
        &mut self,
        now: Now,
        step: Step,
        body: &Response,
        fx: &mut Effects,
    ) {
        self.transaction().is_busy = false;
        let severity = |verdict| match verdict {
            Verdict::Done => 0,
            Verdict::Again => 1,
            Verdict::Abort => 2,
            Verdict::Die => 3,
        };
        let verdicts = codes(body).into_iter().map(|code| (step.verdict(code), code));
        let worst = verdicts.max_by_key(|(verdict, _)| severity(*verdict));
        let (verdict, code) = worst.unwrap_or((Verdict::Done, ErrorCode::NONE));
        if step == (Step::End { commits: true }) && matches!(verdict, Verdict::Abort | Verdict::Die) {
            // Refused for good; unless an earlier attempt, whose answer was lost, was not, or the coordinator itself does not know.
            let transaction = self.transaction();
            transaction.maybe_committed = transaction.has_doubts || code == ErrorCode::UNKNOWN_SERVER_ERROR;
        }
        match verdict {
            Verdict::Done => self.on_step_done(step, body, fx),
            Verdict::Again => self.retry_step(now, &step, code),
            Verdict::Abort => self.fail_transaction(code, fx),
            Verdict::Die => self.give_up_id(code, fx),
        }
    }

    /// The answer to a step is lost. It may have been executed, or be executed later.
    pub(in crate::producer) fn on_step_lost(&mut self, now: Now, step: &Step) {
        let transaction = self.transaction();
        transaction.is_busy = false;
        transaction.has_doubts |= *step != Step::Init;
        self.retry_step(now, step, ErrorCode::NOT_COORDINATOR);
    }

    fn retry_step(&mut self, now: Now, step: &Step, code: ErrorCode) {
        let key = self.coordinated(step);
        if ErrorClass::of(code) == ErrorClass::FindCoordinator {
            self.cluster.forget_coordinator(now, &key);
        }
        let failures = self.transaction().failures + 1;
        let mut retry_at = self.cluster.retry_at(now, failures);
        if code == ErrorCode::CONCURRENT_TRANSACTIONS {
            retry_at = retry_at.min(now.monotonic.after_ms(CONCURRENT_WAIT_MS * i64::from(failures)));
        }
        let transaction = self.transaction();
        transaction.failures = failures;
        transaction.retry_at = retry_at;
    }

    fn on_step_done(&mut self, step: Step, body: &Response, fx: &mut Effects) {
        let transaction = self.transaction();
        transaction.failures = 0;
        match (step, body) {
            (Step::Init, Response::InitProducerId(answer)) => {
                let State::Asking(ended) = transaction.state else { return };
                self.begin_epoch(answer.producer_id, answer.producer_epoch);
                self.become_ready(ended, fx);
            }
            (Step::AddPartitions(partitions), _) => transaction.partitions.extend(partitions),
            (Step::AddOffsets(group), _) => drop(transaction.groups.insert(group)),
            (Step::CommitOffsets(offsets, metadata), _) => {
                // If the transaction has failed meanwhile, nothing waits any more.
                if transaction.offsets.front() == Some(&(offsets, metadata)) {
                    transaction.offsets.pop_front();
                }
            }
            (Step::End { commits }, Response::EndTxn(answer)) => {
                if transaction.state != (State::Ending { commits }) {
                    return;
                }
                if transaction.is_implicit() && answer.producer_id >= 0 {
                    self.begin_epoch(answer.producer_id, answer.producer_epoch);
                }
                self.finish_transaction(commits, fx);
            }
            (step, body) => unreachable!("{step:?} was answered with {:?}", body.api_key()),
        }
    }

    /// Every sequence begins anew.
    fn begin_epoch(&mut self, producer_id: i64, producer_epoch: i16) {
        self.identity.adopt(ProducerIdAndEpoch { producer_id, producer_epoch });
        self.partitions.values_mut().for_each(super::super::PartitionQueue::begin_epoch);
    }
}
