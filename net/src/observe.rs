//! What the node observes, as log lines.

use klamm_core::event::Event;
use klamm_core::time::Timestamp;

use crate::log_fields;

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
        Event::Starting { clean: true } => tracing::info!(target: NODE, "starting after a clean shutdown"),
        Event::Starting { clean: false } => {
            tracing::info!(target: NODE, "starting with log recovery")
        }
        Event::Ready => tracing::info!(target: NODE, "ready"),
        Event::LogLoaded { partition, log_start_offset, log_end_offset } => {
            tracing::debug!(target: PARTITIONS, %partition, log_start_offset, log_end_offset, "log loaded");
        }
        Event::TornTail { partition, segment, bytes, log_end_offset } => {
            tracing::warn!(target: PARTITIONS, %partition, segment, bytes, log_end_offset, "truncated an incomplete write at the end of the log");
        }
        Event::SyncedRecordsLost { partition, log_end_offset, synced_end } => {
            let what = "the disk has lost synced records: this replica leaves the ISR until it has \
                 recovered them from another replica";
            tracing::error!(target: PARTITIONS, %partition, log_end_offset, synced_end, "{what}");
        }
        Event::DamagedFilesKept { partition, files } => {
            let what =
                "the data removed from the log is kept in *.damaged files in the partition's directory";
            tracing::warn!(target: PARTITIONS, %partition, files, "{what}");
        }
        Event::CorruptSegment { partition, segment, offset, is_repairable } => {
            let next = match is_repairable {
                true => "the replica will be repaired from an in-sync replica; check the disk",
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
            tracing::info!(target: PARTITIONS, %partition, from, to, "log truncated: it diverged from the leader's log");
        }
        Event::FollowerOf { partition, leader, leader_epoch } => {
            tracing::debug!(target: PARTITIONS, %partition, leader, leader_epoch, "became follower");
        }
        Event::StrayLog { partition, is_removed: true } => {
            tracing::info!(target: PARTITIONS, %partition, "the partition was reassigned to other brokers; deleting the local log");
        }
        Event::StrayLog { partition, is_removed: false } => {
            tracing::warn!(target: PARTITIONS, %partition, "the log belongs to no topic; its directory is kept with the suffix -stray");
        }
        Event::CopyRemoved { partition, dir } => {
            tracing::warn!(target: PARTITIONS, %partition, dir, "the log also exists in another log directory; deleting this unused copy");
        }
        Event::ReplicaMoved { partition, from, to } => {
            tracing::info!(target: PARTITIONS, %partition, from, to, "replica moved to another log directory");
        }
        Event::ReplicaStays { partition, to, kind } => {
            tracing::warn!(target: PARTITIONS, %partition, to, %kind, "cannot move the replica to another log directory; it stays in the current one");
        }
        Event::SegmentRolled { partition, base } => {
            tracing::debug!(target: PARTITIONS, %partition, base, "segment rolled")
        }
        Event::LogCompacted { partition, end, bytes_before, bytes_after } => {
            tracing::info!(target: PARTITIONS, %partition, end, bytes_before, bytes_after, "log compacted");
        }
        Event::ReplicaBeginsAnew { partition, replica, dropped_end } => {
            let what = "a replica was offline for longer than tombstones are retained, and replicates \
                 the whole log again";
            tracing::warn!(target: PARTITIONS, %partition, replica, dropped_end, "{what}");
        }
        Event::LogStartMoved { partition, log_start_offset, cause } => {
            tracing::info!(target: PARTITIONS, %partition, log_start_offset, cause = %log_fields::cause(*cause), "log start offset advanced");
        }
        Event::HighWatermark { partition, offset } => {
            tracing::trace!(target: PARTITIONS, %partition, offset, "high watermark advanced")
        }
        Event::LeaderElected { partition, leader_epoch, .. } => {
            tracing::debug!(target: PARTITIONS, %partition, leader_epoch, "became leader");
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
            tracing::warn!(target: BROKERS, %error, "the controller rejected this broker's registration; retrying");
        }
        Event::QuorumLeader { leader: Some(leader), leader_epoch } => {
            tracing::info!(target: QUORUM, leader, leader_epoch, "controller quorum leader elected");
        }
        Event::QuorumLeader { leader: None, leader_epoch } => {
            tracing::info!(target: QUORUM, leader_epoch, "the controller quorum has no known leader");
        }
        Event::QuorumElection { leader_epoch, pre_vote } => {
            tracing::info!(target: QUORUM, leader_epoch, pre_vote, "requesting votes");
        }
        Event::QuorumResigned { leader_epoch, reason } => {
            tracing::info!(target: QUORUM, leader_epoch, %reason, "resigned as controller quorum leader");
        }
        Event::QuorumVoters { offset, voters } => {
            tracing::info!(target: QUORUM, offset, voters = %log_fields::ids(voters), "controller quorum voters changed");
        }
        Event::LogDirFailed { dir, kind } => {
            tracing::error!(target: DISKS, dir, %kind, "log directory failed")
        }
        Event::GroupRebalanced { group, generation, members, reason } => {
            tracing::info!(target: GROUPS, %group, generation, members, %reason, "group rebalanced");
        }
        Event::MemberExpired { group, member } => {
            tracing::info!(target: GROUPS, %group, %member, "group member's session expired")
        }
        Event::TransactionTimedOut { transactional_id, producer_id } => {
            tracing::info!(target: TRANSACTIONS, %transactional_id, producer_id, "transaction timed out; aborting it");
        }
        Event::TopicCreated { topic, partitions } => {
            tracing::info!(target: TOPICS, %topic, partitions, "topic created")
        }
        Event::TopicDeleted { topic } => tracing::info!(target: TOPICS, %topic, "topic deleted"),
        Event::MetadataSnapshot { end } => tracing::debug!(target: QUORUM, end, "metadata snapshot written"),
        Event::InternalTopicRefused { topic, message, key } => {
            tracing::warn!(target: TOPICS, %topic, reason = %message, "cannot create an internal topic that clients are waiting for: add brokers, or \
                 lower {key}");
        }
        Event::AccessRules { count } => {
            tracing::info!(target: ACCESS, count, "ACLs changed");
        }
        Event::AccessDenied { principal, host, operation, resource_type, resource, api, untold } => {
            tracing::info!(
                target: ACCESS,
                %principal, %host, %operation, resource = %format_args!("{resource_type}:{resource}"), api = %api.name(), untold,
                "authorization denied"
            );
        }
        Event::AccessChange { principal, host, change } => {
            tracing::info!(target: ACCESS, %principal, %host, %change, "security settings changed");
        }
        Event::LoggedIn { name, mechanism, token, host, listener } => {
            let token = token.as_deref();
            tracing::debug!(target: ACCESS, user = %name, %mechanism, token, client = %host, %listener, "authenticated");
        }
        Event::LoginRefused { name, host, listener, reason } => {
            let user = name.as_deref().unwrap_or_default();
            tracing::debug!(target: ACCESS, user, client = %host, %listener, reason, "authentication failed");
        }
        Event::RequestFailed { api, error, message } => {
            tracing::debug!(target: REQUESTS, %api, %error, %message, "request failed");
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
                    "more authentication failures were not logged; set klamm.access to DEBUG to \
                     log all of them"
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
        tracing::warn!(target: ACCESS, user, client = %host, %listener, reason, "authentication failed");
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
