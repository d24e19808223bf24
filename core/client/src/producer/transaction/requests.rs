//! What is asked of coordinators.

use alloc::vec::Vec;

use klamm_wire::messages::add_partitions_to_txn_request::AddPartitionsToTxnTopic;
use klamm_wire::messages::txn_offset_commit_request::{
    TxnOffsetCommitRequestPartition, TxnOffsetCommitRequestTopic,
};
use klamm_wire::messages::{
    AddOffsetsToTxnRequest, AddPartitionsToTxnRequest, EndTxnRequest, InitProducerIdRequest, Request,
    TxnOffsetCommitRequest,
};
use klamm_wire::{ApiKey, ErrorCode, Str};

use super::{GroupOffsets, OffsetMetadata, State, Step};
use crate::cluster::Coordinated;
use crate::producer::identity::ProducerIdAndEpoch;
use crate::producer::{Effects, Producer, Tag};
use crate::{Lane, NodeRef};
use klamm_common::sorted::SortedMap;
use klamm_common::time::{Now, Timestamp};

/// The last version of AddPartitionsToTxn for clients; later ones are for leaders.
const LAST_ADD_OF_CLIENTS: i16 = 3;
/// The first version of InitProducerId that can go on with an id.
const INIT_GOES_ON: i16 = 3;
/// The first version of TxnOffsetCommit that names a member.
const OFFSETS_NAME_MEMBER: i16 = 3;

impl Step {
    fn api_key(&self) -> ApiKey {
        match self {
            Self::Init => ApiKey::InitProducerId,
            Self::AddPartitions(_) => ApiKey::AddPartitionsToTxn,
            Self::AddOffsets(_) => ApiKey::AddOffsetsToTxn,
            Self::CommitOffsets(..) => ApiKey::TxnOffsetCommit,
            Self::End { .. } => ApiKey::EndTxn,
        }
    }

    /// The last version that belongs to the protocol.
    fn highest_version(&self, is_implicit: bool) -> i16 {
        match self {
            // What comes later concerns transactions of two phases.
            Self::Init => 5,
            Self::AddPartitions(_) => LAST_ADD_OF_CLIENTS,
            Self::AddOffsets(_) => 4,
            Self::CommitOffsets(..) | Self::End { .. } => 4 + i16::from(is_implicit),
        }
    }
}

impl Producer {
    /// Whom a step is asked of.
    pub(super) fn coordinated(&self, step: &Step) -> Coordinated {
        match step {
            Step::CommitOffsets(offsets, _) => Coordinated::Group(offsets.group_id.clone()),
            _ => Coordinated::Transaction(self.transaction.as_ref().expect("it takes steps").id.clone()),
        }
    }

    /// What has to be asked of a coordinator now, if anything.
    fn next_step(&self) -> Option<Step> {
        let transaction = self.transaction.as_ref()?;
        if transaction.is_busy {
            return None;
        }
        let is_drained = || match transaction.state {
            State::Ending { commits: true } => self.buffered_bytes == 0,
            _ => self.partitions.values().all(|queue| queue.in_flight() == 0),
        };
        match transaction.state {
            State::Asking(_) => Some(Step::Init),
            State::Open | State::Ending { commits: true } => {
                // In version 1, the coordinator must know a partition before its batches are sent.
                if !self.partitions.held().is_empty() {
                    return Some(Step::AddPartitions(self.partitions.held().clone()));
                }
                if let Some((offsets, metadata)) = transaction.offsets.front() {
                    let is_part = transaction.is_implicit() || transaction.groups.contains(&offsets.group_id);
                    return Some(match is_part {
                        true => Step::CommitOffsets(offsets.clone(), metadata.clone()),
                        false => Step::AddOffsets(offsets.group_id.clone()),
                    });
                }
                (transaction.state != State::Open && is_drained()).then_some(Step::End { commits: true })
            }
            State::Ending { commits: false } => is_drained().then_some(Step::End { commits: false }),
            State::New | State::Ready | State::Failed | State::Dead => None,
        }
    }

    /// Takes the next step, if it is time for it.
    pub(in crate::producer) fn advance_transaction(&mut self, now: Now, fx: &mut Effects) {
        if self.transaction.as_ref().is_none_or(|transaction| transaction.retry_at > now.monotonic) {
            return;
        }
        let Some(step) = self.next_step() else { return };
        let transaction = self.transaction();
        if let Step::End { commits } = step
            && (!transaction.is_known || transaction.is_forgotten)
        {
            return self.finish_transaction(commits, fx);
        }
        let key = self.coordinated(&step);
        let node = match self.cluster.coordinator(&key, Lane::Data) {
            Ok(Some(node)) => node,
            Ok(None) => return,
            Err(code) if matches!(key, Coordinated::Group(_)) => return self.fail_transaction(code, fx),
            Err(code) => return self.give_up_id(code, fx),
        };
        if self.cluster.is_ready(now, &node, fx) {
            self.send_step(now, &node, step, fx);
        }
    }

    fn send_step(&mut self, now: Now, node: &NodeRef, step: Step, fx: &mut Effects) {
        if step == Step::Init {
            // The version is chosen by what this very broker says.
            let version = self.spoken_version();
            self.transaction().version = version;
        }
        let highest = step.highest_version(self.transaction().is_implicit());
        let Some(version) = self.cluster.version(node, step.api_key(), highest) else {
            return self.give_up_id(ErrorCode::UNSUPPORTED_VERSION, fx);
        };
        let body = self.build(&step, version);
        let transaction = self.transaction();
        transaction.is_busy = true;
        transaction.is_known |= step != Step::Init;
        transaction.maybe_committed |= step == Step::End { commits: true };
        self.cluster.send(now, node, Tag::Transaction(step), version, body, fx);
    }

    fn build(&self, step: &Step, version: i16) -> Request {
        let transactional_id = self.transaction.as_ref().expect("it takes steps").id.clone();
        let identity = self.identity.current();
        let ProducerIdAndEpoch { producer_id, producer_epoch } =
            identity.unwrap_or(ProducerIdAndEpoch { producer_id: -1, producer_epoch: -1 });
        match step {
            Step::Init => {
                let goes_on = version >= INIT_GOES_ON;
                InitProducerIdRequest {
                    transactional_id: Some(transactional_id),
                    transaction_timeout_ms: i32::try_from(self.config.transaction_timeout_ms)
                        .unwrap_or(i32::MAX),
                    producer_id: if goes_on { producer_id } else { -1 },
                    producer_epoch: if goes_on { producer_epoch } else { -1 },
                    ..InitProducerIdRequest::default()
                }
                .into()
            }
            Step::AddPartitions(partitions) => {
                let mut topics: SortedMap<Str, Vec<i32>> = SortedMap::new();
                for name in partitions {
                    topics.entry(name.topic.clone()).or_default().push(name.partition);
                }
                let topic = |(name, partitions)| AddPartitionsToTxnTopic { name, partitions };
                AddPartitionsToTxnRequest {
                    v3_and_below_transactional_id: transactional_id,
                    v3_and_below_producer_id: producer_id,
                    v3_and_below_producer_epoch: producer_epoch,
                    v3_and_below_topics: topics.into_iter().map(topic).collect(),
                    ..AddPartitionsToTxnRequest::default()
                }
                .into()
            }
            Step::AddOffsets(group_id) => {
                let group_id = group_id.clone();
                AddOffsetsToTxnRequest { transactional_id, producer_id, producer_epoch, group_id }.into()
            }
            Step::CommitOffsets(offsets, metadata) => {
                let names_member = version >= OFFSETS_NAME_MEMBER;
                TxnOffsetCommitRequest {
                    transactional_id,
                    group_id: offsets.group_id.clone(),
                    producer_id,
                    producer_epoch,
                    generation_id: if names_member { offsets.generation } else { -1 },
                    member_id: if names_member { offsets.member_id.clone() } else { Str::default() },
                    group_instance_id: offsets.instance_id.clone().filter(|_| names_member),
                    topics: offset_topics(offsets, metadata),
                }
                .into()
            }
            Step::End { commits } => {
                EndTxnRequest { transactional_id, producer_id, producer_epoch, committed: *commits }.into()
            }
        }
    }

    /// When the next step can be taken, or has to be given up.
    pub(in crate::producer) fn next_transaction_deadline(&self) -> Option<Timestamp> {
        let transaction = self.transaction.as_ref()?;
        let step = self.next_step().and_then(|step| {
            // While the coordinator is looked for, that search has a deadline.
            let (_, node) = self.cluster.known_coordinator(&self.coordinated(&step))?;
            self.cluster.can_send_at(&node, transaction.retry_at, usize::MAX)
        });
        [step, transaction.deadline].into_iter().flatten().min()
    }
}

fn offset_topics(offsets: &GroupOffsets, metadata: &OffsetMetadata) -> Vec<TxnOffsetCommitRequestTopic> {
    let mut topics: SortedMap<Str, Vec<TxnOffsetCommitRequestPartition>> = SortedMap::new();
    for (name, (offset, leader_epoch)) in &offsets.offsets {
        topics.entry(name.topic.clone()).or_default().push(TxnOffsetCommitRequestPartition {
            partition_index: name.partition,
            committed_offset: *offset,
            committed_leader_epoch: *leader_epoch,
            committed_metadata: Some(metadata.get(name).cloned().unwrap_or_default()),
        });
    }
    let topic = |(name, partitions)| TxnOffsetCommitRequestTopic { name, partitions };
    topics.into_iter().map(topic).collect()
}
