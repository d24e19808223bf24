//! The content of a DescribeQuorum response.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use klamm_wire::messages::DescribeQuorumResponse;
use klamm_wire::messages::describe_quorum_response::{self, ReplicaState};
use klamm_wire::{ErrorCode, Str, Uuid};

use crate::types::{BrokerId, LeaderEpoch, Offset};

/// The metadata quorum as its leader sees it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct QuorumDescription {
    /// The active controller.
    pub leader: BrokerId,
    /// Of the quorum.
    pub leader_epoch: LeaderEpoch,
    /// Exclusive.
    pub high_watermark: Offset,
    /// Those who decide.
    pub voters: Vec<QuorumReplica>,
    /// Those who listen.
    pub observers: Vec<QuorumReplica>,
    /// Of voters; empty if the broker is too old to tell.
    pub listeners: BTreeMap<BrokerId, Vec<QuorumListener>>,
}

/// A replica of the metadata log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct QuorumReplica {
    /// Its node.
    pub id: BrokerId,
    /// Zero if the broker is too old to tell, or has no name for it.
    pub directory_id: Uuid,
    /// -1 if unknown.
    pub log_end_offset: Offset,
    /// Wall clock of its last fetch, in milliseconds; -1 if unknown.
    pub last_fetch_ms: i64,
    /// Wall clock of when it last had everything, in milliseconds; -1 if unknown.
    pub last_caught_up_ms: i64,
}

/// Where a controller is found.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct QuorumListener {
    /// For example `CONTROLLER`.
    pub name: Str,
    /// As told to other nodes.
    pub host: Str,
    /// As told to other nodes.
    pub port: u16,
}

impl QuorumDescription {
    /// The content of a DescribeQuorum response.
    ///
    /// # Errors
    /// The error code of the response or of its partition; `NONE` if it has neither an error nor a partition.
    pub fn from_response(response: &DescribeQuorumResponse) -> Result<Self, ErrorCode> {
        let partition = response.topics.first().and_then(|topic| topic.partitions.first());
        let partition = partition.ok_or(response.error_code)?;
        let code =
            if response.error_code == ErrorCode::NONE { partition.error_code } else { response.error_code };
        if code != ErrorCode::NONE {
            return Err(code);
        }
        let replica = |replica: &ReplicaState| QuorumReplica {
            id: replica.replica_id,
            directory_id: replica.replica_directory_id,
            log_end_offset: replica.log_end_offset,
            last_fetch_ms: replica.last_fetch_timestamp,
            last_caught_up_ms: replica.last_caught_up_timestamp,
        };
        let listener = |listener: &describe_quorum_response::Listener| QuorumListener {
            name: listener.name.clone(),
            host: listener.host.clone(),
            port: listener.port,
        };
        Ok(Self {
            leader: partition.leader_id,
            leader_epoch: partition.leader_epoch,
            high_watermark: partition.high_watermark,
            voters: partition.current_voters.iter().map(replica).collect(),
            observers: partition.observers.iter().map(replica).collect(),
            listeners: response
                .nodes
                .iter()
                .map(|node| (node.node_id, node.listeners.iter().map(listener).collect()))
                .collect(),
        })
    }
}
