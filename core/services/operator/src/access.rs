//! The operator's access to a Kafka cluster: as a super user, with a certificate, on the replication listener.

use std::sync::Arc;

use klamm_client::admin::{AdminCall, AdminReply, ApiError};
use klamm_service::ClusterProperties;
use klamm_wire::ErrorCode;

use crate::apply::{Owner, secret_value};
use crate::fields::{Properties, set};
use crate::kubernetes::{Key, Object};
use crate::pass::{Flow, Pass, Request, Response, fail, wait};

pub(crate) const REPLICATION_PORT: u16 = 9091;
/// The suffix of the Secret with the operator's certificate, and the prefix of its keys.
pub(crate) const SECRET: &str = "cluster-operator-certs";
pub(crate) const OPERATOR: &str = "cluster-operator";

/// The content of a reply of the variant with which the admin client answers the call.
macro_rules! reply {
    ($variant:ident, $reply:expr) => {
        match $reply {
            klamm_client::admin::AdminReply::$variant(content) => content,
            other => unreachable!("{other:?} does not answer this call"),
        }
    };
}
pub(crate) use reply;

#[derive(Clone, Debug)]
pub(crate) struct Access {
    cluster: Key,
    properties: Arc<ClusterProperties>,
}

impl Access {
    pub(crate) fn new(pass: &Pass, kafka: &Object) -> Flow<Self> {
        let owner = Owner::new(kafka);
        let value = |key: &str| secret_value(pass, &owner.name(SECRET), key);
        let (certificate, key) = (value(&format!("{OPERATOR}.crt"))?, value(&format!("{OPERATOR}.key"))?);
        let mut properties = client_properties(&owner, &value("ca.crt")?, &certificate, &key);
        set(&mut properties, [("client.id", "klamm-operator")]);
        Ok(Self {
            cluster: kafka.key().clone(),
            properties: Arc::new(ClusterProperties::default().untrusted(properties)),
        })
    }

    /// For the topics or the users of a cluster. `field` names that part of its `entityOperator`.
    pub(crate) fn for_entities(pass: &Pass, kafka: &Object, field: &str) -> Flow<Self> {
        if !manages(kafka, field) {
            return fail(
                "NotManaged",
                format!("The Kafka {} has no spec.entityOperator.{field}.", kafka.name()),
            );
        }
        if kafka["status"]["kafkaMetadataVersion"].is_null() {
            return wait("ClusterNotReady", format!("Waiting for the Kafka {} to start.", kafka.name()));
        }
        Self::new(pass, kafka)
    }

    /// Makes a call once in a pass.
    pub(crate) fn call(&self, pass: &Pass, call: AdminCall) -> Flow<AdminReply> {
        self.call_again(pass, call, 0)
    }

    /// Makes a call once for each round.
    pub(crate) fn call_again(&self, pass: &Pass, call: AdminCall, round: u64) -> Flow<AdminReply> {
        let label = format!("{round} {call:?}");
        match pass.request(label, || Request::Kafka(self.cluster.clone(), self.properties.clone(), call))? {
            Response::Kafka(reply) => Ok(reply.clone()),
            other => unreachable!("{other:?} does not answer a Kafka request"),
        }
    }

    /// Makes a change, which `action` names. An error in `harmless` means that nothing was left to do.
    pub(crate) fn change(&self, pass: &Pass, call: AdminCall, action: &str, harmless: &[ErrorCode]) -> Flow {
        let errors: Vec<ApiError> = match self.call(pass, call)? {
            AdminReply::Changed(result) => result.err().into_iter().collect(),
            AdminReply::Acls(result) => result.err().into_iter().collect(),
            AdminReply::Done(results) => results.into_values().filter_map(Result::err).collect(),
            AdminReply::PartitionsDone(results) => results.into_values().filter_map(Result::err).collect(),
            other => unreachable!("{other:?} does not answer a change"),
        };
        errors
            .into_iter()
            .find(|error| !harmless.contains(&error.code))
            .map_or(Ok(()), |it| checked(Err(it), action))
    }
}

pub(crate) fn manages(kafka: &Object, field: &str) -> bool {
    !kafka["spec"]["entityOperator"][field].is_null()
}

/// Ends the pass if the brokers have rejected an action.
pub(crate) fn checked<T>(result: Result<T, ApiError>, action: &str) -> Flow<T> {
    result.or_else(|error| fail("KafkaError", format!("Cannot {action}: {error}")))
}

/// The settings of a client of the replication listener.
pub(crate) fn client_properties(kafka: &Owner, trusted: &str, certificate: &str, key: &str) -> Properties {
    let servers = format!("{}:{REPLICATION_PORT}", kafka.host(&kafka.name("kafka-bootstrap")));
    let mut properties = Properties::new();
    set(&mut properties, [("bootstrap.servers", &servers), ("security.protocol", "SSL")]);
    set_truststore(&mut properties, trusted);
    set_keystore(&mut properties, certificate, key);
    properties
}

pub(crate) fn set_truststore(properties: &mut Properties, trusted: &str) {
    set(properties, [("ssl.truststore.type", "PEM"), ("ssl.truststore.certificates", trusted)]);
}

pub(crate) fn set_keystore(properties: &mut Properties, certificate: &str, key: &str) {
    set(
        properties,
        [
            ("ssl.keystore.type", "PEM"),
            ("ssl.keystore.certificate.chain", certificate),
            ("ssl.keystore.key", key),
        ],
    );
}
