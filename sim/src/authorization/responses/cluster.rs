//! Responses about transactions, delegation tokens and the cluster.

use klamm_wire::messages::Response;

use super::{Entry, entry, listed, partitions, parts, topic, whole};
use crate::authorization::acl::Kind;
use crate::authorization::attempt::Attempt;

pub(super) fn of_transactions(response: &Response) -> Option<Entry> {
    use Response as R;
    Some(match response {
        R::InitProducerId(it) => whole(it.error_code, it.producer_id >= 0),
        R::AddPartitionsToTxn(it) => {
            let topics = partitions!(it.results_by_topic_v3_and_below, results_by_partition, |t, p| topic(
                &t.name,
                p.partition_error_code,
                false
            ));
            whole(it.error_code, !it.results_by_transaction.is_empty()).with(topics)
        }
        R::AddOffsetsToTxn(it) => whole(it.error_code, false),
        R::TxnOffsetCommit(it) => {
            parts(partitions!(it.topics, partitions, |t, p| topic(&t.name, p.error_code, false)))
        }
        R::EndTxn(it) => whole(it.error_code, it.producer_id >= 0),
        R::WriteTxnMarkers(it) => parts(
            it.markers
                .iter()
                .flat_map(|m| partitions!(m.topics, partitions, |_, p| whole(p.error_code, false))),
        ),
        R::DescribeTransactions(it) => parts(it.transaction_states.iter().map(|s| {
            let has_data = !s.transaction_state.is_empty() || s.producer_id > 0 || !s.topics.is_empty();
            let topics = s.topics.iter().map(|t| listed(Kind::Topic, &t.topic));
            entry(Kind::TransactionalId, &s.transactional_id, s.error_code, has_data).with(topics)
        })),
        R::ListTransactions(it) => whole(it.error_code, false)
            .with(it.transaction_states.iter().map(|s| listed(Kind::TransactionalId, &s.transactional_id))),
        _ => return None,
    })
}

pub(super) fn of_cluster(attempt: &Attempt, response: &Response) -> Option<Entry> {
    use Response as R;
    macro_rules! codes {
        ($results:expr) => {
            parts($results.iter().map(|result| whole(result.error_code, false)))
        };
        ($topics:expr, $partitions:ident) => {
            parts(partitions!($topics, $partitions, |_, p| whole(p.error_code, false)))
        };
    }
    Some(match response {
        R::CreateDelegationToken(it) => whole(it.error_code, !it.hmac.0.is_empty()),
        R::RenewDelegationToken(it) => whole(it.error_code, it.expiry_timestamp_ms > 0),
        R::ExpireDelegationToken(it) => whole(it.error_code, it.expiry_timestamp_ms > 0),
        R::DescribeDelegationToken(it) => whole(it.error_code, false).with(it.tokens.iter().map(|t| {
            let renewers = t.renewers.iter().map(|r| (&r.principal_type, &r.principal_name));
            let requester = (&t.token_requester_principal_type, &t.token_requester_principal_name);
            let parties = [(&t.principal_type, &t.principal_name), requester].into_iter().chain(renewers);
            let parties = parties.map(|(kind, name)| format!("{kind}:{name}")).collect();
            Entry { parties, ..listed(Kind::DelegationToken, &t.token_id) }
        })),
        R::ApiVersions(it) => whole(it.error_code, false),
        R::DescribeCluster(it) => {
            whole(it.error_code, !it.brokers.is_empty()).operations(it.cluster_authorized_operations)
        }
        R::DescribeAcls(it) => whole(it.error_code, !it.resources.is_empty()),
        R::CreateAcls(it) => codes!(it.results),
        R::DeleteAcls(it) => {
            parts(it.filter_results.iter().map(|r| whole(r.error_code, !r.matching_acls.is_empty())))
        }
        // These versions have no error code: a denial is an empty list.
        R::DescribeLogDirs(it) if attempt.version < 3 && it.results.is_empty() => {
            whole(Kind::Cluster.denial(), false)
        }
        R::DescribeLogDirs(it) => whole(it.error_code, !it.results.is_empty()),
        R::AlterReplicaLogDirs(it) => codes!(it.results, partitions),
        R::ElectLeaders(it) => {
            Entry { code: it.error_code, ..codes!(it.replica_election_results, partition_result) }
        }
        R::AlterPartitionReassignments(it) => {
            Entry { code: it.error_code, ..codes!(it.responses, partitions) }
        }
        R::ListPartitionReassignments(it) => whole(it.error_code, !it.topics.is_empty()),
        R::DescribeClientQuotas(it) => whole(it.error_code, it.entries.iter().flatten().next().is_some()),
        R::AlterClientQuotas(it) => codes!(it.entries),
        R::DescribeUserScramCredentials(it) => whole(it.error_code, !it.results.is_empty()),
        R::AlterUserScramCredentials(it) => codes!(it.results),
        R::ListConfigResources(it) => whole(it.error_code, !it.config_resources.is_empty()),
        R::UpdateFeatures(it) => whole(it.error_code, false),
        R::UnregisterBroker(it) => whole(it.error_code, false),
        R::DescribeQuorum(it) => whole(it.error_code, !it.topics.is_empty() || !it.nodes.is_empty()),
        R::AddRaftVoter(it) => whole(it.error_code, false),
        R::RemoveRaftVoter(it) => whole(it.error_code, false),
        R::UpdateRaftVoter(it) => whole(it.error_code, it.current_leader.leader_id >= 0),
        R::Vote(it) => whole(it.error_code, !it.topics.is_empty()),
        R::BeginQuorumEpoch(it) => whole(it.error_code, !it.topics.is_empty()),
        R::EndQuorumEpoch(it) => whole(it.error_code, !it.topics.is_empty()),
        R::FetchSnapshot(it) => whole(it.error_code, !it.topics.is_empty()),
        R::Envelope(it) => whole(it.error_code, it.response_data.is_some()),
        R::AlterPartition(it) => whole(it.error_code, !it.topics.is_empty()),
        R::BrokerRegistration(it) => whole(it.error_code, it.broker_epoch >= 0),
        R::BrokerHeartbeat(it) => whole(it.error_code, false),
        R::ControllerRegistration(it) => whole(it.error_code, false),
        R::AllocateProducerIds(it) => whole(it.error_code, it.producer_id_len > 0),
        R::AssignReplicasToDirs(it) => whole(it.error_code, !it.directories.is_empty()),
        R::InitializeShareGroupState(it) => codes!(it.results, partitions),
        R::ReadShareGroupState(it) => codes!(it.results, partitions),
        R::WriteShareGroupState(it) => codes!(it.results, partitions),
        R::DeleteShareGroupState(it) => codes!(it.results, partitions),
        R::ReadShareGroupStateSummary(it) => codes!(it.results, partitions),
        _ => return None,
    })
}
