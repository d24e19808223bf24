//! The bugs that version 2 of the set adds to version 1. Rows do not change; new bugs go into a version 3.

use klamm_core::flaw::Flaw;

use super::{Bug, bug};

/// By number.
pub(super) const BUGS: &[Bug] = &[
    bug(81, Flaw::ScrubSkipsCrc, &[]),
    bug(82, Flaw::StalePartitionEpochAccepted, &["KIP-497"]),
    bug(83, Flaw::StaleCoordinatorWritesMarker, &["KIP-98"]),
    bug(84, Flaw::StaleHeartbeatRenewsSession, &[]),
    bug(85, Flaw::LatestOffsetGoesBack, &["KIP-207"]),
    bug(86, Flaw::SnapshotSkipsSameLeader, &[]),
    bug(87, Flaw::RetentionByFirstTimestamp, &[]),
    bug(88, Flaw::TombstoneRemovedEarly, &["KIP-534"]),
    bug(89, Flaw::ProducerExpiresInTransaction, &[]),
    bug(90, Flaw::OffsetsExpireFromCommit, &["KIP-211"]),
    bug(91, Flaw::AbortedIdNeverExpires, &[]),
    bug(92, Flaw::OldTimestampAccepted, &[]),
    bug(93, Flaw::DeniedBatchAppended, &[]),
    bug(94, Flaw::DenialRevealsTopic, &[]),
    bug(95, Flaw::WaitingFetchKeepsAccess, &[]),
    bug(96, Flaw::AclDeletionLost, &[]),
    bug(97, Flaw::SnapshotOmitsQuotas, &[]),
    bug(98, Flaw::SnapshotOmitsCredentials, &[]),
    bug(99, Flaw::DeleteByIdNeedsDescribe, &[]),
    bug(100, Flaw::AddOffsetsSkipsGroup, &[]),
    bug(101, Flaw::ListTransactionsUnfiltered, &[]),
    bug(102, Flaw::SubscriptionChecksLastTopic, &[]),
    bug(103, Flaw::SnapshotKeepsDecisions, &[]),
    bug(104, Flaw::HeartbeatOldGeneration, &[]),
    bug(105, Flaw::AddToTxnOldEpoch, &[]),
    bug(106, Flaw::FetchSessionOldEpoch, &["KIP-227"]),
    bug(107, Flaw::SubscribedOffsetsExpire, &[]),
    bug(108, Flaw::RetentionBytesOvershoots, &[]),
    bug(109, Flaw::ActiveTxnIdExpires, &[]),
];
