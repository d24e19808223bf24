//! Observations as sentences, for traces and reports.

use klamm_core::event::{Event, LogStartCause, Reason};
use klamm_core::types::BrokerId;

use super::plain;

/// An observation as the predicate of a sentence about its node, or about its replica if [`super::partition_of`] names one. `name`
/// gives the name of a broker.
pub(crate) fn sentence(event: &Event, name: impl Fn(BrokerId) -> String) -> String {
    match event {
        Event::Starting { clean: true } => "loads its logs after a clean shutdown".to_owned(),
        Event::Starting { clean: false } => "loads its logs and runs recovery".to_owned(),
        Event::Ready => "is online".to_owned(),
        Event::LogLoaded { log_start_offset, log_end_offset, .. } => {
            format!("is loaded: [{log_start_offset}, {log_end_offset})")
        }
        Event::TornTail { bytes, .. } => format!("discards a partial write of {bytes} bytes"),
        Event::SyncedRecordsLost { log_end_offset, synced_end, .. } => {
            format!("lost the synced offsets [{log_end_offset}, {synced_end}) to disk damage")
        }
        Event::LogTruncated { from, to, .. } if to > from => {
            format!("discards its log and restarts it at offset {to}")
        }
        Event::LogTruncated { from, to, .. } => format!("truncates its log from offset {from} to {to}"),
        Event::LogCompacted { end, bytes_before, bytes_after, .. } => {
            format!("is compacted up to {end}, from {bytes_before} to {bytes_after} bytes")
        }
        Event::ReplicaBeginsAnew { replica, dropped_end, .. } => format!(
            "makes {} copy the log again: the tombstones below offset {dropped_end} were removed",
            name(*replica)
        ),
        Event::LogStartMoved { log_start_offset, cause, .. } => {
            format!("advances its log start offset to {log_start_offset} ({})", start_cause(*cause))
        }
        Event::DamagedFilesKept { files, .. } => format!("keeps the removed data in {files} *.damaged files"),
        Event::CorruptSegment { offset, .. } => format!("is scrubbed and found corrupt at offset {offset}"),
        Event::LeaderElected { .. } => "becomes leader".to_owned(),
        Event::FollowerOf { leader: Some(leader), .. } => format!("follows {}", name(*leader)),
        Event::FollowerOf { leader: None, .. } => "has no leader".to_owned(),
        Event::JoinedIsr { partition, replica, leader_epoch, .. } => {
            format!("adds {} to the ISR of {partition} in epoch {leader_epoch}", name(*replica))
        }
        Event::StrayLog { partition, is_removed: true } => format!("deletes a stray log of {partition}"),
        Event::StrayLog { partition, .. } => format!("sets aside a stray log of {partition}"),
        Event::BrokerRegistered { broker, broker_epoch, clean } => {
            let shutdown = if *clean { " after a clean shutdown" } else { "" };
            format!("registers {} with broker epoch {broker_epoch}{shutdown}", name(*broker))
        }
        Event::RegistrationRefused { error } => format!("fails to register: {}", error.name()),
        Event::BrokerUnfenced { broker, broker_epoch } => {
            format!("unfences {} (broker epoch {broker_epoch})", name(*broker))
        }
        Event::BrokerFenced { broker, broker_epoch } => {
            format!("fences {} (broker epoch {broker_epoch})", name(*broker))
        }
        Event::UncleanElection { partition, leader, leader_epoch, is_last_known } => {
            let how = if *is_last_known { "as the last known leader" } else { "in an unclean election" };
            format!("elects {} for {partition} {how} (epoch {leader_epoch})", name(*leader))
        }
        Event::LogDirFailed { dir, kind } => format!("takes log directory {dir} offline ({})", plain(kind)),
        Event::GroupRebalanced { group, generation, members, reason } => {
            format!("rebalances group {group}: generation {generation}, member count {members} ({reason})")
        }
        Event::MemberExpired { group, member } => {
            format!("removes member {member} from group {group}: session timeout")
        }
        Event::TransactionTimedOut { transactional_id, producer_id } => {
            format!("aborts the transaction of {transactional_id} (producer id {producer_id}): timeout")
        }
        Event::TopicCreated { topic, partitions } => {
            format!("creates topic {topic} (partition count {partitions})")
        }
        Event::TopicDeleted { topic } => format!("deletes topic {topic}"),
        Event::QuorumLeader { leader: Some(leader), leader_epoch } => {
            format!("sees {} as quorum leader in epoch {leader_epoch}", name(*leader))
        }
        Event::QuorumLeader { leader: None, leader_epoch } => {
            format!("knows no quorum leader in epoch {leader_epoch}")
        }
        Event::QuorumElection { leader_epoch, pre_vote } => {
            let votes = if *pre_vote { "pre-votes" } else { "votes" };
            format!("requests {votes} in quorum epoch {leader_epoch}")
        }
        Event::QuorumResigned { leader_epoch, reason } => {
            format!("resigns as quorum leader in epoch {leader_epoch}: {reason}")
        }
        Event::QuorumVoters { offset, voters } => {
            let voters: Vec<String> = voters.iter().map(|voter| name(*voter)).collect();
            format!("changes the quorum voters to {} at offset {offset}", voters.join(", "))
        }
        Event::AccessRules { count } => format!("applies an ACL change (ACL count {count})"),
        Event::AccessDenied { principal, operation, resource_type, resource, api, .. } => format!(
            "denies {principal} {} on {} {resource} ({})",
            plain(operation).to_uppercase(),
            plain(resource_type),
            api.name()
        ),
        Event::AccessChange { principal, change, .. } => {
            format!("receives a security change from {principal}: {change}")
        }
        Event::LoggedIn { name, mechanism, token, .. } => {
            let token = if token.is_some() { " and a delegation token" } else { "" };
            format!("authenticates {name} with {}{token}", mechanism.name())
        }
        Event::LoginRefused { name, reason, .. } => {
            format!("rejects the authentication of {}: {reason}", name.as_deref().unwrap_or("a client"))
        }
        Event::CopyRemoved { partition, dir } => {
            format!("removes its copy of {partition} from log directory {dir}")
        }
        Event::ReplicaMoved { partition, from, to } => {
            format!("moves {partition} from log directory {from} to {to}")
        }
        Event::ReplicaStays { partition, to, kind } => {
            format!("fails to move {partition} to log directory {to} ({})", plain(kind))
        }
        other => plain(other),
    }
}

fn start_cause(cause: LogStartCause) -> &'static str {
    match cause {
        LogStartCause::RetentionTime => "retention.ms",
        LogStartCause::RetentionSize => "retention.bytes",
        LogStartCause::Request => "DeleteRecords",
        LogStartCause::Leader => "following the leader",
        LogStartCause::Snapshot => "snapshot",
    }
}

/// Why a node stopped itself.
pub(crate) fn halt(reason: &Reason) -> String {
    match reason {
        Reason::Shutdown => "halts: clean shutdown".to_owned(),
        Reason::LogDirFailed { dir, kind } => format!("halts: log directory {dir} failed ({})", plain(kind)),
        Reason::Refused(sentence) => format!("halts: {sentence}"),
    }
}
