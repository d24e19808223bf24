//! Requests about committed offsets, and what their answers are worth.

use klamm_core::types::TopicPartition;
use klamm_wire::messages::offset_commit_request::{OffsetCommitRequestPartition, OffsetCommitRequestTopic};
use klamm_wire::messages::offset_fetch_request::OffsetFetchRequestTopic;
use klamm_wire::messages::offset_fetch_response::OffsetFetchResponsePartition;
use klamm_wire::messages::{OffsetCommitRequest, OffsetFetchRequest, OffsetFetchResponse};
use klamm_wire::{ErrorCode, Str};

use crate::checkers::groups::Membership;
use crate::checkers::{Check, commits};
use crate::clock::Time;
use crate::coverage::Point;
use crate::ledger::{GivenUp, Ledger, PartitionId};
use crate::network::{NodeId, Stamp, Standing};
use crate::random::Stream;

/// The commit of one offset; whoever commits as a member says so in what it adds.
pub(super) fn commit(
    group: &Str,
    partition: PartitionId,
    offset: i64,
    ledger: &mut Ledger,
) -> OffsetCommitRequest {
    let now = ledger.expiry.now;
    let facts = ledger.commits.entry((group.clone(), partition)).or_default();
    facts.asked = facts.asked.max(offset);
    facts.first_asked.entry(offset).or_insert(now);
    commit_request(group, &ledger.partitions[partition].name, offset)
}

/// A member commits an offset that nobody has committed before. Which one stands behind the request.
pub(super) fn commit_next(
    me: &Membership,
    partition: PartitionId,
    random: &mut Stream,
    ledger: &mut Ledger,
) -> (OffsetCommitRequest, i64) {
    let asked = ledger.commits.get(&(me.group.clone(), partition)).map_or(-1, |facts| facts.asked);
    let offset = asked.max(0) + i64::try_from(random.between(1, 5)).expect("small");
    let request = OffsetCommitRequest {
        generation_id_or_member_epoch: me.generation,
        member_id: me.member_id.clone(),
        group_instance_id: me.instance.clone(),
        ..commit(&me.group, partition, offset, ledger)
    };
    (request, offset)
}

/// The commit of one offset by nobody in particular.
pub(crate) fn commit_request(group: &Str, name: &TopicPartition, offset: i64) -> OffsetCommitRequest {
    OffsetCommitRequest {
        group_id: group.clone(),
        generation_id_or_member_epoch: -1,
        topics: vec![OffsetCommitRequestTopic {
            name: name.topic.clone(),
            partitions: vec![OffsetCommitRequestPartition {
                partition_index: name.partition,
                committed_offset: offset,
                committed_leader_epoch: -1,
                committed_metadata: Some("m".into()),
            }],
            ..OffsetCommitRequestTopic::default()
        }],
        ..OffsetCommitRequest::default()
    }
}

/// The question for the offsets of these partitions, and what was confirmed of them when it was asked.
pub(super) fn fetch(
    group: &Str,
    partitions: &[PartitionId],
    ledger: &Ledger,
) -> (OffsetFetchRequest, Vec<(PartitionId, i64)>) {
    let names = partitions.iter().map(|partition| &ledger.partitions[*partition].name);
    let request = fetch_request(group, names);
    let confirmed = |partition: &PartitionId| {
        let facts = ledger.commits.get(&(group.clone(), *partition));
        (*partition, facts.map_or(-1, |facts| facts.confirmed))
    };
    (request, partitions.iter().map(confirmed).collect())
}

/// The question for the offsets of these partitions.
pub(crate) fn fetch_request<'a>(
    group: &Str,
    names: impl Iterator<Item = &'a TopicPartition>,
) -> OffsetFetchRequest {
    let topics = names.map(|name| OffsetFetchRequestTopic {
        name: name.topic.clone(),
        partition_indexes: vec![name.partition],
    });
    OffsetFetchRequest {
        group_id: group.clone(),
        topics: Some(topics.collect()),
        ..OffsetFetchRequest::default()
    }
}

/// What an answer says of a partition.
fn find<'a>(
    answer: &'a OffsetFetchResponse,
    partition: PartitionId,
    ledger: &Ledger,
) -> Option<&'a OffsetFetchResponsePartition> {
    let name = &ledger.partitions[partition].name;
    let topics = answer.topics.iter().filter(|topic| topic.name == name.topic);
    topics.flat_map(|topic| &topic.partitions).find(|data| data.partition_index == name.partition)
}

/// The error of a commit of one offset.
pub(crate) fn outcome(answer: &klamm_wire::messages::OffsetCommitResponse) -> ErrorCode {
    let partition = answer.topics.first().and_then(|topic| topic.partitions.first());
    partition.map_or(ErrorCode::UNKNOWN_SERVER_ERROR, |partition| partition.error_code)
}

/// What an offset that was read back is worth.
enum Judged {
    /// It binds nobody any more.
    Void,
    /// It is from before what was confirmed, by one who has not heard of its successor: it has not lost the commit, it
    /// never had it. It is to be asked again.
    Stale,
    /// It was held against what was confirmed and asked for.
    Read,
}

/// Holds an offset that was read back against what was confirmed when it was asked for.
fn judge(
    group: &Str,
    (partition, confirmed): (PartitionId, i64),
    offset: i64,
    (now, stamp): (Time, &Stamp),
    ledger: &mut Ledger,
) -> Judged {
    if !stands(group, stamp, ledger) {
        commits::read_outdated(ledger, now, (group, partition), (offset, confirmed), true);
        return Judged::Void;
    }
    if stamp.standing == Standing::Succeeded && offset < confirmed {
        ledger.coverage.hit(Point::StaleOffset);
        commits::read_outdated(ledger, now, (group, partition), (offset, confirmed), false);
        return Judged::Stale;
    }
    commits::read_back(ledger, now, group, partition, offset, confirmed);
    Judged::Read
}

/// Why offsets were not read.
pub(super) enum Unread {
    /// The coordinator says no.
    Refused(ErrorCode),
    /// The answer is of no use, and the question is asked again.
    Again,
}

/// What was told of offsets: those of owned partitions are held against what was confirmed when they were asked for, for
/// only who owns a partition knows that nobody else commits to it. `read` hears of each of them.
///
/// # Errors
/// Nothing was read, or not all.
pub(super) fn read_back(
    group: &Str,
    owned: &[PartitionId],
    before: &[(PartitionId, i64)],
    answer: &OffsetFetchResponse,
    (now, stamp): (Time, &Stamp),
    ledger: &mut Ledger,
    mut read: impl FnMut(&mut Ledger, PartitionId, i64),
) -> Result<(), Unread> {
    let refusal = |error: ErrorCode| if error.is_error() { Err(Unread::Refused(error)) } else { Ok(()) };
    refusal(answer.error_code)?;
    for asked in before {
        let partition = asked.0;
        let Some(data) = find(answer, partition, ledger) else {
            let sentence = format!("an OffsetFetch response lacks partition {partition}");
            ledger.violate(Check::Reply, now, group.to_string(), sentence);
            return Err(Unread::Again);
        };
        refusal(data.error_code)?;
        if !owned.contains(&partition) {
            continue;
        }
        match judge(group, *asked, data.committed_offset, (now, stamp), ledger) {
            Judged::Void => {}
            Judged::Stale => return Err(Unread::Again),
            Judged::Read => read(ledger, partition, data.committed_offset),
        }
    }
    Ok(())
}

/// A commit in a generation, or -1, was given up with its connection: it may still be executed.
pub(super) fn give_up(
    group: &Str,
    generation: i32,
    (partition, offset): (PartitionId, i64),
    node: NodeId,
    ledger: &mut Ledger,
) {
    let life = ledger.lives.get(&node).copied().unwrap_or_default();
    let facts = ledger.commits.entry((group.clone(), partition)).or_default();
    facts.given_up.insert(offset, GivenUp { node: (node, life), generation });
}

/// Whether what a node said about the offsets of a group still binds it.
pub(super) fn stands(group: &str, stamp: &Stamp, ledger: &Ledger) -> bool {
    stamp.standing != Standing::GivenUp && ledger.offsets_lost(group) <= stamp.moment
}
