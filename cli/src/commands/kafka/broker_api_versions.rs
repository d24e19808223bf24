//! `kafka-broker-api-versions`: also how many health checks ask whether a broker is there.

use std::collections::BTreeMap;

use clap::Args;
use klamm_client::admin::{BrokerApis, ClusterBroker};
use klamm_wire::ApiKey;

use super::KafkaServer;
use crate::connection::AdminSession;
use crate::context::Context;
use crate::exit::Outcome;
use crate::render::print_line;

/// Shows which versions of which requests brokers understand, with the flags of Kafka's tool.
#[derive(Debug, Args)]
pub struct KafkaBrokerApiVersions {
    #[command(flatten)]
    server: KafkaServer,
}

impl KafkaBrokerApiVersions {
    pub(crate) fn run(self, _: &Context) -> Outcome {
        let mut admin = AdminSession::open(&self.server.options()?)?;
        let brokers = admin.describe_cluster()?.brokers;
        let apis = admin.describe_apis_soon()?;
        for broker in brokers.iter().filter(|broker| !broker.is_fenced) {
            let node = node(broker);
            match apis.get(&broker.id) {
                Some(apis) => print_line(&format!("{node} -> (\n\t{}\n)", lines(apis).join(",\n\t"))),
                None => print_line(&format!("{node} -> ERROR: no response")),
            }
        }
        Ok(())
    }
}

/// As Kafka's `Node` prints itself.
fn node(broker: &ClusterBroker) -> String {
    let rack = broker.rack.as_deref().unwrap_or("null");
    format!("{}:{} (id: {} rack: {rack} isFenced: {})", broker.host, broker.port, broker.id, broker.is_fenced)
}

/// By key. What a broker does not offer is named, if clients ask for it.
///
/// Source: Kafka's `NodeApiVersions.toString`.
fn lines(apis: &BrokerApis) -> Vec<String> {
    let line = |(key, (low, high)): (&i16, &(i16, i16))| {
        let range = if low == high { low.to_string() } else { format!("{low} to {high}") };
        let Ok(known) = ApiKey::try_from(*key) else { return format!("UNKNOWN({key}): {range}") };
        let ours = known.valid_versions();
        let usable = if ours.end() < low {
            "unusable: node too new".to_owned()
        } else if high < ours.start() {
            "unusable: node too old".to_owned()
        } else {
            format!("usable: {}", ours.end().min(high))
        };
        format!("{}({key}): {range} [{usable}]", known.name())
    };
    let offered = apis.iter().map(|api| (*api.0, line(api)));
    let missing = ApiKey::ALL.iter().filter(|key| key.is_on_broker() && !apis.contains_key(&(**key as i16)));
    let missing = missing.map(|key| (*key as i16, format!("{}({}): UNSUPPORTED", key.name(), *key as i16)));
    offered.chain(missing).collect::<BTreeMap<i16, String>>().into_values().collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Goal: scripts find what they look for in a line. Source: the output of Kafka 4.3's tool.
    #[test]
    fn versions_are_shown_as_kafka_does() {
        let apis = BrokerApis::from([(0, (0, 13)), (18, (0, 99)), (19, (900, 901)), (9_999, (3, 3))]);
        let lines = lines(&apis);
        assert_eq!(lines[..2], ["Produce(0): 0 to 13 [usable: 13]", "Fetch(1): UNSUPPORTED"]);
        assert!(lines.iter().any(|line| line.starts_with("ApiVersions(18): 0 to 99 [usable: ")), "{lines:?}");
        assert!(lines.iter().any(|line| line == "CreateTopics(19): 900 to 901 [unusable: node too new]"));
        assert_eq!(lines.last().map(String::as_str), Some("UNKNOWN(9999): 3"));
    }
}
