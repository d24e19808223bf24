//! Requests with broker, partition and quorum epochs.

use klamm_core::types::{BrokerId, METADATA_TOPIC, METADATA_TOPIC_ID, TopicIdPartition};
use klamm_wire::messages::alter_partition_request::{BrokerState, PartitionData as Proposal, TopicData};
use klamm_wire::messages::fetch_request::{FetchPartition, FetchTopic, ReplicaState};
use klamm_wire::messages::{
    AllocateProducerIdsRequest, AlterPartitionRequest, AssignReplicasToDirsRequest, BeginQuorumEpochRequest,
    BrokerHeartbeatRequest, EndQuorumEpochRequest, FetchRequest, FetchSnapshotRequest,
    UpdateRaftVoterRequest, VoteRequest, begin_quorum_epoch_request as begin,
    end_quorum_epoch_request as end, fetch_snapshot_request as snapshot, vote_request as vote,
};

use super::Forge;

/// The node id of a replica that is not in the cluster.
const STRANGER: BrokerId = 9_999;

impl Forge<'_> {
    fn is_active_controller(&self) -> bool {
        self.facts.nodes[self.view.node].leads_quorum
    }

    /// The leader proposes an ISR of itself alone, with one change to the request: to its broker epoch, or to the proposal.
    pub(super) fn alter_partition(
        &mut self,
        id: TopicIdPartition,
        change: impl FnOnce(&mut i64, &mut Proposal),
    ) -> Option<()> {
        let state = self.view.image.partition(id).filter(|_| self.is_active_controller())?;
        let broker_id = state.leader?;
        let mut broker_epoch = self.view.image.brokers.get(&broker_id)?.epoch;
        let mut proposal = Proposal {
            partition_index: id.partition,
            leader_epoch: state.leader_epoch,
            partition_epoch: state.partition_epoch,
            new_isr_with_epochs: vec![BrokerState { broker_id, broker_epoch }],
            ..Default::default()
        };
        change(&mut broker_epoch, &mut proposal);
        let topics = vec![TopicData { topic_id: id.topic_id, partitions: vec![proposal] }];
        self.for_controller(3, AlterPartitionRequest { broker_id, broker_epoch, topics });
        Some(())
    }

    pub(super) fn of_broker(&mut self, broker_id: BrokerId, broker_epoch: i64) -> Option<()> {
        let (image, own_id) = (self.view.image, self.view.config.node_id);
        if self.is_active_controller() {
            let heartbeat = BrokerHeartbeatRequest { broker_id, broker_epoch, ..Default::default() };
            self.for_controller(
                1,
                BrokerHeartbeatRequest { current_metadata_offset: image.offset, ..heartbeat },
            );
            self.for_controller(0, AllocateProducerIdsRequest { broker_id, broker_epoch });
            self.for_controller(
                0,
                AssignReplicasToDirsRequest { broker_id, broker_epoch, directories: Vec::new() },
            );
        }
        if let Some((id, _)) = image.partitions().find(|(_, state)| state.leader == Some(broker_id)) {
            self.alter_partition(id, |epoch, _| *epoch = broker_epoch);
        }
        let followed = || {
            let hosted = image.partitions().filter(|(_, state)| state.replicas.contains(&broker_id));
            hosted.filter(|(_, state)| state.leader.is_some_and(|leader| leader != broker_id))
        };
        let (id, _) = followed().next()?;
        self.alter_partition(id, |_, proposal| {
            proposal.new_isr_with_epochs.push(BrokerState { broker_id, broker_epoch })
        });
        let (id, state) = followed().find(|(_, state)| state.leader == Some(own_id))?;
        self.fetch_as_follower(id, state.leader_epoch, broker_id, broker_epoch)
    }

    pub(super) fn of_quorum(&mut self, epoch: i32) -> Option<()> {
        let topic_name = || METADATA_TOPIC.into();
        for pre_vote in [false, true] {
            let data = vote::PartitionData {
                replica_epoch: epoch,
                replica_id: STRANGER,
                pre_vote,
                ..Default::default()
            };
            let topics = vec![vote::TopicData { topic_name: topic_name(), partitions: vec![data] }];
            self.for_controller(2, VoteRequest { topics, ..Default::default() });
        }
        let data = begin::PartitionData { leader_id: STRANGER, leader_epoch: epoch, ..Default::default() };
        let topics = vec![begin::TopicData { topic_name: topic_name(), partitions: vec![data] }];
        self.for_controller(1, BeginQuorumEpochRequest { topics, ..Default::default() });
        let data = end::PartitionData { leader_id: STRANGER, leader_epoch: epoch, ..Default::default() };
        let topics = vec![end::TopicData { topic_name: topic_name(), partitions: vec![data] }];
        self.for_controller(1, EndQuorumEpochRequest { topics, ..Default::default() });
        if !self.is_active_controller() {
            return None;
        }
        // A diverging fetch is answered without a read from the disk.
        let data = FetchPartition {
            current_leader_epoch: epoch,
            fetch_offset: 1 << 40,
            last_fetched_epoch: 0,
            ..Default::default()
        };
        let topics =
            vec![FetchTopic { topic: topic_name(), topic_id: METADATA_TOPIC_ID, partitions: vec![data] }];
        let replica_state = ReplicaState { replica_id: STRANGER, replica_epoch: -1 };
        self.for_controller(17, FetchRequest { replica_state, topics, ..Default::default() });
        let data = snapshot::PartitionSnapshot { current_leader_epoch: epoch, ..Default::default() };
        let topics = vec![snapshot::TopicSnapshot { name: topic_name(), partitions: vec![data] }];
        self.for_controller(1, FetchSnapshotRequest { replica_id: STRANGER, topics, ..Default::default() });
        let update =
            UpdateRaftVoterRequest { current_leader_epoch: epoch, voter_id: STRANGER, ..Default::default() };
        self.for_controller(0, UpdateRaftVoterRequest { cluster_id: None, ..update });
        Some(())
    }
}
