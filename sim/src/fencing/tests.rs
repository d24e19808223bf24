//! Every epoch field of every request is checked or exempt, and the waivers have their boundaries.

mod waivers;

use std::collections::BTreeSet;
use std::fs;

use crate::run::{Options, world_after};
use crate::swarm::Size;

/// The API, the field, the kind of epoch, and the error with which a probe must be rejected at some time.
const CHECKED: &[(&str, &str, &str, &str)] = &[
    ("Fetch", "CurrentLeaderEpoch", "leader epoch", "FENCED_LEADER_EPOCH"),
    ("Fetch", "CurrentLeaderEpoch", "quorum epoch", "FENCED_LEADER_EPOCH"),
    ("Fetch", "ReplicaEpoch", "broker epoch", "NOT_LEADER_OR_FOLLOWER"),
    ("Fetch", "SessionEpoch", "fetch session epoch", "INVALID_FETCH_SESSION_EPOCH"),
    ("ListOffsets", "CurrentLeaderEpoch", "leader epoch", "FENCED_LEADER_EPOCH"),
    ("OffsetForLeaderEpoch", "CurrentLeaderEpoch", "leader epoch", "FENCED_LEADER_EPOCH"),
    ("Produce", "Records", "producer epoch", "INVALID_PRODUCER_EPOCH"),
    ("AlterPartition", "LeaderEpoch", "leader epoch", "FENCED_LEADER_EPOCH"),
    ("AlterPartition", "PartitionEpoch", "partition epoch", "INVALID_UPDATE_VERSION"),
    ("AlterPartition", "BrokerEpoch", "broker epoch", "STALE_BROKER_EPOCH"),
    ("AlterPartition", "NewIsrWithEpochs", "broker epoch", "INELIGIBLE_REPLICA"),
    ("BrokerHeartbeat", "BrokerEpoch", "broker epoch", "STALE_BROKER_EPOCH"),
    ("AllocateProducerIds", "BrokerEpoch", "broker epoch", "STALE_BROKER_EPOCH"),
    ("AssignReplicasToDirs", "BrokerEpoch", "broker epoch", "STALE_BROKER_EPOCH"),
    ("Vote", "ReplicaEpoch", "quorum epoch", "FENCED_LEADER_EPOCH"),
    ("BeginQuorumEpoch", "LeaderEpoch", "quorum epoch", "FENCED_LEADER_EPOCH"),
    ("EndQuorumEpoch", "LeaderEpoch", "quorum epoch", "FENCED_LEADER_EPOCH"),
    ("FetchSnapshot", "CurrentLeaderEpoch", "quorum epoch", "FENCED_LEADER_EPOCH"),
    ("UpdateRaftVoter", "CurrentLeaderEpoch", "quorum epoch", "FENCED_LEADER_EPOCH"),
    ("InitProducerId", "ProducerEpoch", "transactional producer epoch", "PRODUCER_FENCED"),
    ("AddPartitionsToTxn", "ProducerEpoch", "transactional producer epoch", "PRODUCER_FENCED"),
    ("AddPartitionsToTxn", "V3AndBelowProducerEpoch", "transactional producer epoch", "PRODUCER_FENCED"),
    ("AddOffsetsToTxn", "ProducerEpoch", "transactional producer epoch", "PRODUCER_FENCED"),
    ("EndTxn", "ProducerEpoch", "transactional producer epoch", "PRODUCER_FENCED"),
    ("WriteTxnMarkers", "ProducerEpoch", "producer epoch", "INVALID_PRODUCER_EPOCH"),
    ("WriteTxnMarkers", "ProducerEpoch", "marker epoch", "INVALID_PRODUCER_EPOCH"),
    ("WriteTxnMarkers", "CoordinatorEpoch", "coordinator epoch", "TRANSACTION_COORDINATOR_FENCED"),
    ("TxnOffsetCommit", "ProducerEpoch", "producer epoch", "INVALID_PRODUCER_EPOCH"),
    ("TxnOffsetCommit", "GenerationId", "generation or member epoch", "ILLEGAL_GENERATION"),
    ("TxnOffsetCommit", "GroupInstanceId", "static instance id", "FENCED_INSTANCE_ID"),
    ("OffsetCommit", "GenerationIdOrMemberEpoch", "generation or member epoch", "ILLEGAL_GENERATION"),
    ("OffsetCommit", "GenerationIdOrMemberEpoch", "assignment epoch", "STALE_MEMBER_EPOCH"),
    ("OffsetCommit", "GroupInstanceId", "static instance id", "FENCED_INSTANCE_ID"),
    ("OffsetFetch", "MemberEpoch", "generation or member epoch", "STALE_MEMBER_EPOCH"),
    ("JoinGroup", "GroupInstanceId", "static instance id", "FENCED_INSTANCE_ID"),
    ("Heartbeat", "GenerationId", "generation or member epoch", "ILLEGAL_GENERATION"),
    ("Heartbeat", "GroupInstanceId", "static instance id", "FENCED_INSTANCE_ID"),
    ("SyncGroup", "GenerationId", "generation or member epoch", "ILLEGAL_GENERATION"),
    ("SyncGroup", "GroupInstanceId", "static instance id", "FENCED_INSTANCE_ID"),
    ("LeaveGroup", "GroupInstanceId", "static instance id", "FENCED_INSTANCE_ID"),
    ("ConsumerGroupHeartbeat", "MemberEpoch", "generation or member epoch", "FENCED_MEMBER_EPOCH"),
    ("ConsumerGroupHeartbeat", "InstanceId", "static instance id", "FENCED_INSTANCE_ID"),
    ("ConsumerGroupHeartbeat", "InstanceId", "static instance id", "UNRELEASED_INSTANCE_ID"),
    ("StreamsGroupHeartbeat", "MemberEpoch", "generation or member epoch", "FENCED_MEMBER_EPOCH"),
    ("ShareGroupHeartbeat", "MemberEpoch", "generation or member epoch", "FENCED_MEMBER_EPOCH"),
    ("ShareFetch", "ShareSessionEpoch", "share session epoch", "INVALID_SHARE_SESSION_EPOCH"),
    ("ShareAcknowledge", "ShareSessionEpoch", "share session epoch", "INVALID_SHARE_SESSION_EPOCH"),
    ("InitializeShareGroupState", "StateEpoch", "share state epoch", "FENCED_STATE_EPOCH"),
    ("ReadShareGroupState", "LeaderEpoch", "share leader epoch", "FENCED_LEADER_EPOCH"),
    ("WriteShareGroupState", "LeaderEpoch", "share leader epoch", "FENCED_LEADER_EPOCH"),
    ("WriteShareGroupState", "StateEpoch", "share state epoch", "FENCED_STATE_EPOCH"),
];

const OF_RECORDS: &str = "the epoch of a record, for which an old value is valid";

/// The API, the field, and why no value of it is stale.
const EXEMPT: &[(&str, &str, &str)] = &[
    ("Fetch", "LastFetchedEpoch", OF_RECORDS),
    ("OffsetForLeaderEpoch", "LeaderEpoch", OF_RECORDS),
    ("OffsetCommit", "CommittedLeaderEpoch", OF_RECORDS),
    ("TxnOffsetCommit", "CommittedLeaderEpoch", OF_RECORDS),
    ("Vote", "LastOffsetEpoch", OF_RECORDS),
    ("FetchSnapshot", "Epoch", "a part of the snapshot's id"),
    ("BrokerRegistration", "PreviousBrokerEpoch", "an old value means an unclean shutdown"),
    ("BrokerRegistration", "SyncedBrokerEpoch", "an old value means that synced records may be lost"),
    ("ReadShareGroupStateSummary", "LeaderEpoch", "Kafka ignores it"),
    ("StreamsGroupHeartbeat", "EndpointInformationEpoch", "an old value asks for the current endpoints"),
    ("StreamsGroupHeartbeat", "Epoch", "an old topology is reported in the member's status"),
    ("StreamsGroupHeartbeat", "InstanceId", "streams groups reject all static members"),
    ("GetTelemetrySubscriptions", "ClientInstanceId", "identifies a client for its metrics"),
    ("PushTelemetry", "ClientInstanceId", "identifies a client for its metrics"),
];

#[test]
fn every_epoch_field_of_a_request_is_checked_or_exempt() {
    let mut found = BTreeSet::new();
    for entry in fs::read_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/../core/wire/schema")).unwrap() {
        let mut api = None;
        for line in fs::read_to_string(entry.unwrap().path()).unwrap().lines().filter(|line| !line.is_empty())
        {
            if !line.starts_with(' ') {
                api = line
                    .strip_prefix("request ")
                    .and_then(|rest| rest.split_once("Request "))
                    .map(|(name, _)| name.to_owned());
            } else if let (Some(api), Some((field, kind))) = (&api, line.trim().split_once(": "))
                && (["Epoch", "Generation", "InstanceId"].iter().any(|word| field.contains(word))
                    || kind.starts_with("records"))
            {
                found.insert((api.clone(), field.to_owned()));
            }
        }
    }
    let listed = CHECKED
        .iter()
        .map(|(api, field, ..)| (api, field))
        .chain(EXEMPT.iter().map(|(api, field, _)| (api, field)));
    let listed: BTreeSet<_> = listed.map(|(api, field)| (api.to_string(), field.to_string())).collect();
    assert_eq!(found.symmetric_difference(&listed).collect::<Vec<_>>(), Vec::<&(String, String)>::new());
}

/// A probe that is rejected for another reason than its epoch would check nothing.
#[test]
fn probes_reach_the_check_of_every_checked_field() {
    let mut missing: BTreeSet<_> =
        CHECKED.iter().map(|(api, _, kind, error)| (*api, *kind, *error)).collect();
    for seed in 0..400 {
        let options =
            Options { size: if seed % 2 == 0 { Size::One } else { Size::Many }, ..Options::default() };
        let plan = options.plan(seed).to_string();
        let has_few = missing.len() < 12;
        // The last fields need particular clients.
        let is_useful = |(api, ..): &(&str, &str, &str)| match *api {
            "TxnOffsetCommit" => plan.contains("focus: pipelines") || plan.contains("member-"),
            api if api.contains("ShareGroupState") => plan.contains("sharer-") && options.size == Size::Many,
            _ => true,
        };
        if has_few && !missing.iter().any(is_useful) {
            continue;
        }
        let world = world_after(seed, &options, 20_000);
        assert_eq!(world.violation(), None, "seed {seed}");
        for (api, kind, error) in &world.fencing.as_ref().expect("seeded runs have the monitor").rejections {
            missing.remove(&(api.name(), *kind, *error));
        }
        if missing.is_empty() {
            return;
        }
    }
    panic!("no probe was rejected as {missing:?}");
}
