//! The table of endpoints. The router and the OpenAPI description both derive from it.

use klamm_service::RequestHead;
use klamm_service::access::{self, Kind, Need, RouteAccess};
use klamm_service::http::StatusCode;
use klamm_service::routes::{RouteEntry, RouteError, RouteTable};
use klamm_wire::Str;
use serde_json::{Value, json};

use self::Action::{Admin, ChangeTopic, Consumer};
use crate::admin::{acls, clusters, configs, groups, topics, v2};
use crate::consumer::Operation;
use crate::error::{Code, Error, Step};
use crate::request::{JSON, Request, TEXT_BYTES_MAX, V2};

#[derive(Clone, Copy, Debug)]
pub(crate) enum Action {
    /// Needs only admin calls.
    Admin(fn(&Request) -> Step<Value>),
    /// The same, and changes what producers know about a topic.
    ChangeTopic(fn(&Request) -> Step<Value>),
    ProduceV2,
    ProduceBatch,
    ProduceStream,
    CreateConsumer,
    Consumer(Operation),
}

#[derive(Debug)]
pub(crate) struct Endpoint {
    pub(crate) method: &'static str,
    pub(crate) path: &'static str,
    pub(crate) action: Action,
    pub(crate) summary: &'static str,
    /// `REQUEST -> STATUS RESPONSE`, with types in the notation of [`crate::openapi`]. Both types are optional.
    pub(crate) signature: &'static str,
}

impl Endpoint {
    pub(crate) fn is_v3(&self) -> bool {
        self.path.starts_with("/v3/")
    }

    pub(crate) fn media_type(&self) -> &'static str {
        if self.is_v3() || self.path == "/openapi.json" { JSON } else { V2 }
    }

    /// The type of the request, the status of a success, and the type of its response.
    pub(crate) fn types(&self) -> (&'static str, &'static str, &'static str) {
        let (request, response) = self.signature.split_once("-> ").expect("a signature has an arrow");
        (request.trim(), &response[..3], response[3..].trim())
    }

    pub(crate) fn status(&self) -> StatusCode {
        self.types().1.parse().expect("a signature has a status")
    }
}

impl RouteEntry for Endpoint {
    fn method(&self) -> &'static str {
        self.method
    }

    fn path(&self) -> &'static str {
        self.path
    }

    fn answers_head(&self) -> bool {
        matches!(self.action, Admin(_))
    }
}

pub(crate) type Parameters = Vec<(&'static str, Str)>;
pub(crate) type Found = (&'static Endpoint, Parameters);

/// The first endpoint that matches. HEAD counts as GET, except where that would consume records.
pub(crate) fn find(head: &RequestHead) -> Result<Found, Error> {
    let unknown = || Code::NOT_FOUND.because("there is no such endpoint; /openapi.json lists them");
    let segments = head.segments().ok_or_else(unknown)?;
    let endpoint =
        RouteTable::new(ENDPOINTS).find(head.method.as_str(), &segments).map_err(|error| match error {
            RouteError::NotFound => unknown(),
            RouteError::MethodNotAllowed(_) => {
                Code::METHOD.because(format_args!("this path allows {}", allowed_methods(head)))
            }
        })?;
    if head.uri.path_and_query().is_some_and(|target| target.as_str().len() > TEXT_BYTES_MAX) {
        return Err(Code::BAD_REQUEST.because("the URL is too long"));
    }
    Ok((endpoint, endpoint.parameters().map(|(index, name)| (name, Str::from(&*segments[index]))).collect()))
}

/// The declaration of a request's endpoint. The brokers check each call with the caller's credentials, so only the endpoints
/// that reach the registry or the proxy's own topic need a permission here.
pub(crate) fn declared(head: &RequestHead) -> RouteAccess {
    let Ok((endpoint, parameters)) = find(head) else { return Need::Authentication.into() };
    let on = |operation, kind: Kind, parameter| {
        let (_, name) =
            parameters.iter().find(|(key, _)| *key == parameter).expect("the path has this parameter");
        Need::Permission(operation, kind.named(name))
    };

    let (need, is_change) = match endpoint.action {
        Admin(_) | ChangeTopic(_) => (Need::Authentication, endpoint.method != "GET"),
        Action::ProduceV2 | Action::ProduceBatch | Action::ProduceStream => {
            (on(access::Operation::Write, Kind::TOPIC, "topic_name"), false)
        }
        Action::CreateConsumer | Consumer(_) => {
            (on(access::Operation::Read, Kind::GROUP, "group_name"), false)
        }
    };
    RouteAccess { is_change, uses_kafka: true, ..need.into() }
}

/// The value of the header `Allow`.
pub(crate) fn allowed_methods(head: &RequestHead) -> String {
    let segments = head.segments().unwrap_or_default();
    let mut methods = RouteTable::new(ENDPOINTS).allowed_methods(&segments);
    methods.sort_unstable();
    methods.join(", ")
}

macro_rules! endpoints {
    ($($prefix:literal { $($method:ident $path:literal $action:expr, $signature:literal, $summary:literal;)* })*) => {
        pub(crate) static ENDPOINTS: &[Endpoint] = &[$($(Endpoint {
            method: stringify!($method),
            path: concat!($prefix, $path),
            action: $action,
            summary: $summary,
            signature: $signature,
        },)*)*];
    };
}

// The produce endpoints are first, because they get the most requests. A path with `-` precedes the one with a parameter there.
endpoints! {
    "" {
        POST "/topics/{topic_name}" Action::ProduceV2, "ProduceRequest -> 200 ProduceResponse", "Produce records";
        POST "/topics/{topic_name}/partitions/{partition_id}" Action::ProduceV2,
            "ProduceRequest -> 200 ProduceResponse", "Produce records to a partition";
    }
    "/v3/clusters/{cluster_id}/topics/{topic_name}" {
        POST "/records" Action::ProduceStream, "Record -> 200 RecordResult",
            "Produce one record, or a stream of concatenated records with one result each";
        POST "/records:batch" Action::ProduceBatch, "RecordBatch -> 207 RecordBatchResult", "Produce a batch of records";
    }
    "/consumers/{group_name}" {
        POST "" Action::CreateConsumer, "NewConsumer -> 200 ConsumerInstance", "Create a consumer instance";
    }
    "/consumers/{group_name}/instances/{instance}" {
        DELETE "" Consumer(Operation::Delete), "-> 204", "Delete a consumer instance";
        GET "/records" Consumer(Operation::Poll), "-> 200 [ConsumedRecord]", "Poll for records";
        GET "/offsets" Consumer(Operation::Committed), "Partitions -> 200 CommittedOffsets", "Get committed offsets";
        POST "/offsets" Consumer(Operation::Commit), "Commit -> 200 [Position]",
            "Commit the offsets of the last processed records, or all returned records";
        GET "/subscription" Consumer(Operation::Subscription), "-> 200 Subscription", "Get the subscription";
        POST "/subscription" Consumer(Operation::Subscribe), "Subscription -> 204", "Subscribe to topics or to a pattern";
        DELETE "/subscription" Consumer(Operation::Unsubscribe), "-> 204", "Unsubscribe";
        GET "/assignments" Consumer(Operation::Assignment), "-> 200 Partitions", "Get the assigned partitions";
        POST "/assignments" Consumer(Operation::Assign), "Partitions -> 204", "Assign partitions manually";
        POST "/positions" Consumer(Operation::Seek), "Positions -> 204", "Seek to offsets or timestamps";
        POST "/positions/beginning" Consumer(Operation::SeekToBeginning), "Partitions -> 204", "Seek to the beginning";
        POST "/positions/end" Consumer(Operation::SeekToEnd), "Partitions -> 204", "Seek to the end";
    }
    "" {
        GET "/" Admin(|_| Ok(json!({}))), "-> 200 object", "Check that the proxy reaches its cluster";
        GET "/openapi.json" Admin(|_| Ok(crate::openapi::document())), "-> 200 object", "Get this description";
        GET "/brokers" Admin(v2::brokers), "-> 200 BrokerIds", "List broker ids";
        GET "/topics" Admin(v2::topics), "-> 200 [string]", "List topic names";
        GET "/topics/{topic_name}" Admin(v2::topic), "-> 200 TopicV2", "Get a topic with its configs and partitions";
        GET "/topics/{topic_name}/partitions" Admin(v2::partitions), "-> 200 [PartitionV2]", "List partitions";
        GET "/topics/{topic_name}/partitions/{partition_id}" Admin(v2::partition), "-> 200 PartitionV2", "Get a partition";
        GET "/topics/{topic_name}/partitions/{partition_id}/offsets" Admin(v2::offsets), "-> 200 OffsetRange",
            "Get the first and the next offset of a partition";
        GET "/v3/clusters" Admin(clusters::list), "-> 200 <Cluster>", "List clusters";
    }
    "/v3/clusters/{cluster_id}" {
        GET "" Admin(clusters::get), "-> 200 Cluster", "Get the cluster";

        GET "/acls" Admin(acls::search), "-> 200 <Acl>", "Search ACLs";
        POST "/acls" Admin(acls::create), "NewAcl -> 201", "Create an ACL";
        POST "/acls:batch" Admin(acls::create_batch), "NewAcls -> 204", "Create several ACLs";
        DELETE "/acls" Admin(acls::delete), "-> 200 DeletedAcls", "Delete the ACLs that match";

        GET "/broker-configs" Admin(configs::list), "-> 200 <Config>", "List the dynamic configs of all brokers";
        POST "/broker-configs:alter" Admin(configs::alter), "ConfigChanges -> 204", "Alter configs of all brokers";
        GET "/broker-configs/{name}" Admin(configs::get), "-> 200 Config", "Get a dynamic config of all brokers";
        PUT "/broker-configs/{name}" Admin(configs::set), "ConfigValue -> 204", "Set a config of all brokers";
        DELETE "/broker-configs/{name}" Admin(configs::reset), "-> 204", "Reset a config of all brokers";

        GET "/brokers" Admin(clusters::brokers), "-> 200 <Broker>", "List brokers";
        GET "/brokers/-/configs" Admin(configs::of_all_brokers), "-> 200 <Config>", "List the configs of each broker";

        GET "/topics" Admin(topics::list), "-> 200 <Topic>", "List topics";
        POST "/topics" Admin(topics::create), "NewTopic -> 201 Topic", "Create a topic";
        GET "/topics/-/configs" Admin(configs::of_all_topics), "-> 200 <Config>", "List the configs of each topic";
        GET "/topics/-/partitions/-/reassignment" Admin(topics::reassignments), "-> 200 <Reassignment>",
            "List reassignments in progress";

        GET "/consumer-groups" Admin(groups::list), "-> 200 <ConsumerGroup>", "List consumer groups";
    }
    "/v3/clusters/{cluster_id}/brokers/{broker_id}" {
        GET "" Admin(clusters::broker), "-> 200 Broker", "Get a broker";
        GET "/partition-replicas" Admin(topics::replicas_of_broker), "-> 200 <Replica>", "List the replicas on a broker";
        GET "/configs" Admin(configs::list), "-> 200 <Config>", "List the configs of a broker";
        POST "/configs:alter" Admin(configs::alter), "ConfigChanges -> 204", "Alter configs of a broker";
        GET "/configs/{name}" Admin(configs::get), "-> 200 Config", "Get a config of a broker";
        PUT "/configs/{name}" Admin(configs::set), "ConfigValue -> 204", "Set a config of a broker";
        DELETE "/configs/{name}" Admin(configs::reset), "-> 204", "Reset a config of a broker";
    }
    "/v3/clusters/{cluster_id}/topics/{topic_name}" {
        GET "" Admin(topics::get), "-> 200 Topic", "Get a topic";
        PATCH "" ChangeTopic(topics::add_partitions), "PartitionCount -> 200 Topic", "Increase the number of partitions";
        DELETE "" ChangeTopic(topics::delete), "-> 204", "Delete a topic";
        GET "/configs" Admin(configs::list), "-> 200 <Config>", "List the configs of a topic";
        POST "/configs:alter" Admin(configs::alter), "ConfigChanges -> 204", "Alter configs of a topic";
        GET "/configs/{name}" Admin(configs::get), "-> 200 Config", "Get a config of a topic";
        PUT "/configs/{name}" Admin(configs::set), "ConfigValue -> 204", "Set a config of a topic";
        DELETE "/configs/{name}" Admin(configs::reset), "-> 204", "Reset a config of a topic";
        GET "/partitions" Admin(topics::partitions), "-> 200 <Partition>", "List partitions";
        GET "/partitions/-/reassignment" Admin(topics::reassignments), "-> 200 <Reassignment>",
            "List the reassignments of a topic";
        GET "/partitions/{partition_id}" Admin(topics::partition), "-> 200 Partition", "Get a partition";
        GET "/partitions/{partition_id}/reassignment" Admin(topics::reassignment), "-> 200 Reassignment",
            "Get the reassignment of a partition";
        GET "/partitions/{partition_id}/replicas" Admin(topics::replicas), "-> 200 <Replica>", "List replicas";
        GET "/partitions/{partition_id}/replicas/{broker_id}" Admin(topics::replica), "-> 200 Replica", "Get a replica";
    }
    "/v3/clusters/{cluster_id}/consumer-groups/{consumer_group_id}" {
        GET "" Admin(groups::get), "-> 200 ConsumerGroup", "Get a consumer group";
        GET "/consumers" Admin(groups::consumers), "-> 200 <Consumer>", "List the members of a group";
        GET "/consumers/{consumer_id}" Admin(groups::consumer), "-> 200 Consumer", "Get a member";
        GET "/consumers/{consumer_id}/assignments" Admin(groups::assignments), "-> 200 <Assignment>",
            "List the partitions of a member";
        GET "/consumers/{consumer_id}/assignments/{topic_name}/partitions/{partition_id}" Admin(groups::assignment),
            "-> 200 Assignment", "Get a partition of a member";
        GET "/lags" Admin(groups::lags), "-> 200 <Lag>", "List the consumer lag of each partition";
        GET "/lags/{topic_name}/partitions/{partition_id}" Admin(groups::lag), "-> 200 Lag",
            "Get the consumer lag of a partition";
        GET "/lag-summary" Admin(groups::lag_summary), "-> 200 LagSummary", "Get the maximum and the total consumer lag";
    }
}
