//! What the node observes, as log lines.

use klamm_core::event::Event;
use klamm_core::time::Timestamp;

// Loggers, whose levels people change one by one.
const ACCESS: &str = "klamm.access";
const BROKERS: &str = "klamm.brokers";
const DISKS: &str = "klamm.disks";
const GROUPS: &str = "klamm.groups";
const NODE: &str = "klamm.node";
const PARTITIONS: &str = "klamm.partitions";
const QUORUM: &str = "klamm.quorum";
const REQUESTS: &str = "klamm.requests";
const TOPICS: &str = "klamm.topics";
const TRANSACTIONS: &str = "klamm.transactions";

/// Writes one observation to the log. What happens all the time is told at the finest level only.
pub(crate) fn log(event: &Event) {
    match event {
        Event::Starting { clean: true } => tracing::info!(target: NODE, "starting after an orderly stop"),
        Event::Starting { clean: false } => {
            tracing::info!(target: NODE, "starting with recovery of the logs")
        }
        Event::Ready => tracing::info!(target: NODE, "ready"),
        Event::LogLoaded { partition, log_start_offset, log_end_offset } => {
            tracing::debug!(target: PARTITIONS, %partition, log_start_offset, log_end_offset, "log loaded");
        }
        Event::TornTail { partition, segment, bytes, log_end_offset } => {
            tracing::warn!(target: PARTITIONS, %partition, segment, bytes, log_end_offset, "an incomplete tail was cut off");
        }
        Event::SyncedRecordsLost { partition, log_end_offset, synced_end } => {
            let what = "the disk has lost records that were synced: this replica leaves the ISR until it is copied from another one";
            tracing::error!(target: PARTITIONS, %partition, log_end_offset, synced_end, "{what}");
        }
        Event::DamagedFilesKept { partition, files } => {
            let what =
                "the data removed from the log is kept in *.damaged files in the partition's directory";
            tracing::warn!(target: PARTITIONS, %partition, files, "{what}");
        }
        Event::CorruptSegment { partition, segment, offset, is_repairable } => {
            let next = match is_repairable {
                true => "the replica is repaired from an in-sync replica; check the disk",
                false => "it cannot be repaired automatically; see \"Records are damaged\" in the runbook",
            };
            let file = format_args!("{segment:020}.log");
            tracing::error!(target: DISKS, %partition, %file, offset, "the scrubber found a corrupt segment: {next}");
        }
        Event::LogScrubbed { partition, log_start_offset, end } => {
            tracing::debug!(target: DISKS, %partition, log_start_offset, end, "log scrubbed");
        }
        Event::ScrubCompleted { bytes, verified, corrupt: 0, skipped: 0 } => {
            tracing::info!(target: DISKS, bytes, verified, "scrub completed");
        }
        Event::ScrubCompleted { bytes, verified, corrupt, skipped } => {
            tracing::warn!(target: DISKS, bytes, verified, corrupt, skipped, "scrub completed, but not every log was verified");
        }
        Event::LogTruncated { partition, from, to } => {
            tracing::info!(target: PARTITIONS, %partition, from, to, "the log is cut back: its leader has another history");
        }
        Event::FollowerOf { partition, leader, leader_epoch } => {
            tracing::debug!(target: PARTITIONS, %partition, leader, leader_epoch, "follows");
        }
        Event::StrayLog { partition, is_removed: true } => {
            tracing::info!(target: PARTITIONS, %partition, "the partition was given to other brokers; its log here is removed");
        }
        Event::StrayLog { partition, is_removed: false } => {
            tracing::warn!(target: PARTITIONS, %partition, "the log belongs to no topic; it is kept beside the others with -stray at the end of its name");
        }
        Event::CopyRemoved { partition, dir } => {
            tracing::warn!(target: PARTITIONS, %partition, dir, "the log lies in another directory, too; this copy was never used and is removed");
        }
        Event::ReplicaMoved { partition, from, to } => {
            tracing::info!(target: PARTITIONS, %partition, from, to, "the replica has moved to another log directory");
        }
        Event::ReplicaStays { partition, to, kind } => {
            tracing::warn!(target: PARTITIONS, %partition, to, %kind, "the replica cannot move to another log directory, and stays where it is");
        }
        Event::SegmentRolled { partition, base } => {
            tracing::debug!(target: PARTITIONS, %partition, base, "new segment")
        }
        Event::LogCompacted { partition, end, bytes_before, bytes_after } => {
            tracing::info!(target: PARTITIONS, %partition, end, bytes_before, bytes_after, "log compacted");
        }
        Event::ReplicaBeginsAnew { partition, replica, dropped_end } => {
            let what = "a replica was away for longer than tombstones are kept, and copies the log anew";
            tracing::warn!(target: PARTITIONS, %partition, replica, dropped_end, "{what}");
        }
        Event::LogStartMoved { partition, log_start_offset, cause } => {
            tracing::info!(target: PARTITIONS, %partition, log_start_offset, ?cause, "log start moved");
        }
        Event::HighWatermark { partition, offset } => {
            tracing::trace!(target: PARTITIONS, %partition, offset, "high watermark")
        }
        Event::LeaderElected { partition, leader_epoch, .. } => {
            tracing::debug!(target: PARTITIONS, %partition, leader_epoch, "leads");
        }
        Event::BrokerRegistered { broker, broker_epoch, clean } => {
            tracing::info!(target: BROKERS, broker, broker_epoch, clean, "broker registered");
        }
        Event::BrokerUnfenced { broker, broker_epoch } => {
            tracing::info!(target: BROKERS, broker, broker_epoch, "broker unfenced");
        }
        Event::BrokerFenced { broker, broker_epoch } => {
            tracing::info!(target: BROKERS, broker, broker_epoch, "broker fenced")
        }
        Event::UncleanElection { partition, leader, leader_epoch, is_last_known } => {
            tracing::debug!(target: PARTITIONS, %partition, leader, leader_epoch, is_last_known, "unclean leader election");
        }
        Event::JoinedIsr { partition, leader_epoch, replica, .. } => {
            tracing::debug!(target: PARTITIONS, %partition, leader_epoch, replica, "replica added to the ISR");
        }
        Event::RegistrationRefused { error } => {
            tracing::warn!(target: BROKERS, %error, "the controller does not let this broker take part; it asks again");
        }
        Event::QuorumLeader { leader: Some(leader), leader_epoch } => {
            tracing::info!(target: QUORUM, leader, leader_epoch, "the metadata quorum has a leader");
        }
        Event::QuorumLeader { leader: None, leader_epoch } => {
            tracing::info!(target: QUORUM, leader_epoch, "the metadata quorum has no known leader");
        }
        Event::QuorumElection { leader_epoch, pre_vote } => {
            tracing::info!(target: QUORUM, leader_epoch, pre_vote, "asks for votes");
        }
        Event::QuorumResigned { leader_epoch, reason } => {
            tracing::info!(target: QUORUM, leader_epoch, %reason, "leads the metadata quorum no longer");
        }
        Event::QuorumVoters { offset, voters } => {
            tracing::info!(target: QUORUM, offset, ?voters, "the voters of the metadata quorum change");
        }
        Event::LogDirFailed { dir, kind } => {
            tracing::error!(target: DISKS, dir, ?kind, "log directory failed")
        }
        Event::GroupRebalanced { group, generation, members, reason } => {
            tracing::info!(target: GROUPS, %group, generation, members, %reason, "group rebalanced");
        }
        Event::MemberExpired { group, member } => {
            tracing::info!(target: GROUPS, %group, %member, "member expired")
        }
        Event::TransactionTimedOut { transactional_id, producer_id } => {
            tracing::info!(target: TRANSACTIONS, %transactional_id, producer_id, "transaction timed out and is aborted");
        }
        Event::TopicCreated { topic, partitions } => {
            tracing::info!(target: TOPICS, %topic, partitions, "topic created")
        }
        Event::TopicDeleted { topic } => tracing::info!(target: TOPICS, %topic, "topic deleted"),
        Event::MetadataSnapshot { end } => tracing::debug!(target: QUORUM, end, "metadata snapshot"),
        Event::InternalTopicRefused { topic, message, key } => {
            tracing::warn!(target: TOPICS, %topic, reason = %message, "clients wait for this topic: add brokers, or lower {key}");
        }
        Event::AccessRules { count } => {
            tracing::info!(target: ACCESS, count, "access rules have changed");
        }
        Event::AccessDenied { principal, host, operation, resource_type, resource, api, untold } => {
            tracing::info!(
                target: ACCESS,
                %principal, %host, %operation, resource = %format_args!("{resource_type}:{resource}"), ?api, untold,
                "denied"
            );
        }
        Event::AccessChange { principal, host, change } => {
            tracing::info!(target: ACCESS, %principal, %host, %change, "changes who may do what");
        }
        Event::LoggedIn { name, mechanism, token, host, listener } => {
            let token = token.as_deref();
            tracing::debug!(target: ACCESS, user = %name, %mechanism, token, client = %host, %listener, "logged in");
        }
        Event::LoginRefused { name, host, listener, reason } => {
            let user = name.as_deref().unwrap_or_default();
            tracing::debug!(target: ACCESS, user, client = %host, %listener, reason, "login refused");
        }
        Event::RequestFailed { api, error, message } => {
            tracing::debug!(target: REQUESTS, %api, ?error, %message, "request failed");
        }
    }
}

/// So many refused logins are told in a minute: who tries passwords does not fill the disk.
const REFUSALS_PER_MINUTE: u32 = 20;

/// Tells operators who was not let in.
#[derive(Debug, Default)]
pub(crate) struct Refusals {
    /// When the present minute ends.
    ends: Timestamp,
    told: u32,
    untold: u64,
}

impl Refusals {
    /// Writes a refused login to the log, unless there are too many.
    pub(crate) fn log(&mut self, now: Timestamp, event: &Event) {
        let Event::LoginRefused { name, host, listener, reason } = event else { return };
        if now >= self.ends {
            if self.untold > 0 {
                tracing::warn!(
                    target: ACCESS,
                    count = self.untold,
                    "more logins were refused; a log of level debug has them all"
                );
            }
            *self = Self { ends: now.after_ms(60_000), ..Self::default() };
        }
        if self.told == REFUSALS_PER_MINUTE {
            self.untold += 1;
            return;
        }
        self.told += 1;
        let user = name.as_deref().unwrap_or_default();
        tracing::warn!(target: ACCESS, user, client = %host, %listener, reason, "a login was refused");
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Goal: whoever tries passwords for hours costs some lines a minute.
    #[test]
    fn refused_logins_do_not_flood_the_log() {
        let (host, listener) = ("h".into(), "L".into());
        let event = Event::LoginRefused { name: None, host, listener, reason: "wrong password" };
        let mut refusals = Refusals::default();
        let mut told = 0;
        for second in 0..180 {
            for _ in 0..10 {
                let before = refusals.told;
                refusals.log(Timestamp::default().after_ms(second * 1_000), &event);
                told += u32::from(refusals.told != before);
            }
        }
        assert_eq!(told, 3 * REFUSALS_PER_MINUTE);
    }
}
