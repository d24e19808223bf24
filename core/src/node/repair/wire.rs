//! Lookups between replicas, carried by Fetch.
//!
//! A lookup is a follower's fetch of one partition at offset -1, whose rack id holds the arguments. A broker that does not know
//! lookups answers `OFFSET_OUT_OF_RANGE` and changes nothing.

use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec;
use alloc::vec::Vec;

use klamm_wire::ErrorCode;
use klamm_wire::messages::fetch_request::{FetchPartition, FetchTopic, ReplicaState};
use klamm_wire::messages::fetch_response::{AbortedTransaction, FetchableTopicResponse, PartitionData};
use klamm_wire::messages::{FetchRequest, FetchResponse, Response};

use crate::log::{Found, Wanted};
use crate::replica::fetch_error;
use crate::types::{BrokerId, LeaderEpoch, Offset, TopicIdPartition};

/// The version of Fetch, as between followers and leaders.
pub(super) const VERSION: i16 = 17;
/// The first word of the rack id.
const MARK: &str = "klamm.repair";
/// A request names at most the two checksums of a [`Wanted`], and five other words.
const WORDS_MAX: usize = 7;

/// What a replica is asked for.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Lookup {
    /// The leader's batches at this offset, or else a description of the damaged one.
    Leader { offset: Offset, leader_epoch: LeaderEpoch },
    /// A copy from any file.
    Copy(Wanted),
}

/// Whether a fetch is a lookup.
pub(crate) fn is_lookup(request: &FetchRequest) -> bool {
    request.replica_state.replica_id >= 0 && request.rack_id.starts_with(MARK)
}

impl Lookup {
    pub(super) fn request(&self, replica_id: BrokerId, id: TopicIdPartition) -> FetchRequest {
        let arguments = match self {
            Self::Leader { offset, leader_epoch } => format!("leader {offset} {leader_epoch}"),
            Self::Copy(Wanted { offset, epoch, end, checksums, takes_complete }) => {
                let checksums: Vec<String> = checksums.iter().map(ToString::to_string).collect();
                format!("copy {offset} {epoch} {end} {} {}", u8::from(*takes_complete), checksums.join(" "))
            }
        };

        let partition =
            FetchPartition { partition: id.partition, fetch_offset: -1, ..FetchPartition::default() };
        FetchRequest {
            replica_state: ReplicaState { replica_id, replica_epoch: -1 },
            rack_id: format!("{MARK} {arguments}").into(),
            topics: vec![FetchTopic {
                topic_id: id.topic_id,
                partitions: vec![partition],
                ..FetchTopic::default()
            }],
            ..FetchRequest::default()
        }
    }

    /// `None` if the request is malformed.
    pub(super) fn parse(request: &FetchRequest) -> Option<(TopicIdPartition, Self)> {
        let [FetchTopic { topic_id, partitions, .. }] = &request.topics[..] else { return None };
        let [FetchPartition { partition, .. }] = partitions[..] else { return None };

        let mut words = request.rack_id.strip_prefix(MARK)?.split_ascii_whitespace();
        let kind = words.next()?;
        // Half the range leaves room for the arithmetic on offsets.
        let number =
            |word: &str| word.parse::<i64>().ok().filter(|number| (0..Offset::MAX / 2).contains(number));
        let numbers: Vec<i64> = words.take(WORDS_MAX).map(number).collect::<Option<_>>()?;

        let lookup = match (kind, &numbers[..]) {
            ("leader", &[offset, epoch]) => Self::Leader { offset, leader_epoch: epoch.try_into().ok()? },
            ("copy", &[offset, epoch, end, takes_complete, ref checksums @ ..]) => Self::Copy(Wanted {
                offset,
                epoch: epoch.try_into().ok()?,
                end,
                checksums: checksums.iter().map(|sum| u32::try_from(*sum).ok()).collect::<Option<_>>()?,
                takes_complete: takes_complete != 0,
            }),
            _ => return None,
        };
        Some((TopicIdPartition { topic_id: *topic_id, partition }, lookup))
    }
}

/// The response to a lookup that has failed.
pub(super) fn refusal(id: TopicIdPartition, error: ErrorCode) -> Response {
    with_partition(id, fetch_error(id.partition, error))
}

/// The response to a lookup.
///
/// A damaged batch is `CORRUPT_MESSAGE` with these fields: its offset as the log start offset, its epoch and the end of that as the
/// diverging epoch, its checksums as aborted transactions, and a last stable offset of 0 if any complete copy will do.
pub(super) fn response(id: TopicIdPartition, found: Found, high_watermark: Offset) -> Response {
    let mut data = PartitionData { high_watermark, ..fetch_error(id.partition, ErrorCode::NONE) };
    match found {
        Found::Batches(batches) => data.records = Some(batches.into()),
        Found::Nothing => {}
        Found::Deleted(log_start_offset) => data.log_start_offset = log_start_offset,
        Found::Unknown => data.error_code = ErrorCode::KAFKA_STORAGE_ERROR,
        Found::Damaged(Wanted { offset, epoch, end, checksums, takes_complete }) => {
            let checksum = |sum: u32| AbortedTransaction { producer_id: sum.into(), first_offset: offset };
            data.error_code = ErrorCode::CORRUPT_MESSAGE;
            data.log_start_offset = offset;
            (data.diverging_epoch.epoch, data.diverging_epoch.end_offset) = (epoch, end);
            data.aborted_transactions = Some(checksums.into_iter().map(checksum).collect());
            data.last_stable_offset = if takes_complete { 0 } else { -1 };
        }
    }
    with_partition(id, data)
}

fn with_partition(id: TopicIdPartition, data: PartitionData) -> Response {
    let topic =
        FetchableTopicResponse { topic_id: id.topic_id, partitions: vec![data], ..Default::default() };
    FetchResponse { responses: vec![topic], ..FetchResponse::default() }.into()
}

/// What a response has found, and the high watermark of its sender.
pub(super) fn found_in(response: FetchResponse) -> (Found, Offset) {
    let Some(data) = response.responses.into_iter().flat_map(|topic| topic.partitions).next() else {
        return (Found::Unknown, -1);
    };

    let found = match (data.error_code, &data.records) {
        (ErrorCode::NONE, Some(records)) if !records.is_empty() => Found::Batches(records.to_bytes()),
        (ErrorCode::NONE, _) if data.log_start_offset > 0 => Found::Deleted(data.log_start_offset),
        (ErrorCode::NONE, _) => Found::Nothing,
        (ErrorCode::CORRUPT_MESSAGE, _) if data.diverging_epoch.epoch >= 0 => {
            let checksums = data.aborted_transactions.iter().flatten();
            Found::Damaged(Wanted {
                offset: data.log_start_offset,
                epoch: data.diverging_epoch.epoch,
                end: data.diverging_epoch.end_offset,
                checksums: checksums.filter_map(|sum| sum.producer_id.try_into().ok()).collect(),
                takes_complete: data.last_stable_offset == 0,
            })
        }
        _ => Found::Unknown,
    };
    (found, data.high_watermark)
}

#[cfg(test)]
mod tests {
    use klamm_wire::Uuid;

    use super::*;

    const ID: TopicIdPartition = TopicIdPartition { topic_id: Uuid([4; 16]), partition: 3 };

    fn wanted(checksums: &[u32], takes_complete: bool) -> Wanted {
        Wanted { offset: 17, epoch: 4, end: 90, checksums: checksums.to_vec(), takes_complete }
    }

    #[test]
    fn lookups_and_their_results_are_read_back() {
        let all = [wanted(&[], true), wanted(&[0, u32::MAX], false)];
        let leader = Lookup::Leader { offset: 17, leader_epoch: 5 };
        for lookup in all.clone().map(Lookup::Copy).into_iter().chain([leader]) {
            let request = lookup.request(2, ID);
            assert!(is_lookup(&request));
            assert_eq!(Lookup::parse(&request), Some((ID, lookup)));
        }

        let others = [Found::Nothing, Found::Deleted(20), Found::Unknown, Found::Batches(vec![1, 2].into())];
        for found in all.map(Found::Damaged).into_iter().chain(others) {
            let Response::Fetch(response) = response(ID, found.clone(), 60) else { panic!("it is a fetch") };
            assert_eq!(found_in(response), (found, 60));
        }
    }

    #[test]
    fn a_malformed_lookup_is_refused() {
        let valid = Lookup::Leader { offset: 17, leader_epoch: 5 }.request(2, ID);
        for arguments in ["", "leader 1", "leader -1 2", "leader 1 4294967296", "copy 1 2 3 1 x", "other 1 2"]
        {
            let request = FetchRequest { rack_id: format!("{MARK} {arguments}").into(), ..valid.clone() };
            assert_eq!(Lookup::parse(&request), None, "{arguments}");
        }
        assert_eq!(Lookup::parse(&FetchRequest { topics: Vec::new(), ..valid }), None);
    }
}
