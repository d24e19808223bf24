//! Client-side throttling (KIP-219): the broker responds at once, and the client delays its next request.

use klamm_wire::messages::Response;

/// For how many milliseconds the client must not use the connection after this response.
///
/// In versions before KIP-219 the broker has delayed the response itself. Kafka: `AbstractResponse.shouldClientThrottle`.
pub(super) fn wait_ms(response: &Response, version: i16) -> u32 {
    macro_rules! since {
        ($($first:literal: $($name:ident)*;)*) => {
            match response {
                $($(Response::$name(response) if version >= $first => response.throttle_time_ms,)*)*
                _ => 0,
            }
        };
    }
    let told = since! {
        0: ConsumerGroupHeartbeat IncrementalAlterConfigs OffsetDelete ShareAcknowledge ShareFetch ShareGroupHeartbeat
            StreamsGroupHeartbeat;
        1: AddOffsetsToTxn AddPartitionsToTxn AlterConfigs AlterReplicaLogDirs CreateAcls CreateDelegationToken
            CreatePartitions DeleteAcls DeleteGroups DeleteRecords DescribeAcls DescribeDelegationToken DescribeLogDirs
            EndTxn ExpireDelegationToken InitProducerId RenewDelegationToken TxnOffsetCommit;
        2: DeleteTopics DescribeConfigs DescribeGroups FindCoordinator Heartbeat LeaveGroup ListGroups SyncGroup;
        3: CreateTopics JoinGroup ListOffsets;
        4: OffsetCommit OffsetFetch;
        6: Metadata Produce;
        8: Fetch;
    };
    u32::try_from(told).unwrap_or(0)
}
