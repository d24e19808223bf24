//! SHR: a share coordinator takes no write of a leader once a later leader has read or written (KIP-932).
//!
//! Members see such a write only if the state is read again before it is overwritten, so the requests between brokers are watched.

use core::ops::RangeInclusive;

use klamm_core::edge::{ConnId, Reply, Request};
use klamm_core::sorted::SortedMap;
use klamm_core::types::{LeaderEpoch, SHARE_TOPIC, TopicIdPartition, TopicPartition};
use klamm_wire::Str;
use klamm_wire::messages::{Request as Body, Response};

use super::{Check, Violation};
use crate::clock::Time;
use crate::describe::plain;
use crate::ledger::Ledger;
use crate::waivers::{LOST_SHARE_STATE, Scope, Subject};

/// A group, a partition, and the epoch of their state.
type Key = (Str, TopicIdPartition, i32);

/// A read or write of one state that is not answered yet.
#[derive(Clone, Debug)]
struct Access {
    group: Str,
    partition: TopicIdPartition,
    leader_epoch: LeaderEpoch,
    /// Of a write: the epoch of the state, and the newest leader that had used it when the write arrived.
    written: Option<(i32, LeaderEpoch)>,
}

/// What brokers have asked share coordinators.
#[derive(Clone, Debug, Default)]
pub(crate) struct ShareAccesses {
    newest: SortedMap<Key, LeaderEpoch>,
    /// By connection and correlation id.
    waiting: SortedMap<(ConnId, i32), Vec<Access>>,
    /// The offsets that brokers have sent for the last time that the delivery limit allows.
    pub(crate) last_deliveries: Vec<(TopicIdPartition, RangeInclusive<i64>)>,
}

/// A request has arrived at a node.
pub(crate) fn asked(ledger: &mut Ledger, connection: ConnId, request: &Request) {
    if let Body::InitializeShareGroupState(body) = &request.body {
        for topic in &body.topics {
            for data in topic.partitions.iter().filter(|data| data.start_offset >= 0) {
                let name = ledger.topics.iter().find(|(_, known)| known.id == Some(topic.topic_id));
                if let Some(topic) = name.map(|(name, _)| name.clone()) {
                    super::shares::initialized(
                        ledger,
                        &body.group_id,
                        &TopicPartition { topic, partition: data.partition },
                    );
                }
            }
        }
    }
    let known = &mut ledger.share_accesses;
    let mut accesses = Vec::new();
    let mut note = |group: &Str, (topic_id, partition), leader_epoch, state_epoch: Option<i32>| {
        let partition = TopicIdPartition { topic_id, partition };
        let newest = |state_epoch| known.newest.get(&(group.clone(), partition, state_epoch)).copied();
        let written = state_epoch.map(|state_epoch| (state_epoch, newest(state_epoch).unwrap_or(-1)));
        accesses.push(Access { group: group.clone(), partition, leader_epoch, written });
    };
    match &request.body {
        Body::ReadShareGroupState(body) => {
            for topic in &body.topics {
                for data in &topic.partitions {
                    note(&body.group_id, (topic.topic_id, data.partition), data.leader_epoch, None);
                }
            }
        }
        Body::WriteShareGroupState(body) => {
            for topic in &body.topics {
                for data in &topic.partitions {
                    note(
                        &body.group_id,
                        (topic.topic_id, data.partition),
                        data.leader_epoch,
                        Some(data.state_epoch),
                    );
                }
            }
        }
        _ => return,
    }
    known.waiting.insert((connection, request.header.correlation_id), accesses);
}

/// A node answers a request.
pub(crate) fn answered(ledger: &mut Ledger, now: Time, connection: ConnId, reply: &Reply) {
    if let Some(Response::ShareFetch(response)) = &reply.body {
        for (topic_id, data) in response
            .responses
            .iter()
            .flat_map(|topic| topic.partitions.iter().map(|data| (topic.topic_id, data)))
        {
            let partition = TopicIdPartition { topic_id, partition: data.partition_index };
            let last = data
                .acquired_records
                .iter()
                .filter(|range| range.delivery_count >= ledger.share_deliveries_max);
            ledger
                .share_accesses
                .last_deliveries
                .extend(last.map(|range| (partition, range.first_offset..=range.last_offset)));
        }
    }

    let accesses = ledger.share_accesses.waiting.remove(&(connection, reply.correlation_id));
    for access in accesses.unwrap_or_default() {
        let Some(state_epoch) = reply.body.as_ref().and_then(|answer| granted(&access, answer)) else {
            continue;
        };
        let Access { group, partition, leader_epoch, written } = access;
        if let Some((_, newest)) = written.filter(|(_, newest)| leader_epoch < *newest) {
            let sentence = format!(
                "the share coordinator accepted a write from stale leader epoch {leader_epoch} after epoch {newest} had started"
            );
            let object = format!("group {group}, {}", plain(&partition));
            let subject = Subject::of(Scope::topic(SHARE_TOPIC)).waivable_by(&LOST_SHARE_STATE);
            ledger.raise(Violation::new(Check::Shr, now, object, sentence), &subject);
        }
        let newest =
            ledger.share_accesses.newest.entry((group, partition, state_epoch)).or_insert(leader_epoch);
        *newest = leader_epoch.max(*newest);
    }
}

/// The epoch of the state that was read or written, unless the coordinator has refused.
fn granted(access: &Access, answer: &Response) -> Option<i32> {
    let TopicIdPartition { topic_id, partition } = access.partition;
    match answer {
        Response::ReadShareGroupState(answer) => {
            let topic = answer.results.iter().find(|topic| topic.topic_id == topic_id)?;
            let result = topic.partitions.iter().find(|result| result.partition == partition)?;
            result.error_code.is_none().then_some(result.state_epoch)
        }
        Response::WriteShareGroupState(answer) => {
            let topic = answer.results.iter().find(|topic| topic.topic_id == topic_id)?;
            let result = topic.partitions.iter().find(|result| result.partition == partition)?;
            access.written.filter(|_| result.error_code.is_none()).map(|(state_epoch, _)| state_epoch)
        }
        _ => None,
    }
}
