//! Requests that need a permission on the cluster, and those about delegation tokens.
//!
//! An allowed one must leave the node usable, so they name nodes that do not exist.

use bytes::Bytes;
use klamm_core::edge::ListenerKind;
use klamm_core::types::METADATA_TOPIC;
use klamm_wire::frame::{RequestHeader, encode_request};
use klamm_wire::messages::*;
use klamm_wire::{ApiKey, Message, Secret};

use super::{NO_NODE, TIMEOUT_MS, message};
use crate::authorization::acl::{ALLOW, ANY, Kind, LITERAL, Op};
use crate::authorization::attempt::{Attempt, USERS};
use crate::authorization::grants::all_acls;

const DAY_MS: i64 = 86_400_000;

impl Attempt {
    pub(super) fn of_cluster(&self) -> Option<Request> {
        self.of_security().or_else(|| self.of_operators()).or_else(|| self.of_nodes())
    }

    fn of_security(&self) -> Option<Request> {
        let hmac = self.token.as_ref().map_or_else(|| Secret::from("unknown"), |token| token.hmac.clone());
        Some(match self.api {
            ApiKey::DescribeAcls => DescribeAclsRequest {
                resource_type_filter: ANY,
                resource_name_filter: None,
                pattern_type_filter: ANY,
                principal_filter: None,
                host_filter: None,
                operation: ANY,
                permission_type: ANY,
            }
            .into(),
            ApiKey::CreateAcls => {
                let creation = create_acls_request::AclCreation {
                    resource_type: Kind::Topic as i8,
                    resource_name: self.topics[0].name.clone(),
                    resource_pattern_type: LITERAL,
                    principal: USERS[0].into(),
                    host: "*".into(),
                    operation: Op::All as i8,
                    permission_type: ALLOW,
                };
                CreateAclsRequest { creations: vec![creation] }.into()
            }
            ApiKey::DeleteAcls => DeleteAclsRequest { filters: vec![all_acls()] }.into(),
            ApiKey::DescribeClientQuotas => DescribeClientQuotasRequest::default().into(),
            ApiKey::AlterClientQuotas => {
                use alter_client_quotas_request::*;
                let entity =
                    vec![EntityData { entity_type: "user".into(), entity_name: Some("other".into()) }];
                let value = (1e6 + f64::from(self.number)).into();
                let ops = vec![OpData { key: "producer_byte_rate".into(), value, remove: false }];
                let entries = vec![EntryData { entity, ops }];
                AlterClientQuotasRequest { entries, validate_only: self.validate_only }.into()
            }
            ApiKey::DescribeUserScramCredentials => {
                DescribeUserScramCredentialsRequest { users: None }.into()
            }
            ApiKey::AlterUserScramCredentials => {
                let upsertion = alter_user_scram_credentials_request::ScramCredentialUpsertion {
                    name: "other".into(),
                    mechanism: 1,
                    iterations: 4_096,
                    salt: Secret::from("salt"),
                    salted_password: Secret::from("password"),
                };
                message!(AlterUserScramCredentialsRequest { upsertions: vec![upsertion] }).into()
            }
            ApiKey::CreateDelegationToken => {
                let mut request = message!(CreateDelegationTokenRequest { max_lifetime_ms: DAY_MS });
                if let Some((kind, name)) = self.items.first().and_then(|owner| owner.name.split_once(':')) {
                    request.owner_principal_type = Some(kind.into());
                    request.owner_principal_name = Some(name.into());
                }
                request.into()
            }
            ApiKey::RenewDelegationToken => {
                RenewDelegationTokenRequest { hmac, renew_period_ms: DAY_MS }.into()
            }
            ApiKey::ExpireDelegationToken => {
                ExpireDelegationTokenRequest { hmac, expiry_time_period_ms: DAY_MS }.into()
            }
            ApiKey::DescribeDelegationToken => DescribeDelegationTokenRequest { owners: None }.into(),
            _ => return None,
        })
    }

    fn of_operators(&self) -> Option<Request> {
        let (name, timeout_ms) = (self.topics.first()?.name.clone(), TIMEOUT_MS);
        Some(match self.api {
            ApiKey::ApiVersions => ApiVersionsRequest {
                client_software_name: "tenant".into(),
                client_software_version: "1".into(),
            }
            .into(),
            ApiKey::DescribeCluster => {
                let is_controller = self.listener == ListenerKind::Controller && self.version >= 1;
                let endpoint_type = 1 + i8::from(is_controller);
                message!(DescribeClusterRequest {
                    include_cluster_authorized_operations: true,
                    endpoint_type
                })
                .into()
            }
            ApiKey::DescribeLogDirs => DescribeLogDirsRequest { topics: None }.into(),
            ApiKey::AlterReplicaLogDirs => {
                use alter_replica_log_dirs_request::*;
                let topics = vec![AlterReplicaLogDirTopic { name, partitions: vec![0] }];
                AlterReplicaLogDirsRequest {
                    dirs: vec![AlterReplicaLogDir { path: "/unknown".into(), topics }],
                }
                .into()
            }
            ApiKey::ElectLeaders => {
                let partitions =
                    vec![elect_leaders_request::TopicPartitions { topic: name, partitions: vec![0] }];
                message!(ElectLeadersRequest { topic_partitions: Some(partitions), timeout_ms }).into()
            }
            ApiKey::AlterPartitionReassignments => {
                use alter_partition_reassignments_request::*;
                let partitions = vec![ReassignablePartition { partition_index: 0, replicas: None }];
                let topics = vec![ReassignableTopic { name, partitions }];
                message!(AlterPartitionReassignmentsRequest { timeout_ms, topics }).into()
            }
            ApiKey::ListPartitionReassignments => {
                ListPartitionReassignmentsRequest { timeout_ms, topics: None }.into()
            }
            ApiKey::ListConfigResources => ListConfigResourcesRequest::default().into(),
            ApiKey::UpdateFeatures => {
                let update = message!(update_features_request::FeatureUpdateKey {
                    feature: "group.version".into(),
                    max_version_level: 1
                });
                message!(UpdateFeaturesRequest { feature_updates: vec![update] }).into()
            }
            ApiKey::DescribeQuorum => {
                use describe_quorum_request::*;
                let partitions = vec![PartitionData { partition_index: 0 }];
                DescribeQuorumRequest {
                    topics: vec![TopicData { topic_name: METADATA_TOPIC.into(), partitions }],
                }
                .into()
            }
            ApiKey::UnregisterBroker => UnregisterBrokerRequest { broker_id: NO_NODE }.into(),
            ApiKey::AddRaftVoter => message!(AddRaftVoterRequest { voter_id: NO_NODE }).into(),
            ApiKey::RemoveRaftVoter => message!(RemoveRaftVoterRequest { voter_id: NO_NODE }).into(),
            _ => return None,
        })
    }

    fn of_nodes(&self) -> Option<Request> {
        let (broker_id, topic_id) = (NO_NODE, self.topics.first()?.id);
        macro_rules! share_state {
            ($request:ident, $module:ident::$topic:ident) => {{
                let topic = $module::$topic { topic_id, partitions: vec![Default::default()] };
                $request { group_id: self.group.clone(), topics: vec![topic] }.into()
            }};
        }
        Some(match self.api {
            ApiKey::Vote => VoteRequest::default().into(),
            ApiKey::BeginQuorumEpoch => BeginQuorumEpochRequest::default().into(),
            ApiKey::EndQuorumEpoch => EndQuorumEpochRequest::default().into(),
            ApiKey::FetchSnapshot => FetchSnapshotRequest::default().into(),
            ApiKey::UpdateRaftVoter => message!(UpdateRaftVoterRequest { voter_id: NO_NODE }).into(),
            ApiKey::AlterPartition => message!(AlterPartitionRequest { broker_id }).into(),
            ApiKey::BrokerRegistration => message!(BrokerRegistrationRequest { broker_id }).into(),
            ApiKey::BrokerHeartbeat => message!(BrokerHeartbeatRequest { broker_id }).into(),
            ApiKey::ControllerRegistration => {
                message!(ControllerRegistrationRequest { controller_id: NO_NODE }).into()
            }
            ApiKey::AllocateProducerIds => message!(AllocateProducerIdsRequest { broker_id }).into(),
            ApiKey::AssignReplicasToDirs => message!(AssignReplicasToDirsRequest { broker_id }).into(),
            ApiKey::Envelope => self.envelope().into(),
            ApiKey::InitializeShareGroupState => share_state!(
                InitializeShareGroupStateRequest,
                initialize_share_group_state_request::InitializeStateData
            ),
            ApiKey::ReadShareGroupState => {
                share_state!(ReadShareGroupStateRequest, read_share_group_state_request::ReadStateData)
            }
            ApiKey::WriteShareGroupState => {
                share_state!(WriteShareGroupStateRequest, write_share_group_state_request::WriteStateData)
            }
            ApiKey::DeleteShareGroupState => {
                share_state!(DeleteShareGroupStateRequest, delete_share_group_state_request::DeleteStateData)
            }
            ApiKey::ReadShareGroupStateSummary => share_state!(
                ReadShareGroupStateSummaryRequest,
                read_share_group_state_summary_request::ReadStateSummaryData
            ),
            _ => return None,
        })
    }

    /// A quota change in the name of a super user.
    fn envelope(&self) -> EnvelopeRequest {
        let api_key = ApiKey::AlterClientQuotas;
        let inner = Self { api: api_key, ..self.clone() }.request(0);
        let header = RequestHeader { api_key, api_version: 0, correlation_id: 0, client_id: None };
        let frame = encode_request(&header, &inner).expect("a valid request").to_bytes();
        let principal = message!(DefaultPrincipalData { r#type: "User".into(), name: "ANONYMOUS".into() });
        let principal = principal.to_bytes(0).expect("a valid principal");
        EnvelopeRequest {
            request_data: frame.slice(4..).into(),
            request_principal: Some([&[0, 0], &principal[..]].concat().into()),
            client_host_address: Bytes::from_static(&[127, 0, 0, 1]),
        }
    }
}
